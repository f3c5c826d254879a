import { spawnSync } from 'node:child_process';
import { describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import {
  type HandlerOptions,
  HandlerNotStarted,
  HandlerProcess,
} from '../src/commands/work/handler-process.ts';

interface Written {
  stdout: string;
  stderr: string;
}

function start(script: string, more: Partial<HandlerOptions> = {}) {
  const written: Written = { stdout: '', stderr: '' };
  const onOutput = async (stream: keyof Written, lines: Buffer): Promise<void> => {
    written[stream] += lines.toString();
  };
  const command = ['sh', '-c', script];
  const call = { command, env: process.env, input: '', onOutput, ...more };
  return { handler: new HandlerProcess(call), written };
}

/** Returns whether a process is running. Zombies (state Z) are still listed, but count as exited. */
function isAlive(pid: string): boolean {
  const { stdout } = spawnSync('ps', ['-o', 'stat=', '-p', pid], { encoding: 'utf8' });
  return /^[^Z\s]/.test(stdout);
}

describe('a handler', () => {
  it('receives the message on standard input and has all its output forwarded', async () => {
    const { handler, written } = start('cat; echo; echo "to $WHOM" >&2; exit 3', {
      input: 'hello',
      env: { ...process.env, WHOM: 'you' },
    });
    expect(await handler.ended).toEqual({
      code: 3,
      signal: null,
      lastLine: 'to you',
      tail: 'to you',
    });
    expect(written).toEqual({ stdout: 'hello\n', stderr: 'to you\n' });
  });

  it('does not have to read its input or end its output with a newline', async () => {
    const { handler, written } = start('printf done', { input: 'x'.repeat(4_000_000) });
    expect(await handler.ended).toMatchObject({ code: 0 });
    expect(written.stdout).toBe('done\n');
  });

  it('has very long lines forwarded in pieces', async () => {
    let calls = 0;
    const onOutput = async (_: unknown, lines: Buffer): Promise<void> => {
      calls += 1;
      expect(lines.length).toBeLessThan(200_000);
    };
    const { handler } = start('head -c 3000000 /dev/zero', { onOutput });
    expect(await handler.ended).toMatchObject({ code: 0 });
    expect(calls).toBeGreaterThan(15);
  });

  it('finishes on exit even if a background process keeps its output open', async () => {
    const { handler, written } = start('echo early; sleep 1000 & echo $!');
    expect(await handler.ended).toMatchObject({ code: 0 });
    const [early, pid] = written.stdout.trim().split('\n');
    expect(early).toBe('early');
    process.kill(Number(pid), 'SIGKILL');
  });

  it('is stopped with SIGTERM', async () => {
    const { handler, written } = start(
      'trap "echo bye; exit 0" TERM; echo up; while :; do sleep 0.1; done',
    );
    while (written.stdout === '') await new Promise((resolve) => setImmediate(resolve));
    await handler.stop();
    expect(await handler.ended).toMatchObject({ code: 0 });
    expect(written.stdout).toBe('up\nbye\n');
  });

  it('is killed together with its child processes', async () => {
    const { handler, written } = start('sleep 1000 & echo $!; wait');
    while (written.stdout === '') await new Promise((resolve) => setImmediate(resolve));
    handler.kill();
    expect(await handler.ended).toMatchObject({ code: null, signal: 'SIGKILL' });
    // A killed process is listed until it is next scheduled, which can be after its parent has exited.
    await until('the end of the child', () => !isAlive(written.stdout.trim()));
  });

  it('keeps only the last complete lines of a long standard error', async () => {
    const { tail, lastLine } = await start('seq 10001 30000 >&2').handler.ended;
    expect([tail.slice(0, 12), tail.length, lastLine]).toEqual(['29502\n29503\n', 2993, '30000']);
  });

  it('rejects with HandlerNotStarted if it cannot be spawned', async () => {
    const { handler } = start('', { command: ['/does/not/exist'] });
    await expect(handler.ended).rejects.toThrow(HandlerNotStarted);
  });
});
