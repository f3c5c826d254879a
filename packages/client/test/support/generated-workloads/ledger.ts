/**
 * Records what an application has done, and applies the rules of `docs/internals/problems.md` to it.
 *
 * An application knows only roughly when the cluster learns of an outcome, and a crash can lose one.
 * The table is therefore applied to the best and the worst reading of the ledger. A problem is
 * required if even the best reading has it, and forbidden if even the worst one does not.
 */
import type { Workload } from './workload.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** How long an outcome takes to reach the cluster, normally and after the node was down. */
const REPORT_MS = 100;
const RECONNECT_MS = 10_000;

/** A job that sleeps counts as a success once its worker has suspended it. */
const SUSPEND_MS = 10_000;

/** How old the list can be, in an active topic and in an idle one. */
const STALE_MS = 1500;
const IDLE_STALE_MS = 70_000;

export const RULES = ['jobs-dying', 'jobs-failing', 'backlog-growing'] as const;
export type Rule = (typeof RULES)[number];
type Reading = 'best' | 'worst';

interface Outcome {
  readonly id: string;
  readonly name?: string | undefined;
  readonly isBad: boolean;
  /** The cluster learns of the outcome between these times. Unless `isCertain`, it may never do so. */
  readonly fromMs: number;
  untilMs: number;
  isCertain: boolean;
}

interface Unfinished {
  /** The earliest time at which the job can have become ready. */
  readonly readyAtMs: number;
  readonly hasStarted: boolean;
}

export class Ledger {
  /** The time that the node has skipped. */
  skippedMs = 0;
  /** The current leader has seen no outcome from before this time. */
  countedFromMs = 0;
  readonly #clock: { readonly nowMs: number };
  readonly #workload: Workload;
  readonly #attempts: Outcome[] = [];
  readonly #jobs: Outcome[] = [];
  readonly #unfinished = new Map<string, Unfinished>();
  readonly #expiresAtMs = new Map<string, number>();
  readonly #mayExpire = new Set<string>();
  readonly #started = new Set<string>();
  #reconnectedAtMs = 0;
  /** When a job last started after too long a wait. The list can be older than that. */
  #lateStartAtMs = -Infinity;

  constructor(clock: { readonly nowMs: number }, workload: Workload) {
    this.#clock = clock;
    this.#workload = workload;
  }

  get nowMs(): number {
    return this.#clock.nowMs + this.skippedMs;
  }

  publish(id: string, sentAtMs: number, ttlMs: number | undefined): void {
    if (ttlMs !== undefined) this.#expiresAtMs.set(id, sentAtMs + ttlMs);
    if (this.#started.has(id)) return;
    this.#unfinished.set(id, { readyAtMs: sentAtMs, hasStarted: false });
  }

  start(id: string): void {
    const waitedMs = this.nowMs - (this.#unfinished.get(id)?.readyAtMs ?? this.nowMs);
    if (waitedMs > this.#workload.alerts.maxWaitMs) this.#lateStartAtMs = this.nowMs;
    this.#started.add(id);
    this.#unfinished.set(id, { readyAtMs: this.nowMs, hasStarted: true });
  }

  attempt({ id, name }: Pick<Outcome, 'id' | 'name'>, isBad: boolean): void {
    const sleepsNext = !isBad && this.#workload.handler !== 'plain' && this.#workload.sleepMs > 0;
    this.#attempts.push({ ...this.#create(id, isBad, sleepsNext ? SUSPEND_MS : REPORT_MS), name });
  }

  /** Notes a durable wait. The cluster counts it only if it lasts until the job is suspended. */
  wait(id: string, waitMs: number): void {
    this.#jobs.push({
      ...this.#create(id, false, SUSPEND_MS),
      isCertain: waitMs > MINUTE_MS && !this.#mayExpire.has(id),
    });
  }

  end(id: string, isDead: boolean): void {
    this.#jobs.push(this.#create(id, isDead));
    this.#unfinished.delete(id);
  }

  stopNode(gapMs: number): void {
    this.#reconnectedAtMs = this.nowMs + gapMs + RECONNECT_MS;
    for (const outcome of this.#listUnreported()) outcome.untilMs = this.#reconnectedAtMs;
  }

  /** A dead worker reports nothing, and the jobs that it held may die when their leases expire. */
  killWorker(): void {
    for (const outcome of this.#listUnreported()) {
      outcome.isCertain = false;
      this.start(outcome.id);
    }
    for (const [id, { readyAtMs }] of this.#unfinished) {
      this.#unfinished.set(id, { readyAtMs, hasStarted: true });
      this.#jobs.push({ ...this.#create(id, true, 2 * DAY_MS), isCertain: false });
    }
  }

  /** Returns whether a reading of the ledger exceeds the threshold of a rule. */
  exceeds(rule: Rule, reading: Reading): boolean {
    this.#expire();
    if (rule === 'jobs-dying') return this.#isDying(reading);
    return rule === 'jobs-failing' ? this.#isFailing(reading) : this.#hasLongWait(reading);
  }

  #isDying(reading: Reading): boolean {
    const latest = new Map(this.#select(this.#jobs, reading).map((job) => [job.id, job]));
    const jobs = [...latest.values()].toSorted((a, b) => a.atMs - b.atMs);
    const dayMs = DAY_MS + (reading === 'worst' ? IDLE_STALE_MS : 0);
    // The manual allows the five minutes to be five seconds short.
    const verdicts = [5 * MINUTE_MS - 5000, 5 * MINUTE_MS].map((periodMs) => {
      const countUpTo = (index: number) => {
        const lastMs = jobs[index]?.atMs ?? 0;
        const within = (ms: number) =>
          jobs.slice(0, index + 1).filter(({ atMs }) => lastMs - atMs <= ms);
        const recent = within(DAY_MS).slice(-Math.max(within(periodMs).length, 100));
        const died = recent.filter(({ isBad, atMs }) => isBad && this.nowMs - atMs <= dayMs).length;
        return { died, total: recent.length };
      };
      const exceeds = ({ died, total }: { died: number; total: number }): boolean =>
        died / total > this.#workload.alerts.maxDeadShare;
      if (!exceeds(countUpTo(jobs.length - 1))) return false;
      if (reading === 'worst') return true;
      // A success never raises the share, so older successes may count until the next death.
      let index = jobs.findLastIndex(({ isBad }) => isBad);
      let counts = countUpTo(index);
      for (index += 1; index < jobs.length && exceeds(counts); index += 1) {
        const { died, total } = countUpTo(index);
        const retained = Math.ceil(((counts.total + 1) * died) / counts.died);
        counts = { died, total: Math.max(total, retained) };
      }
      return exceeds(counts);
    });
    return reading === 'worst' ? verdicts.includes(true) : !verdicts.includes(false);
  }

  #isFailing(reading: Reading): boolean {
    const { names, alerts } = this.#workload;
    const all = this.#select(this.#attempts, reading).toSorted((a, b) => a.atMs - b.atMs);
    const byName = names.map((name) => all.filter((each) => each.name === name));
    return [all, ...byName].some((attempts) => {
      const last = attempts.slice(-20);
      const failed = last.filter(({ isBad }) => isBad);
      if (failed.length / last.length <= alerts.maxFailedShare) return false;
      if (new Set(failed.map(({ id }) => id)).size < 3) return false;
      const ageMs = this.nowMs - (failed.at(-1)?.atMs ?? 0);
      if (reading === 'best') return ageMs < 15 * MINUTE_MS;
      const mayRetry = failed.some(({ id }) => this.#unfinished.has(id));
      return mayRetry || ageMs < 15 * MINUTE_MS + IDLE_STALE_MS;
    });
  }

  #hasLongWait(reading: Reading): boolean {
    const { maxWaitMs } = this.#workload.alerts;
    if (reading === 'worst' && this.nowMs - this.#lateStartAtMs < STALE_MS) return true;
    return [...this.#unfinished.values()].some(({ readyAtMs, hasStarted }) =>
      reading === 'worst'
        ? this.nowMs - readyAtMs > maxWaitMs - RECONNECT_MS
        : !hasStarted &&
          this.nowMs - Math.max(readyAtMs, this.countedFromMs) > maxWaitMs + RECONNECT_MS,
    );
  }

  /** Dates the outcomes that favor a reading as late as possible, and omits the others if it can. */
  #select(outcomes: readonly Outcome[], reading: Reading): (Outcome & { atMs: number })[] {
    const { nowMs, countedFromMs } = this;
    return outcomes.flatMap((outcome) => {
      const { isBad, isCertain, fromMs, untilMs } = outcome;
      if (isBad === (reading === 'worst'))
        return untilMs < countedFromMs ? [] : { ...outcome, atMs: Math.min(untilMs, nowMs) };
      const isCounted = isCertain && fromMs > countedFromMs && untilMs + STALE_MS < nowMs;
      return isCounted ? { ...outcome, atMs: fromMs } : [];
    });
  }

  #expire(): void {
    for (const [id, fromMs] of this.#expiresAtMs) {
      const job = this.#unfinished.get(id);
      if (job === undefined || fromMs > this.nowMs) continue;
      this.#expiresAtMs.delete(id);
      this.#mayExpire.add(id);
      // A job that has started expires only while it has no lease, as during a sleep.
      const isCertain = !job.hasStarted;
      const delayMs = isCertain ? RECONNECT_MS : 2 * DAY_MS;
      this.#jobs.push({ ...this.#create(id, true, delayMs), fromMs, isCertain });
      if (isCertain) this.#unfinished.delete(id);
    }
  }

  #create(id: string, isBad: boolean, delayMs = REPORT_MS): Outcome {
    const untilMs = Math.max(this.nowMs, this.#reconnectedAtMs) + delayMs;
    return { id, isBad, fromMs: this.nowMs, untilMs, isCertain: true };
  }

  #listUnreported(): Outcome[] {
    const all = [...this.#attempts, ...this.#jobs];
    return all.filter(({ isCertain, untilMs }) => isCertain && untilMs >= this.nowMs);
  }
}
