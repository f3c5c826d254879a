// Finds the sequences of a topic's messages by state, in either direction.
import type { DelayKind } from '../observations/delay-index.ts';
import { readable } from '../observations/write-only.ts';
import { type Topic, hasKeyedReady, stateOf } from '../state/topics/topic.ts';
import type { PeekRange } from '../views/queue-view.ts';

/** Returns the first sequence of a set that is above `after`. A sequence above `through` may be left out. */
export type NextSequence = (after: number, through: number) => number | undefined;

/**
 * Returns the last sequence in `(after, through]`. The store reads only forward, so this probes further and further back,
 * and then bisects. The number of probes is logarithmic in the distance from `through`.
 */
export function findLast(next: NextSequence, after: number, through: number): number | undefined {
  let [last, high] = [0, through];
  for (let width = 1; Math.max(last, after) < high; width *= 2) {
    const from = last === 0 ? Math.max(high - width, after) : Math.floor((last + high) / 2);
    const found = next(from, high) ?? Infinity;
    if (found <= high) last = found;
    else high = from;
  }
  return last === 0 ? undefined : last;
}

/** Finds live messages. The point lookup avoids reading ahead, which a backward search cannot use. */
export const searchLive =
  ({ live }: Topic): NextSequence =>
  (after, through) =>
    (live.find(after + 1) ?? live.first(after + 1, through))?.sequence;

/** Finds ready messages, or all live messages if `hasKeyedReady`. */
export function searchReady(topic: Topic, nextLive: NextSequence): NextSequence {
  if (hasKeyedReady(topic)) return nextLive;
  return (after, through) => {
    // Only the first and the last range of a priority can lack a message, which bounds this loop.
    for (let from = after; from < through;) {
      const found = nextLive(from, through);
      if (found === undefined || stateOf(topic, found) === 'ready') return found;
      from = topic.ready.boundAfter(found) - 1;
    }
    return undefined;
  };
}

/** Finds the ready messages of one key. */
export function searchKey({ ready }: Topic, key: string): NextSequence {
  const search = ready.keys.search(key);
  return (after) => {
    const sequence = search(after);
    return sequence === Infinity ? undefined : sequence;
  };
}

/** Finds the sequences of an ascending list. */
export const searchSorted =
  (sequences: Float64Array): NextSequence =>
  (after) => {
    let [low, high] = [0, sequences.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((sequences[middle] ?? Infinity) > after) high = middle;
      else low = middle + 1;
    }
    return sequences[low];
  };

/** Finds the sequences of several sets. `after` must never decrease, because a search is repeated only once it is passed. */
export function mergeSearches(searches: readonly NextSequence[]): NextSequence {
  let firsts = searches.map(() => 0);
  return (after, through) => {
    firsts = firsts.map((first, at) =>
      first > after ? first : (searches[at]?.(after, through) ?? Infinity),
    );
    const first = Math.min(...firsts);
    return first === Infinity ? undefined : first;
  };
}

/** Finds the delayed and waiting messages of every kind. */
export const searchAllDelayed =
  ({ delayed }: Topic): NextSequence =>
  (after) =>
    delayed.after(after);

type DelayedState = Extract<PeekRange['state'], DelayKind | 'delayed' | 'step-retrying'>;

export const isDelayedState = (state: PeekRange['state']): state is DelayedState =>
  ['delayed', 'retrying', 'scheduled', 'waiting', 'step-retrying'].includes(state);

/** Finds delayed or waiting messages. Until the index is complete, this finds those of every kind. */
export function searchDelayed(topic: Topic, state: DelayedState): NextSequence {
  const { isComplete, lists } = readable(topic.delayed.index);
  if (!isComplete) return searchAllDelayed(topic);
  if (state !== 'delayed') return (after) => lists[state].after(after);
  return (after) => {
    const [retrying, scheduled] = [lists.retrying.after(after), lists.scheduled.after(after)];
    return (retrying ?? Infinity) < (scheduled ?? Infinity) ? retrying : scheduled;
  };
}
