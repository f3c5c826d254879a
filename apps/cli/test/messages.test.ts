import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Topic } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { repeatedly } from '../src/io.ts';
import { RealNodes } from './support/real-nodes.ts';
import { Captured } from './support/shell.ts';

let real: RealNodes;
let topic: Topic;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
});

beforeEach(async () => {
  const name = `t${++count}`;
  await real.client.topics.create(name, { maxFailures: 1 });
  topic = real.client.topic(name);
});

afterAll(() => real[Symbol.asyncDispose]());

const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' } };

/** Publishes messages and nacks them, which turns them into dead letters. */
async function kill(bodies: readonly unknown[], reason: string): Promise<void> {
  await topic.publishMany(bodies.map((body) => ({ body })));
  const deliveries = await topic.receive({ max: bodies.length });
  await Promise.all(deliveries.map((delivery) => delivery.nack({ reason })));
}

describe('rrmq peek', () => {
  it('shows the oldest messages without removing them', async () => {
    await topic.publishMany(['a\nb', { n: 1 }, Buffer.from([255]), 'd'].map((body) => ({ body })));
    const ran = await real.run(['peek', topic.name, '-n', '3']);
    expect(ran).toEqual({ code: 0, out: 'a\nb\n{"n":1}\n/w==\n', err: '' });
    expect((await real.client.topics.get(topic.name)).stats).toMatchObject({
      ready: 4,
      delivered: 0,
    });
  });

  it('shows a table with one row per message on a terminal', async () => {
    await topic.publish(`${'long '.repeat(50)}\n`, { key: 'k' });
    const { out } = await real.run(['peek', topic.name], onTerminal);
    const [head = '', line = '', end] = out.split('\n');
    expect(head).toMatch(/^id +age +failures +key +body$/);
    expect(line).toMatch(/^\d+-1 +\ds +0 +k +long long .*…$/);
    expect(line).toHaveLength(80);
    expect(end).toBe('');
    const none = await real.run(['peek', topic.name, '--state', 'delayed'], onTerminal);
    expect(none.out).toBe(`Topic "${topic.name}" has no delayed jobs.\n`);
  });

  it('shows the details and history of one message', async () => {
    await topic.publish({ n: 1 }, { attributes: { from: 'shop' } });
    const [delivery] = await topic.receive();
    await delivery?.nack({ reason: 'http 503' });
    const { out } = await real.run(['peek', topic.name, '--id', delivery?.id ?? ''], onTerminal);
    expect(out).toMatch(/^state +dead$/m);
    expect(out).toMatch(/^died +.* \(cause: failures\)$/m);
    expect(out).toMatch(/^attribute from +shop$/m);
    expect(out).toMatch(/^nack +.*\n {2}│ http 503$/m);
    expect(out).toMatch(/\n\n{"n":1}\n$/);
    expect(await real.run(['peek', topic.name, '--id', '1-99'])).toMatchObject({ code: 3 });
  });
});

describe('rrmq tail', () => {
  it('has a loop that ends without an error if it is stopped during a request', async () => {
    const stop = new AbortController();
    const looping = repeatedly({ stop: stop.signal }, 10, async () => {
      const request = real.client.topics.get(topic.name, { signal: stop.signal });
      stop.abort();
      await request;
    });
    await expect(looping).resolves.toBeUndefined();
  });

  it('follows a topic without removing messages', async () => {
    await topic.publishMany(['a', 'b', 'c'].map((body) => ({ body })));
    const stop = new AbortController();
    const stdout = new Captured();
    const args = ['tail', topic.name, '-n', '2', '--interval', '10ms'];
    const ran = real.run(args, { stdout, stop: stop.signal });
    await until('the last two', () => stdout.text === 'b\nc\n');
    await topic.publish('d');
    await until('a new one', () => stdout.text === 'b\nc\nd\n');
    stop.abort();
    expect(await ran).toMatchObject({ code: 0, err: '' });
    expect((await real.client.topics.get(topic.name)).stats).toMatchObject({
      ready: 4,
      delivered: 0,
    });
  });

  it('prefixes each message with its time and escapes control characters on a terminal', async () => {
    await topic.publish('a\u001b[2J', { key: 'k' });
    const stop = new AbortController();
    const stdout = new Captured();
    const around = { stdout, stop: stop.signal, isTerminal: true };
    const ran = real.run(['tail', topic.name], around);
    await until('the message', () => stdout.text.endsWith('\n'));
    stop.abort();
    await ran;
    const [head = '', content] = stdout.text.split('\u001b[22m ');
    expect(head.replace('\u001b[2m', 'dim ')).toMatch(/^dim \d\d:\d\d:\d\d \d+-1 k$/);
    expect(content).toBe('a\\u001b[2J\n');
  });

  it('reports how many messages left the topic between polls', async () => {
    await topic.publishMany(['a', 'b', 'c'].map((body) => ({ body })));
    await real.client.pop(topic.name);
    const stop = new AbortController();
    const stdout = new Captured();
    const ran = real.run(['tail', topic.name], { stdout, stop: stop.signal });
    await until('the others', () => stdout.text === 'b\nc\n');
    stop.abort();
    expect((await ran).err).toBe('(Skipped 1 job that had already left the topic.)\n');
  });
});

describe('rrmq receive', () => {
  it('leases messages that other commands can settle by token', async () => {
    await topic.publishMany(['a', { n: 1 }, 'c', 'd', 'e'].map((body) => ({ body })));
    const { out } = await real.run(['receive', topic.name, '-n', '5', '--lease', '1m']);
    const lines = out.trimEnd().split('\n');
    const rows = lines.map((line) => line.split('\t'));
    expect(rows.map(([, id = '', body]) => [id.replace(/.*-/, ''), body])).toEqual([
      ['1', 'a'],
      ['2', '{"n":1}'],
      ['3', 'c'],
      ['4', 'd'],
      ['5', 'e'],
    ]);
    const [a = '', b = '', c = '', d = '', e = ''] = rows.map(([token]) => token);
    const settle = (verb: string, ...args: string[]) =>
      real.run([verb, topic.name, ...args], onTerminal);
    expect(await settle('ack', a, b)).toEqual({ code: 0, out: 'Acked 2 jobs.\n', err: '' });
    expect(await settle('ack', a)).toMatchObject({ code: 0 });
    expect(await settle('extend', c, '--lease', '2m')).toMatchObject({
      out: 'Extended 1 job.\n',
    });
    expect(await settle('release', c)).toMatchObject({ out: 'Released 1 job.\n' });
    expect(await settle('nack', d, '--reason', 'busy')).toMatchObject({
      out: 'Nacked 1 job.\n',
    });
    expect(await settle('reject', e, '--reason', 'odd')).toMatchObject({
      out: 'Rejected 1 job.\n',
    });
    const { stats } = await real.client.topics.get(topic.name);
    expect(stats).toMatchObject({ ready: 1, leased: 0, dead: 2, acked: 2 });

    const late = await settle('ack', '--', c, `-${a.slice(1)}`);
    expect(late).toMatchObject({ code: 1, out: '' });
    expect(late.err).toContain(
      `Cannot ack 2 of 2 jobs in topic "${topic.name}". [settled-otherwise, invalid-token]`,
    );
    expect(await settle('ack', 'x')).toMatchObject({ code: 2, out: '' });
    const tooLong = await real.run(['receive', topic.name, '--wait', '1m']);
    expect(tooLong).toMatchObject({ code: 2, err: expect.stringContaining('from 1ms to 55s') });
  });

  it('includes the lease in JSON output, and exits with 3 when no message arrives', async () => {
    await topic.publish('a', { key: 'k' });
    const { out } = await real.run(['receive', topic.name, '-o', 'jsonl']);
    expect(JSON.parse(out)).toMatchObject({
      body: 'a',
      key: 'k',
      token: expect.any(String),
      leaseExpiresAt: expect.any(String),
    });
    const none = await real.run(['receive', topic.name, '--wait', '10ms']);
    expect(none).toMatchObject({ code: 3, out: '' });
    expect(none.err).toContain(`Timed out waiting for a job from topic "${topic.name}".`);
  });
});

describe('rrmq dead', () => {
  it('lists dead letters with their failure reason', async () => {
    await kill([{ n: 1 }, 'x'], 'http 503');
    const { out } = await real.run(['dead', 'ls', topic.name], onTerminal);
    expect(out).toMatch(/^id +died +cause +failures +key +body\n/);
    expect(out).toMatch(/failures +1 +- +{"n":1}\n {2}│ http 503\n/);
    expect((await real.run(['dead', 'ls', topic.name])).out).toBe('{"n":1}\nx\n');
  });

  it('redrives by ID, up to a maximum, and to another topic', async () => {
    await kill(['a', 'b', 'c', 'd'], '');
    const letters = [];
    for await (const letter of topic.peek({ state: 'dead' })) letters.push(letter);
    const redrive = async (...args: string[]): Promise<string> =>
      (await real.run(['dead', 'redrive', topic.name, ...args])).out;
    expect(await redrive('--dry-run')).toBe('4\n');
    expect(await redrive(letters[1]?.id ?? '')).toBe('1\n');
    expect(await redrive('--max', '1')).toBe('1\n');
    const to = `${topic.name}-by-hand`;
    await real.client.topics.create(to);
    expect(await redrive('--to', to)).toBe('2\n');
    expect(await real.bodies(topic.name)).toEqual(['b', 'a']);
    expect(await real.bodies(to)).toEqual(['c', 'd']);
  });

  it('waits for a slow redrive until it is canceled', async () => {
    await kill(
      Array.from({ length: 30 }, (_, i) => i),
      '',
    );
    const slow = real.run(['dead', 'redrive', topic.name, '--rate', '1'], onTerminal);
    await until('the redrive', async () => (await real.client.topics.get(topic.name)).redrive);
    const cancel = await real.run(['dead', 'cancel', topic.name]);
    expect(cancel.code).toBe(0);
    const [moved, left] = cancel.out.trim().split('\t').map(Number);
    expect((moved ?? 0) + (left ?? 0)).toBe(30);
    const ran = await slow;
    expect(ran.out).toMatch(
      new RegExp(
        `^Moving 30 dead letters .*\nMoved ${moved} dead letters? back to "${topic.name}"`,
      ),
    );
    expect(await real.run(['dead', 'cancel', topic.name])).toMatchObject({ code: 3 });
  });

  it('purges dead letters', async () => {
    await kill(['a', 'b'], '');
    await topic.publish('alive');
    expect(await real.run(['dead', 'purge', topic.name])).toMatchObject({ code: 2, out: '' });
    expect((await real.run(['dead', 'purge', topic.name, '--yes'])).out).toBe('2\n');
    expect((await real.client.topics.get(topic.name)).stats).toMatchObject({ dead: 0, ready: 1 });
  });
});
