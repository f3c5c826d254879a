import type { LoggedCommands } from '@rrmq/raft';
import { BLOCK_MESSAGES } from './block-positions.ts';
import { KeyKind, messageKey } from './keys.ts';
import { REFERENCES_KEY } from './log-references.ts';
import { blockOf } from './message-block.ts';
import { blockOfPage, isPageKey, messageLocationOf, pageKeyOf } from './message-page.ts';
import type { MessageRun } from './message-run.ts';
import { PageCache } from './page-cache.ts';
import { storedPage } from './page-remainder.ts';
import { asPaged, pagedRun } from './reading-runs.ts';
import { type RangeLimit, type StoreEntry, type StoreReader, keyAfter } from './store-map.ts';

/** Shows the messages of pages as entries of their own. */
export class PagedReader implements StoreReader {
  readonly #inner: StoreReader;
  readonly #log: LoggedCommands | undefined;
  readonly #pages: PageCache;

  constructor(inner: StoreReader, log: LoggedCommands | undefined) {
    this.#inner = inner;
    this.#log = log;
    this.#pages = new PageCache(inner, log);
  }

  message(place: number, sequence: number): MessageRun | undefined {
    const start = blockOf(sequence);
    const run = this.#pages.find({ place, start, at: sequence - start });
    if (run !== undefined) return asPaged(place, run.within(sequence, sequence));
    const key = messageKey(place, sequence);
    const value = this.#inner.get(key);
    return value && pagedRun(sequence, { key, value });
  }

  get(key: Buffer): Buffer | undefined {
    const lies = messageLocationOf(key);
    if (lies === undefined) return this.#inner.get(key);
    const run = this.#pages.find(lies);
    return run === undefined ? this.#inner.get(key) : run.valueOf(lies.start + lies.at);
  }

  /** These pages of the store have changed: see `nameOf`. */
  forget(names: Iterable<string>): void {
    this.#pages.forget(names);
  }

  /** May end early, but not before the first entry. */
  range(from: Buffer, through: Buffer, limit: RangeLimit): StoreEntry[] {
    const to = Buffer.compare(through, REFERENCES_KEY) > 0 ? REFERENCES_KEY : through;
    const hasMessages =
      Buffer.compare(from, MESSAGES.end) < 0 && Buffer.compare(to, MESSAGES.start) > 0;
    if (!hasMessages) return this.#inner.range(from, to, limit);
    const found = new Found({ store: this.#inner, from, to, limit, log: this.#log });
    const end = isPageKey(to) ? keyAfter(to) : to;
    let next = startOf(from);
    // One page more: only what comes behind a page tells that all of it may be shown.
    let entries = Math.ceil(limit.entries / BLOCK_MESSAGES) + 1;
    for (;;) {
      const portion = this.#inner.range(next, end, { entries, bytes: limit.bytes });
      for (const entry of portion) found.add(entry);
      const last = portion.at(-1);
      if (last === undefined) return found.withRest();
      if (found.isEnough) return found.entries;
      next = keyAfter(last.key);
      entries = limit.entries;
    }
  }
}

interface Finding {
  readonly store: StoreReader;
  readonly from: Buffer;
  readonly to: Buffer;
  readonly limit: RangeLimit;
  readonly log: LoggedCommands | undefined;
}

/** The entries of a range, as they are found: messages of pages among those that are alone. */
class Found {
  readonly entries: StoreEntry[] = [];
  readonly #finding: Finding;
  #bytes = 0;
  /** The last page, and how much of it was shown: what is alone may come between its messages. */
  #page: readonly PagedEntry[] = [];
  #shown = 0;
  #hasPages = false;

  constructor(finding: Finding) {
    this.#finding = finding;
  }

  /** It is full, or there is something, and more would cost another read of pages. */
  get isEnough(): boolean {
    return this.#isFull() || (this.#hasPages && this.entries.length > 0);
  }

  #isFull(): boolean {
    const { entries, bytes } = this.#finding.limit;
    const { length } = this.entries;
    return length >= entries || (length > 0 && this.#bytes >= bytes);
  }

  /** An entry as it lies in the store, each behind the one before. */
  add(entry: StoreEntry): void {
    const { key } = entry;
    this.#showPaged(key);
    if (!isPageKey(key)) return this.#show(entry, entry.value.length);
    this.#hasPages = true;
    const { store, log } = this.#finding;
    this.#page = entriesOf(blockOfPage(key).place, storedPage(store, entry, log));
    this.#shown = 0;
  }

  /** Nothing comes any more. */
  withRest(): StoreEntry[] {
    this.#showPaged(undefined);
    return this.entries;
  }

  /** Shows the messages of the last page that come before this key. */
  #showPaged(end: Buffer | undefined): void {
    for (; this.#shown < this.#page.length; this.#shown += 1) {
      const next = this.#page[this.#shown];
      if (next === undefined || (end !== undefined && Buffer.compare(next.key, end) > 0)) return;
      this.#show(next, next.bytes);
    }
  }

  #show(entry: StoreEntry, bytes: number): void {
    const { from, to } = this.#finding;
    // Keys rise: behind one that was within, none is before the range.
    const isBefore = this.entries.length === 0 && Buffer.compare(entry.key, from) < 0;
    if (this.#isFull() || isBefore || Buffer.compare(entry.key, to) >= 0) return;
    this.entries.push(entry);
    this.#bytes += bytes;
  }
}

/** Before the keys of all messages, and behind them. */
const MESSAGES = { start: Buffer.from([KeyKind.message]), end: Buffer.from([KeyKind.message + 1]) };

/** Where to begin so that the page is met in which the first message may be. */
function startOf(from: Buffer): Buffer {
  const lies = messageLocationOf(from) ?? messageLocationOf(from.subarray(0, -1));
  if (lies === undefined) return from;
  const start = pageKeyOf(lies);
  return Buffer.compare(start, from) < 0 ? start : from;
}

/** A message on a page as an entry of its own. Its value is made for those who ask. */
class PagedEntry implements StoreEntry {
  readonly key: Buffer;
  readonly #run: MessageRun;
  readonly #sequence: number;

  constructor(key: Buffer, run: MessageRun, sequence: number) {
    this.key = key;
    this.#run = run;
    this.#sequence = sequence;
  }

  get value(): Buffer {
    return this.#run.valueOf(this.#sequence);
  }

  /** Size of the value, in bytes. */
  get bytes(): number {
    const { records, first, sequence } = this.#run;
    return records.valueBytesOf(first + this.#sequence - sequence);
  }
}

/** An entry for each message of a page. */
function entriesOf(place: number, runs: readonly MessageRun[]): PagedEntry[] {
  const entries: PagedEntry[] = [];
  for (const run of runs) {
    for (let { sequence } = run; sequence <= run.last; sequence += 1) {
      entries.push(new PagedEntry(messageKey(place, sequence), run, sequence));
    }
  }
  return entries;
}
