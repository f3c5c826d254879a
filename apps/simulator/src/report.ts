import { ApplyFailed } from '@rrmq/raft';

/** Number of windows (groups of overlapping operations) that the linearizability search checked, by outcome. */
export interface Searched {
  windows: number;
  ok: number;
  /** Number of windows for which the search was inconclusive because it reached its step limit. */
  unknown: number;
}

/** Thrown when a simulator check fails, for example because a message was lost, duplicated or delivered out of order. */
export class InvariantViolated extends Error {
  override readonly name = 'InvariantViolated';
}

/** Thrown when a read misses an entry that was committed before the read started. */
export class ReadStale extends Error {
  override readonly name = 'ReadStale';
}

/** Wraps the error that made a seed fail. */
export class SeedFailed extends Error {
  override readonly name = 'SeedFailed';

  /** Simulated time at which the failure was detected. */
  readonly atMs: number;
  /** Names of the faults scheduled before the failure, indexed by fault number. */
  readonly drawn: readonly string[];

  constructor(atMs: number, drawn: readonly string[], cause: unknown) {
    // The name of the error tells a violated guarantee from a broken mutant, and `ApplyFailed` can wrap either.
    const error = cause instanceof ApplyFailed ? cause.cause : cause;
    const what = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    super(what, { cause });
    this.atMs = atMs;
    this.drawn = drawn;
  }
}

/** The result of a seed that passed. */
export interface Report {
  readonly seed: number;
  /** The fault families enabled for this seed. */
  readonly families: readonly string[];
  /** Number of faults scheduled, including skipped faults. */
  readonly injections: number;
  readonly nodes: number;
  readonly simulatedMs: number;
  readonly events: number;
  readonly calls: number;
  readonly acked: number;
  readonly popped: number;
  /** Number of pops that found the topic empty. */
  readonly empty: number;
  /** Number of linearizable reads served. */
  readonly reads: number;
  readonly committed: number;
  readonly faults: Readonly<Record<string, number>>;
  /** Number of membership changes and leadership transfers, by outcome. */
  readonly changes: Readonly<Record<string, number>>;
  /** Number of times each rare code path ran. */
  readonly seen: Readonly<Record<string, number>>;
  /**
   * Results of the linearizability search for topics that use leases, counted in windows (groups of overlapping
   * operations).
   */
  readonly searched: Readonly<Record<keyof Searched, number>>;
  /** Hash of all simulated events. Identical runs have the same hash. */
  readonly traceHash: number;
}
