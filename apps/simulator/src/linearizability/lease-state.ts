import type { Settlement } from '@rrmq/queue';
import type { Settled } from '@rrmq/queue/internal';
import type { Operation } from './search.ts';

/** The effect of one request on one group of messages. The operation's parts are applied in order, atomically. */
export interface GroupOperation extends Operation {
  readonly who: string;
  readonly parts: readonly Part[];
  /** Bounds on the log time at which the operation took effect. */
  readonly at: LogTimes;
  /**
   * Number of receive requests that started before this operation ended and got no response. Each of them may have
   * leased a message without any client seeing it.
   */
  readonly unseen: number;
}

/** An inclusive range of log time, in milliseconds since the Unix epoch. */
export interface LogTimes {
  readonly from: number;
  readonly to: number;
}

export type Part = Addition | Lease | Pop | Settling;

export type Pop = { readonly kind: 'pop'; readonly sequence: number };

export interface Addition {
  readonly kind: 'add';
  readonly sequence: number;
  /** Minimum delay before the message is ready. */
  readonly delayMs: number;
  /** Whether the message was published with a delay. If so, the actual delay may be longer than `delayMs`. */
  readonly mayBeDelayed: boolean;
}

export interface Lease {
  readonly kind: 'lease';
  readonly sequence: number;
  readonly delivery: number;
  readonly failures: number;
  readonly expiresAt: number;
  /** Maximum possible duration of the lease. */
  readonly leaseMs: number;
}

export interface Settling {
  readonly kind: 'settle';
  readonly sequence: number;
  readonly delivery: number;
  readonly action: Settlement['action'];
  /** Delay after a nack, or `undefined` if the topic's backoff applies. The delay is 0 for other actions. */
  readonly delayMs: number | undefined;
  /** Minimum and maximum possible duration of an extended lease. */
  readonly leaseMs: readonly [number, number];
  /** The result, or `undefined` if no response arrived. */
  readonly result: Settled | undefined;
}

/** Bounds on a message's lifetime. They are valid for every possible order of the operations. */
export interface Lifetime {
  /** Earliest log time at which the message's TTL can expire, or `Infinity` if it never does. */
  readonly livesUntil: number;
  /** Exact time at which the TTL expires. This time is known only if a client received the message. */
  readonly expiresAt: number | undefined;
  /** Simulated time after which a purge or deletion may have removed the message. */
  readonly purgedFrom: number;
  /**
   * Simulated time after which a topic overflow or an unanswered pop may have removed the message. This applies only
   * while the message is ready.
   */
  readonly droppedFrom: number;
}

/** Messages that affect each other's delivery: all messages with the same key, or a single message without a key. */
export interface Group {
  readonly name: string;
  readonly operations: readonly GroupOperation[];
  readonly lifetimes: ReadonlyMap<number, Lifetime>;
  /** The lowest failure limit that the topic may have had. A message is dead-lettered when it reaches the limit. */
  readonly failuresMin: number;
  /** Returns the shortest backoff after the given number of failures, across all settings that the topic may have had. */
  readonly backoffMs: (failures: number) => number;
  /** Total time added to the log's clock by clock adjustments. Leases may expire late by up to this amount. */
  readonly steppedMs: number;
}

export interface GroupState {
  /** Lower bound on the current log time. */
  readonly now: number;
  /** Sequence number of the most recently added message. */
  readonly last: number;
  readonly messages: ReadonlyMap<number, MessageState>;
}

/** All possible states after a step. An empty list means that the step is not allowed. */
export type States = readonly GroupState[];

export interface MessageState {
  readonly status: Status;
  readonly deliveries: number;
  /** Number of deliveries that no client observed. */
  readonly missed: number;
  readonly failures: number;
  /** The settlement action for each delivery number. */
  readonly settled: ReadonlyMap<number, Settlement['action']>;
}

export type Status =
  | {
      readonly kind: 'ready';
      /** Earliest log time at which the message can be delivered. */
      readonly from: number;
      /** Whether the message was nacked and blocks its key until `from`. */
      readonly blocks: boolean;
      /**
       * Whether the message is known to have become ready. If so, later messages with the same key must not overtake
       * this message.
       */
      readonly isInOrder: boolean;
    }
  | {
      readonly kind: 'leased';
      /**
       * The lease expires between `mayEndAt` and `mustEndAt`. The exact time is unknown, because failovers and clock
       * adjustments can postpone the expiry.
       */
      readonly mayEndAt: number;
      readonly mustEndAt: number;
    }
  /** The message was acked, dead-lettered or discarded. */
  | { readonly kind: 'gone' };

/** Returns a copy of the state with one message changed. */
export function updated(
  state: GroupState,
  sequence: number,
  change: Partial<MessageState>,
): GroupState {
  const message = state.messages.get(sequence);
  if (message === undefined) return state;
  const { status, deliveries, missed, failures, settled } = { ...message, ...change };
  const changed = { status, deliveries, missed, failures, settled };
  return { ...state, messages: new Map(state.messages).set(sequence, changed) };
}

export function keyOf({ now, last, messages }: GroupState): string {
  const texts = [...messages].map(([sequence, message]) => `${sequence}${textOf(message)}`);
  return `${now} ${last} ${texts.join(' ')}`;
}

function textOf({ status, deliveries, missed, failures, settled }: MessageState): string {
  const settlements = [...settled].flat().join('');
  return `${statusText(status)}/${deliveries}/${missed}/${failures}/${settlements}`;
}

function statusText(status: Status): string {
  switch (status.kind) {
    case 'ready':
      return `r${status.from}${status.blocks ? 'b' : ''}${status.isInOrder ? '' : 'd'}`;
    case 'leased':
      return `l${status.mayEndAt}-${status.mustEndAt}`;
    case 'gone':
      return 'g';
    default:
      return status satisfies never;
  }
}
