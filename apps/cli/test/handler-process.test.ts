import { spawnSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeEach, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import {
  type HandlerOptions,
  HandlerNotStarted,
  HandlerProcess,
} from '../src/commands/work/handler-process.ts';
import { PipeSupply, type StandardPipes } from '../src/commands/work/pipes.ts';

const supply = process.platform === 'linux' ? await PipeSupply.open() : undefined;
let pipes: StandardPipes | undefined;

afterAll(() => supply?.close());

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
  const call = { command, env: process.env, input: '', pipes, onOutput, ...more };
  return { handler: new HandlerProcess(call), written };
}

/** Returns whether a process is running. Zombies (state Z) are still listed, but count as exited. */
function isAlive(pid: string): boolean {
  const { stdout } = spawnSync('ps', ['-o', 'stat=', '-p', pid], { encoding: 'utf8' });
  return /^[^Z\s]/.test(stdout);
}

describe.each(['pipes', "Node.js's streams"])('a handler with %s', (kind) => {
  beforeEach(async () => {
    pipes = kind === 'pipes' ? await supply?.take() : undefined;
  });

  it('receives the message on standard input and has all its output forwarded', async () => {
    const { handler, written } = start('cat; echo; echo "to $WHOM" >&2; exit 3', {
      input: 'hello',
      env: { ...process.env, WHOM: 'you' },
    });
    expect(await handler.ended).toEqual({
      code: 3,
      signal: null,
      cutOff: [],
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
    const { handler, written } = start('echo early; sleep 1000 & printf $!');
    expect(await handler.ended).toMatchObject({ code: 0, cutOff: [] });
    const [early, pid] = written.stdout.trim().split('\n');
    expect(early).toBe('early');
    process.kill(Number(pid), 'SIGKILL');
  });

  it.each([
    ['stdout', 'while echo tick; do sleep 0.05; done &'],
    ['stderr', 'while printf . >&2; do sleep 0.05; done &'],
  ])('finishes although a background process keeps printing to %s', async (stream, script) => {
    expect(await start(script).handler.ended).toMatchObject({ code: 0, cutOff: [stream] });
  });

  it('does not mistake a stalled event loop for the silence of a background process', async () => {
    const { handler } = start('while echo tick; do sleep 0.05; done &');
    await until('the exit of the handler', () => handler.hasExited);
    // After this phase of the event loop, the timers run before the pipe is read again.
    await new Promise(setImmediate);
    spawnSync('sleep', ['0.7']);
    expect(await handler.ended).toMatchObject({ code: 0, cutOff: ['stdout'] });
  });

  it.each([
    ['(echo a; sleep 0.8; echo b) &', []],
    ['(echo a; sleep 0.8; echo note >&2; echo b) &', []],
    ['echo a; echo b; sleep 3 &', []],
    ['(echo a; sleep 0.8; echo b; sleep 3) &', ['stdout']],
  ])('waits through silence for the result of `%s`', async (script, cutOff) => {
    const { handler, written } = start(script, { hasResult: true });
    expect(await handler.ended).toMatchObject({ code: 0, cutOff });
    expect(written.stdout).toBe('a\nb\n');
  });

  it('loses no output to a slow reader, and buffers little of a background flood', async () => {
    let text = '';
    const onOutput = async (_: unknown, lines: Buffer): Promise<void> => {
      if (text === '') await delay(1000);
      text += lines.toString();
    };
    const { handler } = start('seq 20000; yes &', { onOutput });
    expect(await handler.ended).toMatchObject({ code: 0, cutOff: ['stdout'] });
    expect(text.slice(0, 200_000)).toContain('\n20000\n');
    expect(text.length).toBeLessThan(5_000_000);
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

  it('passes a large body through', async () => {
    const input = 'line\n'.repeat(1_000_000);
    const { handler, written } = start('cat', { input });
    await handler.ended;
    expect(written.stdout === input).toBe(true);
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

it('a handler can open its standard streams by name, also after its input has ended', async () => {
  pipes = await supply?.take();
  const script =
    'set -e; sleep 0.1; read -r first; cat /dev/stdin >/dev/stdout; cat /dev/stdin; echo $first >/dev/stderr; echo c >/dev/stderr';
  const { handler, written } = start(script, { input: 'a\nb\n' });
  expect(await handler.ended).toMatchObject({ code: 0 });
  expect(written).toEqual({ stdout: 'b\n', stderr: 'a\nc\n' });
});
