import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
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
async function startLaterRelease(next: string) {
  const target = real.url;
  const forward = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method = 'GET', url = '' } = request;
    const body = method === 'GET' ? null : await buffer(request);
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(target + url, { method, headers, body });
    const text = (await answer.text()).replaceAll(target, origin);
    response.writeHead(answer.status, headers);
    response.end(text.replaceAll(`"${next}":`, `"later":1,"${next}":`));
  };
  const server = createServer((request, response) => void forward(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { origin, [Symbol.dispose]: () => server.close().closeAllConnections() };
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
    real.run([...args, '--url', later.origin], { stdin: [input] });
  const refusal = { err: expect.stringContaining(`does not know: ${path}.`) };
  expect(await run(['export'])).toMatchObject({ ...refusal, code: 1, out: before.out });
  expect(await run(['apply', '-f', '-'], JSON.stringify(file))).toMatchObject(refusal);
  expect(await run(['apply', '-f', '-'], before.out)).toMatchObject({ code: 0 });
  expect(await real.run(['export'])).toMatchObject({ code: 0, out: before.out });
});
