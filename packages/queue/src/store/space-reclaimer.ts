import type { Ports } from '@rrmq/raft';
import type { StoreCompactor } from './store-compactor.ts';

/** Minimum unused space that is worth a compaction. */
const UNUSED_BYTES_MIN = 16_777_216;

/** A store counts as still draining each time its data shrinks by this much. */
const DRAINED_BYTES = 8_388_608;

/** Disk space that a copy always leaves free for the log and for flushes. */
const FREE_BYTES_MIN = 16_777_216;

/** Interval between checks, unless `afterMs` is so short that a node could miss its turn. */
const CHECK_MS_MAX = 1_000;

/** Length of each member's turn. A copy of about 100 MiB fits in half of a turn. */
const TURN_MS_MAX = 10_000;

/** The pause after a failure, or after a compaction whose space was needed again, as a multiple of `afterMs`. */
const BACKOFF_FACTOR = 20;

export type ReclaimEvent =
  | {
      readonly kind: 'space-reclaimed';
      readonly beforeBytes: number;
      readonly afterBytes: number;
      readonly tookMs: number;
    }
  | {
      readonly kind: 'reclaim-postponed';
      readonly unusedBytes: number;
      readonly neededBytes: number;
      readonly freeBytes: number;
    }
  | { readonly kind: 'reclaim-failed'; readonly reason: string; readonly retryMs: number };

type Compactor = Pick<StoreCompactor, 'space' | 'compact'>;

interface SpaceReclaimerOptions extends Pick<Ports, 'clock'> {
  readonly timers: Pick<Ports['timers'], 'after'>;
  readonly host: { readonly compactor?: Compactor | undefined };
  /** How long the file must stay mostly unused before it is compacted. */
  readonly afterMs: number;
  /** Returns the latest measurement of free disk space, or `undefined` if there is none. */
  readonly freeBytes: () => number | undefined;
  /** Returns the ID of this node and the IDs of all members. */
  readonly membership: () => { readonly id: number; readonly ids: readonly number[] };
  readonly onEvent: (event: ReclaimEvent) => void;
}

/** A period during which the file is mostly unused and its data has stopped shrinking. */
interface QuietPeriod {
  readonly sinceMs: number;
  readonly usedBytes: number;
  hasWarned: boolean;
}

/**
 * Runs on every node, and compacts the store's file once at least half of it has been unused for a while (decision
 * 0044). The members take turns by wall-clock time, so they need no messages or log entries to coordinate.
 */
export class SpaceReclaimer {
  readonly #options: SpaceReclaimerOptions;
  #quiet: QuietPeriod | undefined;
  /** Until `untilMs`, a file of at least `fileBytes` is not compacted. */
  #backoff = { untilMs: -Infinity, fileBytes: 0 };
  #cancelTimer: (() => void) | undefined;
  #stopped = false;

  constructor(options: SpaceReclaimerOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#stopped) return;
    const checkMs = Math.min(this.#turnMs / 10, CHECK_MS_MAX);
    this.#cancelTimer = this.#options.timers.after(checkMs, () => void this.#run());
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelTimer?.();
  }

  get #turnMs(): number {
    return Math.min(this.#options.afterMs / 3, TURN_MS_MAX);
  }

  async #run(): Promise<void> {
    const { host, afterMs, onEvent } = this.#options;
    const { compactor } = host;
    try {
      if (compactor !== undefined && this.#isDue(compactor)) await this.#reclaim(compactor);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#backOff(0);
      onEvent({ kind: 'reclaim-failed', reason, retryMs: BACKOFF_FACTOR * afterMs });
    }
    this.start();
  }

  #isDue(compactor: Compactor): boolean {
    const { clock, afterMs, freeBytes: measured, onEvent } = this.#options;
    const nowMs = clock.monotonicMs();
    const { usedBytes, unusedBytes } = compactor.space;
    if (unusedBytes < Math.max(usedBytes, UNUSED_BYTES_MIN)) {
      this.#quiet = undefined;
      return false;
    }
    if (this.#quiet === undefined || usedBytes <= this.#quiet.usedBytes - DRAINED_BYTES)
      this.#quiet = { sinceMs: nowMs, usedBytes, hasWarned: false };
    const { untilMs, fileBytes } = this.#backoff;
    if (nowMs < untilMs && usedBytes + unusedBytes >= fileBytes) return false;
    const freeBytes = measured();
    if (nowMs - this.#quiet.sinceMs < afterMs || freeBytes === undefined) return false;
    // Allow for twice the data, because the data and the log can grow during the copy.
    const neededBytes = 2 * usedBytes + FREE_BYTES_MIN;
    if (freeBytes >= neededBytes) return this.#isOwnTurn();
    if (!this.#quiet.hasWarned)
      onEvent({ kind: 'reclaim-postponed', unusedBytes, neededBytes, freeBytes });
    this.#quiet.hasWarned = true;
    return false;
  }

  /** Checks for the first half of this node's turn. The second half lets the copy finish, and absorbs clock skew. */
  #isOwnTurn(): boolean {
    const { clock, membership } = this.#options;
    const { id, ids } = membership();
    if (ids.length <= 1) return true;
    const position = ids.filter((other) => other < id).length;
    const halfTurns = Math.floor(clock.wallMs() / (this.#turnMs / 2));
    return halfTurns % (2 * ids.length) === 2 * position;
  }

  async #reclaim(compactor: Compactor): Promise<void> {
    const { clock, freeBytes, onEvent } = this.#options;
    const startedMs = clock.monotonicMs();
    const fileBytes = (): number => compactor.space.usedBytes + compactor.space.unusedBytes;
    const beforeBytes = fileBytes();
    this.#quiet = undefined;
    const isReplaced = await compactor.compact(() => {
      if ((freeBytes() ?? 0) < FREE_BYTES_MIN) throw new Error('The disk is almost full');
      // Cancel the copy if a new backlog has filled most of the file.
      const { usedBytes, unusedBytes } = compactor.space;
      return !this.#stopped && unusedBytes >= usedBytes / 2;
    });
    if (!isReplaced || this.#stopped) return;
    const afterBytes = fileBytes();
    // A file that regains half of the reclaimed space belongs to a backlog that keeps coming back.
    this.#backOff((beforeBytes + afterBytes) / 2);
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    onEvent({ kind: 'space-reclaimed', beforeBytes, afterBytes, tookMs });
  }

  #backOff(fileBytes: number): void {
    const { clock, afterMs } = this.#options;
    this.#backoff = { untilMs: clock.monotonicMs() + BACKOFF_FACTOR * afterMs, fileBytes };
  }
}
