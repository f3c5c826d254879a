import { describe, expect, it } from '@jest/globals';
import { HOLD } from '@rrmq/contract/internal';
import { EventClient } from './support/event-client.ts';
import { JobCalls } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';

/** More than the buffers of a loopback connection hold. */
const DOCUMENT = 'x'.repeat(8_000_000);
const RECEIVE = 'topics/orders/receive';

const publish = (t: JobCalls, topic: string, bytes: number) =>
  t.ok('POST', `topics/${topic}/messages`, { body: DOCUMENT.slice(0, bytes) });

const statsOf = (t: JobCalls) => t.node.group.machine.stats('orders');

/** Starts a node on which one unread document takes more than half of the send budget. */
const start = () =>
  JobCalls.start(
    { limits: { maxMessageBytes: 8_388_608 } },
    { unsentBytesMax: 15_000_000, transferBytesMax: 300_000 },
  );

async function stallDownload(t: JobCalls): Promise<EventClient> {
  await t.publish({ body: DOCUMENT });
  const slow = await EventClient.open(t.node.port, `/v1/${RECEIVE}`, {}, {});
  slow.response.pause();
  return slow;
}

describe('a burst of long polls for large jobs', () => {
  it('leaves the idle polls waiting, and holds up no other topic', async () => {
    await using t = await start();
    for (const topic of ['orders', 'orders', 'orders', 'mails']) await publish(t, topic, 400_000);
    let finished = 0;
    const polls = Array.from({ length: 20 }, async () => {
      const { messages } = await t.send('POST', RECEIVE, { waitMs: 20_000 });
      finished += 1;
      return (messages as unknown[]).length;
    });
    await until(() => finished === 3);
    expect(await t.receive('mails')).toBeDefined();
    expect(finished).toBe(3);
    for (let count = 3; count < polls.length; count++) await t.publish();
    expect(await Promise.all(polls)).toEqual(polls.map(() => 1));
  });
});

describe('beside a slow download', () => {
  it.each([
    ['a small job of the same topic', 'orders', 10, {}],
    ['a small job with an idempotency key', 'orders', 10, { 'Idempotency-Key': 'a' }],
    ['a large job of another topic', 'mails', 500_000, {}],
  ])('a worker receives %s', async (_name, topic, bytes, head) => {
    await using t = await start();
    using _ = await stallDownload(t);
    await publish(t, topic, bytes);
    expect((await t.receive(topic, head))?.body).toHaveLength(bytes);
  });

  it('a stream opens, and a client reads a large job', async () => {
    await using t = await start();
    using _ = await stallDownload(t);
    await publish(t, 'mails', 30_000);
    expect(await t.state('topics/mails/messages/2-1')).toBe('ready');
    using stream = await EventClient.open(t.node.port, '/v1/topics/mails/stream');
    await until(() => stream.messages.length === 1);
  });

  it('a backlog of small jobs arrives in smaller batches', async () => {
    await using t = await start();
    using _ = await stallDownload(t);
    for (let count = 0; count < 5; count++) await publish(t, 'orders', 50_000);
    expect((await t.ok('POST', RECEIVE, { max: 5 }))['messages']).toHaveLength(2);
  });

  it('an ack applies at once, and its request gets a large job when the download ends', async () => {
    await using t = await start();
    await t.publish();
    const token = await t.lease();
    using slow = await stallDownload(t);
    await publish(t, 'orders', 200_000);
    const response = t.send('POST', RECEIVE, { waitMs: 0, settle: { ack: [token] } });
    await until(() => statsOf(t)?.acked === 1);
    expect(statsOf(t)?.ready).toBe(1);
    slow.response.resume();
    expect(await response).toMatchObject({ settled: [{ ok: true }], messages: [{ id: '1-3' }] });
  });

  it('a held request gets the result of its ack while a large job waits', async () => {
    await using t = await start();
    await t.publish();
    const body = JSON.stringify({ waitMs: 0, settle: { ack: [await t.lease()] } });
    using _ = await stallDownload(t);
    await publish(t, 'orders', 200_000);
    let text = '';
    const socket = t.node.connect().on('data', (chunk) => (text += String(chunk)));
    const head = `Host: localhost\r\nConnection: ${HOLD.option}\r\nContent-Type: application/json`;
    socket.write(
      `POST /v1/${RECEIVE} HTTP/1.1\r\n${head}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
    await until(() => text.includes(HOLD.settledHeader));
    expect(statsOf(t)).toMatchObject({ acked: 1, ready: 1 });
    socket.destroy();
  });

  it.each([{}, { 'Idempotency-Key': 'a' }])(
    'a request with the headers %j is refused at its timeout, and never reports an empty topic',
    async (head) => {
      await using t = await start();
      using _ = await stallDownload(t);
      await publish(t, 'orders', 200_000);
      const response = await t.send('POST', `${RECEIVE}?timeoutMs=1000`, { waitMs: 0 }, head);
      expect(response).toMatchObject({ code: 'overloaded' });
      expect(statsOf(t)?.ready).toBe(1);
    },
  );
});
