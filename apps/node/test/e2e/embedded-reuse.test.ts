import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { EMBEDDED_FILE, startConnected } from '@rrmq/test-support/embedded';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const { resolve } = createRequire(import.meta.url);

/** Runs Node.js. Rejects unless the process exits by itself with code 0. */
const runNode = (cwd: string, args: readonly string[]) =>
  promisify(execFile)(process.execPath, args, { cwd, env: {}, timeout: PATIENCE_MS });

/** Runs a script in which `threads` lists the threads that have started, and resolves to its output. */
async function runScript(script: string): Promise<string> {
  using folder = new TempFolder();
  const source = `
    const { startEmbedded } = await import(process.argv[1]);
    const threads = [];
    process.on('worker', (each) => threads.push(each));
    const send = async ({ url }, method, path, body) => {
      const headers = { 'content-type': 'application/json', prefer: 'lane=' + 'a'.repeat(32) + '.1.0' };
      const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
      if (!response.ok) throw new Error(await response.text());
      await response.arrayBuffer();
    };
    ${script}`;
  const args = ['--input-type=module', '--eval', source, EMBEDDED_FILE];
  const { stdout, stderr } = await runNode(folder.path, args);
  expect(stderr).toBe('');
  return stdout;
}

describe('the thread of a closed embedded queue', () => {
  it('gives the next queue no data, token, time or port of the previous one', async () => {
    const first = await startConnected({ frozenAt: Date.UTC(2100, 0) });
    await first.client.topics.create('orders');
    await first.client.topic('orders').publish('one');
    await first.client.tokens.create({ name: 'worker', scopes: ['read:*'] });
    await first.queue.advance(86_400_000);
    await first[Symbol.asyncDispose]();
    await using second = await startConnected({ frozenAt: 1000 });
    await expect(second.client.topics.get('orders')).rejects.toMatchObject({
      code: 'unknown-topic',
    });
    expect(await second.client.tokens.list().next()).toMatchObject({ done: true });
    await expect(first.queue.advance(5)).rejects.toMatchObject({ code: 'closed' });
    await first.queue.close();
    expect((await second.queue.now()).getTime()).toBe(1000);
  });

  it('is reused, and keeps nothing of an earlier queue in memory', async () => {
    const stdout = await runScript(`
      const { text } = await import('node:stream/consumers');
      for (const name of ['earlier', 'later']) {
        process.env.QUEUE_NAME = name + '-environment';
        const queue = await startEmbedded();
        const topic = '/v1/topics/' + name + '-topic';
        await send(queue, 'PUT', topic, {});
        await send(queue, 'POST', topic + '/messages', { body: 1 });
        await send(queue, 'POST', topic + '/receive', {});
        for (const path of ['/metrics', '/ui/', '/v1/problems', '/v1/backup']) await send(queue, 'GET', path);
        await queue.advance(60_000, { waitForConsumers: false });
        if (name === 'later') {
          const heap = await text(await threads[0].getHeapSnapshot());
          console.log(threads.length, heap.includes('later-topic'), /earlier-(topic|environment)/.exec(heap)?.[0]);
        }
        await queue.close();
      }`);
    expect(stdout).toBe('1 true undefined\n');
  });

  it('logs only for the queue that asked for it', async () => {
    const stdout = await runScript(`
      for (const logLevel of ['info', 'silent', 'info']) await (await startEmbedded({ logLevel })).close();`);
    expect(stdout.match(/Became leader/g)).toHaveLength(2);
  });

  it('ends if another one is spare, and after some time without a queue', async () => {
    const stdout = await runScript(`
      const { once } = await import('node:events');
      for (const queue of await Promise.all([startEmbedded(), startEmbedded()])) await queue.close();
      console.log(threads.map((each) => each.threadId > 0).join());
      threads[0].ref();
      await once(threads[0], 'exit');
      await (await startEmbedded()).close();
      console.log(threads.length);`);
    expect(stdout).toBe('true,false\n3\n');
  });

  it('is not reused after a failure or with a data directory', async () => {
    const stdout = await runScript(`
      await (await startEmbedded({ dataDir: 'data' })).close();
      const queue = await startEmbedded();
      await startEmbedded({ port: Number(new URL(queue.url).port) }).catch(({ code }) => console.log(code));
      await threads[1].terminate();
      await queue.close().catch(({ code }) => console.log(code));
      await (await startEmbedded()).close();
      await threads[3].terminate();
      await (await startEmbedded()).close();
      console.log(threads.map((each) => each.threadId > 0).join());`);
    expect(stdout).toBe('port-unavailable\nfailed\nfalse,false,false,false,true\n');
  });

  it('serves all files of a Jest run without being an open handle or a leak', async () => {
    using folder = new TempFolder();
    const test = `
      const { startEmbedded } = require(${JSON.stringify(EMBEDDED_FILE)});
      const { Worker } = require('node:worker_threads');
      test('a queue', async () => {
        await (await startEmbedded()).close();
        const key = Object.getOwnPropertySymbols(Worker).find((each) => each.description.startsWith('rrmq'));
        expect(Worker[key].threadId).toBe(1);
      });`;
    for (const name of ['a', 'b']) writeFileSync(folder.file(`${name}.test.js`), test);
    const config = { rootDir: folder.path, transform: {}, cacheDirectory: folder.file('cache') };
    const jest = [resolve('jest/bin/jest'), '--runInBand', '--config', JSON.stringify(config)];
    for (const flag of ['--detectOpenHandles', '--detectLeaks']) {
      const { stderr } = await runNode(folder.path, [...jest, flag]);
      expect(stderr).toContain('2 passed');
      expect(stderr).not.toMatch(/open handle|did not exit/);
    }
  });
});
