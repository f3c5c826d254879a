import type { Settled, Settlement } from '@rrmq/queue';
import type { Operation } from './search.ts';

/** What a call did to the messages of one group: at once, part after part. */
export interface GroupOperation extends Operation {
  readonly who: string;
  readonly parts: readonly Part[];
  /** Between which times of the log it happened. */
  readonly at: LogTimes;
  /** Receives without an answer that had begun when it ended: each may have leased a message, and nobody knows. */
  readonly unseen: number;
}

/** Between which times of the log, in ms since the Unix epoch, both included. */
export interface LogTimes {
  readonly from: number;
  readonly to: number;
}

export type Part = Addition | Lease | Pop | Settling;

export type Pop = { readonly kind: 'pop'; readonly sequence: number };

export interface Addition {
  readonly kind: 'add';
  readonly sequence: number;
  /** It is delayed at least this long. */
  readonly delayMs: number;
  /** It may be delayed longer. */
  readonly mayBeDelayed: boolean;
}

export interface Lease {
  readonly kind: 'lease';
  readonly sequence: number;
  readonly delivery: number;
  readonly failures: number;
  readonly expiresAt: number;
  /** Length of the lease, in ms, at most. */
  readonly leaseMs: number;
}

export interface Settling {
  readonly kind: 'settle';
  readonly sequence: number;
  readonly delivery: number;
  readonly action: Settlement['action'];
  /** How long the message of a nack rests, in ms, if that is known; 0 for other actions. */
  readonly delayMs: number | undefined;
  /** Length of an extended lease, in ms: at least and at most. */
  readonly leaseMs: readonly [number, number];
  /** `undefined`: no answer came. */
  readonly answer: Settled | undefined;
}

/** What is known of a message whatever happens to it. */
export interface Lifetime {
  /** Not before this time of the log does its time to live end; `Infinity`: never. */
  readonly livesUntil: number;
  /** A message that was seen: when its time to live ends. */
  readonly expiresAt: number | undefined;
  /** A purge, or a deletion of the topic, may take it away after this simulated time. */
  readonly purgedFrom: number;
  /** An overflow, or a pop without an answer, may take it away after this simulated time while it is ready. */
  readonly droppedFrom: number;
}

/** Messages that depend on each other: those of a key, or one alone. */
export interface Group {
  readonly name: string;
  readonly operations: readonly GroupOperation[];
  readonly lifetimes: ReadonlyMap<number, Lifetime>;
  /** So many failures may make a dead letter, by some settings of the topic; fewer never do. */
  readonly failuresMin: number;
  /** The shortest backoff after so many failures, in ms, by some settings of the topic. */
  readonly backoffMs: (failures: number) => number;
  /** Leases may have been put off by so much, all in all, as the log's time was stepped forward. */
  readonly steppedMs: number;
}

export interface GroupState {
  /** The log's time is this or later. */
  readonly now: number;
  /** The last message that was added. */
  readonly last: number;
  readonly messages: ReadonlyMap<number, MessageState>;
}

/** All states that are possible after a step; none: the step is not allowed. */
export type States = readonly GroupState[];

export interface MessageState {
  readonly status: Status;
  readonly deliveries: number;
  /** Deliveries of which nobody was told. */
  readonly missed: number;
  readonly failures: number;
  /** How deliveries were settled. */
  readonly settled: ReadonlyMap<number, Settlement['action']>;
}

export type Status =
  | {
      readonly kind: 'ready';
      /** Not before this time of the log. */
      readonly from: number;
      /** Until then its key waits for it: it was nacked. */
      readonly blocks: boolean;
      /** It has been ready for certain: later ones of its key do not go before it. */
      readonly isInOrder: boolean;
    }
  | {
      readonly kind: 'leased';
      /** The lease may be over from then on, and is over from then on: it is put off by times without a leader, and by steps. */
      readonly mayEndAt: number;
      readonly mustEndAt: number;
    }
  /** Acked, dead, or discarded. */
  | { readonly kind: 'gone' };

/** The state with something else about one message. */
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
