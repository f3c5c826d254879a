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
import { MessageRun, sealRun } from './message-run.ts';
import type { Arena } from './sealing.ts';
import type { Change, RowChange, StoreReader } from './store-map.ts';
import type { AnyChange } from './store.ts';

interface PagesOrigin {
  /** The store before the changes are applied. */
  readonly store: StoreReader;
  /** The log, in which message bodies may stay. If `undefined`, all bodies are copied into the store. */
  readonly log: LoggedCommands | undefined;
  /** Provides the memory for the encoded pages. */
  readonly arena: Arena;
}

interface PageChanges {
  readonly entries: Change[];
  readonly remainders: readonly RowChange[];
}

/** Number of pages to encode between yields to the event loop. This is a few milliseconds of work. */
const PAGES_PER_YIELD = 8;

/** Translates message changes into page changes. */
export class PagedChanges {
  /** For each slot, the first newly added batch whose bodies stay in the log. */
  readonly logged = new Map<number, MessageRun>();
  readonly #origin: PagesOrigin;
  readonly #all: Change[] = [];
  readonly #blocks = new Map<string, BlockChange>();
  /** The most recently used block. Messages usually arrive in order, so this saves a lookup. */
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

  /** The `blockName` of each page that these changes may affect. */
  get names(): readonly string[] {
    return [...this.#blocks.keys()];
  }

  /** Adds a change to a single entry. If the entry is a message, it may be stored on a page or individually. */
  #addEntry(change: Change): void {
    const location = messageLocationOf(change.key);
    const isPaged =
      location !== undefined &&
      this.#blockOf(location.slot, location.start).take(location.start + location.at, change.value);
    if (!isPaged) this.#all.push(change);
  }

  /** Returns the resulting changes to pages and entries. Call this once, after the last `add`. `turn` yields to the event loop. */
  async finish(turn: () => Promise<void>): Promise<PageChanges> {
    const remainders: RowChange[] = [];
    let count = 0;
    for (const block of this.#blocks.values()) {
      block.finish(remainders);
      count += 1;
      if (count % PAGES_PER_YIELD === 0) await turn();
    }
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

/** Collects the changes to the messages of one block. */
class BlockChange {
  readonly slot: number;
  readonly start: number;
  readonly #origin: PagesOrigin;
  /** The block's page in the store, if the block has a page. */
  readonly #stored: Page | undefined;
  /** The output list, which receives the page and the changes to individually stored messages. */
  readonly #entries: Change[];
  /** The page's messages, parsed on first use. */
  #page: MessageBlock | undefined;
  #isChanged = false;
  /** The list of remaining messages, which is stored if the page itself is not rewritten. */
  #remainder: PageRemainder | undefined;

  constructor(origin: PagesOrigin, slot: number, start: number, entries: Change[]) {
    this.#origin = origin;
    this.slot = slot;
    this.start = start;
    this.#entries = entries;
    this.#stored = Page.find(origin.store, this);
  }

  /** Adds a batch and returns whether its bodies stay in the log. */
  put(run: MessageRun): boolean {
    const isSmall = run.within(run.sequence).storedBytes <= PAGED_BYTES_MAX;
    const stays = run.entry > 0 && this.#origin.log !== undefined && isSmall;
    if (stays || !run.isLogged) this.#put(run);
    else this.#putWithBodies(run);
    return stays;
  }

  /** Replaces a message. The new version may fit on the page even if the old one did not, and vice versa. */
  replace(run: MessageRun): void {
    const key = messageKey(this.slot, run.sequence);
    if (!this.take(run.sequence, undefined)) this.#entries.push({ key, value: undefined });
    this.#putWithBodies(run);
  }

  /** Copies the bodies of the messages `from` to `through` from the log into the store. */
  move(from: number, through: number): void {
    const isInRange = (run: MessageRun) =>
      run.isLogged && run.last >= from && run.sequence <= through;
    for (const run of this.#read().runs.filter(isInRange)) {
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
      if (one.valueBytes <= PAGED_BYTES_MAX) this.#put(MessageRun.of(one.sequence, one.value()));
      else this.#entries.push(sealRun(this.slot, one));
    }
  }

  /**
   * Puts a message on the page, or removes the message if `value` is `undefined`. Returns false if the message is
   * stored individually instead.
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
    const { left, written, checksum } = this.#currentRemainder();
    const stay = left.without(positions);
    for (const at of positions.list()) {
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

  /** Returns which messages are currently on the page. */
  #currentRemainder(): PageRemainder {
    // Adding a large message marks the block as changed without reading its page, so the remainder still applies.
    const isEdited = this.#isChanged && this.#page !== undefined;
    const known = isEdited ? undefined : (this.#remainder ?? this.#stored?.remainder);
    if (known !== undefined) return known;
    const isUnread = this.#page === undefined && this.#stored !== undefined;
    const left = isUnread ? this.#stored.written() : new BlockPositions();
    for (const { sequence, count } of this.#page?.runs ?? [])
      left.addAll(sequence - this.start, count);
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
