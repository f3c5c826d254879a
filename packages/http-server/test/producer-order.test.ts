import { describe, expect, it, jest } from '@jest/globals';
import { formatProducerHeaders } from '@rrmq/contract/internal';
import { NodeTimers } from '@rrmq/raft';
import { HOLD_MS, ProducerOrder, TRACKED_MAX } from '../src/node/producer-order.ts';
import { until } from './support/node-under-test.ts';
import { TopicCalls, refusal } from './support/v1-topic-calls.ts';

const HELD_BYTES_MAX = 64 * 1024 * 1024;

/** Feeds steps written as `epoch.sequence` to a `ProducerOrder`. A step that ends in `!` may not wait. */
function start() {
  const timers = new Set<() => void>();
  const order = new ProducerOrder(
    {
      after: (delayMs, callback) => {
        expect(delayMs).toBe(HOLD_MS);
        timers.add(callback);
        return () => void timers.delete(callback);
      },
    },
    HELD_BYTES_MAX,
  );
  const proposed: string[] = [];
  const add = (steps: string, { id = 'p', topic = 't', bytes = 1 } = {}): string => {
    for (const text of steps.split(' ')) {
      const [epoch = 0, sequence = 0] = text.split('.').map((part) => Number.parseInt(part, 10));
      const waitingBytes = text.endsWith('!') ? undefined : bytes;
      const propose = (): void => void proposed.push(`${epoch}.${sequence}`);
      order.add({ topic, step: { id, epoch, sequence }, waitingBytes, propose });
    }
    return proposed.splice(0).join(' ');
  };
  const expireOldest = (): string => {
    [...timers][0]?.();
    return proposed.splice(0).join(' ');
  };
  return { add, expireOldest, timers };
}

describe("the order of a producer's requests", () => {
  it.each([
    ['restores the order', '0.3 0.2 0.4 0.1', '0.1 0.2 0.3 0.4'],
    ['does not hold a retry', '0.1 0.2 0.3 0.2 0.4', '0.1 0.2 0.3 0.2 0.4'],
    ['waits for the start of a new epoch', '0.1 1.2 1.1', '0.1 1.1 1.2'],
    ['does not hold a fenced request', '0.3 1.1 0.5', '1.1 0.3 0.5'],
    ['holds only requests that ask for it', '0.8 0.7!', '0.7 0.8'],
  ])('%s', (_, arrivals, proposals) => {
    const { add, timers } = start();
    expect(add(arrivals)).toBe(proposals);
    expect(timers.size).toBe(0);
  });

  it('is separate for each producer and topic', () => {
    const { add } = start();
    const results = [add('0.2'), add('0.1', { id: 'q' }), add('0.1', { topic: 'u' })];
    expect(results).toEqual(['', '0.1', '0.1']);
  });

  it('is kept among the waiting requests when the missing one never arrives', () => {
    const { add, expireOldest } = start();
    expect(add('0.8 0.5 0.6 0.9 0.11')).toBe('');
    expect([expireOldest(), expireOldest()]).toEqual(['0.5 0.6 0.8 0.9', '0.11']);
  });

  it('holds a bounded number of bytes', () => {
    const { add, expireOldest } = start();
    const large = { bytes: HELD_BYTES_MAX };
    expect([add('0.2', large), add('0.2', { id: 'q' })]).toEqual(['', '0.2']);
    expect([expireOldest(), add('0.4', large)]).toEqual(['0.2', '']);
  });

  it('forgets the least recently active producer', () => {
    const { add } = start();
    for (const id of ['active', 'idle', 'active']) add('0.1', { id });
    for (let count = 1; count < TRACKED_MAX; count++) add('0.1', { id: String(count) });
    expect([add('0.2', { id: 'active' }), add('0.2', { id: 'idle' })]).toEqual(['0.2', '']);
  });
});

const waiting = (sequence: number): object => ({
  ...formatProducerHeaders({ producerId: 'p', epoch: 0, sequence }),
  Prefer: 'sequence=wait',
});

describe('a publish with Prefer: sequence=wait', () => {
  it('is applied after the request that it overtook', async () => {
    await using calls = await TopicCalls.start();
    // On a slow machine, the hold could expire before the first request arrives.
    const hold = jest.spyOn(NodeTimers.prototype, 'after').mockReturnValueOnce(() => undefined);
    const second = calls.publish({ body: 2 }, waiting(2));
    await until(() => hold.mock.calls.length > 0);
    hold.mockRestore();
    await Promise.all([calls.publish({ body: 1 }, waiting(1)), second]);
    expect((await calls.receive()).messages).toMatchObject([{ body: 1 }, { body: 2 }]);
  });

  it('is rejected if the missing request does not arrive', async () => {
    await using calls = await TopicCalls.start();
    const answer = calls.post('messages', { body: 2 }, waiting(2));
    expect(await refusal(answer)).toEqual([409, 'producer-sequence-gap']);
  });
});
