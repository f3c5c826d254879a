import type { LoggedCommands } from '@rrmq/raft';
import type { BlockPositions } from './message-block.ts';
import type { MessageRun } from './message-run.ts';
import type { Change, RowChange, RowReader, StoreMap, WriteLevels } from './store-map.ts';

/**
 * Where the queue keeps its state: an ordered map from keys to values, both bytes, in the order of the keys' bytes.
 * Reads are synchronous and see what is committed; writes are transactions, with two moments that matter:
 * *committed* – reads see it – and *flushed* – it survives a crash. This is `PagedStore`, over a map on disk
 * (`node-lmdb-store.ts`) or in memory (`memory-store.ts`, for the simulator); both pass `test/store-conformance.ts`.
 */
export interface Store extends StoreMap, RowReader {
  /** `rows` are looked at some time before the changes are committed, with turns for others between them. */
  write(changes: readonly AnyChange[], rows?: Iterable<RowChange>): WriteLevels;
  /** The first messages of a range, in their order; one at least if there is one. */
  runs(range: MessageRange): MessageRun[];
  /** One message, by itself. */
  message(slot: number, sequence: number): MessageRun | undefined;
  /** The first entry of the log in which a body may lie that the store holds; `undefined`: there is none. */
  readonly neededFrom: number | undefined;
  /** Begins to copy what lies in the entries through this one, in small steps: `neededFrom` tells when that is done. */
  release(through: number): void;
  /** Rises whenever bodies were moved: runs that were read before may still point into the log. */
  readonly moves: number;
}

/** Messages `from … through` of a topic. */
export interface MessageRange {
  /** The topic's slot. */
  readonly place: number;
  readonly from: number;
  readonly through: number;
}

export type AnyChange = Change | JointChange;

/** A change of messages of one block, in one topic. In all of them `place` is the topic's slot. */
type JointChange = RunPut | BodyMove | BlockRemoval;

/** Messages come into the store; `replace`: one message, with its body, takes the place of the one that has its sequence. */
interface RunPut {
  readonly kind: 'put' | 'replace';
  readonly place: number;
  readonly run: MessageRun;
}

/** The bodies of messages `from … through` come into the store, as far as they lie in the log. */
export interface BodyMove extends MessageRange {
  readonly kind: 'move';
}

/** Messages of a block leave the store, be they on its page or alone. */
export interface BlockRemoval {
  readonly kind: 'remove';
  readonly place: number;
  /** The first sequence of the block. */
  readonly start: number;
  readonly positions: BlockPositions;
}

/**
 * The stores of one data directory, one per generation, from 1; at most one is open. The one in force is
 * `state-<generation>.mdb`; one that is being received is `state-<generation>.receiving.mdb`.
 */
export interface StoreHost {
  /**
   * Opens the store of a generation and removes all others. Generation 1 is made, empty and durable, when there is none
   * at all; rejects with `StoreCorrupt` when the store is missing, or is none, and leaves the others alone. Bodies of new
   * messages stay in `log` as long as it holds them; without one the store takes them in.
   */
  open(generation: number, log?: LoggedCommands): Promise<Store>;
  /** Begins an empty store beside the one that is open; a former one of this generation that was not kept is removed. */
  receive(generation: number): Promise<ReceivingStore>;
  /** Resolves after other work of this process had a turn: long walks wait for it now and then. */
  turn(): Promise<void>;
  /** Resolves after a while in which the disk was left to others. */
  rest(): Promise<void>;
}

export interface ReceivingStore {
  readonly store: Store;
  /** Closes the store and gives it the name of its generation; durable on return. */
  keep(): Promise<void>;
  /** Closes the store and removes it. */
  discard(): Promise<void>;
}
