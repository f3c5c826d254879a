import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { batchesOf } from '../src/commands/publish/batches.ts';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;
let folder: string;
let topic: string;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
  folder = await mkdtemp(join(tmpdir(), 'rrmq-cli-'));
});

beforeEach(async () => {
  topic = `t${++count}`;
  await real.client.topics.create(topic);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

describe('rrmq publish', () => {
  it.each([
    ['its arguments', ['one', 'two'], [], ['one', 'two']],
    [
      'objects and arrays as JSON, and anything else as text',
      ['{"a":1}', '[2]', '3', 'null', '{x'],
      [],
      [{ a: 1 }, [2], '3', 'null', '{x'],
    ],
    ['standard input unmodified', [], ['wh', 'ole\n'], ['whole\n']],
    ['standard input for -', ['-'], ['x'], ['x']],
    ['a job that begins with a dash', ['--', '-1'], [], ['-1']],
    ['lines', ['--lines'], ['a\nb', 'b\r\n\nd'], ['a', 'bb', '', 'd']],
    [
      'lines with their whitespace',
      ['--lines'],
      [' a\t\n\rb\r', '\r\nc\r'],
      [' a\t', '\rb\r', 'c\r'],
    ],
    ['characters that are split across chunks', ['--lines'], [...Buffer.from('é\n☃')], ['é', '☃']],
    ['nothing for empty input with --lines', ['--lines'], [], []],
    ['JSON lines, skipping blank ones', ['--jsonl'], ['{"a":1}\n\n"b"\n3'], [{ a: 1 }, 'b', 3]],
    [
      'concatenated Windows files',
      ['--jsonl'],
      ['\uFEFF{"a":1}\r\n \t\r\n', '\uFEFF{"a":2}\r\n'],
      [{ a: 1 }, { a: 2 }],
    ],
    ['lines in UTF-16', ['--lines'], [Buffer.from('\uFEFFä\r\nb', 'utf16le')], ['ä', 'b']],
    [
      'UTF-16 whose characters contain the byte of a line feed',
      ['--lines'],
      [Buffer.from('\uFEFF上\u0A05\n😊\n', 'utf16le').swap16()],
      ['上\u0A05', '😊'],
    ],
    ['JSON after a byte order mark', [], ['\uFEFF{"a":1}\r\n'], [{ a: 1 }]],
    ['an argument that starts with a byte order mark', ['\uFEFF{"a":1}'], [], [{ a: 1 }]],
    [
      'JSON with an explicit content type',
      ['--content-type', 'application/json'],
      ['\uFEFF[1]'],
      [[1]],
    ],
    [
      'the lines that remain after --skip',
      ['--lines', '--skip', '2'],
      ['a\nb\nc\nd\n'],
      ['c', 'd'],
    ],
  ])('publishes %s', async (_what, args, input, expected) => {
    const stdin = input.map((part) => (typeof part === 'number' ? Buffer.of(part) : part));
    const ran = await real.run(['publish', topic, ...args], { stdin });
    expect(ran).toEqual({ code: 0, out: '', err: '' });
    expect(await real.bodies(topic)).toEqual(expected);
  });

  it.each([
    [['{"a":1,}'], 'Job 1', 'Expected double-quoted property name in JSON at position 7'],
    [['x', '{id:1}', '{id:2}'], 'Job 2', "Expected property name or '}' in JSON at position 1"],
  ])('warns that %j is published as text', async (texts, what, why) => {
    const ran = await real.run(['publish', topic, ...texts]);
    expect(ran).toMatchObject({ code: 0, out: '' });
    expect(ran.err).toContain(
      `warning: ${what} is not valid JSON, so it is published as text: ${why}`,
    );
    expect(ran.err.split('\n')).toHaveLength(2);
    expect(await real.bodies(topic)).toEqual(texts);
  });

  it.each([
    [['--lines'], 'a\nb'],
    [['--lines'], 'привет\n'],
    [['--jsonl'], '1\n2'],
    [[], 'a'],
  ])('refuses UTF-16 without a byte order mark with %j: %j', async (flags, text) => {
    const stdin = [Buffer.from(text, 'utf16le')];
    const { err } = await real.run(['publish', topic, ...flags], { stdin });
    expect(err).toContain('is not valid text in UTF-8, or in UTF-16 with a byte order mark');
    expect(await real.bodies(topic)).toEqual([]);
  });

  it('stops at a line that Windows PowerShell has appended', async () => {
    const stdin = [Buffer.concat([Buffer.from('ada\r\n'), Buffer.from('bob\r\n', 'utf16le')])];
    const { err } = await real.run(['publish', topic, '--lines'], { stdin });
    expect(err).toContain('Line 2 of standard input is not valid text');
    expect(await real.bodies(topic)).toEqual(['ada']);
  });

  it('preserves JSON numbers that JavaScript cannot represent', async () => {
    await real.run(['publish', topic, '{"id":12345678901234567890}']);
    const { body } = await fetch(`${real.url}/v1/topics/${topic}/messages`).then(async (reply) => {
      return { body: await reply.text() };
    });
    expect(body).toContain('{"id":12345678901234567890}');
  });

  it('applies the message options', async () => {
    const options = [
      '-k',
      'c-7',
      '--priority',
      '9',
      '--ttl',
      '1d',
      '-a',
      'from=shop',
      '-a',
      'x=a=b',
    ];
    await real.run(['publish', topic, '--dedup-id', 'once', ...options, 'x']);
    await real.run(['publish', topic, '--dedup-id', 'once', 'x']);
    await real.run(['publish', topic, '--delay', '1h', 'later']);
    const found = [];
    for await (const message of real.client.topic(topic).peek()) found.push(message);
    expect(found).toEqual([
      expect.objectContaining({
        body: 'x',
        key: 'c-7',
        priority: 9,
        dedupId: 'once',
        attributes: { from: 'shop', x: 'a=b' },
        expiresAt: expect.any(String),
      }),
    ]);
    expect((await real.client.topics.get(topic)).stats.delayed).toBe(1);
  });

  it('publishes a binary file with its content type', async () => {
    const file = join(folder, 'cat.png');
    const bytes = Buffer.from([0x89, 0x50, 0xff, 0]);
    await writeFile(file, bytes);
    await real.run(['publish', topic, '-f', file, '--content-type', 'image/png']);
    const [message] = await real.client.topic(topic).receive();
    expect(message).toMatchObject({ body: bytes, contentType: 'image/png' });
  });

  it('copies messages with their fields', async () => {
    const bytes = Buffer.from([255]);
    await real.client.topic(topic).publish({ a: 1 }, { key: 'k', attributes: { b: 'c' } });
    await real.client.topic(topic).publish(bytes, { contentType: 'image/png', priority: 9 });
    const { out } = await real.run(['peek', topic, '-o', 'jsonl']);
    await real.client.topics.create(`${topic}-copy`);
    const ran = await real.run(['publish', `${topic}-copy`, '--messages'], { stdin: [out] });
    expect(ran).toEqual({ code: 0, out: '', err: '' });
    const copies = await real.client.topic(`${topic}-copy`).receive({ max: 9 });
    expect(copies).toEqual([
      expect.objectContaining({ body: bytes, contentType: 'image/png', priority: 9 }),
      expect.objectContaining({ body: { a: 1 }, key: 'k', attributes: { b: 'c' } }),
    ]);
  });

  it('publishes a large file in order and reports the count on a terminal', async () => {
    const lines = Array.from({ length: 12_345 }, (_, i) => `m${i}`);
    const file = join(folder, 'lines');
    await writeFile(file, lines.join('\n'));
    const args = ['publish', topic, '--lines', '-f', file];
    const ran = await real.run(args, { isTerminal: true, env: { NO_COLOR: '1' } });
    expect(ran.code).toBe(0);
    expect(ran.out).toMatch(new RegExp(`^Published 12,345 jobs to "${topic}"( in .* s)?\\.\n$`));
    const shown = ran.err.split('\r\u001b[K');
    expect(shown.at(-2)).toMatch(/^published ━*─* \d+% {2}[\d,]+ {2}[\d,]+\/s/);
    expect(shown.at(-1)).toBe('');
    expect(await real.bodies(topic)).toEqual(lines);
  });
});

describe('rrmq publish rejects', () => {
  it.each([[[]], [['-']]])('empty standard input with %j', async (args) => {
    expect(await real.run(['publish', topic, ...args])).toEqual({
      code: 2,
      out: '',
      err:
        'error: Standard input is empty.\n' +
        "next: Pass the job as an argument or pipe it in. To publish an empty job, pass ''.\n",
    });
  });

  it.each([
    [
      'invalid UTF-8',
      ['--lines'],
      Buffer.from([0x61, 0x0a, 0xff]),
      'Line 2 of standard input is not valid',
    ],
    [
      'lines in Latin-1',
      ['--lines'],
      Buffer.from('a\nbé', 'latin1'),
      'Line 2 of standard input is not valid text in UTF-8',
    ],
    [
      'UTF-16 with half a character',
      ['--lines'],
      Buffer.from('\uFEFFa\n\uD83Db\n', 'utf16le'),
      'Line 2 of standard input is not valid text',
    ],
    [
      'invalid JSON lines',
      ['--jsonl'],
      '1\n{x\n',
      'Line 2 of standard input is not valid JSON: Expected property name',
    ],
    [
      'lines that are not job objects',
      ['--messages'],
      '{"body":1}\n{"a":1}',
      'Line 2 of standard input must be an object',
    ],
  ])('%s, after publishing the earlier lines', async (_what, args, input, why) => {
    const ran = await real.run(['publish', topic, ...args], { stdin: [input] });
    expect(ran).toMatchObject({ code: 1, out: '' });
    expect(ran.err).toContain(`error: ${why}`);
    expect(ran.err).toContain('published 1 job before it stopped. Add --skip 1 to resume.\n');
    expect(await real.bodies(topic)).toHaveLength(1);
  });

  it.each([
    [
      'an array that spans several lines',
      ['--jsonl'],
      '[\n {"a":1}\n]',
      "jq -c '.[]'` for an array",
    ],
    [
      'CSV input',
      ['--jsonl'],
      'id,name\n1,a\n',
      'Line 1 of standard input is not valid JSON: Unexpected token.',
    ],
    [
      'lines that end in a bare carriage return',
      ['--lines'],
      'a\rb\r',
      'end with a carriage return (\\r) but no line feed',
    ],
    [
      'a compressed file',
      ['--jsonl'],
      gzipSync('1\n'),
      '\nnext: Save it as UTF-8, or unpack it if it is compressed.',
    ],
    ['input that is only a byte order mark', [], '\uFEFF', 'Standard input is empty.'],
  ])('%s, and explains why', async (_what, args, input, words) => {
    const ran = await real.run(['publish', topic, ...args], { stdin: [input] });
    expect(ran.code).toBeGreaterThan(0);
    expect(ran.err).toContain(words);
    expect(await real.bodies(topic)).toEqual([]);
  });

  it('a .json file that contains invalid JSON', async () => {
    const file = join(folder, 'order.json');
    await writeFile(file, '{\n  "id": 1, // the first\n}\n');
    const ran = await real.run(['publish', topic, '-f', file]);
    expect(ran).toMatchObject({ code: 1, out: '' });
    expect(ran.err).toContain(
      `File "${file}" is not valid JSON: Expected double-quoted property name in JSON at position 13`,
    );
    expect(await real.bodies(topic)).toEqual([]);
  });

  it('an oversized message, after publishing the earlier ones', async () => {
    await real.client.topics.update(topic, { limits: { maxMessageBytes: 20 } });
    const lines = Array.from({ length: 50 }, (_, i) => (i === 33 ? 'x'.repeat(50) : `m${i}`));
    const ran = await real.run(['publish', topic, '--lines'], { stdin: [lines.join('\n')] });
    expect(ran).toMatchObject({ code: 1 });
    expect(ran.err).toMatch(/\[message-too-large]\nnext: .* published 33 jobs before it stopped/);
    expect(await real.bodies(topic)).toEqual(lines.slice(0, 33));
  });

  it('an unknown topic with exit code 3', async () => {
    expect(await real.run(['publish', 'nowhere', 'x'])).toEqual({
      code: 3,
      out: '',
      err:
        'error: Topic "nowhere" does not exist. [unknown-topic]\n' +
        'next: Create it with `rrmq topic create nowhere`, or list topics with `rrmq topic ls`.\n',
    });
  });
});

describe('rrmq publish, when interrupted,', () => {
  it('finishes the request in flight and reports where to resume', async () => {
    const stop = new AbortController();
    let given = 0;
    const stdin = Readable.from(
      (async function* endless() {
        for (;;) {
          yield `${given++}\n`;
          if (given === 5000) stop.abort();
          if (given % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
        }
      })(),
    );
    const ran = await real.run(['publish', topic, '--lines'], { stdin, stop: stop.signal });
    expect(ran).toMatchObject({ code: 130, out: '' });
    const through = Number(/Add --skip (\d+) to resume\.\n$/.exec(ran.err)?.[1]);
    expect(through).toBeGreaterThan(0);
    expect((await real.client.topics.get(topic)).stats.published).toBe(through);
  });
});

describe('batches', () => {
  it('are sent without waiting and contain all messages read in the meantime', async () => {
    const come: (() => void)[] = [];
    const messages = (async function* slow() {
      for (let body = 0; body < 4; body++) {
        if (body !== 2) await new Promise<void>((resolve) => come.push(resolve));
        yield { body };
      }
    })();
    const batches = batchesOf(messages);
    const next = async (): Promise<unknown> => (await batches.next()).value;
    const first = next();
    await new Promise((resolve) => setImmediate(resolve));
    come[0]?.();
    expect(await first).toEqual([{ body: 0 }]);
    await new Promise((resolve) => setImmediate(resolve));
    come[1]?.();
    await new Promise((resolve) => setImmediate(resolve));
    expect(await next()).toEqual([{ body: 1 }, { body: 2 }]);
    come[2]?.();
    expect(await next()).toEqual([{ body: 3 }]);
    expect(await next()).toBeUndefined();
  });
});
