import { REQUEST_MS } from '../limits.ts';
import { TokenPart } from '../state/client-tokens.ts';
import { BITMAP_MESSAGES } from '../state/dedup/dedup-messages.ts';
import type { ProducerRecord } from '../state/dedup/producers.ts';
import {
  ORDER_BASES,
  type RequestOrder,
  type RequestRecord,
  poolOf,
} from '../state/dedup/requests.ts';
import type { TrackedJob } from '../state/keys/key-holds.ts';
import { type StoreMeta, decodeMeta } from '../state/persistence/meta-record.ts';
import { type ContentRecord, type StoreRecord, readRecord } from '../state/persistence/records.ts';
import { DueKind, dueSuffixOf } from '../state/timers.ts';
import type { TopicRecord } from '../state/topics/topic-record.ts';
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
import { ReadMeter } from '../store/read-meter.ts';
import { StoreCorrupt, type StoreReader, ensure, portionsOf } from '../store/store-map.ts';
import type { StoreHost } from '../store/store.ts';
import { areResultsValid, findRateOwners, hasRateOwner } from './rules.ts';
import { WalkedDedup } from './walked-dedup.ts';
import { WalkedJobs } from './walked-jobs.ts';
import { WalkedTopic } from './walked-topic.ts';

/** The result of verifying a store. */
export interface StoreReport {
  /** Index of the last log entry that the store includes, or 0 if the store is empty. */
  readonly index: number;
  /** Log time of the entry at `index`. */
  readonly at: number;
  /** The state hash after the entry at `index`. It is the same in every store with that index. */
  readonly hash: number;
  readonly topics: number;
  /** Number of messages, including dead letters. */
  readonly messages: number;
  /** Total body size of the messages, including dead letters. */
  readonly bytes: number;
  readonly producers: number;
  /** Number of records from deleted topics or discarded restores that the `Sweeper` has yet to remove. */
  readonly leftovers: number;
  /** A description of the first problem found, if any. */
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

/** Checking this many messages or timer entries takes a few milliseconds. */
const SLICE_ITEMS = 1000;

/** Limits a read to about as many timer entries as can be looked up in that time. */
const TIMERS_PORTION = { entries: 250, bytes: 8192 };

/**
 * Verifies an entire store, which must not be written concurrently. Memory use grows with the number of topics,
 * producers and paged dedup IDs, but not with the number of messages.
 *
 * The walk decodes every value, compares counters with contents, and cross-checks data that is stored twice:
 *
 * - Every live message is in exactly one state.
 * - Timer entries match the messages and dedup IDs that are waiting for a timer.
 * - Each key record matches the key's messages, the key's turn and the messages that block the key.
 * - Idempotent requests match the request order.
 * - Completed messages match their index, and flows match their steps, messages and tasks.
 *
 * The walk cannot detect a missing record that nothing else refers to, such as an empty topic, a producer, the marker
 * of a fully swept topic, or an expired dedup ID. Data that is stored only once is protected only by its checksum. This
 * includes bodies, delivery histories, lease deadlines, results and settlements. Two keys that have swapped messages of
 * the same priority and size also go unnoticed. During a restore, the walk only counts topics, messages and requests.
 */
export async function walkStore(
  reader: StoreReader,
  turn: StoreHost['turn'],
): Promise<StoreReport> {
  const report = { ...EMPTY_REPORT };
  try {
    const meta = reader.get(META_KEY);
    const reads = new ReadMeter();
    const walk = meta && new StoreWalk(reads.watchStore(reader), decodeMeta(meta), report);
    for (const entries of portionsOf(reader, FIRST_KEY, END_KEY)) {
      ensure(walk !== undefined, 'the meta record is missing');
      let items = 0;
      for (const entry of entries) {
        if (reads.endsSlice() || items >= SLICE_ITEMS) {
          await turn();
          items = 0;
        }
        const record = readRecord(entry);
        walk.take(record);
        items += countItems(record);
        if (record.kind !== 'key') continue;
        for (const job of record.value.holds?.jobs ?? []) {
          if (reads.endsSlice()) await turn();
          walk.takeHold(record, job);
        }
      }
      await turn();
    }
    await walk?.discountFreedIds(turn);
    walk?.finish();
  } catch (error) {
    if (!(error instanceof StoreCorrupt)) throw error;
    report.problem = error.message;
  }
  return report;
}

/** Returns the number of items in a record, because a small packed row can hold dozens. */
function countItems({ kind, value }: StoreRecord): number {
  if (kind === 'key') return Math.max(value.ends.entries.length, 1);
  if (kind === 'dedupMessages') return BITMAP_MESSAGES;
  return Array.isArray(value) ? value.length : 1;
}

class StoreWalk {
  readonly #reader: StoreReader;
  readonly #meta: StoreMeta;
  readonly #report: Mutable<StoreReport>;
  readonly #deletedTopics: ReadonlySet<number>;
  readonly #isRestoring: boolean;
  readonly #dedup: WalkedDedup;
  /** Checks the records of jobs, except during a restore. */
  readonly #jobs: WalkedJobs | undefined;
  readonly #topics = new Map<number, WalkedTopic>();
  readonly #names = new Set<string>();
  readonly #producerOrders = new Set<number>();
  #lastNumber = 0;
  #tokens = 0;
  readonly #requests = { main: 0, traffic: 0 };
  #schedules = 0;

  constructor(reader: StoreReader, meta: StoreMeta, report: Mutable<StoreReport>) {
    this.#reader = reader;
    this.#meta = meta;
    // Report the store's index and hash even if nothing else can be read.
    this.#report = Object.assign(report, { index: meta.index, at: meta.at, hash: meta.hash });
    this.#deletedTopics = deletedTopicsIn(reader);
    this.#isRestoring = reader.get(RESTORE_KEY) !== undefined;
    this.#dedup = new WalkedDedup(reader, meta.at);
    this.#jobs = this.#isRestoring ? undefined : new WalkedJobs(reader, meta);
    const { slot } = meta.flows;
    const isUsable = slot === 0 || (slot <= meta.slotsUsed && !this.#isLeftover(slot));
    ensure(isUsable, `the flows are in the unusable slot ${slot}`);
  }

  /** Checks the next record. Records arrive in key order: meta, topics, messages, producers, restore, rows. */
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
      case 'flow':
      case 'flowStep':
      case 'flowTask':
      case 'flowBacklog':
      case 'flowTurn':
        if (this.#isLeftover(slot)) return this.#countLeftover();
        ensure(slot === this.#meta.flows.slot, `a flow record is in the wrong slot ${slot}`);
        return this.#jobs?.takeFlowRecord(record);
      case 'jobIndex':
        return this.#isLeftover(slot) ? this.#countLeftover() : this.#jobs?.takeIndexRow(record);
      case 'deletedTopic': {
        const isUsed = slot >= 1 && slot <= this.#meta.slotsUsed;
        ensure(isUsed, `a deleted topic refers to unallocated slot ${slot}`);
        return this.#countLeftover();
      }
      case 'dedupMessages':
        if (this.#topics.has(slot)) return this.#dedup.takeBitmap(record.key, record.value);
        ensure(this.#isLeftover(slot), `a dedup bitmap in slot ${slot} belongs to no topic`);
        return this.#countLeftover();
      case 'dedupTimers':
        return this.#takeDedupTimers(record);
      case 'dedupPage':
      case 'dedupHashes':
        return this.#takePagedIds(record);
      default:
        return this.#takeContent(record);
    }
  }

  /** Checks one of the up to a thousand jobs that the row of a key lists. */
  takeHold({ key }: StoreRecord<'key'>, job: TrackedJob): void {
    if (!this.#isRestoring) this.#topics.get(key.slot)?.takeHold(key.name, job);
  }

  /**
   * Discounts the timer entries that freed dedup IDs have left behind. Finding them takes one lookup
   * per entry, so the topics whose entries already match are skipped.
   */
  async discountFreedIds(turn: StoreHost['turn']): Promise<void> {
    const topics = new Map([...this.#topics].filter(([, topic]) => topic.mayHaveFreedIds));
    if (topics.size === 0) return;
    for (const kind of ['due', 'dueByClock', 'dedupTimers'] as const) {
      const from = Buffer.of(KIND_NUMBERS[kind]);
      const to = Buffer.of(KIND_NUMBERS[kind] + 1);
      for (const entries of portionsOf(this.#reader, from, to, TIMERS_PORTION)) {
        const timers = entries.flatMap((entry) => readRecord(entry, kind).value);
        for (const timer of timers) topics.get(timer.item.slot)?.discountIfFreed(timer);
        await turn();
      }
    }
  }

  finish(): void {
    const { tokens = 0 } = this.#meta.access ?? {};
    for (const pool of ['main', 'traffic'] as const) {
      const { count } = this.#meta.requests[pool];
      const found = this.#requests[pool];
      ensure(found === count, `expected ${count} idempotent requests but found ${found}`);
    }
    ensure(this.#tokens === tokens, `expected ${tokens} client tokens but found ${this.#tokens}`);
    const { schedules } = this.#meta;
    ensure(
      this.#schedules === schedules,
      `expected ${schedules} schedules but found ${this.#schedules}`,
    );
    if (this.#isRestoring) return;
    const owners = findRateOwners(Array.from(this.#topics.values(), ({ record }) => record));
    for (const topic of this.#topics.values()) {
      const { number, subscribers } = topic.record;
      const allExist = subscribers.every(
        (each) => each.keepIfMissing ?? this.#names.has(each.topic),
      );
      ensure(allExist, `a subscriber of topic ${number} does not exist`);
      ensure(hasRateOwner(topic.record, owners), `the rates of topic ${number} have no owner`);
      const problem = topic.finish();
      if (problem !== undefined) throw new StoreCorrupt(`topic ${topic.record.number} ${problem}`);
    }
    this.#dedup.finish();
    this.#jobs?.finish();
  }

  #takeTopic(record: TopicRecord): void {
    const { slot, number, name } = record;
    ensure(slot <= this.#meta.slotsUsed, `topic ${number} is in unallocated slot ${slot}`);
    if (slot <= this.#meta.discardedThrough) return this.#countLeftover();
    // The deletion marker is written in the same transaction that removes the topic record.
    ensure(!this.#deletedTopics.has(slot), `topic ${number} exists but is marked as deleted`);
    ensure(!this.#names.has(name), `topic ${number} has the same name as another topic`);
    ensure(number > this.#lastNumber, 'topics are not in creation order');
    ensure(
      this.#isRestoring || number <= this.#meta.topicsCreated,
      `topic ${number} was never created`,
    );
    this.#lastNumber = number;
    this.#names.add(name);
    this.#topics.set(slot, new WalkedTopic(this.#reader, record, this.#meta.at));
    this.#jobs?.takeTopic(record);
    this.#report.topics += 1;
  }

  #takeProducer(producer: ProducerRecord): void {
    const { slot, id, order } = producer;
    if (this.#isLeftover(slot)) return this.#countLeftover();
    const lastSequence = this.#topics.get(slot)?.record.lastSequence ?? 0;
    ensure(
      areResultsValid(producer, lastSequence),
      `the results of producer "${id}" contradict its topic`,
    );
    ensure(order <= this.#meta.publishes, `producer "${id}" is ahead of the publish counter`);
    const isUnique = !this.#producerOrders.has(order);
    ensure(
      isUnique || this.#isRestoring,
      'two producers have the same position in the publish order',
    );
    this.#producerOrders.add(order);
    this.#report.producers += 1;
  }

  #takeRequest(name: string, { order, at }: RequestRecord): void {
    const found = this.#find('requestOrder', u64Text(order))?.value;
    const fits = found?.key === name && found.at === at;
    ensure(fits, `the request "${name}" is missing from the request order`);
  }

  /**
   * Checks a `requestOrder` row. The request's result must be in the store, unless the idempotency key was reused
   * later.
   */
  #takeRequestOrder(order: number, { key, at, bytes }: RequestOrder): void {
    const pool = poolOf(order);
    const { total, count } = this.#meta.requests[pool];
    this.#requests[pool] += 1;
    const wanted = ORDER_BASES[pool] + total - count + this.#requests[pool];
    ensure(order === wanted, `expected position ${wanted} in the request order but found ${order}`);
    const stored = this.#find('request', nameText(key))?.value;
    // The other pool may have reused a free key, and then forgotten it first.
    const isFree = bytes === 0 || this.#meta.at >= at + REQUEST_MS;
    if (stored === undefined && isFree && this.#meta.requests.traffic.total > 0) return;
    ensure(stored !== undefined, `the stored result of the request "${key}" is missing`);
    const isLast = stored.order === order && stored.at === at;
    const isLater = stored.order > order || poolOf(stored.order) !== pool;
    const isUsedAgain = isLater && (bytes === 0 || stored.at >= at + REQUEST_MS);
    ensure(isLast || isUsedAgain, `the stored result of the request "${key}" is the wrong one`);
  }

  #takeToken({ key, value: token }: StoreRecord<'clientToken'>): void {
    const { access } = this.#meta;
    ensure(access !== undefined, 'the store has client tokens that its meta record does not list');
    if (key.part === TokenPart.restoring) {
      return ensure(this.#isRestoring, 'client tokens are left over from a finished restore');
    }
    this.#tokens += 1;
    ensure(token.order <= access.lastOrder, `client token ${token.id} has an invalid order`);
  }

  #takeDedupTimers({ key, value: page }: StoreRecord<'dedupTimers'>): void {
    for (const timer of page) {
      const { at: number, sequence } = timer.item;
      this.#takeContent({ kind: 'due', key: { ...key, number, sequence }, value: timer });
      if (this.#topics.has(key.slot)) this.#dedup.takeTimer(timer);
    }
  }

  #takePagedIds({ kind, key, value }: StoreRecord<'dedupPage' | 'dedupHashes'>): void {
    const { slot } = key;
    if (!this.#topics.has(slot)) {
      ensure(this.#isLeftover(slot), `a page of dedup IDs in slot ${slot} belongs to no topic`);
      return this.#countLeftover();
    }
    if (kind === 'dedupHashes') return this.#dedup.takeHashes(key, value);
    for (const { id, record } of value) {
      this.#dedup.takePaged(key, id);
      this.#takeContent({ kind: 'dedup', key: { ...key, name: id }, value: record });
    }
  }

  #takeContent(record: ContentRecord): void {
    const { kind, key, value } = record;
    const { slot, sequence } = key;
    const topic = this.#topics.get(slot);
    if (topic === undefined) {
      // A restore keeps marks in the slot of the flows. See `restore-ledger.ts`.
      if (this.#isRestoring && kind === 'fresh' && slot === this.#meta.flows.slot) return;
      // The timer entries of a deleted topic remain until they are due, even after the topic has been swept.
      const isDue = kind === 'due' || kind === 'dueByClock';
      const isLeftover = isDue ? slot <= this.#meta.slotsUsed : this.#isLeftover(slot);
      const what =
        kind === 'message' ? `message ${sequence}` : `a row of kind ${KIND_NUMBERS[kind]}`;
      ensure(isLeftover, `${what} in slot ${slot} belongs to no topic`);
      return this.#countLeftover();
    }
    if (kind === 'message' || kind === 'dead') {
      this.#report.messages += 1;
      this.#report.bytes += (kind === 'dead' ? value.message : value).body.length;
    }
    if (this.#isRestoring) return;
    if (kind === 'dedup' && value.hasMessage === undefined) {
      const hasMessage = this.#dedup.takeId(key, value);
      return topic.take({ kind, key, value: { ...value, hasMessage } });
    }
    topic.take(record);
    this.#jobs?.takeContent(topic.record, record);
    const { number } = topic.record;
    if (kind === 'dead') {
      const live = this.#reader.get(messageKey(slot, sequence));
      ensure(live === undefined, `message ${sequence} of topic ${number} is both dead and live`);
    } else if (kind === 'dedup' && value.hasMessage === false && value.until <= this.#meta.at) {
      const item = { at: value.until, slot, sequence: value.sequence, kind: DueKind.dedup };
      const due = this.#find('due', dueSuffixOf(item));
      ensure(due !== undefined, `the dedup ID "${key.name}" in topic ${number} will never expire`);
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
