import { describe, expect, it, jest } from '@jest/globals';
import { connect } from '@rrmq/client';
import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { json, V1Node } from './support/v1-node.ts';

const MESSAGES = 20_000;

/** A consumer asks for at most this many messages at once, however it divides them among its requests. */
const WINDOW = 3 * MESSAGES_PER_CALL_MAX;

interface Asked {
  readonly max?: number;
  readonly settle?: Asked;
  readonly release?: readonly (string | { readonly token: string })[];
  readonly ack?: readonly string[];
  readonly extend?: readonly { readonly token: string }[];
}

const tokenOf = (item: string | { readonly token: string }): string =>
  typeof item === 'string' ? item : item.token;

/**
 * Starts a node with many messages that records its requests and responds after a delay. Full-size receives wait up to
 * a second for the expected number of concurrent receives. A full-size receive is lonely if no other receive overlaps it.
 */
async function busyNode(answerMs: number, meeting = 0) {
  const seen = { acked: new Set<string>(), receives: 0, atOnce: 0, askedAtOnce: 0, lonely: 0 };
  let arrivals = 0;
  let requested = 0;
  const ready = Array.from({ length: MESSAGES }, (_, at) => String(at));
  const node = await V1Node.startAlone(({ body }, response) => {
    const asked = JSON.parse(body) as Asked;
    const { max = 0 } = asked;
    const { ack = [], release = [], extend = [] } = asked.settle ?? asked;
    const settled = [...ack, ...release, ...extend].map((item) => ({
      token: tokenOf(item),
      ok: true,
    }));
    for (const token of ack) seen.acked.add(token);
    // On a slow machine, the consumer releases messages that it has buffered for too long.
    ready.unshift(...release.map(tokenOf));
    const messages = ready
      .splice(0, max)
      .map((token) => ({ id: `1-${token}`, token, body: Number(token) }));
    if (max > 0) seen.receives += 1;
    if (max > 0) arrivals += 1;
    const arrival = arrivals;
    const hasArrivedAlone = max === MESSAGES_PER_CALL_MAX && seen.receives === 1;
    seen.atOnce = Math.max(seen.atOnce, seen.receives);
    requested += max;
    seen.askedAtOnce = Math.max(seen.askedAtOnce, requested);
    const isAwaiting = max === MESSAGES_PER_CALL_MAX && seen.atOnce < meeting;
    setTimeout(
      () => {
        if (max > 0) seen.receives -= 1;
        requested -= max;
        if (hasArrivedAlone && arrival === arrivals) seen.lonely += 1;
        json(response, 200, { settled, messages });
      },
      isAwaiting ? 1000 : answerMs,
    );
  });
  return { node, seen };
}

/** Consumes all messages with the given concurrency and returns the bodies in delivery order. */
async function consumeAll(
  { url }: V1Node,
  concurrency: number,
  work?: () => unknown,
): Promise<unknown[]> {
  const client = connect([url]);
  const bodies: unknown[] = [];
  await new Promise<void>((resolve) => {
    const handler = ({ body }: { readonly body: unknown }): unknown => {
      if (bodies.push(body) === MESSAGES) resolve();
      return work?.();
    };
    client.topic('t').consume(handler, { concurrency, leaseMs: 30_000 });
  });
  await client.close();
  return bodies;
}

function withResolvers(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((done) => (resolve = done));
  return { promise, resolve };
}

describe('a consumer', () => {
  const inOrder = Array.from({ length: MESSAGES }, (_, at) => at);

  it('with concurrency 1 has one receive in flight and delivers in order', async () => {
    const { node, seen } = await busyNode(20);
    await using only = node;
    expect(await consumeAll(only, 1)).toEqual(inOrder);
    expect(seen).toMatchObject({ atOnce: 1, acked: { size: MESSAGES } });
  });

  it('with a concurrency of thousands overlaps its receives within the window and gets each message once', async () => {
    const { node, seen } = await busyNode(20, 3);
    await using only = node;
    const bodies = await consumeAll(only, 10_000);
    expect(bodies.toSorted((a, b) => Number(a) - Number(b))).toEqual(inOrder);
    expect(seen.acked.size).toBe(MESSAGES);
    expect(seen.atOnce).toBeGreaterThanOrEqual(3);
    expect(seen.askedAtOnce).toBeLessThanOrEqual(WINDOW);
    expect(seen.lonely).toBeLessThan(10);
  });

  it('stays within the window when blocking handlers make its requests smaller', async () => {
    const { node, seen } = await busyNode(20, 3);
    await using only = node;
    let started = 0;
    // Every 250th handler blocks for 6 ms, during which no timer can fire.
    const now = performance.now.bind(performance);
    using _ = jest
      .spyOn(performance, 'now')
      .mockImplementation(() => now() + 6 * Math.floor(started / 250));
    const bodies = await consumeAll(only, 10_000, () => {
      started += 1;
    });
    expect(bodies.toSorted((a, b) => Number(a) - Number(b))).toEqual(inOrder);
    expect(seen.acked.size).toBe(MESSAGES);
    expect(seen.askedAtOnce).toBeLessThanOrEqual(WINDOW);
  });

  it('returns to several concurrent receives after handling thousands of messages in a burst', async () => {
    const { node, seen } = await busyNode(200);
    await using only = node;
    let atWork = 0;
    const { promise: allAtWork, resolve: end } = withResolvers();
    const bodies = await consumeAll(only, 3000, () => {
      atWork += 1;
      if (atWork === 3000) end();
      return allAtWork;
    });
    expect(bodies).toHaveLength(MESSAGES);
    expect(seen.lonely).toBeLessThan(10);
  });

  it('expands a batch, acks adjacent messages with one token, and gets a result for each', async () => {
    const bodies = ['a', 'b', 'c', 'd', 'e'];
    const at = '2026-01-01T00:00:00.000Z';
    const run = { id: '7-41', sequence: 41, priority: 4, publishedAt: at, leaseExpiresAt: at };
    const acked: (readonly string[])[] = [];
    let isAsked = false;
    await using node = await V1Node.startAlone(({ body }, response) => {
      const { max = 0, settle, ack = settle?.ack ?? [] } = JSON.parse(body) as Asked;
      const messages = max > 0 && !isAsked ? [{ ...run, token: 'T', bodies }] : [];
      isAsked ||= max > 0;
      const [token] = ack;
      if (token !== undefined) acked.push(ack);
      const lost = { token, ok: false, code: 'lease-lost' };
      const settled = [{ token, count: 2, ok: true }, lost, { token, count: 2, ok: true }];
      const wait = ack.length === 0 && messages.length === 0 ? 20 : 0;
      const answer = { settled: ack.length === 0 ? [] : settled, messages };
      setTimeout(() => json(response, 200, answer), wait);
    });
    await using client = connect([node.url]);
    const seen: unknown[] = [];
    const acks: Promise<void>[] = [];
    for await (const delivery of client.topic('t').consume({ leaseMs: 30_000, prefetch: 5 })) {
      const { id, sequence, body, token, deliveries } = delivery;
      seen.push([id, sequence, body, token, deliveries]);
      acks.push(delivery.ack());
      if (seen.length === bodies.length) break;
    }
    const expected = bodies.map((body, index) => [
      `7-${41 + index}`,
      41 + index,
      body,
      `T.${index}`,
      1,
    ]);
    expect(seen).toEqual(expected);
    const results = await Promise.allSettled(acks);
    expect(results.map(({ status }) => status === 'fulfilled')).toEqual([
      true,
      true,
      false,
      true,
      true,
    ]);
    expect(acked).toEqual([['T.0-4']]);
  });

  it.each([
    { settled: [], messages: [1] },
    { settled: [], messages: [null] },
    { settled: [null], messages: [] },
    { settled: [] },
  ])('rejects %j as a receive response', async (answer) => {
    await using node = await V1Node.startAlone((_, response) => json(response, 200, answer));
    await using client = connect([node.url]);
    const received = client.topic('t').receive({ waitMs: 0 });
    await expect(received).rejects.toMatchObject({ code: 'unexpected-reply' });
  });

  it('stops even if the cluster is down, and a loop rethrows the error from its body', async () => {
    const { node } = await busyNode(20);
    const client = connect([node.url], { timeoutMs: 300 });
    const loop = async (): Promise<void> => {
      for await (const delivery of client.topic('t').consume({ prefetch: 100, leaseMs: 30_000 })) {
        await node[Symbol.asyncDispose]();
        await delivery.ack();
      }
    };
    await expect(loop()).rejects.toMatchObject({ retryable: true });
    await client.close();
  });
});
