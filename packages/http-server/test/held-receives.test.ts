import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { TopicCalls, bearerOf } from './support/v1-topic-calls.ts';

const HOLD = 'Connection: rrmq-hold\r\n';

/** A raw connection, which shows interim responses as they arrive. */
class Client implements Disposable {
  text = '';
  readonly #socket: Socket;
  readonly #head: string;

  constructor({ node }: TopicCalls, head: string) {
    this.#head = head;
    this.#socket = node.connect().setEncoding('latin1');
    this.#socket.on('data', (chunk: string) => (this.text += chunk));
  }

  get statuses(): number[] {
    return [...this.text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status));
  }

  receive(body: object, before = ''): void {
    const json = JSON.stringify(body);
    const start = 'POST /v1/topics/orders/receive HTTP/1.1\r\nHost: 127.0.0.1\r\n';
    const fields = `${this.#head}Content-Type: application/json\r\nContent-Length: ${json.length}\r\n`;
    this.text = '';
    this.#socket.write(`${before}${start}${fields}\r\n${json}`);
  }

  answer(): void {
    this.#socket.write('\r\n');
  }

  async waitFor(pattern: RegExp): Promise<void> {
    while (!pattern.test(this.text)) await once(this.#socket, 'data');
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

describe.each([
  ['the fast parser', HOLD],
  // The fast parser leaves a request with this header to `node:http`.
  ['node:http', `${HOLD}TE: trailers\r\n`],
])('a held receive request that is served by %s', (_, head) => {
  it('confirms its ack at once, and then delivers the next message', async () => {
    await using calls = await TopicCalls.start();
    using client = new Client(calls, head);
    await calls.publish({ body: 'first' });
    client.receive({ waitMs: 0 });
    await client.waitFor(/"first"/);
    const token = /"token":"([^"]+)"/.exec(client.text)?.[1];
    // An answer can cross a final response, and then precedes the next request.
    client.receive({ waitMs: 0, settle: { ack: [token] } }, '\r\n');
    await client.waitFor(/\r\n\r\n/);
    const settled = JSON.stringify([{ token, ok: true }]);
    expect(client.text).toContain(`HTTP/1.1 102 Processing\r\nrrmq-settled: ${settled}\r\n\r\n`);
    await calls.publish({ body: 'second' });
    await client.waitFor(/"second"/);
    expect(client.text).toContain(`{"settled":${settled},`);
  });

  it('stays open while the client answers, and ends when it does not', async () => {
    await using calls = await TopicCalls.start();
    using client = new Client(calls, head);
    client.receive({ waitMs: 1 });
    await client.waitFor(/rrmq-ping/);
    client.answer();
    await client.waitFor(/"messages":\[]/);
    expect(client.statuses).toEqual([102, 102, 102, 200]);
  });
});

it.each([
  ['the client does not ask', ''],
  ['a proxy has passed the option on', `${HOLD}X-Forwarded-For: 192.0.2.7\r\n`],
])('a receive request gets no interim response if %s', async (_, head) => {
  await using calls = await TopicCalls.start();
  const { Authorization } = await bearerOf(calls.node, 'receive:orders');
  using client = new Client(calls, `${head}Authorization: ${Authorization}\r\n`);
  client.receive({ waitMs: 1 });
  await client.waitFor(/"messages":\[]/);
  expect(client.statuses).toEqual([200]);
});
