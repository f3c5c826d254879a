import type { Outcome, RefusalReason } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import type { Settlement } from '../commands/settlement.ts';
import type { Delivery, LeasedNow, QueueRefusal, QueueResult, Settled } from '../results/result.ts';
import type { BatchChoice, LanePosition } from '../views/queue-view.ts';

/** A consumer's request for messages. */
export interface ReceiveRequest {
  readonly topic: string;
  /** Maximum number of messages, from 1 to `MESSAGES_PER_COMMAND_MAX`. */
  readonly max: number;
  /** Number of messages that the consumer can start at once. Without it, all of `max` can start. */
  readonly slots?: number | undefined;
  /** A random ID with which the consumer can report more free slots while the request waits. */
  readonly pollId?: string | undefined;
  /** See `Receive.leaseMs`. */
  readonly leaseMs?: number;
  /** See `Receive.sameKey`. */
  readonly sameKey?: boolean;
  /** See `Receive.byKey`. Such a batch is never divided among waiters. */
  readonly byKey?: boolean;
  /** With `byKey`, how long a batch may wait for more messages. See `BatchSearch`. */
  readonly fillMs?: number;
  /** See `Receive.retryInBatch`. */
  readonly retryInBatch?: boolean;
  /**
   * Whether the consumer is prefetching. If it does not start processing a prefetched message in time, the message is
   * released without counting a failure.
   */
  readonly isAhead?: boolean;
  /** Whether other topics wait for the consumer's slots. After `waitMs`, a command that leases nothing then ends the request. */
  readonly sharesSlots?: boolean;
  /** See `Receive.lane`. */
  readonly lane?: LanePosition | undefined;
  /** Settlements to apply immediately, even if the request then has to wait for messages. */
  readonly settle: readonly Settlement[];
  /**
   * How long to wait for the first message. Pass 0 to return immediately. `Infinity` waits indefinitely, even while the
   * topic is paused. With `Infinity`, the caller must first check that the topic exists.
   */
  readonly waitMs: number;
  /** Called once `settle` has been applied, which can be long before the wait ends. */
  readonly onSettled?: (settled: readonly Settled[]) => void;
  /**
   * Called when the wait has timed out, `settle` has been applied and no message can be delivered. Returns how
   * much longer to wait, or `undefined` to end the request.
   */
  readonly renew?: ((settled: readonly Settled[]) => number | undefined) | undefined;
}

/** The outcome of a receive request. */
export type ReceiveOutcome =
  /** At least one message was leased. `settled` has the outcome of each requested settlement. */
  | {
      readonly kind: 'received';
      readonly topicNumber: number;
      readonly settled: readonly Settled[];
      readonly deliveries: readonly Delivery[];
      readonly leased: LeasedNow | undefined;
    }
  /** No message arrived in time, or the wait ended early after the settlements were applied. */
  | {
      readonly kind: 'empty';
      readonly settled: readonly Settled[];
      /** Set if a request with `sharesSlots` has ended although a further command may lease a message. */
      readonly hasMore?: true;
    }
  /** The request was rejected, and nothing was settled or leased. */
  | { readonly kind: 'refused'; readonly code: QueueRefusal }
  | { readonly kind: 'group-refused'; readonly reason: RefusalReason }
  /** This node lost leadership. Nothing was settled or leased. */
  | { readonly kind: 'moved' }
  /** Too many receive requests are waiting on this node. Nothing was settled or leased. */
  | { readonly kind: 'too-many' }
  /**
   * Leadership was lost while the command was in flight. The command may have been applied, or may still be applied
   * later.
   */
  | { readonly kind: 'unknown' };

/** The state of a pending receive request. */
export interface Waiter {
  readonly request: ReceiveRequest;
  readonly waitList: WaiterQueue;
  readonly done: (outcome: ReceiveOutcome) => void;
  /** The free slots that the consumer has last reported, or 0 if it reports none. */
  slots: number;
  /** `proposed` means that a command is in flight for this waiter. */
  state: 'waiting' | 'proposed' | 'over';
  /** The outcomes of the request's settlements, or `undefined` if they have not been applied yet. */
  settled: readonly Settled[] | undefined;
  /** Whether a quorum has confirmed this leader since the request arrived, which proves that local reads are not stale. */
  confirmed: boolean;
  /** Whether a leadership confirmation is in flight. */
  confirming: boolean;
  cancelTimer: () => void;
}

const countWanted = ({ request, slots }: Waiter): number => Math.max(request.max, slots);

/** Returns whether a request gets its whole batch in its turn, instead of an even share. */
const takesWhole = ({ slots, byKey }: ReceiveRequest): boolean =>
  slots === undefined || byKey === true;

/** Returns whether a request takes only batches that are due, which `deal` knows nothing about. */
export const waitsToFill = ({ fillMs = 0 }: ReceiveRequest): boolean => fillMs > 0;

const countStartable = ({ request, slots }: Waiter): number =>
  takesWhole(request) ? request.max : slots;

/**
 * The receive requests that are waiting for messages from one topic, in arrival order. A waiter keeps its position in
 * the queue if its command leases no messages.
 */
export class WaiterQueue {
  readonly topic: string;
  /** The waiters whose timeout has expired. */
  readonly overdue = new Set<Waiter>();
  /** The waiters that have a timeout. */
  readonly timed = new Set<Waiter>();
  /** The waiters that let their batches fill up. */
  readonly filling = new Set<Waiter>();
  readonly #waiters = new Set<Waiter>();
  readonly #byPollId = new Map<string, Waiter>();
  #waiting = 0;
  /** The sum of the waiters' `slots`. */
  #slots = 0;
  /** Maximum number of messages that the in-flight commands can lease. */
  #requested = 0;
  readonly #taken = new Map<Waiter, BatchChoice>();

  constructor(topic: string) {
    this.topic = topic;
  }

  get requested(): number {
    return this.#requested;
  }

  /** The batches that the commands in flight lease for the `filling` waiters. */
  get taken(): BatchChoice[] {
    return [...this.#taken.values()];
  }

  /** Number of waiters that have no command in flight. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Whether there are no waiters and no commands in flight. */
  get isEmpty(): boolean {
    return this.#waiters.size === 0 && this.#requested === 0;
  }

  join(waiter: Waiter): void {
    const { pollId } = waiter.request;
    if (pollId !== undefined) this.#byPollId.set(pollId, waiter);
    this.#waiters.add(waiter);
    this.#slots += waiter.slots;
    if (!waitsForever(waiter.request)) this.timed.add(waiter);
    if (waitsToFill(waiter.request)) this.filling.add(waiter);
    this.#waiting += 1;
  }

  leave(waiter: Waiter): void {
    if (waiter.state === 'waiting') this.#waiting -= 1;
    waiter.state = 'over';
    const { pollId = '' } = waiter.request;
    // A retry has the same ID as the request that it replaces.
    if (this.#byPollId.get(pollId) === waiter) this.#byPollId.delete(pollId);
    this.#waiters.delete(waiter);
    this.#slots -= waiter.slots;
    this.timed.delete(waiter);
    this.filling.delete(waiter);
    this.overdue.delete(waiter);
  }

  /** Marks the waiter as having a command in flight for up to `max` messages. */
  proposed(waiter: Waiter, max: number, choice: BatchChoice): void {
    assert(waiter.state === 'waiting', 'a waiter may have only one command in flight');
    waiter.state = 'proposed';
    this.#waiting -= 1;
    this.#requested += max;
    if (max > 0 && waitsToFill(waiter.request)) this.#taken.set(waiter, choice);
  }

  /** Updates the waiter after its command has completed. */
  ended(waiter: Waiter, max: number): void {
    this.#requested -= max;
    this.#taken.delete(waiter);
    if (waiter.state !== 'proposed') return;
    waiter.state = 'waiting';
    this.#waiting += 1;
  }

  /** Raises a waiter's free slots. Reports can overtake each other, so a lower one is ignored. */
  raiseSlots(pollId: string, slots: number): void {
    const waiter = this.#byPollId.get(pollId);
    if (waiter === undefined || takesWhole(waiter.request) || slots <= waiter.slots) return;
    this.#slots += slots - waiter.slots;
    waiter.slots = slots;
  }

  /**
   * Returns how many messages the only waiter without a command in flight may lease. It prefetches
   * only those of the `count` messages that the free slots of the other waiters cannot need.
   */
  findShare(waiter: Waiter, count: number): number {
    if (waitsToFill(waiter.request)) return 0;
    const otherSlots = this.#slots - waiter.slots;
    if (otherSlots === 0 || takesWhole(waiter.request)) return countWanted(waiter);
    return Math.min(Math.max(count - otherSlots, waiter.slots), countWanted(waiter));
  }

  /** Returns whether a share would fill a prefetch buffer while another waiter has a free slot. */
  isContested(waiter: Waiter, share: number): boolean {
    return share > countStartable(waiter) && this.#slots > waiter.slots;
  }

  /**
   * Divides `count` messages among the waiters that have no command in flight. The messages go
   * evenly to free slots, and then evenly to prefetch buffers. Older waiters come first, and one
   * that reports no slots gets its whole batch.
   */
  deal(count: number): Map<Waiter, number> {
    const shares = new Map<Waiter, number>();
    if (this.#waiting === 0 || count <= 0 || this.filling.size === this.#waiters.size)
      return shares;
    if (this.#waiters.size === 1) {
      for (const waiter of this.#waiters) shares.set(waiter, countWanted(waiter));
      return shares;
    }
    const left = this.#dealUpTo(countStartable, count, shares);
    // A command in flight may lease nothing, so its waiter's slots also come before any buffer.
    let unserved = this.#slots;
    for (const waiter of shares.keys()) unserved -= waiter.slots;
    // Not every client reports new slots, so a consumer that reported none may be idle by now.
    const spare = this.#dealUpTo(() => 1, left - unserved, shares);
    this.#dealUpTo(countWanted, spare, shares);
    return shares;
  }

  /** Adds messages to the shares in rounds, up to each waiter's limit. Returns how many are left. */
  #dealUpTo(limit: (waiter: Waiter) => number, count: number, shares: Map<Waiter, number>): number {
    let left = count;
    let round: Iterable<Waiter> = this.#waiters;
    let step = 1;
    while (left > 0) {
      const served: Waiter[] = [];
      for (const waiter of round) {
        const share = shares.get(waiter) ?? 0;
        const room = waiter.state === 'waiting' ? limit(waiter) - share : 0;
        if (room <= 0 || waitsToFill(waiter.request)) continue;
        const more = takesWhole(waiter.request) ? room : Math.min(step, room);
        shares.set(waiter, share + more);
        served.push(waiter);
        left -= more;
        if (left <= 0) return 0;
      }
      if (served.length === 0) break;
      round = served;
      step = Math.max(1, Math.floor(left / served.length));
    }
    return left;
  }

  /** Returns the oldest waiter without a command in flight. One that lets its batch fill up comes after the others. */
  findFirst(): Waiter | undefined {
    let filling: Waiter | undefined;
    for (const waiter of this.#waiting === 0 ? [] : this.#waiters) {
      if (waiter.state !== 'waiting') continue;
      if (!waitsToFill(waiter.request)) return waiter;
      filling ??= waiter;
    }
    return filling;
  }

  all(): Waiter[] {
    return [...this.#waiters];
  }
}

/**
 * The waiter queues of all topics that have waiters. This class finds the queues that need a check after entries are
 * applied, so that waiters on idle topics cost nothing.
 */
export class WaiterQueues {
  readonly #byTopic = new Map<string, WaiterQueue>();
  /** The queues that need a check even if their topic has not changed. */
  readonly #marked = new Set<WaiterQueue>();

  find(topic: string): WaiterQueue | undefined {
    return this.#byTopic.get(topic);
  }

  /** Returns the topic's queue for a new waiter, and creates the queue if necessary. */
  open(topic: string): WaiterQueue {
    const waitList = this.#byTopic.get(topic) ?? new WaiterQueue(topic);
    this.#byTopic.set(topic, waitList);
    this.#marked.add(waitList);
    return waitList;
  }

  all(): Iterable<WaiterQueue> {
    return this.#byTopic.values();
  }

  /** Records that a waiter has left or its command has completed. Drops the queue if it is empty. */
  update(waitList: WaiterQueue): void {
    if (!waitList.isEmpty) return void this.#marked.add(waitList);
    this.#marked.delete(waitList);
    if (this.find(waitList.topic) === waitList) this.#byTopic.delete(waitList.topic);
  }

  /** Returns the queues whose waiters or topic have changed. `topics` is the result of `takeChangedTopics`. */
  takeChanged(topics: ReadonlyMap<number, string> | undefined): WaiterQueue[] {
    for (const topic of topics?.values() ?? this.#byTopic.keys()) {
      const waitList = this.find(topic);
      if (waitList !== undefined) this.#marked.add(waitList);
    }
    const changed = [...this.#marked];
    this.#marked.clear();
    return changed;
  }
}

export type Later = NonNullable<Extract<Outcome<QueueResult>, { kind: 'unknown' }>['later']>;

export type ReceiveFailure = Exclude<ReceiveOutcome, { readonly kind: 'received' | 'empty' }>;

export const MOVED: ReceiveFailure = { kind: 'moved' };

export const waitsForever = ({ waitMs }: ReceiveRequest): boolean => waitMs === Infinity;

export const isTemporary = (reason: RefusalReason): boolean =>
  reason === 'unconfirmed' || reason === 'transferring';
