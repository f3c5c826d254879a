import type { LoggedCommands } from '@rrmq/raft';
import type { BlockPositions } from './message-block.ts';
import type { MessageRun } from './message-run.ts';
import type { StoreCompactor } from './store-compactor.ts';
import type { Change, RowChange, RowReader, StoreMap, WriteLevels } from './store-map.ts';

/**
 * The queue's persistent storage: a map from byte keys to byte values, sorted by key. Reads are synchronous. A write is
 * a transaction that is first *committed* (visible to reads) and then *flushed* (safe from a crash).
 *
 * `PagedStore` implements this interface on top of LMDB (`node-lmdb-store.ts`) or memory (`memory-store.ts`). Both pass
 * `test/support/store-conformance.ts`.
 */
export interface Store extends StoreMap, RowReader {
  /** Writes a transaction. `rows` is iterated asynchronously before the commit, with yields to the event loop. */
  write(changes: readonly AnyChange[], rows?: Iterable<RowChange>): WriteLevels;
  /** Returns the first messages of a range in sequence order. Returns at least one if any exists. */
  runs(range: MessageRange): MessageRun[];
  /** Returns a single message. */
  message(slot: number, sequence: number): MessageRun | undefined;
  /** Index of the earliest log entry that may contain the body of a stored message, or `undefined` if there is none. */
  readonly neededFrom: number | undefined;
  /**
   * Starts copying the bodies in log entries up to `through` into the store. `neededFrom` advances when the copy is
   * done.
   */
  release(through: number): void;
  /**
   * A counter that increases whenever bodies are moved from the log into the store. Batches that were read before an
   * increase may still point into the log.
   */
  readonly moves: number;
  /** Whether a write has yielded to the event loop, and continues without waiting for the disk. */
  readonly isComputing?: boolean;
}

/** A topic's messages with sequences from `from` to `through`, inclusive. */
export interface MessageRange {
  /** The topic's slot. */
  readonly place: number;
  readonly from: number;
  readonly through: number;
}

export type AnyChange = Change | MessageChange;

/** A change to messages within one block of one topic. `place` is the topic's slot. */
type MessageChange = RunPut | BodyMove | BlockRemoval;

/** Adds messages to the store (`put`), or overwrites one message and its body (`replace`). */
interface RunPut {
  readonly kind: 'put' | 'replace';
  readonly place: number;
  readonly run: MessageRun;
}

/** Copies the bodies of a range of messages from the log into the store. */
export interface BodyMove extends MessageRange {
  readonly kind: 'move';
}

/** Removes messages of one block, whether they are stored on its page or individually. */
export interface BlockRemoval {
  readonly kind: 'remove';
  readonly place: number;
  /** The first sequence of the block. */
  readonly start: number;
  readonly positions: BlockPositions;
}

/**
 * Manages the stores in a data directory. Each store has a generation number, starting at 1, and at most one is open.
 * The current store is `state-<generation>.mdb`, and an incoming snapshot is `state-<generation>.receiving.mdb`.
 */
export interface StoreHost {
  /** Compacts the file of the open store. Is `undefined` before `open`, or if the host does not support compaction. */
  readonly compactor?: StoreCompactor | undefined;
  /**
   * Opens the store of a generation and deletes all others, at the latest when they are closed. If the directory has no store, generation 1 is created
   * empty. Rejects with `StoreCorrupt`, and deletes nothing, if the store is missing or invalid. The bodies of new
   * messages stay in `log` until it is compacted, or are copied into the store if there is no log. A first store whose
   * creation was interrupted is created again if the log needs no store.
   */
  open(generation: number, log?: LoggedCommands): Promise<Store>;
  /** Creates an empty store for an incoming snapshot, replacing any earlier attempt for this generation. */
  receive(generation: number): Promise<ReceivingStore>;
  /** Yields to the event loop. Long scans call this periodically. */
  turn(): Promise<void>;
  /** Resolves after a short pause that leaves the disk free for other writes. */
  rest(): Promise<void>;
}

export interface ReceivingStore {
  readonly store: Store;
  /** Closes the store and durably renames it to the file name of its generation. */
  keep(): Promise<void>;
  /** Closes and deletes the store. */
  discard(): Promise<void>;
}
