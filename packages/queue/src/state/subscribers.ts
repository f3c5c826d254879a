import { U64, listOf, oneOf, struct, textWithin, u32Within, where } from '../bytes/layout.ts';
import { FILTER_BYTES_MAX, FILTER_VALUES_MAX, SUBSCRIPTIONS_MAX } from '../limits.ts';
import type { Attributes } from '../message/message.ts';
import { TOPIC_NAME } from './topic-settings.ts';

/** A message passes when it has each of these attributes, with one of its values. An empty filter passes all. */
export type AttributeFilter = readonly AttributeCondition[];

interface AttributeCondition {
  readonly name: string;
  readonly values: readonly string[];
}

/** What a publish does when the subscriber is paused or full, or takes no body so large. */
export type WhenFull = 'refuse' | 'dead-letter';

/** A topic that gets copies. The source keeps it in its own record. */
export interface Subscriber {
  readonly topic: string;
  /** `FILTER_VALUES_MAX` values at most, and `FILTER_BYTES_MAX` bytes of names and values. */
  readonly filter: AttributeFilter;
  readonly whenFull: WhenFull;
  /** Copies that were made so far, dead letters included. */
  copied: number;
}

const FILTER_TEXT = textWithin(0, FILTER_BYTES_MAX);

const CONDITION = struct<AttributeCondition>({
  name: FILTER_TEXT,
  values: listOf(u32Within(1, FILTER_VALUES_MAX), FILTER_TEXT),
});

export const FILTER = where(listOf(u32Within(0, FILTER_VALUES_MAX), CONDITION), (filter) => {
  const all = filter.flatMap(({ values }) => values);
  const text = [...filter.map(({ name }) => name), ...all].join('');
  return all.length <= FILTER_VALUES_MAX && Buffer.byteLength(text) <= FILTER_BYTES_MAX;
});

export const WHEN_FULL = oneOf<WhenFull>(['refuse', 'dead-letter']);

export const SUBSCRIBERS = listOf(
  u32Within(1, SUBSCRIPTIONS_MAX),
  struct<Subscriber>({ topic: TOPIC_NAME, filter: FILTER, whenFull: WHEN_FULL, copied: U64 }),
);

export const passes = (filter: AttributeFilter, attributes: Attributes): boolean =>
  filter.every(({ name, values }) =>
    attributes.some(([given, value]) => given === name && values.includes(value)),
  );

/** The topics that each topic subscribes to, by name. It follows from the records of those, and is not stored. */
export class Sources {
  readonly #sources = new Map<string, Set<string>>();

  of(topic: string): Iterable<string> {
    return this.#sources.get(topic) ?? [];
  }

  add(topic: string, source: string): void {
    this.#sources.set(topic, (this.#sources.get(topic) ?? new Set<string>()).add(source));
  }

  delete(topic: string, source: string): void {
    const sources = this.#sources.get(topic);
    sources?.delete(source);
    if (sources?.size === 0) this.#sources.delete(topic);
  }
}

/** A topic, and all that can be reached from it step by step. */
export function reachOf(topic: string, nextOf: (topic: string) => Iterable<string>): Set<string> {
  const found = new Set([topic]);
  for (const each of found) for (const next of nextOf(each)) found.add(next);
  return found;
}
