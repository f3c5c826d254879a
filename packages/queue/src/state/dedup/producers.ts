import { assert } from '@rrmq/raft/internal';
import { RESULTS_PER_PRODUCER_MAX, PRODUCERS_MAX } from '../../limits.ts';
import { KeyKind, SLOT_KEY_BYTES, slotKey } from '../../store/keys.ts';
import { begin, ensureComplete, openValue, seal } from '../../store/sealing.ts';
import { StoreCorrupt, type StoreEntry, type StoreReader } from '../../store/store-map.ts';
import type { Flushable, Transaction } from '../persistence/flushable.ts';

/**
 * A *step* identifies one publish command from a producer to a topic. A retry uses the same step as the original. A
 * producer that has lost track of its sequence number must switch to a higher epoch.
 */
export interface ProducerStep {
  /** A unique producer ID of 1 to `PRODUCER_ID_BYTES_MAX` bytes. */
  readonly id: string;
  readonly epoch: number;
  /** Sequence number of the publish command within the epoch, starting at 1. The number counts commands, not messages. */
  readonly sequence: number;
}

/** The result of a publish: `count` consecutive message sequences starting at `first`. */
interface PublishResult {
  readonly first: number;
  readonly count: number;
}

/** Whether a publish is new, is a retry whose result is stored, or must be rejected. */
type ProducerDecision =
  | { readonly kind: 'next' }
  | { readonly kind: 'duplicate'; readonly result: PublishResult }
  | { readonly kind: 'refused'; readonly code: 'producer-gap' | 'stale-producer' };

/** Identifies a producer within a topic. */
interface ProducerName {
  readonly slot: number;
  readonly id: string;
}

/** The stored state of a producer. */
export interface ProducerRecord extends ProducerName {
  readonly epoch: number;
  /** Sequence number of the producer's last publish in this epoch. */
  readonly sequence: number;
  /** Position of the producer's last publish among the publishes of all producers, starting at 1. Used for eviction. */
  readonly order: number;
  /** The results of the most recent publishes, oldest first. There are 1 to `RESULTS_PER_PRODUCER_MAX` of them. */
  readonly results: readonly PublishResult[];
}

interface MutableProducerRecord extends ProducerRecord {
  readonly results: PublishResult[];
}

const NEXT: ProducerDecision = { kind: 'next' };
const GAP: ProducerDecision = { kind: 'refused', code: 'producer-gap' };
const STALE: ProducerDecision = { kind: 'refused', code: 'stale-producer' };

/** Sorting this many producers takes a few milliseconds. */
const PRODUCERS_PER_SLICE = 8192;

/**
 * Detects retried publishes for each producer and topic. A producer must start at sequence 1 when it is new, was
 * evicted or has switched to a higher epoch, and must continue without gaps. A retry that is older than the stored
 * results is rejected as stale, because the original publish was applied but its message IDs are no longer known.
 *
 * When there are more than `capacity` producers, the least recently active one is evicted. Most
 * producers of an old cluster have ended, so only the *active* ones keep their results in memory.
 * A producer becomes *idle* at the end of the first flush that does not include it. Nodes flush at
 * different times, but the idle producers followed by the active ones are always in the order of
 * their last publish, so every node evicts the same producer.
 */
export class Producers implements Flushable {
  readonly #store: StoreReader;
  readonly #capacity: number;
  /** The `order` of each idle producer. */
  #idle = new Map<string, number>();
  readonly #active = new Map<string, MutableProducerRecord>();
  /** The changes since the last flush began. An evicted producer has no record. */
  #dirty = new Map<string, ProducerRecord | undefined>();
  #flushing = new Map<string, ProducerRecord | undefined>();
  /** Lets `remember` reuse the record that `check` has read from the store. */
  #lastRead: ProducerRecord | undefined;
  #publishes = 0;

  constructor(store: StoreReader, capacity = PRODUCERS_MAX) {
    this.#store = store;
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#idle.size + this.#active.size;
  }

  /**
   * Total number of publishes that included a producer ID. This equals the `order` of the most recently active
   * producer.
   */
  get publishes(): number {
    return this.#publishes;
  }

  /** Number of producers with unflushed changes. */
  get dirtyCount(): number {
    return this.#dirty.size;
  }

  /** Decides whether a publish is new, a retry or invalid. Does not change any state. */
  check(slot: number, step: ProducerStep): ProducerDecision {
    const record = this.#find(keyOf(slot, step.id));
    if (record === undefined || step.epoch > record.epoch) return step.sequence === 1 ? NEXT : GAP;
    if (step.epoch < record.epoch) return STALE;
    if (step.sequence > record.sequence) return step.sequence === record.sequence + 1 ? NEXT : GAP;
    const newest = record.results.length - 1;
    const result = record.results[newest - (record.sequence - step.sequence)];
    return result === undefined ? STALE : { kind: 'duplicate', result };
  }

  /** Stores the result of a publish for which `check` returned `next`. */
  remember(slot: number, step: ProducerStep, result: PublishResult): void {
    const key = keyOf(slot, step.id);
    const before = this.#active.get(key) ?? this.#takeIdle(key);
    const results = before?.epoch === step.epoch ? before.results : [];
    results.push(result);
    if (results.length > RESULTS_PER_PRODUCER_MAX) results.shift();
    this.#publishes += 1;
    // List the fields, because V8 creates a new hidden class each time a field is added after a spread.
    const { id, epoch, sequence } = step;
    const record = { id, epoch, sequence, slot, order: this.#publishes, results };
    this.#active.delete(key);
    this.#active.set(key, record);
    this.#dirty.set(key, record);
    this.#forgetBeyondCapacity();
  }

  /** Yields all producers, from least to most recently active. */
  *records(): Generator<ProducerRecord> {
    for (const [key, order] of this.#idle) yield this.#readIdle(key, order);
    yield* this.#active.values();
  }

  /** Adds a producer that is in the store. Call `finishLoading` after the last one. */
  load({ slot, id, order }: ProducerRecord): void {
    this.#publishes = Math.max(this.#publishes, order);
    this.#idle.set(keyOf(slot, id), order);
  }

  /** Adds a producer from a backup. Call `finishLoading` after the last one. */
  restore(record: ProducerRecord): void {
    this.load(record);
    this.#dirty.set(keyOf(record.slot, record.id), record);
  }

  /**
   * Sorts the loaded producers by their last publish, with pauses, and evicts those that exceed
   * the capacity. Returns false if two producers have the same `order`.
   */
  *finishLoading(): Generator<void, boolean, void> {
    assert(this.#active.size === 0, 'no producer may publish while the producers are loaded');
    const keys = new Map<number, string>();
    const orders = new Float64Array(this.#idle.size);
    for (const [key, order] of this.#idle) {
      if (keys.has(order)) return false;
      orders[keys.size] = order;
      keys.set(order, key);
      if (keys.size % PRODUCERS_PER_SLICE === 0) yield;
    }
    const sorted = new Map<string, number>();
    for (const order of orders.toSorted()) {
      sorted.set(keys.get(order) ?? '', order);
      if (sorted.size % PRODUCERS_PER_SLICE === 0) yield;
    }
    this.#idle = sorted;
    this.#forgetBeyondCapacity();
    return true;
  }

  /** Restores the publish counter from a store or backup. */
  resumeCount(publishes: number): void {
    assert(publishes >= this.#publishes, 'the publish counter must never decrease');
    this.#publishes = publishes;
  }

  /** Removes the producers of a deleted topic from memory. The sweeper removes the stored producer records. */
  forgetSlot(slot: number): void {
    const prefix = keyOf(slot, '');
    for (const producers of [this.#idle, this.#active]) {
      for (const key of producers.keys()) {
        if (!key.startsWith(prefix)) continue;
        producers.delete(key);
        this.#dirty.delete(key);
      }
    }
  }

  /** Removes all producers and resets the publish counter. */
  clear(): void {
    this.#idle.clear();
    this.#active.clear();
    this.#dirty.clear();
    this.#publishes = 0;
  }

  beginFlush({ changes }: Transaction): void {
    this.#flushing = this.#dirty;
    this.#dirty = new Map();
    for (const key of this.#flushing.keys()) {
      const producer = this.#find(key);
      if (producer === undefined)
        changes.push({ key: producerKey(parseName(key)), value: undefined });
      else changes.push(encodeProducer(producer));
    }
  }

  commitFlush(): void {
    for (const [key, { order }] of this.#active) {
      if (this.#flushing.has(key) || this.#dirty.has(key)) break;
      this.#active.delete(key);
      this.#idle.set(key, order);
    }
    this.#flushing.clear();
  }

  rollBackFlush(): void {
    this.#dirty = new Map([...this.#flushing, ...this.#dirty]);
  }

  #find(key: string): ProducerRecord | undefined {
    const active = this.#active.get(key);
    if (active !== undefined) return active;
    const order = this.#idle.get(key);
    return order === undefined ? undefined : this.#readIdle(key, order);
  }

  /** Removes a producer from the idle ones, and returns a copy of its results. */
  #takeIdle(key: string): Pick<MutableProducerRecord, 'epoch' | 'results'> | undefined {
    const record = this.#find(key);
    this.#idle.delete(key);
    return record && { epoch: record.epoch, results: [...record.results] };
  }

  /** Throws `StoreCorrupt` if the store lacks the producer's last publish. */
  #readIdle(key: string, order: number): ProducerRecord {
    const restored = this.#dirty.get(key) ?? this.#flushing.get(key);
    if (restored !== undefined) return restored;
    const name = parseName(key);
    const last = this.#lastRead;
    if (last?.order === order && last.slot === name.slot && last.id === name.id) return last;
    const storeKey = producerKey(name);
    const value = this.#store.get(storeKey);
    const record = value && decodeProducer(name.slot, { key: storeKey, value });
    if (record?.order !== order)
      throw new StoreCorrupt(`the last publish of producer "${name.id}" is missing from the store`);
    this.#lastRead = record;
    return record;
  }

  #forgetBeyondCapacity(): void {
    while (this.size > this.#capacity) {
      const producers = this.#idle.size > 0 ? this.#idle : this.#active;
      const [oldest = ''] = producers.keys();
      producers.delete(oldest);
      this.#dirty.set(oldest, undefined);
    }
  }
}

/** `join` returns one string, whereas a concatenation keeps its parts and needs twice the memory. */
const keyOf = (slot: number, id: string): string => [slot, id].join(' ');

function parseName(key: string): ProducerName {
  const space = key.indexOf(' ');
  return { slot: Number(key.slice(0, space)), id: key.slice(space + 1) };
}

/** Returns the store key of a producer. */
function producerKey({ slot, id }: ProducerName): Buffer {
  return Buffer.concat([slotKey(KeyKind.producer, slot), Buffer.from(id)]);
}

const VERSION = 1;
const HEADER_BYTES = 28;
const RESULT_BYTES = 12;

/** Encodes `| u64 epoch | u64 sequence | u64 order | u32 count | count × (u64 first | u32 count) |`. */
function encodeProducer(record: ProducerRecord): StoreEntry {
  const { epoch, sequence, order, results } = record;
  const key = producerKey(record);
  const to = begin(key, HEADER_BYTES + results.length * RESULT_BYTES, VERSION);
  to.u64(epoch).u64(sequence).u64(order).u32(results.length);
  for (const { first, count } of results) to.u64(first).u32(count);
  return seal(to, key.length);
}

export function decodeProducer(slot: number, entry: StoreEntry): ProducerRecord {
  const { key } = entry;
  const id = key.toString('utf8', SLOT_KEY_BYTES);
  const { reader } = openValue(entry, [VERSION]);
  const [epoch, sequence, order] = [reader.u64(), reader.u64(), reader.u64()];
  const count = reader.u32();
  if (count < 1 || count > RESULTS_PER_PRODUCER_MAX) reader.fail();
  const results: PublishResult[] = [];
  while (results.length < count && !reader.failed) {
    results.push({ first: reader.u64(), count: reader.u32() });
  }
  ensureComplete(reader, key);
  return { slot, id, epoch, sequence, order, results };
}
