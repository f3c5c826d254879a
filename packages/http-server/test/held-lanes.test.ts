import { describe, expect, it, jest } from '@jest/globals';
import { HOLD } from '@rrmq/contract/internal';
import { until } from './support/node-under-test.ts';
import { TopicCalls } from './support/v1-topic-calls.ts';

const LANE = `lane=${'a'.repeat(32)}`;

/** The node sends about one ping per second, and ends a held request after 55 seconds. */
const LONG_HOLD_PINGS = 45;

/** Sends the first request of the lane as a held request, and answers every ping. */
function hold({ node }: TopicCalls): Disposable & { pings(): number; body(): string | undefined } {
  const socket = node.connect().setEncoding('latin1');
  let text = '';
  const pings = (): number => text.split(HOLD.pingHeader).length - 1;
  socket.on('data', (chunk: string) => {
    const before = pings();
    text += chunk;
    if (pings() > before) socket.write('\r\n');
  });
  const json = JSON.stringify({ waitMs: 1 });
  const head = [
    'POST /v1/topics/orders/receive HTTP/1.1',
    'Host: 127.0.0.1',
    `Connection: ${HOLD.option}`,
    `Prefer: ${LANE}.1.0`,
    'Content-Type: application/json',
    `Content-Length: ${json.length}`,
  ];
  socket.write(`${head.join('\r\n')}\r\n\r\n${json}`);
  return {
    pings,
    body: () => /\{"settled".*]}$/.exec(text)?.[0],
    [Symbol.dispose]: () => void socket.destroy(),
  };
}

/** Waits until a condition holds, and advances the clock in every event loop iteration to shorten the wait. */
const hurryUntil = (condition: () => boolean): Promise<void> =>
  until(() => {
    jest.advanceTimersByTime(1);
    return condition();
  });

describe('a held receive request in a lane', () => {
  it.each([
    { fate: 'was lost', received: 0, expected: [{ body: 'job', deliveries: 2, failures: 0 }] },
    { fate: 'arrived', received: 1, expected: [] },
  ])('is still known after a long wait, if its response $fate', async ({ received, expected }) => {
    await using calls = await TopicCalls.start({ leaseMs: 600_000 });
    using held = hold(calls);
    await hurryUntil(() => held.pings() >= LONG_HOLD_PINGS || held.body() !== undefined);
    await calls.publish({ body: 'job' });
    await hurryUntil(() => held.body() !== undefined);
    expect(held.body()).toContain('"job"');
    const next = await calls.receive({ waitMs: 1000 }, { Prefer: `${LANE}.2.${received}` });
    expect(next.messages).toMatchObject(expected);
  });

  it('ends instead of sending another ping once the client has given up on it', async () => {
    await using calls = await TopicCalls.start();
    using held = hold(calls);
    await hurryUntil(() => held.pings() >= 2);
    await calls.receive({}, { Prefer: `${LANE}.2.0, lease=none` });
    const pings = held.pings();
    await hurryUntil(() => held.body() !== undefined);
    expect(held.body()).toContain('"messages":[]');
    expect(held.pings()).toBe(pings);
  });
});
