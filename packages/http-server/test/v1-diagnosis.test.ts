import { describe, expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls, SIGNAL } from './support/job-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const TOPIC = 'topics/orders/diagnosis';
const rate = { limit: 1, periodMs: 60_000 };
const SET = 'rrmq topic set orders';

const lease = (t: JobCalls) => t.lease();
const leaseTwo = async (t: JobCalls) => [await t.lease(), await t.lease()];
const complete = (t: JobCalls) => t.complete(1);
const nack = async (t: JobCalls) => t.settle('nack', await t.lease());
const suspend = async (t: JobCalls) => t.record(await t.lease(), [SIGNAL], { suspend: true });
const pause = (t: JobCalls) =>
  t.ok('POST', 'topics/orders/pause', { publishing: true, receiving: true });
const idle = (t: JobCalls) => t.advance(0);

describe('a diagnosis', () => {
  it.each<[string, object, string[], (t: JobCalls) => Promise<unknown>, string | undefined]>([
    ['none', {}, ['a'], lease, undefined],
    ['no-consumer', {}, ['a'], idle, 'rrmq work orders -- <program>'],
    ['workers-busy', {}, ['a', 'b'], lease, 'rrmq work orders -- <program>'],
    ['paused', {}, ['a'], pause, 'rrmq topic resume orders --only receiving'],
    ['rate-limit', { rate }, ['a', 'b'], complete, `${SET} --rate 2/1m`],
    ['concurrency-limit', { concurrency: 1 }, ['a', 'b'], lease, `${SET} --concurrency 2`],
    ['blocked-key', {}, ['a', 'a'], nack, 'rrmq change orders 1-1 --delay 0s'],
    [
      'blocked-key',
      { keys: { holdWhileWaiting: true } },
      ['a', 'a'],
      suspend,
      'rrmq show orders 1-1',
    ],
    [
      'dominant-key',
      {},
      ["a'$b", "a'$b"],
      lease,
      String.raw`${SET} --for-key 'a'\''$b' --key-concurrency 2`,
    ],
    ['key-concurrency-limit', {}, ['a', 'b', 'a', 'b'], leaseTwo, `${SET} --key-concurrency 2`],
    [
      'key-rate-limit',
      { keys: { rate } },
      ['a', 'a'],
      complete,
      `${SET} --for-key a --key-rate 2/1m`,
    ],
    ['retry-backoff', {}, ['a'], nack, 'rrmq peek orders --state retrying'],
  ])('reports %s for a topic and its last job, without writing to the log', async (...row) => {
    const [cause, settings, keys, stage, command] = row;
    await using t = await JobCalls.start(settings);
    for (const key of keys) await t.publish({ key });
    await stage(t);
    const { appliedIndex } = t.node.group.machine;
    expect(await t.get(TOPIC)).toMatchObject({
      cause,
      ...(command !== undefined && { command }),
    });
    expect(await t.get(`topics/orders/messages/1-${keys.length}/diagnosis`)).toMatchObject({
      cause,
    });
    expect(t.node.group.machine.appliedIndex).toBe(appliedIndex);
  });

  it.each<[string, object, number]>([
    ['dominant-key', { keys: { concurrency: 2 } }, 0],
    ['concurrency-limit', { concurrency: 2, keys: { concurrency: null } }, 0],
    ['concurrency-limit', { limits: { maxInFlight: 2 }, keys: { concurrency: null } }, 0],
    [
      'rate-limit',
      { rate: { limit: 2, periodMs: 200, burst: 2 }, keys: { concurrency: null } },
      200,
    ],
    [
      'key-rate-limit',
      { keys: { concurrency: null, rate: { ...rate, limit: 2, burst: 2 } } },
      60_000,
    ],
  ])(
    'still reports %s between an ack and the next receive, for %j',
    async (cause, settings, waitMs) => {
      await using t = await JobCalls.start({ ...settings, leaseMs: 600_000 });
      for (let n = 0; n < 9; n += 1) await t.publish({ key: 'acme' });
      const [token = ''] = await leaseTwo(t);
      await t.advance(waitMs);
      await t.settle('ack', token);
      expect(await t.get(TOPIC)).toMatchObject({ cause });
      expect(await t.get('topics/orders/messages/1-9/diagnosis')).toMatchObject({ cause });
      // No worker has used the room that the limit leaves.
      await t.advance(1000);
      expect(await t.get(TOPIC)).toMatchObject({ cause: 'workers-busy' });
    },
  );

  it('names the key limit that holds the children of a job back', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const message = { ...CALL.message, key: 'acme' };
    const calls = ['a', 'b', 'c'].map((name) => ({ ...CALL, name, message }));
    await t.record(await t.lease(), calls, { suspend: true });
    await t.lease('mails');
    for (const path of [`${JOB}/diagnosis`, TOPIC]) {
      expect(await t.get(path)).toMatchObject({
        cause: 'dominant-key',
        summary: expect.stringContaining('in topic "mails". Key "acme" runs only 1 job at a time'),
        command: 'rrmq topic set mails --for-key acme --key-concurrency 2',
      });
    }
    const hidden = await t.get(`${JOB}/diagnosis`, await bearerOf(t.node, 'read:orders'));
    expect(hidden).toMatchObject({ cause: 'waiting-for-steps' });
  });

  it('names a full or paused subscriber only to a token that may see it', async () => {
    await using t = await JobCalls.start();
    await t.ok('PATCH', 'topics/mails', { limits: { maxMessages: 1 } });
    await t.ok('PUT', 'topics/mails/subscriptions/orders', {});
    await t.publish();
    expect(await t.get(TOPIC)).toMatchObject({ cause: 'full-subscriber', subscriber: 'mails' });
    await t.ok('POST', 'topics/mails/pause', { publishing: true, receiving: true });
    const hidden = await t.get(TOPIC, await bearerOf(t.node, 'receive:orders'));
    expect(hidden).toMatchObject({ cause: 'paused-subscriber' });
    expect(JSON.stringify(hidden)).not.toContain('mails');
  });

  it('names a key only to a token that may receive', async () => {
    await using t = await JobCalls.start();
    for (const key of ['acme', 'acme']) await t.publish({ key });
    await t.lease();
    expect(await t.get(TOPIC)).toMatchObject({
      summary: 'Key "acme" runs only 1 job at a time, which holds back 1 ready job.',
    });
    const hidden = await t.get(TOPIC, await bearerOf(t.node, 'manage:orders'));
    expect(hidden).toMatchObject({ cause: 'dominant-key' });
    expect(JSON.stringify(hidden)).not.toContain('acme');
  });

  it('follows a job through a delay, a failure and a wait for a signal', async () => {
    await using t = await JobCalls.start();
    const diagnose = () => t.get(`${JOB}/diagnosis`);
    await t.publish({ delayMs: 1000 });
    expect(await diagnose()).toMatchObject({
      cause: 'scheduled',
      until: '2026-01-01T00:00:01.000Z',
    });
    expect(await t.get(TOPIC)).toEqual({
      cause: 'none',
      summary: 'The topic has no backlog (1 scheduled for later).',
    });
    await t.advance(1000);
    await t.fail();
    expect(await diagnose()).toMatchObject({
      cause: 'failed',
      command: 'rrmq dead redrive orders 1-1',
    });
    await t.redrive();
    await t.record(await t.lease(), [SIGNAL], { suspend: true });
    expect(await diagnose()).toMatchObject({
      cause: 'waiting-for-steps',
      summary: 'The job is waiting for the signal "approved".',
      command: expect.stringMatching(/^rrmq signal orders 1-\d+ approved$/),
    });
  });
});
