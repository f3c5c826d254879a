import { U64, fromBytes, toBytes } from '../bytes/layout.ts';
import { PRIORITY_MAX } from '../limits.ts';
import type { Message } from '../message/message.ts';
import type { RestoreTally } from '../state/persistence/meta-record.ts';
import type { Rows } from '../state/persistence/rows.ts';
import type { Restore, RestoredTopic } from '../state/queue-state.ts';
import { type TopicRecord, liveCountOf } from '../state/topics/topic-record.ts';
import type { Topic } from '../state/topics/topic.ts';
import {
  KeyKind,
  SLOT_KEY_BYTES,
  RowKind,
  endOf,
  lastU64Of,
  parseKey,
  slotPrefix,
  u64Text,
  u8Text,
} from '../store/keys.ts';
import { ensure } from '../store/store-map.ts';
import { COUNTED_AS, countsOf, findRateOwners, hasRateOwner } from '../verify/rules.ts';

/**
 * Maximum value of a counter in a backup. Sums of larger counters could lose precision. This is enough for a million
 * messages per second over 35 years.
 */
export const COUNTER_MAX = 2 ** 50;

/*
 * A restore sometimes needs to remember something about one record until a related record arrives. It keeps such data
 * in *marks*. A mark is stored as a `fresh` row with an out-of-range priority, so that the sweeper removes it together
 * with its topic. Its value is a u64.
 *
 *     no state  | … u8 128 + priority | u64 last sequence |  → the first sequence
 *     balance   | … u8 192 | u64 balance ID |                → 2^51 + received amount - expected amount
 */
const NO_STATE = 128;
const BALANCE = 192;
const ZERO = 2 ** 51;

/** IDs of the per-topic sums that must be zero when the restore finishes. */
export const Balance = {
  /** Counts the ready messages without a key. Each priority has its own sum, whose ID is this value plus the priority. */
  ready: 0,
  unreadyBytes: PRIORITY_MAX + 1,
  blockedBytes: PRIORITY_MAX + 2,
  waitingKeys: PRIORITY_MAX + 3,
  waitingMessages: PRIORITY_MAX + 4,
  completedBytes: PRIORITY_MAX + 5,
  /** Each of `JOB_DATA_PARTS` has its own sum, whose ID is this value plus its index. */
  jobData: PRIORITY_MAX + 6,
  /** The slot of the flows has this sum too, so its ID must not be an index of `FLOW_SUMS`. */
  jobIndex: 255,
} as const;

/** Length of the key prefix that identifies a section. Row kinds that are not listed use only the kind and the slot. */
const SECTION_BYTES: Readonly<Record<number, number>> = {
  [RowKind.fresh]: 10,
  [RowKind.returned]: 10,
  [RowKind.keyed]: 17,
};

function sectionOf(key: Buffer): Buffer {
  const kind = key[0] ?? 0;
  const isRow = (kind >= RowKind.fresh && kind < RowKind.due) || kind === RowKind.keyRate;
  if (kind >= RowKind.attempt && kind < RowKind.flow) return key.subarray(0, SLOT_KEY_BYTES);
  const isContent = kind === KeyKind.message || isRow;
  return key.subarray(0, isContent ? (SECTION_BYTES[kind] ?? SLOT_KEY_BYTES) : 1);
}

/**
 * Tracks which records of a backup are still expected. The ledger is part of the replicated state, because a node may
 * restart or install a snapshot between any two chunks.
 *
 * Records arrive in key order, so they are counted one *section* at a time. A section consists of one topic's records
 * of one kind. Some kinds have a separate section for each priority or message key. `pendingRecords` stays above zero
 * if a section is missing or a *mark* (defined above) is unresolved. Methods throw `StoreCorrupt` when records are
 * inconsistent.
 */
export class RestoreLedger {
  readonly #rows: Rows;
  readonly #restore: Restore;
  /** The previous record's key, if that record is in the same section as the current record. */
  previous: Buffer | undefined;

  constructor(rows: Rows, restore: Restore) {
    this.#rows = rows;
    this.#restore = restore;
  }

  /** The totals of the current section, including the current record. */
  get section(): RestoreTally {
    return this.#restore.progress.tally;
  }

  /** Whether every expected record has arrived. */
  get isComplete(): boolean {
    const { progress, topics, names } = this.#restore;
    const owners = findRateOwners([...topics.values()].map(({ record }) => record));
    const isTopicComplete = ({ topic, record }: RestoredTopic) =>
      topic.leases.size === record.leases &&
      hasRateOwner(record, owners) &&
      topic.subscribers.every((to) => to.keepIfMissing ?? names.has(to.topic));
    return (
      progress.pendingRecords === 0 &&
      this.#isSectionComplete() &&
      [...topics.values()].every(isTopicComplete)
    );
  }

  /** Advances to the record with this key. */
  next(key: Buffer): void {
    const { section } = this;
    ensure(Buffer.compare(key, section.lastKey) > 0, 'records are not sorted by key');
    this.previous = sectionOf(key).equals(sectionOf(section.lastKey)) ? section.lastKey : undefined;
    if (this.previous === undefined) {
      ensure(this.#isSectionComplete(), "a topic's records do not match its counters");
      section.count = 0;
      section.bytes = 0;
    }
    section.lastKey = Buffer.from(key);
    section.count += 1;
  }

  /** Adjusts the number of expected records. Pass a negative number when records arrive. */
  expect(records: number): void {
    this.#restore.progress.pendingRecords += records;
  }

  /** Registers the records that the backup must contain for a topic, based on the counters in the topic record. */
  open(record: TopicRecord): void {
    const { slot, ready } = record;
    const counts = countsOf(record);
    for (const what of Object.values(COUNTED_AS)) this.expect(counts[what]);
    // Each delayed message also has a timer entry, unless it is waiting. `RecordRestorer` counts the waiting ones.
    this.expect(record.delayed);
    for (const { priority, freshCount, returnedCount } of ready.queues) {
      this.addToBalance(slot, Balance.ready + priority, -(freshCount + returnedCount));
    }
    this.addToBalance(slot, Balance.unreadyBytes, ready.bytes - record.bytes);
    this.addToBalance(slot, Balance.blockedBytes, -ready.keys.blockedBytes);
    this.addToBalance(slot, Balance.waitingKeys, -ready.keys.waiting);
    this.addToBalance(slot, Balance.waitingMessages, -(record.jobs?.waiting ?? 0));
    this.addToBalance(slot, Balance.completedBytes, -(record.jobs?.completedBytes ?? 0));
    ensure(this.#restore.progress.pendingRecords <= COUNTER_MAX, 'a counter is out of range');
  }

  /** Adds `amount` to one of a topic's `Balance` sums. */
  addToBalance(slot: number, balance: number, amount: number): void {
    if (amount !== 0) this.updateBalance(slot, balance, (sum) => sum + amount);
  }

  /** Replaces a sum. The slot of the flows has its own sums, which `FLOW_SUMS` lists. */
  updateBalance(slot: number, balance: number, update: (sum: number) => number): void {
    const key = markPrefix(slot, BALANCE) + u64Text(balance);
    const sum = update((this.#unmark(key) ?? ZERO) - ZERO);
    ensure(Math.abs(sum) <= COUNTER_MAX, 'a counter is out of range');
    if (sum !== 0) this.#mark(key, sum + ZERO);
  }

  /**
   * Marks a keyless message as not having a state yet. A later row or range must give the message a state through
   * `assignState`. `last` is the sequence of the previous message.
   */
  expectState(slot: number, { priority, sequence }: Message, last: number): void {
    const prefix = markPrefix(slot, NO_STATE + priority);
    this.#mark(prefix + u64Text(sequence), this.#unmark(prefix + u64Text(last)) ?? sequence);
  }

  /** Marks the messages with sequences `from` to `to` as having a state. Throws if one of them already has a state. */
  assignState({ slot, live }: Topic, priority: number, from: number, to = from): void {
    const sequence = live.first(from, to)?.sequence;
    if (sequence === undefined) return;
    const prefix = markPrefix(slot, NO_STATE + priority);
    const mark = this.#rows.next(prefix + u64Text(sequence - 1), endOf(prefix));
    ensure(mark !== undefined, 'a message is not in exactly one state');
    const [first = 0, last] = [this.#unmark(mark.key), lastU64Of(mark.key)];
    const coversAll = last >= to || live.first(last + 1, to) === undefined;
    ensure(first <= sequence && coversAll, 'a message is not in exactly one state');
    if (first < sequence) this.#mark(prefix + u64Text(sequence - 1), first);
    const rest = last > to ? live.first(to + 1, last) : undefined;
    if (rest !== undefined) this.#mark(mark.key, rest.sequence);
  }

  #mark(key: string, value: number): void {
    this.#rows.put(key, toBytes(U64, value), true);
    this.expect(1);
  }

  #unmark(key: string): number | undefined {
    const value = this.#rows.get(key);
    if (value === undefined) return undefined;
    this.#rows.delete(key);
    this.expect(-1);
    return fromBytes(U64, value);
  }

  #isSectionComplete(): boolean {
    const { lastKey, count, bytes } = this.section;
    if (sectionOf(lastKey).length <= 1) return true;
    const { kind, slot, priority, sequence } = parseKey(lastKey);
    const restored = this.#restore.topics.get(this.#restore.progress.base + slot);
    if (restored === undefined) return false;
    const { topic, record } = restored;
    const { keys, queues } = record.ready;
    const queue = queues.find((each) => each.priority === priority);
    switch (kind) {
      case 'message':
        return count === liveCountOf(record) && bytes === record.bytes;
      case 'fresh':
        return count === queue?.middleCount;
      case 'returned':
        return count === queue?.returnedCount;
      case 'delayed':
        return count === record.delayed;
      case 'lease':
        return count === record.leases;
      case 'key':
        return count === keys.count && bytes === keys.blockedCount;
      case 'keyed': {
        const name = topic.live.find(sequence)?.readHead().key;
        const key = name === undefined ? undefined : topic.ready.keys.find(name);
        return count === key?.count && bytes === key.bytes;
      }
      case 'turn':
        return count === keys.waiting;
      case 'dead':
        return count === record.dead.count && bytes === record.dead.bytes;
      case 'keyRate':
        return count === record.keyRates;
      case 'attempt':
        return count === record.jobs?.attempts;
      case 'completed':
        return count === record.jobs?.pages && bytes === record.jobs.completed;
      case 'completedIndex':
        return count === record.jobs?.blocks && bytes === record.jobs.completed;
      default:
        return true;
    }
  }
}

const markPrefix = (slot: number, mark: number): string =>
  slotPrefix(RowKind.fresh, slot) + u8Text(mark);
