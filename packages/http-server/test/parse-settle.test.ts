import { describe, expect, it } from '@jest/globals';
import { bufferOf } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { JsonBytes, parseJson } from '../src/json/parse-json.ts';
import { parseSettle, settleShapes } from '../src/json/parse-settle.ts';

const parse = (text: string, name = 'settle') =>
  parseSettle(Buffer.from(text), settleShapes[name] ?? new Map());

/** Serializes a parsed request, with each kept value converted by `show`. */
const textOf = (parsed: unknown, show: (source: string) => unknown): string =>
  JSON.stringify(parsed, (_, value: unknown) =>
    value instanceof JsonBytes ? show(bufferOf(value).toString()) : value,
  );

describe('parseSettle', () => {
  it.each([
    ['ack', '{"result": 1e999 ,"publish":[{"body":[ 2 ]}]}', ['1e999', '[ 2 ]']],
    ['ack', String.raw`{"\u0072esult":null}`, ['null']],
    ['progress', '{"progress":[{"progress":1}]}', ['[{"progress":1}]']],
    ['settle', '{"progress":[{"progress":1.0}],"ack":["t",{"result":{}}]}', ['1.0', '{}']],
    ['receive', '{"settle":{"ack":[{"result":"a"}],"nack":[{"reason":"result"}]}}', ['"a"']],
  ])('keeps the source text in the %s request %s', (name, text, expected) => {
    const kept: string[] = [];
    textOf(parse(text, name), (source) => kept.push(source));
    expect(kept).toEqual(expected);
  });

  it('agrees with JSON.parse on valid and damaged requests', () => {
    const name = fc.constantFrom('ack', 'progress', 'result', 'publish', 'body', 'token');
    const { value } = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 6 },
        fc.jsonValue({ maxDepth: 1 }),
        fc.array(tie('value'), { maxLength: 2 }),
        { weight: 3, arbitrary: fc.dictionary(name, tie('value'), { maxKeys: 3 }) },
      ),
    }));
    const damage = fc.constantFrom('', '', ' ', ',', '}', ']', '"');
    fc.assert(
      fc.property(value, damage, fc.nat(), (request, inserted, at) => {
        const valid = JSON.stringify(request);
        const text = valid.slice(0, at % valid.length) + inserted + valid.slice(at % valid.length);
        expect(textOf(parse(text), JSON.parse)).toBe(JSON.stringify(parseJson(Buffer.from(text))));
      }),
      { numRuns: 2000, seed: 42 },
    );
  });

  it('limits the number of values, except inside kept values', () => {
    const many = `[${'{},'.repeat(100_000)}{}]`;
    expect(parse(`{"ack":${many}}`).kind).toBe('over-limit');
    expect(parse(`{"ack":[{"publish":[{"body":${many}}]}]}`).kind).toBe('json');
  });
});
