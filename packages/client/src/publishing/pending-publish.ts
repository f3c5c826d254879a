import type { RrmqError } from '../common/error.ts';
import type { DetachedBody, MessagesText } from '../messages/detached-bodies.ts';
import type { PublishReceipt } from '../messages/message-codec.ts';
import type { PendingCalls } from '../transport/pending-calls.ts';

/**
 * One message from `publish`, or a group from `publishMany` that is published atomically. This is a plain mutable
 * object because every call allocates a `PendingPublish`.
 */
export interface PendingPublish {
  /** The messages as comma-separated JSON. */
  readonly text: string;
  /** Binary or large message bodies, which are stored separately from `text`. */
  readonly detached: readonly DetachedBody[];
  /** Size of the messages, as computed by `charsOf`. */
  readonly chars: number;
  /** Number of messages. */
  readonly count: number;
  /** The keys that order the messages. */
  readonly keys: readonly string[];
  readonly hasDedupId: boolean;
  /** Whether the duplicate of a dead letter must fail all of the messages. */
  readonly refusesDead: boolean;
  /**
   * Returns a slice of up to `count` messages. A group is sent in slices if publishing the whole group at once would
   * create too many copies for subscribers. This property is `undefined` for a single `publish` call.
   */
  readonly cut: ((from: number, count: number) => Part) | undefined;
  readonly timeoutMs: number;
  /** Deadline on the `performance.now()` clock. */
  deadlineMs: number;
  /**
   * Whether the deadline comes from the client's default timeout. Such a timeout restarts instead of expiring while any
   * publish request for the topic is transferring data.
   */
  readonly isSoftDeadline: boolean;
  /** Resolves the call with the receipts of the whole batch. The receipts for this publish start at index `first`. */
  resolve(receipts: readonly PublishReceipt[], first: number): void;
  reject(error: unknown): void;
  /**
   * The client's tracker of pending calls, which counts this publish as pending until the publish resolves or rejects.
   */
  readonly pending: PendingCalls;
  /** Call order among the publishes to this topic, assigned by the publisher. */
  order: number;
  isSettled: boolean;
  /** The error of the subscriber that blocked this publish. It explains a later timeout. */
  blockedBy: RrmqError | undefined;
  /** Called once when the publish resolves or rejects. */
  onSettled: (() => void) | undefined;
}

/** A slice of a `publishMany` group. Slices are used when the group is too large to publish in one request. */
export interface Part extends MessagesText {
  readonly count: number;
  readonly onPublished: (receipts: readonly PublishReceipt[]) => void;
}

export const countOf = (some: readonly { readonly count: number }[]): number =>
  some.reduce((sum, { count }) => sum + count, 0);

export function resolvePublish(
  publish: PendingPublish,
  receipts: readonly PublishReceipt[],
  first: number,
): void {
  if (publish.isSettled) return;
  settle(publish);
  publish.resolve(receipts, first);
}

export function rejectPublish(publish: PendingPublish, error: unknown): void {
  if (publish.isSettled) return;
  settle(publish);
  publish.reject(error);
}

function settle(publish: PendingPublish): void {
  publish.isSettled = true;
  publish.pending.leave(publish.chars);
  publish.onSettled?.();
}
