// Copies the records of a damaged store, together with the bodies that are still in the log.
import { crc32 } from 'node:zlib';
import { LogCorrupt, type LoggedCommands, NotInLog } from '@rrmq/raft';
import { correctFlippedBit } from '@rrmq/raft/internal';
import { ByteReader } from '../bytes/byte-reader.ts';
import { readStored } from '../message/message-encoding.ts';
import { messageId } from '../results/result.ts';
import { withChecksum } from '../snapshot/snapshot-transfer.ts';
import { decodeMeta } from '../state/persistence/meta-record.ts';
import { readRecord } from '../state/persistence/records.ts';
import {
  META_KEY,
  END_KEY,
  FIRST_KEY,
  KeyKind,
  RowKind,
  maybeParseKey,
  messageKey,
  parseKey,
  slotKey,
} from '../store/keys.ts';
import { LogReadCache } from '../store/log-read-cache.ts';
import { BLOCK_MESSAGES } from '../store/message-block.ts';
import { Page, encodePage, isPageKey } from '../store/message-page.ts';
import { isIntactRecord } from '../store/node-file-check.ts';
import { PagedReader } from '../store/paged-reader.ts';
import { readWithJournal } from '../store/row-journal.ts';
import { Arena, CHECKSUM_BYTES } from '../store/sealing.ts';
import {
  type RangeLimit,
  StoreDamaged,
  type StoreEntry,
  type StoreReader,
  ensure,
  entriesIn,
} from '../store/store-map.ts';
import type { Store } from '../store/store.ts';
import type { Placeholders } from './placeholders.ts';

/** The kinds of records that hold bodies. The state cannot do without any other record. */
const BODY_KINDS = new Set<number | undefined>([
  KeyKind.message,
  RowKind.dead,
  RowKind.completed,
  RowKind.request,
]);

/** Each transaction costs a disk sync, and is held in memory until then. */
const BATCH_BYTES_MAX = 4_194_304;

interface DamagedData {
  readonly file: StoreReader;
  readonly log: LoggedCommands;
  readonly placeholders: Placeholders;
}

/**
 * Copies the state, with a placeholder for each damaged job, and names the records in which it has
 * corrected a bit. The caller must verify the copy.
 */
export async function copyRecords(
  { file, log, placeholders }: DamagedData,
  target: Store,
): Promise<string[]> {
  const tolerant = new TolerantReader(file);
  // This throws `VersionUnsupported` for the store of a newer release, which is not damaged.
  const meta = tolerant.get(META_KEY);
  if (meta !== undefined) decodeMeta(meta);
  const source = new PagedReader(tolerant.journaled, new LogReadCache(log, 0));
  const replace = (entry: StoreEntry): Buffer => {
    const { kind, slot, sequence } = parseKey(entry.key);
    if (kind !== 'message') return placeholders.replaceRow(entry).value;
    const run = source.message(slot, sequence);
    ensure(run !== undefined, `message ${sequence} in slot ${slot} is unreadable`);
    const body = Buffer.alloc(run.bodyBytes);
    return placeholders.replaceMessage(readStored(new ByteReader(run.head()), sequence, body));
  };
  let batch: StoreEntry[] = [];
  let bytes = 0;
  for (const entry of entriesIn(source, FIRST_KEY, END_KEY)) {
    const { key } = entry;
    const value = (tolerant.isDamaged(key) ? undefined : readValue(entry)) ?? replace(entry);
    batch.push(withChecksum({ key, value }));
    bytes += key.length + value.length;
    if (bytes < BATCH_BYTES_MAX) continue;
    await target.write(batch).flushed;
    batch = [];
    bytes = 0;
  }
  await target.write(batch).flushed;
  return Array.from(tolerant.correctedKeys, (key) =>
    describeRecord(target, Buffer.from(key, 'hex')),
  );
}

function describeRecord(store: StoreReader, key: Buffer): string {
  const {
    kind,
    slot = 0,
    sequence = 0,
  } = maybeParseKey(isPageKey(key) ? key.subarray(0, -1) : key) ?? {};
  const topicKey = slotKey(KeyKind.topic, slot);
  const value = store.get(topicKey);
  if (value === undefined) return `the store record with key ${key.toString('hex')}`;
  const { name, number } = readRecord({ key: topicKey, value }, 'topic').value;
  const topic = `topic ${JSON.stringify(name)}`;
  if (kind !== 'message' && kind !== 'dead') return `a "${kind}" record of ${topic}`;
  const first = messageId(number, Math.max(sequence, 1));
  if (!isPageKey(key)) return `message ${first} of ${topic}`;
  return `one of the messages ${first} to ${messageId(number, sequence + BLOCK_MESSAGES - 1)} of ${topic}`;
}

/** Returns `undefined` if the entry is a message whose body cannot be read from the log. */
function readValue(entry: StoreEntry): Buffer | undefined {
  try {
    return entry.value;
  } catch (error) {
    if ([LogCorrupt, NotInLog, StoreDamaged].some((kind) => error instanceof kind))
      return undefined;
    throw error;
  }
}

/** Lets damaged records with bodies pass their checksums, and remembers which ones they are. */
class TolerantReader implements StoreReader {
  /** This reader with the row journal applied. */
  readonly journaled: StoreReader;
  readonly correctedKeys = new Set<string>();
  readonly #file: StoreReader;
  readonly #arena = new Arena();
  readonly #damagedKeys = new Set<string>();

  constructor(file: StoreReader) {
    this.#file = file;
    this.journaled = readWithJournal(this);
  }

  isDamaged(key: Buffer): boolean {
    return this.#damagedKeys.has(key.toString('latin1'));
  }

  get(key: Buffer): Buffer | undefined {
    const value = this.#file.get(key);
    return value && this.#reseal({ key, value }).value;
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return this.#file.range(from, to, limit).map((entry) => this.#reseal(entry));
  }

  #reseal(entry: StoreEntry): StoreEntry {
    const { key, value } = entry;
    if (isIntactRecord(key, value)) return entry;
    const fields = value.subarray(0, -CHECKSUM_BYTES);
    const stored = value.readUInt32LE(fields.length);
    const actual = crc32(fields, crc32(key));
    const isCorrected = correctFlippedBit(fields, actual, stored);
    const checksum = crc32(fields, crc32(key));
    if (!isCorrected && !BODY_KINDS.has(key[0]))
      throw new StoreDamaged(`the record with key ${key.toString('hex')} has the wrong checksum`);
    value.writeUInt32LE(checksum, fields.length);
    if (isCorrected) {
      this.correctedKeys.add(key.toString('hex'));
      return entry;
    }
    this.#damagedKeys.add(key.toString('latin1'));
    return isPageKey(key) ? this.#takePage(entry, stored) : entry;
  }

  /** Notes a damaged page's messages, and leaves out those that have been removed from it. */
  #takePage(entry: StoreEntry, stored: number): StoreEntry {
    // The list of remaining messages belongs to the page with the original checksum.
    const original = Buffer.from(entry.value);
    original.writeUInt32LE(stored, original.length - CHECKSUM_BYTES);
    const { block, remainder } = new Page(this.journaled, { key: entry.key, value: original });
    const runs = new Page(this.journaled, entry).runs(undefined, remainder?.left);
    for (const { sequence } of runs.flatMap((run) => run.split()))
      this.#damagedKeys.add(messageKey(block.slot, sequence).toString('latin1'));
    return encodePage(block, runs, this.#arena);
  }
}
