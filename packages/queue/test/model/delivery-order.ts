import { has } from '@rrmq/contract/features';
import type { Message } from '../../src/message/message.ts';
import type { BatchChoice } from '../../src/views/queue-view.ts';
import { charge, expire, mayCopyMessage } from './budget.ts';
import { endTtl } from './expiry.ts';
import { reviewInUse } from './key-review.ts';
import type { ModelMessage } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/**
 * Returns the next message to deliver, after removing the expired messages and blocking the keys at a changed limit that
 * precede it. The messages with the key of `last` come first. Reduces `left` accordingly.
 */
export function firstAlive(
  state: ReferenceState,
  topic: ReferenceTopic,
  left: { messages: number; bytes: number },
  last?: Message,
): ModelMessage | undefined {
  while (left.messages > 0 && left.bytes > 0) {
    left.messages -= 1;
    const sibling = last && firstOfKey(state, topic, last);
    if (sibling !== undefined) return sibling;
    const { held, isEmpty, expiredBytes = 0 } = nextToDeliver(state, topic);
    if (held !== undefined || isEmpty) return held;
    left.bytes -= expiredBytes;
  }
  return undefined;
}

/** Returns the next message of a batch by key, given its latest message, or the command's choice if it has none yet. */
export function nextOfBatch(
  state: ReferenceState,
  topic: ReferenceTopic,
  left: { messages: number; bytes: number },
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
  return (held?.message.expiresAt ?? Infinity) > state.at ? held : undefined;
}

/** Returns the first ready message of a key, unless it has expired or the key is held or has reached its rate limit. */
function firstOfKey({ at }: ReferenceState, topic: ReferenceTopic, { key, sequence }: Message) {
  if (key === undefined || topic.keyUses.get(key)?.waits === true) return undefined;
  if (topic.heldKeys.isHeld(key)) return undefined;
  const [held] = topic.readyOf(key);
  const overtaken = topic
    .holders(key)
    .filter((each) => each > sequence && each < (held?.message.sequence ?? 0));
  if (topic.batchKeys.has(key) && overtaken.length > 0) return undefined;
  return (held?.message.expiresAt ?? Infinity) > at ? held : undefined;
}

/** Returns the first message in delivery order, unless this call expires that message or blocks its key. */
export function nextToDeliver(
  state: ReferenceState,
  topic: ReferenceTopic,
): { held?: ModelMessage; isEmpty?: true; expiredBytes?: number } {
  const held = topic.first();
  if (held === undefined) return { isEmpty: true };
  if ((held.message.expiresAt ?? Infinity) > state.at) {
    reviewInUse(state, topic, held.message.key);
    return topic.first() === held ? { held } : {};
  }
  if (has(state, 'entryBudget') && !mayCopyMessage(state)) return { isEmpty: true };
  charge(state, topic, held);
  if (endTtl(state, topic, held)) return {};
  expire(state, topic, held);
  return { expiredBytes: held.message.body.length };
}
