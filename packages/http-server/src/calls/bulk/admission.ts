import type { QueueView, TopicView } from '@rrmq/queue';
import { messagesIn } from '../topics/topic-body.ts';

export interface Refusal {
  readonly code: 'paused' | 'topic-full' | 'message-too-large';
  /** Whether the topic could accept the message later. A redrive stops at such a message, and skips the others. */
  readonly isTemporary: boolean;
}

/** The messages that a dry run has already added to a topic. */
export interface Admitted {
  readonly count: number;
  readonly bytes: number;
}

export const NOTHING_ADMITTED: Admitted = { count: 0, bytes: 0 };

/** Returns whether the messages that a topic accepts can leave no room for later ones. */
export const canFillUp = ({ settings: { limits } }: TopicView): boolean =>
  (limits.maxMessages ?? limits.maxBytes) !== undefined;

/** Predicts which redriven or replayed messages a topic accepts, assuming that its consumers free no capacity. */
export class Admission {
  /** Whether the topic accepts any number of messages of any size. */
  readonly isUnlimited: boolean;
  admitted: Admitted;
  readonly #target: TopicView;
  readonly #stored: Admitted;

  /** `growth` is what the side effects of a dry run have added to the topic. */
  constructor(
    queue: QueueView,
    target: TopicView,
    admitted = NOTHING_ADMITTED,
    growth = NOTHING_ADMITTED,
  ) {
    const { maxMessages, maxBytes, maxMessageBytes } = target.settings.limits;
    const count = messagesIn(queue, target.name, ['ready', 'leased', 'delayed', 'waiting']);
    this.isUnlimited =
      !target.paused.publishing && (maxMessages ?? maxBytes ?? maxMessageBytes) === undefined;
    this.admitted = admitted;
    this.#target = target;
    this.#stored = {
      count: count + growth.count,
      bytes: (queue.stats(target.name)?.bytes ?? 0) + growth.bytes,
    };
  }

  /** Number of further messages that the topic's limit on their number allows. */
  get room(): number {
    const { paused, settings } = this.#target;
    const { maxMessages = Infinity } = settings.limits;
    return paused.publishing
      ? 0
      : Math.max(maxMessages - this.#stored.count - this.admitted.count, 0);
  }

  /** Whether the topic can still fill up. */
  get hasLimitedRoom(): boolean {
    return canFillUp(this.#target) && this.room > 0;
  }

  /** Counts a body of `size` bytes toward the limits, unless the topic would refuse it. */
  admit(size: number): Refusal | undefined {
    const refusal = this.check(size);
    const { count, bytes } = this.admitted;
    if (refusal === undefined && !this.isUnlimited)
      this.admitted = { count: count + 1, bytes: bytes + size };
    return refusal;
  }

  /** Returns why the topic would refuse a body of `size` bytes next. */
  check(size: number): Refusal | undefined {
    const { paused, settings } = this.#target;
    const { maxBytes = Infinity, maxMessageBytes = Infinity } = settings.limits;
    const bytes = this.admitted.bytes + size;
    if (paused.publishing) return { code: 'paused', isTemporary: true };
    if (size > maxMessageBytes) return { code: 'message-too-large', isTemporary: false };
    if (this.room === 0 || this.#stored.bytes + bytes > maxBytes)
      return { code: 'topic-full', isTemporary: size <= maxBytes };
    return undefined;
  }
}
