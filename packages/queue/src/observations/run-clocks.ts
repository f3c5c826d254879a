/*
 * Adds up the runs of jobs that run more than once. Every node times the entries that it applies,
 * so a new leader knows the earlier runs. The times are not replicated or stored, and no rule may
 * read them. See `docs/decisions/0043-monitoring.md`.
 */

/** Number of unfinished jobs in each of the two generations. */
const UNFINISHED_MAX = 50_000;

/** Number of completed jobs in each of the two generations. */
const FINISHED_MAX = 10_000;

/** Maximum number of durable runs whose waits are tracked at once. */
const DURABLE_RUNS_MAX = 20_000;

/** A step function can overlap this many of the latest waits and still count in full. */
const WAITS_MAX = 16;

/** The runs of a job that have ended. */
export interface EndedRuns {
  /** The latest of the deliveries. A late ack can still replace its time. */
  readonly delivery: number;
  readonly latestMs: number;
  readonly earlierMs: number;
}

/** A map that forgets its older half when the newer one is full. */
class Generations<Value> {
  readonly #sizeMax: number;
  #newer = new Map<string, Value>();
  #older = new Map<string, Value>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get isEmpty(): boolean {
    return this.#newer.size + this.#older.size === 0;
  }

  get(key: string): Value | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  take(key: string): Value | undefined {
    const value = this.get(key);
    if (value !== undefined && !this.#newer.delete(key)) this.#older.delete(key);
    return value;
  }

  set(key: string, value: Value): void {
    this.#older.delete(key);
    if (this.#newer.set(key, value).size < this.#sizeMax) return;
    this.#older = this.#newer;
    this.#newer = new Map();
  }
}

/**
 * Finds the waits within one delivery of a durable job, whose handler keeps its lease for a while
 * when it waits. A period without new steps was a wait only if it ends with a finished wait or a
 * suspension. If the handler ends it instead, the handler was working.
 */
export class DurableRun {
  readonly delivery: number;
  /** Whether the handler has made a durable call that can wait. */
  hasWaited = false;
  /** Log time of the handler's latest new step, or of the end of its latest wait. */
  quietSince: number;
  readonly #waits: { readonly from: number; to: number }[] = [];
  #earlierWaitsMs = 0;

  constructor(delivery: number, startedAt: number) {
    this.delivery = delivery;
    this.quietSince = startedAt;
  }

  get waitedMs(): number {
    return this.#waits.reduce((total, { from, to }) => total + to - from, this.#earlierWaitsMs);
  }

  endWait(at: number): void {
    if (at <= this.quietSince) return;
    this.hasWaited = true;
    this.#waits.push({ from: this.quietSince, to: at });
    this.quietSince = at;
    const oldest = this.#waits.length > WAITS_MAX ? this.#waits.shift() : undefined;
    if (oldest !== undefined) this.#earlierWaitsMs += oldest.to - oldest.from;
  }

  /** Takes back the waits since `startedAt`, because a step function has been running since then. */
  noteWork(startedAt: number): void {
    const waits = this.#waits;
    while ((waits.at(-1)?.from ?? -1) >= startedAt) waits.pop();
    const last = waits.at(-1);
    if (last !== undefined) last.to = Math.min(last.to, startedAt);
  }
}

const toKey = (slot: number, sequence: number): string => `${slot}-${sequence}`;

/** The run times of the jobs of all topics. A job that completes in its first run has no entry. */
export class RunClocks {
  readonly #unfinished = new Generations<EndedRuns>(UNFINISHED_MAX);
  readonly #finished = new Generations<number>(FINISHED_MAX);
  /** The current runs of durable jobs, by their own flow. */
  readonly #durableRuns = new Map<number, DurableRun>();

  /** Removes and returns the ended runs of an unfinished job. */
  takeRuns(slot: number, sequence: number): EndedRuns | undefined {
    return this.#unfinished.isEmpty ? undefined : this.#unfinished.take(toKey(slot, sequence));
  }

  keepRuns(slot: number, sequence: number, runs: EndedRuns): void {
    this.#unfinished.set(toKey(slot, sequence), runs);
  }

  findTotalMs(slot: number, sequence: number): number | undefined {
    return this.#finished.get(toKey(slot, sequence));
  }

  keepTotal(slot: number, sequence: number, totalMs: number): void {
    this.#finished.set(toKey(slot, sequence), totalMs);
  }

  findDurableRun(flow: number): DurableRun | undefined {
    return this.#durableRuns.get(flow);
  }

  keepDurableRun(flow: number, run: DurableRun): void {
    const runs = this.#durableRuns;
    // Only a purge or the deletion of a topic leaves entries behind.
    if (runs.set(flow, run).size > DURABLE_RUNS_MAX) runs.delete(runs.keys().next().value ?? 0);
  }

  takeDurableRun(flow: number): DurableRun | undefined {
    const run = this.#durableRuns.get(flow);
    this.#durableRuns.delete(flow);
    return run;
  }

  endWait(flow: number, at: number): void {
    this.#durableRuns.get(flow)?.endWait(at);
  }

  noteWork(flow: number, startedAt: number): void {
    this.#durableRuns.get(flow)?.noteWork(startedAt);
  }
}
