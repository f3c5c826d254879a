import type { LoggedCommands } from '@rrmq/raft';
import { BlockPositions } from './block-positions.ts';
import { messageKey } from './keys.ts';
import { MessageBlock, blockOf } from './message-block.ts';
import { PAGED_BYTES_MAX, encodePage, messageLocationOf, pageKeyOf } from './message-page.ts';
import { sealAlone } from './message-record.ts';
import { MessageRun } from './message-run.ts';
import { nameOf } from './page-cache.ts';
import {
  type PageRemainder,
  checksumIn,
  readPage,
  readRemainder,
  remainderChange,
} from './page-remainder.ts';
import { Records } from './records.ts';
import type { Arena } from './sealing.ts';
import type { Change, RowChange, StoreEntry, StoreReader } from './store-map.ts';
import type { AnyChange } from './store.ts';

interface PagesOrigin {
  /** The store as it is before the changes. */
  readonly store: StoreReader;
  /** Where bodies may stay; `undefined`: they all come into the store. */
  readonly log: LoggedCommands | undefined;
  /** Holds what is made of the changes. */
  readonly arena: Arena;
}

/** What happens to the pages of a store when these changes happen to its messages. */
export class PagedChanges {
  /** By place: the first message that came now, and whose body stays in the log. */
  readonly logged = new Map<number, MessageRun>();
  readonly #origin: PagesOrigin;
  readonly #all: Change[] = [];
  readonly #blocks = new Map<string, BlockChange>();
  /** Messages come mostly in their order. */
  #newest: BlockChange | undefined;

  constructor(origin: PagesOrigin) {
    this.#origin = origin;
  }

  add(change: AnyChange): void {
    if ('key' in change) return this.#addEntry(change);
    const { place } = change;
    switch (change.kind) {
      case 'put': {
        const { run } = change;
        const isLogged = this.#blockOf(place, blockOf(run.sequence)).put(run, this.#all);
        if (isLogged && !this.logged.has(place)) this.logged.set(place, run);
        return;
      }
      case 'move': {
        const { from, through } = change;
        return this.#blockOf(place, blockOf(from)).move(from, through, this.#all);
      }
      case 'remove':
        return this.#blockOf(place, change.start).remove(change.positions, this.#all);
      default:
        return change satisfies never;
    }
  }

  /** Names of the pages that these changes may affect: see `nameOf`. */
  get names(): readonly string[] {
    return [...this.#blocks.keys()];
  }

  /** Adds a change of a single entry. If that is a message, it may lie on a page, or alone. */
  #addEntry(change: Change): void {
    const lies = messageLocationOf(change.key);
    const isPaged =
      lies !== undefined &&
      this.#blockOf(lies.place, lies.start).take(lies.start + lies.at, change.value);
    if (!isPaged) this.#all.push(change);
  }

  /** The changes of pages and entries that all of it comes to. Called once, last. */
  finish(): { readonly entries: Change[]; readonly remainders: readonly RowChange[] } {
    const remainders: RowChange[] = [];
    for (const block of this.#blocks.values()) block.finish(this.#all, remainders);
    return { entries: this.#all, remainders };
  }

  #blockOf(place: number, start: number): BlockChange {
    if (this.#newest?.place === place && this.#newest.start === start) return this.#newest;
    const name = nameOf({ place, start });
    const block = this.#blocks.get(name) ?? new BlockChange(this.#origin, place, start);
    this.#blocks.set(name, block);
    this.#newest = block;
    return block;
  }
}

/** Collects what happens to the messages of one block. */
class BlockChange {
  readonly place: number;
  readonly start: number;
  readonly #origin: PagesOrigin;
  /** The page as the store has it; `undefined`: there is none. */
  readonly #stored: StoreEntry | undefined;
  /** What lies on the page, once that matters. */
  #page: MessageBlock | undefined;
  #isChanged = false;
  /** What is left of the page if it is not written again. */
  #remainder: PageRemainder | undefined;

  constructor(origin: PagesOrigin, place: number, start: number) {
    this.#origin = origin;
    this.place = place;
    this.start = start;
    const key = pageKeyOf(this);
    const value = origin.store.get(key);
    this.#stored = value && { key, value };
  }

  /**
   * Takes messages in; `others` gets the changes for those that are to lie alone. Returns whether their bodies stay in the
   * log.
   */
  put(run: MessageRun, others: Change[]): boolean {
    const { records } = run;
    const stays = records.entry > 0 && this.#origin.log !== undefined && isSmall(run);
    if (stays || !records.isLogged) this.#put(run);
    else this.#putWhole(run, others);
    return stays;
  }

  /** Takes in the bodies of messages that are on the page already, as far as these bodies lie in the log. */
  move(from: number, through: number, others: Change[]): void {
    const meant = this.#read().runs.filter((run) => run.last >= from && run.sequence <= through);
    for (const run of meant) {
      if (!run.records.isLogged) continue;
      const part = run.within(from, through);
      this.#read().delete(part.sequence, part.last);
      this.#putWhole(part, others);
    }
  }

  /** Takes messages in with their bodies. */
  #putWhole({ sequence, records, first, count }: MessageRun, others: Change[]): void {
    this.#isChanged = true;
    const sizes = Array.from({ length: count }, (_, at) => records.valueBytesOf(first + at));
    if (sizes.every((size) => size <= PAGED_BYTES_MAX)) {
      this.#put(new MessageRun(sequence, records.whole(first, count)));
      return;
    }
    for (const [at, size] of sizes.entries()) {
      const value = records.valueOf(first + at);
      if (size <= PAGED_BYTES_MAX) this.#put(new MessageRun(sequence + at, Records.of(value)));
      else others.push(sealAlone(this.place, sequence + at, value));
    }
  }

  /**
   * Puts a message on the page, or takes it off when `value` is `undefined`. False: the message lies alone, not on the
   * page.
   */
  take(sequence: number, value: Buffer | undefined): boolean {
    if (value !== undefined) {
      const isPaged = value.length <= PAGED_BYTES_MAX;
      if (isPaged) this.#put(new MessageRun(sequence, Records.of(value)));
      return isPaged;
    }
    if (this.#read().find(sequence) === undefined) return false;
    this.#read().delete(sequence, sequence);
    this.#isChanged = true;
    return true;
  }

  /** Takes messages out; `others` gets the changes for those that lie alone. */
  remove(positions: BlockPositions, others: Change[]): void {
    const { left, written, checksum } = this.#there();
    const stay = left.without(positions);
    for (const at of positions) {
      const sequence = this.start + at;
      if (left.has(at)) this.#page?.delete(sequence, sequence);
      else others.push({ key: messageKey(this.place, sequence), value: undefined });
    }
    if (stay.count === 0) this.#page = new MessageBlock();
    this.#remainder = { left: stay, written, checksum };
    this.#isChanged ||= 2 * stay.count <= written;
  }

  finish(changes: Change[], remainders: RowChange[]): void {
    if (!this.#isChanged) {
      if (this.#remainder !== undefined) remainders.push(remainderChange(this, this.#remainder));
      return;
    }
    const { runs, isEmpty } = this.#read();
    const key = pageKeyOf(this);
    if (!isEmpty) changes.push(encodePage({ key, start: this.start, runs }, this.#origin.arena));
    else if (this.#stored !== undefined) changes.push({ key, value: undefined });
    if (this.#storedRemainder() !== undefined) remainders.push(remainderChange(this, undefined));
  }

  /** Which messages are on the page. */
  #there(): PageRemainder {
    const known = this.#isChanged ? undefined : (this.#remainder ?? this.#storedRemainder());
    if (known !== undefined) return known;
    const left = new BlockPositions();
    for (const { sequence, count } of this.#read().runs) left.addAll(sequence - this.start, count);
    return { left, written: left.count, checksum: this.#stored ? checksumIn(this.#stored) : 0 };
  }

  #storedRemainder(): PageRemainder | undefined {
    return this.#stored && readRemainder(this.#origin.store, this.#stored);
  }

  #put(run: MessageRun): void {
    this.#read().put(run);
    this.#isChanged = true;
  }

  #read(): MessageBlock {
    if (this.#page !== undefined) return this.#page;
    const remainder = this.#remainder ?? this.#storedRemainder();
    const runs = this.#stored && readPage(this.#stored, remainder, this.#origin.log);
    this.#page = new MessageBlock(runs);
    return this.#page;
  }
}

/** Whether each of these messages may lie on a page. */
function isSmall({ records, first, count }: MessageRun): boolean {
  for (let place = first; place < first + count; place += 1) {
    if (records.bytesOf(place, 1) > PAGED_BYTES_MAX) return false;
  }
  return true;
}
