// Parses an LMDB file with ordinary reads. LMDB trusts its pages, so it can crash the process when
// it meets a damaged one, and its memory map turns an unreadable block into a signal.
import { fstatSync, readSync } from 'node:fs';
import { codeOf } from '@rrmq/raft/internal';
import { StoreDamaged } from './store-map.ts';

/*
 * The parts of LMDB's data format 2 that are read here. Pages 0 and 1 each hold a header, and the
 * one with the higher transaction number is current. Offsets in a page start after its 24 bytes.
 *
 *     header  | 24 bytes | u32 magic | u32 format | 16 bytes | free tree | data tree
 *             | u64 last page | u64 transaction |
 *     tree    | u32 page size | u16 flags | u16 depth | 32 bytes | u64 root page |
 *     page    | u64 number | u64 transaction | u16 | u16 kind | u16 end of offsets
 *             | u16 start of nodes | u16 offsets of the nodes | unused | nodes |
 *     branch  | u48 child page | u16 key length | key |
 *     leaf    | u32 value length | u16 is large | u16 key length | key | value or link |
 *     link    | u64 first overflow page | u64 transaction | u64 number of pages |
 */
export const MAGIC = 0xbeefc0de;
export const FORMAT = 2;
const HEADER_BYTES = 160;
const TREE_AT = { free: 48, data: 96 } as const;
const PAGE_HEADER_BYTES = 24;
const NODE_HEADER_BYTES = 8;
const LINK_BYTES = 24;
const PageKind = { branch: 1, leaf: 2, overflow: 4 } as const;
/** The higher bits of a page's kind only have a meaning in memory. */
const KIND_MASK = 0xff;
/** The limit of LMDB's own cursors. */
const DEPTH_MAX = 32;
/** Exceeds any value that the queue writes, and the free list of any transaction. */
const VALUE_BYTES_MAX = 268_435_456;

export type TreeName = keyof typeof TREE_AT;

export interface PageNode {
  readonly page: Buffer;
  /** Offset in the page. */
  readonly at: number;
  readonly key: Buffer;
}

export const readU64 = (bytes: Buffer, at: number): number => Number(bytes.readBigInt64LE(at));

/** Returns the page that a branch's node points to. */
export const readChild = ({ page, at }: PageNode): number => page.readUIntLE(at, 6);

/** Reads the pages of an open file. Call `readRoot` first. Every method can throw `StoreDamaged`. */
export class LmdbPages {
  /** The two headers as `readRoot` found them. */
  readonly headers = Buffer.alloc(2 * HEADER_BYTES);
  readonly #descriptor: number;
  readonly #name: string;
  #pageBytes = 0;
  #fileBytes = 0;
  #lastPage = 0;
  #transaction = 0;

  constructor(descriptor: number, name: string) {
    this.#descriptor = descriptor;
    this.#name = name;
  }

  /** Returns a tree's current root, or `undefined` if the tree is empty. A leaf has depth 1. */
  readRoot(tree: TreeName): { root: number; depth: number } | undefined {
    const first = this.#readHeader(0);
    const second = this.#readHeader(1);
    return this.readRootFrom(readU64(second, 152) > readU64(first, 152) ? second : first, tree);
  }

  /** Works like `readRoot`, but for the transaction of the given header. */
  readRootFrom(current: Buffer, tree: TreeName): { root: number; depth: number } | undefined {
    this.#pageBytes = current.readUInt32LE(TREE_AT.free);
    this.#fileBytes = fstatSync(this.#descriptor).size;
    this.#lastPage = readU64(current, 144);
    this.#transaction = readU64(current, 152);
    const depth = current.readUInt16LE(TREE_AT[tree] + 6);
    const root = readU64(current, TREE_AT[tree] + 40);
    if (depth === 0 && root === -1) return undefined;
    this.ensure(depth > 0 && depth <= DEPTH_MAX, root, 'has an invalid depth');
    return { root, depth };
  }

  /** Returns the nodes of a branch or leaf page. The first key of a branch page has no meaning. */
  readNodes(number: number, isLeaf: boolean): PageNode[] {
    const page = this.#readPage(number, isLeaf ? PageKind.leaf : PageKind.branch, this.#pageBytes);
    const offsetsEnd = PAGE_HEADER_BYTES + page.readUInt16LE(20);
    const nodesStart = PAGE_HEADER_BYTES + page.readUInt16LE(22);
    const hasOffsets = offsetsEnd > PAGE_HEADER_BYTES && offsetsEnd % 2 === 0;
    this.ensure(hasOffsets && offsetsEnd <= nodesStart && nodesStart <= page.length, number);
    const nodes: PageNode[] = [];
    let usedBytes = 0;
    for (let offset = PAGE_HEADER_BYTES; offset < offsetsEnd; offset += 2) {
      const at = PAGE_HEADER_BYTES + page.readUInt16LE(offset);
      const keyAt = at + NODE_HEADER_BYTES;
      this.ensure(at >= nodesStart && keyAt <= page.length, number);
      const keyEnd = keyAt + page.readUInt16LE(at + 6);
      const flags = page.readUInt16LE(at + 4);
      const valueBytes = flags === 0 ? page.readUInt32LE(at) : LINK_BYTES;
      const end = isLeaf ? keyEnd + valueBytes : keyEnd;
      this.ensure(end <= page.length && flags <= 1, number);
      usedBytes += end - at + (end % 2);
      nodes.push({ page, at, key: page.subarray(keyAt, keyEnd) });
    }
    // LMDB leaves no gaps between nodes, so a gap is a node that has lost its offset.
    this.ensure(usedBytes === page.length - nodesStart, number);
    return nodes;
  }

  /** Checks a count followed by page numbers and negative run lengths, which have no checksum. */
  isFreeList(value: Buffer): boolean {
    const count = value.length < 8 ? -1 : readU64(value, 0);
    if (count < 0 || (count + 1) * 8 > value.length) return false;
    for (let index = 1; index <= count; index += 1) {
      if (Math.abs(readU64(value, index * 8)) > this.#lastPage) return false;
    }
    return true;
  }

  /** Returns the value of a leaf's node. */
  readValue({ page, at, key }: PageNode): Buffer {
    const valueAt = at + NODE_HEADER_BYTES + key.length;
    const valueBytes = page.readUInt32LE(at);
    if (page.readUInt16LE(at + 4) === 0) return page.subarray(valueAt, valueAt + valueBytes);
    this.ensure(valueBytes <= VALUE_BYTES_MAX, readU64(page, 0));
    const first = readU64(page, valueAt);
    const pages = this.#readPage(first, PageKind.overflow, PAGE_HEADER_BYTES + valueBytes);
    this.ensure(pages.readUInt32LE(20) === readU64(page, valueAt + 16), first);
    return pages.subarray(PAGE_HEADER_BYTES);
  }

  #readHeader(number: number): Buffer {
    const header = this.#read(number, HEADER_BYTES);
    header.copy(this.headers, number * HEADER_BYTES);
    if (number === 0) this.#pageBytes = header.readUInt32LE(TREE_AT.free);
    const hasFormat = header.readUInt32LE(24) === MAGIC && header.readUInt16LE(28) === FORMAT;
    const hasPageSize =
      this.#pageBytes >= HEADER_BYTES && header.readUInt32LE(TREE_AT.free) === this.#pageBytes;
    this.ensure(hasFormat && hasPageSize, number, 'is not an LMDB header');
    return header;
  }

  #readPage(number: number, kind: number, bytes: number): Buffer {
    const isInFile = number * this.#pageBytes + bytes <= this.#fileBytes;
    this.ensure(number >= 2 && number <= this.#lastPage && isInFile, number, 'is missing');
    const page = this.#read(number, bytes);
    const isExpected = readU64(page, 0) === number && (page.readUInt16LE(18) & KIND_MASK) === kind;
    this.ensure(isExpected && page.readBigUInt64LE(8) <= this.#transaction, number);
    return page;
  }

  #read(number: number, bytes: number, isRetry = false): Buffer {
    const buffer = Buffer.allocUnsafe(bytes);
    try {
      const read = readSync(this.#descriptor, buffer, 0, bytes, number * this.#pageBytes);
      this.ensure(read === bytes, number, 'is missing');
      return buffer;
    } catch (error) {
      if (codeOf(error) !== 'EIO') throw error;
      if (isRetry) throw this.#damage(number, 'cannot be read (EIO)');
      return this.#read(number, bytes, true);
    }
  }

  ensure(holds: boolean, page: number, problem = 'is malformed'): void {
    if (!holds) throw this.#damage(page, problem);
  }

  #damage(page: number, problem: string): StoreDamaged {
    return new StoreDamaged(`page ${page} of ${this.#name} ${problem}`);
  }
}
