import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import {
  EMBEDDED_FILE,
  readyBodies,
  startConnected,
  startEmbedded,
} from '@rrmq/test-support/embedded';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS } from '@rrmq/test-support/until';

/** Runs a script in a new process. Rejects unless the process exits by itself with code 0. */
function runScript(folder: TempFolder, script: string, limits = 'true') {
  const source = `const { startEmbedded } = await import(process.argv[1]);\n${script}`;
  const node = [process.execPath, '--input-type=module', '--eval', source, EMBEDDED_FILE];
  const env = { PATH: process.env['PATH'], RRMQ_LOG_LEVEL: 'debug', RRMQ_DATA_DIR: 'ignored' };
  const options = { cwd: folder.path, env, timeout: PATIENCE_MS };
  return promisify(execFile)('sh', ['-c', `${limits} && exec "$0" "$@"`, ...node], options);
}

describe('the embedded queue', () => {
  it('runs several independent queues, each with the API and the dashboard', async () => {
    const started = await Promise.all([startConnected(), startConnected()]);
    await using first = started[0];
    await using second = started[1];
    await first.client.topics.create('orders');
    await first.client.topic('orders').publish('one');
    await second.client.topics.create('orders');
    expect(await readyBodies(first.client, 'orders')).toEqual(['one']);
    expect(await readyBodies(second.client, 'orders')).toEqual([]);
    expect(await (await fetch(`${first.queue.url}/ui/`)).text()).toContain('main.js');
    expect(await (await fetch(`${second.queue.url}/metrics`)).text()).toContain('rrmq_');
  });

  it('keeps a backlog in memory that outgrows several log segments', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    await client.topics.create('large');
    const bodies = Array.from({ length: 16 }, (_, index) => `${index} `.padEnd(900_000, 'x'));
    for (const body of bodies) await client.topic('large').publish(body);
    await queue.advance(60_000);
    let intact = 0;
    client.topic('large').consume(({ body }) => void (intact += Number(body === bodies[intact])));
    await queue.idle({ timeoutMs: PATIENCE_MS });
    expect(intact).toBe(bodies.length);
  });

  it('prints nothing, writes no file, and leaves no handle or listener behind', async () => {
    using folder = new TempFolder();
    const script = `
      const { strict: assert } = await import('node:assert');
      const signals = () => process.eventNames().filter((name) => /^(SIG|un|exit)/.test(String(name)));
      const before = signals();
      const queue = await startEmbedded();
      assert.deepEqual(signals(), before);
      const post = (path, body) => fetch(queue.url + path, { method: 'POST', body, headers: { 'content-type': 'application/json' } });
      await fetch(queue.url + '/v1/topics/a', { method: 'PUT' });
      const polling = post('/v1/topics/a/receive', '{"waitMs":50000}').catch(() => {});
      await assert.rejects(startEmbedded({ port: Number(new URL(queue.url).port) }), { code: 'port-unavailable' });
      await queue[Symbol.asyncDispose]();
      await polling;
      await assert.rejects(fetch(queue.url + '/status'));`;
    expect(await runScript(folder, script)).toEqual({ stdout: '', stderr: '' });
    expect(readdirSync(folder.path)).toEqual([]);
  });

  it('prints its log when asked to', async () => {
    using folder = new TempFolder();
    const script = `await (await startEmbedded({ logLevel: 'info' })).close();`;
    expect((await runScript(folder, script)).stdout).toContain('Became leader');
  });

  it('reports a disk failure without ending the process, and keeps acknowledged data', async () => {
    using folder = new TempFolder();
    const script = `
      let onError;
      const failed = new Promise((resolve) => (onError = resolve));
      const queue = await startEmbedded({ dataDir: 'data', onError });
      const put = (path, body) => fetch(queue.url + path, { method: 'PUT', body: JSON.stringify(body), headers: { 'content-type': 'application/json' } });
      await put('/topic', { topic: 'a' });
      await put('/message', { topic: 'a', message: 'kept' });
      await put('/message', { topic: 'a', message: 'x'.repeat(3_000_000) }).catch(() => {});
      console.log((await failed).message);
      await queue.close().catch(({ code }) => console.log(code));`;
    const { stdout } = await runScript(folder, script, 'ulimit -f 4096');
    expect(stdout).toMatch(/^Cannot read or write data in .*EFBIG.*\nfailed\n$/);
    await using again = await startConnected({ dataDir: folder.file('data') });
    expect(await readyBodies(again.client, 'a')).toEqual(['kept']);
  });

  it('rejects pending and later calls after close, which can be repeated', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    await client.topics.create('a');
    await client.topic('a').publish(1);
    const idling = queue.idle({ timeoutMs: PATIENCE_MS }).catch((error: unknown) => error);
    await Promise.all([queue.close(), queue.close()]);
    expect(await idling).toMatchObject({ name: 'EmbeddedError', code: 'closed' });
    await expect(queue.advance(1)).rejects.toMatchObject({ code: 'closed' });
  });

  it.each<[unknown, string]>([
    [{ directory: 'data' }, 'Unknown option "directory". The options are dataDir,'],
    ['data', 'The options must be an object'],
    [{ dataDir: '' }, 'dataDir must be a path'],
    [{ port: '7001' }, "port must be an integer from 0 to 65535. Received '7001'."],
    [{ frozenAt: new Date(Number.NaN) }, 'frozenAt must be a Date'],
    [{ frozenAt: '2030-01-01' }, 'frozenAt must be a Date'],
    [{ logLevel: 'loud' }, 'logLevel must be one of'],
    [{ onError: true }, 'onError must be a function'],
  ])('rejects the options %j', async (options, message) => {
    await expect(startEmbedded(options as object)).rejects.toThrow(message);
  });

  it('rejects invalid arguments and leaves the clock unchanged', async () => {
    await using queue = await startEmbedded({ frozenAt: 0 });
    for (const ms of [-1, 0.5, Number.NaN, Infinity])
      await expect(queue.advance(ms)).rejects.toThrow(RangeError);
    await expect(queue.advance(1, { timeout: 1 } as object)).rejects.toThrow('Unknown option');
    await expect(queue.idle({ topics: 'a' } as object)).rejects.toThrow('topics must be an array');
    await expect(queue.idle({ topics: ['typo'] })).rejects.toThrow('topic "typo"');
    await queue.advance(1);
    await expect(queue.advance(Date.UTC(10_000, 0) - 1)).rejects.toThrow('the year 9999');
    expect((await queue.now()).getTime()).toBe(1);
  });
});
