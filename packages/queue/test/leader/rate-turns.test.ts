import { describe, expect, it } from '@jest/globals';
import type { Settlement } from '@rrmq/queue';
import * as fc from 'fast-check';
import { TURN_EXTENSION_MS_MAX, TURN_GRACE_MS } from '../../src/leader/rate-turns.ts';
import { bodiesOf } from '../support/machine-world.ts';
import {
  CALLS,
  MINUTE_MS,
  RateWorld,
  type Start,
  TOKENS,
  type WorkerOptions,
  findPeak,
} from '../support/rate-world.ts';
import { publishOf, settingsWith } from '../support/script.ts';

const TOPICS = ['a', 'b', 'c'];

const repeat = (count: number, tokens: number): number[] => Array<number>(count).fill(tokens);

const drawCosts = (count: number, min: number, max: number, seed: number): number[] =>
  fc.sample(fc.integer({ min, max }), { seed, numRuns: count, unbiased: true });

const sumTokens = (starts: readonly Start[]): number =>
  starts.reduce((sum, { tokens }) => sum + tokens, 0);

const countReceives = ({ leader }: RateWorld): number =>
  leader.entries.filter((kind) => kind === 'receive').length;

function expectWithinLimits({ starts }: RateWorld): void {
  expect(findPeak(starts, MINUTE_MS)).toBeLessThanOrEqual(TOKENS.limit);
  expect(findPeak(starts, MINUTE_MS, () => 1)).toBeLessThanOrEqual(CALLS.limit);
}

const reportAndAck = (token: Buffer, { tokens }: Start): Settlement[] => [
  { action: 'cost', token, cost: { tokens } },
  { action: 'cost', token, cost: { tokens } },
  { action: 'ack', token },
];

const WORKERS: [string, WorkerOptions][] = [
  ['long polls', {}],
  ['watches', { watches: true }],
];

/** Plays a worker whose only slot comes free, and then runs another topic's job. Returns whether it got a job of `a`. */
function askAndStayBusy(world: RateWorld, busyMs: number): boolean {
  const { leader } = world;
  const open = leader.receive({ topic: 'a', max: 1, waitMs: 0, sharesSlots: true });
  while (open.outcome === undefined) world.pass(20);
  const cancel = leader.receives.watch([{ topic: 'a', max: 1 }], MINUTE_MS, () => undefined);
  world.pass(busyMs);
  cancel();
  return open.outcome.kind === 'received';
}

describe('the limits of shared rates', () => {
  it.each([
    ['tokens', 50, 400, (starts: Start[]) => sumTokens(starts) / TOKENS.limit],
    ['calls', 1, 40, (starts: Start[]) => starts.length / CALLS.limit],
  ])('hold in every period, and 97 percent of the %s are used', async (_, min, max, share) => {
    const world = await RateWorld.start();
    for (const [seed, topic] of TOPICS.entries()) {
      world.publish(topic, drawCosts(900, min, max, seed));
      world.work(topic, { watches: topic === 'c' });
    }
    world.pass(4 * MINUTE_MS);
    expectWithinLimits(world);
    expect(share(world.starts) / 4).toBeGreaterThanOrEqual(0.97);
    for (const topic of TOPICS)
      expect(world.countIn(topic)).toBeGreaterThan(0.3 * world.starts.length);
  });

  it('do not repeat the first burst in later periods', async () => {
    const world = await RateWorld.start();
    world.publish('a', repeat(900, 200));
    world.work('a');
    world.pass(4 * MINUTE_MS);
    // A provider sees two periods overlap by as much as the latencies of the calls differ.
    expect(findPeak(world.starts, MINUTE_MS + 500)).toBeLessThanOrEqual(1.02 * TOKENS.limit);
    expect(sumTokens(world.starts)).toBeGreaterThan(0.97 * 4 * TOKENS.limit);
  });

  it('hold through failovers and repeated reports of estimates that are twice too high', async () => {
    const world = await RateWorld.start();
    for (const [seed, topic] of TOPICS.entries()) {
      world.publish(topic, drawCosts(500, 50, 400, seed), (tokens) => 2 * tokens);
      world.work(topic, { finish: reportAndAck });
    }
    for (let failovers = 0; failovers < 18; failovers += 1) {
      world.pass(10_000);
      world.leader.settle();
      world.leader.enterTerm(true);
    }
    expectWithinLimits(world);
    expect(sumTokens(world.starts)).toBeGreaterThan(0.9 * 3 * TOKENS.limit);
  });

  it('hold when a hundred stalled jobs get their refunds at once', async () => {
    const world = await RateWorld.start();
    const refunds: Settlement[] = [];
    world.publish('a', repeat(100, 10), () => 1000);
    world.work('a', {
      finish: (token, start) => (refunds.push(...reportAndAck(token, start)), []),
    });
    world.pass(3 * MINUTE_MS, 50);
    expect(world.starts).toHaveLength(100);
    world.publish('b', repeat(200, 1000));
    world.work('b');
    world.settle('a', refunds);
    world.pass(2 * MINUTE_MS, 50);
    expectWithinLimits(world);
    expect(world.countIn('b')).toBeGreaterThan(70);
  });

  it('slow down to the true costs if the estimates are twice too low', async () => {
    const world = await RateWorld.start();
    world.publish('a', repeat(900, 400), () => 200);
    world.work('a', { finish: reportAndAck });
    world.pass(4 * MINUTE_MS, 50);
    expect(sumTokens(world.starts) / (4 * TOKENS.limit)).toBeCloseTo(1, 1);
  });
});

describe('the turns of topics that share rates', () => {
  it.each(WORKERS)('start a job of the whole limit within two periods, with %s', async (_, how) => {
    const world = await RateWorld.start();
    for (const topic of ['a', 'b']) {
      world.publish(topic, repeat(900, 200));
      world.work(topic);
    }
    world.pass(MINUTE_MS / 2);
    const publishedAt = world.leader.nowMs;
    world.publish('c', [TOKENS.limit]);
    world.work('c', how);
    world.pass(3 * MINUTE_MS, 50);
    const { at = Infinity } = world.starts.find(({ topic }) => topic === 'c') ?? {};
    expect(at - publishedAt).toBeLessThanOrEqual(2 * MINUTE_MS);
    expect(world.starts.at(-1)?.at).toBeGreaterThan(at);
    expectWithinLimits(world);
  });

  it('do not let a topic that was idle pass a large job', async () => {
    const world = await RateWorld.start();
    for (const topic of TOPICS) world.work(topic);
    world.publish('a', [100]);
    world.pass(1000);
    world.publish('c', [TOKENS.limit]);
    world.pass(MINUTE_MS - 2000, 100);
    world.publish('b', [100]);
    world.pass(2000);
    expect(world.starts.map(({ topic }) => topic)).toEqual(['a', 'c']);
  });

  it.each(WORKERS)('skip a topic whose worker has left, with %s', async (_, how) => {
    const world = await RateWorld.start();
    world.publish('a', repeat(900, 100));
    world.publish('b', [TOKENS.limit]);
    world.publish('c', [TOKENS.limit]);
    world.work('a');
    world.pass(1000);
    const stop = world.work('c', how);
    world.pass(5000);
    const before = world.starts.length;
    expect(world.leader.receives.isTurnBlocked('a')).toBe(true);
    stop();
    world.pass(TURN_GRACE_MS + 200);
    expect(world.starts.length).toBeGreaterThan(before);
  });

  it('skip a topic whose worker keeps watching but never takes its job', async () => {
    const world = await RateWorld.start();
    world.publish('a', [1]);
    world.publish('b', [1]);
    const watch = () =>
      world.leader.receives.watch([{ topic: 'a', max: 1 }], 1000, () => undefined);
    watch();
    world.work('b');
    for (let ms = 0; ms <= TURN_GRACE_MS + 100; ms += 100) {
      watch();
      world.pass(100);
    }
    expect(world.countIn('b')).toBe(1);
  });

  it.each([
    ['a unit', { rates: [{ ...CALLS, limit: 50, periodMs: 1000, burst: 5 }] }],
    ['no unit', { rate: { limit: 50, periodMs: 1000, burst: 5 } }],
  ])('go on while a busy worker leaves its turn open, under a rate with %s', async (_, rates) => {
    const world = await RateWorld.start(rates);
    world.publish('a', repeat(10, 1));
    world.publish('b', repeat(900, 1));
    world.work('b');
    for (let polls = 0; polls < 10; polls += 1) {
      world.leader.receives.watch([{ topic: 'a', max: 1 }], 1000, () => undefined);
      world.pass(TURN_GRACE_MS - 100, 5);
      // The worker has a free slot again, and the other topic has left room for its job.
      const open = world.leader.receive({ topic: 'a', max: 1, waitMs: 0 });
      world.pass(20, 5);
      expect(bodiesOf(open)).toEqual(['1']);
    }
    expect(world.countIn('b')).toBeGreaterThan(170);
  });

  it('serve a worker with shared slots that asks between two turns of a backlog', async () => {
    const world = await RateWorld.start({ rate: { limit: 10, periodMs: 1000, burst: 1 } });
    world.publish('a', repeat(5, 1));
    world.publish('b', repeat(100, 1));
    world.work('b');
    for (let polls = 0; polls < 5; polls += 1) {
      world.pass(330, 10);
      const open = world.leader.receive({ topic: 'a', max: 1, waitMs: 0, sharesSlots: true });
      world.pass(TURN_GRACE_MS, 10);
      expect(bodiesOf(open)).toEqual(['1']);
    }
  });

  it.each([
    ['a large job', { rates: [{ ...TOKENS, limit: 1000, periodMs: 2000, burst: 100 }] }, 900],
    ['a job under a slow rate', { rate: { limit: 1, periodMs: 1000, burst: 1 } }, 1],
  ])('start %s whose worker was too busy for its first turn', async (_, rates, tokens) => {
    const world = await RateWorld.start(rates);
    world.publish('a', repeat(9, tokens));
    world.publish('b', repeat(900, 50));
    world.work('b');
    world.pass(3000);
    const served = Array.from({ length: 6 }, () => askAndStayBusy(world, 8100));
    expect(served.map(Number).join('')).not.toContain('000');
    expect(world.countIn('b')).toBeGreaterThan(20);
  });

  it('extend only one turn for a late worker that then stops', async () => {
    const world = await RateWorld.start({ rate: { limit: 1, periodMs: 1000, burst: 1 } });
    world.publish('a', [1]);
    world.publish('b', repeat(900, 1));
    world.work('b');
    world.pass(100);
    expect(askAndStayBusy(world, 2 * MINUTE_MS)).toBe(false);
    expect(askAndStayBusy(world, TURN_EXTENSION_MS_MAX + 3000)).toBe(false);
    const before = world.countIn('b');
    for (let seconds = 0; seconds < 20; seconds += 1) {
      world.leader.receives.watch([{ topic: 'a', max: 1 }], 1000, () => undefined);
      world.pass(1000);
    }
    expect(world.countIn('b') - before).toBeGreaterThan(12);
  });

  it('do not wait for a client that polls now and then', async () => {
    const world = await RateWorld.start({ rate: { limit: 4, periodMs: 1000, burst: 1 } });
    world.publish('a', repeat(9, 1));
    world.publish('b', repeat(900, 1));
    world.work('b');
    world.pass(700);
    for (let polls = 0; polls < 4; polls += 1) {
      const before = world.countIn('b');
      world.leader.receive({ topic: 'a', max: 1, waitMs: 0 });
      world.pass(5000, 50);
      expect(world.countIn('b') - before).toBeGreaterThan(12);
    }
  });

  it('alternate under a single rate without a unit', async () => {
    const world = await RateWorld.start({ rate: { limit: 6, periodMs: MINUTE_MS, burst: 1 } });
    for (const topic of ['a', 'b']) {
      world.publish(topic, repeat(10, 1));
      world.work(topic);
    }
    world.pass(MINUTE_MS - 1000, 100);
    expect(world.starts.map(({ topic }) => topic).join('')).toBe('ababab');
  });

  it('serve requests that do not wait, whether or not a turn is in flight', async () => {
    const { leader } = await RateWorld.start();
    for (const topic of TOPICS) leader.run(publishOf(topic, [topic]));
    const opens = TOPICS.map((topic) => leader.receive({ topic, waitMs: 0 }));
    leader.settle();
    expect(opens.map(bodiesOf)).toEqual([['a'], ['b'], ['c']]);
  });

  it('end a request that does not wait while another topic waits for its quota', async () => {
    const world = await RateWorld.start();
    world.publish('a', [1, TOKENS.limit]);
    world.publish('b', [1]);
    world.work('a');
    world.pass(200);
    const open = world.leader.receive({ topic: 'b', waitMs: 0 });
    world.leader.settle();
    expect(open.outcome?.kind).toBe('empty');
  });

  it('judge a batch that fills up by its own first job', async () => {
    const world = await RateWorld.start();
    const job = (key: string, tokens: number) => ({
      text: `${tokens}`,
      key,
      job: { cost: { tokens } },
    });
    world.publish('b', [30_000]);
    world.work('b');
    world.leader.run(publishOf('a', [job('small', 1), job('full', 20_000), job('full', 2)]));
    world.work('a', { byKey: true, max: 2, fillMs: 10 * MINUTE_MS });
    world.pass(MINUTE_MS + 1000, 100);
    expect(world.starts.map(({ tokens }) => tokens)).toEqual([30_000, 20_000, 2]);
    expect(countReceives(world)).toBe(2);
  });

  it('end when a waiting topic stops sharing', async () => {
    const world = await RateWorld.start();
    world.publish('a', [1, TOKENS.limit]);
    world.work('a');
    world.pass(200);
    world.publish('b', [2]);
    world.work('b');
    world.leader.run({ kind: 'update-topic', topic: 'a', settings: settingsWith() });
    world.pass(100);
    expect([world.countIn('a'), world.countIn('b')]).toEqual([2, 1]);
  });

  it('let a topic take many jobs in one command while the others are idle', async () => {
    const world = await RateWorld.start();
    for (const topic of TOPICS) world.work(topic);
    world.publish('a', repeat(10, 1));
    world.pass(100);
    expect([world.starts.length, countReceives(world)]).toEqual([10, 1]);
  });

  it('go on after a proposal is refused', async () => {
    const world = await RateWorld.start();
    for (const topic of ['a', 'b']) world.publish(topic, [1]);
    for (const topic of ['a', 'b']) world.work(topic);
    world.leader.offered[0]?.refuse('unconfirmed');
    world.pass(200);
    expect(world.starts).toHaveLength(2);
  });
});

describe('the log of a leader with shared rates', () => {
  it.each(WORKERS)('has no empty receive for a blocked backlog, with %s', async (_, how) => {
    const world = await RateWorld.start();
    for (const topic of TOPICS) {
      world.publish(topic, repeat(5, 25_000));
      world.work(topic, how);
    }
    for (let ms = 0; ms < 3 * MINUTE_MS; ms += 10_000) {
      world.leader.publish(['1'], {}, 'a');
      world.pass(10_000, 100);
    }
    expect(world.starts).toHaveLength(3);
    expect(countReceives(world)).toBe(3);
    expect(world.leader.entries).not.toContain('advance');
  });

  it.each([
    ['rates', { rates: [CALLS] }],
    ['a single rate', { rate: { limit: 100, periodMs: 1000, burst: 10 } }],
  ])('has no delivery while a consumer has paused %s', async (_, settings) => {
    const world = await RateWorld.start(settings);
    world.publish('a', [1]);
    const stop = world.work('a', {
      finish: (token) => [{ action: 'release', token, delayMs: 5000, pausesTopic: true }],
    });
    world.pass(40);
    stop();
    const pausedAt = world.leader.nowMs;
    for (const topic of TOPICS) world.work(topic, { watches: topic === 'c' });
    for (const topic of TOPICS) world.leader.publish(['1'], {}, topic);
    world.pass(4900);
    expect([world.starts.length, countReceives(world)]).toEqual([1, 1]);
    world.pass(300);
    expect(world.starts).toHaveLength(5);
    expect(world.starts[1]?.at).toBeGreaterThanOrEqual(pausedAt + 5000);
  });
});

it('ends the timed-out requests of a long line, although jobs keep fitting', async () => {
  const world = await RateWorld.start({ rates: [{ ...CALLS, limit: 1000, burst: 1000 }] });
  world.publish('a', repeat(500, 1));
  const outcomes: string[] = [];
  for (let count = 0; count < 200; count += 1) {
    const request = { topic: 'a', max: 1, settle: [], waitMs: 0 };
    world.leader.receives.receive(request, ({ kind }) => outcomes.push(kind));
  }
  world.pass(TURN_GRACE_MS + 100);
  expect(outcomes).toHaveLength(200);
  expect(outcomes.indexOf('empty')).toBeGreaterThan(20);
});

it('reports the time of the next turn to a frozen clock, and serves it after a jump', async () => {
  const world = await RateWorld.start();
  const { leader } = world;
  world.publish('a', [TOKENS.limit, TOKENS.limit]);
  world.work('a');
  world.pass(100);
  const dueAt = (world.starts[0]?.at ?? 0) + MINUTE_MS;
  expect(leader.receives.serveDueBatches()).toBe(dueAt);
  leader.nowMs = dueAt;
  leader.receives.serveDueBatches();
  leader.settle();
  expect(world.starts[1]?.at).toBe(dueAt);
  expect(leader.receives.serveDueBatches()).toBe(Infinity);
});
