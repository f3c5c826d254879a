import type { LoggedCommands } from '@rrmq/raft';
import { messageKey } from './keys.ts';
import { BlockPositions, MessageBlock, blockOf } from './message-block.ts';
import {
  PAGED_BYTES_MAX,
  Page,
  type PageRemainder,
  blockName,
  encodePage,
  messageLocationOf,
  pageKeyOf,
  remainderChange,
} from './message-page.ts';
import { MessageRun, sealAlone } from './message-run.ts';
import type { Arena } from './sealing.ts';
import type { Change, RowChange, StoreReader } from './store-map.ts';
import type { AnyChange } from './store.ts';

interface PagesOrigin {
  /** The store as it is before the changes. */
  readonly store: StoreReader;
  /** Where bodies may stay; `undefined`: they all come into the store. */
  readonly log: LoggedCommands | undefined;
  /** Holds what is made of the changes. */
  readonly arena: Arena;
}

/** Turns changes of messages into changes of pages. */
export class PagedChanges {
  /** By slot: the first message that came now, and whose body stays in the log. */
  readonly logged = new Map<number, MessageRun>();
  readonly #origin: PagesOrigin;
  readonly #all: Change[] = [];
  readonly #blocks = new Map<string, BlockChange>();
  /** Messages usually come in their order. */
  #newest: BlockChange | undefined;

  constructor(origin: PagesOrigin) {
    this.#origin = origin;
  }

  add(change: AnyChange): void {
    if ('key' in change) return this.#addEntry(change);
    const { place: slot } = change;
    switch (change.kind) {
      case 'put': {
        const { run } = change;
        const isLogged = this.#blockOf(slot, blockOf(run.sequence)).put(run);
        if (isLogged && !this.logged.has(slot)) this.logged.set(slot, run);
        return;
      }
      case 'replace':
        return this.#blockOf(slot, blockOf(change.run.sequence)).replace(change.run);
      case 'move':
        return this.#blockOf(slot, blockOf(change.from)).move(change.from, change.through);
      case 'remove':
        return this.#blockOf(slot, change.start).remove(change.positions);
      default:
        return change satisfies never;
    }
  }

  /** Names of the pages that these changes may affect: see `blockName`. */
  get names(): readonly string[] {
    return [...this.#blocks.keys()];
  }

  /** Adds a change of a single entry. If that is a message, it may lie on a page, or alone. */
  #addEntry(change: Change): void {
    const lies = messageLocationOf(change.key);
    const isPaged =
      lies !== undefined &&
      this.#blockOf(lies.slot, lies.start).take(lies.start + lies.at, change.value);
    if (!isPaged) this.#all.push(change);
  }

  /** The changes of pages and entries that result from everything added. Called once, last. */
  finish(): { readonly entries: Change[]; readonly remainders: readonly RowChange[] } {
    const remainders: RowChange[] = [];
    for (const block of this.#blocks.values()) block.finish(remainders);
    return { entries: this.#all, remainders };
  }

  #blockOf(slot: number, start: number): BlockChange {
    if (this.#newest?.slot === slot && this.#newest.start === start) return this.#newest;
    const name = blockName({ slot, start });
    const block = this.#blocks.get(name) ?? new BlockChange(this.#origin, slot, start, this.#all);
    this.#blocks.set(name, block);
    this.#newest = block;
    return block;
  }
}

/** Collects what happens to the messages of one block. */
class BlockChange {
  readonly slot: number;
  readonly start: number;
  readonly #origin: PagesOrigin;
  /** The page as the store has it; `undefined`: there is none. */
  readonly #stored: Page | undefined;
  /** Gets the page, and the changes of messages that lie alone. */
  readonly #entries: Change[];
  /** What lies on the page, once that matters. */
  #page: MessageBlock | undefined;
  #isChanged = false;
  /** What is left of the page if it is not written again. */
  #remainder: PageRemainder | undefined;

  constructor(origin: PagesOrigin, slot: number, start: number, entries: Change[]) {
    this.#origin = origin;
    this.slot = slot;
    this.start = start;
    this.#entries = entries;
    this.#stored = Page.find(origin.store, this);
  }

  /** Adds messages. Returns whether their bodies stay in the log. */
  put(run: MessageRun): boolean {
    const isSmall = run.within(run.sequence).storedBytes <= PAGED_BYTES_MAX;
    const stays = run.entry > 0 && this.#origin.log !== undefined && isSmall;
    if (stays || !run.isLogged) this.#put(run);
    else this.#putWithBodies(run);
    return stays;
  }

  /** The old message may lie on the page and the new one alone, or the other way round. */
  replace(run: MessageRun): void {
    const key = messageKey(this.slot, run.sequence);
    if (!this.take(run.sequence, undefined)) this.#entries.push({ key, value: undefined });
    this.#putWithBodies(run);
  }

  /** Copies the bodies of these messages from the log. */
  move(from: number, through: number): void {
    const isMeant = (run: MessageRun) =>
      run.isLogged && run.last >= from && run.sequence <= through;
    for (const run of this.#read().runs.filter(isMeant)) {
      const part = run.within(from, through);
      this.#read().delete(part.sequence, part.last);
      this.#putWithBodies(part);
    }
  }

  #putWithBodies(run: MessageRun): void {
    this.#isChanged = true;
    const each = run.split();
    if (each.every(({ valueBytes }) => valueBytes <= PAGED_BYTES_MAX)) {
      return this.#put(MessageRun.of(run.sequence, run.value(), run.count));
    }
    for (const one of each) {
      const value = one.value();
      if (!this.take(one.sequence, value))
        this.#entries.push(sealAlone(this.slot, one.sequence, value));
    }
  }

  /**
   * Puts a message on the page, or takes it off when `value` is `undefined`. False: the message lies alone, not on the
   * page.
   */
  take(sequence: number, value: Buffer | undefined): boolean {
    if (value !== undefined) {
      const isPaged = value.length <= PAGED_BYTES_MAX;
      if (isPaged) this.#put(MessageRun.of(sequence, value));
      return isPaged;
    }
    if (this.#read().find(sequence) === undefined) return false;
    this.#read().delete(sequence, sequence);
    this.#isChanged = true;
    return true;
  }

  remove(positions: BlockPositions): void {
    const { left, written, checksum } = this.#there();
    const stay = left.without(positions);
    for (const at of positions) {
      const sequence = this.start + at;
      if (left.has(at)) this.#page?.delete(sequence, sequence);
      else this.#entries.push({ key: messageKey(this.slot, sequence), value: undefined });
    }
    if (stay.count === 0) this.#page = new MessageBlock();
    this.#remainder = { left: stay, written, checksum };
    this.#isChanged ||= 2 * stay.count <= written;
  }

  finish(remainders: RowChange[]): void {
    if (!this.#isChanged) {
      if (this.#remainder !== undefined) remainders.push(remainderChange(this, this.#remainder));
      return;
    }
    const { runs, isEmpty } = this.#read();
    const key = pageKeyOf(this);
    if (!isEmpty) this.#entries.push(encodePage(this, runs, this.#origin.arena));
    else if (this.#stored !== undefined) this.#entries.push({ key, value: undefined });
    if (this.#stored?.remainder !== undefined) remainders.push(remainderChange(this, undefined));
  }

  /** Which messages are on the page. */
  #there(): PageRemainder {
    const known = this.#isChanged ? undefined : (this.#remainder ?? this.#stored?.remainder);
    if (known !== undefined) return known;
    const left = new BlockPositions();
    for (const { sequence, count } of this.#read().runs) left.addAll(sequence - this.start, count);
    return { left, written: left.count, checksum: this.#stored?.checksum ?? 0 };
  }

  #put(run: MessageRun): void {
    this.#read().put(run);
    this.#isChanged = true;
  }

  #read(): MessageBlock {
    this.#page ??= new MessageBlock(this.#stored?.runs(this.#origin.log, this.#remainder?.left));
    return this.#page;
  }
}
