import { once } from 'node:events';
import { type Server, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser, Page } from 'playwright-core';
import { v1 } from '../support/v1-calls.ts';

/** A script that sends every kind of cross-site request that needs no preflight. Each would pop or publish a message. */
const attempts = (node: string): string => `
  const pop = '${node}/message/jobs';
  const publish = '${node}/v1/topics/jobs/messages';
  const stream = '${node}/v1/topics/jobs/stream';
  const add = (name, attributes, parent = document.body) => {
    const element = Object.assign(document.createElement(name), attributes);
    parent.append(element);
    return element;
  };
  const send = { mode: 'no-cors', method: 'POST', body: '{"body":1}' };
  add('img', { src: pop });
  add('iframe', { src: pop });
  add('link', { rel: 'prefetch', href: pop });
  add('script', { type: 'speculationrules', text: JSON.stringify({ prefetch: [{ urls: [pop] }] }) });
  navigator.sendBeacon(publish, 'beacon');
  add('iframe', { name: 'popped' });
  add('form', { action: pop, target: 'popped' }).submit();
  add('iframe', { name: 'published' });
  const form = add('form', { action: publish, method: 'post', enctype: 'text/plain', target: 'published' });
  add('input', { name: 'body', value: '1' }, form);
  form.submit();
  const queue = '${node}/000000000000/jobs';
  add('img', { src: queue + '?Action=SendMessage&MessageBody=image' });
  navigator.sendBeacon(queue, new URLSearchParams({ Action: 'PurgeQueue' }));
  for (const method of ['get', 'post']) {
    add('iframe', { name: method });
    const sqsForm = add('form', { action: queue, method, target: method });
    add('input', { name: 'Action', value: 'ReceiveMessage' }, sqsForm);
    sqsForm.submit();
  }
  add('a', { href: stream, text: 'a link' });
  const events = new EventSource(stream);
  Promise.all([
    new Promise((resolve) => events.onerror = resolve),
    fetch(pop, { mode: 'no-cors', referrerPolicy: 'no-referrer' }),
    fetch(publish, send),
    fetch('${node}/message', { method: 'PUT', headers: { 'content-type': 'application/json' } }).catch(() => 'refused'),
  ]).then(() => events.readyState);
`;

/** The `readyState` of an EventSource that has stopped reconnecting. */
const CLOSED = 2;

/** The responses that the browser reports. Images are not reported, and the EventSource result is checked in the page. */
const REFUSED = [
  'GET document 403',
  'GET document 403',
  'GET document 403',
  'GET fetch 403',
  'GET other 403',
  'GET other 403',
  'POST document 403',
  'POST document 403',
  'POST fetch 403',
  'POST ping 403',
  'POST ping 403',
];

/** A script that uses the queue like a web application and returns what it observed. */
const useQueue = (node: string): string => `(async () => {
  const topic = '${node}/v1/topics/jobs';
  const call = async (path, body) => {
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(topic + path, { method: 'POST', headers, body: JSON.stringify(body) });
    return answer.json();
  };
  const { messages: [one] } = await call('/receive', {});
  const { settled: [acked] } = await call('/ack', { tokens: [one.token] });
  const events = new EventSource(topic + '/stream');
  const streamed = new Promise((resolve) => events.addEventListener('message', resolve));
  await call('/messages', { body: 'streamed' });
  const two = JSON.parse((await streamed).data);
  await call('/ack', { tokens: [two.token] });
  events.close();
  const { code } = await (await fetch('${node}/v1/topics/unknown')).json();
  const { headers } = await fetch('${node}/message/unknown');
  return [one.body, acked.ok, two.body, code, headers.get('rrmq-error')];
})()`;

const browserPath = findBrowser();
if (browserPath === undefined) {
  process.stderr.write('web-pages.test: no Chromium is on the path: web pages are not tried\n');
}

(browserPath === undefined ? describe.skip : describe)('a web page of another origin', () => {
  let browser: Browser;
  let site: Server;
  /** A cluster without allowed origins, shared by the tests that expect rejection. */
  let cluster: TestCluster;
  const at = (name: string): string => `http://${name}:${(site.address() as AddressInfo).port}`;

  beforeAll(async () => {
    site = createServer((_, response) => {
      response.setHeader('content-type', 'text/html');
      response.end('<!doctype html><title>a page</title><body></body>');
    });
    site.listen(0, '127.0.0.1');
    await once(site, 'listening');
    browser = await startBrowser(browserPath ?? '');
    cluster = await startWithMessage();
  });

  afterAll(async () => {
    await browser.close();
    await cluster[Symbol.asyncDispose]();
    site.close();
  });

  /** Opens a page with CSP bypassed, because the same script could have been served from elsewhere. */
  const open = async (url: string): Promise<Page> => {
    const page = await browser.newPage({ bypassCSP: true });
    await page.goto(url);
    return page;
  };

  it.each(['127.0.0.1', 'localhost', 'evil.test'])(
    'cannot modify the queue from %s',
    async (name) => {
      const node = cluster.url(0);
      await using page = await open(at(name));
      const answers: string[] = [];
      page.context().on('response', (answer) => {
        const asked = answer.request();
        if (!answer.url().startsWith(node) || asked.method() === 'OPTIONS') return;
        answers.push(`${asked.method()} ${asked.resourceType()} ${answer.status()}`);
      });
      expect(await page.evaluate(attempts(node))).toBe(CLOSED);
      await until('all are answered', () => answers.length >= REFUSED.length);
      expect(answers.toSorted()).toEqual(REFUSED);
      await page.click('a');
      await page.waitForURL(`${node}/**`);
      expect(await page.textContent('body')).toContain(
        'Requests from web pages on other sites are blocked',
      );
      expect(await statsOf(node)).toMatchObject({ ready: 1, published: 1, delivered: 0 });
    },
  );

  it('cannot modify the queue through DNS rebinding', async () => {
    const node = cluster.url(0).replace('127.0.0.1', 'evil.test');
    await using page = await open(`${node}/v1/topics`);
    const statuses = await page.evaluate(`Promise.all([
      fetch('/message/jobs', { referrerPolicy: 'no-referrer', headers: { 'user-agent': 'none' } }),
      fetch('/v1/topics/jobs/receive', { method: 'POST' }),
      fetch('/v1/topics/jobs', { method: 'DELETE' }),
      fetch('/v1/backup'),
      fetch('/000000000000/jobs?Action=PurgeQueue'),
    ]).then((answers) => answers.map(({ status }) => status))`);
    expect(statuses).toEqual([403, 403, 403, 403, 403]);
    expect(await statsOf(cluster.url(0))).toMatchObject({ ready: 1, delivered: 0 });
  });

  it('can publish, receive, ack, stream and read errors when its origin is allowed', async () => {
    await using friendly = await startWithMessage(['--allow-origin', at('app.test')]);
    await using page = await open(at('app.test'));
    const node = friendly.url(0);
    expect(await page.evaluate(useQueue(node))).toEqual([
      'work',
      true,
      'streamed',
      'unknown-topic',
      'unknown-topic: Topic "unknown" does not exist. Create it with PUT /topic.',
    ]);
    expect(await statsOf(node)).toMatchObject({ published: 2, acked: 2 });
    await using other = await open(at('evil.test'));
    await expect(other.evaluate(useQueue(node))).rejects.toThrow('Failed to fetch');
  });
});

async function startWithMessage(flags: readonly string[] = []): Promise<TestCluster> {
  const cluster = await TestCluster.start(1, flags);
  await v1(cluster.url(0), 'PUT', 'topics/jobs');
  await v1(cluster.url(0), 'POST', 'topics/jobs/messages', { body: 'work' });
  return cluster;
}

const statsOf = async (node: string): Promise<unknown> =>
  (await v1(node, 'GET', 'topics/jobs')).body['stats'];
