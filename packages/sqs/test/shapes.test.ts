import { XmlNode } from '@aws-sdk/xml-builder';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { AwsError, sqsErrors } from '../src/errors.ts';
import { parseForm } from '../src/protocol/form.ts';
import {
  blob,
  boolean,
  integer,
  list,
  map,
  required,
  string,
  structure,
} from '../src/protocol/shapes.ts';
import { elements } from './support/test-node.ts';

const seed = Number(process.env['RRMQ_FUZZ_SEED'] ?? 1);
const numRuns = Number(process.env['RRMQ_FUZZ_RUNS'] ?? 1000);

const typed = structure({ DataType: required(string), BinaryValue: blob });
const fields = {
  Text: string,
  Count: integer,
  Flag: boolean,
  Names: list(string, 'Name'),
  Members: list(structure({ Id: required(string) })),
  Typed: map(typed, { flatName: 'Attribute', key: 'Name', value: 'Value' }),
  Entries: map(string),
};
const shape = structure(fields);

type Sample = ReturnType<typeof shape.fromJson>;

const fromForm = (body: string | Buffer): Sample =>
  shape.fromForm(parseForm('', Buffer.from(body)), 'Request', sqsErrors);

function toXml(value: Sample): string {
  const root = new XmlNode('Root');
  shape.toXml(value, 'Result', root);
  return root.toString().replaceAll(/<\/?(?:Root|Result)>/g, '');
}

const sample: Sample = {
  Text: 'a b+c',
  Count: -3,
  Flag: true,
  Names: ['x', 'y'],
  Members: [{ Id: 'm' }],
  Typed: new Map([['t', { DataType: 'Binary', BinaryValue: Buffer.from([0xfb, 0xff]) }]]),
  Entries: new Map([['__proto__', 'v']]),
};

describe('one shape', () => {
  it('decodes the lists and maps of SQS and SNS from a form', () => {
    const form = [
      'Text=a+b%2Bc&Count=-3&Flag=true&Name.10=y&Name.9=x&Members.member.1.Id=m',
      'Attribute.1.Name=t&Attribute.1.Value.DataType=Binary&Attribute.1.Value.BinaryValue=%2B%2F8%3D',
      'Entries.entry.1.key=__proto__&Entries.entry.1.value=v',
    ];
    expect(fromForm(form.join('&'))).toEqual(sample);
  });

  it('encodes and decodes JSON', () => {
    const text =
      '{"Text":"a b+c","Count":-3,"Flag":true,"Names":["x","y"],"Members":[{"Id":"m"}],' +
      '"Typed":{"t":{"DataType":"Binary","BinaryValue":"+/8="}},"Entries":{"__proto__":"v"}}';
    expect(shape.toJson(sample)).toBe(text);
    expect(shape.fromJson(JSON.parse(text), 'Request', sqsErrors)).toEqual(sample);
  });

  it('encodes XML', () => {
    expect(toXml(sample)).toBe(
      '<Text>a b+c</Text><Count>-3</Count><Flag>true</Flag><Name>x</Name><Name>y</Name>' +
        '<Members><member><Id>m</Id></member></Members>' +
        '<Attribute><Name>t</Name><Value><DataType>Binary</DataType><BinaryValue>+/8=</BinaryValue></Value></Attribute>' +
        '<Entries><entry><key>__proto__</key><value>v</value></entry></Entries>',
    );
  });

  it('omits empty lists and maps from JSON, unless they are required', () => {
    expect(shape.toJson({ Names: [], Entries: new Map() })).toBe('{}');
    expect(structure({ Failed: required(list(string)) }).toJson({ Failed: [] })).toBe(
      '{"Failed":[]}',
    );
  });

  it('escapes the characters that an XML parser would change', () => {
    const Text = ' \r\n\t&quot; ]]> \u0085\u2028 😀 ';
    expect(toXml({ Text })).toBe(
      '<Text> &#x0D;&#x0A;\t&amp;quot; ]]&gt; &#x85;&#x2028; 😀 </Text>',
    );
    expect(elements(toXml({ Text }), 'Text')).toEqual([Text]);
  });

  it.each<[string, Sample]>([
    ['Name=x', { Names: ['x'] }],
    ['Names=&Members=&Entries=', { Names: [], Members: [], Entries: new Map() }],
    ['Attribute.Name=t&Attribute.Value.DataType=d', { Typed: new Map([['t', { DataType: 'd' }]]) }],
    ['Name.999999999=y&Name.0=x', { Names: ['x', 'y'] }],
  ])('accepts %s', (form, value) => {
    expect(fromForm(form)).toEqual(value);
  });

  it.each([
    ['Count=1.5', 'must be an integer'],
    ['Flag=yes', 'must be true or false'],
    ['Name.4294967296=x', 'invalid index'],
    ['Name.-1=x', 'invalid index'],
    ['Name.__proto__=x', 'invalid index'],
    ['Attribute.1.Name=t', 'must contain the parameter Value'],
    ['Attribute.1.Name=t&Attribute.1.Value.DataType=d&Attribute.1.Value.BinaryValue=*', 'base64'],
  ])('rejects %s', (form, message) => {
    expect(() => fromForm(form)).toThrow(message);
  });
});

describe(`the form parser (RRMQ_FUZZ_SEED=${seed})`, () => {
  const start = fc.constantFrom(
    ...Object.keys(fields),
    'Name',
    'Attribute',
    'Attribute.1',
    'Members.member',
    'Entries.entry',
    '__proto__',
  );
  const part = fc.oneof(
    fc.constantFrom('1', '2', '0', '-1', '1e9', '999999999', '4294967295', '9'.repeat(400), ''),
    fc.constantFrom('Name', 'Value', 'DataType', 'BinaryValue', 'Id', 'key', 'value'),
    fc.constantFrom('__proto__', 'constructor', 'prototype', 'length', 'a.'.repeat(20), '%2E', '%'),
  );
  const value = fc.oneof(
    { weight: 9, arbitrary: fc.stringMatching(/^[\w+=.]{0,6}$/) },
    { weight: 1, arbitrary: fc.constantFrom('%', '%zz', '%C0%AF', '%ED%A0%80', '%00', '\xff') },
  );
  const pair = fc
    .tuple(start, fc.array(part, { maxLength: 3 }), value)
    .map(([first, parts, text]) => `${[first, ...parts].join('.')}=${text}`);
  const hostile = fc.oneof(
    {
      weight: 9,
      arbitrary: fc
        .array(pair, { maxLength: 4 })
        .map((pairs) => Buffer.from(pairs.join('&'), 'latin1')),
    },
    { weight: 1, arbitrary: fc.uint8Array().map((bytes) => Buffer.from(bytes)) },
  );

  it('returns a value no larger than its input or a client error, and changes no prototype', () => {
    const before = Object.getOwnPropertyNames(Object.prototype);
    const outcomes = new Set<string>();
    const property = fc.property(hostile, (body) => {
      try {
        const isBounded = shape.toJson(fromForm(body)).length <= 6 * body.length + 2;
        outcomes.add('accepted');
        return isBounded;
      } catch (error) {
        if (!(error instanceof AwsError)) throw error;
        outcomes.add(error.code);
        return error.status === 400;
      }
    });
    fc.assert(property, { seed, numRuns });
    expect(Object.getOwnPropertyNames(Object.prototype)).toEqual(before);
    expect([...outcomes]).toEqual(
      expect.arrayContaining(['accepted', 'MalformedInput', 'MalformedQueryString']),
    );
  });

  it('decodes any text that URLSearchParams encodes, in any order of parameters', () => {
    const text = fc.string({ unit: 'binary', maxLength: 8 });
    const property = fc.property(
      fc.array(text, { minLength: 1, maxLength: 12 }),
      fc.nat(),
      (Names, turn) => {
        const pairs = Names.map((each, index): [string, string] => [`Name.${index + 1}`, each]);
        pairs.push(...pairs.splice(0, turn % pairs.length));
        expect(fromForm(new URLSearchParams(pairs).toString())).toEqual({ Names });
      },
    );
    fc.assert(property, { seed, numRuns: numRuns / 5 });
  });
});
