import { codeOf } from '@rrmq/raft/internal';
import { RowKind, TOPIC_KINDS, slotKey } from '../../store/keys.ts';
import type { Change, StoreReader } from '../../store/store-map.ts';
import type { Store, StoreHost } from '../../store/store.ts';
import type { QueueState } from '../queue-state.ts';

/** Limits for one transaction. A full transaction takes a few ms on LMDB's thread and 1 to 2 ms on the event loop. */
const STEP = { entries: 4096, bytes: 1_048_576 };

interface SweeperOptions {
  readonly state: QueueState;
  readonly store: Store;
  readonly rest: StoreHost['rest'];
  /** Called when a transaction fails in a way that makes further writes unsafe. */
  readonly onFailure: (error: Error) => void;
}

/** One transaction of a sweep. It removes either obsolete records or the markers of deleted topics. */
interface Step {
  readonly changes: readonly Change[];
  /** Called when the changes are durable. */
  done(): void;
}

/**
 * Removes the records of deleted topics and discarded restores from the store after the deletion is flushed. The
 * sweeper uses small transactions with pauses between them, and continues even if no new commands arrive.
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

  /** Rethrows the error of a failed transaction. After such an error, the store must not be written again. */
  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Starts sweeping unless a sweep is already running. Called after each successful flush. */
  flushed(): void {
    if (this.#stopped || this.#isSweeping) return;
    this.#isSweeping = true;
    this.#sweeping = this.#sweep();
  }

  /** Stops the sweeper, and resolves when it has finished using the store. */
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
      // A write to a full disk has no effect. The next flush frees some space and restarts the sweep.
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
  // Wait until the deletion is flushed. Before that, the deletion is not durable, and some records may still be
  // unwritten.
  const isFlushed = (index: number | undefined) =>
    index !== undefined && index <= dirty.flushedThrough;
  if (dirty.cleanThrough < discardedThrough && isFlushed(dirty.discardedBy)) {
    const changes = leftoversBetween(store, 0, discardedThrough);
    if (changes.length > 0) return { changes, done: () => undefined };
    dirty.cleanThrough = discardedThrough;
  }
  const [first] = deletedTopics.keys();
  if (first === undefined || !isFlushed(deletedTopics.get(first))) return undefined;
  // Short-lived topics tend to occupy neighboring slots, so remove their data with a single range scan.
  const slots = [first];
  for (let slot = first + 1; slots.length < STEP.entries; slot += 1) {
    if (!isFlushed(deletedTopics.get(slot))) break;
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
