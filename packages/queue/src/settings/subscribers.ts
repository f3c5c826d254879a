import type { Feature } from '@rrmq/contract/features';
import {
  type Layout,
  U64,
  listOf,
  oneOf,
  optional,
  struct,
  textWithin,
  toBytes,
  u32Within,
  where,
} from '../bytes/layout.ts';
import { FILTER_BYTES_MAX, FILTER_VALUES_MAX, SUBSCRIPTIONS_MAX } from '../limits.ts';
import type { EncodedAttributes } from '../message/attributes.ts';
import { MATCH, type Match } from '../message/patterns.ts';
import { etagOf } from './etags.ts';
import { TOPIC_NAME } from './topic-settings.ts';

/**
 * A message matches if it has every listed attribute, and each of those attributes has one of its listed values. An
 * empty filter matches all messages.
 */
export type AttributeFilter = readonly AttributeCondition[];

interface AttributeCondition {
  readonly name: string;
  readonly values: readonly string[];
}

/** What happens to a publish if the subscriber is paused or full, or if the message exceeds the subscriber's size limit. */
export type WhenFull = 'refuse' | 'dead-letter';

export interface SubscriptionOptions {
  /** Patterns that a message must match in addition to the filter. */
  readonly match?: Match;
  /** With `whenFull: 'dead-letter'`, the topic that takes the copies that the subscriber cannot accept. */
  readonly deadLetterTo?: string;
  /** If set, each copy describes its original. See `copy-source.ts`. */
  readonly recordSource?: true;
  /** If set, the subscription can exist while the subscribing topic does not. */
  readonly keepIfMissing?: true;
  /** If set, a configuration file manages the subscription. The queue only stores this mark. */
  readonly managed?: true;
}

/** A topic that receives copies of a source topic's messages. It is stored in the source's topic record. */
export interface Subscriber extends SubscriptionOptions {
  readonly topic: string;
  /**
   * Selects the messages to copy. Limited to `FILTER_VALUES_MAX` values and `FILTER_BYTES_MAX` bytes of names and
   * values.
   */
  readonly filter: AttributeFilter;
  readonly whenFull: WhenFull;
  /** Number of copies created so far, including those that were dead-lettered. */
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

/** A field that has no bytes, because its flag says everything. */
export const SWITCH: Layout<true> = { write: () => undefined, read: () => true };

/** Flag 1 belongs to the command or record that contains these fields. */
export const OPTION_FIELDS = {
  match: optional(2, MATCH),
  deadLetterTo: optional(4, TOPIC_NAME),
  recordSource: optional(8, SWITCH),
  keepIfMissing: optional(16, SWITCH),
  managed: optional(32, SWITCH),
};

const OPTIONS = struct<SubscriptionOptions>(OPTION_FIELDS);

/** Returns the newest feature that a subscription needs. */
export function subscriptionFeature(options: SubscriptionOptions): Feature {
  if (options.managed) return 'managedDefinitions';
  return OPTIONS.flagsOf(options) === 0 ? 'subscriptions' : 'subscriptionOptions';
}

type Definition = Omit<Subscriber, 'topic' | 'copied'>;

/** Encodes `| filter | u8 flags | options |`. Flag 1 stands for `whenFull: 'dead-letter'`. */
const DEFINITION: Layout<Definition> = {
  write(to, definition) {
    FILTER.write(to, definition.filter);
    to.u8(OPTIONS.flagsOf(definition) | Number(definition.whenFull === 'dead-letter'));
    OPTIONS.write(to, definition);
  },
  read(from) {
    const [filter, flags] = [FILTER.read(from), from.u8()];
    const options = OPTIONS.read(from, flags);
    if (OPTIONS.flagsOf(options) !== (flags & ~1)) from.fail();
    return { filter, whenFull: (flags & 1) === 0 ? 'refuse' : 'dead-letter', ...options };
  },
};

export const SUBSCRIBERS = listOf<Subscriber>(u32Within(1, SUBSCRIPTIONS_MAX), {
  write(to, subscriber) {
    TOPIC_NAME.write(to, subscriber.topic);
    DEFINITION.write(to, subscriber);
    U64.write(to, subscriber.copied);
  },
  read: (from) => ({
    topic: TOPIC_NAME.read(from),
    ...DEFINITION.read(from),
    copied: U64.read(from),
  }),
});

/** Returns the ETag of a subscription. Copying messages does not change it. */
export const subscriptionEtag = (definition: Definition): string =>
  etagOf(toBytes(DEFINITION, definition));

/** Matches the messages of one publish against many filters, without scanning every attribute for each filter. */
export class MessageFilter<Message extends { readonly attributes: EncodedAttributes }> {
  readonly #all: readonly Message[];
  /** The messages and values for each attribute name. The index is built when the first filter needs it. */
  #byName: Map<string, { messages: Message[]; values: string[] }> | undefined;

  constructor(all: readonly Message[]) {
    this.#all = all;
  }

  /** Returns the given messages that match the filter, in their original order. */
  select(messages: readonly Message[], filter: AttributeFilter): readonly Message[] {
    let selected = messages;
    for (const { name, values } of filter) {
      if (selected.length === 0) break;
      const named = this.#index().get(name);
      const matching = new Set(
        named?.messages.filter((_, at) => values.includes(named.values[at] ?? '')),
      );
      selected = matching.size === 0 ? [] : selected.filter((message) => matching.has(message));
    }
    return selected;
  }

  #index() {
    if (this.#byName !== undefined) return this.#byName;
    this.#byName = new Map();
    for (const message of this.#all) {
      for (const [name, value] of message.attributes.decode()) {
        let named = this.#byName.get(name);
        if (named === undefined) this.#byName.set(name, (named = { messages: [], values: [] }));
        named.messages.push(message);
        named.values.push(value);
      }
    }
    return this.#byName;
  }
}

/** Maps each topic to the topics whose records name it. The map is derived from those records and is not stored. */
export class Sources {
  readonly #sources = new Map<string, Set<string>>();

  has(topic: string): boolean {
    return this.#sources.has(topic);
  }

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

/** Returns `topic` and all topics that are reachable from it through `nextOf`. */
export function findReachable(
  topic: string,
  nextOf: (topic: string) => Iterable<string>,
): Set<string> {
  const found = new Set([topic]);
  for (const each of found) for (const next of nextOf(each)) found.add(next);
  return found;
}
