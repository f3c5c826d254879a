import type { LoggedCommands } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import { MemoryImage } from './memory-image.ts';
import { PagedStore } from './paged-store.ts';
import { type FileCopy, StoreCompactor, type StoreFile } from './store-compactor.ts';
import {
  type Change,
  type RangeLimit,
  StoreCorrupt,
  type StoreEntry,
  type StoreMap,
  type StoreView,
  type WriteLevels,
  trackedView,
} from './store-map.ts';
import type { ReceivingStore, Store, StoreHost } from './store.ts';

/** The operations of an in-memory store, as passed to the `delay` hook. */
export type StoreOperationKind =
  | 'open'
  | 'receive'
  | 'commit'
  | 'flush'
  | 'keep'
  | 'discard'
  | 'copy'
  | 'replace'
  | 'sync'
  | 'free'
  | 'turn'
  | 'rest';

export interface StoreOperation {
  readonly kind: StoreOperationKind;
  /** Number of changes in a commit or flush, or 0 for other operations. */
  readonly changes: number;
}

export interface MemoryStoreOptions {
  /**
   * Called when an operation starts. If this function returns a promise, the operation waits for the promise. By
   * default there is no delay.
   */
  readonly delay?: (operation: StoreOperation) => Promise<void> | void;
}

const RECEIVING = 'receiving ';

/** A small journal limit, so that even the small stores in simulations regularly move rows out of the journal. */
const CHANGES_MAX = 32;

/** A small read size, so that compacting a small store takes several transactions. */
const COPY_PORTION = { entries: 1, bytes: 1 };

/** One simulated store file. Reads see `committed`, and only `flushed` survives a crash. */
interface MemoryFile {
  committed: MemoryImage;
  flushed: MemoryImage;
}

/**
 * A simulated data directory for tests and the simulator. The directory is deterministic and outlives the simulated
 * processes that use it. The directory also distinguishes committed writes from flushed writes, and `crash` discards
 * the writes that were not flushed.
 *
 * Direct calls act on behalf of the current process. A process that can be crashed should use its own `mount()`.
 */
export class MemoryStoreHost implements StoreHost {
  readonly #delay: (operation: StoreOperation) => Promise<void> | void;
  readonly #failures = new Map<StoreOperationKind, string>();
  /** The files that are currently visible, keyed by generation or `receiving <generation>`. */
  #files = new Map<string, MemoryFile>();
  /** The files that survive a crash. */
  #durable = new Map<string, MemoryFile>();
  #incarnation = 0;
  #compactor: StoreCompactor | undefined;

  constructor({ delay = () => undefined }: MemoryStoreOptions = {}) {
    this.#delay = delay;
  }

  /** Compacts the store that the current process has open. This saves no memory, but lets tests crash a compaction. */
  get compactor(): StoreCompactor | undefined {
    return this.#compactor;
  }

  /** Returns a host for one process. After `crash` or `kill`, the host's operations never complete and have no effect. */
  mount(): StoreHost {
    const incarnation = this.#incarnation;
    return {
      open: async (generation, log) =>
        this.#paged(incarnation, await this.#open(incarnation, generation), log),
      receive: async (generation) => this.#receive(incarnation, generation),
      turn: async () => this.#operate(incarnation, { kind: 'turn', changes: 0 }, () => undefined),
      rest: async () => this.#operate(incarnation, { kind: 'rest', changes: 0 }, () => undefined),
    };
  }

  async open(generation: number, log?: LoggedCommands): Promise<Store> {
    return this.mount().open(generation, log);
  }

  /** Opens a store like `open`, but returns the underlying map so that tests can inspect raw pages. */
  async openMap(generation: number): Promise<StoreMap> {
    return this.#open(this.#incarnation, generation);
  }

  async receive(generation: number): Promise<ReceivingStore> {
    return this.mount().receive(generation);
  }

  async turn(): Promise<void> {
    return this.mount().turn();
  }

  async rest(): Promise<void> {
    return this.mount().rest();
  }

  /** Simulates a power failure, which loses all data that has not been flushed. Invalidates all mounts. */
  crash(): void {
    this.kill();
    this.#files = new Map(this.#durable);
    for (const file of this.#files.values()) file.committed = file.flushed;
  }

  /** Simulates a killed process on a running machine, so committed data stays visible. Invalidates all mounts. */
  kill(): void {
    this.#incarnation += 1;
    this.#compactor = undefined;
    this.#failures.clear();
  }

  /** Makes the next operation of this kind fail with `code` and have no effect. */
  failNext(kind: StoreOperationKind, code: string): void {
    this.#failures.set(kind, code);
  }

  /** Cancels all pending failures that `failNext` has scheduled. */
  failNever(): void {
    this.#failures.clear();
  }

  /** Durably changes the value of a key in all stores, to simulate corruption. */
  damage(key: Buffer, change: (value: Buffer) => Buffer | undefined): void {
    for (const file of this.#files.values()) {
      const value = file.committed.get(key);
      if (value === undefined) continue;
      file.committed = file.committed.with([{ key, value: change(value) }]);
      file.flushed = file.committed;
    }
  }

  #paged(incarnation: number, map: StoreMap, log: LoggedCommands | undefined): Store {
    const waits = this.#waits(incarnation);
    // Disable the log cache. A small log would fit entirely in the cache, which would hide invalid reads of compacted
    // entries.
    return new PagedStore(map, { log, ...waits, logCacheBytesMax: 0, changesMax: CHANGES_MAX });
  }

  #waits(incarnation: number): Pick<StoreHost, 'rest' | 'turn'> {
    const wait = (kind: 'rest' | 'turn') => async () =>
      this.#operate(incarnation, { kind, changes: 0 }, () => undefined);
    return { rest: wait('rest'), turn: wait('turn') };
  }

  async #open(incarnation: number, generation: number): Promise<StoreMap> {
    if (incarnation === this.#incarnation && this.#compactor) await this.#compactor.stop();
    return this.#operate(incarnation, { kind: 'open', changes: 0 }, () => {
      const name = `${generation}`;
      const found = this.#files.get(name);
      const hasState = [...this.#files.keys()].some((each) => !each.startsWith(RECEIVING));
      if (found === undefined && (generation > 1 || hasState)) {
        throw new StoreCorrupt(`the store of generation ${generation} is missing`);
      }
      const file = found ?? { committed: MemoryImage.empty, flushed: MemoryImage.empty };
      file.flushed = file.committed;
      this.#files = new Map([[name, file]]);
      this.#durable = new Map(this.#files);
      this.#compactor = new StoreCompactor(new MemoryStore(file, this.#runner(incarnation)), {
        ...this.#waits(incarnation),
        createCopy: async () => this.#createCopy(incarnation, name),
        portion: COPY_PORTION,
      });
      return this.#compactor;
    });
  }

  async #createCopy(incarnation: number, name: string): Promise<FileCopy> {
    const run = this.#runner(incarnation);
    const step = async (kind: StoreOperationKind, act: () => unknown) =>
      run({ kind, changes: 0 }, act);
    const temporary = `${RECEIVING}${name}`;
    const original = this.#files.get(name);
    assert(original !== undefined, 'only an existing store can be copied');
    const file = { committed: MemoryImage.empty, flushed: MemoryImage.empty };
    await step('copy', () => this.#files.set(temporary, file));
    const store = new MemoryStore(file, async (operation, act) =>
      run(this.#files.get(name) === file ? operation : { ...operation, kind: 'copy' }, act),
    );
    return {
      file: store,
      rename: async () =>
        step('replace', () => {
          this.#files.delete(temporary);
          this.#files.set(name, file);
        }),
      syncDirectory: async () => step('sync', () => (this.#durable = new Map(this.#files))),
      freeOriginal: async (replaced) => {
        await step('free', () => (original.committed = original.flushed = MemoryImage.empty));
        await replaced.close();
      },
      discard: async () => {
        await store.close();
        await step('discard', () => this.#files.delete(temporary));
      },
    };
  }

  async #receive(incarnation: number, generation: number): Promise<ReceivingStore> {
    const name = `${RECEIVING}${generation}`;
    return this.#operate(incarnation, { kind: 'receive', changes: 0 }, () => {
      const file = { committed: MemoryImage.empty, flushed: MemoryImage.empty };
      this.#files.delete(`${generation}`);
      this.#files.set(name, file);
      const store = this.#paged(
        incarnation,
        new MemoryStore(file, this.#runner(incarnation)),
        undefined,
      );
      return {
        store,
        keep: async () => {
          await store.close();
          return this.#operate(incarnation, { kind: 'keep', changes: 0 }, () => {
            this.#files.delete(name);
            this.#files.set(`${generation}`, file);
            this.#durable = new Map(this.#files);
          });
        },
        discard: async () => {
          await store.close();
          return this.#operate(incarnation, { kind: 'discard', changes: 0 }, () => {
            this.#files.delete(name);
          });
        },
      };
    });
  }

  #runner(incarnation: number): Runner {
    return async (operation, act) => this.#operate(incarnation, operation, act);
  }

  /** Waits for the `delay` hook and then runs `act`. Never resolves if the calling process has crashed or been killed. */
  async #operate<T>(incarnation: number, operation: StoreOperation, act: () => T): Promise<T> {
    if (incarnation !== this.#incarnation) return never();
    const delayed = this.#delay(operation);
    if (delayed !== undefined) await delayed;
    if (incarnation !== this.#incarnation) return never();
    const code = this.#failures.get(operation.kind);
    if (code === undefined) return act();
    this.#failures.delete(operation.kind);
    throw Object.assign(new Error(`${code}: ${operation.kind} (simulated)`), { code });
  }
}

type Runner = (operation: StoreOperation, act: () => void) => Promise<void>;

class MemoryStore implements StoreFile {
  readonly reusableBytes = 0;
  readonly usedBytes = 0;
  readonly #file: MemoryFile;
  readonly #run: Runner;
  readonly #views = new Set<StoreView>();
  /** Resolves when all writes so far have finished. */
  #writes: Promise<unknown> = Promise.resolve();
  #closed = false;

  constructor(file: MemoryFile, run: Runner) {
    this.#file = file;
    this.#run = run;
  }

  get entryCount(): number {
    return this.#file.committed.entryCount;
  }

  get(key: Buffer): Buffer | undefined {
    assert(!this.#closed, 'a closed store must not be read');
    return this.#file.committed.get(key);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    assert(!this.#closed, 'a closed store must not be read');
    return this.#file.committed.range(from, to, limit);
  }

  write(changes: readonly Change[]): WriteLevels {
    assert(!this.#closed, 'a closed store must not be written');
    const file = this.#file;
    const before = this.#writes;
    const count = changes.length;
    let former = file.committed;
    const committed = before.then(async () =>
      this.#run({ kind: 'commit', changes: count }, () => {
        former = file.committed;
        file.committed = former.with(changes);
      }),
    );
    const flushed = committed.then(async () => {
      const { committed: image } = file;
      return this.#run({ kind: 'flush', changes: count }, () => {
        file.flushed = image;
      });
    });
    this.#writes = flushed.catch(() => {
      file.committed = former; // a failed write must have no effect
    });
    committed.catch(() => undefined);
    return { committed, flushed };
  }

  snapshot(): StoreView {
    assert(!this.#closed, 'a closed store must not be snapshotted');
    return trackedView(this.#views, this.#file.committed);
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#writes;
    for (const view of this.#views) view.close();
  }
}

async function never(): Promise<never> {
  return new Promise<never>(() => undefined);
}
