import { TokenPart } from '../state/client-tokens.ts';
import { DueKind } from '../state/due-items.ts';
import { answersFit } from '../state/invariants.ts';
import { deletedTopicsIn } from './deleted-topics.ts';
import { decodeMessage } from './message-record.ts';
import { type CheckedRow, type TopicRow, checkRow, isDueRow, rowKindOf } from './row-check.ts';
import { RowKind, kindPrefix, u64Text, u8Text } from './row-keys.ts';
import { portionsOf } from './store-entries.ts';
import { END_KEY, FIRST_KEY, META_KEY, RESTORE_KEY, messageKey, parseKey } from './store-keys.ts';
import { StoreCorrupt, type StoreEntry, type StoreReader, ensure } from './store-map.ts';
import { type StoreMeta, decodeMeta, decodeProducer, decodeRestore } from './store-records.ts';
import type { StoreHost } from './store.ts';
import { decodeTopic } from './topic-record.ts';
import { MessageStates } from './walk/message-states.ts';
import { WalkedRequests } from './walk/walked-requests.ts';
import { WalkedTopic } from './walk/walked-topic.ts';

/** What a store holds. */
export interface StoreReport {
  /** The last entry of the log that it includes, and its time; 0 for an empty store. */
  readonly index: number;
  readonly at: number;
  /** Hash of the state after that entry: the same in every store that ends with it. */
  readonly hash: number;
  readonly topics: number;
  /** Live messages and dead letters, and bytes of their bodies. */
  readonly messages: number;
  readonly bytes: number;
  readonly producers: number;
  /** Records of what was deleted or thrown away, which a `Sweeper` will remove. */
  readonly leftovers: number;
  /** The first thing that is wrong, in plain words. */
  readonly problem: string | undefined;
}

const NO_META: StoreMeta = {
  index: 0,
  at: 0,
  hash: 0,
  topicsCreated: 0,
  placesUsed: 0,
  discardedThrough: 0,
  publishes: 0,
  gapMs: 0,
  requests: { total: 0, count: 0 },
  secret: undefined,
  access: undefined,
  clocks: { steppedMs: 0, aheadMs: 0, hasRows: false },
};

/**
 * Reads all of a store that nobody writes to. Every value is decoded, counters are compared with contents, and what
 * stands in the store twice, in two orders, with itself: each live message is in one state by the rows and ranges of
 * its topic; what is due is what messages and dedup ids await; keys, their messages, their turns and what blocks them
 * belong together; requests and their order, too. Memory follows the topics and producers, not the messages.
 *
 * What no other record tells of is not seen to be missing: a topic in which nothing is, a producer, the mark of a
 * deleted topic of which nothing is left, an id whose time is over. Nor is what one record alone says compared with
 * anything: contents, what has become of a message, when a lease ends, results, how something was settled; two keys
 * that have exchanged messages of the same priority and size. While a backup is restored, only topics, messages and
 * requests are counted: the rest has not come.
 */
export async function walkStore(
  reader: StoreReader,
  turn: StoreHost['turn'],
): Promise<StoreReport> {
  const walk = new StoreWalk(reader);
  try {
    walk.begin();
    for (const entries of portionsOf(reader, FIRST_KEY, END_KEY)) {
      for (const entry of entries) walk.take(entry);
      await turn();
    }
    walk.finish();
  } catch (error) {
    if (error instanceof StoreCorrupt) return walk.report(error.message);
    throw error;
  }
  return walk.report(undefined);
}

/** The topic whose messages are coming. */
interface Coming {
  readonly place: number;
  readonly states: MessageStates;
}

class StoreWalk {
  readonly #reader: StoreReader;
  /** Places of deleted topics. */
  #deletedTopics: ReadonlySet<number> = new Set();
  #meta = NO_META;
  #records = 0;
  #isRestoring = false;
  #leftovers = 0;
  #messages = 0;
  #bytes = 0;
  readonly #topics = new Map<number, WalkedTopic>();
  readonly #names = new Set<string>();
  readonly #orders = new Set<number>();
  #requests: WalkedRequests;
  #lastNumber = 0;
  #tokens = 0;
  #coming: Coming | undefined;

  constructor(reader: StoreReader) {
    this.#reader = reader;
    this.#requests = new WalkedRequests(reader, NO_META.requests);
  }

  begin(): void {
    // So that a report says what the store was, also when its first pages cannot be read.
    const meta = this.#reader.get(META_KEY);
    if (meta !== undefined) this.#meta = decodeMeta(meta);
    this.#deletedTopics = deletedTopicsIn(this.#reader);
    this.#isRestoring = this.#reader.get(RESTORE_KEY) !== undefined;
  }

  /** Entries come in the order of their keys: meta, topics, messages, producers, restore, rows. */
  take(entry: StoreEntry): void {
    const kind = rowKindOf(entry.key);
    if (kind !== undefined) return this.#takeRow(checkRow(kind, entry));
    const key = parseKey(entry.key);
    ensure(key !== undefined, `the key ${entry.key.toString('hex')} is none of a queue`);
    ensure((key.kind === 'meta') === (this.#records === 0), 'there is one meta record, first');
    this.#records += 1;
    switch (key.kind) {
      case 'meta':
        this.#meta = decodeMeta(entry.value);
        this.#requests = new WalkedRequests(this.#reader, this.#meta.requests);
        return;
      case 'topic':
        return this.#takeTopic(key.place, entry);
      case 'message':
        return this.#takeMessage(key.place, key.sequence, entry);
      case 'producer':
        return this.#takeProducer(key.place, entry);
      case 'restore':
        decodeRestore(entry.value);
        return;
      default:
        return key satisfies never;
    }
  }

  finish(): void {
    this.#requests.finish();
    const { tokens = 0 } = this.#meta.access ?? {};
    ensure(this.#tokens === tokens, `all of ${tokens} client tokens are there`);
    // Not all of it has come.
    if (this.#isRestoring) return;
    for (const topic of this.#topics.values()) {
      const problem = topic.finish();
      if (problem !== undefined) throw new StoreCorrupt(problem);
    }
  }

  report(problem: string | undefined): StoreReport {
    return {
      index: this.#meta.index,
      at: this.#meta.at,
      hash: this.#meta.hash,
      topics: this.#topics.size,
      messages: this.#messages,
      bytes: this.#bytes,
      producers: this.#orders.size,
      leftovers: this.#leftovers,
      problem,
    };
  }

  #takeTopic(place: number, entry: StoreEntry): void {
    const record = decodeTopic(place, entry);
    ensure(place <= this.#meta.placesUsed, `the topic at place ${place} is counted`);
    if (place <= this.#meta.discardedThrough) return this.#leave();
    // The mark comes as the record goes.
    ensure(
      !this.#deletedTopics.has(place),
      `topic ${record.number} is there, and not marked as deleted`,
    );
    ensure(!this.#names.has(record.name), `topic ${record.number} has a name of its own`);
    ensure(record.number > this.#lastNumber, 'topics stand in creation order');
    const isCreated = this.#isRestoring || record.number <= this.#meta.topicsCreated;
    ensure(isCreated, `topic ${record.number} was created`);
    this.#lastNumber = record.number;
    this.#names.add(record.name);
    this.#topics.set(place, new WalkedTopic(record, this.#meta.at));
  }

  #takeMessage(place: number, sequence: number, entry: StoreEntry): void {
    const message = decodeMessage(sequence, entry);
    const topic = this.#topics.get(place);
    if (this.#isLeft(place)) return this.#leave();
    ensure(topic !== undefined, `message ${sequence} at place ${place} has a topic`);
    this.#messages += 1;
    this.#bytes += message.body.length;
    if (this.#isRestoring) topic.count(message);
    else topic.take(message, this.#statesOf(topic, place));
  }

  #statesOf({ record }: WalkedTopic, place: number): MessageStates {
    if (this.#coming?.place === place) return this.#coming.states;
    const states = new MessageStates(this.#reader, record);
    this.#coming = { place, states };
    return states;
  }

  #takeProducer(place: number, entry: StoreEntry): void {
    const memory = decodeProducer(place, entry);
    if (this.#isLeft(place)) return this.#leave();
    const lastSequence = this.#topics.get(place)?.record.lastSequence ?? 0;
    ensure(answersFit(memory, lastSequence), `the answers of producer ${memory.id} fit its topic`);
    ensure(memory.order <= this.#meta.publishes, `the publishes of ${memory.id} are counted`);
    ensure(!this.#orders.has(memory.order), 'no two producers published at once');
    this.#orders.add(memory.order);
  }

  #takeRow(row: CheckedRow): void {
    ensure(this.#records > 0, 'there is one meta record, first');
    switch (row.kind) {
      case RowKind.request:
        return this.#requests.take(row.name, row.record);
      case RowKind.requestOrder:
        return this.#requests.takeOrder(row.order, row.request);
      case RowKind.clientToken:
        return this.#takeToken(row);
      case RowKind.deletedTopic: {
        const { placesUsed } = this.#meta;
        const isUsed = row.place >= 1 && row.place <= placesUsed;
        ensure(isUsed, `place ${row.place}, of a deleted topic, was used`);
        return this.#leave();
      }
      default:
        return this.#takeTopicRow(row);
    }
  }

  #takeToken({ part, token }: Extract<CheckedRow, { kind: typeof RowKind.clientToken }>): void {
    const { access } = this.#meta;
    ensure(access !== undefined, 'a store with client tokens says so');
    if (part === TokenPart.restoring) {
      return ensure(this.#isRestoring, 'tokens of a backup come while it is restored');
    }
    this.#tokens += 1;
    return ensure(token.order <= access.lastOrder, `the order of token ${token.id} was given`);
  }

  #takeTopicRow(row: TopicRow): void {
    const { kind, place } = row;
    const topic = this.#topics.get(place);
    if (topic === undefined) {
      // What is due in a deleted topic is thrown away in its time.
      const isLeft = isDueRow(kind) ? place <= this.#meta.placesUsed : this.#isLeft(place);
      ensure(isLeft, `a row of kind ${kind} at place ${place} has a topic`);
      return this.#leave();
    }
    if (kind === RowKind.dead) {
      this.#messages += 1;
      this.#bytes += row.letter.message.body.length;
    }
    if (this.#isRestoring) return;
    topic.takeRow(row);
    if (kind === RowKind.dead) this.#ensureDead(topic, row);
    if (kind === RowKind.dedup) this.#ensureForgotten(topic, row);
  }

  #ensureDead({ record }: WalkedTopic, row: TopicRow & { kind: typeof RowKind.dead }): void {
    const { place, sequence } = row;
    const live = this.#reader.get(messageKey(place, sequence));
    ensure(live === undefined, `message ${sequence} of topic ${record.number} is dead or live`);
  }

  /** An id that is only remembered for a time is due to be forgotten. */
  #ensureForgotten(topic: WalkedTopic, row: TopicRow & { kind: typeof RowKind.dedup }): void {
    const { sequence, until, isThere } = row.record;
    if (isThere || until > this.#meta.at) return; // compared with what is due
    const item = u64Text(until) + u64Text(row.place) + u64Text(sequence) + u8Text(DueKind.dedup);
    const due = this.#reader.get(Buffer.from(kindPrefix(RowKind.due) + item, 'latin1'));
    ensure(due !== undefined, `the id ${row.id} in topic ${topic.record.number} will be forgotten`);
  }

  /** What lies at this place was deleted, or thrown away. */
  #isLeft(place: number): boolean {
    return place <= this.#meta.discardedThrough || this.#deletedTopics.has(place);
  }

  #leave(): void {
    this.#leftovers += 1;
  }
}
