/*
 * Counts how attempts and steps have ended. Every node counts the entries that it applies, so a new leader has the same
 * numbers. The counts are not replicated or stored, and no rule may read them. See `docs/decisions/0043-monitoring.md`.
 */
import type { FailedAttempt, FailureScope, FailureStreak } from '../../views/failure-view.ts';

/** An outcome counts half as much after these times. The short one starts and ends a streak. */
const HALF_LIFE_MS = { short: 5000, long: 3_600_000 };

/** A streak lasts while failures outweigh successes by this factor. */
const FAILURE_RATIO_MIN = 2;

/** This many failures of a finished streak count as usual. The others were an outage. */
const USUAL_STREAK_MAX = 3;

/** Applications have a few dozen names of jobs and steps per topic. A tally without a streak takes about 200 bytes. */
const TALLIES_MAX = 200;

/** Number of failed jobs that a streak remembers. */
const EXAMPLES_MAX = 16;

/** The outcomes of one kind of attempt. All weights are as of the log time `#at`. */
class Tally {
  streak: FailureStreak | undefined;
  succeededAt = 0;
  #at = 0;
  readonly #short = { succeeded: 0, failed: 0 };
  readonly #long = { succeeded: 0, failed: 0, failedJobs: 0 };

  succeed(at: number, count: number): void {
    this.#age(at);
    const { streak } = this;
    const long = this.#long;
    this.succeededAt = at;
    this.#short.succeeded += count;
    long.succeeded += count;
    if (streak === undefined || isFailing(this.#short)) return;
    this.streak = undefined;
    long.failed = Math.max(long.failed - Math.max(streak.attempts - USUAL_STREAK_MAX, 0), 0);
    long.failedJobs += Math.min(streak.newJobs, USUAL_STREAK_MAX);
  }

  fail(scope: FailureScope, last: FailedAttempt): void {
    const { at, startedAt, sequence, name, step, isRepeat } = last;
    const long = this.#long;
    this.#age(at);
    // A slow failure, such as a timeout, is compared with the attempts that started with it.
    const ageMs = last.leaseMs === undefined ? at - startedAt : 0;
    this.#short.failed += 2 ** (-ageMs / HALF_LIFE_MS.short);
    long.failed += 1;
    if (!isFailing(this.#short)) return void (long.failedJobs += Number(!isRepeat));
    const { since = at, attempts = 0, newJobs = 0, jobs = 0, examples = [] } = this.streak ?? {};
    const shared = this.streak ?? last;
    const others = examples.filter((each) => each !== sequence);
    const isOtherJob = !isRepeat || (others.length === examples.length && jobs < EXAMPLES_MAX);
    this.streak = {
      scope,
      since,
      last,
      name: shared.name === name ? name : undefined,
      step: shared.step === step ? step : undefined,
      attempts: attempts + 1,
      jobs: jobs + Number(isOtherJob),
      newJobs: newJobs + Number(!isRepeat),
      examples: [sequence, ...others.slice(0, EXAMPLES_MAX - 1)],
      usual: { succeeded: long.succeeded, failed: long.failedJobs },
      isProlonged: isFailing(long),
    };
  }

  #age(at: number): void {
    if (at <= this.#at) return;
    const short = 2 ** ((this.#at - at) / HALF_LIFE_MS.short);
    const long = 2 ** ((this.#at - at) / HALF_LIFE_MS.long);
    this.#at = at;
    this.#short.succeeded *= short;
    this.#short.failed *= short;
    this.#long.succeeded *= long;
    this.#long.failed *= long;
    this.#long.failedJobs *= long;
  }
}

const isFailing = (weights: { readonly succeeded: number; readonly failed: number }): boolean =>
  weights.failed >= FAILURE_RATIO_MIN * weights.succeeded;

/** The tallies of one topic. */
export class AttemptCounts {
  readonly #all = new Tally();
  readonly #tallies = new Map<string, Tally>();
  readonly #failing = new Set<Tally>();
  #namesRead = { second: 0, count: 0 };

  get succeededAt(): number {
    return this.#all.succeededAt;
  }

  /** Whether any attempts are failing, so that no success may be missed. */
  get hasStreaks(): boolean {
    return this.#failing.size > 0;
  }

  streaks(): FailureStreak[] {
    return [...this.#failing].flatMap(({ streak }) => streak ?? []);
  }

  /** Adds to the number of job names that were asked for in the current second, and returns that number. */
  countNames(at: number, count: number): number {
    const second = Math.floor(at / 1000);
    if (second !== this.#namesRead.second) this.#namesRead = { second, count: 0 };
    return (this.#namesRead.count += count);
  }

  succeed(scope: FailureScope, key: string, at: number, count = 1): void {
    const tally = this.#find(scope, key, false);
    if (tally === undefined) return;
    tally.succeed(at, count);
    if (tally.streak === undefined && this.hasStreaks) this.#failing.delete(tally);
  }

  fail(scope: FailureScope, key: string, attempt: FailedAttempt): void {
    const tally = this.#find(scope, key, true);
    tally?.fail(scope, attempt);
    if (tally?.streak !== undefined) this.#failing.add(tally);
  }

  #find(scope: FailureScope, key: string, mayEvict: boolean): Tally | undefined {
    if (scope === 'topic') return this.#all;
    const id = key === '' ? scope : `${scope} ${key}`;
    const known = this.#tallies.get(id);
    if (known !== undefined) return known;
    if (this.#tallies.size >= TALLIES_MAX) {
      if (!mayEvict) return undefined;
      // Names that contain an ID never recur, so the tally with the oldest outcome makes room.
      const lastAt = ({ streak, succeededAt }: Tally): number => streak?.last.at ?? succeededAt;
      const [oldId, old] = [...this.#tallies].reduce((a, b) =>
        lastAt(b[1]) < lastAt(a[1]) ? b : a,
      );
      this.#tallies.delete(oldId);
      this.#failing.delete(old);
    }
    const tally = new Tally();
    this.#tallies.set(id, tally);
    return tally;
  }
}
