import { describe, expect, it } from '@jest/globals';
import { FillingBatches } from '../src/leader/filling-batches.ts';
import { ReadyWatches, WATCHED_TOPICS_MAX } from '../src/leader/ready-watches.ts';

const WAIT_MS = 60_000;

/** Returns watches on a topic whose counts the test sets. `nextRound` fires the timers other than the waits. */
function createWatches() {
  const topic = { available: 0, requested: 0 };
  const rounds = new Set<() => void>();
  const timers = {
    after(ms: number, fire: () => void) {
      if (ms !== WAIT_MS) rounds.add(fire);
      return () => void rounds.delete(fire);
    },
  };
  const queue = {
    has: () => true,
    restoring: () => undefined,
    topic: () => undefined,
    findDueBatch: () => undefined,
  };
  const group = { logTime: () => undefined };
  const watches = new ReadyWatches({
    queue,
    timers,
    countAvailable: () => topic.available,
    onLeft: () => undefined,
    filling: new FillingBatches({ group, queue, timers }, () => undefined),
    countUnrequested: () => topic.available - topic.requested,
  });
  const told: number[] = [];
  for (let worker = 0; worker < 10; worker++)
    watches.add([{ topic: 'a', max: 1 }], WAIT_MS, () => told.push(worker));
  const nextRound = (): void => {
    for (const fire of Array.from(rounds)) if (rounds.delete(fire)) fire();
  };
  return { watches, topic, told, rounds, nextRound };
}

describe('many workers that wait for one topic', () => {
  it('are told oldest first, one for each message, and then twice as many until it is gone', () => {
    const { watches, topic, told, rounds, nextRound } = createWatches();
    topic.available = 1;
    watches.poll(['a']);
    expect(told).toEqual([0]);
    nextRound();
    expect(told).toEqual([0, 1, 2]);
    topic.available = 0;
    nextRound();
    expect([told.length, rounds.size]).toEqual([3, 0]);
  });

  it('are told of a requested message only if the request has left it', () => {
    const { watches, topic, told, nextRound } = createWatches();
    Object.assign(topic, { available: 1, requested: 1 });
    watches.poll(['a']);
    expect(told).toEqual([]);
    topic.requested = 0;
    nextRound();
    expect(told).toEqual([0]);
  });

  it('are refused beyond the limit of topics', () => {
    const { watches } = createWatches();
    const topics = Array.from({ length: WATCHED_TOPICS_MAX }, () => ({ topic: 'a', max: 1 }));
    const outcomes: unknown[] = [];
    watches.add(topics, WAIT_MS, (outcome) => outcomes.push(outcome));
    expect(outcomes).toEqual([{ kind: 'too-many' }]);
  });
});
