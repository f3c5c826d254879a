import { describe, expect, it, test } from '@jest/globals';
import { bufferOf } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import {
  JsonBytes,
  LARGE_BYTES,
  findEnds,
  isJson,
  parseJson,
  parsePublish,
} from '../src/json/parse-json.ts';
import { JSON_DEPTH_MAX } from '../src/json/value-end.ts';

/** Returns whether `JSON.parse` accepts a text. */
function isJsonText(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Generates JSON with random whitespace, and sometimes changes, drops or doubles one character. */
const almostJson = fc
  .record({
    value: fc.jsonValue({ maxDepth: 4 }),
    indent: fc.constantFrom('', ' ', '\t', '\n\r'),
    at: fc.nat(),
    change: fc.option(
      fc.constantFrom('', '"', '\\', '\\u00e9', '{', '}', '[', ']', ',', ':', '0', '-', '.', 'e1'),
    ),
    keep: fc.nat(1),
  })
  .map(({ value, indent, at, change, keep }) => {
    const text = JSON.stringify(value, null, indent);
    if (change === null) return text;
    const place = at % (text.length + 1);
    return text.slice(0, place) + change + text.slice(place + keep);
  });

describe('JSON validation', () => {
  test('agrees with JSON.parse', () => {
    fc.assert(
      fc.property(almostJson, (text) => {
        expect([text, isJson(Buffer.from(text))]).toEqual([text, isJsonText(text)]);
      }),
      { numRuns: 3000 },
    );
  });

  test.each([
    '',
    ' ',
    'nul',
    'nulls',
    'tru',
    'True',
    '01',
    '-',
    '-01',
    '1.',
    '.5',
    '1e',
    '1e+',
    '+1',
    '0x1',
    '"\t"',
    '"\\x"',
    '"\\u12g4"',
    '"\\u123"',
    '"',
    "'a'",
    '[1,]',
    '[,1]',
    '{"a":1,}',
    '{a:1}',
    '{"a"}',
    '{"a":}',
    '{"a":1 "b":2}',
    '[1 2]',
    '[}',
    '{]',
    '[[]',
    '{}}',
    '1 2',
    '\ufeff1',
    '-0',
    '1e400',
    '1.5E-3',
    '"\\u0000\\ud800"',
    '\t[ 1 , { "a" : [ ] } ]\n',
    '"\u2028"',
  ])('agrees with JSON.parse on %j', (text) => {
    expect(isJson(Buffer.from(text))).toBe(isJsonText(text));
  });

  it('rejects invalid UTF-8', () => {
    expect(isJson(Buffer.from([0x22, 0xff, 0x22]))).toBe(false);
  });

  it('accepts nesting up to the depth limit and rejects more', () => {
    const nested = (depth: number) => Buffer.from('['.repeat(depth) + ']'.repeat(depth));
    expect([isJson(nested(JSON_DEPTH_MAX)), isJson(nested(JSON_DEPTH_MAX + 1))]).toEqual([
      true,
      false,
    ]);
  });
});

/** Returns the parsed value with each body replaced by its raw text. */
function withTexts(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (_, part: unknown) =>
      part instanceof JsonBytes ? { text: bufferOf(part).toString() } : part,
    ),
  );
}

const message = fc.record(
  {
    body: fc.jsonValue({ maxDepth: 3 }),
    key: fc.string(),
    priority: fc.integer(),
    attributes: fc.dictionary(fc.constantFrom('body', 'messages', '__proto__', 'a'), fc.string()),
    messages: fc.oneof(fc.string(), fc.array(fc.jsonValue({ maxDepth: 2 }))),
  },
  { requiredKeys: [] },
);

describe('A publish', () => {
  it('is parsed like any JSON, except that its bodies stay as sent', () => {
    fc.assert(
      fc.property(
        fc.oneof(message, fc.record({ messages: fc.array(message) })),
        fc.constantFrom('', ' '),
        (body, indent) => {
          const text = JSON.stringify(body, null, indent);
          const parsed = parsePublish(Buffer.from(text));
          const read = (part: unknown): unknown =>
            part instanceof JsonBytes ? JSON.parse(bufferOf(part).toString()) : part;
          const unpacked: unknown =
            parsed.kind === 'json'
              ? JSON.parse(JSON.stringify(parsed.value, (_, part: unknown) => read(part)))
              : parsed.kind;
          expect(unpacked).toEqual(JSON.parse(text));
        },
      ),
      { numRuns: 1000 },
    );
  });

  it.each([
    ['{"body":1e400}', { body: { text: '1e400' } }],
    ['{ "body" : [ 1.10 , -0 ] , "key":"k"}', { body: { text: '[ 1.10 , -0 ]' }, key: 'k' }],
    ['{"\\u0062ody":5}', { body: { text: '5' } }],
    ['{"body": "é"}', { body: { text: '"é"' } }],
    ['{"body":{"a":1,"a":2}}', { body: { text: '{"a":1,"a":2}' } }],
    [
      '{"messages":[{"body":3},{"body":1,"key":"é"}]}',
      {
        messages: [{ body: { text: '3' } }, { body: { text: '1' }, key: 'é' }],
      },
    ],
    [
      '{"messages":[[{"body":5}],6],"body":2}',
      {
        messages: [[{ body: 5 }], 6],
        body: { text: '2' },
      },
    ],
    ['[{"body":1}]', [{ body: 1 }]],
    ['{"attributes":{"body":0}}', { attributes: { body: 0 } }],
  ])('%s keeps its bodies byte for byte', (text, expected) => {
    const parsed = parsePublish(Buffer.from(text));
    expect(parsed.kind === 'json' && withTexts(parsed.value)).toEqual(expected);
  });

  it.each(['{"body":01}', '{"body":}', '{"body":1', '{"body":1}}', '{"messages":[{"body":1},]}'])(
    '%s is not JSON',
    (text) => {
      expect(parsePublish(Buffer.from(text))).toEqual({ kind: 'malformed' });
    },
  );

  it.each([
    ['messages', `{"messages":[${'{},'.repeat(1000)}{}]}`],
    ['fields', `{${Array.from({ length: 101 }, (_, at) => `"f${at}":1`).join(',')}}`],
    ['values', `{"attributes":[${'0,'.repeat(100_000)}0]}`],
    ['depth', `{"body":${'['.repeat(513)}${']'.repeat(513)}}`],
  ])('is rejected with an explanation when it exceeds a limit: %s', (_, text) => {
    expect(parsePublish(Buffer.from(text))).toMatchObject({ kind: 'over-limit' });
  });

  it('may have a body of any number of values', () => {
    const text = `{"body":[${'0,'.repeat(200_000)}0]}`;
    expect(parsePublish(Buffer.from(text))).toMatchObject({ kind: 'json' });
  });
});

describe('Any other body', () => {
  it('is rejected when it has too many values', () => {
    expect(parseJson(Buffer.from(`[${'0,'.repeat(100_000)}0]`))).toMatchObject({
      kind: 'over-limit',
    });
    expect(parseJson(Buffer.from(`[${'0,'.repeat(50_000)}0]`))).toMatchObject({ kind: 'json' });
  });
});

describe('A large publish', () => {
  const large = { rows: Array.from({ length: 30_000 }, (_, id) => ({ id, text: 'a "b" \\ é' })) };
  const messages = [{ body: large }, { body: 1, attributes: { a: 'b' } }, { body: large }];

  it.each([
    ['several', JSON.stringify({ messages })],
    [
      'long strings',
      JSON.stringify({
        body: JSON.stringify(large),
        bodyBase64: 'A'.repeat(LARGE_BYTES),
        key: 'k',
      }),
    ],
    ['one, with white space', JSON.stringify({ key: 'k', body: large }, null, 1)],
  ])('is parsed the same way after a scan in slices: %s', async (_, text) => {
    const bytes = Buffer.from(text);
    expect(bytes.length).toBeGreaterThan(LARGE_BYTES);
    let turns = 0;
    const turn = (): void => {
      turns += 1;
      others = setImmediate(turn);
    };
    let others = setImmediate(turn);
    const ends = await findEnds(bytes);
    clearImmediate(others);
    expect(turns).toBeGreaterThan(1);
    if ('kind' in ends) throw new Error(ends.kind);
    expect(ends.size).toBeGreaterThan(0);
    expect(parsePublish(bytes, ends)).toEqual(parsePublish(bytes));
  });

  it('is rejected for the same reasons as a small one', async () => {
    const text = JSON.stringify({ body: large });
    expect(await findEnds(Buffer.from(text.slice(0, -2)))).toEqual({ kind: 'malformed' });
    const deep = `{"body":${'['.repeat(600)}${']'.repeat(600)}}`;
    expect(await findEnds(Buffer.from(deep))).toMatchObject({ kind: 'over-limit' });
    const values = Buffer.from(`{"body":1,"attributes":[${'0,'.repeat(100_000)}0]}`);
    const ends = await findEnds(values);
    expect('kind' in ends || parsePublish(values, ends)).toMatchObject({ kind: 'over-limit' });
  });
});
