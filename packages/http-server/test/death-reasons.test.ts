import { describe, expect, it } from '@jest/globals';
import { JOB, JobCalls } from './support/job-calls.ts';

const LEASE_MS = 1000;

async function crash(t: JobCalls): Promise<void> {
  await t.lease();
  await t.advance(LEASE_MS + 1);
}

const end = (action: string, fields?: object) => async (t: JobCalls) =>
  t.settle(action, await t.lease(), fields);

type Death = [string, object, (t: JobCalls) => Promise<unknown>, RegExp];

/** The deaths that end an attempt. A topic with `deadLetterTo` moves these jobs. */
const FAILURES: Death[] = [
  ['an expired lease', { maxFailures: 1 }, crash, /lease.* expired/],
  ['the crash limit', { maxCrashes: 1 }, crash, /lease.* expired/],
  ['a nack without a reason', { maxFailures: 1 }, end('nack'), /failures|nacked/],
  ['a reject without a reason', {}, end('reject'), /rejected/],
  ['a reject with a blank reason', {}, end('reject', { reason: ' ' }), /rejected/],
  ['a reject with a reason', {}, end('reject', { reason: 'card declined' }), /^card declined$/],
];

const BULK_REJECT: Death = [
  'a bulk reject',
  {},
  (t) => t.ok('POST', 'topics/orders/bulk', { action: 'reject', state: 'ready', ids: ['1-1'] }),
  /rejected/,
];

const DEATHS: Death[] = [
  ...FAILURES,
  BULK_REJECT,
  ['its TTL', { ttlMs: 5000, onExpiry: 'dead-letter' }, (t) => t.advance(5001), /expired/],
  [
    'an overflow',
    { limits: { maxMessages: 1, overflow: 'dead-letter' } },
    (t) => t.publish(),
    /full/,
  ],
];

async function start(settings: object): Promise<JobCalls> {
  const t = await JobCalls.start({ leaseMs: LEASE_MS, ...settings });
  await t.publish();
  return t;
}

const statusOf = async (t: JobCalls, path = JOB): Promise<unknown> => {
  using events = await t.watch(path);
  return await events.next();
};

describe('a job that dies', () => {
  it.each(DEATHS)('of %s has a reason in its status and its copy', async (_, own, kill, text) => {
    await using t = await start({ ...own, copyDeadTo: { topic: 'failed' } });
    await kill(t);
    const reason = expect.stringMatching(text);
    expect(await statusOf(t)).toMatchObject({ state: 'dead', reason });
    expect(await t.receive('failed')).toMatchObject({ origin: { reason } });
  });

  it.each([...FAILURES, BULK_REJECT])(
    'of %s has a reason in its history, and a search finds that reason',
    async (_, own, kill, text) => {
      await using t = await start(own);
      await kill(t);
      const { history } = (await t.get(JOB)) as { history: [{ reason: string }] };
      expect(history).toMatchObject([{ reason: expect.stringMatching(text) }]);
      const query = `state=dead&reason=${encodeURIComponent(history[0].reason)}`;
      expect(await t.get(`topics/orders/messages?${query}`)).toMatchObject({
        messages: [{ id: '1-1' }],
      });
    },
  );

  it.each(FAILURES)('of %s has a reason in a dead-letter topic', async (_, own, kill, text) => {
    await using t = await start({ ...own, deadLetterTo: { topic: 'failed' } });
    await kill(t);
    const reason = expect.stringMatching(text);
    expect(await t.get(JOB)).toMatchObject({ history: [{ reason }] });
    expect(await t.receive('failed')).toMatchObject({ origin: { reason } });
  });

  it('as a copy for a paused subscriber says so', async () => {
    await using t = await JobCalls.start();
    await t.ok('PUT', 'topics/mails/subscriptions/orders', { whenFull: 'dead-letter' });
    await t.ok('POST', 'topics/mails/pause', { publishing: true });
    await t.publish();
    expect(await statusOf(t, 'topics/mails/messages/2-1')).toMatchObject({
      reason: expect.stringContaining('paused'),
    });
  });
});
