import { isUtf8 } from 'node:buffer';
import type { ByteReader } from '../../bytes/byte-reader.ts';
import { readHistory } from '../../message/delivery-history.ts';
import { type KindName, type ParsedKey, parseKey } from '../../store/keys.ts';
import { decodeMessage } from '../../store/message-run.ts';
import { openRowReader } from '../../store/sealing.ts';
import { StoreCorrupt, type StoreEntry, ensure } from '../../store/store-map.ts';
import type { ClientToken } from '../../views/queue-view.ts';
import { TOKEN_ROW, TokenPart, isTokenId } from '../client-tokens.ts';
import { Bitmap } from '../dedup/dedup-messages.ts';
import { readDedupPage, readHashes } from '../dedup/dedup-page.ts';
import { type TimerPage, readTimerPage } from '../dedup/dedup-timers.ts';
import { readDedupRecord } from '../dedup/dedup.ts';
import { decodeProducer } from '../dedup/producers.ts';
import { ORDER_ROW, REQUEST_ROW } from '../dedup/requests.ts';
import { ATTEMPT } from '../jobs/attempts.ts';
import { BLOCK_BYTES, pagesInBlock } from '../jobs/completed-index.ts';
import { readCompletedPage } from '../jobs/completed-page.ts';
import { FLOW_TURN } from '../jobs/flow-backlog.ts';
import { FLOW_ROW, FLOW_TASK, readStepPart } from '../jobs/flow-rows.ts';
import { LISTED_HASHES } from '../jobs/job-index.ts';
import { readKeyRow, readKeyedRow, readTurnRow } from '../keys/key-rows.ts';
import { readLeases } from '../leases/leases.ts';
import { SETTLEMENTS_PAGE_BYTES } from '../leases/settlements.ts';
import { KEY_RATE } from '../limits/key-rates.ts';
import { readDeadLetter } from '../messages/dead-letter-table.ts';
import { SCHEDULE_ROW } from '../schedules.ts';
import { DueKind, type DueRow, dueKindOf, readDelayedRow } from '../timers.ts';
import { decodeTopic } from '../topics/topic-record.ts';
import { decodeMeta, decodeRestore } from './meta-record.ts';

/** The value decoder for each key kind. Each format is documented next to its encoder. */
const VALUES = {
  meta: ({ value }) => decodeMeta(value),
  topic: (entry, { slot }) => decodeTopic(slot, entry),
  message: (entry, { sequence }) => decodeMessage(sequence, entry),
  producer: (entry, { slot }) => decodeProducer(slot, entry),
  restore: ({ value }) => decodeRestore(value),
  fresh: row((reader, { sequence }) => ({ from: sequence, to: reader.u64() })),
  returned: row(readHistory),
  delayed: row(readDelayedRow),
  lease: row(readLeases),
  key: row(readKeyRow),
  keyed: row((reader, { sequence }) => readKeyedRow(reader, sequence)),
  turn: row((reader, { number }) => readTurnRow(reader, number)),
  dead: row((reader, { sequence }) => readDeadLetter(reader, sequence)),
  dedup: row(readDedupRecord),
  settlements: row((reader) => reader.view(SETTLEMENTS_PAGE_BYTES)),
  due: row(readDue),
  request: row((reader) => REQUEST_ROW.read(reader)),
  requestOrder: row((reader) => ORDER_ROW.read(reader)),
  deletedTopic: row(() => undefined),
  clientToken: row(readClientToken),
  dueByClock: row(readDue),
  keyRate: row((reader) => KEY_RATE.read(reader)),
  schedule: row(readSchedule),
  dedupMessages: row((reader) => Bitmap.read(reader)),
  dedupTimers: row(readDedupTimers),
  dedupPage: row((reader, { number }) => readDedupPage(reader, number)),
  dedupHashes: row(readHashes),
  attempt: row((reader) => ATTEMPT.read(reader)),
  completed: row((reader, { number }) => readCompletedPage(reader, number)),
  completedIndex: row(readIndexBlock),
  flow: row((reader) => FLOW_ROW.read(reader)),
  flowStep: row((reader, { part }) => readStepPart(reader, part)),
  flowTask: row((reader) => FLOW_TASK.read(reader)),
  jobIndex: row((reader) => LISTED_HASHES.read(reader)),
  deadOrder: row(() => undefined),
  flowBacklog: row((reader) => FLOW_TASK.read(reader)),
  flowTurn: row((reader) => FLOW_TURN.read(reader)),
} satisfies Record<KindName, (entry: StoreEntry, key: ParsedKey) => unknown>;

/** A decoded entry of a store, snapshot or backup. */
export type StoreRecord<Kind extends KindName = KindName> = {
  [Each in Kind]: {
    readonly kind: Each;
    readonly key: ParsedKey;
    readonly value: ReturnType<(typeof VALUES)[Each]>;
  };
}[Kind];

/** A record in the slot of the flows, other than their index. */
export type FlowRecord = StoreRecord<'flow' | 'flowStep' | 'flowTask' | 'flowBacklog' | 'flowTurn'>;

/** A record that is part of a topic's contents. */
export type ContentRecord = StoreRecord<
  Exclude<
    KindName,
    | 'meta'
    | 'topic'
    | 'producer'
    | 'restore'
    | 'request'
    | 'requestOrder'
    | 'deletedTopic'
    | 'clientToken'
    | 'schedule'
    | 'dedupMessages'
    | 'dedupTimers'
    | 'dedupPage'
    | 'dedupHashes'
    | FlowRecord['kind']
    | 'jobIndex'
  >
>;

/**
 * Decodes an entry. If `kind` is passed, the entry must be of that kind. Buffers in the result are views. Throws
 * `StoreCorrupt`.
 */
export function readRecord<Kind extends KindName = KindName>(
  entry: StoreEntry,
  kind?: Kind,
): StoreRecord<Kind> {
  const key = parseKey(entry.key);
  ensure(kind === undefined || kind === key.kind, 'a key of the wrong kind is in this key range');
  return { kind: key.kind, key, value: VALUES[key.kind](entry, key) } as StoreRecord<Kind>;
}

function row<Value>(read: (reader: ByteReader, key: ParsedKey) => Value) {
  return ({ key, value }: StoreEntry, parsed: ParsedKey): Value => {
    const reader = openRowReader({ key, value });
    const result = read(reader, parsed);
    if (!reader.complete)
      throw new StoreCorrupt(`the row with key ${key.toString('hex')} is malformed`);
    return result;
  };
}

function readClientToken(reader: ByteReader, { part, name: id }: ParsedKey): ClientToken {
  if (part > TokenPart.restoring || !isTokenId(id)) reader.fail();
  return { id, ...TOKEN_ROW.read(reader) };
}

function readSchedule(reader: ByteReader, { name }: ParsedKey) {
  const value = SCHEDULE_ROW.read(reader);
  if (value.schedule.name !== name) reader.fail();
  return value;
}

function readDue(reader: ByteReader, { number: at, slot, sequence, part }: ParsedKey): DueRow {
  const kind = dueKindOf(part);
  const note = readRestAsText(reader);
  if (kind !== part || (note !== '') !== kind >= DueKind.dedup) reader.fail();
  return { item: { at, slot, sequence, kind }, note };
}

function readDedupTimers(
  reader: ByteReader,
  { number, slot, sequence, part }: ParsedKey,
): TimerPage {
  const page = readTimerPage(reader, slot);
  const { item } = page[0];
  if (item.at !== number || item.sequence !== sequence || item.kind !== part) reader.fail();
  return page;
}

function readIndexBlock(reader: ByteReader): number[] {
  const bytes = reader.view(BLOCK_BYTES);
  const pages = reader.failed ? [] : pagesInBlock(bytes);
  if (pages.every((page) => page === 0)) reader.fail();
  return pages;
}

function readRestAsText(reader: ByteReader): string {
  const bytes = reader.rest();
  if (!isUtf8(bytes)) reader.fail();
  return bytes.toString();
}
