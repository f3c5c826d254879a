import type { Searched } from './linearizability/lease-monitor.ts';

/** Clients, or the log, saw what no queue does: a message was lost, invented, handed out twice or out of order. */
export class AccountWrong extends Error {
  override readonly name = 'AccountWrong';
}

/** A seed broke a promise. */
export class SeedFailed extends Error {
  override readonly name = 'SeedFailed';

  /** Simulated time at which it was noticed. */
  readonly atMs: number;
  /** Names of the faults that had been drawn by then, by number. */
  readonly drawn: readonly string[];

  constructor(atMs: number, drawn: readonly string[], cause: unknown) {
    const what = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    super(what, { cause });
    this.atMs = atMs;
    this.drawn = drawn;
  }
}

/** The result of a seed that passed. */
export interface Report {
  readonly seed: number;
  /** The kinds of faults that this seed has. */
  readonly families: readonly string[];
  /** How many faults were drawn. */
  readonly injections: number;
  readonly nodes: number;
  readonly simulatedMs: number;
  readonly events: number;
  readonly calls: number;
  readonly acked: number;
  readonly popped: number;
  /** Pops that were told that nothing is there. */
  readonly empty: number;
  /** Linearizable reads that were served. */
  readonly reads: number;
  readonly committed: number;
  readonly faults: Readonly<Record<string, number>>;
  /** Changes of membership and transfers of leadership, by how they ended. */
  readonly changes: Readonly<Record<string, number>>;
  /** How often each rare path was taken. */
  readonly seen: Readonly<Record<string, number>>;
  /** Windows of what clients saw of topics with leases, and whether an order was found for them. */
  readonly searched: Readonly<Record<keyof Searched, number>>;
  /** Hash of all that happened: equal for equal runs. */
  readonly traceHash: number;
}
