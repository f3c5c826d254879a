import { describe, expect, it } from '@jest/globals';
import { parseExact, stringifyExact } from '../src/common/exact-json.ts';
import { encodeBodies } from '../src/messages/message-codec.ts';
import { encodeJson, encodeWithIntegers } from '../src/transport/body-json.ts';

describe('parseExact', () => {
  it.each<[string, unknown]>([
    ['1234567890123456789', 1234567890123456789n],
    ['9007199254740993', 9007199254740993n],
    ['[-9223372036854775808,\n18446744073709551615]', [-(2n ** 63n), 2n ** 64n - 1n]],
    ['1000000000000000000000', 10n ** 21n],
    [
      '{"a\\\\":{"b\\"":[1,"2",9007199254740993]}}',
      { 'a\\': { 'b"': [1, '2', 9007199254740993n] } },
    ],
    ['[" 9007199254740993",9007199254740993]', [' 9007199254740993', 9007199254740993n]],
    ['{"a":"x","a":9007199254740993}', { a: 9007199254740993n }],
  ])('keeps the digits of %s at every offset', (json, expected) => {
    for (let offset = 0; offset <= 16; offset++)
      for (const prefix of [' '.repeat(offset), `${'1'.repeat(offset + 1)},`])
        expect((parseExact(`[${prefix}${json}]`) as unknown[]).at(-1)).toEqual(expected);
  });

  it.each([
    '[9007199254740992,1799137000123000000,100000000000000000000]',
    '[0.12345678901234567891,12345678901234567891.5,12345678901234567891e2,1e-12345678901234567891]',
    '[1E+00000000000000000002,1e00000000000000000002]',
    '{"1234567890123456789":"1234567890123456789","a":"\\":1234567890123456789,"}',
  ])('agrees with JSON.parse on %s', (json) => {
    expect(parseExact(json)).toEqual(JSON.parse(json));
  });

  it('keeps __proto__ as an ordinary property', () => {
    const json = '{"__proto__":{"id":1234567890123456789}}';
    expect(stringifyExact(parseExact(json))).toBe(json);
  });
});

describe('a value with a bigint', () => {
  const id = 2n ** 63n;
  class Row {
    readonly id = id;
  }
  class Secret {
    readonly #text = 'a';
    read(): string {
      return this.#text;
    }
  }
  class Pair extends Array {
    toJSON(): string {
      return 'pair';
    }
  }

  it.each<[string, unknown, string]>([
    ['alone', -id, `-${id}`],
    ['in a class', [new Row(), 1n], `[{"id":${id}},1]`],
    [
      'in frozen parts',
      Object.freeze({ a: 1, b: Object.freeze([{ id }, '7']), c: undefined, d: new Date(0) }),
      `{"a":1,"b":[{"id":${id}},"7"],"d":"1970-01-01T00:00:00.000Z"}`,
    ],
    ['under "__proto__"', parseExact(`{"__proto__":${id + 1n}}`), `{"__proto__":${id + 1n}}`],
    ['without a prototype', Object.assign(Object.create(null), { id }), `{"id":${id}}`],
  ])('needs no replacer %s', (_, value, json) => {
    expect(encodeWithIntegers(value)).toBe(json);
    expect(encodeBodies([{ body: 1 }, { body: value }])).toBe(`{"body":1},{"body":${json}}`);
    expect(stringifyExact(value)).toBe(json);
  });

  it.each<[string, unknown, string]>([
    ['undefined in an array', [id, undefined], `[${id},null]`],
    ['a toJSON method', { id, toJSON: () => [id] }, `[${id}]`],
    ['an array with a toJSON method', Pair.of(id), '"pair"'],
    [
      'a bigint that only a toJSON method returns',
      [id, Object.assign([1], { toJSON: () => id })],
      `[${id},${id}]`,
    ],
  ])('keeps the form of %s', (_, value, json) => {
    expect(encodeJson('body', value)).toBe(json);
  });

  const circular: Record<string, unknown> = { id };
  Object.assign(circular, { left: circular, right: circular });

  it.each<[string, unknown]>([
    ['body.b is NaN', { id, b: NaN }],
    ['body[1].b is a Map', [id, { b: new Map() }]],
    ['body.b is an instance of Secret', { id, b: new Secret() }],
    ['circular', circular],
    [
      'Cannot serialize to JSON: The row is closed',
      {
        id,
        get b(): never {
          throw new Error('The row is closed.');
        },
      },
    ],
  ])('is still refused with "%s"', (text, value) => {
    expect(() => encodeJson('body', value)).toThrow(text);
    expect(encodeBodies([{ body: value }])).toBeUndefined();
  });
});

it('a toJSON method of BigInt applies to the values of the application, but not to those that the SDK copies', () => {
  const value = { id: -1234567890123456789n };
  expect(encodeJson('body', value)).toBe('{"id":-1234567890123456789}');
  Reflect.set(BigInt.prototype, 'toJSON', () => 'custom');
  try {
    expect(encodeJson('body', value)).toBe('{"id":"custom"}');
    expect(stringifyExact(value)).toBe('{"id":-1234567890123456789}');
  } finally {
    Reflect.deleteProperty(BigInt.prototype, 'toJSON');
  }
});
