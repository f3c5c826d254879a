import { REQUEST_MS } from '../limits.ts';
import { TokenPart } from '../state/client-tokens.ts';
import { DueKind, dueSuffixOf } from '../state/due-items.ts';
import { type StoreMeta, decodeMeta } from '../state/meta-record.ts';
import type { ProducerMemory } from '../state/producers.ts';
import { type ContentRecord, type StoreRecord, readRecord } from '../state/records.ts';
import type { RequestOrder, RequestRecord } from '../state/requests.ts';
import type { TopicRecord } from '../state/topic-record.ts';
import {
  END_KEY,
  FIRST_KEY,
  KIND_NUMBERS,
  type KindName,
  META_KEY,
  RESTORE_KEY,
  deletedTopicsIn,
  messageKey,
  nameText,
  u64Text,
  u8Text,
} from '../store/keys.ts';
import { StoreCorrupt, type StoreReader, ensure, portionsOf } from '../store/store-map.ts';
import type { StoreHost } from '../store/store.ts';
import { answersFit } from './rules.ts';
import { WalkedTopic } from './walked-topic.ts';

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

export const EMPTY_REPORT: StoreReport = {
  index: 0,
  at: 0,
  hash: 0,
  topics: 0,
  messages: 0,
  bytes: 0,
  producers: 0,
  leftovers: 0,
  problem: undefined,
};

/**
 * Reads all of a store that nobody writes to. Every value is decoded, counters are compared with contents, and what
 * is in the store twice, in two orders, with itself: each live message is in one state by the rows and ranges of
 * its topic; what is due is what messages and dedup ids await; keys, their messages, their turns and what blocks them
 * belong together; requests and their order, too. Memory follows the topics and producers, not the messages.
 *
 * A missing record is not noticed if no other record refers to it: a topic in which nothing is, a producer, the mark of a
 * deleted topic of which nothing is left, an id whose time is over. Nor is what one record alone says compared with
 * anything: contents, what has become of a message, when a lease ends, results, how something was settled; two keys
 * that have exchanged messages of the same priority and size. While a backup is restored, only topics, messages and
 * requests are counted: the rest has not come.
 */
export async function walkStore(
  reader: StoreReader,
  turn: StoreHost['turn'],
): Promise<StoreReport> {
  const report = { ...EMPTY_REPORT };
  try {
    const meta = reader.get(META_KEY);
    const walk = meta && new StoreWalk(reader, decodeMeta(meta), report);
    for (const entries of portionsOf(reader, FIRST_KEY, END_KEY)) {
      ensure(walk !== undefined, 'there is one meta record, first');
      for (const entry of entries) walk.take(readRecord(entry));
      await turn();
    }
    walk?.finish();
  } catch (error) {
    if (!(error instanceof StoreCorrupt)) throw error;
    report.problem = error.message;
  }
  return report;
}

class StoreWalk {
  readonly #reader: StoreReader;
  readonly #meta: StoreMeta;
  readonly #report: Mutable<StoreReport>;
  readonly #deletedTopics: ReadonlySet<number>;
  readonly #isRestoring: boolean;
  readonly #topics = new Map<number, WalkedTopic>();
  readonly #names = new Set<string>();
  readonly #producerOrders = new Set<number>();
  #lastNumber = 0;
  #tokens = 0;
  #requests = 0;
  #schedules = 0;

  constructor(reader: StoreReader, meta: StoreMeta, report: Mutable<StoreReport>) {
    this.#reader = reader;
    this.#meta = meta;
    // A report says what the store was, even when nothing else can be read.
    this.#report = Object.assign(report, { index: meta.index, at: meta.at, hash: meta.hash });
    this.#deletedTopics = deletedTopicsIn(reader);
    this.#isRestoring = reader.get(RESTORE_KEY) !== undefined;
  }

  /** Records come in the order of their keys: meta, topics, messages, producers, restore, rows. */
  take(record: StoreRecord): void {
    const { slot, name, number } = record.key;
    switch (record.kind) {
      case 'meta':
      case 'restore':
        return;
      case 'topic':
        return this.#takeTopic(record.value);
      case 'producer':
        return this.#takeProducer(record.value);
      case 'request':
        return this.#takeRequest(name, record.value);
      case 'requestOrder':
        return this.#takeRequestOrder(number, record.value);
      case 'clientToken':
        return this.#takeToken(record);
      case 'schedule':
        this.#schedules += 1;
        return;
      case 'deletedTopic': {
        const isUsed = slot >= 1 && slot <= this.#meta.slotsUsed;
        ensure(isUsed, `place ${slot}, of a deleted topic, was used`);
        return this.#countLeftover();
      }
      default:
        return this.#takeContent(record);
    }
  }

  finish(): void {
    const { count } = this.#meta.requests;
    const { tokens = 0 } = this.#meta.access ?? {};
    const found = this.#requests;
    ensure(found === count, `all of ${count} requests are there, and not ${found}`);
    ensure(this.#tokens === tokens, `all of ${tokens} client tokens are there`);
    const { schedules = 0 } = this.#meta.workflows ?? {};
    ensure(this.#schedules === schedules, `all of ${schedules} schedules are there`);
    if (this.#isRestoring) return;
    for (const topic of this.#topics.values()) {
      const { number, subscribers } = topic.record;
      const areThere = subscribers.every((each) => this.#names.has(each.topic));
      ensure(areThere, `the subscribers of topic ${number} are there`);
      const problem = topic.finish();
      if (problem !== undefined) throw new StoreCorrupt(`topic ${topic.record.number} ${problem}`);
    }
  }

  #takeTopic(record: TopicRecord): void {
    const { slot, number, name } = record;
    ensure(slot <= this.#meta.slotsUsed, `the topic at place ${slot} is counted`);
    if (slot <= this.#meta.discardedThrough) return this.#countLeftover();
    // One transaction writes the mark and removes the record.
    ensure(!this.#deletedTopics.has(slot), `topic ${number} is there, and not marked as deleted`);
    ensure(!this.#names.has(name), `topic ${number} has a name of its own`);
    ensure(number > this.#lastNumber, 'topics stand in creation order');
    ensure(this.#isRestoring || number <= this.#meta.topicsCreated, `topic ${number} was created`);
    this.#lastNumber = number;
    this.#names.add(name);
    this.#topics.set(slot, new WalkedTopic(this.#reader, record, this.#meta.at));
    this.#report.topics += 1;
  }

  #takeProducer(memory: ProducerMemory): void {
    const { slot, id, order } = memory;
    if (this.#isLeftover(slot)) return this.#countLeftover();
    const lastSequence = this.#topics.get(slot)?.record.lastSequence ?? 0;
    ensure(answersFit(memory, lastSequence), `the answers of producer ${id} fit its topic`);
    ensure(order <= this.#meta.publishes, `the publishes of ${id} are counted`);
    const isAlone = !this.#producerOrders.has(order);
    ensure(isAlone || this.#isRestoring, 'no two producers published at once');
    this.#producerOrders.add(order);
    this.#report.producers += 1;
  }

  #takeRequest(name: string, { order, at }: RequestRecord): void {
    const found = this.#find('requestOrder', u64Text(order))?.value;
    const fits = found?.key === name && found.at === at;
    ensure(fits, `the request ${name} has its place in the order`);
  }

  /** The last requests are kept, each with its answer unless its key was used again. */
  #takeRequestOrder(order: number, { key, at }: RequestOrder): void {
    const { total, count } = this.#meta.requests;
    this.#requests += 1;
    const wanted = total - count + this.#requests;
    ensure(order === wanted, `request ${wanted} is in the order, before ${order}`);
    const answer = this.#find('request', nameText(key))?.value;
    ensure(answer !== undefined, `the answer to the request ${key} is kept`);
    const isLast = answer.order === order && answer.at === at;
    const isUsedAgain = answer.order > order && answer.at >= at + REQUEST_MS;
    ensure(isLast || isUsedAgain, `the answer to the request ${key} is the one that it had`);
  }

  #takeToken({ key, value: token }: StoreRecord<'clientToken'>): void {
    const { access } = this.#meta;
    ensure(access !== undefined, 'a store with client tokens says so');
    if (key.part === TokenPart.restoring) {
      return ensure(this.#isRestoring, 'tokens of a backup come while it is restored');
    }
    this.#tokens += 1;
    ensure(token.order <= access.lastOrder, `the order of token ${token.id} was given`);
  }

  #takeContent(record: ContentRecord): void {
    const { kind, key, value } = record;
    const { slot, sequence } = key;
    const topic = this.#topics.get(slot);
    if (topic === undefined) {
      // What is due in a deleted topic stays until its time, also after the topic is swept.
      const isDue = kind === 'due' || kind === 'dueByClock';
      const isLeftover = isDue ? slot <= this.#meta.slotsUsed : this.#isLeftover(slot);
      const what =
        kind === 'message' ? `message ${sequence}` : `a row of kind ${KIND_NUMBERS[kind]}`;
      ensure(isLeftover, `${what} at place ${slot} has a topic`);
      return this.#countLeftover();
    }
    if (kind === 'message' || kind === 'dead') {
      this.#report.messages += 1;
      this.#report.bytes += (kind === 'dead' ? value.message : value).body.length;
    }
    if (this.#isRestoring) return;
    topic.take(record);
    const { number } = topic.record;
    if (kind === 'dead') {
      const live = this.#reader.get(messageKey(slot, sequence));
      ensure(live === undefined, `message ${sequence} of topic ${number} is dead or live`);
    } else if (kind === 'dedup' && !value.isThere && value.until <= this.#meta.at) {
      const item = { at: value.until, slot, sequence: value.sequence, kind: DueKind.dedup };
      const due = this.#find('due', dueSuffixOf(item));
      ensure(due !== undefined, `the id ${key.name} in topic ${number} will be forgotten`);
    }
  }

  #find<Kind extends KindName>(kind: Kind, suffix: string): StoreRecord<Kind> | undefined {
    const key = Buffer.from(u8Text(KIND_NUMBERS[kind]) + suffix, 'latin1');
    const value = this.#reader.get(key);
    return value && readRecord({ key, value }, kind);
  }

  #isLeftover(slot: number): boolean {
    return slot <= this.#meta.discardedThrough || this.#deletedTopics.has(slot);
  }

  #countLeftover(): void {
    this.#report.leftovers += 1;
  }
}

type Mutable<Value> = { -readonly [Name in keyof Value]: Value[Name] };
