import { closeSync, openSync } from 'node:fs';
import { basename } from 'node:path';
import { checksumOf } from '../bytes/checksum.ts';
import { REFERENCES_KEY } from './body-mover.ts';
import { messageLocationOf } from './message-page.ts';
import { isUnsealed } from './message-run.ts';
import { LmdbPages, type PageNode, type TreeName, readChild } from './node-lmdb-pages.ts';
import { CHECKSUM_BYTES } from './sealing.ts';
import { StoreDamaged, keyAfter } from './store-map.ts';

/** How long the check blocks the event loop at a time. */
const SLICE_MS = 2;

const FIRST_KEY = Buffer.alloc(0);

/** A slice can end after a value of this size, and otherwise only at the end of a page. */
const LARGE_VALUE_BYTES = 4096;

interface FileCheckOptions {
  /** Returns the path of the file, which changes when the node installs a snapshot. */
  readonly file: () => string;
  /** Called between slices. It cancels the check by rejecting. */
  readonly pause: () => Promise<void>;
  /** With `state`, the check skips the free list and the records that only a restart reads. */
  readonly scope?: 'all' | 'state';
}

/**
 * Checks the structure of every page in use and the checksum of every record, and rejects with
 * `StoreDamaged`. The file may be written meanwhile. The check holds no transaction, because each
 * slice starts at the current root and continues after the last key that was checked.
 */
export async function checkStoreFile(options: FileCheckOptions): Promise<void> {
  const { file, pause, scope = 'all' } = options;
  const trees: TreeName[] = scope === 'all' ? ['free', 'data'] : ['data'];
  const end = scope === 'all' ? undefined : REFERENCES_KEY;
  for (const tree of trees) {
    const position: Position = { tree, next: FIRST_KEY, end };
    while (!advance(file(), position)) await pause();
  }
}

/** Checks the next slice, and returns whether it was the last one. */
function advance(path: string, position: Position): boolean {
  const slice = checkSlice(path, position);
  if (slice.kind !== 'failed') return slice.kind === 'done';
  // LMDB reuses a page only after later commits, and every commit changes a header. If the headers
  // are still the same, no write can have caused the error.
  const repeated = checkSlice(path, position);
  if (repeated.kind === 'failed' && repeated.headers.equals(slice.headers)) throw slice.error;
  return repeated.kind === 'done';
}

interface Position {
  readonly tree: TreeName;
  /** The records before this key have been checked. */
  next: Buffer;
  /** The values from this key on are not checked. */
  readonly end: Buffer | undefined;
}

type Slice =
  | { readonly kind: 'done' | 'paused' }
  | { readonly kind: 'failed'; readonly error: StoreDamaged; readonly headers: Buffer };

function checkSlice(path: string, position: Position): Slice {
  const descriptor = openSync(path, 'r');
  const pages = new LmdbPages(descriptor, basename(path));
  try {
    return { kind: new TreeWalk(pages, position).run() ? 'done' : 'paused' };
  } catch (error) {
    if (!(error instanceof StoreDamaged)) throw error;
    return { kind: 'failed', error, headers: pages.headers };
  } finally {
    closeSync(descriptor);
  }
}

/** The keys that a page may hold, according to its parents. */
interface KeyRange {
  readonly from: Buffer;
  readonly to: Buffer | undefined;
}

/** Walks one tree for the duration of one slice. */
class TreeWalk {
  readonly #pages: LmdbPages;
  readonly #position: Position;
  readonly #stopAtMs = performance.now() + SLICE_MS;

  constructor(pages: LmdbPages, position: Position) {
    this.#pages = pages;
    this.#position = position;
  }

  /** Returns whether the walk has reached the end of the tree. */
  run(): boolean {
    const top = this.#pages.readRoot(this.#position.tree);
    if (top === undefined) return true;
    return this.#visit(top.root, top.depth, { from: FIRST_KEY, to: undefined });
  }

  /** Checks a page and the pages below it. Returns false if the slice has ended first. */
  #visit(page: number, depth: number, range: KeyRange): boolean {
    const isLeaf = depth === 1;
    const stored = this.#pages.readNodes(page, isLeaf);
    const nodes = this.#position.tree === 'free' ? stored.map(withSortableKey) : stored;
    this.#pages.ensure(areSorted(nodes.slice(isLeaf ? 0 : 1), range), page, 'has misplaced keys');
    if (isLeaf) return this.#visitRecords(page, nodes);
    return nodes.every((node, index) => {
      const to = nodes[index + 1]?.key ?? range.to;
      if (to !== undefined && to.compare(this.#position.next) <= 0) return true;
      const from = index === 0 ? range.from : node.key;
      return this.#visit(readChild(node), depth - 1, { from, to });
    });
  }

  #visitRecords(page: number, nodes: readonly PageNode[]): boolean {
    const { tree, next, end } = this.#position;
    for (const node of nodes) {
      const { key } = node;
      if (key.compare(next) < 0 || (end !== undefined && key.compare(end) >= 0)) continue;
      const value = this.#pages.readValue(node);
      const isIntact = tree === 'free' ? this.#pages.isFreeList(value) : isIntactRecord(key, value);
      this.#pages.ensure(isIntact, page, 'has a damaged record');
      if (value.length < LARGE_VALUE_BYTES && node !== nodes.at(-1)) continue;
      this.#position.next = keyAfter(key);
      if (performance.now() >= this.#stopAtMs) return false;
    }
    return true;
  }
}

/** Reverses a key of the free list, which is a little-endian number. */
const withSortableKey = (node: PageNode): PageNode => ({
  ...node,
  key: Buffer.from(node.key.toReversed()),
});

function areSorted(nodes: readonly PageNode[], { from, to }: KeyRange): boolean {
  return nodes.every(({ key }, index) => {
    const next = nodes[index + 1]?.key ?? to;
    return (index > 0 || key.compare(from) >= 0) && (next === undefined || key.compare(next) < 0);
  });
}

export function isIntactRecord(key: Buffer, value: Buffer): boolean {
  if (!isUnsealed(value) || messageLocationOf(key) === undefined)
    return hasValidChecksum(key, value);
  // Earlier releases stored the large messages of a received snapshot without a checksum. The
  // version of such a message differs from that of a sealed message only in its lowest bit.
  return !hasValidChecksum(
    key,
    Buffer.concat([Buffer.of(value.readUInt8(0) ^ 1), value.subarray(1)]),
  );
}

function hasValidChecksum(key: Buffer, value: Buffer): boolean {
  const end = value.length - CHECKSUM_BYTES;
  const ofKey = checksumOf(key, 0, key.length);
  return end > 0 && value.readUInt32LE(end) === checksumOf(value, 0, end, ofKey);
}
