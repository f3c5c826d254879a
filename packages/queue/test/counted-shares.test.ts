import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { AttemptCounts } from '../src/observations/attempt-counts.ts';
import { DeathCounts } from '../src/observations/death-counts.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

const someGap = fc.oneof(
  fc.nat({ max: 6000 }),
  fc.nat({ max: 6 * MINUTE_MS }),
  fc.nat({ max: 30 * HOUR_MS }),
  fc.integer({ min: DAY_MS - 6000, max: DAY_MS + 6000 }),
);

const someHistory = <Kind extends string>(...kinds: Kind[]) =>
  fc.array(
    fc.record({
      kind: fc.constantFrom<Kind[]>(...kinds),
      gapMs: someGap,
      count: fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 150 })),
      name: fc.constantFrom('a', 'b'),
    }),
    { maxLength: 40, size: 'max' },
  );

function readShare(counts: DeathCounts, now: number): number {
  const deaths = counts.read(now);
  return deaths === undefined ? 0 : deaths.died / deaths.jobs;
}

describe('a success', () => {
  it('never raises the counted share of deaths', () => {
    const history = someHistory('succeed', 'succeed', 'die', 'wait', 'resume', 'dismiss');
    const property = fc.property(history, (events) => {
      const counts = new DeathCounts();
      const waiting: number[] = [];
      const diedAts: number[] = [];
      let at = 0;
      let next = 1;
      const succeed = (first: number, count: number): void => {
        const before = readShare(counts, at);
        counts.succeed(at, first, count);
        const after = readShare(counts, at);
        if (after > before) throw new Error(`The share rose from ${before} to ${after}.`);
      };
      for (const { kind, gapMs, count } of events) {
        at += gapMs;
        if (kind === 'succeed') succeed(next, count);
        if (kind === 'resume') for (const each of waiting.splice(0, count)) succeed(each, 1);
        if (kind === 'dismiss') for (const each of diedAts.splice(-count)) counts.dismiss(each);
        for (let sequence = next; sequence < next + count; sequence += 1) {
          if (kind === 'die') {
            counts.die({ at, sequence, reason: 'nack' });
            diedAts.push(at);
          } else if (kind === 'wait') {
            succeed(sequence, 1);
            counts.noteWait(at, sequence);
            waiting.push(sequence);
          }
        }
        next += count;
      }
    });
    expect(() => fc.assert(property, { numRuns: 1000 })).not.toThrow();
  });

  it('never raises the counted share of failed attempts in any scope', () => {
    const property = fc.property(someHistory('succeed', 'fail', 'step', 'fail-step'), (events) => {
      const counts = new AttemptCounts();
      const readShares = () =>
        new Map(
          counts.read().attempts.map(({ scope, count, failures }) => {
            const key = scope === 'topic' ? scope : `${scope} ${failures[0]?.name}`;
            return [key, failures.length / count];
          }),
        );
      let at = 0;
      for (const [index, { kind, gapMs, count, name }] of events.entries()) {
        at += gapMs;
        const before = readShares();
        const first = 1000 * index;
        const run = { name, step: name, position: 1 };
        if (kind === 'succeed') {
          counts.succeed(index, first, count);
          if (counts.planNames(at, count) === 'all') counts.succeedName(index, name, count);
        }
        for (let sequence = first; sequence < first + count; sequence += 1) {
          const failure = { at, sequence, name, reason: 'nack', copiedFrom: undefined };
          if (kind === 'fail') counts.fail(index, failure);
          if (kind === 'fail-step') counts.failStep(index, { ...failure, ...run });
          if (kind === 'step') counts.succeedStep(index, run);
        }
        if (kind === 'fail' || kind === 'fail-step') continue;
        for (const [key, share] of readShares())
          expect(share).toBeLessThanOrEqual(before.get(key) ?? 0);
      }
    });
    fc.assert(property, { numRuns: 200 });
  });

  it.each([
    ['a few deaths of yesterday', [97, 3], 26 * HOUR_MS, { jobs: 101, died: 3 }],
    ['the last deaths of a large batch', [700, 300], 7 * HOUR_MS, { jobs: 100, died: 99 }],
  ])('keeps counting %s', (_, [succeeded = 0, died = 0], at, expected) => {
    const counts = new DeathCounts();
    counts.succeed(0, 1, succeeded);
    for (let sequence = 0; sequence < died; sequence += 1)
      counts.die({ at: 6 * HOUR_MS, sequence, reason: 'nack' });
    counts.succeed(at, 2000, 1);
    expect(counts.read(at)).toMatchObject(expected);
  });
});
