// Checks whether new messages fit within a topic's limits.
import type { IncomingMessage } from '../message/incoming-message.ts';
import type { CapacityRefusal } from '../results/result.ts';
import { type Topic, liveCount } from '../state/topics/topic.ts';

/** The size of a publish. */
export interface Load {
  readonly count: number;
  /** Total size of all message bodies, in bytes. */
  readonly bytes: number;
  /** Size of the largest message body, in bytes. */
  readonly largest: number;
}

export function loadOf(messages: readonly IncomingMessage[]): Load {
  let [bytes, largest] = [0, 0];
  for (const { body } of messages) {
    bytes += body.length;
    largest = Math.max(largest, body.length);
  }
  return { count: messages.length, bytes, largest };
}

/**
 * Returns an error code if the topic cannot accept the messages, even after applying its overflow policy. Has no side
 * effects.
 */
export function refusalOf(topic: Topic, load: Load): CapacityRefusal | undefined {
  const { maxMessageBytes = Infinity, overflow } = topic.settings.limits;
  if (topic.paused.publishing) return 'paused';
  if (load.largest > maxMessageBytes) return 'message-too-large';
  const capacity = capacityLeftAfter(topic, load);
  if (fitsWithin(topic, capacity)) return undefined;
  return overflow !== 'reject' && canFreeCapacity(topic, capacity) ? undefined : 'topic-full';
}

/**
 * Returns why a topic cannot accept a redriven, moved or replayed message with a body of `bytes` bytes. Unlike a
 * publish, such a message never evicts other messages.
 */
export function checkAdmission(target: Topic, bytes: number): CapacityRefusal | undefined {
  const load = { count: 1, bytes, largest: bytes };
  const fits = fitsWithin(target, capacityLeftAfter(target, load));
  return refusalOf(target, load) ?? (fits ? undefined : 'topic-full');
}

/** How much the existing messages may occupy, by count and by size, while still leaving room for the new messages. */
export interface Capacity {
  readonly messages: number;
  readonly bytes: number;
}

export function capacityLeftAfter({ settings }: Topic, { count, bytes }: Load): Capacity {
  const { maxMessages = Infinity, maxBytes = Infinity } = settings.limits;
  return { messages: maxMessages - count, bytes: maxBytes - bytes };
}

export const fitsWithin = (topic: Topic, { messages, bytes }: Capacity): boolean =>
  liveCount(topic) <= messages && topic.bytes <= bytes;

/**
 * Returns whether dropping messages could free enough capacity. Only ready messages can be dropped, and only if their
 * key is not blocked.
 */
function canFreeCapacity(topic: Topic, capacity: Capacity): boolean {
  const { ready } = topic;
  const { blockedCount, blockedBytes } = ready.keys.counts;
  const messages = liveCount(topic) - (ready.count - blockedCount);
  const bytes = topic.bytes - (ready.bytes - blockedBytes);
  return messages <= capacity.messages && bytes <= capacity.bytes;
}
