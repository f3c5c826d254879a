import { Batch, type BatchSettings } from './batch.ts';
import {
  BATCH_ROWS_MAX,
  type Backlog,
  type Claim,
  type Outcome,
  type Selection,
  type Store,
} from './store.ts';
import { waitAtMost } from './waiting.ts';

/** A batch that takes longer records the outcomes that it has, so that its blocked rows do not delay the other keys. */
const SLOW_MS = 200;

/** How long after a blocked row the keys of a topic are sent separately. */
const BLOCKED_MS = 60_000;

/** While retries keep failing, a topic gets this many of them in each polling interval. */
const FAILING_RETRIES_MAX = 50;

/** While new rows are being refused, their first attempts delay the retries by at most this time. */
const RETRY_DEFERRAL_MS_MAX = 5000;

/** Passing locked rows may take one part in this many of the time, but is repeated within the maximum. */
const RESCAN_FACTOR = 100;
const RESCAN_MS_MAX = 5000;

/** The first attempt to record outcomes can hit a connection that has just died. The second one reconnects. */
const SETTLE_ATTEMPTS_MAX = 2;

export interface TopicRelaySettings extends BatchSettings {
  readonly store: Store;
  readonly reportDatabase: (cause: unknown) => void;
  /** Called when a batch has ended. */
  readonly wake: () => void;
}

/** New rows and retries have separate lanes, so that new rows never wait for rows that keep failing. */
class Lane {
  readonly batches = new Map<Batch, Promise<void>>();
  claimedMs = performance.now();
  restsUntilMs = 0;
  /** The batch that started last. */
  latest: Batch | undefined;
}

/** Decides when to claim which rows of one topic, and records their outcomes. Topics do not wait for each other. */
export class TopicRelay {
  readonly #topic: string;
  readonly #settings: TopicRelaySettings;
  readonly #new = new Lane();
  readonly #retries = new Lane();
  /** A locked row cannot be set aside in the table, so claims skip the rows up to `id` for a while. */
  #locked = { id: 0n, untilMs: 0 };
  #blockedUntilMs = 0;
  /** The previous claim of new rows, if it took the oldest ones. */
  #front: { isFull: boolean; examined: number; batch: Batch | undefined } | undefined;
  /** The last claim that took the newest rows. */
  #back: { newestId: bigint; batch: Batch | undefined } = { newestId: 0n, batch: undefined };

  constructor(topic: string, settings: TopicRelaySettings) {
    this.#topic = topic;
    this.#settings = settings;
  }

  get isIdle(): boolean {
    return this.#new.batches.size + this.#retries.batches.size === 0;
  }

  async drain(): Promise<void> {
    await Promise.all([...this.#new.batches.values(), ...this.#retries.batches.values()]);
  }

  /** Starts the batches that may start now. Returns whether it found rows. */
  async advance({ newestId, hasDue }: Backlog): Promise<boolean> {
    const foundNew = await this.#claimNew(newestId);
    return (hasDue && (await this.#claimDue())) || foundNew;
  }

  async #claimNew(newestId: bigint): Promise<boolean> {
    const startedMs = performance.now();
    const afterId = startedMs < this.#locked.untilMs ? this.#locked.id : 0n;
    const limit = this.#countRoom(this.#new);
    if (newestId <= afterId || limit === 0) return false;
    const kind = this.#chooseEnd(newestId);
    const claim = await this.#claim(this.#new, { kind, afterId, limit });
    const batch = claim.rows.length > 0 ? this.#new.latest : undefined;
    if (kind === 'oldest')
      this.#front = { isFull: claim.examined === limit, examined: claim.examined, batch };
    else [this.#front, this.#back] = [undefined, { newestId, batch }];
    if (claim.examined < limit && claim.skippedId > afterId)
      this.#locked = {
        id: claim.skippedId,
        untilMs: afterId > 0n ? this.#locked.untilMs : scheduleRescan(startedMs),
      };
    return claim.examined > 0;
  }

  /**
   * Getting past thousands of rows that fail or must wait takes time. Meanwhile, every second claim takes the newest rows,
   * as long as rows arrive there or get published from there.
   */
  #chooseEnd(newestId: bigint): 'oldest' | 'newest' {
    if (this.#front === undefined) return 'oldest';
    const { isFull, examined, batch } = this.#front;
    const isStuck =
      isFull &&
      (batch === undefined || batch.troubles.has('refused') || batch.troubles.has('blocked')) &&
      (batch?.publishedCount ?? 0) < examined / 2;
    const isPromising =
      newestId > this.#back.newestId || (this.#back.batch?.publishedCount ?? 0) > 0;
    return isStuck && isPromising ? 'newest' : 'oldest';
  }

  async #claimDue(): Promise<boolean> {
    const [lane, startedMs] = [this.#retries, performance.now()];
    const isRefusing =
      this.#new.batches.size > 0 && this.#new.latest?.troubles.has('refused') === true;
    if (isRefusing && startedMs < lane.claimedMs + RETRY_DEFERRAL_MS_MAX) return false;
    const isRecovering = (lane.latest?.publishedCount ?? 0) > 0;
    const limit = Math.min(
      this.#countRoom(lane),
      isRecovering ? BATCH_ROWS_MAX : FAILING_RETRIES_MAX,
    );
    if (limit === 0) return false;
    const claim = await this.#claim(lane, { kind: 'due', limit });
    if (claim.examined === 0) lane.restsUntilMs = scheduleRescan(startedMs);
    return claim.examined > 0;
  }

  /** Returns how many rows a lane may claim. Batches overlap only if the earlier ones probably wait for blocked rows. */
  #countRoom({ batches, claimedMs, restsUntilMs }: Lane): number {
    const nowMs = performance.now();
    if (nowMs < restsUntilMs) return 0;
    if (batches.size > 0 && (nowMs >= this.#blockedUntilMs || nowMs < claimedMs + SLOW_MS))
      return 0;
    return [...batches.keys()].reduce((room, { openCount }) => room - openCount, BATCH_ROWS_MAX);
  }

  async #claim(lane: Lane, selection: Selection): Promise<Claim> {
    const { store } = this.#settings;
    const claimedMs = Date.now();
    const claim = await store.claim(this.#topic, selection);
    lane.claimedMs = performance.now();
    if (claim.rows.length > 0) {
      lane.latest = new Batch(this.#topic, claim.rows, claimedMs, this.#settings);
      lane.batches.set(lane.latest, this.#run(lane, lane.latest, claim, selection));
    }
    return claim;
  }

  async #run(lane: Lane, batch: Batch, claim: Claim, { kind, limit }: Selection): Promise<void> {
    const { pollMs, wake } = this.#settings;
    const startsWithNewest = kind === 'newest' && claim.examined === limit;
    const expectsFailure = startsWithNewest || performance.now() < this.#blockedUntilMs;
    const published = batch.publish({ expectsFailure, startsWithNewest });
    for (let hasEnded = false; !hasEnded;) {
      hasEnded = await waitAtMost(published, SLOW_MS);
      if (batch.troubles.has('blocked')) this.#blockedUntilMs = performance.now() + BLOCKED_MS;
      await this.#settle(claim, batch.takeOutcomes());
    }
    if (batch.troubles.has('unavailable') || (lane === this.#retries && batch.publishedCount === 0))
      lane.restsUntilMs = performance.now() + pollMs;
    lane.batches.delete(batch);
    wake();
  }

  /** If every attempt fails, the rows are claimed again after their lease. */
  async #settle(claim: Claim, outcomes: readonly Outcome[]): Promise<void> {
    if (outcomes.length === 0) return;
    for (let attempt = 1; attempt <= SETTLE_ATTEMPTS_MAX; attempt++) {
      try {
        return await this.#settings.store.settle(claim, outcomes);
      } catch (error) {
        this.#settings.reportDatabase(error);
      }
    }
  }
}

/** Returns when to repeat a scan that started at the given time and has just ended. */
function scheduleRescan(startedMs: number): number {
  const nowMs = performance.now();
  return nowMs + Math.min((nowMs - startedMs) * RESCAN_FACTOR, RESCAN_MS_MAX);
}
