import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { expect, it } from '@jest/globals';
import { JSON_TYPE, type TestNode, startNode, until } from './support/test-node.ts';
import { TestQueue } from './support/test-queue.ts';

/** More than the buffers of a loopback connection hold. */
const DOCUMENT = 'x'.repeat(8_000_000);

/** The small messages lower the average size, from which the leader estimates a response. */
async function createQueue(node: TestNode): Promise<TestQueue> {
  const queue = await TestQueue.create(node);
  const messages = [DOCUMENT, ...Array<string>(100).fill('x')].map((body) => ({ body }));
  await node.v1('PATCH', `/topics/${queue.name}`, { limits: { maxMessageBytes: 8_388_608 } });
  await node.v1('POST', `/topics/${queue.name}/messages`, { messages });
  return queue;
}

/** Resolves when the response headers have arrived. */
async function beginReceive(node: TestNode, queue: TestQueue): Promise<IncomingMessage> {
  const headers = { 'Content-Type': JSON_TYPE, 'X-Amz-Target': 'AmazonSQS.ReceiveMessage' };
  const outgoing = request(node.url, { method: 'POST', headers, agent: false });
  outgoing.on('error', () => undefined).end(JSON.stringify({ QueueUrl: queue.url }));
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  return response.on('error', () => undefined);
}

it('makes a message visible again if a full send budget cuts off its response', async () => {
  await using node = await startNode({ limits: { unsentBytesMax: DOCUMENT.length } });
  const other = await createQueue(node);
  const queue = await createQueue(node);
  const slow = await beginReceive(node, other);
  const response = await beginReceive(node, queue);
  await until(() => response.resume().destroyed);
  expect(response.complete).toBe(false);
  // This write commits after the release.
  await TestQueue.create(node);
  expect(await queue.counts()).toEqual([101, 0, 0]);
  slow.destroy();
});
