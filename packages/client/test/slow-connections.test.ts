import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { connect, type Topic } from '@rrmq/client';
import { headers } from '@rrmq/contract';
import { errorOf } from './support/fixture.ts';
import { json, type Script, V1Node } from './support/v1-node.ts';

const at = '2026-01-01T00:00:00.000Z';
const message = {
  id: '1-1',
  sequence: 1,
  body: 'hello',
  contentType: 'application/json',
  key: null,
};
const lease = { deliveries: 1, failures: 0, leaseExpiresAt: at, token: 'T' };
const received = {
  settled: [],
  messages: [{ ...message, priority: 4, attributes: {}, publishedAt: at, ...lease }],
};
const receipt = { id: '1-1', sequence: 1, publishedAt: at, duplicate: false };

/** Much shorter than a response takes in these tests. */
const limits = { timeoutMs: 1000, answerTimeoutMs: 1000, retryDelayMs: 1 };
const PARTS = 30;
const PART_MS = 50;

/** Starts a node and a client that has already found it, so that any later delay comes from the connection. */
async function start(): Promise<AsyncDisposable & { node: V1Node; topic: Topic<string> }> {
  const node = await V1Node.start((_, response) => json(response, 200, received));
  const client = connect(node.url, limits);
  const topic = client.topic<string>('t');
  await topic.receive({ waitMs: 0, timeoutMs: 60_000 });
  node.script = slowly;
  const dispose = async (): Promise<void> => {
    await client.close();
    await node[Symbol.asyncDispose]();
  };
  return { node, topic, [Symbol.asyncDispose]: dispose };
}

/** Sends the response in parts, each well within the client's idle timeout. */
const slowly: Script = async (seen, response) => {
  if (seen.headers[headers.progress.toLowerCase()] !== undefined) {
    for (let part = 0; part < PARTS; part += 1) {
      response.writeProcessing();
      await pause(PART_MS);
    }
    const { messages } = JSON.parse(seen.body) as { messages: unknown[] };
    return json(response, 201, { messages: messages.map(() => receipt) });
  }
  const text = JSON.stringify(received);
  response.writeHead(200, { 'content-type': 'application/json' });
  for (let part = 0; part < PARTS; part += 1) {
    response.write(text.slice((part * text.length) / PARTS, ((part + 1) * text.length) / PARTS));
    await pause(PART_MS);
  }
  response.end();
  return undefined;
};

describe('over a slow connection', () => {
  it('the default timeout does not interrupt a response in progress', async () => {
    await using slow = await start();
    expect(await slow.topic.receive({ waitMs: 0 })).toMatchObject([{ body: 'hello' }]);
    expect(slow.node.seen).toHaveLength(2);
  });

  it('a large publish continues while the node reports progress, and other publishes wait for it', async () => {
    await using slow = await start();
    const long = [100_000, 1_000_000].map((size) => slow.topic.publish('x'.repeat(size)));
    expect(await Promise.all(long)).toHaveLength(2);
  });

  it('a per-call timeout is always enforced', async () => {
    await using slow = await start();
    const timeoutMs = 300;
    const receive = slow.topic.receive({ waitMs: 0, timeoutMs });
    const publish = slow.topic.publish('x'.repeat(100_000), { timeoutMs });
    const errors = await Promise.all([errorOf(receive), errorOf(publish)]);
    expect(errors).toMatchObject([{ code: 'timeout' }, { code: 'timeout' }]);
  });
});
