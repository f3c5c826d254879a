import { TWO_32 } from '../../bytes/byte-reader.ts';
import { HashIndex } from '../../collections/hash-index.ts';
import { ensure } from '../../store/store-map.ts';
import type { Flushable } from '../persistence/flushable.ts';
import type { Rows } from '../persistence/rows.ts';
import {
  DedupPage,
  PAGE_BYTES_MAX,
  type PagedRecord,
  hashName,
  toHashesKey,
  toPageKey,
  toPageNumber,
} from './dedup-page.ts';

/** A node indexes all pages when it starts. This many hold up to 1.5 million IDs, whose index takes 16 MiB. */
const DEDUP_PAGES_MAX = 24_576;

/** The paged IDs of one topic. */
interface TopicPages {
  readonly slot: number;
  /** Maps the hash of each ID to the number of its page, minus `base`. */
  readonly index: HashIndex;
  readonly base: number;
  /** The pages that have changed since the last flush, by number. */
  readonly open: Map<number, OpenPage>;
  /** Number of pages. */
  count: number;
  /** The number of the newest page, which may have been deleted since. */
  last: number;
}

interface OpenPage {
  readonly page: DedupPage;
  /** Whether an earlier version of the page has a row. */
  readonly hasRow: boolean;
}

/**
 * Stores dedup IDs in the order of their messages, with `pagedDedupIds`. A row for each random ID
 * would change one page of the store when it is added, and another when it expires. An index in
 * memory leads from the hash of an ID to its page, where the ID itself is compared.
 *
 * Nodes can page different IDs, so whether an ID is paged must never affect a result. IDs are
 * passed as names (see `dedup-page.ts`).
 */
export class PagedIds implements Flushable {
  readonly #rows: Rows;
  readonly #pagesMax: number;
  readonly #seed: () => number;
  /** The topics that have paged IDs, by slot. */
  readonly #topics = new Map<number, TopicPages>();
  readonly #changed = new Set<TopicPages>();
  #pages = 0;
  #openPages = 0;

  constructor(rows: Rows, seed: () => number, pagesMax = DEDUP_PAGES_MAX) {
    this.#rows = rows;
    this.#seed = seed;
    this.#pagesMax = pagesMax;
  }

  get dirtyBytes(): number {
    return this.#openPages * PAGE_BYTES_MAX;
  }

  /** Adds a stored page to the index. A topic's pages must be loaded in order. */
  load(slot: number, number: number, hashes: readonly number[]): void {
    const topic = this.#topics.get(slot) ?? this.#addTopic(slot, number);
    for (const hash of hashes)
      ensure(topic.index.add(hash, number - topic.base), 'two paged dedup IDs have the same hash');
    this.#countPage(topic, number);
  }

  get(slot: number, name: string): PagedRecord | undefined {
    const topic = this.#topics.get(slot);
    if (topic === undefined) return undefined;
    const hash = hashName(name);
    const offset = topic.index.get(hash);
    if (offset === 0) return undefined;
    const page = this.#read(topic, topic.base + offset);
    return page.read(findIndexed(page, hash), name);
  }

  /**
   * Adds an ID whose sequence is the highest of its slot. Returns false if there is no room, or if
   * another ID has the same hash.
   */
  add(slot: number, name: string, record: PagedRecord): boolean {
    const number = toPageNumber(record.sequence);
    const known = this.#topics.get(slot);
    const open = known?.open.get(number);
    const stored = !open && known?.last === number ? this.#readRow(known, number) : undefined;
    const isNewPage = open === undefined && stored === undefined;
    if (isNewPage && this.#pages >= this.#pagesMax) return false;
    const topic = known ?? this.#addTopic(slot, number);
    const offset = number - topic.base;
    const hash = hashName(name);
    // Only a jump of the sequences can overflow the offset. The index is replaced once it is empty.
    if (offset >= TWO_32 || topic.index.get(hash) !== 0) return false;
    const { page } = open ?? this.#open(topic, number, stored);
    if (!page.hasRoomFor(name)) return false;
    page.append(hash, name, record);
    topic.index.add(hash, offset);
    if (isNewPage) this.#countPage(topic, number);
    return true;
  }

  /** Deletes an ID, and returns whether it was paged. */
  delete(slot: number, name: string): boolean {
    const topic = this.#topics.get(slot);
    if (topic === undefined) return false;
    const hash = hashName(name);
    const offset = topic.index.get(hash);
    if (offset === 0) return false;
    const number = topic.base + offset;
    const { page, hasRow } =
      topic.open.get(number) ?? this.#open(topic, number, this.#readRow(topic, number));
    const at = findIndexed(page, hash);
    if (page.read(at, name) === undefined) return false;
    page.remove(at);
    topic.index.delete(hash);
    if (!page.isEmpty) return true;
    if (hasRow) {
      this.#rows.delete(toPageKey(slot, number));
      this.#rows.delete(toHashesKey(slot, number));
    }
    topic.open.delete(number);
    this.#openPages -= 1;
    this.#pages -= 1;
    topic.count -= 1;
    if (topic.count === 0) this.forgetSlot(slot);
    return true;
  }

  /** Drops the index and the unflushed pages of a topic. The sweeper removes the stored pages. */
  forgetSlot(slot: number): void {
    const topic = this.#topics.get(slot);
    if (topic === undefined) return;
    this.#topics.delete(slot);
    this.#changed.delete(topic);
    this.#pages -= topic.count;
    this.#openPages -= topic.open.size;
  }

  beginFlush(): void {
    for (const { slot, open } of this.#changed) {
      for (const [number, { page }] of open) {
        this.#rows.put(toPageKey(slot, number), page.finish());
        this.#rows.put(toHashesKey(slot, number), page.encodeHashes());
      }
      open.clear();
    }
    this.#changed.clear();
    this.#openPages = 0;
  }

  #addTopic(slot: number, firstPage: number): TopicPages {
    const index = new HashIndex(this.#seed());
    const topic = { slot, index, base: firstPage - 1, open: new Map(), count: 0, last: firstPage };
    this.#topics.set(slot, topic);
    return topic;
  }

  #countPage(topic: TopicPages, number: number): void {
    topic.last = number;
    topic.count += 1;
    this.#pages += 1;
  }

  #open(topic: TopicPages, number: number, stored: Buffer | undefined): OpenPage {
    const open = { page: DedupPage.open(stored), hasRow: stored !== undefined };
    topic.open.set(number, open);
    this.#changed.add(topic);
    this.#openPages += 1;
    return open;
  }

  #read(topic: TopicPages, number: number): DedupPage {
    return (
      topic.open.get(number)?.page ?? new DedupPage(this.#readRow(topic, number) ?? NO_ENTRIES)
    );
  }

  #readRow({ slot }: TopicPages, number: number): Buffer | undefined {
    return this.#rows.get(toPageKey(slot, number));
  }
}

const NO_ENTRIES = Buffer.alloc(0);

function findIndexed(page: DedupPage, hash: number): number {
  const at = page.find(hash);
  ensure(at >= 0, 'a paged dedup ID is missing from the store');
  return at;
}
