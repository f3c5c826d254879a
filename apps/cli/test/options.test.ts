import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TOKEN_LENGTH } from '@rrmq/contract';
import type { Command, Option } from 'commander';
import type { Io } from '../src/io.ts';
import { RepeatableOption } from '../src/options.ts';
import { buildProgram } from '../src/program.ts';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

interface Place {
  readonly path: readonly string[];
  readonly command: Command;
}

const walk = (command: Command, path: readonly string[] = []): Place[] => [
  { path, command },
  ...command.commands.flatMap((each) => walk(each, [...path, each.name()])),
];

// Building the tree does not use the streams.
const places = walk(buildProgram({} as Io, '1.2.3'));

const SAMPLES = '3 4 0 1 3s 4s 3/s 4/s 400 401 a=1 b=2 2030-01-01T00:00Z 2031-01-01T00:00Z'.split(
  ' ',
);

const MEMORY_SIZES = ['268435456', '536870912'];

/** Returns the sample values that an option or an argument accepts. */
function samplesFor({ argChoices, parseArg }: Pick<Option, 'argChoices' | 'parseArg'>): string[] {
  const isAccepted = (text: string): boolean => {
    try {
      parseArg?.(text, undefined);
      return true;
    } catch {
      return false;
    }
  };
  return (
    argChoices ??
    [...SAMPLES, ...MEMORY_SIZES, 'host:1', 'A'.repeat(TOKEN_LENGTH)].filter(isAccepted)
  );
}

const valueOptions = places.flatMap(({ path, command }) =>
  command.options
    .filter(({ required }) => required)
    .map((option) => ({ path, option, name: [...path, option.long].join(' ') })),
);

describe('every command', () => {
  it('rejects a second value for an option that takes one value', async () => {
    const single = valueOptions.filter(({ option }) => !(option instanceof RepeatableOption));
    expect(single.length).toBeGreaterThan(150);
    for (const { path, option, name } of single) {
      const [first = '', second = ''] = samplesFor(option);
      // If the repeat were accepted, --help would keep the command from running.
      const ran = await rrmq([...path, `${option.long}`, first, `${option.long}=${second}`, '-h']);
      const err = expect.stringContaining(`Option '${option.flags}' was repeated`);
      expect({ name, ...ran }).toEqual({ name, code: 2, out: '', err });
    }
  });

  it('keeps every value of an option that its help calls repeatable', () => {
    const repeatable = valueOptions.filter(({ option }) => option instanceof RepeatableOption);
    const described = valueOptions.filter(({ option }) =>
      option.description.includes('repeatable'),
    );
    expect(described.map(({ name }) => name)).toEqual(repeatable.map(({ name }) => name));
    for (const { option, name } of repeatable) {
      const collect = (texts: readonly string[]): unknown =>
        texts.reduce<unknown>(
          (before, text) => option.parseArg?.(text, before),
          option.defaultValue,
        );
      const texts = samplesFor(option).slice(0, 2);
      for (const text of texts)
        expect({ name, all: collect(texts) }).not.toEqual({ name, all: collect([text]) });
    }
  });

  it('rejects an extra argument', async () => {
    for (const { path, command } of places) {
      if (command.registeredArguments.some(({ variadic }) => variadic)) continue;
      const values = command.registeredArguments.map((each) => samplesFor(each)[0] ?? '');
      const required = command.options.filter(({ mandatory }) => mandatory);
      const flags = required.map(({ long }) => `${long}=1`);
      const ran = await rrmq([...path, ...flags, ...values, 'extra'], { url: real.url });
      const err = expect.stringMatching(/^error: (Too many arguments|Unknown command)/);
      expect({ path, ...ran }).toEqual({ path, code: 2, out: '', err });
    }
  });

  it('shows its own page for `rrmq help`', async () => {
    for (const { path } of places.filter((each) => each.path.length > 1))
      expect((await rrmq(['help', ...path])).out).toContain(`Usage: rrmq ${path.join(' ')}`);
  });
});

const folder = mkdtempSync(join(tmpdir(), 'rrmq-options-'));
let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  await real.client.topics.create('t');
  await real.client.topic('t').publish('first');
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const run = (line: string, stdin = '') => real.run(line.split(' '), { stdin: [stdin] });

describe('input that cannot take effect', () => {
  const step = '"name":"a","topic":"t"';

  it.each([
    ['-o json topic ls -o jsonl', '', 2, "Option '-o, --output <format>' was repeated"],
    ['cancel t --key a --key b --yes', '', 2, "Option '--key <key>' was repeated"],
    ['cancel t --yes --key --dry-run', '', 2, "Option '--key' needs a value before --dry-run."],
    ['publish t x -a k=1 -a k=2', '', 2, '"k" is already set to "1"'],
    ['topic set t --tag k=1 --tag k=2', '', 2, '"k" is already set to "1"'],
    ['topic set t --tag k=1 --remove-tag k', '', 2, 'both --tag and --remove-tag'],
    ['publish t - -f body', 'x', 2, 'cannot be combined with --file'],
    ['change t 1-1 - -f body', 'x', 2, 'cannot be combined with --file'],
    ['schedule put s t - -f body --every 1h', 'x', 2, 'cannot be combined with --file'],
    ['publish t -f a -f b --dedup-id x', '', 2, 'only be used with a single job'],
    ['forward t url --reject-status none --reject-status 400', '', 2, '"none" cannot be combined'],
    ['publish t --messages', '{"body":1,"body":2}', 1, 'has the field "body" twice'],
    [
      'publish t --messages',
      '{"body":1,"attributes":{"a":"1","a":"2"}}',
      1,
      '"attributes.a" twice',
    ],
    [
      'flow publish',
      `[{${step},"body":1,"body":2}]`,
      2,
      'Step 1 in standard input is invalid: body appears twice',
    ],
    [
      'flow publish',
      `{"messages":[],"messages":[{${step},"body":1}]}`,
      2,
      'messages appears twice',
    ],
    [
      `ack t --publish - ${'A'.repeat(TOKEN_LENGTH)}`,
      '{"messages":[],"result":1}',
      2,
      'it has the unknown field "result"',
    ],
  ])('is rejected: %s %s', async (line, stdin, code, text) => {
    expect(await run(line, stdin)).toMatchObject({ code, err: expect.stringContaining(text) });
    expect(await real.bodies('t')).toEqual(['first']);
  });

  it.each([
    ['status --interval 1s', '--interval has no effect without --watch.'],
    ['cluster status --interval 1s', '--interval has no effect without --watch.'],
    ['peek t --force', '--force has no effect without --export.'],
    ['dead ls t --force', '--force has no effect without --export.'],
    ['peek t --id 1-1 --state dead', '--state has no effect with --id.'],
    ['peek t --id 1-1 -n 5', '--number has no effect with --id.'],
    ['top --interval 1ms -o json', '--output has no effect on `rrmq top`.'],
    ['export --schema --timeout 1s', '--timeout has no effect, because `rrmq export` does not'],
  ])('causes a warning if it is harmless: %s', async (line, text) => {
    expect(await run(line)).toMatchObject({
      code: 0,
      err: expect.stringContaining(`warning: ${text}`),
    });
  });

  it('does not include a repeated value', async () => {
    const ran = await run('peek t -n 1 --number=1 -o jsonl -o jsonl');
    expect(ran).toMatchObject({ code: 0, err: '' });
  });

  it('is not echoed if it may contain a password', async () => {
    const { err } = await real.run([
      'status',
      '--url',
      real.url,
      '--url',
      real.url.replace('//', '//a:secret@'),
    ]);
    expect(err).toContain('Pass it once, with the values separated by commas.');
    expect(err).not.toContain('secret');
  });
});

describe('rrmq publish with several files', () => {
  it.each([
    ['whole', [], ['a\nb', 'c\n']],
    ['lines', ['--lines'], ['a', 'b', 'c']],
    ['rest', ['--lines', '--skip', '2'], ['c']],
  ])('publishes them in order: %s', async (topic, flags, bodies) => {
    await real.client.topics.create(topic);
    const files = ['-f', file('one', 'a\nb'), '-f', file('two', 'c\n')];
    expect(await real.run(['publish', topic, ...files, ...flags])).toMatchObject({
      code: 0,
      err: '',
    });
    expect(await real.bodies(topic)).toEqual(bodies);
  });

  it('publishes nothing if a file is missing, and can resume after an empty one', async () => {
    await real.client.topics.create('partial');
    const publish = (second: string) =>
      real.run(['publish', 'partial', '-f', file('one', 'a'), '-f', second]);
    expect(await publish(join(folder, 'missing'))).toMatchObject({ code: 2 });
    expect(await real.bodies('partial')).toEqual([]);
    expect(await publish(file('empty', ''))).toMatchObject({
      code: 1,
      err: expect.stringContaining('Add --skip 1'),
    });
  });
});
