// Visits the matching messages of several topics, within limits on their number and on time.
import type { QueueView, TopicView } from '@rrmq/queue';
import type { PeekRange, PeekedMessage } from '@rrmq/queue/internal';
import { type Filter, passes } from './filters.ts';
import { type Scan, stillExists } from './scanning.ts';
import { SCAN_BATCH } from './selection.ts';

/** The messages of one topic that are in a state and pass a filter. */
export interface Place {
  readonly topic: TopicView;
  readonly state: PeekRange['state'];
  readonly filter: Filter;
  readonly order?: PeekRange['order'];
}

export interface ScanLimits {
  /** When the scan must stop, in the time of `performance.now()`. */
  readonly endsMs: number;
  readonly messagesMax: number;
}

/** Reads one batch from each place in turn, so that a large topic cannot hide the others. */
export function* scanPlaces(
  queue: QueueView,
  places: readonly Place[],
  { endsMs, messagesMax }: ScanLimits,
  visit: (peeked: PeekedMessage, place: Place) => void,
): Scan<{ scanned: number; complete: boolean }> {
  const batches = places.map((place) => ({ place, after: 0 }));
  let scanned = 0;
  for (const [index, { place, after }] of batches.entries()) {
    if (scanned >= messagesMax || (index > 0 && performance.now() >= endsMs))
      return { scanned, complete: false };
    const { topic, state, filter, order } = place;
    const range = { state, order, after, ...SCAN_BATCH, ...filter.bounds };
    const page = stillExists(queue, topic) ? queue.peek(topic.name, range) : undefined;
    for (const peeked of page?.messages ?? []) {
      if (passes(filter, peeked, topic.number)) visit(peeked, place);
      yield;
    }
    scanned += page?.messages.length ?? 0;
    if (page?.next !== undefined) batches.push({ place, after: page.next });
    yield;
  }
  return { scanned, complete: true };
}
