import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  await real.client.topics.create('orders');
  await real.client.topics.create('invoices');
  await real.client.schedules.put('nightly', {
    topic: 'invoices',
    everyMs: 86_400_000,
    message: { body: 1 },
  });
});

afterAll(() => real[Symbol.asyncDispose]());

/** Returns the completions that `rrmq` offers for these words. */
async function after(...words: string[]): Promise<string[]> {
  const { code, out } = await real.run(['__complete', '--', ...words]);
  expect(code).toBe(0);
  return out.split('\n').flatMap((line) => (line === '' ? [] : [line.split('\t')[0] ?? '']));
}

describe('completion', () => {
  it.each([
    [
      ['topic', 's'],
      ['show', 'set', 'subscribe', 'subscriptions'],
    ],
    [['top'], ['topic', 'top']],
    [['peek', 'o'], ['orders']],
    [
      ['peek', ''],
      ['orders', 'invoices'],
    ],
    [['-o', 'json', 'peek', 'i'], ['invoices']],
    [['dead', 'redrive', 'orders', '--to', 'i'], ['invoices']],
    [['publish', 'orders', '--json'], ['--jsonl']],
    [['publish', 'orders', '--file', ''], [':files']],
    [['publish', 'orders', '-k', ''], []],
    [
      ['peek', 'orders', '--state', 'd'],
      ['delayed', 'dead'],
    ],
    [['topic', 'delete', 'orders', 'i'], ['invoices']],
    [['work', 'orders', '--', './'], [':files']],
    [
      ['completion', ''],
      ['bash', 'zsh', 'fish'],
    ],
    [['topic', 'ls', '--tim'], ['--timeout']],
    [['schedule', 'show', ''], ['nightly']],
    [['schedule', 'put', 'nightly', 'o'], ['orders']],
    [['schedule', 'list', '--topic', 'i'], ['invoices']],
    [['topic', 'subscribe', 'orders', 'i'], ['invoices']],
    [['nonsense', ''], []],
  ])('of %j is %j', async (words, expected) => expect(await after(...words)).toEqual(expected));

  it('queries the nodes given by --url on the line being completed', async () => {
    const words = ['--url', real.url, 'peek', 'o'];
    const ran = await rrmq(['__complete', '--', ...words], { url: 'http://127.0.0.1:1' });
    expect(ran.out).toBe('orders\t0 ready\n');
  });

  it('prints nothing when the cluster is unreachable', async () => {
    const ran = await rrmq(['__complete', '--', 'peek', ''], { url: 'http://127.0.0.1:1' });
    expect(ran).toEqual({ code: 0, out: '', err: '' });
  });

  it('works in bash', () => {
    const folder = mkdtempSync(join(tmpdir(), 'rrmq-cli-'));
    try {
      const program = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));
      const file = join(folder, 'rrmq');
      writeFileSync(file, `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`);
      chmodSync(file, 0o755);
      const script = [
        'source <(rrmq completion bash)',
        'COMP_WORDS=(rrmq topic s); COMP_CWORD=2',
        '_rrmq',
        'echo "${COMPREPLY[@]}"',
      ].join('\n');
      const env = { PATH: `${folder}${delimiter}${process.env['PATH'] ?? ''}` };
      expect(execFileSync('bash', ['--norc', '-c', script], { env, encoding: 'utf8' })).toBe(
        'show set subscribe subscriptions\n',
      );
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
