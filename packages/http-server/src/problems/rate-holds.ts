// Explains which rate holds a ready job back, and when the job should start.
import { COST_MAX, RATE_LIMIT_MAX } from '@rrmq/contract';
import {
  type Diagnosis,
  durationText,
  isPlainRate,
  topicRateText,
  withoutDefaultBurst,
} from '@rrmq/contract/internal';
import type { TopicStats, TopicView } from '@rrmq/queue';
import type { HoldingRate, Rate, RateHold, RateUsage, TopicRate } from '@rrmq/queue/internal';
import { timeText } from '../json/message-text.ts';
import { logTimeOf } from '../node/serving-node.ts';
import { quote } from '../replies/error-text.ts';
import type { Call } from '../request/call.ts';
import { formatCount, formatDoubledRate, formatNumber, formatRate, shellWord } from './wording.ts';

/** What the explanations of a backlog read. The list of problems has no request, so this has only a part of one. */
export interface Backlog {
  readonly call: Pick<Call, 'node'> & { readonly grant: Pick<Call['grant'], 'may'> };
  readonly topic: TopicView;
  readonly stats: TopicStats;
}

/** A hold, and the job that it applies to. */
interface Wait extends RateHold {
  readonly job: 'this' | 'next' | 'other-topic';
}

/**
 * Explains the rate or the handler's pause that holds a topic's ready job with `sequence`, or else its next job.
 * `wasAtRate` says that a rate has held the backlog a moment ago.
 */
export function explainRate(
  subject: Backlog,
  sequence: number | undefined,
  wasAtRate: boolean,
): Diagnosis | undefined {
  const { call, topic, stats } = subject;
  const now = logTimeOf(call.node);
  const usage = call.node.queue.rates.usage(topic.name, now);
  if (usage === undefined) return undefined;
  const wait = findWait(subject, usage, sequence);
  const isShared = usage.owner !== topic.name;
  const isVisible = !isShared || call.grant.may('any-token', usage.owner);
  const owner = isShared && isVisible ? { owner: usage.owner } : {};
  const ownerName = isVisible ? `topic ${quote(usage.owner)}` : 'another topic';
  const backlog = formatCount(stats.ready, 'ready job');
  if (usage.pausedUntil !== undefined) {
    const until = timeText(usage.pausedUntil, call.node.queue);
    const paused = isShared ? `all topics that share the rates of ${ownerName}` : 'the topic';
    return {
      cause: 'rate-paused',
      summary: `A handler has paused ${paused} until ${until}, which holds back ${backlog}.`,
      advice: `Wait for the pause to end, or resume ${isShared ? 'the owner of the rates' : 'the topic'} if its jobs can run again.`,
      command: `rrmq topic resume ${isVisible ? shellWord(usage.owner) : '<owner>'} --only receiving`,
      ...owner,
      until,
    };
  }
  const rate = wait?.rate ?? (wasAtRate ? findFullest(usage) : undefined);
  if (rate === undefined) return undefined;
  const limit = isShared
    ? `The rate limit of ${formatRate(rate)}, which the topic shares with ${ownerName},`
    : `The topic's rate limit of ${formatRate(rate)}`;
  const startsAt = wait !== undefined && wait.startsAt > now ? wait.startsAt : undefined;
  const sentences = [
    `${limit} holds back ${backlog}.`,
    wait?.rate?.by === 'limit' && !isPlainRate(usage.rates)
      ? `Jobs have used ${formatNumber(rate.used)} of ${formatNumber(rate.limit)} ${rate.unit ?? 'deliveries'} in the last ${durationText(rate.periodMs)}.`
      : describeSpacing(rate),
    ...(wait?.rate && startsAt !== undefined
      ? [describeWait(subject, usage, wait, wait.rate)]
      : []),
  ];
  return {
    cause: 'rate-limit',
    summary: sentences.join(' '),
    advice: 'Wait, or raise the rate limit if the service that it protects allows more.',
    ...(isVisible && {
      command: `rrmq topic set ${shellWord(usage.owner)} ${formatRaisedRates(usage.rates, rate)}`,
    }),
    setting: isShared ? 'rateFrom' : 'rate',
    ...owner,
    ...(rate.unit !== undefined && { unit: rate.unit }),
    ...(startsAt !== undefined && { until: timeText(startsAt, call.node.queue) }),
  };
}

function findWait(
  { call: { node }, topic: { name } }: Backlog,
  { owner }: RateUsage,
  sequence: number | undefined,
): Wait | undefined {
  const { queue, receives } = node;
  const { rates } = queue;
  const now = logTimeOf(node);
  const own = sequence === undefined ? undefined : rates.findHold(name, now, sequence);
  const next = rates.findHold(name, now);
  if (own !== undefined && own.startsAt >= (next?.startsAt ?? 0)) return { ...own, job: 'this' };
  if (next !== undefined) return { ...next, job: 'next' };
  if (receives.waitingFor(name) === 0) return undefined;
  // A topic keeps its turn until its next job fits, even if the jobs of other topics would fit now.
  for (const other of receives.isTurnBlocked(name) ? [owner, ...rates.sharers(owner)] : []) {
    if (other === name || receives.waitingFor(other) === 0) continue;
    const hold = queue.stats(other)?.ready ? rates.findHold(other, now) : undefined;
    if (hold !== undefined) return { ...hold, job: 'other-topic' };
  }
  // A high rate allows another delivery at almost any moment, but consumers then wait for the leader's next entry.
  const past = rates.findHold(name, queue.time);
  return past && { ...past, job: 'next' };
}

const findFullest = ({ rates }: RateUsage): RateUsage['rates'][number] | undefined =>
  rates.toSorted((a, b) => b.used / b.limit - a.used / a.limit)[0];

function describeWait(
  { call, topic, stats }: Backlog,
  { rates }: RateUsage,
  wait: Wait,
  rate: HoldingRate,
): string {
  const { queue } = call.node;
  const time = timeText(wait.startsAt, queue);
  if (wait.job === 'other-topic')
    return `A job of another sharing topic has its turn first, and should start at ${time}.`;
  if (rate.unit === undefined) {
    // Another rate or another topic would change when the last job starts.
    const isAlone = rates.length === 1 && queue.rates.sharers(wait.owner).length === 0;
    return describeStarts(rate, time, isAlone ? stats.ready : 1);
  }
  const mayRead = call.grant.may('read', topic.name);
  const cost = mayRead && rate.cost > 1 ? ` costs ${formatNumber(rate.cost)} ${rate.unit} and` : '';
  return wait.job === 'this'
    ? `This job${cost} can start at ${time} at the earliest.`
    : `The next job${cost} should start at ${time}.`;
}

/** Says that a rate holds jobs back before its limit is used up. */
export function describeSpacing({ limit, periodMs, burst, unit }: TopicRate): string {
  if (unit !== undefined && burst === 1) return 'The limit spaces jobs evenly.';
  if (unit !== undefined)
    return `The limit spaces jobs evenly after a burst of ${formatNumber(burst)} ${unit}.`;
  const interval = periodMs < limit ? '' : `, one every ${formatInterval(periodMs / limit)}`;
  const after = burst === 1 ? '' : `, after a burst of ${formatNumber(burst)}`;
  return `The limit spaces jobs evenly${interval}${after}.`;
}

/** Says when the first and the last of `count` jobs start at a rate without a unit. */
export function describeStarts({ limit, periodMs }: Rate, time: string, count: number): string {
  const restMs = ((count - 1) * periodMs) / limit;
  const last = restMs < 1000 ? '' : `, and the last one about ${formatInterval(restMs)} later`;
  return `The next job should start at ${time}${last}.`;
}

const formatInterval = (ms: number): string =>
  durationText(ms < 10_000 ? Math.round(ms) : Math.round(ms / 1000) * 1000);

/** Returns the options that double one limit. They repeat the other rates, because `--rate` replaces all of them. */
function formatRaisedRates(rates: readonly TopicRate[], raised: TopicRate): string {
  if (isPlainRate(rates)) return `--rate ${formatDoubledRate(raised)}`;
  const options = rates.map((each) => {
    const isRaised = each.unit === raised.unit && each.periodMs === raised.periodMs;
    const max = each.unit === undefined ? RATE_LIMIT_MAX : COST_MAX;
    const limit = isRaised ? Math.min(each.limit * 2, max) : each.limit;
    return `--rate ${shellWord(topicRateText({ ...withoutDefaultBurst(each), limit }))}`;
  });
  return options.join(' ');
}
