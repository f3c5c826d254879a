import { expect, it, test } from '@jest/globals';
import { encodeLengthLine, listsBytesCoding, splitPayload } from '@rrmq/contract/internal';

it('Bodies are split from the JSON regardless of their content', () => {
  const json = Buffer.from('{"messages":[{"bodyBytes":3}]}');
  const bodies = Buffer.from([0x0a, 0xff, 0]);
  const coded = Buffer.concat([encodeLengthLine(json.length), json, bodies]);
  expect(splitPayload(coded)).toEqual({ json, bodies });
});

it.each(['', '\n', '2', '2\n{', '-1\n', '+2\n{}', '0x2\n{}', ' 2\n{}', '1234567890\n{}', '{}\n'])(
  '%j is not a valid payload',
  (text) => {
    expect(splitPayload(Buffer.from(text))).toBeUndefined();
  },
);

test.each([
  ['rrmq-bytes', true],
  ['gzip, RRMQ-Bytes', true],
  ['rrmq-bytes;q=0.5, gzip', true],
  ['rrmq-bytes; q=0', false],
  ['rrmq-bytes;q=0.0, gzip', false],
  ['x-rrmq-bytes', false],
  ['rrmq-bytes-2', false],
  ['*', false],
  ['', false],
  [undefined, false],
])('Accept-Encoding: %s lists the coding: %s', (header, isAsked) => {
  expect(listsBytesCoding(header)).toBe(isAsked);
});
