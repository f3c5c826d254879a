import { FAILED_JOBS_MIN, QUIET_MS, type RecentDeaths } from '@rrmq/queue/internal';
import { summarizeCause } from '../reasons/reason-groups.ts';

/** A death counts for at most this long. */
const DEATH_MS = 86_400_000;

interface Failure {
  readonly at: number;
  readonly reason: string;
}

/** Returns whether a failure follows the previous one after a quiet period, and has another cause. */
export const isUnrelated = (previous: Failure, next: Failure): boolean =>
  next.at - previous.at >= QUIET_MS &&
  summarizeCause(previous.reason).pattern !== summarizeCause(next.reason).pattern;

/**
 * Returns the first counted death of the latest outage. A quiet period alone does not end an outage,
 * because an hourly job can keep failing, and so can a few of the jobs of a quiet topic.
 */
export function findFirstDeath({ firstAt, bursts }: RecentDeaths): number {
  const start = bursts.findLast(({ first, died, followsSuccess }, index) => {
    const previous = bursts[index - 1];
    if (previous === undefined) return false;
    return (followsSuccess && died >= FAILED_JOBS_MIN) || isUnrelated(previous.last, first);
  });
  return Math.max(firstAt, start?.first.at ?? firstAt);
}

/**
 * Returns the last death before several jobs began to die of another cause. In a quiet topic, a
 * problem can stay listed from one such outage into the next.
 */
export function findUnrelatedDeath({ bursts }: RecentDeaths): number {
  const previous = bursts.findLast(({ last }, index) => {
    const next = bursts[index + 1];
    return next !== undefined && next.died >= FAILED_JOBS_MIN && isUnrelated(last, next.first);
  });
  return previous?.last.at ?? -Infinity;
}

/**
 * Remembers when the failures behind each problem began. The counts cover only recent jobs, but a
 * redrive must reach back to the start of the outage. Times are log times.
 */
export class OutageStarts {
  readonly #outages = new Map<string, Outage>();
  /** The end of each topic's latest outage that has not returned, by topic number. */
  readonly #recoveries = new Map<number, number>();

  /** Returns the start of a topic's counted deaths, without those of an earlier outage. */
  dateDeaths(topicNumber: number, deaths: RecentDeaths): number {
    return Math.max(findFirstDeath(deaths), (this.#recoveries.get(topicNumber) ?? -Infinity) + 1);
  }

  /**
   * Returns the start of an outage whose counted failures begin at `firstAt`. The outage of one
   * job name continues that of its whole topic. An outage that had begun by `unrelatedAt` is over.
   */
  date(scope: OutageScope, firstAt: number, now: number, unrelatedAt = -Infinity): number {
    let startedAt = firstAt;
    for (const name of [scope.name, undefined]) {
      const known = this.#outages.get(toKey({ ...scope, name }));
      if (known !== undefined && known.startedAt > unrelatedAt && firstAt - known.seenAt < QUIET_MS)
        startedAt = Math.min(startedAt, known.startedAt);
    }
    this.#outages.set(toKey(scope), { topicNumber: scope.topicNumber, startedAt, seenAt: now });
    return startedAt;
  }

  /** Runs after each check. `wasRead` returns whether that check has examined a topic. */
  forgetEnded(now: number, wasRead: (topicNumber: number) => boolean): void {
    for (const [key, outage] of this.#outages) {
      const { topicNumber, seenAt } = outage;
      if (seenAt < now && wasRead(topicNumber)) outage.endedAt ??= now;
      if (now - seenAt < QUIET_MS) continue;
      this.#outages.delete(key);
      const known = this.#recoveries.get(topicNumber) ?? 0;
      this.#recoveries.set(topicNumber, Math.max(known, outage.endedAt ?? seenAt));
    }
    for (const [topicNumber, endedAt] of this.#recoveries)
      if (now - endedAt > DEATH_MS) this.#recoveries.delete(topicNumber);
  }
}

interface Outage {
  readonly topicNumber: number;
  readonly startedAt: number;
  readonly seenAt: number;
  /** The time of the first check that no longer found the outage. Its redrive stops there. */
  endedAt?: number;
}

interface OutageScope {
  readonly topicNumber: number;
  readonly counts: 'attempts' | 'deaths';
  readonly name?: string | undefined;
}

const toKey = ({ topicNumber, counts, name }: OutageScope): string =>
  JSON.stringify([topicNumber, counts, name]);
