import { describe, expect, it } from '@jest/globals';
import { headers } from '@rrmq/contract';
import { CALL, JOB, JobCalls, type Json, RUN } from './support/job-calls.ts';

const MESSAGES = 'topics/mails/messages';
const TOO_SHORT = { detail: expect.stringContaining('expire before it is due') };

describe("a job's own time to live", () => {
  it.each<[string, (t: JobCalls, message: object) => Promise<Json>]>([
    ['a publish', (t, message) => t.send('POST', MESSAGES, message)],
    ['a list', (t, message) => t.send('POST', MESSAGES, { messages: [message] })],
    [
      'a flow',
      (t, message) =>
        t.send('POST', 'flows', { messages: [{ name: 'a', topic: 'mails', ...message }] }),
    ],
    [
      'a follow-up job',
      async (t, message) => {
        const ack = {
          token: await t.lease(),
          publish: [{ topic: 'mails', ...message }],
        };
        return t.send('POST', 'topics/orders/settle', { ack: [ack] });
      },
    ],
    [
      'a child',
      async (t, message) => {
        const steps = [{ ...CALL, message: { topic: 'mails', ...message } }];
        return t.send('POST', 'topics/orders/steps', { token: await t.lease(), steps });
      },
    ],
  ])('must be longer than the delay of %s', async (_, send) => {
    await using t = await JobCalls.start();
    await t.ok('PATCH', 'topics/mails', { delayMs: 5000 });
    const deliverAt = new Date(t.node.group.nowMs + 5000).toISOString();
    for (const delay of [{ delayMs: 5000 }, { deliverAt }, {}]) {
      await t.publish();
      await t.publish();
      expect(await send(t, { body: 1, ttlMs: 5000, ...delay })).toMatchObject(TOO_SHORT);
      expect(await send(t, { body: 1, ttlMs: 5001, ...delay })).not.toHaveProperty('code');
    }
  });

  it.each([
    [MESSAGES, { body: 1, ttlMs: 5000 }],
    ['flows', { messages: [{ name: 'a', topic: 'mails', body: 1, ttlMs: 5000 }] }],
  ])('is not checked again when a request to %s is repeated', async (path, body) => {
    await using t = await JobCalls.start();
    const send = () => t.send('POST', path, body, { [headers.idempotencyKey]: 'once' });
    const first = await send();
    expect(first).not.toHaveProperty('code');
    await t.ok('PATCH', 'topics/mails', { delayMs: 5000 });
    expect(await send()).toEqual(first);
  });

  it('must be longer than the delay in a header or a schedule', async () => {
    await using t = await JobCalls.start();
    const message = { body: 1, ttlMs: 5 };
    expect(await t.send('POST', MESSAGES, message, { [headers.delayMs]: '9' })).toMatchObject(
      TOO_SHORT,
    );
    const schedule = { topic: 'mails', everyMs: 60_000, message: { ...message, delayMs: 9 } };
    expect(await t.send('PUT', 'schedules/s', schedule)).toMatchObject(TOO_SHORT);
    await t.ok('PATCH', 'topics/mails', { delayMs: 9 });
    expect(await t.send('PUT', 'schedules/s', { ...schedule, message })).toMatchObject(TOO_SHORT);
  });
});

describe('a change of a job', () => {
  it.each([
    [{ delayMs: 5999 }, false],
    [{ delayMs: 6000 }, true],
    [{ delayMs: 6000, ttlMs: 7000 }, false],
    [{ delayMs: 6000, ttlMs: null }, false],
    [{ ttlMs: 5000 }, true],
    [{ ttlMs: 5001 }, false],
  ])('with %j is refused because the job would expire first: %s', async (change, isRefused) => {
    await using t = await JobCalls.start({ ttlMs: 1000 });
    await t.publish({ delayMs: 5000 });
    expect(await t.send('PATCH', JOB, change)).toMatchObject(isRefused ? TOO_SHORT : { id: '1-1' });
  });

  it('cannot set a time to live once the job has completed a step', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const token = await t.lease();
    await t.record(token, [RUN]);
    await t.settle('release', token);
    expect(await t.send('PATCH', JOB, { ttlMs: 5 })).toMatchObject({ field: 'ttlMs' });
  });
});
