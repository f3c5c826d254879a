import { expect, it } from '@jest/globals';
import {
  compactJson,
  exportedBodyFields,
  jsonMembers,
  propertySource,
} from '../src/text/json-source.ts';

it.each([
  ['{"body":9007199254740993}', '9007199254740993'],
  ['{"body": {"2":1.0,\r\n"1":[1e3,{}]} ,"key":"a"}', ' {"2":1.0,\r\n"1":[1e3,{}]} '],
  ['{"attributes":{"body":"no"},"key":"body","body":null}', 'null'],
  [String.raw`{"key":"\"body\":1,\\","body":"},\""}`, String.raw`"},\""`],
  [String.raw` { "body":1, "b\u006fdy" :2}`, '2'],
  ['{"bodyBase64":"","list":["body",{"body":1}]}', undefined],
])('finds the source text of the body in %j', (json, text) => {
  expect(propertySource(json, 'body')).toBe(text);
});

it.each([
  ['{"2":1.0,"1":[],"2":"]"}', ['2=1.0', '1=[]', '2="]"']],
  ['[-0,{"a":[1,2]}, 1E3]', ['0=-0', '1={"a":[1,2]}', '2= 1E3']],
  ['[ ]', []],
  ['{}', []],
  ['"[1,2]"', []],
])('lists the members of %s in source order', (json, members) => {
  expect(jsonMembers(json).map(({ name, source }) => `${name}=${source}`)).toEqual(members);
});

it('reads a string with millions of escapes', () => {
  const body = `"${'\\"'.repeat(3_000_000)}"`;
  expect(propertySource(`{"body":${body}}`, 'body')).toHaveLength(body.length);
});

it('removes whitespace only outside strings', () => {
  expect(compactJson(' { "a b" :\r\n\t[ 1.0 , "\\" \\\\" ] }\n')).toBe('{"a b":[1.0,"\\" \\\\"]}');
});

it.each([
  ['{"a": 1.0}', '"body":{"a": 1.0}'],
  ['{\r\n  "a": 1.0\r\n}\n', String.raw`"body":{"a": 1.0},"bodyText":"{\r\n  \"a\": 1.0\r\n}\n"`],
  [' 1', '"body":1,"bodyText":" 1"'],
])('exports the body %j on one line without losing bytes', (body, fields) => {
  expect(exportedBodyFields(body)).toBe(fields);
});
