import { VERSION_MAX } from '@rrmq/contract/features';

/** An ordered key-value store with no knowledge of messages. */
export interface StoreMap extends StoreReader {
  /**
   * Approximate number of bytes that can be written without growing the file. Space that the latest changes have freed
   * is not included yet.
   */
  readonly reusableBytes: number;
  /**
   * Applies the changes atomically. Transactions are committed and flushed in call order, and the caller must not
   * modify the keys or values until then. A write that fails with `ENOSPC` has no effect and may be retried. After any
   * other failure, the state on disk is unknown and the store must not be written again.
   */
  write(changes: readonly Change[]): WriteLevels;
  /** Returns a stable view of the currently committed data. Closing the store closes all open views. */
  snapshot(): StoreView;
  /** Waits for in-flight writes and closes the store. No method may be called afterward. */
  close(): Promise<void>;
}

export interface StoreReader {
  /** Returns a copy of the value. */
  get(key: Buffer): Buffer | undefined;
  /** Returns copies of the first entries with `from <= key < to`, in key order. Returns at least one if any exists. */
  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[];
}

/** Bounds the memory and time of one read. */
export interface RangeLimit {
  readonly entries: number;
  /** The read stops when the values reach this total size. */
  readonly bytes: number;
}

export interface StoreView extends StoreReader {
  /** Releases the view, which otherwise keeps old pages from being reused. Idempotent. Later reads throw. */
  close(): void;
}

export interface StoreEntry {
  readonly key: Buffer;
  readonly value: Buffer;
}

/**
 * Sets a key to `value`, or deletes the key if `value` is `undefined`. Deleting a missing key is allowed. Keys are 1 to
 * 1,978 bytes long, which is LMDB's limit at the default page size.
 */
export interface Change {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
}

/** Sets a row's payload to `held`, or deletes the row if `held` is `undefined`. See `keys.ts` and `sealing.ts`. */
export interface RowChange {
  readonly key: string;
  readonly held: Buffer | undefined;
}

/** A row's key as a Latin-1 string (see `keys.ts`) and its payload. */
export interface Row {
  readonly key: string;
  readonly value: Buffer;
}

/** Reads row payloads, without their version and checksum. */
export interface RowReader {
  row(key: string): Buffer | undefined;
  /** Returns the first rows in a key range, like `StoreReader.range`. */
  rows(from: string, to: string, limit: RangeLimit): Row[];
}

/** The two stages of a write. If `committed` rejects, `flushed` rejects with the same error, so callers may await either. */
export interface WriteLevels {
  readonly committed: Promise<void>;
  readonly flushed: Promise<void>;
}

/** Combines the two promises. A caller can await either one without causing an unhandled rejection on the other. */
export function writeLevels(committed: Promise<void>, flushed: Promise<void>): WriteLevels {
  committed.catch(() => undefined);
  flushed.catch(() => undefined);
  return { committed, flushed };
}

/** Thrown when the store is corrupt, or was written in a format that this release does not support. */
export class StoreCorrupt extends Error {
  override readonly name: string = 'StoreCorrupt';
}

/** Thrown when stored bytes fail a checksum or cannot be read. Other inconsistencies can also be caused by a bug. */
export class StoreDamaged extends StoreCorrupt {}

/** Thrown when the log or the store needs a newer release. The node must exit, because it cannot apply the rules. */
export class VersionUnsupported extends StoreCorrupt {
  override readonly name = 'VersionUnsupported';
}

/** Throws `VersionUnsupported` if `version` is newer than the `supported` version. */
export function ensureSupported(version: number, supported: number = VERSION_MAX): void {
  if (version <= supported) return;
  throw new VersionUnsupported(
    `the cluster is at version ${version}, but this release supports versions up to ${supported}`,
  );
}

/** Throws `StoreCorrupt` with the message `problem` unless the condition holds. */
export function ensure(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new StoreCorrupt(problem);
}

/** Default limits for one read. A read of this size blocks the event loop for 2 to 3 ms. */
const PORTION: RangeLimit = { entries: 1000, bytes: 524_288 };

/** Lazily yields the entries with `from <= key < to`, one bounded read at a time. */
export function* portionsOf(
  reader: StoreReader,
  from: Buffer,
  to: Buffer,
  portion = PORTION,
): Generator<readonly StoreEntry[]> {
  let next = from;
  for (;;) {
    const entries = reader.range(next, to, portion);
    const last = entries.at(-1);
    if (last === undefined) return;
    yield entries;
    next = keyAfter(last.key);
  }
}

/** Like `portionsOf`, but yields one entry at a time. */
export function* entriesIn(
  ...range: Parameters<typeof portionsOf>
): Generator<StoreEntry, undefined> {
  for (const entries of portionsOf(...range)) yield* entries;
}

/** Returns the smallest key that sorts after `key`. */
export function keyAfter(key: Buffer): Buffer {
  return Buffer.concat([key, Buffer.alloc(1)]);
}

/** Creates a view that delegates to `reader`. The view stays in the `open` set until the view is closed. */
export function trackedView(
  open: Set<StoreView>,
  reader: StoreReader,
  release?: () => void,
): StoreView {
  let current: StoreReader | undefined = reader;
  const opened = (): StoreReader => {
    if (current === undefined) throw new Error('the store view is closed');
    return current;
  };
  const view: StoreView = {
    get: (key) => opened().get(key),
    range: (from, to, limit) => opened().range(from, to, limit),
    close() {
      current = undefined;
      if (open.delete(view)) release?.();
    },
  };
  open.add(view);
  return view;
}
