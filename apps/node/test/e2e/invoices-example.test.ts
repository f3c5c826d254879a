import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { Webhook } from 'standardwebhooks';

const examples = fileURLToPath(new URL('../../../../examples', import.meta.url));
const SECRET = `whsec_${Buffer.alloc(32, 7).toString('base64')}`;

/** 250 cents for each of 1 + 2 + … + 50 items. */
const TOTAL_CENTS = 318_750;

/** Starts the example and waits until it listens. */
async function startApi(urls: readonly string[], port: number) {
  const env = { RRMQ_URL: urls.join(','), PORT: String(port) };
  const child = spawn(process.execPath, ['--import', 'tsx', 'invoices.ts'], { cwd: examples, env });
  const [stderr, exited] = [text(child.stderr), once(child, 'exit')];
  await Promise.race([once(child.stdout, 'data'), exited]);
  const stop = async () => {
    child.kill('SIGTERM');
    return { exit: await exited, stderr: await stderr };
  };
  return { stop, [Symbol.dispose]: () => void child.kill('SIGKILL') };
}

/** Starts an endpoint that collects the payloads of correctly signed webhooks. */
async function startReceiver(port: number) {
  const payloads: unknown[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      payloads.push(new Webhook(SECRET).verify(body, request.headers as Record<string, string>));
      return response.end('ok');
    });
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return { payloads, [Symbol.dispose]: () => void server.close() };
}

describe('the invoice API in examples', () => {
  it('reports progress, sums the results of 50 jobs and calls a webhook', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const [apiPort = 0, hookPort = 0] = await freePorts(2);
    using api = await startApi(cluster.urls, apiPort);
    using receiver = await startReceiver(hookPort);
    const env = { RRMQ_URL: cluster.urls.join(','), RRMQ_WEBHOOK_SECRET: SECRET };
    const args = ['forward', 'invoices.webhooks', `http://127.0.0.1:${hookPort}/`];
    await using forwarder = new Program(args, { program: 'rrmq', cwd: '.', env });

    const url = `http://127.0.0.1:${apiPort}/invoices`;
    const headers = { 'Content-Type': 'application/json' };
    const created = await fetch(url, { method: 'POST', headers, body: '{"customer":"ada"}' });
    const { id } = (await created.json()) as { id: string };
    const progress = new Set<unknown>();
    const invoice = await until('the invoice is complete', async () => {
      const status = (await (await fetch(`${url}/${id}`)).json()) as Record<string, unknown>;
      progress.add(status['preparing']);
      return status['state'] === 'running' ? undefined : status;
    });
    await until(`the webhook arrives: ${forwarder.stderr}`, () => receiver.payloads[0]);

    expect(invoice).toEqual({
      state: 'completed',
      completed: 52,
      size: 52,
      totalCents: TOTAL_CENTS,
    });
    expect([25, 50, 75, 100].some((percent) => progress.has(percent))).toBe(true);
    expect(receiver.payloads).toEqual([{ customer: 'ada', totalCents: TOTAL_CENTS }]);
    expect((await fetch(`${url}/flow-999`)).status).toBe(404);
    expect(await api.stop()).toEqual({ exit: [0, null], stderr: '' });
  });

  it('has at most 120 lines', () => {
    const source = readFileSync(`${examples}/invoices.ts`, 'utf8');
    expect(source.trimEnd().split('\n').length).toBeLessThanOrEqual(120);
  });
});
