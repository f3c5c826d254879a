/** Failures that are less than this far apart belong to one outage. */
export const QUIET_MS = 30 * 60_000;

/** A death counts for at most this long. */
const DEATH_MS = 86_400_000;

/**
 * Remembers when the failures behind each problem began. The counts cover only recent jobs, but a
 * redrive must reach back to the start of the outage. Times are log times.
 */
export class OutageStarts {
  readonly #outages = new Map<string, Outage>();
  /** When each topic last had too many deaths, if that outage is over. */
  readonly #recoveries = new Map<string, number>();

  /** Returns the start of a topic's counted deaths, without those of an outage that is over. */
  dateDeaths(topicNumber: number, firstAt: number): number {
    const recoveredAt = this.#recoveries.get(toKey({ topicNumber, counts: 'deaths' }));
    return Math.max(firstAt, (recoveredAt ?? -Infinity) + 1);
  }

  /**
   * Returns the start of an outage whose counted failures begin at `firstAt`. The outage of one
   * job name continues that of its whole topic.
   */
  date(scope: OutageScope, firstAt: number, now: number): number {
    let startedAt = firstAt;
    for (const name of [scope.name, undefined]) {
      const known = this.#outages.get(toKey({ ...scope, name }));
      if (known !== undefined && firstAt - known.seenAt < QUIET_MS)
        startedAt = Math.min(startedAt, known.startedAt);
    }
    this.#outages.set(toKey(scope), { startedAt, seenAt: now, counts: scope.counts });
    return startedAt;
  }

  forgetEnded(now: number): void {
    for (const [key, { seenAt, counts }] of this.#outages) {
      if (now - seenAt < QUIET_MS) continue;
      this.#outages.delete(key);
      if (counts === 'deaths') this.#recoveries.set(key, seenAt);
    }
    for (const [key, seenAt] of this.#recoveries)
      if (now - seenAt > DEATH_MS) this.#recoveries.delete(key);
  }
}

interface Outage extends Pick<OutageScope, 'counts'> {
  readonly startedAt: number;
  readonly seenAt: number;
}

interface OutageScope {
  readonly topicNumber: number;
  readonly counts: 'attempts' | 'deaths';
  readonly name?: string | undefined;
}

const toKey = ({ topicNumber, counts, name }: OutageScope): string =>
  JSON.stringify([topicNumber, counts, name]);
