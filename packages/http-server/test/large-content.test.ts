import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { decodeContent } from '../src/json/content.ts';
import { LARGE_BYTES, parsePublish } from '../src/json/parse-json.ts';

const BODY = Buffer.from(JSON.stringify({ bodyBase64: 'A'.repeat(LARGE_BYTES) }));

async function decode(onParse: () => unknown) {
  const request = new IncomingMessage(new Socket());
  request.headers = { 'content-type': 'application/json' };
  const parse: typeof parsePublish = (bytes, ends) => {
    onParse();
    return parsePublish(bytes, ends);
  };
  return decodeContent(v1Endpoints.publishMessages, parse, request, BODY);
}

describe('large bodies that arrive together', () => {
  it('are parsed in different iterations of the event loop', async () => {
    let iteration = 0;
    const count = (): void => {
      iteration += 1;
      counter = setImmediate(count);
    };
    let counter = setImmediate(count);
    const iterations = new Set<number>();
    await Promise.all([1, 2, 3].map(async () => decode(() => iterations.add(iteration))));
    clearImmediate(counter);
    expect(iterations.size).toBe(3);
  });

  it('are still parsed after a parser has thrown', async () => {
    const results = await Promise.allSettled([
      decode(() => JSON.parse('')),
      decode(() => undefined),
    ]);
    expect(results).toMatchObject([{ status: 'rejected' }, { value: { kind: 'json' } }]);
  });
});
