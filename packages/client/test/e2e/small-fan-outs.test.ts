/** Tests the requests of a `job.callMany` whose children and results travel with its step. */
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Handler, type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';

const WAIT = { timeoutMs: PATIENCE_MS };

let queue: EmbeddedQueue;
let client: RrmqClient;
let worker: RrmqClient;
let proxy: TestProxy;
let paths: string[];
let lostResponses: number;
let largestRequest: number;

beforeEach(async () => {
  queue = await startEmbedded();
  client = connect(queue.url, WAIT);
  await client.topics.create('parents', { retention: { maxMessages: 100 }, maxFailures: 1 });
  await client.topics.create('children');
  [paths, lostResponses, largestRequest] = [[], 0, 0];
  proxy = await new TestProxy(queue.url).listen();
  proxy.intercept = async ({ path, body, response, forward, respond }) => {
    // A client that knows the node's own URL could bypass the proxy.
    if (path === '/v1/cluster') return response.writeHead(404).end();
    paths.push(path);
    largestRequest = Math.max(largestRequest, body.length);
    const reply = await forward();
    if (!body.includes('addChildren') || lostResponses-- <= 0) return respond(reply);
    await buffer(reply);
    return response.destroy();
  };
  worker = connect(proxy.url, WAIT);
});
afterEach(async () => {
  await worker.close();
  await client.close();
  proxy[Symbol.dispose]();
  await queue.close();
});

/** Runs one parent, whose children start once it waits for them. Returns their bodies in the order of their starts. */
async function run(handler: Handler<unknown>): Promise<unknown[]> {
  worker.topic('parents').consume(handler, { idleMs: PATIENCE_MS });
  const { id } = await client.topic('parents').publish(null);
  // A parent that waits for room repeats its children instead of polling.
  await until('the parent waits', () =>
    paths.some((path) => /\/steps\/(?:changes|children)$/.test(path)),
  );
  const started: unknown[] = [];
  const echo: Handler<unknown> = ({ body }) => {
    started.push(body);
    return body;
  };
  client.topic('children').consume(echo, { concurrency: 1 });
  await client.topic('parents').waitFor(id, WAIT);
  return started;
}

describe('a small job.callMany', () => {
  it.each([0, 1])(
    'needs no request for its children or their results, and publishes them once after %d lost responses',
    async (lost) => {
      lostResponses = lost;
      const rows = ['"é"', 2n ** 63n + 1n, { id: 1 }];
      let results: unknown;
      const started = await run(async (job) => {
        results = await job.callMany('rows', 'children', rows);
      });
      expect([started, results]).toEqual([rows, rows]);
      expect(paths.filter((path) => path.endsWith('/steps'))).toHaveLength(1 + lost);
      expect(paths.filter((path) => path.includes('/children'))).toEqual([]);
    },
  );

  it('publishes the children that did not fit once their topic has room', async () => {
    await client.topics.update('children', { limits: { maxMessages: 2 } });
    const rows = [1, 2, 3, 4, 5];
    expect(await run((job) => job.callMany('rows', 'children', rows))).toEqual(rows);
  });

  it('publishes no children if it loses a race with cancelLosers at once', async () => {
    worker.topic('parents').consume(async (job) => {
      const rows = job.callMany('rows', 'children', [1, 2]);
      await job.race('first', { rows, cached: Promise.resolve(1) }, { cancelLosers: true });
    });
    const { id } = await client.topic('parents').publish(null);
    await client.topic('parents').waitFor(id, WAIT);
    expect(await client.topics.get('children')).toMatchObject({ stats: { ready: 0 } });
  });

  it('does not enlarge a request that has a large result', async () => {
    const text = 'x'.repeat(990_000);
    const rows = Array.from({ length: 60 }, () => 'y'.repeat(1000));
    await run(async (job) => {
      const [stored] = await Promise.all([
        job.step('text', () => text),
        job.callMany('rows', 'children', rows),
      ]);
      return stored.length;
    });
    // A proxy such as nginx refuses a larger request by default.
    expect(largestRequest).toBeLessThan(1_048_576);
  });

  it('does not overtake the children of an earlier call', async () => {
    const rows = Array.from({ length: 101 }, (_, index) => index);
    const started = await run(async (job) => {
      await Promise.all([
        job.callMany('wide', 'children', rows),
        job.callMany('small', 'children', ['last']),
      ]);
    });
    expect(started).toEqual([...rows, 'last']);
  });
});
