import { gzipSync } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import { findJsonError } from '@rrmq/contract/internal';
import { decodeText } from '@rrmq/contract/system';

const TEXT = '{"name":"Käse"}\r\n';

describe('the text of a file', () => {
  it.each([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16, as PowerShell writes it', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
    ['big-endian UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
  ])('is the same in %s', (_encoding, bytes) => {
    expect(decodeText(bytes)).toBe(TEXT);
  });

  it.each([
    ['Latin-1', Buffer.from(TEXT, 'latin1')],
    ['Latin-1 after UTF-8', Buffer.from([0xc3, 0xa4, 0xef, 0x20])],
    ['a truncated character', Buffer.from('aï', 'latin1')],
    ['truncated UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').subarray(0, -1)],
    ['UTF-16 with half a character', Buffer.from('\uFEFF\uD83Da', 'utf16le')],
    ['UTF-16 without a byte order mark', Buffer.from(TEXT, 'utf16le')],
    ['ASCII in UTF-16 without a byte order mark', Buffer.from('ada', 'utf16le')],
    ['UTF-16 after UTF-8', Buffer.concat([Buffer.from('a\n'), Buffer.from('b\n', 'utf16le')])],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])],
    ['gzip', gzipSync(TEXT)],
  ])('is not decoded from %s', (_encoding, bytes) => {
    expect(decodeText(bytes)).toBeUndefined();
  });
});

describe('invalid JSON', () => {
  it.each([
    ['{"a":1,}', 'at position 7'],
    ['{"a":"C:\\Users"}', 'at position 9'],
    ['[1,]', "Unexpected token ']'"],
    ['{"a":', 'Unexpected end of JSON input'],
    ['', 'Unexpected end of JSON input'],
  ])('%j is reported with its cause', (text, cause) => {
    expect(findJsonError(text)).toContain(cause);
  });

  it.each(['hunter22', '{"token":hunter22}', `{"token":"hunter22","a":${' '.repeat(50)}x}`, 'NaN'])(
    '%j is not quoted in the error',
    (text) => expect(findJsonError(text)).toBe('Unexpected token'),
  );
});
