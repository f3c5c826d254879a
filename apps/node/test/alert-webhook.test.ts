import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from '@jest/globals';
import { createAlertWebhook } from '../src/background/alert-webhook.ts';

it.each([
  ['discord', '/hook?thread_id=7&wait=true'],
  ['slack', '/hook?thread_id=7&wait=false'],
])('posts a notice for %s, and reports the Retry-After of a failure', async (format, expected) => {
  const urls: unknown[] = [];
  await using server = createServer((request, response) => {
    urls.push(request.url);
    request.resume().on('end', () => response.writeHead(429, { 'Retry-After': '120' }).end());
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const post = createAlertWebhook(`http://127.0.0.1:${port}/hook?thread_id=7&wait=false`, format);
  expect(await post?.({}, new AbortController().signal)).toEqual({
    error: 'The webhook responded with status 429.',
    retryAfterMs: 120_000,
  });
  expect(urls).toEqual([expected]);
});
