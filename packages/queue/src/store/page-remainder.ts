import type { LoggedCommands } from '@rrmq/raft';
import { ByteReader, u32At } from '../bytes/byte-reader.ts';
import { ByteWriter } from '../bytes/byte-writer.ts';
import { BlockPositions } from './block-positions.ts';
import { u64Text, u8Text } from './keys.ts';
import { type MessageLocation, blockOfPage, openPage, runsOn } from './message-page.ts';
import type { MessageRun } from './message-run.ts';
import { CHECKSUM_BYTES, openRow } from './sealing.ts';
import type { RowChange, StoreEntry, StoreReader } from './store-map.ts';

/**
 * Which messages of a page are still there: it is not written again whenever one of them goes, but when half of them went.
 * These stand behind all that a state is made of, and who reads a state does not see them:
 *
 *     key       | u8 242 | u64 place | u64 first sequence of the block |
 *     value     as rows: | u32, u32: a bit for each position in the block | u8 messages that the page has | u32 its checksum |
 *
 * The checksum tells of which page it speaks: a new one is seen a little earlier than that the old one's remainder has gone.
 */
export const PAGE_REMAINDER_KIND = 242;
const REMAINDER_BYTES = 13;

export interface PageRemainder {
  readonly left: BlockPositions;
  /** Messages that the page has. */
  readonly written: number;
  /** Checksum of the page. */
  readonly checksum: number;
}

export type Block = Pick<MessageLocation, 'place' | 'start'>;

const keyOf = ({ place, start }: Block): string =>
  u8Text(PAGE_REMAINDER_KIND) + u64Text(place) + u64Text(start);

/** Reads which messages of a page are left; `undefined`: all of them. */
export function readRemainder(store: StoreReader, page: StoreEntry): PageRemainder | undefined {
  const key = Buffer.from(keyOf(blockOfPage(page.key)), 'latin1');
  const value = store.get(key);
  if (value === undefined) return undefined;
  const reader = new ByteReader(openRow(key, value));
  const left = new BlockPositions(reader.u32(), reader.u32());
  const remainder = { left, written: reader.u8(), checksum: reader.u32() };
  return remainder.checksum === checksumIn(page) ? remainder : undefined;
}

export const checksumIn = ({ value }: StoreEntry): number =>
  u32At(value, value.length - CHECKSUM_BYTES);

export function remainderChange(block: Block, remainder: PageRemainder | undefined): RowChange {
  const key = keyOf(block);
  if (remainder === undefined) return { key, held: undefined };
  const { left, written, checksum } = remainder;
  const writer = new ByteWriter(REMAINDER_BYTES).u32s(left.words).u8(written).u32(checksum);
  return { key, held: writer.finish() };
}

/** The messages of a page that are still there; their bodies may lie in `log`. */
export function readPage(
  page: StoreEntry,
  remainder: PageRemainder | undefined,
  log: LoggedCommands | undefined,
): MessageRun[] {
  const { start } = blockOfPage(page.key);
  const runs = runsOn(openPage(page), start, log);
  return remainder === undefined
    ? runs
    : runs.flatMap((run) => partsOf(run, start, remainder.left));
}

/** The messages that are still there of a page that the store has. */
export const storedPage = (
  store: StoreReader,
  page: StoreEntry,
  log: LoggedCommands | undefined,
): MessageRun[] => readPage(page, readRemainder(store, page), log);

/** The messages of a run that are left, as runs of their own. */
function partsOf(run: MessageRun, start: number, left: BlockPositions): MessageRun[] {
  const parts: MessageRun[] = [];
  let from = run.sequence;
  for (let next = from; next <= run.last + 1; next += 1) {
    if (next <= run.last && left.has(next - start)) continue;
    if (next > from) parts.push(run.within(from, next - 1));
    from = next + 1;
  }
  return parts;
}
