import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { type Delivered, receive, v1 } from '../support/v1-calls.ts';

const ROUNDS = 5;
const BATCH = 5;

describe('batches with idempotency keys', () => {
  it('Q02 Q06 are stored once and in order across failovers and nacks', async () => {
    await using cluster = await TestCluster.start(3);
    const url = cluster.url((await cluster.leader()).index);
    await v1(url, 'PUT', 'topics/t', { backoff: { initialMs: 0, maxMs: 0 } });
    for (let round = 0; round < ROUNDS; round += 1) {
      const { index } = await cluster.leader();
      const lost = publish(cluster.url(index), round).catch(() => undefined);
      // For even batches, only the response is discarded. Odd batches may be lost entirely.
      if (round % 2 === 0) await lost;
      else await setImmediate();
      await cluster.node(index).kill();
      await lost;
      await until('the batch is taken', async () => {
        const leader = await cluster.leader();
        const status = await publish(cluster.url(leader.index), round).catch(() => 0);
        return status === 201;
      });
      await cluster.spawn(index).logged('listening');
    }
    const next = cluster.url((await cluster.leader()).index);
    const all = Array.from({ length: ROUNDS * BATCH }, (_, i) => i);
    expect(await ackOneByOne(next)).toEqual(all);
  });
});

/** Publishes one batch and returns the response status. */
async function publish(url: string, round: number): Promise<number> {
  const messages = Array.from({ length: BATCH }, (_, i) => ({ body: round * BATCH + i }));
  const { status } = await fetch(`${url}/v1/topics/t/messages`, {
    method: 'POST',
    redirect: 'manual',
    headers: { 'content-type': 'application/json', 'idempotency-key': `round-${round}` },
    body: JSON.stringify({ messages }),
  });
  return status;
}

/** Repeatedly receives three messages, acks the first and returns the others to the queue. Returns the acked bodies. */
async function ackOneByOne(url: string): Promise<unknown[]> {
  const acked: unknown[] = [];
  for (;;) {
    const [first, second, third] = await receive(url, 't', { max: 3, waitMs: 0 });
    if (first === undefined) return acked;
    const tokens = (each: Delivered | undefined) => (each === undefined ? [] : [each.token]);
    const nack = tokens(second).map((token) => ({ token }));
    await v1(url, 'POST', 'topics/t/settle', {
      ack: [first.token],
      nack,
      release: tokens(third),
    });
    acked.push(first.body);
  }
}
