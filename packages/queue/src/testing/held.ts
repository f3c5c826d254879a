import type { Message } from '../message/message.ts';
import type { Death, FailureEvent } from '../queue-view.ts';

/** A message as the model holds it. */
export interface Held {
  message: Message;
  status: MessageStatus;
  deliveries: number;
  failures: number;
  history: readonly FailureEvent[];
}

export type MessageStatus =
  | { readonly state: 'ready' }
  | { readonly state: 'leased'; readonly lease: Lease }
  | Delayed
  | { readonly state: 'dead'; readonly death: Death };

interface Delayed {
  readonly state: 'delayed';
  readonly until: number;
  /** `until` is a time of the wall clocks. */
  readonly byClock: boolean;
  /** The log's time has passed `until`, and an `advance` has seen that that of the wall clocks has not. */
  readonly waits: boolean;
  /** It was nacked while its key had a concurrency of 1: the key waits for it. */
  readonly blocks: boolean;
}

export interface Lease {
  /** When it would end without a gap. */
  readonly endsAt: number;
  readonly leaseMs: number;
  /** Sum of all gaps up to when it began. */
  readonly gapsBefore: number;
  /** When an `advance` looks at it. */
  readonly registeredAt: number;
}

/** When a lease is over. */
export const leaseEnd = (lease: Lease, gaps: number): number =>
  lease.endsAt + Math.min(gaps - lease.gapsBefore, lease.leaseMs);

export const isDead = ({ status }: Held): boolean => status.state === 'dead';
export const isLive = (held: Held): boolean => !isDead(held);
export const bytesOf = (held: readonly Held[]): number =>
  held.reduce((sum, { message }) => sum + message.body.length, 0);
