/*
 * Keeps the descendants of a cancelled job from being delivered before the cancellation has reached them, while their topics
 * keep delivering other jobs. See `docs/internals/queue-rules.md#turns-of-flows`.
 */
import { DISCARDS_PER_DELIVERY_MAX, PRIORITY_MAX } from '../limits.ts';
import { jobFieldsIn } from '../message/message-encoding.ts';
import type { MessageMeta } from '../message/message.ts';
import { limitsOfKey } from '../settings/limit-settings.ts';
import { type AncestorSearch, type Finding, searchCancellations } from '../state/jobs/ancestors.ts';
import type { ReadyMessage } from '../state/messages/ready-message.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { discardInTurn } from './cancellation.ts';

/** A message to deliver, `nothing` if the command must stop, or `undefined` if it must look again. */
export type NextMessage = ReadyMessage | 'nothing' | undefined;

/** Checks the messages that one command is about to deliver from a topic. */
export class DeliveryScreen {
  readonly #state: QueueState;
  readonly #topic: Topic;
  /** It is `undefined` if no cancellation can concern the topic. */
  readonly #ancestors: AncestorSearch | undefined;
  #discardsLeft = DISCARDS_PER_DELIVERY_MAX;
  /** The message that was discarded last, unless one has been delivered since. */
  #discarded: MessageMeta | undefined;
  /** The highest priority that the command still looks at. */
  priorityMax = PRIORITY_MAX;

  constructor(state: QueueState, topic: Topic) {
    this.#state = state;
    this.#topic = topic;
    this.#ancestors = topic.jobs?.hasSteps === true ? searchCancellations(state) : undefined;
  }

  /** Returns whether a message may be delivered. This changes nothing. */
  allows(found: ReadyMessage): boolean {
    return this.#examine(found) === 'none';
  }

  /** Returns the message whose turn it is if it may be delivered. Otherwise, discards it or passes over its key. */
  pass(found: NextMessage): NextMessage {
    if (this.#ancestors === undefined || typeof found !== 'object') return found;
    const { meta } = found;
    const finding = this.#examine(found);
    if (finding === 'none') {
      this.#discarded = undefined;
      this.#discardsLeft += 1;
      return found;
    }
    if (finding === 'unknown' || meta.priority > this.priorityMax) return 'nothing';
    if (this.#isAloneAndLimited(meta)) this.priorityMax = meta.priority - 1;
    else if (this.#discardsLeft === 0) return 'nothing';
    else {
      this.#discardsLeft -= 1;
      this.#discarded = meta;
      discardInTurn(this.#state, this.#topic, found);
    }
    return undefined;
  }

  #examine(found: ReadyMessage): Finding {
    return this.#ancestors?.search(jobFieldsIn(found.run().head())?.step) ?? 'none';
  }

  /**
   * Returns whether a key with limits has two turns in a row, so that no other key of its priority waits. Without the
   * cancellation, those limits would let the lower priorities through.
   */
  #isAloneAndLimited({ key, priority }: MessageMeta): boolean {
    const last = this.#discarded;
    if (key === undefined || key !== last?.key || priority !== last.priority) return false;
    const { concurrency, rate } = limitsOfKey(this.#topic.settings.keys, key);
    return concurrency !== null || Boolean(rate);
  }
}
