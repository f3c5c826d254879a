import { type Message, reservedIdOf } from '../message/message.ts';
import type { DedupRecord } from '../state/dedup/dedup.ts';
import { BLOCK_SEQUENCES } from '../state/jobs/completed-index.ts';
import type { CompletedMessage } from '../state/jobs/completed-page.ts';
import type { TrackedJob } from '../state/keys/key-holds.ts';
import type { KeyRow, KeyedEntry, TurnEntry } from '../state/keys/key-rows.ts';
import { isOrdered } from '../state/messages/dead-order.ts';
import { type ContentRecord, readRecord } from '../state/persistence/records.ts';
import { DueKind, type DueRow } from '../state/timers.ts';
import type { TopicRecord } from '../state/topics/topic-record.ts';
import { RowKind, endOf, messageKey, slotPrefix, u64Text } from '../store/keys.ts';
import type { StoreReader } from '../store/store-map.ts';
import { type Item, MatchedSet } from './matched-set.ts';
import { MessageStates } from './message-states.ts';
import {
  COUNTED_AS,
  type Counted,
  countsOf,
  findRecordProblem,
  findTopicProblem,
} from './rules.ts';
import { findOwnRecord } from './walked-dedup.ts';

/** The kinds of data that are stored in two places and must match. These names appear in error messages. */
type Relation =
  | 'due times'
  | 'ready messages with keys'
  | 'ready messages by key'
  | 'per-key message lists'
  | 'turns of waiting keys'
  | 'blocked keys'
  | 'dedup IDs'
  | 'sorted dead letters'
  | 'indexed completed messages';

/** Running totals for the message rows of one key. */
interface WalkedKey {
  readonly keyNumber: number;
  readonly first: number;
  readonly priority: number;
  count: number;
  bytes: number;
  /** Sequence of the last message so far, and the rank of its row. */
  last: number;
  rank: number;
}

/**
 * Collects and checks the records of one topic while a store is being verified. The messages arrive first, followed by
 * the rows, grouped by kind.
 */
export class WalkedTopic {
  readonly record: TopicRecord;
  readonly #reader: StoreReader;
  /** Log time of the last entry that the store includes. */
  readonly #now: number;
  readonly #relations = new Map<Relation, MatchedSet>();
  readonly #counts = new Map<string, number>();
  #states: MessageStates | undefined;
  #problem: string | undefined;
  #key: WalkedKey | undefined;
  #lastTurn: { readonly priority: number; readonly number: number } | undefined;

  constructor(reader: StoreReader, record: TopicRecord, now: number) {
    this.#reader = reader;
    this.record = record;
    this.#now = now;
  }

  take(record: ContentRecord): void {
    const { kind, key, value } = record;
    const counted = COUNTED_AS[kind];
    if (counted !== undefined) this.#count(counted, itemsIn(record));
    this.#problem ??= findRecordProblem(this.record, record);
    switch (kind) {
      case 'message':
        return this.#takeMessage(value);
      case 'fresh':
      case 'returned':
        return this.#count(`${counted} of priority ${key.priority}`);
      case 'completed':
        return this.#takeCompleted(key.number, value);
      case 'completedIndex':
        return this.#takeIndexBlock(key.number, value);
      case 'delayed':
        if (value.waits) return this.#count('waiting messages');
        return this.#expectDue(value.until, key.sequence, DueKind.delay);
      case 'key':
        return this.#takeKey(key.name, value);
      case 'keyed':
        return this.#takeKeyed(key.number, key.part, value);
      case 'turn':
        return this.#takeTurns(key.priority, value);
      case 'dead':
        if (isOrdered(this.record.deadOrdering, key.sequence))
          this.#of('sorted dead letters').addExpected([value.death.at, key.sequence]);
        return this.#countMessage('bytes of dead letters', value.message);
      case 'deadOrder':
        return this.#of('sorted dead letters').addFound([key.number, key.sequence]);
      case 'dedup':
        return this.#takeDedup(key.name, value);
      case 'due':
      case 'dueByClock':
        return this.#takeDue(value);
      case 'keyRate':
        return this.#expectDue(value.dueAt, value.sequence, DueKind.keyRate, key.name);
      case 'attempt':
      case 'lease':
      case 'settlements':
        return;
      default:
        return kind satisfies never;
    }
  }

  takeHold(name: string, job: TrackedJob): void {
    if (!this.#matchesMessage(name, job))
      this.#problem ??= `has a hold on the key "${name}" that contradicts its job`;
  }

  /** Whether the timer entries seem wrong, and freed dedup IDs could be the reason. */
  get mayHaveFreedIds(): boolean {
    return this.record.jobs !== undefined && this.#relations.get('due times')?.isMatched === false;
  }

  /** Takes back a timer entry that `take` has counted, if its dedup ID was freed. */
  discountIfFreed({ item: { at, sequence, kind }, note }: DueRow): void {
    if (kind === DueKind.dedup && at > this.#now && this.#isFreed(note, sequence))
      this.#of('due times').addFound([at, sequence, kind, note], -1);
  }

  /** Returns the first problem, if any. Call this after the last record. */
  finish(): string | undefined {
    this.#states?.finish();
    this.#endKey();
    const { queues } = this.record.ready;
    const byPriority = (what: string, count: `${'returned' | 'middle' | 'fresh'}Count`) =>
      this.#findWrongCount(
        queues.map((queue) => [`${what} of priority ${queue.priority}`, queue[count]]),
      );
    return (
      this.#findWrongCount(Object.entries(countsOf(this.record))) ??
      byPriority('returned messages', 'returnedCount') ??
      byPriority('ranges', 'middleCount') ??
      this.#problem ??
      this.#states?.problem ??
      byPriority('fresh messages', 'freshCount') ??
      this.#findMismatch() ??
      findTopicProblem(this.record)
    );
  }

  #findWrongCount(counts: readonly [what: string, count: number][]): string | undefined {
    for (const [what, count] of counts) {
      const found = this.#counts.get(what) ?? 0;
      if (found !== count) return `should have ${count} ${what} but has ${found}`;
    }
    return undefined;
  }

  #findMismatch(): string | undefined {
    for (const [what, { expected, found, isMatched }] of this.#relations) {
      if (expected !== found) return `should have ${expected} ${what} but has ${found}`;
      if (!isMatched) return `has the wrong ${what}`;
    }
    return undefined;
  }

  #takeMessage(message: Message): void {
    const { sequence, key, priority, body, expiresAt } = message;
    const state = (this.#states ??= new MessageStates(this.#reader, this.record)).take(message);
    if (expiresAt !== undefined && state !== 'leased')
      this.#expectDue(expiresAt, sequence, DueKind.expiry);
    this.#countMessage('bytes', message);
    const blocks = state === 'leased' || state === 'nacked';
    if (!blocks && state !== 'delayed') this.#count('ready bytes', body.length);
    if (state === 'fresh') this.#count(`fresh messages of priority ${priority}`);
    if (key === undefined) return;
    if (blocks) this.#of('blocked keys').addExpected([key]);
    if (state !== 'keyed') return;
    this.#of('ready messages with keys').addExpected([sequence, priority, body.length]);
    this.#of('ready messages by key').addExpected([key]);
  }

  #countMessage(bytes: Counted, message: Message): void {
    const [{ sequence, body }, dedupId] = [message, reservedIdOf(message)];
    this.#count(bytes, body.length);
    if (dedupId !== undefined) this.#of('dedup IDs').addExpected([sequence, dedupId]);
  }

  #takeCompleted(page: number, messages: readonly CompletedMessage[]): void {
    const { firstPage, oldestAt } = this.record.jobs ?? {};
    const isOldest = page === firstPage && messages[0]?.completion.at === oldestAt;
    if (!isOldest && !this.#counts.has('completed messages'))
      this.#problem ??= 'has the wrong oldest completed message';
    for (const { message, completion } of messages) {
      this.#count('completed messages');
      this.#count(
        'bytes of completed messages',
        message.body.length + (completion.result?.length ?? 0),
      );
      this.#of('indexed completed messages').addExpected([message.sequence, page]);
    }
  }

  #takeIndexBlock(block: number, pages: readonly number[]): void {
    for (const [at, page] of pages.entries()) {
      const sequence = block * BLOCK_SEQUENCES + at;
      if (page > 0) this.#of('indexed completed messages').addFound([sequence, page]);
    }
  }

  #takeDedup(id: string, { sequence, until, hasMessage }: DedupRecord): void {
    if (hasMessage === true) this.#of('dedup IDs').addFound([sequence, id]);
    if (until > this.#now) this.#expectDue(until, sequence, DueKind.dedup, id);
  }

  #expectDue(at: number, sequence: number, kind: DueKind, note = ''): void {
    this.#of('due times').addExpected([at, sequence, kind, note]);
  }

  #takeDue({ item: { at, sequence, kind }, note }: DueRow): void {
    // If a dedup ID is reused, the timer entry from its earlier use may remain until the next `advance`.
    if (kind === DueKind.dedup && at <= this.#now) return;
    this.#of('due times').addFound([at, sequence, kind, note]);
  }

  /** Returns whether the dedup ID of a message was freed or passed to a successor, which leaves the ID's timer entry behind. */
  #isFreed(id: string, sequence: number): boolean {
    return findOwnRecord(this.#reader, this.record.slot, id, sequence) === undefined;
  }

  #takeKey(name: string, record: KeyRow): void {
    const { count, bytes, holders, blocked, turn, priority } = record;
    this.#of('ready messages by key').addFound([name], count);
    if (count > 0) this.#takeEnds(name, record);
    if (turn > 0) this.#of('turns of waiting keys').addExpected([priority, turn, name]);
    if (holders > 0) this.#of('blocked keys').addFound([name], holders);
    if (!blocked) return;
    this.#count('messages behind blocked keys', count);
    this.#count('bytes behind blocked keys', bytes);
  }

  #matchesMessage(name: string, { sequence, isReady, isCounted }: TrackedJob): boolean {
    const { slot } = this.record;
    const find = (key: Buffer) => {
      const value = this.#reader.get(key);
      return value && { key, value };
    };
    const findRow = (kind: RowKind) =>
      find(Buffer.from(slotPrefix(kind, slot) + u64Text(sequence), 'latin1'));
    const message = find(messageKey(slot, sequence));
    if (message === undefined || readRecord(message, 'message').value.key !== name) return false;
    const delayed = findRow(RowKind.delayed);
    if (delayed !== undefined)
      return !isReady && isCounted === readRecord(delayed, 'delayed').value.blocks;
    // The lease of a message with a key always has its own row.
    return isReady !== isCounted && isCounted === (findRow(RowKind.lease) !== undefined);
  }

  /** Checks the messages in a packed `key` row, and expects the key's other messages in `keyed` rows. */
  #takeEnds(name: string, key: KeyRow): void {
    const { keyNumber, ends } = key;
    const { entries, headCount } = ends;
    const count = key.count - entries.length;
    const bytes = entries.reduce((left, entry) => left - entry.bytes, key.bytes);
    this.#count('ready messages with keys', entries.length);
    for (const entry of entries) this.#findKeyed(entry);
    const [head, lastOfHead, tail] = [entries[0], entries[headCount - 1], entries[headCount]];
    const claimed = { number: key.first, priority: key.priority };
    const stored = lastOfHead && count > 0 ? this.#storedFrom(keyNumber, 0) : claimed;
    const first = headCount > 0 || count === 0 ? head : stored;
    const isSorted =
      count === 0
        ? bytes === 0
        : (stored?.number ?? 0) > (lastOfHead?.number ?? 0) &&
          (tail === undefined || this.#storedFrom(keyNumber, tail.number) === undefined);
    if (!isSorted || first?.number !== key.first || first.priority !== key.priority)
      this.#problem ??= `has an inconsistent queue for the key "${name}"`;
    if (count === 0 || stored === undefined) return;
    const list = { keyNumber, count, bytes, first: stored.number, priority: stored.priority };
    this.#of('per-key message lists').addExpected(toItem(list));
  }

  /** Returns the first message of the first `keyed` row of a key that ends at or after `sequence`. */
  #storedFrom(keyNumber: number, sequence: number): KeyedEntry | undefined {
    const prefix = slotPrefix(RowKind.keyed, this.record.slot) + u64Text(keyNumber);
    const from = Buffer.from(prefix + u64Text(sequence), 'latin1');
    const to = Buffer.from(endOf(prefix), 'latin1');
    const [entry] = this.#reader.range(from, to, { entries: 1, bytes: 0 });
    return entry && readRecord(entry, 'keyed').value[0];
  }

  #findKeyed({ number, priority, bytes }: KeyedEntry): void {
    this.#of('ready messages with keys').addFound([number, priority, bytes]);
  }

  #takeKeyed(keyNumber: number, rank: number, page: readonly KeyedEntry[]): void {
    if (this.#key?.keyNumber !== keyNumber) this.#endKey();
    for (const entry of page) {
      const { number, priority, bytes } = entry;
      this.#findKeyed(entry);
      this.#key ??= { keyNumber, first: number, priority, count: 0, bytes: 0, last: -1, rank };
      if (rank === this.#key.rank && number <= this.#key.last)
        this.#problem ??= 'has overlapping pages of keyed messages';
      this.#key.rank = rank;
      this.#key.last = number;
      this.#key.count += 1;
      this.#key.bytes += bytes;
    }
  }

  #takeTurns(priority: number, page: readonly TurnEntry[]): void {
    for (const { number, key } of page) {
      const last = this.#lastTurn;
      if (priority === last?.priority && number <= last.number)
        this.#problem ??= 'has overlapping pages of turns';
      this.#lastTurn = { priority, number };
      this.#of('turns of waiting keys').addFound([priority, number, key]);
    }
  }

  #endKey(): void {
    if (this.#key !== undefined) this.#of('per-key message lists').addFound(toItem(this.#key));
    this.#key = undefined;
  }

  #count(what: Counted | `${string} of priority ${number}`, count = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + count);
  }

  #of(relation: Relation): MatchedSet {
    let set = this.#relations.get(relation);
    if (set === undefined) this.#relations.set(relation, (set = new MatchedSet()));
    return set;
  }
}

/** Returns how many leases, messages or turns a record stands for. */
function itemsIn({ kind, value }: ContentRecord): number {
  if (kind === 'keyed' || kind === 'turn') return value.length;
  return kind === 'lease' ? value.count : 1;
}

const toItem = ({
  keyNumber,
  count,
  bytes,
  first,
  priority,
}: Omit<WalkedKey, 'last' | 'rank'>): Item => [keyNumber, count, bytes, first, priority];
