import { EMPTY_LIST, type StoredList } from './list-image.ts';

/** A store operation that is about to happen. */
export type ListStoreStep = 'open' | 'receive' | 'chunk' | 'commit' | 'flush' | 'keep' | 'discard';

/** The visible and the durable version of one generation. */
interface ListFile {
  committed: StoredList;
  flushed: StoredList;
}

/** One process's access to a node's stores. */
export interface ListStore {
  open(generation: number): Promise<StoredList>;
  /** Resolves when the image is durable. */
  flush(generation: number, image: StoredList): Promise<void>;
  /** A step that changes nothing but takes its time. */
  step(step: ListStoreStep): Promise<void>;
  /** Durably adds a fully received generation. */
  keep(generation: number, image: StoredList): Promise<void>;
}

/** Holds a node's lists across restarts. A commit survives a process kill, and a flush survives a power failure. */
export class ListStores {
  readonly #delay: (step: ListStoreStep) => Promise<void> | void;
  #files = new Map<number, ListFile>();
  #durable = new Map<number, ListFile>();
  #lives = 0;

  /** `delay` is called when a step starts, and the step completes after the returned promise resolves. */
  constructor(delay: (step: ListStoreStep) => Promise<void> | void) {
    this.#delay = delay;
  }

  /** Returns the stores for the current process. They have no effect after it dies. */
  mount(): ListStore {
    const life = this.#lives;
    const step = async <T>(kind: ListStoreStep, act: () => T): Promise<T> =>
      this.#step(life, kind, act);
    return {
      open: async (generation) => step('open', () => this.#open(generation)),
      flush: async (generation, image) => {
        const file = this.#file(generation);
        await step('commit', () => (file.committed = image));
        await step('flush', () => (file.flushed = image));
      },
      step: async (kind) => step(kind, () => undefined),
      keep: async (generation, image) =>
        step('keep', () => {
          this.#files.set(generation, { committed: image, flushed: image });
          this.#durable = new Map(this.#files);
        }),
    };
  }

  /** Power fails. */
  crash(): void {
    this.kill();
    this.#files = new Map(this.#durable);
    for (const file of this.#files.values()) file.committed = file.flushed;
  }

  /** Simulates a process crash on a host that keeps running. */
  kill(): void {
    this.#lives += 1;
  }

  /** A new disk. */
  wipe(): void {
    this.kill();
    this.#files.clear();
    this.#durable.clear();
  }

  /** A copy of what is there, as a backup is. */
  copy(): ReadonlyMap<number, StoredList> {
    return new Map([...this.#files].map(([generation, { committed }]) => [generation, committed]));
  }

  restore(copy: ReadonlyMap<number, StoredList>): void {
    this.wipe();
    for (const [generation, image] of copy) {
      this.#files.set(generation, { committed: image, flushed: image });
    }
    this.#durable = new Map(this.#files);
  }

  #open(generation: number): StoredList {
    if (generation > 1 && !this.#files.has(generation)) {
      throw new Error(`there is no list of generation ${generation}`);
    }
    const file = this.#file(generation);
    file.flushed = file.committed;
    this.#files = new Map([[generation, file]]);
    this.#durable = new Map(this.#files);
    return file.committed;
  }

  #file(generation: number): ListFile {
    return this.#files.get(generation) ?? { committed: EMPTY_LIST, flushed: EMPTY_LIST };
  }

  async #step<T>(life: number, kind: ListStoreStep, act: () => T): Promise<T> {
    if (life !== this.#lives) return never();
    const delayed = this.#delay(kind);
    if (delayed !== undefined) await delayed;
    return life === this.#lives ? act() : never();
  }
}

async function never(): Promise<never> {
  return new Promise<never>(() => undefined);
}
