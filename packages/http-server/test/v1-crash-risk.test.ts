import { describe, expect, it } from '@jest/globals';
import { JobCalls, type Json, RUN } from './support/job-calls.ts';

const AHEAD = { Prefer: 'fetch=ahead' };
const COMPACT = { Prefer: 'fetch=ahead, return=minimal' };
const LONGER_THAN_A_LEASE_MS = 120_000;

/** How an earlier delivery ended. A `crash` follows a report of the start, and an `expiry` does not. */
type Past = 'crash' | 'expiry' | 'nack' | 'release' | 'step and crash';

async function play(t: JobCalls, past: Past): Promise<void> {
  const token = await t.lease('orders', past === 'expiry' ? AHEAD : undefined);
  if (past === 'nack' || past === 'release') await t.settle(past, token);
  if (past === 'step and crash') await t.record(token, [RUN]);
  await t.advance(LONGER_THAN_A_LEASE_MS);
}

async function receive(t: JobCalls, head?: object): Promise<Json[]> {
  const received = await t.ok('POST', 'topics/orders/receive', { max: 10, waitMs: 0 }, head);
  return received['messages'] as Json[];
}

const listMarks = ({ reportStart, crashRisk }: Json): unknown[] =>
  [reportStart === true ? 'report' : reportStart, crashRisk].filter((mark) => mark !== undefined);

const UNIQUE = { dedupId: 'order-7', dedupUntil: 'finished' };

describe('the crash risk of a delivery', () => {
  it.each<[object, object, Past[], string[]]>([
    // A crash counts as a failure.
    [{ maxFailures: 5 }, {}, [], []],
    [{ maxFailures: 5 }, {}, ['release'], []],
    [{ maxFailures: 5 }, {}, ['expiry'], []],
    [{ maxFailures: 5 }, {}, ['nack', 'nack'], []],
    [{ maxFailures: 5 }, {}, ['release', 'release'], ['report']],
    [{ maxFailures: 5 }, {}, ['expiry', 'expiry'], ['report', 'suspect']],
    [{ maxFailures: 5 }, {}, ['crash', 'crash'], ['suspect']],
    [{ maxFailures: 5 }, {}, ['crash', 'nack', 'crash'], []],
    [{ maxFailures: null }, {}, ['nack'], []],
    [{ maxFailures: 3 }, {}, ['crash', 'crash'], ['report', 'suspect']],
    [{ maxFailures: 2 }, {}, ['nack'], ['report', 'last-chance']],
    [{ maxFailures: 2 }, {}, ['crash'], ['report', 'at-risk']],
    [{ maxFailures: 1 }, {}, [], ['report', 'once']],
    [{ maxFailures: 1 }, {}, ['expiry', 'expiry'], ['report', 'once']],
    // Crashes have their own limit.
    [{ maxCrashes: 3 }, {}, [], []],
    [{ maxCrashes: 3, maxFailures: 1 }, {}, [], []],
    [{ maxCrashes: 3 }, {}, ['release', 'release'], []],
    [{ maxCrashes: 3 }, {}, ['expiry'], ['report']],
    [{ maxCrashes: 3 }, {}, ['expiry', 'expiry'], ['report']],
    [{ maxCrashes: 3 }, {}, ['expiry', 'crash'], ['report', 'suspect']],
    [{ maxCrashes: 3 }, {}, ['expiry', 'step and crash'], ['report', 'suspect']],
    [{ maxCrashes: 2 }, {}, [], ['report']],
    [{ maxCrashes: 2 }, {}, ['expiry', 'expiry'], ['report']],
    [{ maxCrashes: 2 }, {}, ['crash'], ['report', 'at-risk']],
    [{ maxCrashes: 2 }, {}, ['crash', 'nack'], ['report', 'last-chance']],
    [{ maxCrashes: 2 }, {}, ['crash', 'expiry'], ['report', 'suspect']],
    [{ maxCrashes: 1 }, {}, ['expiry', 'expiry'], ['report', 'once']],
    // The job has its own options.
    [{ maxFailures: 1 }, { maxFailures: null }, [], []],
    [{ maxFailures: 5 }, { maxFailures: 1 }, [], ['report', 'once']],
    [{ maxCrashes: 1 }, { maxCrashes: 3 }, [], []],
    [{ maxCrashes: 3 }, { maxCrashes: 2 }, [], ['report']],
    [{}, { ...UNIQUE, dedupUntil: 'started' }, [], ['report']],
    [{ maxCrashes: 3 }, { ...UNIQUE, dedupUntil: 'started' }, [], ['report']],
    [{ maxCrashes: 3 }, UNIQUE, [], []],
    [{ maxCrashes: 3 }, { ...UNIQUE, ttlMs: 3_600_000 }, [], ['report']],
  ])(
    'in the topic %j, with the options %j and after %j, is %j',
    async (topic, job, past, marks) => {
      await using t = await JobCalls.start(topic);
      await t.publish(job);
      for (const each of past) await play(t, each);
      expect((await receive(t, COMPACT)).map(listMarks)).toEqual([marks]);
    },
  );

  it('is once if the limit was lowered to 1 after an expired prefetch', async () => {
    await using t = await JobCalls.start({ maxCrashes: 3 });
    await t.publish();
    await play(t, 'expiry');
    await t.ok('PATCH', 'topics/orders', { maxCrashes: 1 });
    expect((await receive(t, AHEAD)).map(listMarks)).toEqual([['report', 'once']]);
  });

  it.each([
    [{ maxCrashes: 3 }, []],
    [{ maxFailures: 1 }, ['report', 'once']],
  ])('is stated once for a compact batch in the topic %j', async (topic, marks) => {
    await using t = await JobCalls.start(topic);
    await t.ok('POST', 'topics/orders/messages', { messages: [1, 2, 3].map((body) => ({ body })) });
    const batches = await receive(t, COMPACT);
    expect(batches).toMatchObject([{ bodies: [1, 2, 3] }]);
    expect(batches.map(listMarks)).toEqual([marks]);
  });

  it('is omitted for a request that does not prefetch', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await t.publish();
    expect((await receive(t)).map(listMarks)).toEqual([[]]);
  });
});
