import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  for (const name of ['a', 'b']) await real.client.topics.create(name);
  await real.client.topics.subscribe('b', 'a');
  await real.client.schedules.put('s', { topic: 'a', everyMs: 3_600_000, message: { body: 1 } });
});

afterAll(() => real[Symbol.asyncDispose]());

/** Starts a proxy that adds the field `later` before the field `next` of each response, as a later release would. */
function startLaterRelease(next: string): Promise<TestProxy> {
  const proxy = new TestProxy(real.url);
  proxy.intercept = async ({ response, forward }) => {
    const reply = await forward();
    const body = (await text(reply)).replaceAll(proxy.target, proxy.url);
    response.writeHead(reply.statusCode ?? 502, { 'content-type': 'application/json' });
    response.end(body.replaceAll(`"${next}":`, `"later":1,"${next}":`));
  };
  return proxy.listen();
}

const schedule = { topic: 'a', everyMs: 3_600_000, message: { body: 2 } };
const subscription = { source: 'a', topic: 'b', whenFull: 'dead-letter' };

it.each([
  ['leaseMs', 'later', { topics: { a: { leaseMs: 5000 } } }],
  ['maxInFlight', 'limits.later', { topics: { a: { leaseMs: 5000 } } }],
  ['whenFull', 'later', { topics: {}, subscriptions: [subscription] }],
  ['catchUp', 'later', { topics: {}, schedules: { s: schedule } }],
  ['priority', 'message.later', { topics: {}, schedules: { s: schedule } }],
])('export and apply refuse to drop an unknown setting next to %s', async (next, path, file) => {
  const before = await real.run(['export']);
  using later = await startLaterRelease(next);
  const run = (args: string[], input = '') =>
    real.run([...args, '--url', later.url], { stdin: [input] });
  const refusal = { err: expect.stringContaining(`does not know: ${path}.`) };
  expect(await run(['export'])).toMatchObject({ ...refusal, code: 1, out: before.out });
  expect(await run(['apply', '-f', '-'], JSON.stringify(file))).toMatchObject(refusal);
  expect(await run(['apply', '-f', '-'], before.out)).toMatchObject({ code: 0 });
  expect(await real.run(['export'])).toMatchObject({ code: 0, out: before.out });
});

it('export reads the messages of schedules from their list', async () => {
  using proxy = await startLaterRelease('no such field');
  const { intercept } = proxy;
  const paths: string[] = [];
  proxy.intercept = async (exchange) => {
    paths.push(exchange.path);
    await intercept?.(exchange);
  };
  expect((await real.run(['export', '--url', proxy.url])).out).toContain('body: 1');
  expect(paths.filter((path) => path.startsWith('/v1/schedules'))).toHaveLength(1);
});
