import { RowKind, TOPIC_KINDS, slotKey } from '../store/keys.ts';
import { type Change, type StoreReader, codeOf } from '../store/store-map.ts';
import type { Store, StoreHost } from '../store/store.ts';
import type { QueueState } from './queue-state.ts';

/** What one transaction takes out: some ms of LMDB's thread, and 1 or 2 of the event loop. */
const STEP = { entries: 4096, bytes: 1_048_576 };

interface SweeperOptions {
  readonly state: QueueState;
  readonly store: Store;
  readonly rest: StoreHost['rest'];
  /** The store must not be written any more. */
  readonly onFailure: (error: Error) => void;
}

/** One transaction that removes leftovers, or the marks of deleted topics. */
interface Step {
  readonly changes: readonly Change[];
  /** These changes are durable. */
  done(): void;
}

/**
 * Removes leftovers from the store once their deletion is flushed: in small transactions with pauses, also on an idle
 * node.
 */
export class Sweeper {
  readonly #options: SweeperOptions;
  #sweeping: Promise<void> = Promise.resolve();
  #isSweeping = false;
  #stopped = false;
  #failure: Error | undefined;

  constructor(options: SweeperOptions) {
    this.#options = options;
  }

  /** Throws what a transaction failed with: the store must not be written any more. */
  ensureSound(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** A flush is durable. */
  flushed(): void {
    if (this.#stopped || this.#isSweeping) return;
    this.#isSweeping = true;
    this.#sweeping = this.#sweep();
  }

  /** Resolves when the store is left alone. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#sweeping;
  }

  async #sweep(): Promise<void> {
    const { state, store, rest, onFailure } = this.#options;
    try {
      while (!this.#stopped) {
        const step = nextStep(state, store);
        if (step === undefined) break;
        await store.write(step.changes).flushed;
        step.done();
        await rest();
      }
    } catch (error) {
      // Without room nothing has changed: the next flush makes some, and this goes on after it.
      if (codeOf(error) !== 'ENOSPC') {
        this.#failure = error instanceof Error ? error : new Error(String(error));
        onFailure(this.#failure);
      }
    }
    this.#isSweeping = false;
  }
}

function nextStep(
  { discardedThrough, dirty, deletedTopics }: QueueState,
  store: StoreReader,
): Step | undefined {
  // Nothing is a leftover before its deletion is flushed, and some of it may not be written yet.
  const isKnown = (index: number | undefined) =>
    index !== undefined && index <= dirty.flushedThrough;
  if (dirty.cleanThrough < discardedThrough && isKnown(dirty.discardedBy)) {
    const changes = leftoversBetween(store, 0, discardedThrough);
    if (changes.length > 0) return { changes, done: () => undefined };
    dirty.cleanThrough = discardedThrough;
  }
  const [first] = deletedTopics.keys();
  if (first === undefined || !isKnown(deletedTopics.get(first))) return undefined;
  // Topics that live for a short time lie side by side: they are looked for together.
  const slots = [first];
  for (let slot = first + 1; slots.length < STEP.entries; slot += 1) {
    if (!isKnown(deletedTopics.get(slot))) break;
    slots.push(slot);
  }
  const changes = leftoversBetween(store, first, first + slots.length - 1);
  if (changes.length > 0) return { changes, done: () => undefined };
  return {
    changes: slots.map((slot) => ({
      key: slotKey(RowKind.deletedTopic, slot),
      value: undefined,
    })),
    done: () => {
      for (const slot of slots) deletedTopics.delete(slot);
    },
  };
}

function leftoversBetween(store: StoreReader, first: number, last: number): Change[] {
  for (const kind of TOPIC_KINDS) {
    const entries = store.range(slotKey(kind, first), slotKey(kind, last + 1), STEP);
    if (entries.length > 0) return entries.map(({ key }) => ({ key, value: undefined }));
  }
  return [];
}
