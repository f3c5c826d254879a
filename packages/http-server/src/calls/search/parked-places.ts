// Decides which parked jobs a search or a count adds to the messages that it finds by their own topic and state.
import type { TopicView } from '@rrmq/queue';
import type { FoundJob } from '@rrmq/queue/internal';
import type { Call } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { findReadableHolders, parkedFrom } from '../../selecting/parked-jobs.ts';
import { type Scan, topicsFrom } from '../../selecting/scanning.ts';

type Query = Pick<
  Input<'countMessages'>['query'],
  'anyState' | 'cause' | 'includeParked' | 'ofTopic' | 'waitsFor'
>;

/** Programs pass the results of a search to a delete, so parked jobs count as dead only on request. */
function countsParkedAsDead({ includeParked, anyState = 'all', waitsFor }: Query): boolean {
  const hasDeadLetters = anyState === 'dead' || (anyState === 'all' && waitsFor === undefined);
  return includeParked === 'true' && hasDeadLetters;
}

/** Returns whether a query adds the jobs that `source` has parked in `holder`. */
function addsParked(query: Query, source: string, holder: string): boolean {
  const { anyState, ofTopic } = query;
  // In any other state, a query that covers the dead-letter topic finds its jobs as ready messages.
  if (anyState !== 'dead') return ofTopic === source && ofTopic !== holder;
  if (ofTopic === undefined || ofTopic === source) return true;
  return ofTopic === holder && countsParkedAsDead(query);
}

export interface ParkedPlace {
  readonly holder: TopicView;
  /** The topics whose parked jobs are added. */
  readonly sources: Set<string>;
}

/** Returns the dead-letter topics to scan, by topic number. */
export function* findParkedPlaces(call: Call, query: Query): Scan<Map<number, ParkedPlace>> {
  const places = new Map<number, ParkedPlace>();
  // The root causes count parked jobs, so the list of one cause must have them too.
  const listsCause =
    query.cause !== undefined && query.anyState === 'dead' && query.includeParked !== 'false';
  if (!listsCause && !countsParkedAsDead(query)) return places;
  for (const topic of topicsFrom(call.node.queue, 1)) {
    for (const holder of findReadableHolders(call, topic)) {
      if (!addsParked(query, topic.name, holder.name)) continue;
      const place = places.get(holder.number) ?? { holder, sources: new Set<string>() };
      place.sources.add(topic.name);
      places.set(holder.number, place);
    }
    yield;
  }
  return places;
}

/** Returns the topic as whose dead letter a query counts a result, if the result is a parked job. */
export function findParkedSource(
  call: Call,
  query: Query,
  { peeked, topicNumber }: FoundJob,
): string | undefined {
  const name = countsParkedAsDead(query) ? parkedFrom(peeked, topicNumber) : undefined;
  const source = name === undefined ? undefined : call.node.queue.topic(name);
  const holders = source === undefined ? [] : findReadableHolders(call, source);
  return holders.some(({ number }) => number === topicNumber) ? name : undefined;
}
