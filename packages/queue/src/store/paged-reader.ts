import type { LoggedCommands } from '@rrmq/raft';
import { Cache } from '../collections/cache.ts';
import { REFERENCES_KEY } from './body-mover.ts';
import { KeyKind, messageKey, parseKey } from './keys.ts';
import { BLOCK_MESSAGES, blockOf } from './message-block.ts';
import {
  type MessageLocation,
  Page,
  blockName,
  isPageKey,
  messageLocationOf,
  pageKeyOf,
} from './message-page.ts';
import { MessageRun, pagedValueIn } from './message-run.ts';
import {
  type RangeLimit,
  type StoreEntry,
  type StoreReader,
  keyAfter,
  portionsOf,
} from './store-map.ts';
import type { MessageRange } from './store.ts';

/**
 * Default size of the page cache, enough for about 100,000 messages. The cache helps when message keys cause messages to be
 * read out of order.
 */
const CACHED_BYTES_MAX = 8_388_608;

/** Limits for a single read in `runs`. Larger reads are not faster. */
const PORTION = { entries: 9, bytes: 65_536 };

/** Presents every message as a separate entry, whether it is stored on a page or individually. */
export class PagedReader implements StoreReader {
  readonly #inner: StoreReader;
  readonly #log: LoggedCommands | undefined;
  readonly #pages: Cache<string, Page>;

  constructor(inner: StoreReader, log: LoggedCommands | undefined, cacheBytes = CACHED_BYTES_MAX) {
    this.#pages = new Cache(cacheBytes, ({ value }) => value.length);
    this.#inner = inner;
    this.#log = log;
  }

  get(key: Buffer): Buffer | undefined {
    const location = messageLocationOf(key);
    return (location && this.#findOnPage(location)?.value()) ?? this.#inner.get(key);
  }

  message(slot: number, sequence: number): MessageRun | undefined {
    const start = blockOf(sequence);
    const run = this.#findOnPage({ slot, start, at: sequence - start });
    if (run !== undefined) return runOf({ slot, run });
    const key = messageKey(slot, sequence);
    const value = this.#inner.get(key);
    return value && runOf({ key, value });
  }

  /** Evicts changed pages from the cache. The names come from `blockName`. */
  forget(names: Iterable<string>): void {
    for (const name of names) this.#pages.delete(name);
  }

  /** See `Store.runs`. */
  runs({ place: slot, from, through }: MessageRange): MessageRun[] {
    const portions = this.#portions(messageKey(slot, from), messageKey(slot, through + 1), PORTION);
    for (const found of this.#scan(portions)) {
      const runs = found
        .filter((item) =>
          'run' in item
            ? item.run.last >= from && item.run.sequence <= through
            : parseKey(item.key).sequence >= from,
        )
        .map((item) => runOf(item).within(from, through));
      if (runs.length > 0) return runs;
    }
    return [];
  }

  /** Reads a key range. May return fewer entries than `limit` allows, but at least one if the range is not empty. */
  range(from: Buffer, through: Buffer, limit: RangeLimit): StoreEntry[] {
    const to = through.compare(REFERENCES_KEY) > 0 ? REFERENCES_KEY : through;
    const hasMessages = from.compare(MESSAGES.end) < 0 && to.compare(MESSAGES.start) > 0;
    if (!hasMessages) return this.#inner.range(from, to, limit);
    const portion = { ...limit, entries: Math.ceil(limit.entries / BLOCK_MESSAGES) + 1 };
    const entries: StoreEntry[] = [];
    let bytes = 0;
    const end = isPageKey(to) ? keyAfter(to) : to;
    for (const found of this.#scan(this.#portions(from, end, portion))) {
      for (const entry of entriesOf(found)) {
        if (entries.length === 0 && entry.key.compare(from) < 0) continue;
        if (entry.key.compare(to) >= 0) return entries;
        entries.push(entry);
        bytes += entry instanceof PagedEntry ? entry.run.valueBytes : entry.value.length;
        if (entries.length >= limit.entries || bytes >= limit.bytes) return entries;
      }
      // Stop before the limit. Pages may be nearly empty, so reaching the limit could require reading a thousand pages.
      if (entries.length > 0 && found.some((item) => 'run' in item)) break;
    }
    return entries;
  }

  /** Reads the page that may contain the message at `from`, and the entries from there on. The messages between them can be large. */
  *#portions(from: Buffer, to: Buffer, portion: RangeLimit): Generator<readonly StoreEntry[]> {
    const location = messageLocationOf(from) ?? messageLocationOf(from.subarray(0, -1));
    const key = location && pageKeyOf(location);
    if (key !== undefined && key.compare(from) < 0) {
      const value = this.#inner.get(key);
      if (value !== undefined) yield [{ key, value }];
    }
    yield* portionsOf(this.#inner, from, to, portion);
  }

  /**
   * Yields the contents of a key range in order, one portion at a time. The batches on a page are held back until the
   * next entry has been read, because individually stored messages may sort between those batches.
   */
  *#scan(portions: Iterable<readonly StoreEntry[]>): Generator<Item[]> {
    let unread: StoreEntry | undefined;
    let waiting: PagedRun[] = [];
    const runsBefore = (alone?: MessageLocation): PagedRun[] => {
      if (unread !== undefined) {
        const page = new Page(this.#inner, unread);
        waiting = page.runs(this.#log).map((run) => ({ slot: page.block.slot, run }));
        unread = undefined;
      }
      const end = alone && alone.slot === waiting[0]?.slot ? alone.start + alone.at : Infinity;
      return waiting.splice(0, waiting.findLastIndex(({ run }) => run.sequence < end) + 1);
    };
    for (const entries of portions) {
      const found: Item[] = [];
      for (const entry of entries) {
        found.push(...runsBefore(messageLocationOf(entry.key)));
        if (isPageKey(entry.key)) unread = entry;
        else found.push(entry);
      }
      yield found;
    }
    yield runsBefore();
  }

  #findOnPage(location: MessageLocation): MessageRun | undefined {
    const name = blockName(location);
    const cached = this.#pages.get(name);
    const page = cached ?? Page.find(this.#inner, location);
    if (page === undefined) return undefined;
    if (cached === undefined) this.#pages.set(name, page);
    return page.message(this.#log, location.at);
  }
}

interface PagedRun {
  readonly slot: number;
  readonly run: MessageRun;
}

type Item = PagedRun | StoreEntry;

/** Converts an item to a `MessageRun`. If the message has its own checksum, the checksum is verified first. */
function runOf(item: Item): MessageRun {
  if (!('run' in item)) return MessageRun.of(parseKey(item.key).sequence, pagedValueIn(item));
  const { slot, run } = item;
  if (!run.isSealed) return run;
  return runOf({ key: messageKey(slot, run.sequence), value: Buffer.from(run.value()) });
}

function* entriesOf(items: readonly Item[]): Generator<StoreEntry> {
  for (const item of items) {
    if ('run' in item) for (const run of item.run.split()) yield new PagedEntry(item.slot, run);
    else yield item;
  }
}

/** Presents a message on a page as a store entry. The body is read only when `value` is accessed. */
export class PagedEntry implements StoreEntry {
  readonly key: Buffer;
  readonly run: MessageRun;

  constructor(slot: number, run: MessageRun) {
    this.key = messageKey(slot, run.sequence);
    this.run = run;
  }

  get value(): Buffer {
    return this.run.value();
  }
}

/** The key range that contains all messages. */
const MESSAGES = { start: Buffer.from([KeyKind.message]), end: Buffer.from([KeyKind.message + 1]) };
