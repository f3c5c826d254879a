import { describe, expect, it } from '@jest/globals';
import { findJsonError, readFileText } from '@rrmq/contract/internal';

const TEXT = '{"name":"Käse"}\r\n';

describe('the text of a file', () => {
  it.each([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16, as PowerShell writes it', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
    ['big-endian UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
  ])('is the same in %s', (_encoding, bytes) => {
    expect(readFileText(bytes)).toEqual({ ok: true, text: TEXT });
  });

  it.each([
    [
      'Latin-1',
      Buffer.from(TEXT, 'latin1'),
      'line 1, column 11 (that byte is "ä" in Windows-1252)',
    ],
    ['Latin-1 after UTF-8', Buffer.from([0xc3, 0xa4, 0xef, 0x20]), 'column 2 (that byte is'],
    [
      'a truncated character',
      Buffer.from('aï', 'latin1'),
      'at column 2 (that byte is "ï" in Windows-1252)',
    ],
    [
      'UTF-16 without a byte order mark',
      Buffer.from(TEXT, 'utf16le'),
      'is encoded as UTF-16 without a byte order',
    ],
    ['gzip', Buffer.from([0x1f, 0x8b, 0x08]), 'is compressed with gzip'],
    ['a workbook', Buffer.from('PK\u0003\u0004'), 'is a ZIP archive or an Excel workbook'],
  ])('is not decoded from %s', (_encoding, bytes, words) => {
    const found = readFileText(bytes);
    expect(found).toEqual({
      ok: false,
      problem: expect.stringContaining(words),
      next: expect.stringMatching(/UTF-8|decompress/),
    });
  });
});

describe('invalid JSON', () => {
  it.each([
    ['{"a":1,}', 1, 8, 'trailing commas are not allowed'],
    ['{\r\n // why\r\n "a":1}', 2, 2, 'comments are not allowed'],
    ['{\r "a":1\r "b":2}', 3, 2, 'a comma or colon is missing'],
    ["{'a':1}", 1, 2, 'strings must use straight double quotes (")'],
    ['{a:1}', 1, 2, 'property names and strings must be in double quotes'],
    ['{"a":True}', 1, 6, 'unexpected "True"'],
    ['[nul]', 1, 5, 'unexpected "nul"'],
    ['{"a":"C:\\Users"}', 1, 10, 'a backslash in a string must be escaped as \\\\'],
    ['"a\tb"', 1, 3, 'a line break or tab in a string must be escaped as \\n or \\t'],
    ['{\u00A0"a":1}', 1, 2, 'the invisible character U+00A0 is not allowed'],
    ['{"a":1},', 1, 8, 'there is extra text after the JSON value'],
    ['{"a":1}\r{"a":2}', 2, 1, 'lines must end with \\n, not with \\r alone'],
    ['{"a":', 1, 6, 'the input ends unexpectedly'],
    ['', 1, 1, 'the input is empty'],
  ])('%j is reported with its position and cause', (text, line, column, why) => {
    expect(findJsonError(text)).toEqual({ line, column, why });
  });
});
