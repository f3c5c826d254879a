import { once } from 'node:events';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { headers } from '@rrmq/contract';
import { logIndex } from '@rrmq/raft';
import { afterLogIsApplied } from '../src/node/log-progress.ts';
import {
  LargeTransfers,
  TURN_MS_MAX,
  WAIT_MS_MAX,
} from '../src/wire/slow-clients/large-transfers.ts';
import { received, startNode } from './support/node-under-test.ts';
import { TestGroup } from './support/test-group.ts';
import { TopicCalls } from './support/v1-topic-calls.ts';

function after(delayMs: number, callback: () => void) {
  const timer = setTimeout(callback, delayMs);
  return () => clearTimeout(timer);
}

/** Enqueues transfers under a limit of 10 bytes, and records the positions of those that start. */
function enqueue(...sizes: number[]) {
  const transfers = new LargeTransfers({ after }, 10);
  const started: number[] = [];
  const ends: (() => void)[] = [];
  for (const [at, bytes] of sizes.entries())
    transfers.enqueue(
      'publish',
      bytes,
      { onDone: (end) => void ends.push(end) },
      () => void started.push(at),
    );
  return { transfers, started, end: (at: number) => ends[at]?.() };
}

describe('large transfers', () => {
  afterEach(() => jest.clearAllTimers());

  it('start in order as far as they fit, and alone if they exceed the limit', () => {
    const { started, end } = enqueue(4, 4, 20, 1);
    end(0);
    expect(started).toEqual([0, 1]);
    end(1);
    expect(started).toEqual([0, 1, 2]);
    end(2);
    expect(started).toEqual([0, 1, 2, 3]);
  });

  it('let another group overtake with one moderate transfer at a time', () => {
    const { transfers } = enqueue(10, 10);
    const started: string[] = [];
    const others = [
      ['documents', 3_000_000],
      ['ack', 1_000_000],
      ['ack', 1_000_000],
    ] as const;
    for (const [group, bytes] of others)
      transfers.enqueue(group, bytes, { onDone: () => undefined }, () => void started.push(group));
    expect(started).toEqual(['ack']);
  });

  it('never start after their client has left', () => {
    const { started, end } = enqueue(10, 10, 10);
    end(1);
    jest.runAllTimers();
    expect(started).toEqual([0, 2]);
  });

  it('lose their turn if they are slow, and free it only once', () => {
    const { started, end } = enqueue(10, 10, 10);
    jest.advanceTimersByTime(TURN_MS_MAX);
    end(0);
    expect(started).toEqual([0, 1]);
  });

  it('all start once within the longest wait', () => {
    const { started } = enqueue(...Array.from({ length: 100 }, () => 10));
    jest.advanceTimersByTime(WAIT_MS_MAX);
    expect(started).toHaveLength(100);
    jest.runAllTimers();
    expect(started).toHaveLength(100);
  });
});

describe('a wait for the log', () => {
  it.each([
    ['the entries are applied', { applied: logIndex(1000) }],
    ['the node loses its leadership', { role: 'follower' }],
  ] as const)('ends once when %s', async (_, change) => {
    const group = await TestGroup.start();
    const then = jest.fn();
    group.overrides = { last: logIndex(1000) };
    afterLogIsApplied(group, then);
    await group.run({ kind: 'advance' });
    expect(then).not.toHaveBeenCalled();
    group.overrides = { last: logIndex(2000), ...change };
    await group.run({ kind: 'advance' });
    await group.run({ kind: 'advance' });
    expect(then).toHaveBeenCalledTimes(1);
  });
});

describe('a node that transfers one large body at a time', () => {
  const body = 'x'.repeat(400_000);

  it('accepts and delivers a burst that exceeds its buffers', async () => {
    await using calls = await TopicCalls.start(
      {},
      { transferBytesMax: 1, arrivingBytesMax: 900_000 },
    );
    const callers = Array.from({ length: 8 });
    const published = await Promise.all(callers.map(() => calls.publish({ body })));
    expect(published.map((messages) => messages.length)).toEqual(callers.map(() => 1));
    const responses = await Promise.all(callers.map(() => calls.receive({ max: 1 })));
    expect(responses.map(({ messages }) => messages[0]?.body === body)).not.toContain(false);
  });

  it('starts the next upload only once it has applied its log', async () => {
    await using node = await startNode({ transferBytesMax: 1 });
    const { group } = node;
    await node.call('PUT', '/topic', { topic: 't' });
    // The log has one more entry than the upload's own.
    group.overrides = { last: logIndex(group.status().last + 2) };
    await node.call('PUT', '/message', { topic: 't', message: body });
    const text = JSON.stringify({ topic: 't', message: body });
    const waiting = node.connect();
    const answers = received(waiting);
    waiting.write(
      `PUT /message HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: ${text.length}\r\n${headers.progress}: 1\r\n\r\n${text}`,
    );
    expect(String(await once(waiting, 'data'))).toMatch(/^HTTP\/1\.1 102 /);
    await group.run({ kind: 'advance' });
    expect(await answers).toMatch(/HTTP\/1\.1 200 /);
  });

  it('reports progress to a waiting upload, and serves small requests in the meantime', async () => {
    await using node = await startNode({ transferBytesMax: 1 });
    await node.call('PUT', '/topic', { topic: 't' });
    const text = JSON.stringify({ topic: 't', message: body });
    const head = `PUT /message HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: ${text.length}\r\n`;
    const stalled = node.connect();
    stalled.write(`${head}Expect: 100-continue\r\n\r\n`);
    await once(stalled, 'data');
    const waiting = node.connect();
    const answers = received(waiting);
    waiting.write(`${head}${headers.progress}: 1\r\n\r\n${text}`);
    expect((await node.call('PUT', '/message', { topic: 't', message: 'small' })).status).toBe(200);
    expect(await answers).toMatch(/^HTTP\/1\.1 102 [^]*HTTP\/1\.1 200 /);
    stalled.destroy();
  });
});
