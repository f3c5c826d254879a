import { crc32 } from 'node:zlib';
import type { ClockStep } from '../../../src/core/entries.ts';
import type { LogIndex, LogTime } from '../../../src/core/numbers.ts';
import type { AppliedState } from '../../../src/core/rpc.ts';
import type {
  LoggedCommands,
  MachineSnapshot,
  SnapshotSink,
  StateMachine,
} from '../../../src/ports.ts';
import {
  EMPTY_LIST,
  type ListImage,
  type StoredList,
  chunksOf,
  dataOf,
  imageOf,
} from './list-image.ts';
import type { ListStore } from './list-store.ts';

/** The command that removes the oldest item. Every other command is appended to the list. */
export const DROP = '-';

interface Change extends Pick<ListImage, 'index' | 'at'>, Partial<Pick<ListImage, 'aheadMs'>> {
  readonly text: string;
}

/**
 * A replicated list, which is a minimal state machine with a store. It references items in the log for as long as it
 * can. A command's result is the length of the list.
 */
export class ListMachine implements StateMachine<number> {
  /** Set by tests. */
  reusableBytes = 0;
  /** Set by tests to stop the store from copying items out of the log. */
  copiesNothing = false;
  /** Set by tests. */
  isFlushComputing = false;
  /** Set by tests to delay flushes. */
  beforeFlush: Promise<void> | undefined;
  readonly #store: ListStore;
  readonly #chunkBytes: number;
  #image: ListImage = { ...EMPTY_LIST, items: [] };
  /** The current or pending stored form of each item. */
  #rows: readonly (string | LogIndex)[] = [];
  #flushed = EMPTY_LIST;
  #generation = 1;
  #log: LoggedCommands | undefined;
  /** Serializes writes to the store. */
  #writing: Promise<unknown> = Promise.resolve();
  #released = 0;

  constructor(store: ListStore, chunkBytes: number) {
    this.#store = store;
    this.#chunkBytes = chunkBytes;
  }

  get image(): ListImage {
    return this.#image;
  }

  get reached(): AppliedState {
    const { index, hash } = this.#image;
    return { index, hash };
  }

  get aheadMs(): number {
    return this.#image.aheadMs;
  }

  get flushedIndex(): LogIndex {
    return this.#flushed.index;
  }

  get dirtyBytes(): number {
    return this.#image.index - this.#flushed.index;
  }

  get neededFrom(): LogIndex | undefined {
    return neededBy(this.#flushed);
  }

  async open(generation: number, log: LoggedCommands): Promise<void> {
    this.#log = log;
    await this.#load(generation);
  }

  release(through: LogIndex): void {
    if (this.copiesNothing || through <= this.#released) return;
    this.#released = through;
    this.#writing = this.#writing.then(async () => this.#copy()).catch(() => undefined);
  }

  apply(command: Buffer, at: LogTime, index: LogIndex): number {
    const text = command.toString();
    const { items } = this.#image;
    this.#rows = text === DROP ? this.#rows.slice(1) : [...this.#rows, index];
    this.#become(text === DROP ? items.slice(1) : [...items, text], { text, at, index });
    return this.#image.items.length;
  }

  termStart(at: LogTime, gapMs: number, index: LogIndex): void {
    this.#become(this.#image.items, { text: `term after ${gapMs} ms`, at, index });
  }

  clocksSet(at: LogTime, { steppedMs, aheadMs }: ClockStep, index: LogIndex): void {
    const text = `stepped ${steppedMs} ms, ahead ${aheadMs} ms`;
    this.#become(this.#image.items, { text, at, index, aheadMs });
  }

  async flush(logged: Promise<void>): Promise<LogIndex> {
    const { items, ...image } = this.#image;
    const rows = this.#rows.map((row, position) =>
      this.#isLeaving(row) ? (items[position] ?? '') : row,
    );
    this.#rows = rows;
    const before = this.#writing;
    const flushing = logged.then(async () => {
      await before;
      if (this.beforeFlush !== undefined) await this.beforeFlush;
      return this.#write({ ...image, rows });
    });
    this.#writing = flushing.catch(() => undefined);
    return flushing;
  }

  openSnapshot(): MachineSnapshot {
    const stored = this.#flushed;
    const chunks = (): Buffer[] => chunksOf(this.#read(stored), this.#chunkBytes);
    return {
      index: stored.index,
      at: stored.at,
      neededFrom: neededBy(stored),
      chunks: async function* chunked() {
        yield* chunks();
      },
      close: () => undefined,
    };
  }

  async receive(generation: number): Promise<SnapshotSink> {
    const received: Buffer[] = [];
    await this.#store.step('receive');
    return {
      write: async (chunk) => {
        const data = dataOf(chunk);
        await this.#store.step('chunk');
        received.push(data);
      },
      finish: async () => {
        const { items: rows, ...image } = imageOf(received);
        await this.#store.keep(generation, { ...image, rows });
        return image;
      },
      abort: async () => this.#store.step('discard'),
    };
  }

  async adopt(generation: number): Promise<void> {
    await this.#writing;
    await this.#load(generation);
  }

  async close(): Promise<void> {
    return undefined;
  }

  async #write(stored: StoredList): Promise<LogIndex> {
    await this.#store.flush(this.#generation, stored);
    this.#flushed = stored;
    return stored.index;
  }

  /** Copies the items whose entries are about to be compacted. */
  async #copy(): Promise<void> {
    const rows = this.#flushed.rows.map((row) => (this.#isLeaving(row) ? this.#itemOf(row) : row));
    await this.#write({ ...this.#flushed, rows });
  }

  async #load(generation: number): Promise<void> {
    this.#generation = generation;
    this.#flushed = await this.#store.open(generation);
    this.#rows = this.#flushed.rows;
    this.#image = this.#read(this.#flushed);
  }

  #read({ rows, ...image }: StoredList): ListImage {
    return { ...image, items: rows.map((row) => this.#itemOf(row)) };
  }

  #itemOf(row: string | LogIndex): string {
    return typeof row === 'string' ? row : (this.#log?.read(row).toString() ?? '');
  }

  #isLeaving(row: string | LogIndex): boolean {
    return typeof row === 'number' && row <= this.#released;
  }

  #become(
    items: readonly string[],
    { text, at, index, aheadMs = this.#image.aheadMs }: Change,
  ): void {
    const hash = crc32(Buffer.from(`${index} ${at} ${text}`), this.#image.hash);
    this.#image = { index, at, items, hash, aheadMs };
  }
}

const neededBy = ({ rows }: StoredList): LogIndex | undefined =>
  rows.find((row) => typeof row === 'number');
