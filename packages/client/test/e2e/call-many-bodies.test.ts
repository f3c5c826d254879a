/** Tests what is specific to JavaScript in how `job.callMany` matches its bodies. */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Delivery, JobFailed, Reject, type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const WAIT = { timeoutMs: PATIENCE_MS };

let queue: EmbeddedQueue;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url, WAIT);
  await client.topics.create('children');
  const answer = ({ body, id }: Delivery) => {
    if (body === 'bad') throw new Reject('The body is bad.');
    return id;
  };
  client.topic('children').consume(answer, { concurrency: 100 });
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

/** Runs a handler twice for one job, and returns the value of each run. */
async function runTwice<Value>(run: (job: Delivery, isResumed: boolean) => Promise<Value>) {
  const settings = { retention: { maxMessages: 1 }, maxFailures: 1 };
  const parents = client.topic((await client.topics.create(`t${++topics}`, settings)).name);
  const values: Value[] = [];
  parents.consume(
    async (job) => {
      if (values.push(await run(job, values.length > 0)) === 1) await job.release();
    },
    { idleMs: PATIENCE_MS, onError: () => undefined },
  );
  await parents.publishAndWait(null, WAIT);
  return values;
}

describe('a resumed job.callMany', () => {
  it('matches several pages of bodies, whatever their type and the order of their keys', async () => {
    const numbers = Array.from({ length: 2100 }, (_, index) => index);
    const listBodies = (object: object): unknown[] => [
      object,
      2n ** 64n,
      2n ** 64n + 1n,
      Buffer.from('a'),
      Buffer.from('b'),
      'x'.repeat(5000),
      ...numbers,
    ];
    const [first, second] = await runTwice((job, isResumed) => {
      const bodies = isResumed
        ? listBodies({ b: 2, a: 1 }).toReversed()
        : listBodies({ a: 1, b: 2 });
      return job.callMany('all', 'children', bodies);
    });
    expect(second).toEqual(first?.toReversed());
  });

  it.each([false, true])('names the body that has failed (settle: %s)', async (settle) => {
    const failed = await runTwice(async (job, isResumed) => {
      const bodies = isResumed ? ['bad', 'a', 'b'] : ['a', 'b', 'bad'];
      const error = await job.callMany('all', 'children', bodies, { settle }).then(
        (all) => (all[bodies.indexOf('bad')] as PromiseRejectedResult).reason as unknown,
        (thrown: unknown) => thrown,
      );
      await job.step('note', () => null);
      return error instanceof JobFailed && error.job.body;
    });
    expect(failed).toEqual(['bad', 'bad']);
  });

  it('matches by position if the identity is the index', async () => {
    const [first, second] = await runTwice((job) =>
      job.callMany('all', 'children', [Math.random(), Math.random()], { identity: (_, at) => at }),
    );
    expect(second).toEqual(first);
  });

  it.each([
    ['id', 'must be a function'],
    [() => undefined, 'identity(bodies[0]) is missing'],
    [() => Promise.resolve(1), 'identity(bodies[0]) is'],
    [() => null, 'identity(bodies[0]) is missing'],
    [() => 'row-undefined', 'identity(bodies[2]) is missing or not unique'],
  ])('refuses the identity %p', async (identity, text) => {
    const options = { identity: identity as () => unknown };
    await expect(
      runTwice((job) =>
        job.callMany('all', 'children', [{ a: 1, b: 2 }, { b: 2, a: 1 }, 2], options),
      ),
    ).rejects.toThrow(text);
  });
});
