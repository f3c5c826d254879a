import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

const SECRET = 'secret-path';

type Respond = (response: ServerResponse) => unknown;

// This process runs a server, so it gets no admin access without a token.
const folder = new TempFolder();
const tokenFile = folder.file('admin.token');

let real: RealNodes;
let respond: Respond;
const received: unknown[] = [];

const webhook = createServer((request, response) => {
  void json(request).then((body) => {
    received.push({ url: request.url, type: request.headers['content-type'], body });
    return respond(response);
  });
});

beforeAll(async () => {
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/${SECRET}`;
  writeFileSync(tokenFile, 'the-admin-token-of-this-test', { mode: 0o600 });
  const flags = ['--alert-url', url, '--admin-token-file', tokenFile, '--no-require-tokens'];
  real = await RealNodes.start(3, [...STEADY_LEADER, ...flags]);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  webhook.close();
  folder[Symbol.dispose]();
});

const run = (line: string) => real.run(line.split(' '));

describe('rrmq cluster test-notice', () => {
  it.each<[string, Respond, number, string]>([
    ['accepts it', (response) => response.end('ok'), 0, ''],
    ['sends an endless body', (response) => response.write('ok'), 0, ''],
    ['rejects it', (response) => response.writeHead(404).end(SECRET), 1, 'status 404'],
    ['redirects', (response) => response.writeHead(307, { location: '/' }).end(), 1, 'status 307'],
    ['drops the connection', (response) => response.destroy(), 1, 'ECONNRESET'],
    ['never responds', () => undefined, 1, 'within 5 seconds'],
  ])('posts one notice to a webhook that %s', async (_, behavior, code, error) => {
    respond = behavior;
    const result = await real.run(['cluster', 'test-notice', '--token-file', tokenFile]);
    expect(received.splice(0)).toMatchObject([
      { url: `/${SECRET}`, type: 'application/json', body: { text: expect.any(String) } },
    ]);
    expect(result).toMatchObject({ code, err: expect.stringContaining(error) });
    expect(JSON.stringify(result)).not.toContain(SECRET);
  });

  it('leaves the URL out of the recorded settings', () => {
    const recorded = readFileSync(join(real.cluster.dataDirectory(0), 'told.json'), 'utf8');
    expect(recorded).toContain('alert URL');
    expect(recorded).not.toContain(SECRET);
  });
});

it('a check fails on every node for a problem, and without a leader', async () => {
  const { client, cluster } = real;
  const codes = async () => {
    const lines = ['problems', 'problems --check', 'problems --check critical'];
    return (await Promise.all(lines.map(run))).map(({ code }) => code);
  };
  const check = async (url: string, query = '') =>
    (await fetch(`${url}/v1/problems?check=critical${query}`)).status;
  await client.topics.create('orders');
  await client.topics.create('healthy');
  expect(await codes()).toEqual([0, 0, 0]);

  const topic = client.topic('orders');
  await topic.publishMany(Array.from({ length: 10 }, (_, body) => ({ body })));
  const jobs = await topic.receive({ max: 10 });
  await Promise.all(jobs.map((job, index) => (index < 3 ? job.reject() : job.ack())));
  await until('a warning', async () => (await client.problems({ topic: 'orders' })).problems[0]);
  expect(await codes()).toEqual([0, 1, 0]);

  await topic.publishMany(Array.from({ length: 10 }, (_, body) => ({ body })));
  await Promise.all((await topic.receive({ max: 10 })).map((job) => job.reject()));
  await until('a failed check', async () => (await check(cluster.url(0))) === 503);
  expect(await codes()).toEqual([0, 1, 1]);
  expect(await Promise.all(cluster.urls.map((url) => check(url)))).toEqual([503, 503, 503]);

  const { index } = await cluster.leader();
  expect(await check(cluster.url(index), '&topic=healthy')).toBe(200);
  for (const other of cluster.indexes) if (other !== index) await cluster.node(other).kill();
  expect(await check(cluster.url(index), '&topic=healthy&timeoutMs=200')).toBe(503);
  await cluster.losesLead(index);
  expect(await check(cluster.url(index), '&topic=healthy&timeoutMs=200')).toBe(503);
  // The exit code is 5 if the timeout ends a request that is in flight.
  expect([4, 5]).toContain((await run('problems healthy --check --timeout 1s')).code);
});
