import { has } from '@rrmq/contract/features';
import { DISCARDS_PER_DELIVERY_MAX, MESSAGES_PER_COMMAND_MAX } from '../../src/limits.ts';
import type { Message } from '../../src/message/message.ts';
import { limitsOfKey } from '../../src/settings/limit-settings.ts';
import type { BatchChoice } from '../../src/views/queue-view.ts';
import { charge, discard, expire, mayCopyMessage } from './budget.ts';
import { endTtl } from './expiry.ts';
import { awaitsCancellation } from './flow-steps.ts';
import { freeIdOfDiscarded } from './freed-dedup-ids.ts';
import { reviewInUse } from './key-review.ts';
import type { ModelMessage } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** What a command may still do while it looks for messages. */
interface Search {
  messages: number;
  bytes: number;
  /** Number of descendants of cancelled jobs that it may discard, and the one that it has just discarded. */
  discards: number;
  discarded?: Message | undefined;
  priorityMax: number;
}

export const startSearch = (bytes: number): Search => ({
  messages: MESSAGES_PER_COMMAND_MAX,
  bytes,
  discards: DISCARDS_PER_DELIVERY_MAX,
  priorityMax: Infinity,
});

/** Decides about the message whose turn it is. A descendant of a cancelled job is discarded, or its priority is passed over. */
function screen(
  state: ReferenceState,
  topic: ReferenceTopic,
  left: Search,
  held: ModelMessage,
): 'deliver' | 'look-again' | 'stop' {
  const { message } = held;
  const { key, priority } = message;
  if (!awaitsCancellation(state, held)) {
    left.discards += 1;
    left.discarded = undefined;
    return 'deliver';
  }
  if (priority > left.priorityMax) return 'stop';
  if (key !== undefined && key === left.discarded?.key && priority === left.discarded.priority) {
    const { concurrency, rate } = limitsOfKey(topic.settings.keys, key);
    if (concurrency !== null || rate) {
      left.priorityMax = priority - 1;
      return 'look-again';
    }
  }
  if (left.discards === 0) return 'stop';
  left.discards -= 1;
  left.discarded = message;
  left.bytes -= message.body.length;
  topic.serve(held);
  discard(state, topic, held, 'cancelled');
  freeIdOfDiscarded(state, topic, held);
  return 'look-again';
}

/**
 * Returns the next message to deliver, after removing the expired messages and blocking the keys at a changed limit that
 * precede it. The messages with the key of `last` come first. Reduces `left` accordingly.
 */
export function firstAlive(
  state: ReferenceState,
  topic: ReferenceTopic,
  left: Search,
  last?: Message,
): ModelMessage | undefined {
  while (left.messages > 0 && left.bytes > 0) {
    left.messages -= 1;
    const sibling = last && firstOfKey(state, topic, last);
    if (sibling !== undefined && topic.mayStart(sibling)) return sibling;
    const { held, isEmpty, expiredBytes = 0 } = nextToDeliver(state, topic, left.priorityMax);
    const verdict = held && screen(state, topic, left, held);
    if (verdict === 'deliver') return held;
    if (isEmpty || verdict === 'stop') return undefined;
    left.bytes -= expiredBytes;
  }
  return undefined;
}

/** Returns the next message of a batch by key, given its latest message, or the command's choice if it has none yet. */
export function nextOfBatch(
  state: ReferenceState,
  topic: ReferenceTopic,
  left: Search,
  after: Message | BatchChoice,
): ModelMessage | undefined {
  if (left.bytes <= 0) return undefined;
  if ('kind' in after && after.kind === 'next') return firstAlive(state, topic, left);
  const key = 'key' in after ? after.key : undefined;
  if (key !== undefined && 'sequence' in after) return firstOfKey(state, topic, after);
  reviewInUse(state, topic, key);
  const [held] =
    key === undefined
      ? topic
          .unblocked()
          .filter(({ message }) => message.key === undefined)
          .toSorted((a, b) => b.message.priority - a.message.priority)
      : [topic.nextOfKey(key)];
  if (held === undefined || (held.message.expiresAt ?? Infinity) <= state.at) return undefined;
  if ('sequence' in after) return awaitsCancellation(state, held) ? undefined : held;
  const verdict = screen(state, topic, left, held);
  if (verdict === 'look-again') return nextOfBatch(state, topic, left, after);
  return verdict === 'deliver' ? held : undefined;
}

/** Returns the first ready message of a key, unless it has expired or the key is held or has reached its rate limit. */
function firstOfKey(state: ReferenceState, topic: ReferenceTopic, { key, sequence }: Message) {
  if (key === undefined || topic.keyUses.get(key)?.waits === true) return undefined;
  if (topic.heldKeys.isHeld(key)) return undefined;
  const [held] = topic.readyOf(key);
  const overtaken = topic
    .holders(key)
    .filter((each) => each > sequence && each < (held?.message.sequence ?? 0));
  if (topic.batchKeys.has(key) && overtaken.length > 0) return undefined;
  if (held === undefined || awaitsCancellation(state, held)) return undefined;
  return (held.message.expiresAt ?? Infinity) > state.at ? held : undefined;
}

/** Returns the first message in delivery order, unless this call expires that message or blocks its key. */
export function nextToDeliver(
  state: ReferenceState,
  topic: ReferenceTopic,
  priorityMax = Infinity,
): { held?: ModelMessage; isEmpty?: true; expiredBytes?: number } {
  const held = topic.first(priorityMax);
  if (held === undefined) return { isEmpty: true };
  if ((held.message.expiresAt ?? Infinity) > state.at) {
    reviewInUse(state, topic, held.message.key);
    return topic.first(priorityMax) === held ? { held } : {};
  }
  if (has(state, 'entryBudget') && !mayCopyMessage(state)) return { isEmpty: true };
  charge(state, topic, held);
  if (endTtl(state, topic, held)) return {};
  expire(state, topic, held);
  return { expiredBytes: held.message.body.length };
}
