// Finds the usage of rates, and when they let a job start. Nothing here changes the state.
import { findRateRefusal } from '../lifecycle/rate-owners.ts';
import { readable } from '../observations/write-only.ts';
import type { Rate } from '../settings/limit-settings.ts';
import type { Read } from '../state/jobs/flows-view.ts';
import { deliverableIn } from '../state/limits/delivery-limits.ts';
import { findWindowTime, sumWindow } from '../state/limits/meter.ts';
import {
  type PricedJob,
  countStartable,
  findPrice,
  findStartTime,
  priceJob,
  readMeters,
} from '../state/limits/metered-rates.ts';
import { allowsAt, drained } from '../state/limits/rate.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, countUnlimited } from '../state/topics/topic.ts';
import type { BatchChoice } from '../views/queue-view.ts';
import type {
  HoldingRate,
  NextStart,
  RateHold,
  RateUsage,
  RatesView,
} from '../views/rates-view.ts';

const DEFAULT_JOB: PricedJob = { cost: undefined, isFree: false };

export function createRatesView(state: QueueState, read: Read): RatesView {
  const inTopic = <Value>(name: string, now: number, find: (topic: Topic, at: number) => Value) => {
    const topic = state.topics.get(name);
    return topic && read(() => find(topic, Math.max(now, state.at)));
  };
  return {
    usage: (name, now) => inTopic(name, now, (topic, at) => findUsage(topic.findRateOwner(), at)),
    findHold: (name, now, sequence) =>
      inTopic(name, now, (topic, at) => findHold(topic, findJob(topic, sequence), at)),
    findHoldOfCost: (name, now, cost) =>
      inTopic(name, now, (topic, at) => findHold(topic, { cost, isFree: false }, at)),
    sharers: (name) => [...state.rateSharers.of(name)].toSorted(),
    findRefusal: (name, settings) => findRateRefusal(state, name, settings),
  };
}

const findPause = ({ ratePausedUntil = 0 }: Topic, now: number): number | undefined =>
  ratePausedUntil > now ? ratePausedUntil : undefined;

function findUsage(owner: Topic, now: number): RateUsage | undefined {
  const single = owner.settings.rate;
  const rates = single
    ? [{ ...single, used: countStarts(owner, single, now) }]
    : readMeters(owner, now).map(({ rate, meter }) => ({ ...rate, used: sumWindow(meter.window) }));
  const pausedUntil = findPause(owner, now);
  if (rates.length === 0 && pausedUntil === undefined) return undefined;
  return { owner: owner.name, pausedUntil, rates };
}

/** Returns the deliveries of a single rate's last period. Its bucket gives a lower bound that survives a restart. */
function countStarts({ limiting, recentStarts }: Topic, rate: Rate, now: number): number {
  const { debt, window } = drained(limiting?.bucket, rate, now);
  const inWindow = window.reduce((sum, { count }) => sum + count, 0);
  const observed = readable(recentStarts).count(rate.periodMs, now);
  return Math.max(observed, inWindow, Math.ceil(debt / rate.periodMs));
}

function findJob(topic: Topic, sequence: number | undefined): PricedJob {
  if (topic.findRateOwner().meters === undefined) return DEFAULT_JOB;
  const next = sequence ?? topic.ready.peek();
  const message = next === undefined ? undefined : topic.live.find(next);
  return message === undefined ? DEFAULT_JOB : priceJob(topic, message);
}

/** Returns what keeps the next job of a topic from starting. */
export const findNextHold = (topic: Topic, now: number): RateHold | undefined =>
  findHold(topic, findJob(topic, undefined), now);

function findHold(topic: Topic, job: PricedJob, now: number): RateHold | undefined {
  const owner = topic.findRateOwner();
  const pausedUntil = findPause(owner, now);
  let hold: RateHold = {
    owner: owner.name,
    startsAt: pausedUntil ?? now,
    pausedUntil,
    rate: undefined,
  };
  for (const { startsAt, rate } of listWaits(owner, job, now))
    if (startsAt > hold.startsAt) hold = { ...hold, startsAt, rate };
  return hold.startsAt > now ? hold : undefined;
}

function listWaits(owner: Topic, job: PricedJob, now: number) {
  const single = owner.settings.rate;
  if (single !== undefined) {
    const used = countStarts(owner, single, now);
    const rate: HoldingRate = {
      ...single,
      used,
      cost: 1,
      by: used < single.limit ? 'pacing' : 'limit',
    };
    return [{ startsAt: allowsAt(drained(owner.limiting?.bucket, single, now), single), rate }];
  }
  return readMeters(owner, now).map((each) => {
    const cost = findPrice(each.rate, job) ?? 0;
    const by = findWindowTime(each.meter, each.rate, cost) > 0 ? 'limit' : 'pacing';
    const rate: HoldingRate = { ...each.rate, used: sumWindow(each.meter.window), cost, by };
    return { startsAt: findStartTime(each, job), rate };
  });
}

/** See `RateTurnsView.findTurnOwner`. A paused topic takes turns too, so that no receive command follows its publishes. */
export function findTurnOwner({ at, rateSharers }: QueueState, topic: Topic): string | undefined {
  const { name, settings, meters } = topic;
  if (settings.rateFrom !== undefined) return settings.rateFrom;
  const isShared = settings.rate !== undefined && rateSharers.has(name);
  return isShared || meters !== undefined || findPause(topic, at) !== undefined ? name : undefined;
}

/** See `RateTurnsView.findNextStart`. */
export function findNextStart(
  { at: appliedAt, version }: QueueState,
  topic: Topic,
  choice: BatchChoice,
  now: number,
): NextStart | undefined {
  const unlimited = countUnlimited(topic);
  const first = unlimited === 0 ? undefined : topic.ready.peek(choice);
  if (first === undefined) return undefined;
  const at = Math.max(now, appliedAt);
  const owner = topic.findRateOwner();
  const job = findJob(topic, first);
  const hold = findHold(topic, job, at);
  if (hold !== undefined) return { at: hold.startsAt, count: 0, allowed: 0 };
  const metered = countStartable(readMeters(owner, at), job);
  const allowed = Math.min(metered, deliverableIn(topic, { at, version }));
  return { at: now, count: Math.min(unlimited, allowed), allowed };
}
