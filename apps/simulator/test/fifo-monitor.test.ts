import { describe, expect, it } from '@jest/globals';
import { SimRandom } from '@rrmq/raft/testing';
import {
  EMPTY,
  type FifoHistory,
  type Pop,
  type Publish,
  findViolation,
} from '../src/linearizability/fifo-monitor.ts';
import { isExplained } from './support/fifo-search.ts';

/** An operation without its start and end times. */
type Kind =
  | { readonly publish: readonly string[]; readonly known: boolean }
  | { readonly pop: Pop['got'] };

const isUnknown = (kind: Kind): boolean =>
  'publish' in kind ? !kind.known : kind.pop === undefined;

/** Yields every interleaving of the operations, as one `[beganAt, endedAt]` pair per operation. */
function* intervals(kinds: readonly Kind[]): Generator<[number, number][]> {
  const positions = kinds.map((): [number, number] => [-1, -1]);
  const ends = kinds.reduce((sum, kind) => sum + (isUnknown(kind) ? 1 : 2), 0);
  function* arrange(at: number): Generator<[number, number][]> {
    if (at === ends) {
      yield positions.map(([began, ended]) => [began, ended === -1 ? Infinity : ended]);
      return;
    }
    for (const [index, kind] of kinds.entries()) {
      const own = positions[index];
      if (own === undefined) continue;
      const side = own[0] === -1 ? 0 : 1;
      if (own[side] !== -1 || (side === 1 && isUnknown(kind))) continue;
      own[side] = at;
      yield* arrange(at + 1);
      own[side] = -1;
    }
  }
  yield* arrange(0);
}

function historyOf(kinds: readonly Kind[], positions: readonly [number, number][]): FifoHistory {
  const publishes: Publish[] = [];
  const pops: Pop[] = [];
  for (const [index, kind] of kinds.entries()) {
    const [beganAt, endedAt] = positions[index] ?? [0, 0];
    if ('publish' in kind) publishes.push({ values: kind.publish, beganAt, endedAt });
    else pops.push({ got: kind.pop, beganAt, endedAt });
  }
  return { publishes, pops };
}

const textOf = ({ publishes, pops }: FifoHistory): string =>
  [
    ...publishes.map(
      ({ values, beganAt, endedAt }) => `${values.join('+')} in ${beganAt}…${endedAt}`,
    ),
    ...pops.map(({ got, beganAt, endedAt }) => `${String(got)} out ${beganAt}…${endedAt}`),
  ].join(', ');

const hasUnknownPop = ({ pops }: FifoHistory): boolean => pops.some(({ got }) => got === undefined);
const hasBatch = ({ publishes }: FifoHistory): boolean =>
  publishes.some(({ values }) => values.length > 1);

/** Compares the monitor with the exhaustive search over many histories. */
class Comparison {
  histories = 0;
  explained = 0;
  /** Number of violations that the monitor missed. This is allowed only for histories with batches or unanswered pops. */
  missed = 0;

  add(history: FifoHistory): void {
    this.histories += 1;
    const violation = findViolation(history);
    const explained = isExplained(history);
    if (explained) this.explained += 1;
    if (explained === (violation === undefined)) return;
    if (!explained && (hasUnknownPop(history) || hasBatch(history))) this.missed += 1;
    else throw new Error(`${violation?.kind ?? 'nothing'} was found in ${textOf(history)}`);
  }

  /** Compares every interleaving of the given operations. */
  addAll(kinds: readonly Kind[]): void {
    for (const positions of intervals(kinds)) this.add(historyOf(kinds, positions));
  }
}

const published = (value: string, known = true): Kind => ({ publish: [value], known });
const popped = (got: Pop['got']): Kind => ({ pop: got });

/** Yields the Cartesian product of the lists. */
function* choices<T>([first, ...others]: readonly (readonly T[])[]): Generator<T[]> {
  if (first === undefined) {
    yield [];
    return;
  }
  for (const one of first) for (const rest of choices(others)) yield [one, ...rest];
}

const aPublish = (value: string): readonly Kind[] => [published(value), published(value, false)];
const aPop = (...values: readonly string[]): readonly Kind[] => [
  ...values.map((value) => popped(value)),
  popped(EMPTY),
  popped(undefined),
];

describe('the FIFO monitor agrees with an exhaustive search', () => {
  it.each([
    ['one publish and three pops', [aPublish('a'), aPop('a'), aPop('a'), aPop('a')]],
    ['two publishes and two pops', [aPublish('a'), aPublish('b'), aPop('a', 'b'), aPop('a', 'b')]],
    ['three publishes and a pop', [aPublish('a'), aPublish('b'), aPublish('c'), aPop('a', 'b')]],
  ])('on all histories of %s', (_, lists) => {
    const comparison = new Comparison();
    for (const kinds of choices(lists)) comparison.addAll(kinds);
    expect(comparison.histories).toBeGreaterThan(15_000);
    expect(comparison.explained).toBeGreaterThan(comparison.histories / 100);
    expect(comparison.missed).toBeLessThan(comparison.histories / 100);
  });

  it('on all histories of two publishes, two successful pops and an empty pop', () => {
    const comparison = new Comparison();
    comparison.addAll([published('a'), published('b'), popped('a'), popped('b'), popped(EMPTY)]);
    expect(comparison).toMatchObject({ histories: 113_400, missed: 0 });
  });

  it('on random histories of up to nine operations', () => {
    const comparison = new Comparison();
    const random = new SimRandom(1);
    for (let round = 0; round < 30_000; round += 1) comparison.add(randomHistory(random));
    const wrong = comparison.histories - comparison.explained;
    expect(comparison.explained).toBeGreaterThan(3_000);
    expect(wrong).toBeGreaterThan(2_000);
    expect(comparison.missed).toBeLessThan(wrong / 10);
  });
});

/**
 * Generates a valid history with lost responses, batches and overlapping intervals. Sometimes swaps two results to
 * break it.
 */
function randomHistory(random: SimRandom): FifoHistory {
  const queue: string[] = [];
  const publishes: Publish[] = [];
  const pops: Pop[] = [];
  const count = random.between(4, 9);
  for (let at = 0; at < count; at += 1) {
    const isKnown = random.chance(0.8);
    const happened = isKnown || random.chance(0.5);
    const beganAt = at - random.next() * 1.5;
    const endedAt = isKnown ? at + random.next() * 1.5 : Infinity;
    if (random.chance(0.5)) {
      const values = random.chance(0.2) ? [`${at}`, `${at}+`] : [`${at}`];
      if (happened) queue.push(...values);
      publishes.push({ values, beganAt, endedAt });
    } else {
      const got = happened ? (queue.shift() ?? EMPTY) : undefined;
      pops.push({ got: isKnown ? got : undefined, beganAt, endedAt });
    }
  }
  return random.chance(0.5) ? { publishes, pops } : { publishes, pops: shuffled(pops, random) };
}

/** Swaps the results of two random pops. */
function shuffled(pops: readonly Pop[], random: SimRandom): Pop[] {
  const known = pops.filter(({ got }) => got !== undefined);
  const one = known[random.between(0, known.length - 1)];
  const other = known[random.between(0, known.length - 1)];
  if (one === undefined || other === undefined) return [...pops];
  return pops.map((pop) => {
    if (pop === one) return { ...pop, got: other.got };
    return pop === other ? { ...pop, got: one.got } : pop;
  });
}

const put = (value: string, beganAt: number, endedAt: number): Publish => ({
  values: [value],
  beganAt,
  endedAt,
});
const take = (got: Pop['got'], beganAt: number, endedAt: number): Pop => ({
  got,
  beganAt,
  endedAt,
});

describe('the FIFO monitor detects', () => {
  it.each<[string, FifoHistory, string, readonly string[]]>([
    [
      'a message that was never published',
      { publishes: [], pops: [take('x', 0, 1)] },
      'invented',
      ['x'],
    ],
    [
      'a message that is popped twice',
      { publishes: [put('a', 0, 1)], pops: [take('a', 2, 3), take('a', 2, 4)] },
      'popped twice',
      ['a'],
    ],
    [
      'a message that is popped before it is published',
      { publishes: [put('a', 2, 3)], pops: [take('a', 0, 1)] },
      'popped before it was published',
      ['a'],
    ],
    [
      'two messages out of order',
      {
        publishes: [put('a', 0, 1), put('b', 2, 3)],
        pops: [take('b', 4, 5), take('a', 6, 7)],
      },
      'overtaken',
      ['a', 'b'],
    ],
    [
      'two messages from one batch out of order',
      {
        publishes: [{ values: ['a', 'b'], beganAt: 0, endedAt: 9 }],
        pops: [take('b', 1, 2), take('a', 3, 4)],
      },
      'overtaken',
      ['a', 'b'],
    ],
    [
      'an acked message that is skipped and never popped',
      { publishes: [put('a', 0, 1), put('b', 2, 3)], pops: [take('b', 4, 5)] },
      'lost',
      ['a'],
    ],
    [
      'two lost messages and only one unanswered pop',
      {
        publishes: [put('a', 0, 1), put('b', 0, 1)],
        pops: [take(undefined, 2, Infinity), take(EMPTY, 4, 5)],
      },
      'lost',
      ['b'],
    ],
    [
      'a lost message when the only unanswered pop started too late to take it',
      {
        publishes: [put('a', 0, 1), put('b', 2, 3)],
        pops: [take('b', 4, 5), take(undefined, 6, Infinity)],
      },
      'lost',
      ['a'],
    ],
    [
      'an empty pop served from stale state',
      { publishes: [put('a', 0, 1)], pops: [take(EMPTY, 2, 3), take('a', 4, 5)] },
      'reported empty while a message was queued',
      ['a'],
    ],
    [
      'an empty pop while two overlapping messages kept the queue non-empty',
      {
        publishes: [put('a', 0, 1), put('b', 3, 4)],
        pops: [take(EMPTY, 2, 8), take('a', 6, 7), take('b', 9, 10)],
      },
      'reported empty while a message was queued',
      ['a'],
    ],
  ])('%s', (_, history, kind, values) => {
    expect(findViolation(history)).toEqual({ kind, values });
    expect(isExplained(history)).toBe(false);
  });

  it('a violation among 100,000 operations, which requires O(n log n) time', () => {
    const publishes: Publish[] = [];
    const pops: Pop[] = [];
    for (let at = 0; at < 50_000; at += 1) {
      publishes.push(put(`${at}`, at, at + 3));
      pops.push(take(`${at}`, at + 2, at + 5));
    }
    expect(findViolation({ publishes, pops })).toBeUndefined();
    pops[49_000] = take(EMPTY, 49_000, 49_001);
    expect(findViolation({ publishes, pops })).toMatchObject({ kind: 'lost' });
  });

  it('no violation when all operations overlap', () => {
    const publishes = [put('a', 0, 9), put('b', 0, 9)];
    const pops = [take('b', 0, 9), take('a', 0, 9), take(EMPTY, 0, 9)];
    expect(findViolation({ publishes, pops })).toBeUndefined();
  });
});
