import { describe, expect, it } from '@jest/globals';
import { ResponseParser } from '../src/transport/response-parser.ts';

const OK = 'HTTP/1.1 200 OK\r\n';
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

/** Parses the parts through one buffer that is overwritten after each read, as the connection does. */
function parse(parts: readonly string[]): ResponseParser {
  const parser = new ResponseParser();
  const memory = Buffer.alloc(32 * 1024);
  for (const part of parts) {
    const count = memory.write(part, 'latin1');
    parser.push(memory.subarray(0, count));
    memory.fill('?', 0, count);
  }
  return parser;
}

describe('the response parser', () => {
  it.each([
    ['a sized body', `${OK}Content-Length: 5\r\n\r\nhello`, 200, 'hello', true],
    ['an empty body', 'HTTP/1.1 502\r\ncontent-length:0\r\n\r\n', 502, '', true],
    ['a status without a body', 'HTTP/1.1 204 No Content\r\n\r\n', 204, '', true],
    [
      'interim responses',
      `HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nContent-Length: 9\r\n\r\n${OK}Content-Length: 2\r\n\r\nhi`,
      200,
      'hi',
      true,
    ],
    [
      'chunks with an extension and a trailer',
      `${CHUNKED}2;a=b\r\nhe\r\nA\r\nllo\r\n0\r\n\r\n\r\n0\r\nTrailer: 1\r\n\r\n`,
      200,
      'hello\r\n0\r\n\r\n',
      true,
    ],
    ['Connection: close', `${OK}Connection: Close\r\nContent-Length: 1\r\n\r\na`, 200, 'a', false],
    ['HTTP/1.0', 'HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\na', 200, 'a', false],
    ['surplus bytes', `${OK}Content-Length: 1\r\n\r\na${OK}`, 200, 'a', false],
  ])('reads %s, wherever the bytes are split', (_, text, ...expected) => {
    const halves = Array.from(text, (__, at) => [text.slice(0, at), text.slice(at)]);
    for (const parts of [...halves, Array.from(text)]) {
      const parser = parse(parts);
      const { response } = parser;
      const seen = [response?.status, response?.body.toString(), parser.isPersistent];
      expect(seen).toEqual(expected);
    }
  });

  it('lowercases header names, trims values and joins repeated headers', () => {
    const text = `${OK}Via:  a \r\nVIA: b:1\r\nConstructor: c\r\nContent-Length: 0\r\n\r\n`;
    const headers = { via: 'a, b:1', constructor: 'c', 'content-length': '0' };
    expect({ ...parse([text]).response?.headers }).toEqual(headers);
  });

  it.each([
    [`${OK}\r\nhello`, 'hello'],
    [`${OK}Content-Length: 6\r\n\r\nhello`, undefined],
    [`${CHUNKED}5\r\nhello\r\n`, undefined],
  ])('lets the end of the connection complete only an unframed body: %j', (text, body) => {
    const parser = parse([text]);
    expect(parser.response).toBeUndefined();
    parser.end();
    expect(parser.response?.body.toString()).toBe(body);
  });

  it('lets the caller read a sized body directly into its final place', () => {
    const parser = parse([`${OK}Content-Length: 5\r\n\r\nhe`]);
    const { space = Buffer.alloc(0) } = parser;
    parser.push(space.subarray(0, space.write('llo')));
    expect(parser.response?.body.toString()).toBe('hello');
    space.write('y!!');
    expect(parser.response?.body.toString()).toBe('hey!!');
  });

  it.each([
    ['an invalid status line', 'SSH-2.0\r\n\r\n'],
    ['an invalid header', `${OK}Content-Length : 1\r\n\r\n`],
    ['an invalid header', `${OK}no colon\r\n\r\n`],
    ['an invalid Content-Length', `${OK}Content-Length: -1\r\n\r\n`],
    ['an invalid Content-Length', `${OK}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`],
    ['an invalid Transfer-Encoding', `${OK}Transfer-Encoding: gzip\r\n\r\n`],
    ['an invalid Transfer-Encoding', `${OK}Content-Length: 1\r\n${CHUNKED.slice(OK.length)}`],
    ['an invalid chunk size', `${CHUNKED}1x\r\n`],
    ['a chunk that is longer than its size', `${CHUNKED}1\r\nab\r\n`],
    ['a body that is too large', `${OK}Content-Length: 99999999999\r\n\r\n`],
    ['a body that is too large', `${CHUNKED}ffffffffff\r\n`],
    ['headers that are too large', `${OK}a: ${'a'.repeat(17_000)}`],
  ])('rejects a response with %s (%#)', (problem, text) => {
    expect(() => parse([text])).toThrow(problem);
  });
});
