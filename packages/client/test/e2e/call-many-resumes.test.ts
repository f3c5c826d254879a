/** Tests what a worker keeps of the results of `job.callMany` between the runs of a job. */
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Handler, Reject, type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';

const WAIT = { timeoutMs: PATIENCE_MS };
/** The results of fewer children can come with the changes of their step, without a download. */
const LISTED = 101;
const quiet = { onError: () => undefined };

let queue: EmbeddedQueue;
let client: RrmqClient;
let worker: RrmqClient;
let proxy: TestProxy;
/** The step of each page of children that the parent's worker has requested. */
let downloads: string[];

beforeEach(async () => {
  queue = await startEmbedded();
  client = connect(queue.url, WAIT);
  await client.topics.create('parents', { retention: { maxMessages: 10 }, maxFailures: 1 });
  await client.topics.create('children', { maxFailures: 1 });
  downloads = [];
  proxy = await new TestProxy(queue.url).listen();
  proxy.intercept = async ({ path, response, forward, respond }) => {
    // A client that knows the node's own URL could bypass the proxy.
    if (path === '/v1/cluster') return response.writeHead(404).end();
    downloads.push(...(/\/children\?step=(\w+)/.exec(path)?.slice(1) ?? []));
    return respond(await forward({ target: queue.url }));
  };
  worker = connect(proxy.url, WAIT);
});
afterEach(async () => {
  await worker.close();
  await client.close();
  proxy[Symbol.dispose]();
  await queue.close();
});

const answer = (handler: Handler<unknown>) =>
  client.topic('children').consume(handler, { concurrency: 100, ...quiet });

async function start(handler: Handler<unknown>): Promise<string> {
  worker.topic('parents').consume(handler, { idleMs: 0, ...quiet });
  return (await client.topic('parents').publish(null)).id;
}

const untilParent = (id: string, state: string, awaited?: string) =>
  until(`the parent is ${state}`, async () => {
    const parent = await client.topic('parents').message(id);
    return parent.state === state && parent.waitsFor?.[0]?.name === awaited;
  });

async function resume(id: string, signal: string): Promise<void> {
  await untilParent(id, 'waiting', signal);
  await client.topic('parents').signal(id, signal);
}

const finish = (id: string) => client.topic('parents').waitFor(id, WAIT);

describe('a resumed job.callMany', () => {
  it('downloads each page once, and never returns an object that an earlier run has changed', async () => {
    answer(({ body }) => ({ ids: [body], at: new Date(0), long: 2n ** 63n + 1n }));
    const seen: unknown[] = [];
    const id = await start(async (job) => {
      for (const [name, length] of Object.entries({ wide: 1500, a: LISTED, b: LISTED })) {
        const bodies = Array.from({ length }, (_, index) => index);
        const results = (await job.callMany(name, 'children', bodies)) as { ids: number[] }[];
        if (name === 'wide') seen.push(structuredClone([results.length, results.at(-1)]));
        results.pop()?.ids.push(-1);
        await job.waitForSignal(`after-${name}`);
      }
    });
    for (const name of ['wide', 'a', 'b']) await resume(id, `after-${name}`);
    await finish(id);
    expect(downloads).toEqual(['wide', 'wide', 'a', 'b']);
    expect(seen.length).toBeGreaterThanOrEqual(4);
    for (const each of seen)
      expect(each).toEqual([1500, { ids: [1499], at: new Date(0), long: 2n ** 63n + 1n }]);
  });

  it('stops downloading the outcomes of a call whose failures the handler has settled', async () => {
    answer(({ body }) => body ?? Promise.reject(new Reject('The row is empty.')));
    const id = await start(async (job) => {
      const outcomes = await job.callMany('rows', 'children', [1, null], { settle: true });
      for (const name of ['a', 'b', 'c', 'd']) await job.waitForSignal(name);
      return outcomes.map(({ status }) => status);
    });
    for (const name of ['a', 'b', 'c', 'd']) await resume(id, name);
    expect(await finish(id)).toEqual(['fulfilled', 'rejected']);
    // Recording that the failure is caught changes the step once.
    expect(downloads.length).toBeLessThanOrEqual(2);
  });

  it.each([
    ['from its step', { fromStep: 'rows' }, ['new', 'new']],
    ['that repairs a child', {}, ['old', 'new']],
  ])('gets the new results after a redrive %s', async (_, options, expected) => {
    let version = 'old';
    answer(({ body }) => {
      if (body === 2 && version === 'old' && !('fromStep' in options))
        throw new Reject('The row is bad.');
      return version;
    });
    const id = await start(async (job) => {
      const outcomes = await job.callMany('rows', 'children', [1, 2], { settle: true });
      const values = outcomes.map((each) => {
        if (each.status === 'rejected') throw each.reason;
        return each.value;
      });
      if (version === 'old') throw new Reject('The results are outdated.');
      return values;
    });
    await untilParent(id, 'dead');
    version = 'new';
    await client.topic('parents').deadLetters.redrive({ ids: [id], ...options });
    expect(await finish(id)).toEqual(expected);
  });

  it('follows the order of its bodies, and an accepted change of them', async () => {
    answer(({ body }) => body);
    let bodies = [1, 2];
    const seen = new Map<string, unknown>();
    const id = await start(async (job) => {
      seen.set(String(bodies), await job.callMany('rows', 'children', bodies));
      await job.waitForSignal('reordered');
      await job.waitForSignal('changed');
    });
    await untilParent(id, 'waiting', 'reordered');
    bodies = [2, 1];
    await resume(id, 'reordered');
    await untilParent(id, 'waiting', 'changed');
    bodies = [4, 3];
    await resume(id, 'changed');
    await until('the change is accepted', async () => {
      await client.jobs.accept({ topic: 'parents', matchByPosition: true });
      return (await client.topic('parents').message(id)).state === 'completed';
    });
    expect(Object.fromEntries(seen)).toEqual({ '1,2': [1, 2], '2,1': [2, 1], '4,3': [1, 2] });
  });

  it('gets the results of the restored cluster', async () => {
    const id = await start(async (job) => {
      const results = await job.callMany('rows', 'children', Array(LISTED).fill(1));
      await job.waitForSignal('go');
      return results;
    });
    await untilParent(id, 'waiting', 'rows');
    const backup = await buffer(client.backup.save());
    answer(() => 'lost');
    await untilParent(id, 'waiting', 'go');
    await client.close();
    await queue.close();

    queue = await startEmbedded();
    client = connect(queue.url, WAIT);
    await client.backup.restore([backup], { paused: false });
    answer(() => 'restored');
    await resume(id, 'go');
    expect(await finish(id)).toEqual(Array(LISTED).fill('restored'));
    expect(downloads).toEqual(['rows', 'rows']);
  });
});

it('a fan-out that release 0.1.0 has recorded without digests matches by position', async () => {
  const post = async (path: string, body: object): Promise<unknown> => {
    const response = await fetch(`${queue.url}/v1/topics/parents/${path}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
    });
    expect(response.status).toBe(200);
    return response.json();
  };
  const parents = client.topic('parents');
  const { id } = await parents.publish(null);
  const { messages } = (await post('receive', { max: 1 })) as { messages: { token: string }[] };
  const token = messages[0]?.token;
  const plan = { topic: 'children', total: 3 };
  await post('steps', {
    token,
    steps: [{ name: 'pages', kind: 'calls', children: plan, after: 0 }],
    addChildren: { name: 'pages', topic: 'children', from: 0, messages: [{ body: 'old' }] },
  });
  await post('settle', { release: [token] });

  answer(({ body }) => body);
  parents.consume((job) => job.callMany('pages', 'children', ['a', 'b', 'c']), quiet);
  expect(await parents.waitFor(id, WAIT)).toEqual(['old', 'b', 'c']);
});
