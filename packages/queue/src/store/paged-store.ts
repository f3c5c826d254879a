import type { LogIndex, LoggedCommands } from '@rrmq/raft';
import { Cache } from '../collections/cache.ts';
import {
  type Batch,
  BodyMover,
  LogReferences,
  type Reference,
  referenceChange,
} from './body-mover.ts';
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
 * A store that keeps small messages in pages (`message-page.ts`) on an ordered map, and shows each as an entry of its
 * own. A tree with 64 times fewer entries is written in a third of the time, and neighbours are read together. A message
 * may be written again, but changed only by `replace`: it would be kept twice. Bodies stay in the log as long as it holds them
 * (`message-run.ts`).
 */
export class PagedStore implements Store {
  readonly #map: StoreMap;
  readonly #journal: RowJournal;
  readonly #inner: Overlay;
  readonly #turn: () => Promise<void>;
  readonly #log: LoggedCommands | undefined;
  readonly #reader: PagedReader;
  readonly #references: LogReferences;
  readonly #moving: BodyMover;
  #moves = 0;
  /** The writes that were asked for so far, unless all are over. */
  #writing: Promise<void> | undefined;
  #underWay = 0;
  /** Holds the pages that are being written. */
  readonly #arena = new Arena();

  constructor(map: StoreMap, options: PagedOptions) {
    const { log, rest, turn, keptBytesMax = KEPT_BYTES_MAX, changesMax } = options;
    this.#journal = new RowJournal(map, turn, changesMax);
    const inner = this.#journal.overlay;
    this.#map = map;
    this.#inner = inner;
    this.#turn = turn;
    this.#log = log && cached(log, keptBytesMax);
    this.#reader = new PagedReader(inner, this.#log);
    const references = new LogReferences(inner);
    this.#references = references;
    const write = (make: () => Batch) => this.#queue(make);
    this.#moving = new BodyMover({ store: inner, references, write, rest });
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

  release(through: number): void {
    this.#moving.release(through);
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

  /** Writes go one at a time: a page is written on the strength of what is committed. */
  write(changes: readonly AnyChange[], rows?: Iterable<RowChange>): WriteLevels {
    this.#moving.ensureSound();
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
    await this.#moving.stop();
    await this.#writing;
    await this.#map.close();
  }

  #queue(make: () => Batch, rows: Iterable<RowChange> = []): WriteLevels {
    const before = this.#writing ?? Promise.resolve();
    const levels = levelsOf(before.then(async () => this.#write(make(), rows)));
    this.#writing = this.#untilOver(levels);
    return levels;
  }

  async #untilOver({ committed, flushed }: WriteLevels): Promise<void> {
    this.#underWay += 1;
    await Promise.allSettled([committed, flushed]);
    this.#underWay -= 1;
    if (this.#underWay > 0) return;
    this.#writing = undefined;
    this.#arena.reuse();
  }

  async #write({ changes, references }: Batch, rows: Iterable<RowChange>): Promise<WriteLevels> {
    const arena = this.#arena;
    const pages = new PagedChanges({ store: this.#inner, log: this.#log, arena });
    for (const [i, change] of changes.entries()) {
      pages.add(change);
      if (i % TURN_CHANGES === TURN_CHANGES - 1) await this.#turn();
    }
    const { entries, remainders } = pages.finish();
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

  /** Notes which slots have bodies in the log once that is flushed, before the next write begins, which goes by it. */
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

interface PagedOptions {
  /** Where the bodies of messages may stay; without it all come into the store. */
  readonly log: LoggedCommands | undefined;
  /** Resolves after a while in which the disk was left to others. */
  readonly rest: () => Promise<void>;
  /** Resolves after other work of this process had a turn. */
  readonly turn: () => Promise<void>;
  /** Rows leave the journal once it has so many changes. */
  readonly changesMax?: number;
  /** Bytes of the log's commands that are kept in memory; the last command is kept in any case. Default 4 MiB. */
  readonly keptBytesMax?: number;
}

/** Changes after which the event loop gets a turn: some ms, as each may touch another page. */
const TURN_CHANGES = 256;

function* chained<Item>(...lists: readonly Iterable<Item>[]): Generator<Item> {
  for (const list of lists) yield* list;
}

const NO_REFERENCES = new Map<number, undefined>();

function levelsOf(levels: Promise<WriteLevels>): WriteLevels {
  const committed = levels.then(async (then) => then.committed);
  const flushed = levels.then(async (then) => then.flushed);
  return writeLevels(committed, flushed);
}

/** More bytes of commands are not kept, but for the last command: one may have 16 MiB. */
const KEPT_BYTES_MAX = 4_194_304;

/**
 * Keeps the commands that were read last, as messages that came together are usually asked for in turn. When only a part of a
 * command is wanted, and not twice in a row, only that part is read.
 */
function cached(log: LoggedCommands, bytesMax: number): LoggedCommands {
  const commands = new Cache<LogIndex, Buffer>(bytesMax, ({ length }) => length);
  let last: LogIndex | undefined;
  return {
    read(index, part) {
      const known = commands.get(index);
      const isRepeated = last === index;
      last = index;
      if (part !== undefined && known === undefined && !isRepeated) return log.read(index, part);
      const command = known && isRepeated ? known : commands.set(index, known ?? log.read(index));
      return part === undefined ? command : command.subarray(part.from, part.to);
    },
  };
}
