import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import { partlyPublishedSchema, tokenCreatedSchema } from '@rrmq/contract/internal';
import { type Answer, startNode, until } from './support/node-under-test.ts';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const NDJSON = { 'Content-Type': 'application/x-ndjson' };

const malformed = (why: string) => [400, 'malformed-json', `Line 1: ${why}`] as const;

const linesOf = (messages: readonly object[]): string =>
  messages.map((message) => `${JSON.stringify(message)}\n`).join('');

const numbered = (count: number): { body: number }[] =>
  Array.from({ length: count }, (_, n) => ({ body: n + 1 }));

const statsOf = (calls: TopicCalls) => calls.node.group.machine.stats('orders');

/** Parses the response of an NDJSON publish that stopped partway. */
async function partly(answer: Promise<Answer>) {
  const { status, text } = await answer;
  expect(status).toBe(422);
  return partlyPublishedSchema.parse(json(text));
}

/** Starts a publish whose lines are sent gradually. */
class Upload {
  readonly outgoing: ClientRequest;
  readonly answer: Promise<IncomingMessage>;

  constructor({ node: { port } }: TopicCalls, head: object = {}) {
    const path = '/v1/topics/orders/messages';
    const options = {
      host: '127.0.0.1',
      port,
      path,
      method: 'POST',
      headers: { ...NDJSON, ...head },
    };
    this.outgoing = request({ ...options, agent: false }).on('error', () => undefined);
    this.answer = new Promise((resolve) => {
      this.outgoing.once('response', (response) => resolve(response.resume()));
    });
  }
}

describe('POST /v1/topics/{topic}/messages with NDJSON', () => {
  it('publishes them in order, and counts them', async () => {
    await using calls = await TopicCalls.start();
    const text = '{"body":1,"key":"k"}\r\n\n{"bodyBase64":"AAEC"}\n{"body":{"n": 1.10}}';
    const { status, text: answer } = await calls.post('messages', text, NDJSON);
    expect([status, json(answer)]).toEqual([201, { lines: 4, published: 3, duplicates: 0 }]);
    const { messages } = await calls.receive();
    expect(messages).toMatchObject([
      { body: 1, key: 'k' },
      { bodyBase64: 'AAEC' },
      { body: { n: 1.1 } },
    ]);
  });

  it('accepts a byte order mark on any line, as in concatenated files', async () => {
    await using calls = await TopicCalls.start();
    const text = '\uFEFF{"body":1}\n\uFEFF{"key":"k","body":2}\n\uFEFF\r\n\uFEFF';
    const { status, text: answer } = await calls.post('messages', text, NDJSON);
    expect([status, json(answer)]).toEqual([201, { lines: 4, published: 2, duplicates: 0 }]);
    expect((await calls.receive()).messages).toMatchObject([{ body: 1 }, { body: 2 }]);
  });

  it('skips blank lines', async () => {
    await using calls = await TopicCalls.start();
    const { text } = await calls.post('messages', '{"body":1}\r\n \t\r\n{"body":2}\n  ', NDJSON);
    expect(json(text)).toEqual({ lines: 4, published: 2, duplicates: 0 });
  });

  it('publishes many in batches, in order', async () => {
    await using calls = await TopicCalls.start();
    const { text } = await calls.post('messages', linesOf(numbered(20_000)), NDJSON);
    expect(json(text)).toEqual({ lines: 20_000, published: 20_000, duplicates: 0 });
    const batches = calls.batches();
    expect(batches.length).toBeGreaterThanOrEqual(20);
    expect(batches.length).toBeLessThan(60);
    const { messages } = await calls.peek('limit=1000&cursor=19000');
    expect(messages.map(({ body }) => body)).toEqual(
      numbered(20_000)
        .slice(19_000)
        .map(({ body }) => body),
    );
  });

  it('skips messages whose dedupId was already published', async () => {
    await using calls = await TopicCalls.start();
    const messages = numbered(3).map(({ body }) => ({ body, dedupId: String(body) }));
    await calls.post('messages', linesOf(messages.slice(0, 2)), NDJSON);
    const again = await calls.post('messages', linesOf(messages), NDJSON);
    expect([again.status, json(again.text)]).toEqual([
      201,
      { lines: 3, published: 1, duplicates: 2 },
    ]);
    const all = await calls.post('messages', linesOf(messages), NDJSON);
    expect([all.status, json(all.text)]).toEqual([200, { lines: 3, published: 0, duplicates: 3 }]);
  });

  it('accepts an empty upload', async () => {
    await using calls = await TopicCalls.start();
    const { status, text } = await calls.post('messages', '', NDJSON);
    expect([status, json(text)]).toEqual([200, { lines: 0, published: 0, duplicates: 0 }]);
  });

  it('publishes lines as they arrive, without waiting for the end', async () => {
    await using calls = await TopicCalls.start();
    const { outgoing, answer } = new Upload(calls);
    outgoing.write('{"body":1}\n{"body":2}\n{"bo');
    await until(() => statsOf(calls)?.ready === 2);
    outgoing.write('dy":3}\n');
    await until(() => statsOf(calls)?.ready === 3);
    outgoing.end();
    expect((await answer).statusCode).toBe(201);
  });

  it('adds the trace context to each message', async () => {
    await using calls = await TopicCalls.start();
    const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
    await calls.post('messages', linesOf(numbered(2)), { ...NDJSON, traceparent });
    const { messages } = await calls.receive();
    expect(messages).toMatchObject([
      { attributes: { traceparent } },
      { attributes: { traceparent } },
    ]);
  });

  it('reads no faster than it publishes', async () => {
    await using calls = await TopicCalls.start();
    const { outgoing, answer } = new Upload(calls);
    calls.node.group.behaviour = 'hang';
    const line = `{"body":"${'x'.repeat(10_000)}"}\n`.repeat(100);
    let writes = 0;
    while (writes < 100) {
      writes += 1;
      // Allow for the buffers of the client and of both operating systems.
      if (!outgoing.write(line) && outgoing.writableLength > 20_000_000) break;
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(writes).toBeLessThan(100);
    calls.node.group.behaviour = 'commit';
    calls.node.group.release();
    outgoing.end();
    expect((await answer).statusCode).toBe(201);
    expect(statsOf(calls)?.ready).toBe(writes * 100);
  });
});

describe('Rejected lines', () => {
  const invalidAt = (place: string) =>
    malformed(`Invalid JSON at column ${place}. Each line must contain one complete message.`);
  const notUtf8 = malformed('The line is not valid UTF-8. Send uncompressed text in UTF-8.');

  it.each([
    ['{"body":}', ...invalidAt('9: unexpected character')],
    ['{"body":1},{"body":2}', ...invalidAt('11: unexpected character')],
    ['{"body":1,}', ...invalidAt('11: unexpected character')],
    ['\uFEFF{"body":"é', ...invalidAt('11: the line ends unexpectedly')],
    ['{"body":1}\r{"body":2}', ...invalidAt('12: unexpected character')],
    [Buffer.from('{"body":"é"}', 'latin1'), ...notUtf8],
    [Buffer.from('\uFEFF{}', 'utf16le'), ...notUtf8],
    [gzipSync('{"body":1}'), ...notUtf8],
    [
      '{"n":1}',
      400,
      'invalid-body',
      'Line 1: A message must have either "body" or "bodyBase64". Wrap the content like this: {"body": ...}.',
    ],
    [
      '\n{"body":1,"ttlMs":0}',
      400,
      'invalid-body',
      'Line 2: ttlMs must be an integer from 1 to 31536000000.',
    ],
  ])('%j is rejected with its position', async (line, status, code, detail) => {
    await using calls = await TopicCalls.start();
    const answer = await calls.post('messages', line, NDJSON);
    expect([answer.status, json(answer.text)['code']]).toEqual([status, code]);
    expect(json(answer.text)['detail']).toBe(detail);
    expect(calls.batches()).toEqual([]);
  });

  it('leave earlier lines published and report their count, so that the client can resume', async () => {
    await using calls = await TopicCalls.start();
    const lines = linesOf(numbered(3000)).split('\n');
    lines[2500] = '{"body":';
    expect(await partly(calls.post('messages', lines.join('\n'), NDJSON))).toMatchObject({
      lines: 2500,
      published: 2500,
      duplicates: 0,
      uncertain: 0,
      reason: 'malformed-json',
      outcome: 'none',
      retryable: false,
      detail:
        'Publishing stopped after 2500 lines (malformed-json). To continue, resend from line 2501. Line 2501: Invalid JSON at column 9: the line ends unexpectedly. Each line must contain one complete message.',
    });
    expect(statsOf(calls)).toMatchObject({ ready: 2500 });
    lines[2500] = '{"body":2501}';
    await calls.post('messages', lines.slice(2500).join('\n'), NDJSON);
    expect(statsOf(calls)).toMatchObject({ ready: 3000 });
  });

  it('are reported precisely when the topic is full', async () => {
    await using calls = await TopicCalls.start({ limits: { maxMessages: 2500 } });
    const full = await partly(calls.post('messages', linesOf(numbered(5000)), NDJSON));
    expect(full).toMatchObject({ reason: 'topic-full', outcome: 'none' });
    expect(full.lines).toBe(statsOf(calls)?.ready);
  });

  it('may still be published if leadership is lost', async () => {
    await using calls = await TopicCalls.start();
    const { group } = calls.node;
    const { outgoing, answer } = new Upload(calls);
    outgoing.write('{"body":1}\n');
    await until(() => statsOf(calls)?.ready === 1);
    group.behaviour = 'lose-track';
    outgoing.end('{"body":2}\n{"body":3}\n');
    expect((await answer).statusCode).toBe(422);
    group.behaviour = 'commit';
    const next = calls.post('messages', linesOf(numbered(2)), NDJSON);
    group.behaviour = 'lose-track';
    expect(await partly(next)).toMatchObject({
      lines: 0,
      uncertain: 2,
      outcome: 'unknown',
      reason: 'not-committed-in-time',
    });
  });

  it('get an immediate response even if the client keeps sending', async () => {
    await using calls = await TopicCalls.start();
    const { outgoing, answer } = new Upload(calls);
    outgoing.write('{"body":1}\nx\n');
    expect((await answer).statusCode).toBe(422);
    outgoing.destroy();
  });

  it('include all lines after the token is deleted', async () => {
    const admin = { Authorization: 'Bearer the-admin-token' };
    await using node = await startNode({}, { adminToken: 'the-admin-token', requireTokens: false });
    await node.call('PUT', '/v1/topics/orders', {}, admin);
    const wanted = { name: 'n', scopes: ['publish:orders'] };
    const made = await node.call('POST', '/v1/tokens', wanted, admin);
    const { id, token } = tokenCreatedSchema.parse(json(made.text));
    const calls = new TopicCalls(node, 'orders');
    const { outgoing, answer } = new Upload(calls, { Authorization: `Bearer ${token}` });
    outgoing.write('{"body":1}\n');
    await until(() => statsOf(calls)?.ready === 1);
    await node.call('DELETE', `/v1/tokens/${id}`, undefined, admin);
    outgoing.write('{"body":2}\n');
    expect((await answer).statusCode).toBe(422);
    expect(statsOf(calls)?.ready).toBe(1);
    outgoing.destroy();
  });

  it('are redirected to the leader all together or not at all', async () => {
    await using calls = await TopicCalls.start();
    const { outgoing, answer } = new Upload(calls);
    outgoing.write('{"body":1}\n');
    await until(() => statsOf(calls)?.ready === 1);
    calls.node.group.follow();
    outgoing.end('{"body":2}\n');
    expect((await answer).statusCode).toBe(422);
    const other = await calls.post('messages', '{"body":2}\n', NDJSON);
    expect(other.status).toBe(307);
  });

  it('are retried while the store cannot keep up', async () => {
    await using calls = await TopicCalls.start();
    calls.node.group.behaviour = 'overloaded';
    const publish = calls.post('messages', linesOf(numbered(2)), NDJSON);
    await until(() => calls.node.group.effects.length > 3);
    calls.node.group.behaviour = 'commit';
    expect(json((await publish).text)).toMatchObject({ published: 2 });
  });

  it.each(['Idempotency-Key', 'Producer-Id', 'Producer-Sequence'])(
    'include all lines when %s asks for unsupported deduplication',
    async (name) => {
      await using calls = await TopicCalls.start();
      const publish = calls.post('messages', '{"body":1}\n', { ...NDJSON, [name]: '1' });
      expect(await refusal(publish)).toEqual([400, 'invalid-parameter']);
    },
  );

  it('include oversized lines and lines for an unknown topic', async () => {
    await using calls = await TopicCalls.start({}, { bodyBytesMax: 1000 });
    const large = await partly(calls.post('messages', `{"body":1}\n${'x'.repeat(2000)}`, NDJSON));
    expect(large).toMatchObject({ lines: 1, reason: 'body-too-large' });
    const nowhere = calls.node.call('POST', '/v1/topics/nowhere/messages', '{"body":1}', NDJSON);
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
  });
});
