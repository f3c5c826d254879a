/** The option `resume` of the embedded queue. */
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { type Delivery, type HandleOptions, JobFailed, connect } from '@rrmq/client';
import { startConnected, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const DAY_MS = 86_400_000;
const ADVICE = /Compute anything that decides a step's name or a branch inside a step/;

type Handler = (job: Delivery, note: (effect: string) => string) => unknown;

/** Runs one job to its end, and returns what it has done. */
async function play(handler: Handler, options: HandleOptions = {}, resume = true) {
  await using connected = await startConnected({ resume, frozenAt: 0 });
  const { queue, client } = connected;
  const settings = { retention: { maxMessages: 10 }, maxFailures: 2 };
  await Promise.all(['jobs', 'squares'].map((name) => client.topics.ensure(name, settings)));
  const effects: string[] = [];
  const note = (effect: string): string => (effects.push(effect), effect);
  let runs = 0;
  const jobs = client.topic('jobs');
  const count = (job: Delivery): unknown => {
    runs += 1;
    return handler(job, note);
  };
  jobs.consume(count, { onError() {}, ...options });
  client.topic<number>('squares').consume(({ body }) => (note(`square ${body}`), body ** 2));
  const { id } = await jobs.publish(null);
  await queue.advance(2 * DAY_MS, { timeoutMs: PATIENCE_MS });
  const { state, result, failures } = await jobs.message(id);
  return { state, result, failures, runs, effects };
}

const fail = (): never => {
  throw new Error('The carrier is down');
};

describe('a queue with the option resume', () => {
  const twoSteps: Handler = async (job, note) => {
    await job.step('a', () => note('a'));
    note('between');
    return job.step('b', () => note('b'));
  };

  it('runs a handler again after each step and after its return', async () => {
    const effects = ['a', 'between', 'b', 'between', 'between'];
    const expected = { state: 'completed', result: 'b', failures: 0, runs: 4, effects };
    expect(await play(twoSteps)).toEqual(expected);
  });

  it('is off by default', async () => {
    expect(await play(twoSteps, {}, false)).toMatchObject({ runs: 1 });
  });

  it.each<[string, Handler, unknown, string[]]>([
    ['a sleep', (job) => job.sleep('it', DAY_MS), undefined, []],
    ['a signal', (job) => job.waitForSignal('it', { timeoutMs: DAY_MS }), undefined, []],
    ['a child', (job) => job.call('it', 'squares', 3), 9, ['square 3']],
    ['a fan-out', (job) => job.callMany('it', 'squares', [2, 3]), [4, 9], ['square 2', 'square 3']],
    [
      'a final error',
      (job, note) => job.step('it', () => (note('it'), fail()), { maxFailures: 1 }).catch(() => 0),
      0,
      ['it'],
    ],
    [
      'a step with nested steps',
      (job, note) => job.step('outer', () => job.step(note('outer') + 1, () => note('inner'))),
      'inner',
      ['outer', 'inner'],
    ],
    [
      'parallel steps',
      (job, note) =>
        Promise.all([job.step('a', () => note('a')), job.step('b', () => delay(50, note('b')))]),
      ['a', 'b'],
      ['a', 'b'],
    ],
  ])('passes the result of %s to a new run', async (_, handler, result, effects) => {
    const expected = { state: 'completed', result, failures: 0, runs: 3, effects };
    expect(await play(handler)).toEqual(expected);
  });

  it('resumes after a wait that has ended within the idle period', async () => {
    const handler: Handler = (job) => job.call('it', 'squares', 3);
    expect(await play(handler, { idleMs: 60_000 })).toMatchObject({ result: 9, runs: 3 });
  });

  it('neither waits for the running loser of a race nor repeats it', async () => {
    const outcome = await play(async (job, note) => {
      const hung = job.step('hung', () => new Promise(() => void note('hung')));
      return (await job.race('first', { hung, quick: job.step('quick', () => 1) })).key;
    });
    expect(outcome).toMatchObject({ result: 'quick', effects: ['hung'] });
  });

  it('publishes a follow-up once', async () => {
    const { effects } = await play(async (job) => {
      job.publish('squares', await job.step('pick', () => 5));
    });
    expect(effects).toEqual(['square 5']);
  });

  it('does not run a job again that the handler has acked', async () => {
    const outcome = await play(async (job, note) => {
      await job.step('a', () => 1);
      note('acking');
      await job.ack();
    });
    expect(outcome).toMatchObject({ state: 'completed', effects: ['acking'] });
  });

  it('runs a handler without durable calls once', async () => {
    expect(await play(() => 1)).toMatchObject({ result: 1, runs: 1 });
  });

  const renames: Handler = (job) => job.step(`charge-${job.deliveries}`, () => 1);

  it.each<[string, Handler, HandleOptions]>([
    ['gives its step another name', renames, {}],
    ['does so with strictSteps: false', renames, { strictSteps: false }],
    [
      'returns before a recorded step',
      async (job) => {
        await job.step('a', () => 1);
        if (job.deliveries <= 2) await job.step('b', () => 1);
      },
      {},
    ],
    [
      'changes the kind of a call',
      (job) => (job.deliveries === 1 ? job.step('a', () => 1) : job.sleep('a', 1)),
      {},
    ],
  ])('fails the test if a handler %s', async (_, handler, options) => {
    const message = expect.stringMatching(ADVICE);
    await expect(play(handler, options)).rejects.toMatchObject({ code: 'step-conflict', message });
  });

  it('fails within the default timeout of idle, and only once', async () => {
    await using connected = await startConnected({ resume: true });
    const { queue, client } = connected;
    await client.topics.ensure('jobs');
    client.topic('jobs').consume((job) => renames(job, String));
    await client.topic('jobs').publish(null);
    await expect(queue.idle()).rejects.toThrow(/instead of the recorded step "charge-1"/);
  });

  it('fails a caller that waits for the result, and then the closing of the queue', async () => {
    const queue = await startEmbedded({ resume: true });
    {
      await using client = connect(queue.url);
      await client.topics.ensure('jobs', { retention: { maxMessages: 10 } });
      client.topic('jobs').consume((job) => renames(job, String));
      const error = await client
        .topic('jobs')
        .publishAndWait(null)
        .catch((each: unknown) => each);
      expect(error).toBeInstanceOf(JobFailed);
      expect(error).toMatchObject({ reason: expect.stringMatching(ADVICE) });
    }
    await expect(queue.close()).rejects.toThrow(ADVICE);
  });

  it('refuses a value that is not a boolean', async () => {
    await expect(startEmbedded({ resume: 'yes' as never })).rejects.toThrow(
      'resume must be a boolean',
    );
  });
});
