/*
 * Finds the messages of a topic by something other than their sequence. Each entry is stored in the slot of the message
 * that it points to, and is deleted with that message. The index therefore never outgrows the jobs that exist.
 *
 *     entry | slot | hash of the term | POSITION_END - position | → an empty list
 *     list  | slot | 0                | POSITION_END - sequence | → the hashes of a live message or dead letter
 *
 * A live unique job also has a *holder* entry. Its position is the job's original sequence, so that a redrive does not
 * make the job newer, and its value lists the current sequence. The job's list ends with `0, hash, position` of that entry.
 *
 * A list lets an ack delete the entries of a message without reading the message. Hashes can collide, so a reader must
 * check the message that an entry points to.
 */
import {
  U32,
  U64,
  U64_OR_NONE,
  U8,
  fromBytes,
  listOf,
  struct,
  toBytes,
} from '../../bytes/layout.ts';
import {
  type JobFields,
  type JobId,
  type JobIdentity,
  isParked,
} from '../../message/job-fields.ts';
import type { Message } from '../../message/message.ts';
import { RunningHash } from '../../results/state-hash.ts';
import { RowKind, endOf, lastU64Of, rowKey, u64Text } from '../../store/keys.ts';
import type { Row } from '../../store/store-map.ts';
import type { Flushable } from '../persistence/flushable.ts';
import type { Rows } from '../persistence/rows.ts';
import { OpenRows } from './open-rows.ts';
import type { JobsOwner } from './topic-jobs.ts';

/** The terms that messages are found by. They are hashed into stored keys, so never change their format. */
export const Term = {
  id: ({ topicNumber, sequence }: JobId): string => `i${topicNumber}-${sequence}`,
  dedupId: (topicNumber: number, dedupId: string): string => `d${topicNumber}-${dedupId}`,
  /** Stands for `dedupId` while a unique job is live or dead, so that the job does not reserve its ID like a rerun. */
  unique: (topicNumber: number, dedupId: string): string => `u${topicNumber}-${dedupId}`,
  holder: (dedupId: string): string => `h${dedupId}`,
  /** An empty topic name stands for any topic. */
  flowDedupId: (topic: string, dedupId: string): string => `f${topic.length}-${topic}${dedupId}`,
  key: (key: string): string => `k${key}`,
  schedule: (name: string): string => `s${name}`,
} as const;

/** What a topic remembers about its entries. Immutable. */
export interface TopicIndex {
  /** No live message or dead letter with a higher sequence has entries. */
  readonly linkedThrough: number;
  /** The place of the first completed message that was indexed. Earlier ones are from an older cluster version. */
  readonly completedFrom: number | undefined;
  /** The numbers of the topics that jobs from this topic were redriven or moved to. */
  readonly movedTo: readonly number[];
}

export const NO_INDEX: TopicIndex = { linkedThrough: 0, completedFrom: undefined, movedTo: [] };
export const TOPIC_NUMBERS = listOf(U32, U64);
export const TOPIC_INDEX = struct<TopicIndex>({
  linkedThrough: U64,
  completedFrom: U64_OR_NONE,
  movedTo: TOPIC_NUMBERS,
});

export interface IndexRow {
  readonly hash: number;
  /** A sequence or a flow number. For the key of a completed message, the message's place in the order of completion. */
  readonly position: number;
  readonly listed: readonly number[];
}

/** Positions are subtracted from this value, so that a scan finds the newest entry first. */
export const POSITION_END = 2 ** 52;
export const LISTED_HASHES = listOf(U8, U64);
const NOTHING_LISTED = toBytes(LISTED_HASHES, []);

function hashTerm(term: string): number {
  const hash = new RunningHash(term.length);
  for (let at = 0; at < term.length; at += 1) hash.add(term.charCodeAt(at));
  return Math.max(hash.value, 1);
}

export const indexEntry = (term: string, position: number): IndexRow => ({
  hash: hashTerm(term),
  position,
  listed: [],
});

export type IndexedFields = Pick<Message, 'sequence' | 'key' | 'dedupId' | 'job'>;

/** Returns the ID and the dedup ID that a job was published with. */
export const identityOf = (
  topicNumber: number,
  { sequence, dedupId, job }: OpenFields,
): JobIdentity => job?.links?.original ?? { topicNumber, sequence, dedupId };

export const dedupTermsOf = ({ topicNumber, dedupId }: JobIdentity): string[] =>
  dedupId === undefined ? [] : [Term.dedupId(topicNumber, dedupId)];

/** Returns the terms of the IDs that a job had in its earlier messages, and that still find it. */
export function earlierIdTermsOf(job: JobFields | undefined): string[] {
  const { original, formerId } = job?.links ?? {};
  if (original === undefined) return [];
  return formerId === undefined ? [Term.id(original)] : [Term.id(original), Term.id(formerId)];
}

type OpenFields = Omit<IndexedFields, 'key'>;

/** Returns the rows of a live message or a dead letter. */
export function openIndexRows(
  topicNumber: number,
  message: OpenFields,
  phase: 'live' | 'dead',
): IndexRow[] {
  const { sequence, job } = message;
  const { original, schedule } = job?.links ?? {};
  const identity = identityOf(topicNumber, message);
  const uniqueId = job?.dedupUntil && identity.dedupId;
  const terms = earlierIdTermsOf(job);
  if (uniqueId !== undefined) terms.push(Term.unique(identity.topicNumber, uniqueId));
  else if (original !== undefined) terms.push(...dedupTermsOf(original));
  if (schedule !== undefined && phase === 'live' && !isParked(topicNumber, job))
    terms.push(Term.schedule(schedule));
  if (terms.length === 0) return [];
  const entries = terms.map((term) => indexEntry(term, sequence));
  const listed = entries.map(({ hash }) => hash);
  if (uniqueId !== undefined && phase === 'live' && identity.topicNumber === topicNumber) {
    const holder = indexEntry(Term.holder(uniqueId), identity.sequence);
    entries.push({ ...holder, listed: [sequence] });
    listed.push(0, holder.hash, holder.position);
  }
  return [...entries, { hash: 0, position: sequence, listed }];
}

/** Returns the rows of a completed message. */
export function completedIndexRows(
  topic: IndexOwner,
  message: IndexedFields,
  place: number,
): IndexRow[] {
  if (place < (topic.index?.completedFrom ?? Infinity)) return [];
  const { sequence, key, job } = message;
  const terms = dedupTermsOf(identityOf(topic.number, message));
  terms.push(...earlierIdTermsOf(job));
  const entries = terms.map((term) => indexEntry(term, sequence));
  return key === undefined ? entries : [...entries, indexEntry(Term.key(key), place)];
}

interface IndexOwner {
  readonly number: number;
  readonly slot: number;
  index: TopicIndex | undefined;
}

const prefixOf = (slot: number, hash: number): string => rowKey(RowKind.jobIndex, slot, hash);
const keyOf = (slot: number, hash: number, position: number): string =>
  prefixOf(slot, hash) + u64Text(POSITION_END - position);

/** Keeps a search for an unfinished job to a few milliseconds. Changing this number needs a new cluster version. */
const SEEKS_MAX = 256;

/** Bounds the search for a holder, which only hash collisions make long. Changing this number needs a new cluster version. */
const HOLDERS_MAX = 16;

/** Maximum number of completed messages whose entries are deferred. Adding that many takes a few milliseconds. */
const DEFERRED_MAX = 2048;

interface Deferred {
  readonly topic: IndexOwner;
  readonly message: IndexedFields;
  readonly place: number;
}

/**
 * The `jobIndex` rows of all slots. A busy topic with a short history removes most messages before the next flush, so
 * the entries of a completed message are added only when the index is flushed or searched.
 */
export class JobIndex implements Flushable {
  readonly #rows: Rows;
  /** The completed messages that have no entries yet, by slot and place. */
  readonly #deferred = new OpenRows<Deferred>();

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  add(slot: number, rows: readonly IndexRow[]): void {
    for (const { hash, position, listed } of rows) {
      const value = listed.length === 0 ? NOTHING_LISTED : toBytes(LISTED_HASHES, listed);
      this.#rows.put(keyOf(slot, hash, position), value, true);
    }
  }

  delete(slot: number, rows: readonly IndexRow[]): void {
    for (const { hash, position } of rows) this.#rows.delete(keyOf(slot, hash, position));
  }

  addCompleted(topic: IndexOwner, message: IndexedFields, place: number): void {
    // Job fields can be views that keep a large command in memory.
    if (message.job === undefined && this.#deferred.size < DEFERRED_MAX)
      this.#deferred.add(topic.slot, place, { topic, message, place });
    else this.add(topic.slot, completedIndexRows(topic, message, place));
  }

  deleteCompleted(topic: IndexOwner, message: IndexedFields, place: number): void {
    if (!this.#deferred.delete(topic.slot, place))
      this.delete(topic.slot, completedIndexRows(topic, message, place));
  }

  beginFlush(): void {
    this.#addDeferred(this.#deferred.takeAll());
  }

  /** Indexes a live message or a dead letter. The caller must mark the topic as dirty. */
  link(topic: IndexOwner, message: OpenFields, phase: 'live' | 'dead'): void {
    const rows = openIndexRows(topic.number, message, phase);
    if (rows.length === 0) return;
    const { index = NO_INDEX } = topic;
    topic.index = { ...index, linkedThrough: Math.max(index.linkedThrough, message.sequence) };
    this.add(topic.slot, rows);
  }

  /** Returns whether a live message or a dead letter has entries. */
  isLinked(topic: IndexOwner, sequence: number): boolean {
    return this.#listOf(topic, sequence) !== undefined;
  }

  /** Deletes the entries of a live message or a dead letter, if it has any. */
  unlink(topic: IndexOwner, sequence: number): void {
    const list = this.#listOf(topic, sequence);
    if (list === undefined) return;
    const listed = fromBytes(LISTED_HASHES, list);
    const end = listed.includes(0) ? listed.indexOf(0) : listed.length;
    for (const hash of [0, ...listed.slice(0, end)])
      this.#rows.delete(keyOf(topic.slot, hash, sequence));
    const [hash, position] = listed.slice(end + 1);
    if (hash !== undefined && position !== undefined)
      this.#rows.delete(keyOf(topic.slot, hash, position));
  }

  /** Yields the current sequences of the live unique jobs that may have a dedup ID, newest job first. */
  *findHolders({ slot, index, jobs }: IndexOwner & JobsOwner, dedupId: string): Generator<number> {
    if (jobs === undefined || (index?.linkedThrough ?? 0) === 0) return;
    const prefix = prefixOf(slot, hashTerm(Term.holder(dedupId)));
    for (let after = prefix, left = HOLDERS_MAX; left > 0; left -= 1) {
      const row = this.#next(slot, after, prefix);
      if (row === undefined) return;
      after = row.key;
      yield* fromBytes(LISTED_HASHES, row.value);
    }
  }

  /** Yields the positions below `before` that may match a term, highest first. */
  *find(slot: number, term: string, before = POSITION_END): Generator<number> {
    const prefix = prefixOf(slot, hashTerm(term));
    for (let after = prefix + u64Text(POSITION_END - before); ;) {
      const row = this.#next(slot, after, prefix);
      if (row === undefined) return;
      after = row.key;
      yield POSITION_END - lastU64Of(row.key);
    }
  }

  /**
   * Returns the highest sequence that may match a term and is a live message or a dead letter. The search alternates
   * between the entries of the term and the lists, so it skips each series of completed messages in one step.
   */
  findOpen({ slot }: IndexOwner, term: string): number | undefined {
    const lists = prefixOf(slot, 0);
    for (let before = POSITION_END, left = SEEKS_MAX; left > 0; left -= 1) {
      const [entry] = this.find(slot, term, before);
      const list = entry && this.#rows.next(keyOf(slot, 0, entry + 1), endOf(lists));
      if (!list) break;
      const open = POSITION_END - lastU64Of(list.key);
      if (open === entry) return open;
      before = open + 1;
    }
    return undefined;
  }

  #next(slot: number, after: string, prefix: string): Row | undefined {
    this.#addDeferred(this.#deferred.take(slot));
    return this.#rows.next(after, endOf(prefix));
  }

  #addDeferred(deferred: readonly Deferred[]): void {
    for (const { topic, message, place } of deferred)
      this.add(topic.slot, completedIndexRows(topic, message, place));
  }

  #listOf({ slot, index }: IndexOwner, sequence: number): Buffer | undefined {
    return sequence > (index?.linkedThrough ?? 0)
      ? undefined
      : this.#rows.get(keyOf(slot, 0, sequence));
  }
}
