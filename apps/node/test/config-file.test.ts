import { writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { ExitCode, NodeFailure } from '../src/process/node-failure.ts';
import {
  type ConfigFile,
  parseConfig,
  parseIndex,
  readConfigFile,
} from '../src/settings/config-file.ts';

const parse = (value: unknown) => parseConfig(JSON.stringify(value), 'c.json');

const TEXT = '{"addresses":[{"ip":"a","port":1}]}\r\n';

function readWritten(content: string | Buffer): ConfigFile {
  using folder = new TempFolder();
  const file = folder.file('c.json');
  writeFileSync(file, content);
  return readConfigFile(file);
}

/** Returns the error thrown for an invalid config file. */
function refusalOf(text: string): NodeFailure {
  try {
    parseConfig(text, 'c.json');
  } catch (error) {
    if (error instanceof NodeFailure) return error;
  }
  throw new Error(`not refused: ${text}`);
}

describe('config file', () => {
  it('contains addresses and settings', () => {
    const addresses = [{ ip: 'http://10.0.0.1', port: 7001, internal_port: 7101 }];
    expect(parse({ addresses, dataDir: '/d', later: 1 })).toEqual({
      addresses: [{ ip: '10.0.0.1', port: 7001, internalPort: 7101 }],
      settings: { dataDir: '/d', later: 1 },
      unknown: [],
    });
  });

  it.each([
    ['127.0.0.1', '127.0.0.1'],
    ['http://127.0.0.1', '127.0.0.1'],
    ['HTTP://node-1.example/', 'node-1.example'],
    ['http://[::1]', '::1'],
    ['localhost', 'localhost'],
  ])('extracts the host from %s', (ip, host) => {
    expect(parse({ addresses: [{ ip, port: 1 }] }).addresses[0]?.ip).toBe(host);
  });

  it('defaults the peer port to the client port', () => {
    const { addresses } = parse({ addresses: [{ ip: 'a', port: 7 }] });
    expect(addresses).toEqual([{ ip: 'a', port: 7, internalPort: 7 }]);
  });

  it.each([
    ['no JSON', '{"addresses": [{"ip": x}]}', 'it is not valid JSON: Unexpected token.'],
    ['a missing comma', '{\n "addresses": [\n  {"ip": "a" "port": 1}]}', 'at position 31'],
    ['a cut end', '{"addresses": [', 'Unexpected end of JSON input'],
    ['nothing', '', 'Unexpected end of JSON input'],
    ['a list', '[]', 'expected object'],
    ['no addresses', '{}', 'addresses: '],
    ['an empty list', '{"addresses":[]}', 'addresses: '],
    ['no port', '{"addresses":[{"ip":"a"}]}', 'addresses[0].port: '],
    ['a port as text', '{"addresses":[{"ip":"a","port":"1"}]}', 'addresses[0].port: '],
    ['port 0', '{"addresses":[{"ip":"a","port":0}]}', 'addresses[0].port: '],
    ['a null', '{"addresses":[{"ip":"a","port":1,"internal_port":null}]}', '[0].internal_port: '],
    ['another scheme', '{"addresses":[{"ip":"https://a","port":1}]}', 'addresses[0].ip: '],
    ['the same port twice', two({ port: 1 }, { port: 1 }), 'both use a:1'],
    [
      'a port for clients and peers',
      two({ port: 1, internal_port: 2 }, { port: 2 }),
      'both use a:2',
    ],
  ])('is rejected when it has %s', (_, text, words) => {
    const { message, exitCode, hint } = refusalOf(text);
    expect(message).toContain('c.json');
    expect(message).toContain(words);
    expect({ exitCode, advises: hint !== '' }).toEqual({
      exitCode: ExitCode.usage,
      advises: true,
    });
  });

  it('reports unknown address keys and suggests corrections', () => {
    const addresses = [
      { ip: 'a', port: 1, internalPort: 2, role: 'voter' },
      { ip: 'b', port: 1, internalPort: 2 },
    ];
    expect(parse({ addresses })).toMatchObject({
      addresses: [{ internalPort: 1 }, { internalPort: 1 }],
      unknown: ['addresses[].internalPort (did you mean internal_port?)', 'addresses[].role'],
    });
  });

  it.each([
    ['with a byte order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['in UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ])('%s is read', (_form, bytes) => {
    expect(readWritten(bytes).addresses).toEqual([{ ip: 'a', port: 1, internalPort: 1 }]);
  });

  it.each([
    [
      '\uFEFF{\r\n "a": 1, // ports\r\n}',
      'Expected double-quoted property name in JSON at position 12',
    ],
    [Buffer.from('{"dataDir":"é"}', 'latin1'), 'is not valid text in UTF-8'],
  ])('%j is rejected with the cause', (content, words) => {
    expect(() => readWritten(content)).toThrow(words);
  });

  it('is named in the error when it does not exist', () => {
    expect(() => readConfigFile('no/such.json')).toThrow(
      'Config file no/such.json does not exist.',
    );
  });
});

describe('index', () => {
  it.each([
    ['0', 0],
    ['2', 2],
  ])('%s is valid', (text, index) => {
    expect(parseIndex(text, 3)).toBe(index);
  });

  it.each(['3', '-1', '1.5', 'x', '', '0x1', '99999999999'])('%j is rejected', (text) => {
    expect(() => parseIndex(text, 3)).toThrow('so the index must be between 0 and 2');
  });
});

function two(first: object, second: object): string {
  return JSON.stringify({ addresses: [first, second].map((each) => ({ ip: 'a', ...each })) });
}
