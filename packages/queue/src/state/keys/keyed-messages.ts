import { HELD_JOBS_MAX, KEY_BYTES_MAX, PRIORITY_MAX } from '../../limits.ts';
import { type DeliveryHistory, NEVER_DELIVERED } from '../../message/delivery-history.ts';
import type { MessageMeta } from '../../message/message.ts';
import type { GroupBounds } from '../../observations/group-bounds.ts';
import type { WriteOnly } from '../../observations/write-only.ts';
import { ensure } from '../../store/store-map.ts';
import { ROW_BYTES } from '../persistence/rows.ts';
import { KeyHolds, awaitsHold, findNext } from './key-holds.ts';
import { type KeyRecord, type KeyedEntry, newKeyRecord } from './key-rows.ts';
import { type KeyCache, type KeyQueue, KeyTable } from './key-table.ts';
import { PriorityLists } from './priority-lists.ts';

/** The key counters that are stored in the topic record. */
export type KeysRecord = Readonly<KeyCounts>;

interface KeyCounts {
  /** How many values of `KeyRecord.keyNumber` have been allocated so far. */
  keyNumbers: number;
  /** Number of unblocked keys that have a ready message. */
  waiting: number;
  /** Number of ready messages with a key, including those whose key is blocked. */
  count: number;
  blockedCount: number;
  blockedBytes: number;
}

export const NO_KEYS: KeysRecord = {
  keyNumbers: 0,
  waiting: 0,
  count: 0,
  blockedCount: 0,
  blockedBytes: 0,
};

export interface KeysOrigin {
  readonly slot: number;
  readonly keyCache: KeyCache;
  /** Returns whether a key is blocked. `holders` is the number of messages that count toward the key's concurrency. */
  readonly blocks: (key: string, holders: number) => boolean;
  readonly isAtRate: (key: string) => boolean;
  /** Returns whether the rate limit of its key ignores the next delivery of a message. */
  readonly isFree: (sequence: number) => boolean;
  /** Returns whether the topic has `keys.byPriority`, which changes only while no key has a ready message. */
  readonly isByPriority: () => boolean;
}

/** Returns how many holders count against a key's first ready message. The later messages of a batch do not. */
const countBlockers = ({ holders, batch, count, first }: KeyRecord): number =>
  batch === undefined || count === 0 ? holders : batch.filter((each) => each <= first).length;

/**
 * A topic's ready messages that have keys. Each key has a queue of its messages. Keys are served round-robin, and each
 * priority has its own rotation, called a *ring*. A key joins the ring when the key is unblocked and has a ready
 * message. The key's position in the ring is called its *turn*.
 */
export class KeyedMessages {
  readonly #table: KeyTable;
  readonly #cache: KeyCache;
  readonly #nextTurn: () => number;
  readonly #blocks: KeysOrigin['blocks'];
  readonly #isAtRate: KeysOrigin['isAtRate'];
  readonly #isFree: KeysOrigin['isFree'];
  readonly #isByPriority: () => boolean;
  readonly #counts: KeyCounts;
  readonly #bounds: WriteOnly<GroupBounds>;

  /** Creates the index from its stored counters. `nextTurn` allocates the next position in the round-robin order. */
  constructor(
    origin: KeysOrigin,
    record: KeysRecord,
    nextTurn: () => number,
    bounds: WriteOnly<GroupBounds>,
  ) {
    const { slot, keyCache, blocks, isByPriority } = origin;
    this.#table = new KeyTable(keyCache, slot, record.waiting > 0, isByPriority);
    this.#isByPriority = isByPriority;
    this.#cache = keyCache;
    this.#blocks = blocks;
    this.#isAtRate = origin.isAtRate;
    this.#isFree = origin.isFree;
    this.#nextTurn = nextTurn;
    this.#counts = { ...record };
    this.#bounds = bounds;
  }

  get counts(): KeysRecord {
    return this.#counts;
  }

  /**
   * Returns the round-robin position of the next key at this priority, or `undefined` if no key has a deliverable
   * message.
   */
  firstTurn(priority: number): number | undefined {
    return this.#counts.waiting === 0 ? undefined : this.#table.ring(priority).first()?.number;
  }

  /** Returns the key whose turn is next at this priority, the key's first message, and the sequence of its next one. */
  first(priority: number): {
    readonly key: string;
    readonly entry: KeyedEntry;
    readonly next: number;
  } {
    const turn = this.#table.ring(priority).first();
    const key = turn && this.#existing(turn.key);
    const entry = key?.messages.first();
    ensure(key !== undefined && entry !== undefined, 'a key has a turn but no ready message');
    this.#countHistory(key, entry);
    return { key: key.name, entry, next: findNext(key) };
  }

  /** Returns the first message of a key, which must be about to be served. */
  firstOf(name: string): KeyedEntry | undefined {
    if ((this.#table.find(name)?.count ?? 0) === 0) return undefined;
    const key = this.#existing(name);
    const entry = key.messages.first();
    if (entry !== undefined) this.#countHistory(key, entry);
    return entry;
  }

  /** Lists the keys that have a turn, in the order in which they are served. Changes nothing. */
  *listWaiting(): Generator<Readonly<KeyQueue>> {
    let left = this.#counts.waiting;
    for (let priority = PRIORITY_MAX; priority >= 0 && left > 0; priority -= 1)
      for (const turn of this.#table.listTurns(priority)) {
        const key = this.#table.find(turn.key);
        ensure(key !== undefined, 'a key has a turn but no record');
        left -= 1;
        yield key;
      }
  }

  find(name: string): Readonly<KeyRecord> | undefined {
    return this.#table.find(name);
  }

  /** Returns the number of a key's ready messages. */
  countOf(name: string): number {
    // A reader can ask for any text, but the store cannot look up a very long one.
    return Buffer.byteLength(name) > KEY_BYTES_MAX ? 0 : (this.#table.find(name)?.count ?? 0);
  }

  /** Works like `PagedList.search` for the sequences of a key's ready messages. */
  search(name: string): (after: number) => number {
    const key = this.countOf(name) === 0 ? undefined : this.#table.find(name);
    return key?.messages.search() ?? (() => Infinity);
  }

  historyOf(
    name: string,
    { sequence, priority }: Pick<MessageMeta, 'sequence' | 'priority'>,
  ): DeliveryHistory {
    const entry = this.#table.find(name)?.messages.findUnpacked(sequence, priority);
    return entry?.history ?? NEVER_DELIVERED;
  }

  /** Records that the topic has no live messages, and therefore no keys. */
  noteNoKeys(): void {
    this.#table.noteNoKeys();
  }

  /** Adds a newly published message. `cost` is the `attributeCostOf` its attributes. */
  append(name: string, meta: MessageMeta, cost: number): void {
    const { sequence: number, priority, bytes, expiresAt, dedupId } = meta;
    const key = this.#open(name);
    const attributeCost = expiresAt === undefined ? cost : undefined;
    const hasDedupId = dedupId !== undefined;
    const message = {
      number,
      priority,
      bytes,
      history: NEVER_DELIVERED,
      attributeCost,
      hasDedupId,
    };
    key.messages.append(message);
    this.#added(key, message);
  }

  /** Makes a leased or delayed message ready. */
  putBack(name: string, meta: MessageMeta, history: DeliveryHistory): void {
    const key = this.#open(name);
    const { sequence: number, priority, bytes } = meta;
    const message = {
      number,
      priority,
      bytes,
      history,
      attributeCost: undefined,
      hasDedupId: false,
    };
    key.messages.insert(message);
    this.#added(key, message);
  }

  /** Removes a ready message. */
  remove(name: string, message: MessageMeta): void {
    const key = this.#existing(name);
    this.#removeFrom(key, message);
    if (this.#dependsOnNext(key)) this.#updateBlocked(key);
    this.#settle(key);
  }

  /**
   * Removes a message for delivery. The message's key either moves to the end of the round-robin order or becomes
   * blocked.
   */
  serve(name: string, message: MessageMeta, blocks: boolean): void {
    const key = this.#existing(name);
    this.#leaveRing(key);
    this.#removeFrom(key, message);
    if (blocks) key.holders += 1;
    key.holds?.update(message.sequence, { isCounted: blocks });
    if (blocks && key.batch) key.batch = [...key.batch, message.sequence];
    this.#updateBlocked(key);
    this.#settle(key);
  }

  /** Starts to track the holders of a key, if the message with this sequence is the only one and the key keeps publish order. */
  beginBatch(name: string, sequence: number): void {
    const key = this.#existing(name);
    if (key.holders === 1 && !this.#isByPriority()) key.batch = [sequence];
  }

  unblock(name: string, sequence: number): void {
    const key = this.#existing(name);
    ensure(key.holders > 0, 'a key that is unblocked has no holder');
    key.holders -= 1;
    key.holds?.update(sequence, { isCounted: false });
    key.batch = key.holders === 0 ? undefined : key.batch?.filter((each) => each !== sequence);
    this.#updateBlocked(key);
    this.#settle(key);
  }

  /** Tracks the topic's newest message, before it gets its first state. Returns false if the key tracks too many. */
  track(name: string, sequence: number, ancestors: readonly number[]): boolean {
    const key = this.#table.edit(name) ?? this.#newKey(name);
    const holds = (key.holds ??= new KeyHolds());
    if (holds.size >= HELD_JOBS_MAX) return false;
    holds.set(sequence, {
      sequence,
      ancestors,
      holdsAs: undefined,
      isReady: false,
      isCounted: false,
    });
    return true;
  }

  untrack(name: string, sequence: number): void {
    if (this.#table.find(name)?.holds?.find(sequence) === undefined) return;
    const key = this.#existing(name);
    key.holds?.set(sequence, undefined);
    this.#leaveRing(key);
    this.#finishHoldChange(key);
  }

  /** Lets a leased job hold its key, unless the key tracks too many other jobs. */
  startHold(name: string, sequence: number, flow: number, places: number): void {
    const key = this.#existing(name);
    const holds = (key.holds ??= new KeyHolds());
    const known = holds.find(sequence);
    if (known === undefined && holds.size >= HELD_JOBS_MAX) return;
    const { ancestors = [] } = known ?? {};
    holds.set(sequence, { sequence, ancestors, holdsAs: flow, isReady: false, isCounted: true });
    holds.places = places;
    this.#finishHoldChange(key);
  }

  /** Ends the holds of the jobs that own these flows. */
  endHolds(name: string, flows: readonly number[]): void {
    const { holds } = this.#table.find(name) ?? {};
    if (holds === undefined || !flows.some((flow) => holds.isHeldBy(flow))) return;
    const ended = holds.jobs.filter(
      ({ holdsAs }) => holdsAs !== undefined && flows.includes(holdsAs),
    );
    const key = this.#existing(name);
    for (const job of ended) {
      const kept = job.ancestors.length > 0 ? { ...job, holdsAs: undefined } : undefined;
      key.holds?.set(job.sequence, kept);
    }
    this.#finishHoldChange(key);
  }

  /** Blocks or unblocks a key after its limits, its rate usage or its pause have changed. */
  review(name: string): void {
    const known = this.#table.find(name);
    if (known === undefined || known.blocked === this.#isBlocked(known)) return;
    const key = this.#existing(name);
    this.#updateBlocked(key);
    this.#settle(key);
  }

  /** Sets the record of a key during a restore, which writes the rows of the key's messages and turn itself. */
  restore(name: string, record: KeyRecord): void {
    const known = this.#table.edit(name);
    if (known !== undefined) this.#table.delete(known);
    this.#table.add(name, record);
  }

  #added(key: KeyQueue, message: KeyedEntry): void {
    // Without `packedKeys`, the flush writes a row for each message.
    if (!this.#cache.mayPack()) this.#cache.dirtyBytes += ROW_BYTES;
    if (key.count === 0 || this.#precedesFirst(key, message)) this.#setFirst(key, message);
    else this.#countHistory(key, message);
    this.#count(key, 1, message.bytes);
    key.holds?.update(message.number, { isReady: true });
    if (this.#dependsOnNext(key)) this.#updateBlocked(key);
    this.#settle(key);
  }

  #precedesFirst(key: KeyQueue, { number, priority }: KeyedEntry): boolean {
    if (priority !== key.priority && this.#isByPriority()) return priority > key.priority;
    return number < key.first;
  }

  #removeFrom(key: KeyQueue, { sequence, priority, bytes }: MessageMeta): void {
    key.messages.remove(sequence, priority);
    this.#count(key, -1, -bytes);
    key.holds?.update(sequence, { isReady: false });
    if (sequence !== key.first) return;
    const next = key.messages.first();
    if (next !== undefined) return this.#setFirst(key, next);
    ensure(key.count === 0, "a key's count does not match its rows");
    this.#leaveRing(key);
    key.first = 0;
    return undefined;
  }

  /** Sets the key's first message. If the priority changes, the key moves to that priority's ring at the same position. */
  #setFirst(key: KeyQueue, message: KeyedEntry): void {
    const { turn, name } = key;
    const { number, priority } = message;
    if (turn > 0 && priority !== key.priority) {
      this.#table.ring(key.priority).remove(turn);
      this.#table.ring(priority).insert({ number: turn, key: name });
    }
    key.first = number;
    key.priority = priority;
    this.#countHistory(key, message);
  }

  /** Counts a history toward the next flush, which moves the history from memory into a row. */
  #countHistory(key: KeyQueue, { history }: KeyedEntry): void {
    if (history === NEVER_DELIVERED) return;
    this.#table.noteHistory(key);
    this.#cache.dirtyBytes += ROW_BYTES;
    for (const { reason } of history.events) this.#cache.dirtyBytes += reason.length;
  }

  #finishHoldChange(key: KeyQueue): void {
    if (key.holds?.size === 0) key.holds = undefined;
    this.#updateBlocked(key);
    this.#settle(key);
  }

  #isBlocked(key: KeyQueue): boolean {
    const blockers = this.#isByPriority() ? key.holders : countBlockers(key);
    if (this.#blocks(key.name, blockers) || awaitsHold(key)) return true;
    return this.#isAtRate(key.name) && (key.count === 0 || !this.#isFree(findNext(key)));
  }

  /** Returns whether a change of a key's ready messages can block or unblock the key. */
  #dependsOnNext({ name, batch, holds }: KeyQueue): boolean {
    return (batch ?? holds) !== undefined || this.#isAtRate(name);
  }

  #updateBlocked(key: KeyQueue): void {
    const blocked = this.#isBlocked(key);
    if (blocked === key.blocked) return;
    if (blocked) this.#leaveRing(key);
    const sign = blocked ? 1 : -1;
    key.blocked = blocked;
    this.#counts.blockedCount += sign * key.count;
    this.#counts.blockedBytes += sign * key.bytes;
  }

  /** Finishes a change. Gives the key a turn if it has become deliverable, and deletes the key if it is unused. */
  #settle(key: KeyQueue): void {
    const { turn, blocked, count, holders } = key;
    if (turn === 0 && !blocked && count > 0) {
      key.turn = this.#nextTurn();
      this.#table.ring(key.priority).append({ number: key.turn, key: key.name });
      this.#counts.waiting += 1;
    }
    if (key.turn > 0) this.#bounds.note(count, key.first);
    if (count === 0 && holders === 0 && key.holds === undefined) this.#table.delete(key);
  }

  #leaveRing(key: KeyQueue): void {
    if (key.turn === 0) return;
    this.#table.ring(key.priority).remove(key.turn);
    this.#counts.waiting -= 1;
    key.turn = 0;
  }

  #count(key: KeyQueue, messages: number, bytes: number): void {
    key.count += messages;
    key.bytes += bytes;
    this.#counts.count += messages;
    if (!key.blocked) return;
    this.#counts.blockedCount += messages;
    this.#counts.blockedBytes += bytes;
  }

  /** Returns a key that is about to get a ready message. */
  #open(name: string): KeyQueue {
    const key = this.#table.edit(name) ?? this.#newKey(name);
    // A key with leased messages can have stayed in memory since before a change of `keys.byPriority`.
    const isCurrent = key.messages instanceof PriorityLists === this.#isByPriority();
    // A restore cannot verify the number of a key that has only tracked jobs, so that number is never used for rows.
    const keepsNumber = key.holds === undefined || key.count + key.holders > 0;
    if (isCurrent && keepsNumber) return key;
    this.#table.delete(key);
    if (keepsNumber) return this.#table.add(name, key);
    this.#counts.keyNumbers += 1;
    return this.#table.add(name, { ...key, keyNumber: this.#counts.keyNumbers });
  }

  #newKey(name: string): KeyQueue {
    this.#counts.keyNumbers += 1;
    const key = this.#table.add(name, newKeyRecord(this.#counts.keyNumbers));
    this.#updateBlocked(key);
    return key;
  }

  #existing(name: string): KeyQueue {
    const key = this.#table.edit(name);
    ensure(key !== undefined, 'the record of a key with ready or leased messages is missing');
    return key;
  }
}
