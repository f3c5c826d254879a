import { once } from 'node:events';
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it } from '@jest/globals';
import type { S3Options } from '../src/index.ts';
import { openScripted } from './support/folders.ts';

const CONTENT = '0123456789';
const ETAG = { etag: '"one"' };
const REST = { ...ETAG, 'content-range': 'bytes 4-9/10' };

type Step = (response: ServerResponse) => unknown;

const send =
  (status: number, headers: OutgoingHttpHeaders, body = ''): Step =>
  (response) =>
    response.writeHead(status, { 'content-length': body.length, ...headers }).end(body);

/** Sends the start of a body of `length` bytes, and closes the connection. */
const cut =
  (status: number, headers: OutgoingHttpHeaders, body: string, length: number): Step =>
  (response) => {
    response.writeHead(status, { 'content-length': length, ...headers }).flushHeaders();
    response.socket?.end(body);
  };

const FIRST = cut(200, ETAG, '0123', 10);

/** Downloads from a store that takes one step for each request, and then repeats the last step. */
async function download(steps: readonly Step[], options: Partial<S3Options> = {}) {
  const requests: IncomingMessage['headers'][] = [];
  using store = await openScripted((request, response) => {
    requests.push(request.headers);
    (steps[requests.length - 1] ?? steps.at(-1))?.(response);
  }, options);
  let text = '';
  try {
    for await (const bytes of store.folder.read('a')) text += String(bytes);
    return { text, requests };
  } catch (error) {
    return { text, requests, error };
  }
}

const transient = (text: string) => ({ message: expect.stringContaining(text), isTransient: true });

describe('a broken download', () => {
  it('asks for the rest of the same object', async () => {
    const { text, requests } = await download([FIRST, send(206, REST, '456789')]);
    expect(text).toBe(CONTENT);
    expect(requests[0]).not.toHaveProperty('range');
    expect(requests[1]).toMatchObject({ range: 'bytes=4-', 'if-match': '"one"' });
  });

  it.each<[string, ...Step[]]>([
    ['ignores the range', send(200, ETAG, CONTENT)],
    ['sends the range with status 200', send(200, REST, '456789')],
    ['starts too early', send(206, { ...ETAG, 'content-range': 'bytes 2-9/10' }, '23456789')],
    ['omits the size', send(206, { ...ETAG, 'content-range': 'bytes 4-9/*' }, '456789')],
    [
      'shortens the range',
      send(206, { ...ETAG, 'content-range': 'bytes 4-5/10' }, '45'),
      send(206, { ...ETAG, 'content-range': 'bytes 6-9/10' }, '6789'),
    ],
    [
      'is unavailable for a while',
      send(503, {}),
      (response) => response.destroy(),
      cut(206, REST, '', 6),
      cut(200, ETAG, '01', 10),
      send(206, REST, '456789'),
    ],
  ])('continues if the store %s', async (_, ...steps) => {
    const { text, error } = await download([FIRST, ...steps]);
    expect({ text, error }).toEqual({ text: CONTENT });
  });

  it.each<[string, Step, string]>([
    ['reports a change', send(412, {}), 'the object changed'],
    ['ignores If-Match', send(206, { ...REST, etag: '"two"' }, 'efghij'), 'the object changed'],
    ['ignores both headers', send(200, { etag: '"two"' }, 'abcdefghij'), 'the object changed'],
    ['reports another size', send(200, ETAG, 'abcdefghijk'), 'the object changed'],
    ['omits the ETag', send(206, { 'content-range': 'bytes 4-9/10' }, 'efghij'), 'not confirm'],
    ['weakens the ETag', send(206, { ...REST, etag: 'W/"one"' }, 'efghij'), 'not confirm'],
    ['omits the range', send(206, ETAG, CONTENT), 'other bytes'],
    [
      'skips bytes',
      send(206, { ...ETAG, 'content-range': 'bytes 5-9/10' }, '56789'),
      'other bytes',
    ],
    ['contradicts its range', send(206, REST, '0123'), 'other bytes'],
    ['exceeds the size', (response) => response.writeHead(206, REST).end(CONTENT), 'other bytes'],
    ['has lost the object', send(404, {}, '<Error><Code>NoSuchKey</Code></Error>'), 'NoSuchKey'],
  ])('ends without another byte if the store %s', async (_, step, reason) => {
    const result = await download([FIRST, step]);
    expect(result).toMatchObject({ text: '0123', error: transient(reason) });
    expect(result.requests).toHaveLength(2);
  });

  it.each([{}, { etag: 'W/"one"' }, { etag: '""' }])('does not continue with %j', async (etag) => {
    const result = await download([cut(200, etag, '0123', 10), send(200, etag, 'abcdefghij')]);
    expect(result).toMatchObject({ text: '0123', error: { isTransient: true } });
    expect(result.requests).toHaveLength(1);
  });

  it('needs no more bytes if only the end of the last response is lost', async () => {
    const unfinished: Step = (response) =>
      response.writeHead(206, REST).write('456789', () => response.socket?.end());
    const { text, error } = await download([FIRST, unfinished, send(416, {})]);
    expect({ text, error }).toEqual({ text: CONTENT });
  });

  it('ignores a range in a whole response for which it has requested none', async () => {
    expect((await download([send(200, { 'content-range': '0-9' }, CONTENT)])).text).toBe(CONTENT);
  });

  it('continues after a stall', async () => {
    const stall: Step = (response) => response.writeHead(200, ETAG).write('0123');
    const { text } = await download([stall, send(206, REST, '456789')], { stallMs: 2000 });
    expect(text).toBe(CONTENT);
  });

  it('continues for as long as each connection brings a byte', async () => {
    const steps = Array.from({ length: 60 }, (_, at) =>
      cut(206, { ...ETAG, 'content-range': `bytes ${at}-59/60` }, 'x', 60 - at),
    );
    expect((await download(steps, { stallMs: 2000 })).text).toBe('x'.repeat(60));
  });

  it.each<[string, Step]>([
    ['sends only headers', cut(206, REST, '', 6)],
    ['always breaks at the same byte, and ignores the range', FIRST],
    ['stays silent', () => undefined],
  ])('gives up if the store %s', async (_, step) => {
    const result = await download([FIRST, step], { stallMs: 500 });
    expect(result).toMatchObject({ text: '0123', error: { isTransient: true } });
    expect(result.requests.length).toBeLessThan(8);
  });

  it('ends with the reason of its signal', async () => {
    const [stop, reason] = [new AbortController(), new Error('stop')];
    const result = await download([FIRST, () => stop.abort(reason)], { signal: stop.signal });
    expect(result.error).toBe(reason);
  });

  it('closes its connection if the reader stops', async () => {
    let closed: Promise<unknown> | undefined;
    using store = await openScripted((_, response) => {
      closed = once(response, 'close');
      response.writeHead(200, ETAG).write('0123');
    });
    const reading = store.folder.read('a');
    await reading.next();
    await reading.return();
    await expect(closed).resolves.toEqual([]);
  });

  it.each([
    ['before its response', ''],
    ['within its response', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf'],
  ])('reports a store that stalls %s', async (_, sent) => {
    using store = await openScripted(({ socket }) => socket.write(sent), { stallMs: 100 });
    await expect(buffer(store.folder.read('a'))).rejects.toMatchObject(transient('not respond'));
  });
});
