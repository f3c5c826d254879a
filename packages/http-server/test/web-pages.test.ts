import { describe, expect, it } from '@jest/globals';
import { type NodeUnderTest, startNode } from './support/node-under-test.ts';

const APP = 'https://app.example.com';
const json = { 'Content-Type': 'application/json' };
const browser = { 'User-Agent': 'Mozilla/5.0 (X11; Linux x86_64)', 'Accept-Language': 'en' };

async function startWithMessage(allowOrigins: string[] = []): Promise<NodeUnderTest> {
  const node = await startNode({}, { allowOrigins });
  await node.call('PUT', '/topic', { topic: 'jobs' });
  await node.call('PUT', '/message', { topic: 'jobs', message: 'work' });
  return node;
}

async function ready(node: NodeUnderTest): Promise<number> {
  const { text } = await node.call('GET', '/v1/topics/jobs');
  return (JSON.parse(text) as { readonly stats: { readonly ready: number } }).stats.ready;
}

describe('A web page on another site', () => {
  it.each<[string, ...Parameters<NodeUnderTest['call']>]>([
    ['an image', 'GET', '/message/jobs', undefined, { 'Sec-Fetch-Site': 'cross-site' }],
    ['one of another port', 'GET', '/message/jobs', undefined, { 'Sec-Fetch-Site': 'same-site' }],
    ['one at an address that browsers say less to', 'GET', '/message/jobs', undefined, browser],
    [
      'what Chromium fetches ahead by its speculation rules',
      'GET',
      '/message/jobs',
      undefined,
      { 'Sec-Fetch-Site': 'none', 'Sec-Purpose': 'prefetch;prerender' },
    ],
    [
      'a form',
      'POST',
      '/v1/topics/jobs/messages',
      '{"body":1}',
      { Origin: APP, 'Content-Type': 'text/plain' },
    ],
    ['a script', 'PUT', '/message', { topic: 'jobs', message: 'x' }, { Origin: 'null' }],
    ['an event source', 'GET', '/v1/topics/jobs/stream', undefined, { Origin: APP }],
    [
      'a name that leads here',
      'GET',
      '/message/jobs',
      undefined,
      { ...browser, Host: 'evil.example', Referer: 'http://evil.example/' },
    ],
    [
      'one in Firefox that calls itself a program',
      'GET',
      '/message/jobs',
      undefined,
      { 'User-Agent': 'node', 'Accept-Language': '*', Priority: 'u=4', Host: 'evil.example' },
    ],
  ])('cannot change anything using %s', async (_, ...call) => {
    await using node = await startWithMessage();
    const { status, headers: answered, text } = await node.call(...call);
    expect(status).toBe(403);
    expect(`${String(answered['rrmq-error'])} ${text}`).toContain('page-not-allowed');
    expect(await ready(node)).toBe(1);
  });

  it('can request names and counts, which its browser hides from it', async () => {
    await using node = await startWithMessage();
    const answer = await node.call('GET', '/v1/topics/jobs', undefined, { Origin: APP });
    expect(answer.status).toBe(200);
    expect(answer.headers['access-control-allow-origin']).toBeUndefined();
  });

  it.each([APP, '*'])('has the same access as its user when %s is allowed', async (allowed) => {
    await using node = await startWithMessage([allowed]);
    const asked = {
      'Access-Control-Request-Method': 'PUT',
      'Access-Control-Request-Headers': 'content-type',
    };
    const may = await node.call('OPTIONS', '/v1/topics/new', undefined, { Origin: APP, ...asked });
    expect(may).toMatchObject({
      status: 204,
      headers: {
        'access-control-allow-origin': allowed,
        'access-control-allow-methods': expect.stringContaining('PUT'),
        'access-control-allow-headers': 'content-type',
      },
    });
    const headers = { Origin: APP, 'Sec-Fetch-Site': 'cross-site' };
    for (const [method, path, body] of [
      ['PUT', '/v1/topics/new', {}],
      ['POST', '/v1/topics/jobs/receive', {}],
      ['GET', '/message/unknown', undefined],
    ] as const) {
      const answer = await node.call(method, path, body, { ...headers, ...json });
      expect(answer.headers['access-control-allow-origin']).toBe(allowed);
      expect(answer.headers['access-control-expose-headers']).toContain('RRMQ-Error');
    }
    expect(await ready(node)).toBe(0);
  });

  it('cannot make admin requests, even if its origin is allowed', async () => {
    await using node = await startWithMessage([APP]);
    const answer = await node.call('GET', '/v1/backup', undefined, { Origin: APP });
    expect(answer.status).toBe(403);
    expect(answer.text).toContain('admin-token-required');
  });
});

describe('A client that is not a cross-site page', () => {
  it.each([
    ['a reader who types the address', { ...browser, 'Sec-Fetch-Site': 'none' }],
    ['a page that came from here', { ...browser, 'Sec-Fetch-Site': 'same-origin', Origin: APP }],
    [
      'a program that calls itself Mozilla',
      { 'User-Agent': 'Mozilla/5.0 (Windows NT) PowerShell/7' },
    ],
  ])('gets its message: %s', async (_, headers) => {
    await using node = await startWithMessage();
    expect(await node.call('GET', '/message/jobs', undefined, headers)).toMatchObject({
      status: 200,
    });
  });
});
