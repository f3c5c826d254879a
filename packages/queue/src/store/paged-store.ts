import type { LoggedCommands } from '@rrmq/raft';
import {
  type Batch,
  BodyMover,
  LogReferences,
  type Reference,
  referenceChange,
} from './body-mover.ts';
import { LogReadCache } from './log-read-cache.ts';
import type { MessageRun } from './message-run.ts';
import { PagedChanges } from './paged-changes.ts';
import { PagedReader } from './paged-reader.ts';
import { type Overlay, RowJournal } from './row-journal.ts';
import { Arena } from './sealing.ts';
import {
  type RangeLimit,
  type Row,
  type RowChange,
  type StoreEntry,
  type StoreMap,
  type StoreView,
  type WriteLevels,
  writeLevels,
} from './store-map.ts';
import type { AnyChange, MessageRange, Store } from './store.ts';

/**
 * A store that packs small messages into pages (`message-page.ts`) on top of an ordered map, but presents each message
 * as a separate entry. Paging cuts the number of stored entries by a factor of 64, makes writes three times faster, and
 * lets neighboring messages be read together. Bodies stay in the log until the log is compacted (`message-run.ts`).
 *
 * Writing the same message again is safe, but a changed message must be written with `replace`. Otherwise, the message
 * could be stored twice.
 */
export class PagedStore implements Store {
  readonly #map: StoreMap;
  readonly #journal: RowJournal;
  readonly #inner: Overlay;
  readonly #yield: () => Promise<void>;
  readonly #log: LoggedCommands | undefined;
  readonly #reader: PagedReader;
  readonly #references: LogReferences;
  readonly #mover: BodyMover;
  readonly #onClosed: PagedOptions['onClosed'];
  #moves = 0;
  #isComputing = false;
  /** Resolves when all queued writes have finished, or is `undefined` if none is pending. */
  #writing: Promise<void> | undefined;
  #pendingWrites = 0;
  /** Provides the memory for the pages being written. */
  readonly #arena = new Arena();

  constructor(map: StoreMap, options: PagedOptions) {
    const { log, rest, turn, logCacheBytesMax = LOG_CACHE_BYTES_MAX, changesMax } = options;
    this.#yield = async () => {
      this.#isComputing = true;
      await turn();
      this.#isComputing = false;
    };
    this.#journal = new RowJournal(map, this.#yield, changesMax);
    const inner = this.#journal.overlay;
    this.#map = map;
    this.#inner = inner;
    this.#onClosed = options.onClosed;
    this.#log = log && new LogReadCache(log, logCacheBytesMax);
    this.#reader = new PagedReader(inner, this.#log, options.pageCacheBytes);
    const references = new LogReferences(inner);
    this.#references = references;
    const write = (make: () => Batch) => this.#queue(make);
    this.#mover = new BodyMover({ store: inner, references, write, rest });
  }

  get reusableBytes(): number {
    return this.#map.reusableBytes;
  }

  get neededFrom(): number | undefined {
    return this.#references.first;
  }

  get moves(): number {
    return this.#moves;
  }

  get isComputing(): boolean {
    return this.#isComputing;
  }

  release(through: number): void {
    this.#mover.release(through);
  }

  get(key: Buffer): Buffer | undefined {
    return this.#reader.get(key);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return this.#reader.range(from, to, limit);
  }

  row(key: string): Buffer | undefined {
    return this.#inner.row(key);
  }

  rows(from: string, to: string, limit: RangeLimit): Row[] {
    return this.#inner.rows(from, to, limit);
  }

  /**
   * Queues a transaction. Transactions run one at a time, because each page is built from the last committed version of
   * that page.
   */
  write(changes: readonly AnyChange[], rows?: Iterable<RowChange>): WriteLevels {
    this.#mover.throwIfFailed();
    return this.#queue(() => ({ changes, references: NO_REFERENCES }), rows);
  }

  runs(range: MessageRange): MessageRun[] {
    return this.#reader.runs(range);
  }

  message(slot: number, sequence: number): MessageRun | undefined {
    return this.#reader.message(slot, sequence);
  }

  snapshot(): StoreView {
    const view = this.#map.snapshot();
    const reader = new PagedReader(this.#journal.overlayOn(view), this.#log);
    return {
      get: (key) => reader.get(key),
      range: (from, to, limit) => reader.range(from, to, limit),
      close: () => view.close(),
    };
  }

  async close(): Promise<void> {
    await this.#mover.stop();
    await this.#writing;
    await this.#map.close();
    await this.#onClosed?.();
  }

  #queue(make: () => Batch, rows: Iterable<RowChange> = []): WriteLevels {
    const before = this.#writing ?? Promise.resolve();
    const levels = levelsOf(before.then(async () => this.#write(make(), rows)));
    this.#writing = this.#trackWrite(levels);
    return levels;
  }

  async #trackWrite({ committed, flushed }: WriteLevels): Promise<void> {
    this.#pendingWrites += 1;
    await Promise.allSettled([committed, flushed]);
    // The next write has not started yet. Under load, there is always one in the queue.
    this.#arena.reuse();
    this.#pendingWrites -= 1;
    if (this.#pendingWrites === 0) this.#writing = undefined;
  }

  async #write({ changes, references }: Batch, rows: Iterable<RowChange>): Promise<WriteLevels> {
    const arena = this.#arena;
    const pages = new PagedChanges({ store: this.#inner, log: this.#log, arena });
    for (const [i, change] of changes.entries()) {
      pages.add(change);
      if (i % CHANGES_PER_YIELD === CHANGES_PER_YIELD - 1) await this.#yield();
    }
    const { entries, remainders } = await pages.finish(this.#yield);
    const noted = new Map(references);
    for (const [slot, { sequence, entry }] of pages.logged) {
      if (!this.#references.has(slot)) noted.set(slot, { sequence, entry });
    }
    for (const [slot, reference] of noted) entries.push(referenceChange(slot, reference));
    const levels = await this.#journal.write(entries, chained(remainders, rows), arena);
    const { names } = pages;
    const forget = (): void => this.#reader.forget(names);
    forget();
    levels.committed.then(forget, forget);
    levels.flushed.then(forget, forget);
    const flushed = this.#note(noted, levels.flushed, references.size > 0);
    return writeLevels(levels.committed, flushed);
  }

  /**
   * Updates the log references after the flush. The next write depends on these references, so that write must not
   * start before this method finishes.
   */
  async #note(
    references: ReadonlyMap<number, Reference | undefined>,
    flushed: Promise<void>,
    hasMoved: boolean,
  ): Promise<void> {
    await flushed;
    if (hasMoved) this.#moves += 1;
    for (const [slot, reference] of references) this.#references.note(slot, reference);
  }
}

export interface PagedOptions {
  /** The log in which message bodies may stay. If `undefined`, all bodies are copied into the store. */
  readonly log: LoggedCommands | undefined;
  /** Resolves after a short pause that leaves the disk free for other writes. */
  readonly rest: () => Promise<void>;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  /** When the journal holds this many changes, each write starts moving rows from the journal to their own keys. */
  readonly changesMax?: number;
  /** Size limit of the log command cache. The most recent command is always cached. Defaults to 4 MiB. */
  readonly logCacheBytesMax?: number;
  /** Size limit of the cache of message pages. */
  readonly pageCacheBytes?: number | undefined;
  /** Called at the end of `close`, when the store's file is no longer open. */
  readonly onClosed?: () => Promise<void>;
}

/** Number of changes between yields to the event loop. This is a few milliseconds of work at most. */
const CHANGES_PER_YIELD = 256;

function* chained<Item>(...lists: readonly Iterable<Item>[]): Generator<Item> {
  for (const list of lists) yield* list;
}

const NO_REFERENCES = new Map<number, undefined>();

function levelsOf(levels: Promise<WriteLevels>): WriteLevels {
  const committed = levels.then(async (then) => then.committed);
  const flushed = levels.then(async (then) => then.flushed);
  return writeLevels(committed, flushed);
}

/**
 * Default size limit of the log command cache. The most recent command is always cached, even if that command is 16
 * MiB.
 */
const LOG_CACHE_BYTES_MAX = 4_194_304;
