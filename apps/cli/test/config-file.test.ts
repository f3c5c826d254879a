import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { ConfigFile } from '../src/commands/config/config-file.ts';
import { yamlOf } from '../src/commands/config/export.ts';
import { FILE_BYTES_MAX } from '../src/commands/config/resources.ts';
import { SourceFile } from '../src/commands/config/source-file.ts';
import { rrmq } from './support/shell.ts';

/** Returns the canonical fields of each resource in a file. */
function read(text: string): Record<string, unknown> {
  const { resources } = new ConfigFile(new SourceFile('f', text));
  return Object.fromEntries(Array.from(resources, ([label, { fields }]) => [label, fields]));
}

const topic = (lines: string): string => `topics:\n  a:\n    ${lines}\n`;
const message = (lines: string): string =>
  `topics:\nschedules:\n  s:\n    topic: a\n    everyMs: 1000\n    message:\n      ${lines}\n`;

const bomb = Array.from({ length: 12 }, (_, level) => {
  const items = Array.from({ length: 9 }, () => (level === 0 ? 'x' : `*a${level - 1}`));
  return `a${level}: &a${level} [${items.join(', ')}]`;
}).join('\n');

describe('an invalid configuration file', () => {
  it.each([
    ['', '1:1: The file is empty.'],
    ['# nothing\n---\n', '1:1: The file is empty.'],
    ['{}', '1:1: The file must have the key "topics".'],
    ['- a', '1:1: The file must be an object.'],
    ['topic:\n  a: {}', '1:1: Unknown key "topic". Did you mean "topics"?'],
    [topic('leasMs: 1000'), '3:5: Unknown key "leasMs". Did you mean "leaseMs"?'],
    [topic('ttl: 1000'), '3:5: Unknown key "ttl". Did you mean "ttlMs"?'],
    [topic('maxInFlight: 1'), '3:5: Unknown key "maxInFlight". It belongs under "limits".'],
    [topic('paused: true'), '3:5: Unknown key "paused". Pauses are not configuration.'],
    [topic('__proto__: {}'), '3:5: Unknown key "__proto__". The valid keys here are'],
    [topic('keys: {exceptions: {k: {rat: 1}}}'), '3:29: Unknown key "rat". Did you mean "rate"?'],
    [topic('leaseMs: 5'), '3:5: leaseMs must be an integer from 1000 to 43200000.'],
    [topic('leaseMs: 30s'), '3:5: "leaseMs" must be an integer number of milliseconds.'],
    [topic('leaseMs: 01750'), '3:14: The value 01750 is ambiguous.'],
    [topic('limits: {maxMessages: 100.000}'), '3:14: The value 100.000 is ambiguous.'],
    [topic('maxFailures:'), '3:5: "maxFailures" has no value.'],
    [topic('lateAcks: no'), '3:5: "lateAcks" must be true or false.'],
    [topic('tags: {build: 1e3}'), '3:12: "build" must be a string. Put 1e3 in quotes.'],
    [topic('tags: {a: “b”}'), '3:15: The unquoted text "“b”" has a curly quote'],
    [topic('tags: {a: !!binary aGk=}'), '3:24: YAML tags are not supported.'],
    [topic('rate: {limit: 1}'), '3:5: "rate" must have the key "periodMs".'],
    [topic('retention: {}'), '3:5: retention must set completedMs, maxMessages or maxBytes.'],
    ['topics:\n  a:\n  "a":\n', '3:3: Duplicate key "a". It first appears on line 2.'],
    ['{"topics": {"1": {},\n"1": {}}}', '2:1: Duplicate key "1".'],
    [
      '{"topics": {\n// note\n"a": {}}}',
      "is not valid JSON, so nothing was changed: Expected property name or '}' in JSON at position 13",
    ],
    ['{"topics": {"a": {}', "Expected ',' or '}' after property value in JSON at position 19"],
    ['topics:\n\ta: {}', '2:1: The YAML is invalid: Tabs are not allowed as indentation.'],
    [topic('ttlMs:\u00a05\n    dedupMs: 5'), 'Replace the no-break space'],
    ['\n'.repeat(1_000_001), '1000001:1: The file has more than a million YAML tokens.'],
    ['topics:\n  "": {}', '2:3: The topic name is empty.'],
    ['topics:\n---\ntopics:\n', '3:1: A second YAML document starts here.'],
    ['topics: &t\n  a: *t', '2:6: The alias *t does not follow a complete anchor'],
    [bomb, '7:20: Aliases add more than 4 MiB to the file.'],
    [`topics: ${'['.repeat(200)}${']'.repeat(200)}`, 'nested more than 100 levels deep.'],
    ['topics:\nschedules:\n  s:\n    cron: * * * * *', 'such as a cron expression, in quotes.'],
    ['topics:\nschedules:\n  s:\n    cron: */5 * * * *', 'such as a cron expression, in quotes.'],
    [
      'topics:\nsubscriptions:\n- {source: a, topic: b}\n- {topic: b, source: a}',
      '4:3: Duplicate subscription from "a" to "b". It first appears on line 3.',
    ],
    [message('body: {country: no}'), '7:14: The value no is ambiguous in a job body.'],
    [message('body: [1e3]'), '7:14: The value 1e3 is ambiguous in a job body.'],
    [message('body: .inf'), '7:13: The value .inf is ambiguous.'],
    [message('body: #fff'), '7:7: The value is missing.'],
    [message('bodyText: hello'), '7:7: bodyText is not valid JSON.'],
    [message('contentType: text/plain'), '6:5: body is always application/json.'],
    [`${message('body: 1')}    cron: '@daily'`, '8:5: The schedule must have exactly one of cron'],
  ])('is rejected with its position (%#)', (text, expected) => {
    expect(() => read(text)).toThrow(expected);
  });

  it('is reported with all its errors, without contacting the cluster', async () => {
    const stdin = [topic('"\\e[2J": 1\n    ttl: 1')];
    const { code, err } = await rrmq(['apply', '-f', '-'], { stdin, url: 'not a URL' });
    expect(code).toBe(1);
    expect(err.split('\n')).toEqual([
      'error: The configuration has 2 errors, so nothing was changed.',
      expect.stringMatching(/^<stdin>:3:5: Unknown key "\\u001b\[2J"/),
      '<stdin>:4:5: Unknown key "ttl". Did you mean "ttlMs"?',
      'next: Correct the file, and run the command again.',
      '',
    ]);
  });

  it('is rejected if it is too large', async () => {
    const stdin = ['#'.repeat(FILE_BYTES_MAX + 1)];
    const { err } = await rrmq(['apply', '-f', '-'], { stdin, url: 'not a URL' });
    expect(err).toContain('Standard input is larger than 4 MiB.');
  });
});

describe('a valid configuration file', () => {
  it('has names that are read as they are written', () => {
    const names = ['no', '012', '1e3', '1.10', '2030-01-01', 'null', 'true', '__proto__'];
    const text = `%YAML 1.1\n---\ntopics:\n${names.map((name) => `  ${name}:\n`).join('')}`;
    expect(Object.keys(read(text))).toEqual(names.map((name) => `topic "${name}"`));
  });

  it('has words and dates that stay strings', () => {
    expect(read(topic('tags: {a: no, b: 2030-01-01, c: 12:30}'))).toEqual({
      'topic "a"': { tags: { a: 'no', b: '2030-01-01', c: '12:30' } },
    });
  });

  it('can share settings through anchors and merge keys', () => {
    const text = 'topics:\n  a: &a {ttlMs: 1, dedupMs: 2}\n  b: *a\n  c: {dedupMs: 3, <<: *a}';
    expect(Object.values(read(text))).toEqual([
      { ttlMs: 1, dedupMs: 2 },
      { ttlMs: 1, dedupMs: 2 },
      { ttlMs: 1, dedupMs: 3 },
    ]);
  });

  it('can have a schedule without a message', () => {
    const text = 'topics:\nschedules:\n  s: {topic: a, everyMs: 1000}';
    expect(read(text)).toEqual(read(message('body: null')));
  });

  it('keeps the digits and the key order of a body', () => {
    expect(read(message('body: {b: 12345678901234567890, 1: 1.10}'))).toMatchObject({
      'schedule "s"': { message: { bodyText: '{"b":12345678901234567890,"1":1.10}' } },
    });
  });
});

describe('exported YAML', () => {
  it('preserves any text as a name, a value and a body (seed 1)', () => {
    const pieces = [
      ...' \t\n\r\0\u001b\u007f\u0085\u00a0\u2028\u202e\ufeff"\'\\#:-?*&!|>%@`,[{~=_.“é😀'.split(
        /(?:)/u,
      ),
      ...'\n <<  no y null 0 12 e3 0x1 --- ... // 2030-01-01 __proto__ text'.split(' '),
    ];
    let state = 1;
    const random = (below: number): number => (state = (state * 48_271) % 2_147_483_647) % below;
    for (let round = 0; round < 300; round++) {
      const parts = Array.from({ length: 1 + random(4) }, () => pieces[random(pieces.length)]);
      const text = parts.join('') || 'x';
      const tags = Object.fromEntries([[text, text]]);
      const schedule = { topic: text, everyMs: 1000, message: { body: [text, tags] } };
      const yaml = yamlOf({ topics: { [text]: { tags } }, schedules: { s: schedule } });
      expect(yaml).not.toMatch(/[^\P{Cc}\n]|\u202e/u);
      expect(read(yaml)).toEqual({
        [`topic ${JSON.stringify(text)}`]: { tags },
        'schedule "s"': schedule,
      });
    }
  });
});

it('deploy/config.schema.json is the output of `rrmq export --schema`', async () => {
  const file = readFileSync(new URL('../../../deploy/config.schema.json', import.meta.url), 'utf8');
  const { out } = await rrmq(['export', '--schema']);
  expect(JSON.parse(file)).toEqual(JSON.parse(out));
});
