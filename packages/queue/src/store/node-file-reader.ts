// Reads a store without LMDB, for the tools that must survive any damage and change no file.
import { closeSync, fstatSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { readAroundErrors, codeOf } from '@rrmq/raft/internal';
import { Cache } from '../collections/cache.ts';
import {
  FORMAT,
  LmdbPages,
  MAGIC,
  type PageNode,
  type TreeName,
  readChild,
  readU64,
} from './node-lmdb-pages.ts';
import {
  type RangeLimit,
  StoreCorrupt,
  StoreDamaged,
  type StoreEntry,
  type StoreReader,
  keyAfter,
} from './store-map.ts';

/** Offsets in a header. See `node-lmdb-pages.ts`. */
const At = {
  kind: 18,
  magic: 24,
  format: 28,
  pageBytes: 48,
  freeFlags: 52,
  dataFlags: 100,
  records: 128,
  lastPage: 144,
  transaction: 152,
  end: 160,
} as const;
const HEADER_KIND = 8;
/** The flags that change how LMDB reads a file. Only the integer keys of the free tree are set. */
const FORMAT_FLAGS = 0x207f;
const INTEGER_KEYS = 8;
const PAGE_SIZES = [4096, 8192, 16_384, 32_768, 65_536];

/** The store walk looks up records near those that it has just read. */
const CACHED_PAGES_MAX = 2048;

/** LMDB can forget a few free pages. More than this beyond the end of the file is a wrong count. */
const FORGOTTEN_PAGES_MAX = 4096;

/** Reads one of the last two transactions of a file that nothing writes. Throws `StoreCorrupt`. */
export class StoreFileReader implements StoreReader {
  readonly #name: string;
  readonly #descriptor: number;
  readonly #pages: LmdbPages;
  readonly #header: Buffer;
  readonly #hasBothHeaders: boolean;
  readonly #nodes = new Cache<string, PageNode[]>(CACHED_PAGES_MAX, () => 1);
  #root: ReturnType<LmdbPages['readRoot']>;

  constructor(file: string, transaction: 'current' | 'previous' = 'current') {
    this.#name = basename(file);
    try {
      this.#descriptor = openSync(file, 'r');
    } catch (error) {
      throw codeOf(error) === 'ENOENT' ? new StoreCorrupt(`${file} is missing`) : error;
    }
    this.#pages = new LmdbPages(this.#descriptor, this.#name);
    const headers = readHeaders(this.#descriptor);
    const header = headers[transaction === 'current' ? 0 : 1];
    if (header === undefined) {
      this.close();
      throw new StoreDamaged(`${file} is not an LMDB file (format ${FORMAT})`);
    }
    this.#header = header;
    this.#hasBothHeaders = headers.length === 2;
  }

  /** The size that the header declares. LMDB does not write the free pages at the end of a file. */
  get declaredBytes(): number {
    return (readU64(this.#header, At.lastPage) + 1) * this.#header.readUInt32LE(At.pageBytes);
  }

  get(key: Buffer): Buffer | undefined {
    return this.range(key, keyAfter(key), { entries: 1, bytes: 1 })[0]?.value;
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    const entries: StoreEntry[] = [];
    let bytes = 0;
    /** Returns whether the range continues after the page. */
    const visit = (page: number, depth: number): boolean => {
      const name = `${page} ${depth}`;
      const nodes =
        this.#nodes.get(name) ?? this.#nodes.set(name, this.#pages.readNodes(page, depth === 1));
      const start = findStart(nodes, from);
      for (const [offset, node] of nodes.slice(start).entries()) {
        if ((depth === 1 || offset > 0) && node.key.compare(to) >= 0) return false;
        if (depth > 1) {
          if (visit(readChild(node), depth - 1)) continue;
          return false;
        }
        const previous = entries.at(-1)?.key;
        if (previous === undefined && node.key.compare(from) < 0) continue;
        // Callers continue after the last key, so keys that go backward would make them loop.
        this.#pages.ensure(
          previous === undefined || previous.compare(node.key) < 0,
          page,
          'has misplaced keys',
        );
        const value = Buffer.from(this.#pages.readValue(node));
        bytes += value.length;
        entries.push({ key: Buffer.from(node.key), value });
        if (entries.length >= limit.entries || bytes >= limit.bytes) return false;
      }
      return true;
    };
    this.#root ??= this.#pages.readRootFrom(this.#header, 'data');
    if (this.#root !== undefined) visit(this.#root.root, this.#root.depth);
    return entries;
  }

  /** Checks that both headers are valid, and that the file has every page that holds data. */
  checkSize(): void {
    if (!this.#hasBothHeaders) throw new StoreDamaged(`${this.#name} has a damaged LMDB header`);
    const pageBytes = this.#header.readUInt32LE(At.pageBytes);
    const filePages = Math.floor(fstatSync(this.#descriptor).size / pageBytes);
    let missing = this.declaredBytes / pageBytes - filePages;
    if (missing <= 0) return;
    this.#walk('free', (first, count) => {
      missing -= Math.max(0, first + count - Math.max(first, filePages));
    });
    if (missing > FORGOTTEN_PAGES_MAX)
      throw new StoreDamaged(`${this.#name} is ${missing} pages shorter than its header says`);
    // The walk fails at a page that holds data and lies beyond the end of the file.
    if (missing > 0) this.#walk('data', () => undefined);
  }

  /**
   * Checks that no page has two uses. LMDB would overwrite a page in use that is also listed as
   * free. Call `checkSize` first, which bounds the memory that this needs.
   */
  checkAllocation(): void {
    const isTaken = new Uint8Array(readU64(this.#header, At.lastPage) + 1);
    const take = (first: number, count: number): void => {
      for (let page = first; page < first + count; page += 1) {
        this.#pages.ensure(isTaken[page] === 0, page, 'is allocated twice, or out of range');
        isTaken[page] = 1;
      }
    };
    take(0, 2);
    this.#walk('data', take);
    this.#walk('free', take);
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  /** Passes a tree's own pages to `take`, and for the free tree also the pages that it lists. */
  #walk(tree: TreeName, take: (first: number, count: number) => void): void {
    let records = 0;
    const visit = (number: number, depth: number): void => {
      take(number, 1);
      for (const node of this.#pages.readNodes(number, depth === 1)) {
        if (depth > 1) {
          visit(readChild(node), depth - 1);
          continue;
        }
        records += 1;
        const { page, at, key } = node;
        const value = this.#pages.readValue(node);
        const linkAt = at + 8 + key.length;
        if (page.readUInt16LE(at + 4) === 1)
          take(readU64(page, linkAt), readU64(page, linkAt + 16));
        if (tree === 'data') continue;
        // The key is the transaction that freed the pages.
        const freedBy = key.length === 8 ? readU64(key, 0) : 0;
        const isPast = freedBy > 0 && freedBy <= readU64(this.#header, At.transaction);
        this.#pages.ensure(
          isPast && this.#pages.isFreeList(value),
          number,
          'has a damaged free list',
        );
        listFreePages(value, take);
      }
    };
    const top = this.#pages.readRootFrom(this.#header, tree);
    if (top !== undefined) visit(top.root, top.depth);
    if (tree === 'data' && records !== readU64(this.#header, At.records))
      throw new StoreDamaged(`${this.#name} does not have as many records as its header says`);
  }
}

/** Returns the valid headers, newest first. */
function readHeaders(descriptor: number): Buffer[] {
  const file = {
    readNow: (target: Uint8Array, at: number) => readSync(descriptor, target, 0, target.length, at),
  };
  const read = (at: number): Buffer => readAroundErrors(file, at, At.end);
  const first = read(0);
  // The page size says where the second header is, but the first header may be the damaged one.
  const pageBytes =
    PAGE_SIZES.find((bytes) => isHeader(read(bytes), 1, bytes)) ?? first.readUInt32LE(At.pageBytes);
  return [first, read(pageBytes)]
    .filter((header, number) => isHeader(header, number, pageBytes))
    .toSorted((a, b) => readU64(b, At.transaction) - readU64(a, At.transaction));
}

/**
 * Returns whether a file is what remains if LMDB's first write, of the two header pages, is interrupted.
 * A kill leaves too few bytes, and a power cut can leave zeros.
 */
export function isUnfinishedStore(file: string): boolean {
  const size = statSync(file, { throwIfNoEntry: false })?.size;
  if (size === undefined || size > 2 * Math.max(...PAGE_SIZES)) return false;
  const bytes = readFileSync(file);
  if (isZeros(bytes)) return true;
  if (bytes.length < At.end) return false;
  const pageBytes = bytes.readUInt32LE(At.pageBytes);
  const isFirstHeader = isHeader(bytes, 0, pageBytes) && readU64(bytes, At.transaction) === 0;
  return isFirstHeader && isZeros(bytes.subarray(pageBytes));
}

const isZeros = (bytes: Buffer): boolean => bytes.every((byte) => byte === 0);

function isHeader(header: Buffer, number: number, pageBytes: number): boolean {
  const transaction = readU64(header, At.transaction);
  return [
    (header.readUInt16LE(At.kind) & HEADER_KIND) !== 0,
    header.readUInt32LE(At.magic) === MAGIC,
    header.readUInt16LE(At.format) === FORMAT,
    header.readUInt32LE(At.pageBytes) === pageBytes && PAGE_SIZES.includes(pageBytes),
    (header.readUInt16LE(At.freeFlags) & FORMAT_FLAGS) === INTEGER_KEYS,
    (header.readUInt16LE(At.dataFlags) & FORMAT_FLAGS) === 0,
    readU64(header, At.lastPage) >= 1,
    // Transactions alternate between the two headers, which both start at 0.
    transaction === 0 || transaction % 2 === number,
    Number.isSafeInteger(transaction) && transaction >= 0,
  ].every(Boolean);
}

/** Returns the position of the last node whose key is at most `key`, or 0 if there is none. */
function findStart(nodes: readonly PageNode[], key: Buffer): number {
  let low = 0;
  for (let high = nodes.length - 1; low < high;) {
    const middle = Math.ceil((low + high) / 2);
    if (nodes[middle]?.key.compare(key) === 1) high = middle - 1;
    else low = middle;
  }
  return low;
}

/** Reads a count and that many numbers. 0 is a gap, and -n precedes the first of n pages. */
function listFreePages(list: Buffer, take: (first: number, count: number) => void): void {
  for (let index = 1, count = 1; index <= readU64(list, 0); index += 1) {
    const number = readU64(list, index * 8);
    if (number > 0) take(number, count);
    count = number < 0 ? -number : 1;
  }
}
