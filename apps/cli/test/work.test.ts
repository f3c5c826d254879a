import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Topic } from '@rrmq/client';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import { Captured, ClosedPipe } from './support/shell.ts';

const PROGRAM = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));

let real: RealNodes;
let topic: Topic;
let folder: string;
let count = 0;

const onTerminal = { isTerminal: true, env: { NO_COLOR: '1', PATH: process.env['PATH'] ?? '' } };
const inPipe = { env: { PATH: process.env['PATH'] ?? '' } };

beforeAll(async () => {
  real = await RealNodes.start();
  folder = await mkdtemp(join(tmpdir(), 'rrmq-cli-'));
});

beforeEach(async () => {
  const name = `t${++count}`;
  await real.client.topics.create(name, { backoff: { initialMs: 0 }, maxFailures: 2 });
  topic = real.client.topic(name);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

const stats = async () => (await real.client.topics.get(topic.name)).stats;

const publish = (...bodies: unknown[]) => topic.publishMany(bodies.map((body) => ({ body })));

/** The file that a handler creates once it is running. The node reports a lease before the worker has the message. */
const marker = (): string => join(folder, `begun-${topic.name}`);

const begun = () => until('the handler', () => existsSync(marker()));

describe('rrmq work', () => {
  it('runs the handler for each message and acks on exit code 0', async () => {
    await topic.publish({ n: 1 }, { key: 'k', attributes: { 'trace-id': 'abc' } });
    const script =
      'cat; echo; echo "$RRMQ_TOPIC $RRMQ_KEY $RRMQ_ATTRIBUTE_TRACE_ID $RRMQ_FAILURES $RRMQ_ATTEMPT"';
    const args = ['work', topic.name, '--until-empty', '--', 'sh', '-c', script];
    const ran = await real.run(args, inPipe);
    expect(ran).toEqual({ code: 0, out: `{"n":1}\n${topic.name} k abc 0 1\n`, err: '' });
    expect(await stats()).toMatchObject({ ready: 0, acked: 1 });
  });

  it('runs a unique job once more, with the latest body, if it is requested during a run', async () => {
    const unique = { dedupId: 'page', dedupUntil: 'started', onDuplicate: 'replace' } as const;
    await topic.publish('first', { ...unique, name: 'reindex' });
    const [stdout, gate] = [new Captured(), join(folder, topic.name)];
    const script = 'echo "$RRMQ_ATTRIBUTE_NAME $(cat)"; until [ -e "$0" ]; do sleep 0.02; done';
    const args = ['work', topic.name, '--until-empty', '--', 'sh', '-c', script, gate];
    const ran = real.run(args, { ...inPipe, stdout });
    await until('the first run', () => stdout.text || undefined);
    for (const body of ['second', 'third']) await topic.publish(body, { ...unique, name: 'again' });
    await writeFile(gate, '');
    expect(await ran).toMatchObject({ code: 0, err: '' });
    expect(stdout.text).toBe('reindex first\nagain third\n');
    expect(await stats()).toMatchObject({ acked: 2, replaced: 1 });
  });

  it('runs a job with one attempt after a crash, and counts a killed handler as a failure', async () => {
    const flags = ['--max-failures', '1', '--max-crashes', '2'];
    const id = (await real.run(['publish', topic.name, 'a', '--print-ids', ...flags])).out.trim();
    await topic.receive({ leaseMs: 1000 });
    const script = 'echo "$RRMQ_CRASHES $RRMQ_FAILURES"; kill -9 $$';
    const ran = await real.run(
      ['work', topic.name, '--until-empty', '--', 'sh', '-c', script],
      inPipe,
    );
    expect(ran).toMatchObject({ code: 0, out: '1 0\n' });
    const { out } = await real.run(['show', topic.name, id]);
    expect(out).toMatch(/^state\tdead$.*^failures\t1\ncrashes\t1$.*^max crashes\t2$/ms);
  });

  it('runs handlers concurrently with -c', async () => {
    await publish('a', 'b', 'c');
    // Each handler waits until three have started.
    const script = `echo x >> ${folder}/begun; until [ $(wc -l < ${folder}/begun) -ge 3 ]; do sleep 0.05; done`;
    const args = ['work', topic.name, '-c', '3', '--until-empty', '--', 'sh', '-c', script];
    expect(await real.run(args, onTerminal)).toMatchObject({ code: 0, out: '3 done, 0 failed\n' });
  });

  it('nacks on other exit codes, with the last line of standard error as the reason', async () => {
    await publish('x');
    const args = [
      'work',
      topic.name,
      '--until-empty',
      '--',
      'sh',
      '-c',
      'echo no luck >&2; exit 3',
    ];
    const ran = await real.run(args, inPipe);
    expect(ran.code).toBe(0);
    expect(ran.err).toMatch(/^no luck\nrrmq: Job \d+-1 failed \(exit code 3\)\.\nno luck\n/);
    const { number } = await real.client.topics.get(topic.name);
    const letter = await topic.message(`${number}-1`);
    expect(letter.history.map(({ reason }) => reason)).toEqual([
      'exit code 3: no luck',
      'exit code 3: no luck',
    ]);
  });

  /** Returns the failure reasons of the topic's first message. */
  async function reasons(): Promise<string[]> {
    const { number } = await real.client.topics.get(topic.name);
    return (await topic.message(`${number}-1`)).history.map(({ reason }) => reason);
  }

  it('keeps a stack trace from standard error in the reason', async () => {
    await publish('x');
    const script = 'printf "Error: no\\n  at send\\nattempt $RRMQ_ATTEMPT\\n" >&2; exit 1';
    await real.run(['work', topic.name, '--until-empty', '--', 'sh', '-c', script], inPipe);
    expect(await reasons()).toEqual(
      [1, 2].map((n) => `exit code 1: attempt ${n}\nError: no\n  at send\nattempt ${n}`),
    );
  });

  it('fails a handler that exceeds --job-timeout, even if it then exits with code 0', async () => {
    await publish('x');
    const script = 'trap "exit 0" TERM; sleep 1000 & wait';
    const args = ['work', topic.name, '--until-empty', '--job-timeout', '200ms', '--', 'sh', '-c'];
    await real.run([...args, script], inPipe);
    expect(await reasons()).toEqual(['exceeded --job-timeout', 'exceeded --job-timeout']);
  });

  it('retries after --retry-after on exit code 75', async () => {
    await publish('x');
    const args = ['work', topic.name, '--until-empty', '--retry-after', '1h', '--', 'sh', '-c'];
    const ran = await real.run([...args, 'exit 75'], onTerminal);
    expect(ran).toMatchObject({ code: 0, out: '0 done, 0 failed, 1 postponed\n' });
    expect(await stats()).toMatchObject({ delayed: 1, failed: 1 });
  });

  it('keeps the lease as long as the handler runs', async () => {
    // The handler outlasts the first extension, and each extension has 1.5 seconds to succeed.
    await real.client.topics.update(topic.name, { leaseMs: 2250 });
    await publish('x');
    const args = ['work', topic.name, '--until-empty', '--', 'sleep', '3'];
    expect(await real.run(args, inPipe)).toEqual({ code: 0, out: '', err: '' });
    expect(await stats()).toMatchObject({ acked: 1, delivered: 1, failed: 0 });
  });

  it('gives each of many concurrent handlers its own /dev/stdin', async () => {
    const bodies = Array.from({ length: 30 }, (_, index) => `row-${index}`);
    await publish(...bodies);
    const handler = ['sh', '-c', 'cat /dev/stdin >/dev/stdout'];
    const args = ['work', topic.name, '-c', '20', '--until-empty', '--', ...handler];
    const { out, err } = await real.run(args, inPipe);
    expect([out.trim().split('\n').toSorted(), err]).toEqual([bodies.toSorted(), '']);
  });

  it('stores a result that a filter prints after the handler has exited', async () => {
    await real.client.topics.update(topic.name, { retention: { maxMessages: 10 } });
    const { id } = await topic.publish('x');
    const handler = ['bash', '-c', 'exec > >(sleep 0.8; sort); echo b; echo a'];
    await real.run(['work', topic.name, '--result', '--until-empty', '--', ...handler], inPipe);
    expect(await topic.message(id)).toMatchObject({ result: 'a\nb' });
  });

  it('stores no result that a background process is still printing', async () => {
    await real.client.topics.update(topic.name, { retention: { maxMessages: 10 } });
    await publish('x');
    const handler = ['sh', '-c', 'while echo tick; do sleep 0.05; done &'];
    const args = ['work', topic.name, '--result', '--until-empty', '--', ...handler];
    const { err } = await real.run(args, inPipe);
    expect(err).toContain('was still printing 2s after the handler exited');
    expect(err).toContain('is acked without a result');
  });

  it.each([
    ['#!/bin/sh\r', '"/bin/sh\\r"', 'CRLF'],
    ['#!/usr/bin/env sh\r', '"sh\\r"', 'CRLF'],
    ['#! /no/such/shell -e', '"/no/such/shell"', 'Install'],
    ['#!/usr/bin/env no-such-shell', '"no-such-shell"', 'Install'],
    ['#!/usr/bin/env -S no-such-shell -e', '"no-such-shell"', 'Install'],
  ])('rejects a script that starts with %j before receiving', async (line, name, hint) => {
    await publish('x');
    const file = join(folder, topic.name);
    await writeFile(file, `${line}\ntrue\n`, { mode: 0o755 });
    const { code, err } = await real.run(['work', topic.name, '--until-empty', '--', file], inPipe);
    expect([code, err]).toEqual([2, expect.stringContaining(`names the interpreter ${name},`)]);
    expect(err).toContain(hint);
    expect(await stats()).toMatchObject({ delivered: 0 });
  });

  it.each([
    '#!/bin/sh -e',
    '#!/usr/bin/env sh ',
    '#!/usr/bin/env -S A=1 sh -e',
    '# No interpreter',
  ])('runs a script that starts with %j', async (line) => {
    await publish('x');
    const file = join(folder, topic.name);
    await writeFile(file, `${line}\ncat\n`, { mode: 0o755 });
    const ran = await real.run(['work', topic.name, '--until-empty', '--', file], inPipe);
    expect(ran).toEqual({ code: 0, out: 'x\n', err: '' });
  });

  it('rejects a missing handler before receiving any message', async () => {
    await writeFile(join(folder, 'plain'), '');
    for (const handler of ['./not-there', 'no-such-program', join(folder, 'plain')]) {
      const ran = await real.run(['work', topic.name, '--', handler], inPipe);
      expect(ran).toMatchObject({
        code: 2,
        err: expect.stringContaining('was not found or is not executable'),
      });
    }
  });
});

describe('rrmq work, when stopped,', () => {
  const begin = (script: string, ...options: string[]) => {
    const [stop, stopNow, stderr] = [new AbortController(), new AbortController(), new Captured()];
    const args = ['work', topic.name, ...options, '--', 'sh', '-c', script];
    const signals = { stop: stop.signal, stopNow: stopNow.signal };
    return { stop, stopNow, stderr, ran: real.run(args, { ...inPipe, ...signals }) };
  };

  it('lets the handler finish and receives no more messages', async () => {
    await publish('a', 'b');
    const go = join(folder, `go-${topic.name}`);
    const { ran, stop } = begin(`touch ${marker()}; until [ -e ${go} ]; do sleep 0.05; done; cat`);
    await begun();
    stop.abort();
    await writeFile(go, '');
    expect(await ran).toMatchObject({ code: 0, out: 'a\n' });
    expect(await stats()).toMatchObject({ ready: 1, acked: 1 });
  });

  it('terminates handlers after the grace period and releases their messages', async () => {
    await publish('a');
    const { ran, stop } = begin(`: > ${marker()}; sleep 1000`, '--grace', '1ms');
    await begun();
    stop.abort();
    expect((await ran).code).toBe(0);
    expect(await stats()).toMatchObject({ ready: 1, failed: 0 });
  });

  it('kills handlers on a second signal and releases their messages', async () => {
    await publish('a');
    const file = join(folder, `pid-${topic.name}`);
    const { ran, stop, stopNow } = begin(`echo $$ > ${file}; exec sleep 1000`);
    const pid = await until('the handler', async () => {
      return Number(await readFile(file, 'utf8').catch(() => '')) || undefined;
    });
    stop.abort();
    stopNow.abort();
    await until('its end', () => {
      try {
        process.kill(pid, 0);
        return undefined;
      } catch {
        return true;
      }
    });
    await ran;
    expect(await stats()).toMatchObject({ ready: 1, failed: 0 });
  });
});

describe('rrmq work on Windows', () => {
  const { platform } = process;
  const pretend = (value: string): unknown => Object.defineProperty(process, 'platform', { value });
  beforeEach(() => void pretend('win32'));
  afterEach(() => void pretend(platform));

  it('finds a handler without its .exe extension', async () => {
    await writeFile(join(folder, 'tool.exe'), '', { mode: 0o755 });
    const ran = await real.run(['work', topic.name, '--until-empty', '--', 'tool'], {
      env: { PATH: folder },
    });
    expect(ran).toMatchObject({ code: 0, err: '' });
  });

  it('explains how to run a batch file', async () => {
    await writeFile(join(folder, 'job.cmd'), '', { mode: 0o755 });
    const ran = await real.run(['work', topic.name, '--', join(folder, 'job.cmd')], inPipe);
    expect(ran).toMatchObject({ code: 2, err: expect.stringContaining('cmd /c') });
  });

  it('ends a handler without a process group, even if taskkill is missing', async () => {
    await publish('x');
    const args = [
      'work',
      topic.name,
      '--until-empty',
      '--job-timeout',
      '1ms',
      '--',
      'sleep',
      '1000',
    ];
    expect((await real.run(args, inPipe)).code).toBe(0);
    expect(await stats()).toMatchObject({ dead: 1 });
  });
});

describe('rrmq consume', () => {
  it('prints messages and acks them', async () => {
    await publish('a', { n: 1 }, 'c');
    const ran = await real.run(['consume', topic.name, '-n', '2']);
    expect(ran).toEqual({ code: 0, out: 'a\n{"n":1}\n', err: '' });
    expect(await stats()).toMatchObject({ ready: 1, acked: 2, delivered: 2 });
    const rest = await real.run(['consume', topic.name, '--until-empty', '-o', 'jsonl']);
    expect(JSON.parse(rest.out)).toMatchObject({ sequence: 3, body: 'c', deliveries: 1 });
  });

  it('waits for messages until stopped', async () => {
    const [stop, stdout] = [new AbortController(), new Captured()];
    const ran = real.run(['consume', topic.name], { stdout, stop: stop.signal });
    await publish('late');
    await until('the message', () => stdout.text === 'late\n');
    stop.abort();
    expect(await ran).toMatchObject({ code: 0, err: '' });
  });

  it('releases unprinted messages when its output is closed', async () => {
    await publish('a', 'b', 'c', 'd');
    const ran = await real.run(['consume', topic.name], { stdout: new ClosedPipe(2) });
    expect(ran).toMatchObject({ code: 0, err: '' });
    expect(await stats()).toMatchObject({ ready: 2, leased: 0, acked: 2 });
  });

  it('leaves the backlog to others if a slow reader has only filled its buffer', async () => {
    await publish(...Array.from({ length: 1000 }, (_, n) => n));
    await real.run(['consume', topic.name], { stdout: new ClosedPipe(110) });
    expect((await stats()).delivered).toBeLessThanOrEqual(300);
  });

  it.each([10, 300, 5000])(
    'acks exactly the messages of %i characters that it printed before its output was closed',
    async (length) => {
      const bodies = Array.from({ length: 900 }, (_, n) => `${n} `.padEnd(length, 'é'));
      for (let at = 0; at < 900; at += 100) await publish(...bodies.slice(at, at + 100));
      const writes: string[] = [];
      const stdout = new Writable({
        write(chunk: Buffer, _encoding, done): void {
          if (writes.length === 350) return done(Object.assign(new Error(), { code: 'EPIPE' }));
          writes.push(chunk.toString());
          return done();
        },
      }).on('error', () => undefined);
      const ran = await real.run(['consume', topic.name], { stdout });
      expect(ran).toMatchObject({ code: 0, err: '' });
      const printed = writes.join('').split('\n').slice(0, -1);
      expect([...printed, ...(await real.bodies(topic.name))]).toEqual(bodies);
      expect(await stats()).toMatchObject({ leased: 0, acked: printed.length });
      // A pipe takes a longer write in parts.
      const shared = writes.filter((text) => text.trim().includes('\n'));
      expect(shared.filter((text) => Buffer.byteLength(text) > 4096)).toEqual([]);
    },
  );

  it('acks no message that a full disk has cut off', async () => {
    await publish('a'.repeat(3000), 'b'.repeat(3000), 'c');
    const file = join(folder, 'limited');
    const script = 'ulimit -f 4 && "$0" "$1" --url "$2" consume "$3" --until-empty > "$4"';
    const args = ['-c', script, process.execPath, PROGRAM, real.url, topic.name, file];
    await expect(promisify(execFile)('bash', args)).rejects.toThrow('EFBIG');
    expect(await readFile(file, 'utf8')).toMatch(/^a{3000}\nb*$/);
    expect(await stats()).toMatchObject({ ready: 2, leased: 0, acked: 1 });
  });

  it('prints a backlog in order as one JSON array', async () => {
    const bodies = Array.from({ length: 1000 }, (_, n) => ({ n }));
    for (let round = 0; round < 2; round++) await publish(...bodies);
    const { out } = await real.run(['consume', topic.name, '-n', '1500', '-o', 'json']);
    const printed = (JSON.parse(out) as { body: unknown }[]).map(({ body }) => body);
    expect(printed).toEqual([...bodies, ...bodies.slice(0, 500)]);
    expect(await stats()).toMatchObject({ ready: 500, acked: 1500, delivered: 1500 });
  });

  it('exits with 3 for an unknown topic', async () => {
    expect(await real.run(['consume', 'nowhere'])).toMatchObject({ code: 3, out: '' });
  });
});

describe('--until-empty', () => {
  /** Starts the proxy, and collects the `waitMs` of each receive request that passes through it. */
  async function recordWaits(proxy: TestProxy): Promise<unknown[]> {
    const waits: unknown[] = [];
    proxy.intercept = async ({ path, body, forward, respond }) => {
      if (path.endsWith('/receive'))
        waits.push((JSON.parse(String(body)) as { waitMs: number }).waitMs);
      await respond(await forward());
    };
    await proxy.listen();
    return waits;
  }

  it.each(['consume', 'work', 'forward'])(
    'does not make %s wait for an empty topic',
    async (command) => {
      using proxy = new TestProxy(real.url);
      const waits = await recordWaits(proxy);
      const env = { ...inPipe.env, RRMQ_WEBHOOK_SECRET: `whsec_${'A'.repeat(44)}` };
      const rest = { work: ['--', 'true'], forward: [`${proxy.url}/hook`] }[command] ?? [];
      const args = [command, topic.name, '--until-empty', ...rest];
      expect(await real.run(args, { env, url: proxy.url })).toMatchObject({
        code: 0,
        err: '',
      });
      expect(waits).toEqual([0]);
    },
  );

  it('waits for the next job of a running redrive, but not for a redrive that is stuck', async () => {
    await publish('failed', 'also failed');
    for (const delivery of await topic.receive({ max: 2 })) await delivery.reject();
    await real.client.topics.pause(topic.name, { only: 'publishing' });
    await topic.deadLetters.redrive({ ratePerSecond: 10 });
    using proxy = new TestProxy(real.url);
    const waits = await recordWaits(proxy);
    const args = ['consume', topic.name, '--until-empty'];
    expect(await real.run(args, { url: proxy.url })).toMatchObject({ code: 0, out: '' });
    expect(waits).toEqual([0, 500]);
  });

  it('runs the retries that have a short backoff, but does not wait for later jobs', async () => {
    await real.client.topics.update(topic.name, { backoff: { initialMs: 200 } });
    await topic.publish('later', { delayMs: 3_600_000 });
    await publish('failing');
    await real.run(['work', topic.name, '--until-empty', '--', 'false'], inPipe);
    expect(await stats()).toMatchObject({ ready: 0, delayed: 1, dead: 1 });
  });

  it('waits for a job that another worker has leased and then releases', async () => {
    await publish('held', 'free');
    const [held] = await topic.receive();
    const stdout = new Captured();
    const ran = real.run(['consume', topic.name, '--until-empty'], { stdout });
    await until('the other job', async () => (await stats()).acked === 1);
    await held?.release();
    expect(await ran).toMatchObject({ code: 0 });
    expect(stdout.text).toBe('free\nheld\n');
  });
});

describe('canceling a message', () => {
  it('stops its handler with SIGTERM without counting a failure', async () => {
    await real.client.topics.update(topic.name, { leaseMs: 2000 });
    const { id } = await topic.publish('long');
    const script = `trap "echo stopped; exit 1" TERM; : > ${marker()}; for i in $(seq 400); do sleep 0.05; done 2>/dev/null`;
    const working = real.run(
      ['work', topic.name, '--until-empty', '--', 'sh', '-c', script],
      onTerminal,
    );
    await begun();
    expect(await real.run(['cancel', topic.name, id], onTerminal)).toMatchObject({
      code: 0,
      out: `Canceled 1 job in "${topic.name}".\n`,
    });
    expect(await working).toMatchObject({
      code: 0,
      out: 'stopped\n0 done, 0 failed, 1 canceled\n',
    });
    expect(await stats()).toMatchObject({ failed: 0, dead: 0, discarded: { purged: 1 } });
  });

  it('aborts the signal of an SDK handler', async () => {
    const { id } = await topic.publish('long');
    const errors: unknown[] = [];
    let isRunning = false;
    const consumer = topic.consume(
      ({ signal }) => {
        isRunning = true;
        return new Promise((_, reject) =>
          signal.addEventListener('abort', () => reject(signal.reason)),
        );
      },
      { onError: (error) => errors.push(error) },
    );
    await until('the handler', () => isRunning);
    await topic.cancel(id);
    await until('an error', () => errors[0]);
    await consumer.stop();
    expect(errors).toMatchObject([{ code: 'cancelled' }]);
  });

  it('that no longer exists does not prevent canceling the others', async () => {
    const [first, second] = (await publish('a', 'b')).map(({ id }) => id);
    await topic.cancel(first ?? '');
    const ran = await real.run(['cancel', topic.name, first ?? '', second ?? '']);
    expect(ran).toMatchObject({ code: 1, out: '1\n' });
    expect(ran.err).toContain(`has no job with ID ${first}`);
  });

  it('by key matches the exact key, not a prefix', async () => {
    for (const key of ['k', 'k2', 'k']) await topic.publish(key, { key });
    const cancel = (...more: string[]) => real.run(['cancel', topic.name, '--key', 'k', ...more]);
    expect(await cancel()).toMatchObject({ code: 2 });
    expect([await cancel('--dry-run'), await cancel('--yes')]).toMatchObject([
      { out: '2\n' },
      { out: '2\n' },
    ]);
    const left = [];
    for await (const { body } of topic.peek({ state: 'all', search: 'K' })) left.push(body);
    expect(left).toEqual(['k2']);
  });
});
