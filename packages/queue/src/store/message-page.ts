import type { LoggedCommands } from '@rrmq/raft';
import { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSlice } from '../bytes/byte-writer.ts';
import { BLOCK_MESSAGES } from './block-positions.ts';
import { KeyKind, MESSAGE_KEY_BYTES, PLACE_KEY_BYTES, messageKey, readU64 } from './keys.ts';
import { MessageRun } from './message-run.ts';
import { Records, isLoggedVersion } from './records.ts';
import { type Arena, CHECKSUM_BYTES, VERSION_BYTES, begin, openValue, seal } from './sealing.ts';
import { StoreCorrupt, type StoreEntry } from './store-map.ts';

/**
 * Small messages that lie side by side share one value on disk, a *page*: each block of 64 sequences has one at most,
 * from a multiple of 64 on. The key of a page stands behind that of the first message of its block, and before all others:
 *
 *     key       | u8 3 | u64 place | u64 first sequence of the block | u8 0 |
 *     value     | u8 version = 3 | u8 runs | runs × (u8 position of its first message in the block | u8 count | u32 length)
 *               | runs × what `Records.write` writes | u32 crc32 of the key and all before |
 *     earlier   | u8 version = 2 | … the same, and no body lies in the log
 *
 * Numbers of the key are big-endian, the others little-endian.
 */
const VERSION = 3;
const VERSIONS = [2, VERSION];
const COUNT_BYTES = 1;
const ITEM_BYTES = 6;

/** A page is written as a whole when messages come, and when half of them went: larger ones are better off alone. */
export const PAGED_BYTES_MAX = 1024;

const PAGE_KEY_BYTES = MESSAGE_KEY_BYTES + 1;

/** Where a message lies: in which block, and where in it. */
export interface MessageLocation {
  /** Place of the topic. */
  readonly place: number;
  /** The first sequence of the block. */
  readonly start: number;
  readonly at: number;
}

/** Where a message lies, by its key; `undefined` for all other keys. */
export function messageLocationOf(key: Buffer): MessageLocation | undefined {
  if (key[0] !== KeyKind.message || key.length !== MESSAGE_KEY_BYTES) return undefined;
  const [place, sequence] = [readU64(key, 1), readU64(key, PLACE_KEY_BYTES)];
  if (!Number.isSafeInteger(place) || !Number.isSafeInteger(sequence)) return undefined;
  const at = sequence % BLOCK_MESSAGES;
  return { place, start: sequence - at, at };
}

export function pageKeyOf({ place, start }: Pick<MessageLocation, 'place' | 'start'>): Buffer {
  const key = Buffer.alloc(PAGE_KEY_BYTES);
  key.set(messageKey(place, start));
  return key;
}

export const isPageKey = (key: Buffer): boolean =>
  key[0] === KeyKind.message && key.length === PAGE_KEY_BYTES;

/** The block of a page. Throws `StoreCorrupt`. */
export function blockOfPage(key: Buffer): MessageLocation {
  const block = messageLocationOf(key.subarray(0, MESSAGE_KEY_BYTES));
  if (block === undefined) throw new StoreCorrupt(`the key ${key.toString('hex')} is of no page`);
  return block;
}

/** What a page is made of. */
interface BlockRuns {
  readonly key: Buffer;
  /** The first sequence of the block. */
  readonly start: number;
  readonly runs: readonly MessageRun[];
}

export function encodePage(page: BlockRuns, arena: Arena): StoreEntry {
  const { key, start, runs } = page;
  let size = COUNT_BYTES;
  for (const { records, first, count } of runs) size += ITEM_BYTES + records.bytesOf(first, count);
  const writer = begin(key, size, VERSION, arena).u8(runs.length);
  for (const { sequence, records, first, count } of runs) {
    writer.u8(sequence - start).u8(count);
    writer.u32(records.bytesOf(first, count));
  }
  for (const { records, first, count } of runs) records.write(writer, first, count);
  return seal(writer, key.length);
}

function recordsAt(slice: ByteSlice, count: number, log = NO_LOG): Records {
  const { bytes, start, end } = slice;
  const isLogged = end > start && isLoggedVersion(bytes[start]);
  const records = new Records(slice, count, isLogged ? log : undefined);
  if (count > 1 && !isLogged && records.end !== end) {
    throw new StoreCorrupt('the messages of a page are malformed');
  }
  return records;
}

const NO_LOG: LoggedCommands = {
  read: (entry) => {
    throw new StoreCorrupt(`a message lies in entry ${entry} of a log that is not there`);
  },
};

/** The value of a page whose checksum is right. Throws `StoreCorrupt`. */
export function openPage(page: StoreEntry): Buffer {
  openValue(page, VERSIONS);
  return page.value;
}

/**
 * The messages of the page of a block that begins at `start`, by its value, or the run that has the one at `wanted`; bodies
 * may lie in `log`. Throws `StoreCorrupt`.
 */
export function runsOn(
  value: Buffer,
  start: number,
  log: LoggedCommands | undefined,
  wanted?: number,
): MessageRun[] {
  const reader = new ByteReader(value, VERSION_BYTES, value.length - CHECKSUM_BYTES);
  const runs: MessageRun[] = [];
  const items = reader.u8();
  let [next, from] = [0, reader.at + items * ITEM_BYTES];
  for (let left = items; left > 0 && !reader.failed; left -= 1) {
    const at = reader.u8();
    const count = reader.u8();
    const end = from + reader.u32();
    const isPlace = at >= next && count > 0 && at + count <= BLOCK_MESSAGES;
    if (!isPlace) reader.fail();
    if (wanted === undefined || (wanted >= at && wanted < at + count)) {
      const records = recordsAt({ bytes: value, start: from, end }, count, log);
      runs.push(new MessageRun(start + at, records));
    }
    [next, from] = [at + count, end];
  }
  reader.skip(from - reader.at);
  if (!reader.complete) throw new StoreCorrupt(`the page from message ${start} on is malformed`);
  return runs;
}
