import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, expect, it } from '@jest/globals';
import { FastHttpRequest } from '../src/wire/fast-http/request.ts';
import { type NodeUnderTest, received, startNode } from './support/node-under-test.ts';

const STARTED = 'http.server.request.start';
const ADMIN_TOKEN = 'an-admin-token-that-is-long-enough';
const JOBS = '/v1/topics/t/messages';
const STEPS = [
  { name: 'a', topic: 't', body: 1 },
  { name: 'b', topic: 't', body: 2, after: ['a'] },
];

type Request = readonly [status: number, method: string, path: string, body?: unknown];

/** The calls of an application, each with the status that an administrator gets. */
const CALLS: readonly Request[] = [
  [201, 'PUT', '/v1/topics/t', {}],
  [200, 'POST', '/v1/flows', { messages: STEPS }],
  [400, 'POST', '/v1/flows', { messages: [] }],
  [200, 'GET', '/v1/flows/flow-1/steps/a'],
  [200, 'GET', `${JOBS}/1-2/dependencies`],
  [404, 'GET', `${JOBS}/1-9/children?step=a`],
  [400, 'POST', '/v1/topics/t/steps/children', {}],
  [400, 'POST', '/v1/topics/t/update', {}],
  [200, 'PATCH', `${JOBS}/1-1`, { priority: 9 }],
  [400, 'PATCH', `${JOBS}/1-1`, { prio: 9 }],
  [200, 'GET', `${JOBS}?key=none`],
  [200, 'GET', '/v1/count?key=none'],
  [404, 'POST', `${JOBS}/1-9/replay`, {}],
  [200, 'POST', '/v1/topics/t/pause', { receiving: true, key: 'k' }],
  [200, 'POST', '/v1/topics/t/resume', { receiving: true, key: 'k' }],
  [200, 'POST', '/v1/topics/t/bulk', { action: 'delete', state: 'all', filter: { key: 'k' } }],
  [400, 'DELETE', `${JOBS}/1-2`, { unexpected: true }],
  [400, 'DELETE', `${JOBS}/%zz`],
  [200, 'DELETE', `${JOBS}/1-2`],
  [404, 'DELETE', `${JOBS}/1-2`],
  [200, 'DELETE', '/v1/flows/flow-1'],
  [201, 'PUT', '/v1/schedules/a%2Fb', { topic: 't', cron: '0 0 1 1 *', message: { body: 'é' } }],
  [200, 'GET', '/v1/schedules/a%2Fb'],
  [200, 'POST', '/v1/schedules/a%2Fb/pause'],
  [200, 'POST', '/v1/schedules/a%2Fb/resume'],
  [200, 'POST', '/v1/schedules/a%2Fb/run'],
  [200, 'DELETE', '/v1/schedules/a%2Fb'],
];

const HELMET_HEADERS =
  /^(?:Content-Security-Policy|Cross-Origin-|Origin-Agent-Cluster|Referrer-Policy|X-).*\r\n/gm;

async function send(node: NodeUnderTest, [, method, path, body]: Request, token: string) {
  const text = body === undefined ? '' : JSON.stringify(body);
  const socket = node.connect();
  const response = received(socket);
  socket.write(
    `${method} ${path} HTTP/1.1\r\nHost: x\r\nUser-Agent: rrmq-client/5\r\nAuthorization: Bearer ${token}\r\n` +
      `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(text)}\r\nConnection: close\r\n\r\n${text}`,
  );
  return response;
}

/** Sends every call to a new node, and returns the responses without the parts that vary. */
async function play(origin: string, scope: string | undefined) {
  await using node = await startNode({}, { adminToken: ADMIN_TOKEN });
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}` };
  const created = await node.call(
    'POST',
    '/v1/tokens',
    { name: 'app', scopes: [scope ?? 'read:*'] },
    headers,
  );
  const { token } = JSON.parse(created.text) as { readonly token: string };
  const responses: string[] = [];
  let fastCount = 0;
  const count = (event: unknown): void => {
    if ((event as { readonly request: unknown }).request instanceof FastHttpRequest) fastCount += 1;
  };
  subscribe(STARTED, count);
  for (const [at, [status, method, path, body]] of CALLS.entries()) {
    const bearer = scope === undefined || at === 0 ? ADMIN_TOKEN : token;
    const response = await send(node, [status, method, origin + path, body], bearer);
    responses.push(
      response
        .replaceAll(HELMET_HEADERS, '')
        .replaceAll(/^(?:Date|RRMQ-Commit-Ms): .*\r\n/gm, '')
        .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'time'),
    );
  }
  unsubscribe(STARTED, count);
  return { responses, fastCount };
}

describe('the calls of an application', () => {
  it.each<[string | undefined, unknown]>([
    [undefined, CALLS.map(([status]) => status)],
    ['publish:t', expect.arrayContaining([403])],
    ['read:other', expect.arrayContaining([403])],
  ])(
    'bypass Express and get the same responses as through it, with the scope %s',
    async (scope, statuses) => {
      const direct = await play('', scope);
      // Only Express routes a request whose target is an absolute URL.
      const usual = await play('http://x', scope);
      expect([direct.fastCount, usual.fastCount]).toEqual([CALLS.length, 0]);
      expect(direct.responses).toEqual(usual.responses);
      expect(direct.responses.map((response) => Number(response.split(' ')[1]))).toEqual(statuses);
    },
  );
});
