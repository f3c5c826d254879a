import type { ClockStep } from '@rrmq/raft';
import { SortedList } from '../collections/sorted-list.ts';
import { type Attributes, attributeBytesOf } from '../message/message.ts';
import { RecentHashes, RunningHash } from '../results/state-hash.ts';
import { RowKind } from '../store/keys.ts';
import type { Store } from '../store/store.ts';
import { ClientTokens } from './client-tokens.ts';
import { Dedup } from './dedup.ts';
import { DueItems } from './due-items.ts';
import { KeyRecords } from './key-records.ts';
import { AllLeases } from './leases.ts';
import { MESSAGE_BYTES, StoredMessages } from './live-messages.ts';
import type { RestoreProgress } from './meta-record.ts';
import { Producers } from './producers.ts';
import { Refills, allowsAt } from './rate.ts';
import { Requests } from './requests.ts';
import { CHANGE_BYTES, Rows } from './rows.ts';
import { Schedules } from './schedules.ts';
import { Sources } from './subscribers.ts';
import type { TopicRecord } from './topic-record.ts';
import type { Topic } from './topic.ts';

/** All that the machine knows: a function of the log up to `index`. What is not in memory is in the store. */
export interface QueueState {
  /** The last entry applied. */
  index: number;
  /** The time of that entry, in ms since the Unix epoch. */
  at: number;
  /** The command that is being applied, as the log has it. */
  command: Buffer;
  hash: RunningHash;
  /** The hashes after the last entries that this process applied. */
  readonly recentHashes: RecentHashes;
  /** Bytes of the bodies that the command being applied has made dead letters. */
  deadLetteredBytes: number;
  /** Time without a leader so far, all in all, in ms. */
  gapMs: number;
  /** The log's time was stepped forward by so much, all in all, since leases are held: see `leaseTime`. In ms. */
  steppedMs: number;
  /** The log's time is ahead of the wall clocks by so much, in ms. */
  aheadMs: number;
  /** Signs lease tokens; `SECRET_BYTES` long. */
  secret: Buffer | undefined;
  /** Topics by name, in creation order. */
  readonly topics: Map<string, Topic>;
  /** Topics by slot. */
  readonly slots: Map<number, Topic>;
  /** Topics by number, which is the order of creation, too. */
  readonly numbers: SortedList<Topic, Pick<Topic, 'number'>>;
  /** Topics with a purge, a redrive or a review of keys in progress. */
  readonly busy: Set<Topic>;
  /** Topics ever created. */
  topicsCreated: number;
  /** Slots ever used; see `keys.ts`. */
  slotsUsed: number;
  /** What lies at or below this slot was thrown away. */
  discardedThrough: number;
  /** Slots of deleted topics whose contents the store may still hold, and the entry that deleted each one. */
  readonly deletedTopics: Map<number, number>;
  readonly producers: Producers;
  readonly requests: Requests;
  readonly dedup: Dedup;
  readonly due: DueItems;
  /** Messages that are delayed until a time of the wall clocks which the log's has passed; by wall time. */
  readonly dueByClock: DueItems;
  readonly allLeases: AllLeases;
  readonly tokens: ClientTokens;
  readonly schedules: Schedules;
  readonly sources: Sources;
  readonly refills: Refills;
  /** `PROTOCOL_OF_WORKFLOWS` once the state has held something that only such nodes know; 0 before. */
  protocolUsed: number;
  /** The restore in progress. */
  restore: Restore | undefined;
  /** What the store does not know yet; `rows` knows of rows, `producers` of producers. */
  readonly dirty: Dirty;
  readonly rows: Rows;
  readonly keyRecords: KeyRecords;
  readonly stored: StoredMessages;
}

/** Makes a topic visible. */
export function showTopic(state: QueueState, topic: Topic): void {
  const { topics, slots, numbers, busy, sources } = state;
  topics.set(topic.name, topic);
  slots.set(topic.slot, topic);
  numbers.add(topic);
  if (hasJobs(topic)) busy.add(topic);
  for (const subscriber of topic.subscribers) sources.add(subscriber.topic, topic.name);
  noteRefill(state, topic);
}

/** The topic's rate has changed, or what is used of it. */
export function noteRefill({ refills }: QueueState, { slot, settings, limiting }: Topic): void {
  const { rate } = settings;
  refills.note(slot, rate && limiting?.bucket && allowsAt(limiting.bucket, rate, 1));
}

const hasJobs = ({ purge, redrive, limiting }: Topic): boolean =>
  purge !== undefined || redrive !== undefined || limiting?.review !== undefined;

/** A job of the topic began, went on, or ended. */
export function noteJobs({ busy, dirty }: QueueState, topic: Topic): void {
  if (hasJobs(topic)) busy.add(topic);
  else busy.delete(topic);
  dirty.touched(topic);
}

export interface Restore {
  readonly progress: RestoreProgress;
  /** The topics that have come, by slot, in creation order. Nobody sees them before the end. */
  readonly topics: Map<number, RestoredTopic>;
  readonly names: Set<string>;
}

export interface RestoredTopic {
  readonly topic: Topic;
  /** What the backup says the topic holds. The store keeps this until all has come. */
  readonly record: TopicRecord;
}

/** A state without topics. `requests`: what the store remembers of them. */
export function emptyState(
  store: Store,
  producersMax: number,
  requests: Pick<Requests, 'total' | 'count'>,
): QueueState {
  const rows = new Rows(store);
  const due = new DueItems(rows, RowKind.due);
  return {
    index: 0,
    at: 0,
    command: Buffer.alloc(0),
    deadLetteredBytes: 0,
    hash: new RunningHash(),
    recentHashes: new RecentHashes(),
    gapMs: 0,
    steppedMs: 0,
    aheadMs: 0,
    secret: undefined,
    topics: new Map(),
    slots: new Map(),
    numbers: new SortedList((a, b) => a.number - b.number),
    busy: new Set(),
    topicsCreated: 0,
    slotsUsed: 0,
    discardedThrough: 0,
    deletedTopics: new Map(),
    producers: new Producers(producersMax),
    requests: new Requests(rows, requests),
    dedup: new Dedup(rows, due),
    due,
    dueByClock: new DueItems(rows, RowKind.dueByClock),
    allLeases: new AllLeases(),
    tokens: new ClientTokens(rows),
    schedules: new Schedules(rows),
    sources: new Sources(),
    refills: new Refills(),
    protocolUsed: 0,
    restore: undefined,
    dirty: new Dirty(),
    rows,
    keyRecords: new KeyRecords(rows),
    stored: new StoredMessages(store),
  };
}

/*
 * The log's time never goes back, and so it cannot follow wall clocks that were set. What that means is told by entries
 * about clocks: see `raft/src/core/wall-clocks.ts`.
 */

/** The clock of leases: the log's time, less the steps that it made while leases were held. */
export const leaseTime = ({ at, steppedMs }: Pick<QueueState, 'at' | 'steppedMs'>): number =>
  at - steppedMs;

/** The wall clocks' time, by which `deliverAt` and the expiry of tokens are judged. */
export const wallTime = ({ at, aheadMs }: Pick<QueueState, 'at' | 'aheadMs'>): number =>
  at - aheadMs;

/** What an entry about clocks does to the state, whose time is the entry's. */
export function setClocks(state: QueueState, step: ClockStep): void {
  state.steppedMs += step.steppedMs;
  state.aheadMs = step.aheadMs;
  state.tokens.clocksSet();
}

/** Topics that are remembered as changed; beyond it costs as much to look at all of them. */
const CHANGED_MAX = 100_000;

/** Tracks which topics the next flush must write. Rows and producers track their own changes. */
class Dirty {
  /** Topics whose record, messages or leases have changed. */
  #topics = new Set<Topic>();
  /**
   * Names of topics that were created, changed or deleted, by number, for a caller that sums them up. `undefined`: nobody
   * does, or there were too many.
   */
  changed: Map<number, string> | undefined;
  /** Cost of the messages that are only in memory, and of the removals. */
  #bytes = 0;
  /** Size of the attributes that came since the last flush began, and of those that it took. Some may be gone again. */
  #attributeBytes = 0;
  #takenAttributeBytes = 0;
  /** The restore began, came on, or ended. */
  restore = false;
  /** Up to this slot the store holds nothing that was thrown away. */
  cleanThrough = 0;
  /** The entry that threw away what lies at or below `discardedThrough`. What was on its way then is in the store later. */
  discardedBy = 0;
  /** The last entry that the store includes. */
  flushedThrough = 0;

  /** The estimated cost of the next flush, in bytes. */
  get bytes(): number {
    return this.#bytes + this.#attributeBytes + this.#topics.size * CHANGE_BYTES;
  }

  /** The topic has changed; the next flush has so many bytes more to do with its messages. */
  touched(topic: Topic, bytes = 0): void {
    this.#topics.add(topic);
    this.#bytes += bytes;
    this.#note(topic);
  }

  /** Messages were added, whose bodies have so many bytes together. */
  added(topic: Topic, count: number, bytes: number): void {
    this.touched(topic, count * MESSAGE_BYTES + bytes);
  }

  /** A message with these was added, or changed. */
  attributed(attributes: Attributes): void {
    this.#attributeBytes += attributeBytesOf(attributes);
  }

  /** The topic is gone: what was to be written of it need not be. */
  forget(topic: Topic): void {
    this.#note(topic);
    if (this.#topics.delete(topic)) this.#bytes -= costOf(topic);
  }

  /** Hands all dirty topics to a flush. */
  takeTopics(): ReadonlySet<Topic> {
    const topics = this.#topics;
    this.#takenAttributeBytes = this.#attributeBytes;
    this.clear();
    return topics;
  }

  /** A flush of these topics failed: all that it took is dirty as before, together with what came since. */
  putBack(topics: Iterable<Topic>): void {
    for (const topic of topics) this.#topics.add(topic);
    this.#attributeBytes += this.#takenAttributeBytes;
    this.#bytes = 0;
    for (const topic of this.#topics) this.#bytes += costOf(topic);
  }

  clear(): void {
    this.#topics = new Set();
    this.#bytes = 0;
    this.#attributeBytes = 0;
    this.restore = false;
  }

  #note({ number, name }: Topic): void {
    const { changed } = this;
    if (changed === undefined) return;
    if (changed.size >= CHANGED_MAX) this.changed = undefined;
    else changed.set(number, name);
  }
}

/** The estimated cost of writing and removing a topic's messages, in bytes. */
function costOf({ live }: Topic): number {
  const { messages, bytes } = live.unsaved();
  return messages * MESSAGE_BYTES + bytes + live.removalBytes;
}
