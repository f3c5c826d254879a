import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { Fifo } from '../common/fifo.ts';
import type { PendingPublish } from './pending-publish.ts';

/**
 * Maximum length in characters of a batch that combines several publish calls. Such a batch is at most 3 MiB in UTF-8,
 * which a node processes in a few milliseconds.
 */
const BATCH_CHARS_MAX = 1024 * 1024;

/**
 * Minimum number of queued messages for starting another concurrent request. For fewer, the overhead of a request
 * outweighs the benefit.
 */
const PARALLEL_MESSAGES_MIN = 250;
const PARALLEL_CHARS_MIN = 128 * 1024;

/** Publishes that have not been sent yet, oldest first. */
export class PublishQueue extends Fifo<PendingPublish> {
  /** Total number of messages in the queued publishes. */
  #messages = 0;
  #chars = 0;

  /** Whether the backlog justifies an additional concurrent request. */
  get hasBacklog(): boolean {
    return this.#messages >= PARALLEL_MESSAGES_MIN || this.#chars >= PARALLEL_CHARS_MIN;
  }

  override push(publish: PendingPublish): void {
    this.#messages += publish.count;
    this.#chars += publish.chars;
    super.push(publish);
  }

  override shift(): PendingPublish | undefined {
    const publish = super.shift();
    this.#messages -= publish?.count ?? 0;
    this.#chars -= publish?.chars ?? 0;
    return publish;
  }
}

/**
 * Dequeues the publishes for one batch from the queues, oldest first. The batch ends before the first publish for which
 * `accepts` returns false.
 */
export function takeBatch(
  queues: readonly PublishQueue[],
  accepts?: (publish: PendingPublish) => boolean,
): PendingPublish[] {
  const publishes: PendingPublish[] = [];
  for (let count = 0, chars = 0; ;) {
    const from = queues.reduce(older);
    const publish = from.first();
    if (publish === undefined) return publishes;
    if (!publish.isSettled) {
      count += publish.count;
      chars += publish.chars;
      const isFull = count > MESSAGES_PER_CALL_MAX || chars > BATCH_CHARS_MAX;
      if ((publishes.length > 0 && isFull) || accepts?.(publish) === false) return publishes;
      publishes.push(publish);
    }
    from.shift();
  }
}

const older = (a: PublishQueue, b: PublishQueue): PublishQueue =>
  (b.first()?.order ?? Infinity) < (a.first()?.order ?? Infinity) ? b : a;
