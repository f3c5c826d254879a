import { ByteReader } from '../../bytes/byte-reader.ts';
import { RowKind, endOf, lastU64Of, rowKey, slotPrefix } from '../../store/keys.ts';
import { ensure } from '../../store/store-map.ts';
import type { Flushable } from '../persistence/flushable.ts';
import { Decoded, ROW_BYTES, type Rows } from '../persistence/rows.ts';
import { CompletedIndex } from './completed-index.ts';
import {
  type CompletedMessage,
  type CompletedMeta,
  type EncodedCompleted,
  type MeasuredMeta,
  PAGE,
  PAGE_RECORDS_MAX,
  type PageRecords,
  type PlacedMessage,
  encodeCompleted,
  measureRecord,
  metaOfRecord,
  readCompleted,
  sequenceOfRecord,
} from './completed-page.ts';
import { type Counting, type JobData, addJobData, sizeOfRecordDetails } from './job-data.ts';
import { OpenRows } from './open-rows.ts';
import { type JobsOwner, ensureJobCounters } from './topic-jobs.ts';

/** A page is full at this size. Reading one message reads its page, and each flush rewrites the first and last page. */
const PAGE_BYTES_FULL = 32_768;

/** A page that is being changed. */
interface OpenPage {
  readonly key: string;
  readonly records: PageRecords;
  /** Total size of the records. */
  bytes: number;
  /** Whether the page has no row yet. */
  readonly isNew: boolean;
}

interface HistoryOwner extends JobsOwner {
  jobData: JobData | undefined;
}

const keyOf = (slot: number, page: number): string => rowKey(RowKind.completed, slot, page);

const isRecord = (record: Buffer | undefined): record is Buffer => record !== undefined;

/**
 * The completed messages of all topics. Each topic appends to its last page and expires messages from its first page,
 * so memory holds only the pages that have changed since the last flush. See `docs/decisions/0038-jobs.md`.
 */
export class CompletedMessages implements Flushable {
  readonly #rows: Rows;
  readonly #index: CompletedIndex;
  readonly #open = new OpenRows<OpenPage>();
  readonly #counting: () => Counting | undefined;
  #openBytes = 0;

  constructor(rows: Rows, counting: () => Counting | undefined) {
    this.#counting = counting;
    this.#rows = rows;
    this.#index = new CompletedIndex(rows);
  }

  /** Estimated cost of the changes that are not in `Rows` yet, in bytes. */
  get dirtyBytes(): number {
    return this.#openBytes + this.#open.size * ROW_BYTES + this.#index.dirtyBytes;
  }

  /** Appends a message, and returns its place. */
  add(topic: HistoryOwner, completed: EncodedCompleted): number {
    const jobs = ensureJobCounters(topic);
    const record = encodeCompleted(completed);
    const page = this.#edit(topic, jobs.lastPage);
    const place = jobs.lastPage * PAGE_RECORDS_MAX + page.records.length;
    if (page.records.push(record) === 1) jobs.pages += 1;
    page.bytes += record.length;
    this.#openBytes += record.length;
    this.#index.set(topic, completed.sequence, jobs.lastPage);
    if (jobs.completed === 0) jobs.oldestAt = completed.completion.at;
    jobs.completed += 1;
    const meta = metaOfRecord(record);
    jobs.completedBytes += meta.bytes;
    addJobData(topic, 'completed', sizeOfRecordDetails(this.#counting(), record, meta));
    if (page.records.length < PAGE_RECORDS_MAX && page.bytes < PAGE_BYTES_FULL) return place;
    this.#open.delete(topic.slot, jobs.lastPage);
    this.#save(page);
    jobs.lastPage += 1;
    return place;
  }

  find(topic: JobsOwner, sequence: number): CompletedMessage | undefined {
    const page = this.#pageOf(topic, sequence);
    const records = page === 0 ? [] : this.#read(topic, page);
    const record = records[positionIn(records, sequence)];
    return record && readCompleted(new ByteReader(record));
  }

  /**
   * Yields the messages before `place`, newest first. A page without messages yields its first place instead, so that
   * the caller can bound its work.
   */
  *before(topic: JobsOwner, place: number): Generator<PlacedMessage | number> {
    if (topic.jobs === undefined) return;
    const { firstPage, lastPage } = topic.jobs;
    const start = Math.min(lastPage, Math.floor((place - 1) / PAGE_RECORDS_MAX));
    for (let page = start; page >= firstPage; page -= 1) {
      const records = this.#read(topic, page);
      const first = page * PAGE_RECORDS_MAX;
      if (records.length === 0 && page < lastPage) yield first;
      for (let at = Math.min(records.length, place - first) - 1; at >= 0; at -= 1) {
        const record = records[at];
        if (record !== undefined)
          yield { ...readCompleted(new ByteReader(record)), place: first + at };
      }
    }
  }

  /** Works like `before`, but yields the messages after `place`, oldest first. An empty page yields its last place. */
  *after(topic: JobsOwner, place: number): Generator<PlacedMessage | number> {
    const { firstPage = 1, lastPage = 0 } = topic.jobs ?? {};
    const start = Math.max(firstPage, Math.floor((place + 1) / PAGE_RECORDS_MAX));
    for (let page = start; page <= lastPage; page += 1) {
      const records = this.#read(topic, page);
      const first = page * PAGE_RECORDS_MAX;
      if (records.length === 0 && page < lastPage) yield first + PAGE_RECORDS_MAX - 1;
      for (const [at, record] of records.entries()) {
        if (record !== undefined && first + at > place)
          yield { ...readCompleted(new ByteReader(record)), place: first + at };
      }
    }
  }

  at(topic: JobsOwner, place: number): PlacedMessage | undefined {
    const record = this.#read(topic, Math.floor(place / PAGE_RECORDS_MAX))[
      place % PAGE_RECORDS_MAX
    ];
    return record && { ...readCompleted(new ByteReader(record)), place };
  }

  /** Returns the first place of the first page whose messages all completed at `time` or later. */
  placeFrom(topic: JobsOwner, time: number): number {
    if (topic.jobs === undefined) return 0;
    const { firstPage, lastPage } = topic.jobs;
    const end = endOf(slotPrefix(RowKind.completed, topic.slot));
    let [low, high] = [firstPage, lastPage + 1];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      let record = this.#read(topic, middle).find(isRecord);
      if (record === undefined) {
        // The page was dropped, so the next one decides. Every page except the last one has a row.
        const next = this.#rows.next(keyOf(topic.slot, middle), end);
        record = this.#read(topic, next === undefined ? lastPage : lastU64Of(next.key)).find(
          isRecord,
        );
      }
      if (record !== undefined && metaOfRecord(record).at < time) low = middle + 1;
      else high = middle;
    }
    return low * PAGE_RECORDS_MAX;
  }

  /** Returns the message that completed first. Call this only while applying an entry. */
  oldest(topic: JobsOwner): CompletedMeta | undefined {
    const { completed = 0, firstPage = 0 } = topic.jobs ?? {};
    if (completed === 0) return undefined;
    const record = this.#edit(topic, firstPage).records.find(isRecord);
    ensure(record !== undefined, 'the oldest page of completed messages is missing');
    return metaOfRecord(record);
  }

  /** Removes a message. Returns `undefined` if the message is not retained. */
  remove(topic: HistoryOwner, sequence: number): MeasuredMeta | undefined {
    const number = this.#pageOf(topic, sequence);
    if (number === 0) return undefined;
    const jobs = ensureJobCounters(topic);
    const page = this.#edit(topic, number);
    const position = positionIn(page.records, sequence);
    const record = page.records[position];
    ensure(record !== undefined, `completed message ${sequence} is missing from its page`);
    const meta = measureRecord(record, number * PAGE_RECORDS_MAX + position);
    page.records[position] = undefined;
    page.bytes -= record.length;
    this.#openBytes -= record.length;
    this.#index.set(topic, sequence, 0);
    jobs.completed -= 1;
    jobs.completedBytes -= meta.bytes;
    addJobData(topic, 'completed', -sizeOfRecordDetails(this.#counting(), record, meta));
    const isOldestPage = number === jobs.firstPage;
    if (page.bytes === 0) this.#drop(topic, number, page);
    if (isOldestPage) jobs.oldestAt = this.oldest(topic)?.at ?? 0;
    return meta;
  }

  beginFlush(): void {
    for (const page of this.#open.takeAll()) this.#save(page);
    this.#index.beginFlush();
  }

  #pageOf(topic: JobsOwner, sequence: number): number {
    return (topic.jobs?.completed ?? 0) === 0 ? 0 : this.#index.pageOf(topic, sequence);
  }

  #read({ slot }: JobsOwner, number: number): PageRecords {
    return (
      this.#open.get(slot, number)?.records ?? this.#rows.read(keyOf(slot, number), PAGE) ?? []
    );
  }

  #edit({ slot }: JobsOwner, number: number): OpenPage {
    const open = this.#open.get(slot, number);
    if (open !== undefined) return open;
    const key = keyOf(slot, number);
    const saved = this.#rows.read(key, PAGE);
    const records = saved?.slice() ?? [];
    const bytes = records.reduce((sum, record) => sum + (record?.length ?? 0), 0);
    this.#openBytes += bytes;
    return this.#open.add(slot, number, { key, records, bytes, isNew: saved === undefined });
  }

  #save({ key, records, bytes, isNew }: OpenPage): void {
    this.#rows.put(key, new Decoded(PAGE, records, bytes), isNew);
    this.#openBytes -= bytes;
  }

  /** Deletes a page that has become empty. Its number is never used again. */
  #drop(topic: JobsOwner, number: number, { key, isNew }: OpenPage): void {
    const jobs = ensureJobCounters(topic);
    this.#open.delete(topic.slot, number);
    if (!isNew) this.#rows.delete(key);
    jobs.pages -= 1;
    if (number === jobs.lastPage) jobs.lastPage += 1;
    if (number !== jobs.firstPage) return;
    jobs.firstPage += 1;
    // Only a purge leaves a gap, so the following page usually exists.
    if (jobs.firstPage === jobs.lastPage || this.#rows.has(keyOf(topic.slot, jobs.firstPage)))
      return;
    // Every page except the last one has a row.
    const next = this.#rows.next(key, endOf(slotPrefix(RowKind.completed, topic.slot)));
    jobs.firstPage = next === undefined ? jobs.lastPage : lastU64Of(next.key);
  }
}

const positionIn = (records: PageRecords, sequence: number): number =>
  records.findIndex((record) => record !== undefined && sequenceOfRecord(record) === sequence);
