import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { RawJson, type Topic } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import { Captured, ClosedPipe, type RunOptions } from './support/shell.ts';

const BIG = '{"id":12345678901234567890}';
const env = { NO_COLOR: '1', PATH: process.env['PATH'] ?? '' };

let real: RealNodes;
let topic: Topic;
let id = '';
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
});

beforeEach(async () => {
  topic = real.client.topic(`t${++count}`);
  await real.client.topics.create(topic.name, {
    retention: { completedMs: 3_600_000 },
    backoff: { initialMs: 0 },
  });
  ({ id } = await topic.publish('job'));
});

afterAll(() => real[Symbol.asyncDispose]());

const show = (flags: readonly string[], around: RunOptions = {}) =>
  real.run(['show', topic.name, id, ...flags], { env, ...around });

const work = (script: string, ...flags: string[]) =>
  real.run(['work', topic.name, '--until-empty', ...flags, '--', 'sh', '-c', script], { env });

async function emit(...values: unknown[]) {
  const job = await until('a delivery', async () => (await topic.receive())[0]);
  for (const value of values) job.emit(value);
  return job;
}

const prints = (stdout: Captured, text: string) => until(text, () => stdout.text.includes(text));

describe('rrmq show --follow', () => {
  it('prints escaped text live until a job without retention completes', async () => {
    await real.client.topics.update(topic.name, { retention: null });
    const stdout = new Captured();
    const following = show(['--follow'], { stdout });
    const job = await emit('Hel', 'lo');
    await prints(stdout, 'Hello');
    for (const value of [new RawJson(BIG), 'a\r\n', '\u001b[2J']) job.emit(value);
    await job.ack();
    expect(await following).toMatchObject({ code: 0, err: '' });
    expect(stdout.text).toBe(`Hello\n${BIG}\na\n\\u001b[2J\n`);
  });

  it('tells attempts apart, and continues after a cursor', async () => {
    await (await emit('first')).nack();
    await (await emit('second')).ack();
    expect(await show(['-f'], { isTerminal: true })).toEqual({
      code: 0,
      out: '── Output of the handler, attempt 1\nfirst\n── Output of the handler, attempt 2\nsecond\n',
      err: 'rrmq: The output of the handler, attempt 1, was superseded by a later run.\n',
    });
    const records = JSON.parse((await show(['-f', '-o', 'json'])).out) as { cursor: string }[];
    expect(records).toMatchObject([
      { kind: 'output', section: 1, value: 'first' },
      { kind: 'superseded', section: 1 },
      { kind: 'output', section: 2, value: 'second' },
    ]);
    expect((await show(['-f', '--after', records[1]?.cursor ?? ''])).out).toBe('second\n');
  });

  it('never prints two attempts as plain text', async () => {
    const stdout = new Captured();
    const following = show(['-f'], { stdout });
    const first = await emit('first');
    await prints(stdout, 'first');
    await first.nack();
    await (await emit('second')).ack();
    expect(await following).toMatchObject({ code: 1, err: expect.stringContaining('-o table') });
    expect(stdout.text).toBe('first\n');
    expect(await show(['-f'])).toEqual({ code: 0, out: 'second\n', err: '' });
    expect((await show(['-f', '-o', 'table'])).out).toMatch(/attempt 1\nfirst.*attempt 2\nsecond/s);
  });

  it.each(['table', 'json'])('ends quietly when the pipe of -o %s closes', async (format) => {
    await emit('a', 'b');
    expect(await show(['-f', '-o', format], { stdout: new ClosedPipe(1) })).toMatchObject({
      code: 0,
      err: '',
    });
  });

  it('leaves valid JSON when it is interrupted', async () => {
    await emit('token');
    const [stdout, stop] = [new Captured(), new AbortController()];
    const following = show(['-f', '-o', 'json'], { stdout, stop: stop.signal });
    await prints(stdout, 'token');
    stop.abort();
    expect([(await following).code, JSON.parse(stdout.text)]).toMatchObject([
      130,
      [{ value: 'token' }],
    ]);
  });

  it('exits with code 3 for an unknown job', async () => {
    id = 'dedup:missing';
    expect((await show(['-f'])).code).toBe(3);
  });
});

describe('rrmq show', () => {
  it('reports output without making the job look durable', async () => {
    await (await emit('text')).ack();
    const { out } = await show([], { isTerminal: true });
    expect(out).toMatch(/^output +\d+ ?B \(print it with --follow\)$/m);
    expect(out).not.toMatch(/flow|step/i);
  });

  it('prints a large step result only as JSON', async () => {
    const large = 'x'.repeat(200 * 1024);
    await using _ = topic.consume(async (job) => (await job.step('fetch', () => large)).length);
    await topic.waitFor(id);
    for (const isTerminal of [true, false])
      expect((await show([], { isTerminal })).out).toContain('result of 200');
    expect((await show(['-o', 'json'])).out).toContain(large);
  });
});

describe('rrmq work --keep-output', () => {
  it.each([
    ['standard error', 'echo warning >&2', 'warning\n'],
    ['a split character', String.raw`printf '\342\202'; sleep 0.1; printf '\254'`, '€\n'],
    ['binary data', String.raw`printf 'a\377\000\342'`, 'a�\\u0000�\n'],
    ['every attempt', 'printf "try $RRMQ_ATTEMPT"; [ "$RRMQ_ATTEMPT" = 2 ]', 'try 1\ntry 2\n'],
  ])('stores %s', async (_, script, text) => {
    await work(script, '--keep-output');
    expect((await show(['-f', '-o', 'table'])).out.replaceAll(/^── .*\n/gm, '')).toBe(text);
  });

  it('is off by default', async () => {
    await work('echo private');
    expect(await show(['-f'])).toEqual({ code: 0, out: '', err: '' });
  });

  it('leaves standard output to a result of 1 MiB', async () => {
    const ran = await work('echo log >&2; printf %1048574s x', '--keep-output', '--result');
    expect([ran.err, (await show(['-f'])).out]).toEqual(['log\n', 'log\n']);
    expect(await topic.waitFor(id)).toHaveLength(1_048_574);
  });

  it('truncates a flood, and still prints it and acks the job', async () => {
    const ran = await work('yes 123456789 | head -n 1200000', '--keep-output');
    expect(ran.out).toHaveLength(12_000_000);
    const { out, err } = await show(['-f']);
    expect([out.length > 7_000_000, ran.out.startsWith(out.trimEnd())]).toEqual([true, true]);
    expect(err).toContain('Output was dropped here');
    expect((await show([])).out).toMatch(/state\tcompleted.*output\t[^\n]*, truncated/s);
  });
});

it('rrmq signal --append queues signals in order, once for each dedup ID', async () => {
  const signal = (line: string) =>
    real.run(['signal', topic.name, id, 'message', ...line.split(' ')]);
  expect((await signal('a --dedup-id 1')).code).toBe(2);
  await signal('a --append --dedup-id 1');
  expect((await signal('a --append --dedup-id 1')).err).toContain('the dedup ID "1"');
  for (const text of ['b', 'b']) await signal(`${text} --append`);
  await using _ = topic.consume(async (job) => {
    const texts: unknown[] = [];
    for await (const text of job.signals('message')) if (texts.push(text) === 3) break;
    return texts;
  });
  expect(await topic.waitFor(id)).toEqual(['a', 'b', 'b']);
});

it('suggests --append for a job that waits on a signal queue', async () => {
  await using _ = topic.consume(async (job) => {
    for await (const text of job.signals('message')) if (text === 'bye') break;
  });
  await until('the wait', async () => (await topic.message(id)).state === 'waiting');
  expect((await show([], { isTerminal: true })).out).toContain('waiting for signal "message"');
  expect((await real.run(['signal', topic.name, id, 'message'])).err).toContain('with --append');
});
