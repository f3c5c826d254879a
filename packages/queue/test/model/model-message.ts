import { REASON_BYTES_MAX } from '../../src/limits.ts';
import type { FailureEvent } from '../../src/message/delivery-history.ts';
import type { JobIdentity } from '../../src/message/job-fields.ts';
import type { Message, NewMessage } from '../../src/message/message.ts';
import type { Completion } from '../../src/views/job-view.ts';
import type { Death, LanePosition } from '../../src/views/queue-view.ts';

/** A message and its state in the reference model. */
export interface ModelMessage {
  message: Message;
  status: MessageStatus;
  deliveries: number;
  failures: number;
  crashes?: number;
  /** The last delivery from before a duplicate that the job must run after. No late settlement applies to it. */
  revokedThrough?: number;
  history: readonly FailureEvent[];
  progress?: Buffer;
  firstDeliveredAt?: number;
  /** The flow with the job's durable steps. */
  ownFlow?: number;
  /** When the latest delivery started. A topic with retention saves this time when it first extends a started lease. */
  startedAt?: number | undefined;
}

export interface CompletedMessage extends Omit<ModelMessage, 'status'> {
  readonly completion: Completion;
}

/** What a successful attempt reports. */
export type Ack = Omit<Completion, 'at'>;

export type Delay = Pick<NewMessage, 'delayMs' | 'deliverAt'>;

export type MessageStatus =
  | { readonly state: 'ready' }
  | { readonly state: 'leased'; readonly lease: Lease }
  | Delayed
  | Waiting
  | { readonly state: 'dead'; readonly death: Death; readonly unserved: Delay };

interface Waiting {
  readonly state: 'waiting';
  /** The unfinished dependencies of a step, or the unfinished steps of a suspended job. */
  readonly awaited: { readonly size: number };
  /** The delay that starts when the wait ends. */
  readonly delay: Delay;
  /** Whether the message blocks its key, because one of its steps waits for a retry. */
  readonly blocks?: boolean;
  /** Whether the topic's time to live starts when the wait ends. */
  readonly startsTtl?: boolean;
  /** Whether the message is a new child that its key does not track yet. */
  readonly isUntracked?: boolean;
}

interface Delayed {
  readonly state: 'delayed';
  readonly until: number;
  /** Whether `until` is a wall-clock time instead of a log time. */
  readonly byClock: boolean;
  /** Whether `until` has passed in log time, so that the message is only waiting for the wall clock. */
  readonly waits: boolean;
  /** Whether the message blocks its key, because the message was nacked while the key had a concurrency of 1. */
  readonly blocks: boolean;
}

export interface Lease {
  /** When the lease expires, before any extension for time without a leader. */
  readonly endsAt: number;
  readonly leaseMs: number;
  /** Total time without a leader before the lease was granted. */
  readonly gapsBefore: number;
  /** The time at which an `advance` command will next check the lease. */
  readonly registeredAt: number;
  /** Whether the message is only prefetched, so that an expiry is not a failure. */
  readonly prefetched: boolean;
  /** The receive request that got the lease, if it named its lane. */
  readonly lane?: LanePosition | undefined;
  /** Whether the delivery is settled, and the next `advance` command must complete or dead-letter the message. */
  readonly isDeferred?: true;
  /** An accepted ack that the next `advance` command completes. */
  readonly ack?: Ack | undefined;
}

/** Returns when a lease expires, including its extension for time without a leader. */
export const leaseEnd = (lease: Lease, gaps: number): number =>
  lease.endsAt + Math.min(gaps - lease.gapsBefore, lease.leaseMs);

export const isDead = ({ status }: ModelMessage): boolean => status.state === 'dead';
export const isLive = (held: ModelMessage): boolean => !isDead(held);
export const blocksKey = ({ status }: ModelMessage): boolean =>
  status.state === 'leased' || ('blocks' in status && status.blocks);
export const bytesOf = (held: readonly ModelMessage[]): number =>
  held.reduce((sum, { message }) => sum + message.body.length, 0);

export const completedBytesOf = (completed: readonly CompletedMessage[]): number =>
  completed.reduce(
    (sum, { message, completion }) => sum + message.body.length + (completion.result?.length ?? 0),
    0,
  );

export const fitsShortReason = (reason: string): boolean =>
  Buffer.byteLength(reason) <= REASON_BYTES_MAX;

/** Returns the longest prefix of a text that fits in `bytesMax`. */
export function shortened(text: string, bytesMax = REASON_BYTES_MAX): string {
  let kept = '';
  for (const character of text) {
    if (Buffer.byteLength(kept + character) > bytesMax) break;
    kept += character;
  }
  return kept;
}

/** Returns the ID and the dedup ID that the job of a message was published with. */
export const originalOf = (topicNumber: number, { job, sequence, dedupId }: Message): JobIdentity =>
  job?.links?.original ?? { topicNumber, sequence, dedupId };
