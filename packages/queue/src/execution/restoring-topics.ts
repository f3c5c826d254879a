import { KEY_BYTES_MAX, PRIORITY_MAX } from '../limits.ts';
import type { Message } from '../message/message.ts';
import type { DeliveryHistory } from '../state/delivery-history.ts';
import { rangesFit } from '../state/invariants.ts';
import type { ReadyRecord } from '../state/ready.ts';
import { goneOf } from '../state/topic-counters.ts';
import { type Topic, type TopicRecord, liveCountOf } from '../state/topic.ts';

/** A million messages a second for 35 years; sums of a few larger ones would not be exact. */
export const COUNTER_MAX = 2 ** 50;

/** Whether the counts of a topic that comes from a backup make sense together. */
export function isSound(record: TopicRecord): boolean {
  const { lastSequence, bytes, counters, ready, dead, settlements, purge } = record;
  const { published, deadLettered } = counters;
  const all = [...Object.values(counters), lastSequence, bytes, dead.bytes, settlements];
  return (
    all.every((count) => count <= COUNTER_MAX) &&
    liveCountOf(record) + dead.count <= lastSequence &&
    published === liveCountOf(record) + dead.count + goneOf(counters) &&
    published <= lastSequence &&
    deadLettered >= dead.count &&
    (record.version > 1 || record.leases <= record.settings.limits.maxInFlight) &&
    ready.bytes <= bytes &&
    (purge?.through ?? 0) <= lastSequence &&
    areQueuesSound(ready, lastSequence)
  );
}

/** Whether a message that comes from a backup is one that could be published. */
export function isMessageSound({ key, dedupId, priority }: Message): boolean {
  return priority <= PRIORITY_MAX && isName(key) && isName(dedupId);
}

/** Whether a message that is not ready may have failed so often. The settings may have been others when it did. */
export const mayHaveFailed = (
  { version, settings }: Topic,
  { failures }: DeliveryHistory,
): boolean => version > 1 || failures <= settings.maxFailures;

function isName(name: string | undefined): boolean {
  const bytes = name === undefined ? 1 : Buffer.byteLength(name);
  return bytes >= 1 && bytes <= KEY_BYTES_MAX;
}

function areQueuesSound({ queues, turns, keys }: ReadyRecord, lastSequence: number): boolean {
  const counts = [turns, keys.keyNumbers, keys.waiting, keys.blockedCount, keys.blockedBytes];
  return (
    counts.every((count) => count <= COUNTER_MAX) &&
    keys.blockedCount <= keys.count &&
    keys.waiting <= keys.count &&
    queues.every((queue, i) => {
      const { priority, turn, tail } = queue;
      const isNext = priority <= PRIORITY_MAX && priority > (queues[i - 1]?.priority ?? -1);
      return isNext && turn <= turns && rangesFit(queue) && tail.to <= lastSequence;
    })
  );
}
