import { type Outcome, type RefusalReason, assert } from '@rrmq/raft';
import type { Settlement } from '../commands/settlement.ts';
import type { Delivery, LeasedNow, QueueRefusal, QueueResult, Settled } from '../results/result.ts';
import type { LanePosition } from '../views/queue-view.ts';

/** A consumer's request for messages. */
export interface ReceiveRequest {
  readonly topic: string;
  /** Maximum number of messages, from 1 to `MESSAGES_PER_COMMAND_MAX`. */
  readonly max: number;
  /** See `Receive.leaseMs`. */
  readonly leaseMs?: number;
  /** See `Receive.sameKey`. */
  readonly sameKey?: boolean;
  /** See `Receive.retryInBatch`. It is ignored if the cluster version lacks the feature. */
  readonly retryInBatch?: boolean;
  /**
   * Whether the consumer is prefetching. If it does not start processing a prefetched message in time, the message is
   * released without counting a failure.
   */
  readonly isAhead?: boolean;
  /** See `Receive.lane`. It is ignored if the cluster version lacks the feature. */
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
   * Called when the wait has timed out, `settle` has been applied and the topic has no available message. Returns how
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
  | { readonly kind: 'empty'; readonly settled: readonly Settled[] }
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
  readonly #waiters = new Set<Waiter>();
  #waiting = 0;
  /** Maximum number of messages that the in-flight commands can lease. */
  #requested = 0;

  constructor(topic: string) {
    this.topic = topic;
  }

  get requested(): number {
    return this.#requested;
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
    this.#waiters.add(waiter);
    if (!waitsForever(waiter.request)) this.timed.add(waiter);
    this.#waiting += 1;
  }

  leave(waiter: Waiter): void {
    if (waiter.state === 'waiting') this.#waiting -= 1;
    waiter.state = 'over';
    this.#waiters.delete(waiter);
    this.timed.delete(waiter);
    this.overdue.delete(waiter);
  }

  /** Marks the waiter as having a command in flight for up to `max` messages. */
  proposed(waiter: Waiter, max: number): void {
    assert(waiter.state === 'waiting', 'a waiter may have only one command in flight');
    waiter.state = 'proposed';
    this.#waiting -= 1;
    this.#requested += max;
  }

  /** Updates the waiter after its command has completed. */
  ended(waiter: Waiter, max: number): void {
    this.#requested -= max;
    if (waiter.state !== 'proposed') return;
    waiter.state = 'waiting';
    this.#waiting += 1;
  }

  /** Returns the oldest idle waiters, taking only as many as are needed to receive `count` messages. */
  firstFor(count: number): Waiter[] {
    const first: Waiter[] = [];
    if (this.#waiting === 0) return first;
    let left = count;
    for (const waiter of this.#waiters) {
      if (left <= 0 || first.length === this.#waiting) break;
      if (waiter.state !== 'waiting') continue;
      first.push(waiter);
      left -= waiter.request.max;
    }
    return first;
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

export const MOVED: ReceiveOutcome = { kind: 'moved' };

export const waitsForever = ({ waitMs }: ReceiveRequest): boolean => waitMs === Infinity;

export const isTemporary = (reason: RefusalReason): boolean =>
  reason === 'unconfirmed' || reason === 'transferring';
