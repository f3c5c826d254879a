import { describe, expect, it } from '@jest/globals';
import type { Settled } from '@rrmq/queue/internal';
import { SimRandom } from '@rrmq/raft/testing';
import { specificationOf } from '../src/linearizability/lease-specification.ts';
import type { Group, GroupOperation, Part } from '../src/linearizability/lease-state.ts';
import { searchHistory } from '../src/linearizability/search.ts';
import { hasOrder } from './support/exhaustive-search.ts';

const STEPS_MAX = 100_000;

/** An operation without its start and end times. */
interface Kind {
  readonly part: Part;
  /** The operation's log time, if known. */
  readonly at?: number;
  readonly isAnswered: boolean;
}

const lease = (sequence: number, delivery: number, failures: number, at: number): Kind => ({
  part: { kind: 'lease', sequence, delivery, failures, expiresAt: at + 1_000, leaseMs: 1_000 },
  at,
  isAnswered: true,
});

const settle = (action: 'ack' | 'nack' | 'release', result: Settled | undefined): Kind => ({
  part: {
    kind: 'settle',
    sequence: 1,
    delivery: 1,
    action,
    delayMs: action === 'nack' ? 700 : 0,
    leaseMs: [1_000, 1_000],
    result,
  },
  isAnswered: result !== undefined,
});

const add = (sequence: number): Kind => ({
  part: { kind: 'add', sequence, delayMs: 0, mayBeDelayed: false },
  at: 0,
  isAnswered: true,
});

const DONE: Settled = { ok: true, already: false };
const LOST: Settled = { ok: false, code: 'lease-lost' };

const KINDS: readonly Kind[] = [
  add(2),
  lease(1, 1, 0, 100),
  lease(1, 2, 0, 300),
  lease(1, 2, 1, 900),
  lease(1, 2, 1, 1_100),
  lease(2, 1, 0, 200),
  settle('ack', DONE),
  settle('ack', LOST),
  settle('ack', undefined),
  settle('nack', DONE),
  settle('nack', undefined),
  settle('release', DONE),
  settle('release', { ok: false, code: 'settled-otherwise' }),
  { part: { kind: 'pop', sequence: 1 }, isAnswered: true },
];

function operationOf({ part, at, isAnswered }: Kind, [beganAt, endedAt]: Ends): GroupOperation {
  const times = { from: at ?? 0, to: at ?? Infinity };
  const end = isAnswered ? endedAt : Infinity;
  return { who: 'client', parts: [part], beganAt, endedAt: end, at: times, unseen: 0 };
}

type Ends = readonly [beganAt: number, endedAt: number];

const groupOf = (operations: readonly GroupOperation[]): Group => ({
  name: 'key k',
  operations,
  lifetimes: new Map(),
  failuresMin: 5,
  steppedMs: 0,
  backoffMs: () => 0,
});

/** Yields every interleaving of the start and end times of `count` operations. */
function* intervals(count: number): Generator<readonly Ends[]> {
  const positions = Array.from({ length: count }, (): [number, number] => [-1, -1]);
  function* arrange(at: number): Generator<readonly Ends[]> {
    if (at === 2 * count) yield positions.map(([began, ended]): Ends => [began, ended]);
    for (const own of positions) {
      const side = own[0] === -1 ? 0 : 1;
      if (own[side] !== -1) continue;
      own[side] = at;
      yield* arrange(at + 1);
      own[side] = -1;
    }
  }
  yield* arrange(0);
}

/** Yields all combinations of `count` items, with repetition. */
function* selections<T>(list: readonly T[], count: number): Generator<readonly T[]> {
  if (count === 0) {
    yield [];
    return;
  }
  for (const [at, one] of list.entries()) {
    for (const rest of selections(list.slice(at), count - 1)) yield [one, ...rest];
  }
}

/** Compares the windowed search with the exhaustive search over many histories. */
class Comparison {
  histories = 0;
  explained = 0;

  add(operations: readonly GroupOperation[]): void {
    const specification = specificationOf(groupOf(operations));
    const { violation, unknown } = searchHistory(specification, operations, STEPS_MAX);
    const isExplained = hasOrder(specification, operations);
    this.histories += 1;
    if (isExplained) this.explained += 1;
    if (unknown > 0 || isExplained !== (violation === undefined)) {
      throw new Error(
        `${isExplained ? 'nothing' : 'a violation'} in ${JSON.stringify(operations)}`,
      );
    }
  }
}

describe('the windowed search', () => {
  it('agrees with an exhaustive search on all histories of one message and three operations', () => {
    const comparison = new Comparison();
    const first = operationOf(add(1), [-2, -1]);
    for (const kinds of selections(KINDS, 3)) {
      for (const ends of intervals(3)) {
        const operations = kinds.map((kind, at) => operationOf(kind, ends[at] ?? [0, 0]));
        comparison.add([first, ...operations]);
      }
    }
    expect(comparison.histories).toBe(560 * 90);
    expect(comparison.explained).toBeGreaterThan(2_000);
    expect(comparison.explained).toBeLessThan(comparison.histories / 2);
  });

  it('agrees with an exhaustive search on random histories of two messages and up to six operations', () => {
    const comparison = new Comparison();
    const random = new SimRandom(1);
    const [, ...kinds] = KINDS;
    for (let round = 0; round < 8_000; round += 1) {
      const operations = Array.from({ length: random.between(3, 6) }, (_, at) => {
        const kind = kinds[random.between(0, kinds.length - 1)] ?? add(1);
        const ends: Ends = [at - 2 * random.next(), at + 2 * random.next()];
        return operationOf(kind, ends);
      });
      const both = [add(1), add(2)].map((kind, at) => operationOf(kind, [at - 9, at - 8.5]));
      comparison.add([...both, ...operations]);
    }
    expect(comparison.explained).toBeGreaterThan(100);
  });

  it('reports windows as unknown when it reaches the step limit', () => {
    const kinds = [add(1), lease(1, 1, 0, 100), settle('ack', undefined), settle('ack', DONE)];
    const operations = kinds.map((kind) => operationOf(kind, [0, 1]));
    const later = operationOf(lease(1, 2, 1, 5_000), [2, 3]);
    const specification = specificationOf(groupOf([...operations, later]));
    const search = (steps: number) => searchHistory(specification, [...operations, later], steps);
    expect(search(2)).toEqual({ windows: 2, ok: 0, unknown: 2, violation: undefined });
    expect(search(STEPS_MAX)).toMatchObject({ windows: 2, ok: 1, unknown: 0 });
    expect(search(STEPS_MAX).violation?.window).toEqual([later]);
  });
});
