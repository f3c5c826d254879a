import type { ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { BYTES_CODING, splitPayload } from '@rrmq/contract/internal';
import { errorOf } from './support/fixture.ts';
import { json, problem, V1Node } from './support/v1-node.ts';

const bytes = Buffer.from([0, 0xff, 0x0a]);

/** The response to a publish of one message. */
function published(response: ServerResponse, sequence: number, acceptsBytes: boolean): void {
  if (acceptsBytes) response.setHeader('Accept-Encoding', BYTES_CODING);
  json(response, 201, { messages: [{ id: `1-${sequence}`, sequence, duplicate: false }] });
}

/** Returns how each publish was encoded: in the binary coding or as JSON. */
const waysOf = ({ seen }: V1Node): string[] =>
  seen.map(({ headers, body }) => {
    if (headers['content-encoding'] === undefined) {
      return body === `{"messages":[{"bodyBase64":"AP8K"}]}` ? 'JSON' : body;
    }
    const payload = splitPayload(Buffer.from(body, 'latin1'));
    const isRight = String(payload?.json) === '{"messages":[{"bodyBytes":3}]}';
    return isRight && payload?.bodies.equals(bytes) === true ? 'detached' : body;
  });

describe('A binary body', () => {
  it('is sent as JSON until the node advertises the binary coding', async () => {
    await using node = await V1Node.start((_, response) =>
      published(response, node.seen.length, true),
    );
    await using client = connect(node.url);
    for (let count = 0; count < 3; count += 1) await client.topic('t').publish(bytes);
    expect(waysOf(node)).toEqual(['JSON', 'detached', 'detached']);
  });

  it('is always sent as JSON to a node that does not advertise the binary coding', async () => {
    await using node = await V1Node.start((_, response) =>
      published(response, node.seen.length, false),
    );
    await using client = connect(node.url);
    for (let count = 0; count < 2; count += 1) await client.topic('t').publish(bytes);
    expect(waysOf(node)).toEqual(['JSON', 'JSON']);
  });

  it('is resent as JSON when a proxy refuses the binary format', async () => {
    await using node = await V1Node.start(({ headers }, response) => {
      if (headers['content-encoding'] !== undefined) problem(response, 'unsupported-media-type');
      else published(response, node.seen.length, node.seen.length === 1);
    });
    await using client = connect(node.url);
    await client.topic('t').publish(bytes);
    const receipt = await client.topic('t').publish(bytes);
    expect([receipt.sequence, waysOf(node)]).toEqual([3, ['JSON', 'detached', 'JSON']]);
  });

  it('is not affected by changes to the buffer after publishing', async () => {
    await using node = await V1Node.start((_, response) => published(response, 1, true));
    await using client = connect(node.url);
    const body = Buffer.from(bytes);
    const publish = client.topic('t').publish(body);
    body.fill(1);
    await publish;
    expect(waysOf(node)).toEqual(['JSON']);
  });
});

describe('A large JSON body', () => {
  const body = { texts: Array.from({ length: 500 }, (_, n) => `${n} é\0`) };

  it('is also sent in the binary coding when the node advertises it', async () => {
    await using node = await V1Node.start((_, response) =>
      published(response, node.seen.length, true),
    );
    await using client = connect(node.url);
    const topic = client.topic('t');
    await topic.publish(body);
    await topic.publish(body, { key: 'k' });
    await topic.publishMany([{ body }]);
    const [first, ...others] = node.seen.map(({ body: sent }) => Buffer.from(sent, 'latin1'));
    expect(JSON.parse(String(first))).toEqual({ messages: [{ body }] });
    const size = Buffer.byteLength(JSON.stringify(body));
    const message = { bodyBytes: size, contentType: 'application/json' };
    expect(others.map((sent): unknown => JSON.parse(String(splitPayload(sent)?.json)))).toEqual([
      { messages: [{ ...message, key: 'k' }] },
      { messages: [message] },
    ]);
    const bodies = others.map((sent): unknown => JSON.parse(String(splitPayload(sent)?.bodies)));
    expect(bodies).toEqual([body, body]);
  });

  it('is received unchanged, individually and in a batch', async () => {
    const text = JSON.stringify(body);
    const size = Buffer.byteLength(text);
    await using node = await V1Node.start((_, response) => {
      const fields = { contentType: 'application/json', token: 'A', attributes: {}, deliveries: 1 };
      const messages = [
        { ...fields, id: '1-1', sequence: 1, bodyBytes: size },
        { id: '1-2', sequence: 2, token: 'B', priority: 4, bodyBytes: [size, 3] },
      ];
      const head = JSON.stringify({ settled: [], messages });
      response.writeHead(200, { 'Content-Encoding': BYTES_CODING });
      response.end(`${Buffer.byteLength(head)}\n${head}${text}${text}"b"`);
    });
    await using client = connect(node.url);
    const deliveries = await client.topic('t').receive({ max: 3 });
    expect(deliveries.map((each) => each.body)).toEqual([body, body, 'b']);
    expect(deliveries.map(({ id }) => id)).toEqual(['1-1', '1-2', '1-3']);
  });
});

it('Keeping one message does not retain the whole response', async () => {
  const size = 2_000_000;
  const text = JSON.stringify('x'.repeat(size - 2));
  await using node = await V1Node.start((_, response) => {
    const run = {
      id: '1-1',
      sequence: 1,
      token: 'B',
      priority: 4,
      bodyBytes: [size, size, size, 3],
    };
    const head = JSON.stringify({ settled: [], messages: [run] });
    response.writeHead(200, { 'Content-Encoding': BYTES_CODING });
    response.end(`${Buffer.byteLength(head)}\n${head}${text}${text}${text}"b"`);
  });
  await using client = connect(node.url);
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const bytesHeld = async (): Promise<number> => {
    await setImmediate();
    collect();
    return process.memoryUsage().arrayBuffers;
  };
  const before = await bytesHeld();
  const kept = (await client.topic('t').receive({ max: 4 })).pop();
  let held = Infinity;
  // Memory is freed in the background.
  for (let looks = 0; held >= size && looks < 50; looks += 1) held = (await bytesHeld()) - before;
  expect(held).toBeLessThan(size);
  expect(kept?.body).toBe('b');
});

/** Builds a receive response with two messages, followed by the given bytes. */
function received(response: ServerResponse, bodies: Buffer): void {
  const fields = { contentType: 'a/b', token: 'A', priority: 4, attributes: {}, deliveries: 1 };
  const messages = [
    { ...fields, id: '1-1', sequence: 1, bodyBytes: 3 },
    { ...fields, id: '1-2', sequence: 2, body: 'é' },
  ];
  const text = JSON.stringify({ settled: [], messages });
  response.writeHead(200, { 'Content-Encoding': BYTES_CODING });
  response.end(Buffer.concat([Buffer.from(`${Buffer.byteLength(text)}\n${text}`), bodies]));
}

/** Responds with one batch of the given bodies, which follow the JSON. */
function receivedBatch(response: ServerResponse, bodies: readonly Buffer[], fields = {}): void {
  const bodyBytes = bodies.map(({ length }) => length);
  const batch = { id: '1-1', sequence: 1, token: 'B', priority: 4, bodyBytes, ...fields };
  const text = JSON.stringify({ settled: [], messages: [batch] });
  response.writeHead(200, { 'Content-Encoding': BYTES_CODING });
  response.end(Buffer.concat([Buffer.from(`${text.length}\n${text}`), ...bodies]));
}

describe('A batch whose bodies follow the JSON', () => {
  it('gives each binary message aligned memory of its own', async () => {
    const bodies = [Buffer.alloc(5001, 1), Buffer.alloc(8000, 2)];
    await using node = await V1Node.start((_, response) =>
      receivedBatch(response, bodies, { contentType: 'image/png' }),
    );
    await using client = connect(node.url);
    const deliveries = await client.topic<Buffer>('t').receive({ max: 2 });
    expect(deliveries.map(({ body }) => body.toString())).toEqual(bodies.map(String));
    expect(deliveries.map(({ body }) => body.buffer.byteLength)).toEqual([5001, 8000]);
    expect(deliveries[1]).toMatchObject({ contentType: 'image/png', token: 'B.1' });
  });

  it('can mix small and large JSON bodies', async () => {
    const values = Array.from({ length: 200 }, (_, n) =>
      n % 9 ? { é: '質'.repeat(n * 8) } : null,
    );
    const bodies = values.map((value) => Buffer.from(JSON.stringify(value)));
    await using node = await V1Node.start((_, response) => receivedBatch(response, bodies));
    await using client = connect(node.url);
    const deliveries = await client.topic('t').receive({ max: 200 });
    expect(deliveries.map(({ body }) => body)).toEqual(values);
  });

  it.each(['{', '1,2', ''])('is rejected if a JSON body is %j', async (text) => {
    await using node = await V1Node.start((_, response) =>
      receivedBatch(response, [Buffer.from('1'), Buffer.from(text)]),
    );
    await using client = connect(node.url);
    const error = await errorOf(client.topic('t').receive());
    expect(error).toMatchObject({ code: 'unexpected-reply' });
  });
});

describe('A receive', () => {
  it('reads the bodies that follow the JSON', async () => {
    await using node = await V1Node.start((_, response) => received(response, bytes));
    await using client = connect(node.url);
    const deliveries = await client.topic('t').receive({ max: 2 });
    expect(deliveries.map(({ body }) => body)).toEqual([bytes, 'é']);
    expect(node.seen[0]?.headers['accept-encoding']).toBe(BYTES_CODING);
  });

  it.each([[2], [4]])('fails when %i bytes follow the JSON instead of 3', async (size) => {
    await using node = await V1Node.start((_, response) => received(response, Buffer.alloc(size)));
    await using client = connect(node.url);
    const error = await errorOf(client.topic('t').receive());
    expect(error).toMatchObject({ code: 'unexpected-reply' });
  });
});
