// Encodes and decodes RPCs.
import { assert } from '../core/assert.ts';
import { EntryBatch } from '../core/entries.ts';
import {
  type Incarnation,
  type NodeId,
  type Term,
  incarnation as asIncarnation,
  logIndex,
  logTime,
  readU64,
  term as asTerm,
  writeU64,
} from '../core/numbers.ts';
import type { AppendEntries, Chunk, Rpc } from '../core/rpc.ts';
import { LENGTH_BYTES } from './frame-reader.ts';

/**
 * The wire format of an RPC. Integers are little-endian. Offsets start after `length`, which excludes itself.
 *
 *            0    1    2      4          8       16           20
 *   | length | v1 |type| flags| group id | term  | incarnation | body
 *   | u32    | u8 | u8 | u16  | u32      | u64   | u32         |
 *
 * `incarnation` is used only in replies, where it identifies the requester's incarnation. Bodies are u64 fields:
 *
 *   request-vote     lastIndex, lastTerm                flags: pre, transfer
 *   vote-reply       wallMs                             flags: pre, yes = granted
 *   append-entries   prevIndex, prevTerm, commit        then | batches u32 | entries u32, bytes u32 each | data |
 *   append-reply     match, hintIndex, hintTerm         flags: yes = ok, room
 *   heartbeat        commit, round, now
 *   heartbeat-reply  round, state index, state hash     flags: room
 *   timeout-now      –
 *   install-snapshot id, index, term, at,               flags: last
 *                    configurationIndex, chunk          then | bytes u32 | configuration | data, to the end |
 *   install-reply    snapshotId, next, status
 *   read-index       read
 *   read-reply       read, index, refusal
 *   clock-request    –
 *   clock-reply      wallMs
 */
const VERSION = 1;
const BODY = 20;
/** Offset of the batch table in an append. Each row takes `ROW_BYTES`. */
const TABLE = BODY + 3 * 8;
const ROW_BYTES = 8;
/** Offset of the configuration length in an `install-snapshot` frame. */
const CONFIGURATION = BODY + 6 * 8;

/**
 * Maximum frame size, excluding the length prefix. The limit keeps a faulty peer from exhausting memory. An append is
 * normally at most 1 MiB, and a single command is at most 32 MiB.
 */
export const FRAME_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Maximum size of a snapshot frame, excluding the length prefix. This leaves headroom for a chunk of at most 256 KiB
 * plus the configuration, which is about 20 KiB for 100 members.
 */
const INSTALL_BYTES_MAX = 1024 * 1024;

const Flag = { pre: 1, transfer: 2, yes: 4, room: 8, last: 16 } as const;

/**
 * The frame type, field count and allowed flags of each RPC. Never reuse a type. Types from 64 up belong to the
 * handshake (`handshake.ts`).
 */
const LAYOUTS: Record<Rpc['kind'], { type: number; fields: number; flags: number }> = {
  'request-vote': { type: 1, fields: 2, flags: Flag.pre | Flag.transfer },
  'vote-reply': { type: 2, fields: 1, flags: Flag.pre | Flag.yes },
  'append-entries': { type: 3, fields: 3, flags: 0 },
  'append-reply': { type: 4, fields: 3, flags: Flag.yes | Flag.room },
  heartbeat: { type: 5, fields: 3, flags: 0 },
  'heartbeat-reply': { type: 6, fields: 3, flags: Flag.room },
  'timeout-now': { type: 7, fields: 0, flags: 0 },
  'install-snapshot': { type: 8, fields: 6, flags: Flag.last },
  'install-reply': { type: 9, fields: 3, flags: 0 },
  'read-index': { type: 10, fields: 1, flags: 0 },
  'read-reply': { type: 11, fields: 3, flags: 0 },
  'clock-request': { type: 12, fields: 0, flags: 0 },
  'clock-reply': { type: 13, fields: 1, flags: 0 },
};

const KINDS: ReadonlyMap<number, Rpc['kind']> = new Map(
  (Object.keys(LAYOUTS) as Rpc['kind'][]).map((kind) => [LAYOUTS[kind].type, kind]),
);

/** Positions in these lists are the wire values, so add new items only at the end. */
const READ_REFUSALS = [undefined, 'not-leader', 'unconfirmed', 'overloaded'] as const;
const INSTALL_STATUSES = [undefined, 'more', 'installed', 'refused'] as const;

/** An encoded frame, as ordered chunks and their total size. */
export interface EncodedFrame {
  readonly chunks: readonly Buffer[];
  readonly bytes: number;
}

/** The fields that are the same for all RPCs on a stream, and are therefore known from the handshake. */
export interface Route {
  readonly groupId: number;
  /** The peer identified in the handshake. */
  readonly from: NodeId;
  /**
   * The peer's incarnation. The decoder copies this value into each request's `incarnation` field, so that replies can
   * echo the value.
   */
  readonly boot: Incarnation;
  readonly to: NodeId;
}

/** Checks whether an RPC kind is a reply. Only replies carry an incarnation on the wire. */
export function isReply(kind: Rpc['kind']): boolean {
  return kind.endsWith('-reply');
}

/** Encodes an RPC as a frame, without copying or re-encoding entries and snapshot data. */
export function encodeRpc(rpc: Rpc, groupId: number): EncodedFrame {
  const fields = fieldsOf(rpc);
  const tail = LENGTH_BYTES + BODY + fields.length * 8;
  const head = Buffer.allocUnsafe(tail + tableBytes(rpc));
  writeHeader(head, rpc, groupId);
  fields.forEach((value, i) => writeU64(head, value, LENGTH_BYTES + BODY + i * 8));
  if (rpc.kind === 'append-entries') writeTable(head, tail, rpc);
  if (rpc.kind === 'install-snapshot') {
    head.writeUInt32LE(rpc.snapshot.configuration.length, tail);
  }
  const chunks = [head, ...attachments(rpc)];
  const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const bytesMax = rpc.kind === 'install-snapshot' ? INSTALL_BYTES_MAX : FRAME_BYTES_MAX;
  assert(bytes - LENGTH_BYTES <= bytesMax, 'an RPC must not exceed the maximum frame size');
  head.writeUInt32LE(bytes - LENGTH_BYTES, 0);
  return { chunks, bytes };
}

function writeHeader(head: Buffer, rpc: Rpc, groupId: number): void {
  head[LENGTH_BYTES] = VERSION;
  head[LENGTH_BYTES + 1] = LAYOUTS[rpc.kind].type;
  head.writeUInt16LE(flagsOf(rpc), LENGTH_BYTES + 2);
  head.writeUInt32LE(groupId, LENGTH_BYTES + 4);
  writeU64(head, rpc.term, LENGTH_BYTES + 8);
  head.writeUInt32LE(isReply(rpc.kind) ? rpc.incarnation : 0, LENGTH_BYTES + 16);
}

/** Returns the size of the table of lengths that precedes an RPC's entries or snapshot data. */
function tableBytes(rpc: Rpc): number {
  if (rpc.kind === 'append-entries') return 4 + rpc.batches.length * ROW_BYTES;
  return rpc.kind === 'install-snapshot' ? 4 : 0;
}

function writeTable(head: Buffer, offset: number, { batches }: AppendEntries): void {
  let at = head.writeUInt32LE(batches.length, offset);
  for (const { count, byteLength } of batches) {
    at = head.writeUInt32LE(count, at);
    at = head.writeUInt32LE(byteLength, at);
  }
}

function attachments(rpc: Rpc): readonly Buffer[] {
  if (rpc.kind === 'append-entries') return rpc.batches.map(({ bytes }) => bytes);
  return rpc.kind === 'install-snapshot' ? [rpc.snapshot.configuration, rpc.data] : [];
}

function fieldsOf(rpc: Rpc): readonly number[] {
  switch (rpc.kind) {
    case 'request-vote':
      return [rpc.lastIndex, rpc.lastTerm];
    case 'vote-reply':
    case 'clock-reply':
      return [rpc.wallMs];
    case 'append-entries':
      return [rpc.prevIndex, rpc.prevTerm, rpc.commit];
    case 'append-reply':
      return [rpc.match, rpc.hintIndex, rpc.hintTerm];
    case 'heartbeat':
      return [rpc.commit, rpc.round, rpc.now];
    case 'heartbeat-reply':
      return [rpc.round, rpc.state.index, rpc.state.hash];
    case 'timeout-now':
    case 'clock-request':
      return [];
    case 'install-snapshot': {
      const { id, index, term, at, configurationIndex } = rpc.snapshot;
      return [id, index, term, at, configurationIndex, rpc.chunk];
    }
    case 'install-reply':
      return [rpc.snapshotId, rpc.next, INSTALL_STATUSES.indexOf(rpc.status)];
    case 'read-index':
      return [rpc.read];
    case 'read-reply':
      return [rpc.read, rpc.index, READ_REFUSALS.indexOf(rpc.refusal)];
  }
}

function flagsOf(rpc: Rpc): number {
  switch (rpc.kind) {
    case 'request-vote':
      return (rpc.pre ? Flag.pre : 0) | (rpc.transfer ? Flag.transfer : 0);
    case 'vote-reply':
      return (rpc.pre ? Flag.pre : 0) | (rpc.granted ? Flag.yes : 0);
    case 'append-reply':
      return (rpc.ok ? Flag.yes : 0) | (rpc.room ? Flag.room : 0);
    case 'heartbeat-reply':
      return rpc.room ? Flag.room : 0;
    case 'install-snapshot':
      return rpc.last ? Flag.last : 0;
    case 'append-entries':
    case 'heartbeat':
    case 'timeout-now':
    case 'install-reply':
    case 'read-index':
    case 'read-reply':
    case 'clock-request':
    case 'clock-reply':
      return 0;
  }
}

/**
 * Decodes a frame, without its length prefix. Returns `undefined` unless the frame is a valid RPC for this group.
 * Entries and snapshot data are copied, so the result does not reference the stream's buffer.
 */
export function decodeRpc(frame: Buffer, route: Route): Rpc | undefined {
  if (frame.length < BODY || frame[0] !== VERSION) return undefined;
  const kind = KINDS.get(frame[1] ?? 0);
  if (kind === undefined || frame.readUInt32LE(4) !== route.groupId) return undefined;
  const { fields, flags } = LAYOUTS[kind];
  const restBytes = frame.length - BODY - fields * 8;
  const hasRest = kind === 'append-entries' || kind === 'install-snapshot';
  if (hasRest ? restBytes < 4 : restBytes !== 0) return undefined;
  if (hasFlag(frame, ~flags) || !Number.isSafeInteger(readU64(frame, 8))) return undefined;
  for (let i = 0; i < fields; i += 1) {
    if (!Number.isSafeInteger(field(frame, i))) return undefined;
  }
  return decodeBody(kind, frame, route);
}

/** Decodes an RPC's body. Each case builds a single object literal, because spreading a shared envelope is slow. */
function decodeBody(kind: Rpc['kind'], frame: Buffer, { from, to, boot }: Route): Rpc | undefined {
  const term = asTerm(readU64(frame, 8));
  const incarnation = isReply(kind) ? asIncarnation(frame.readUInt32LE(16)) : boot;
  const pre = hasFlag(frame, Flag.pre);
  const yes = hasFlag(frame, Flag.yes);
  const room = hasFlag(frame, Flag.room);
  switch (kind) {
    case 'request-vote': {
      const transfer = hasFlag(frame, Flag.transfer);
      const lastIndex = logIndex(field(frame, 0));
      const lastTerm = asTerm(field(frame, 1));
      return { kind, from, to, term, incarnation, pre, transfer, lastIndex, lastTerm };
    }
    case 'vote-reply':
      return { kind, from, to, term, incarnation, pre, granted: yes, wallMs: field(frame, 0) };
    case 'append-entries': {
      const batches = decodeBatches(frame);
      if (batches === undefined) return undefined;
      const prevIndex = logIndex(field(frame, 0));
      const prevTerm = asTerm(field(frame, 1));
      const commit = logIndex(field(frame, 2));
      const rpc = { kind, from, to, term, incarnation, prevIndex, prevTerm, commit, batches };
      return continuesPrevious(rpc) ? rpc : undefined;
    }
    case 'append-reply': {
      const match = logIndex(field(frame, 0));
      const hintIndex = logIndex(field(frame, 1));
      const hintTerm = asTerm(field(frame, 2));
      return { kind, from, to, term, incarnation, ok: yes, match, hintIndex, hintTerm, room };
    }
    case 'heartbeat': {
      const commit = logIndex(field(frame, 0));
      const now = logTime(field(frame, 2));
      return { kind, from, to, term, incarnation, commit, round: field(frame, 1), now };
    }
    case 'heartbeat-reply': {
      const state = { index: logIndex(field(frame, 1)), hash: field(frame, 2) };
      return { kind, from, to, term, incarnation, round: field(frame, 0), room, state };
    }
    case 'timeout-now':
    case 'clock-request':
      return { kind, from, to, term, incarnation };
    case 'clock-reply':
      return { kind, from, to, term, incarnation, wallMs: field(frame, 0) };
    case 'install-snapshot': {
      const chunk = decodeChunk(frame, term);
      return chunk && { kind, from, to, term, incarnation, ...chunk };
    }
    case 'install-reply': {
      const status = INSTALL_STATUSES[field(frame, 2)];
      const [snapshotId, next] = [field(frame, 0), field(frame, 1)];
      return status && { kind, from, to, term, incarnation, snapshotId, status, next };
    }
    case 'read-index':
      return { kind, from, to, term, incarnation, read: field(frame, 0) };
    case 'read-reply': {
      if (field(frame, 2) >= READ_REFUSALS.length) return undefined;
      const refusal = READ_REFUSALS[field(frame, 2)];
      const index = logIndex(field(frame, 1));
      return { kind, from, to, term, incarnation, read: field(frame, 0), refusal, index };
    }
  }
}

function decodeBatches(frame: Buffer): EntryBatch[] | undefined {
  const count = frame.readUInt32LE(TABLE);
  let start = TABLE + 4 + count * ROW_BYTES;
  if (start > frame.length) return undefined;
  const batches: EntryBatch[] = [];
  for (let i = 0; i < count; i += 1) {
    const row = TABLE + 4 + i * ROW_BYTES;
    const end = start + frame.readUInt32LE(row + 4);
    if (end > frame.length) return undefined;
    const batch = EntryBatch.decode(owned(frame.subarray(start, end)), frame.readUInt32LE(row));
    if (batch === undefined) return undefined;
    batches.push(batch);
    start = end;
  }
  return start === frame.length ? batches : undefined;
}

/**
 * Checks that the entries directly follow `prevIndex`, and that their terms never decrease and do not exceed the
 * leader's term.
 */
function continuesPrevious(rpc: AppendEntries): boolean {
  let index: number = rpc.prevIndex;
  let highest: number = rpc.prevTerm;
  for (const batch of rpc.batches) {
    if (batch.first !== index + 1 || batch.termAt(batch.first) < highest) return false;
    index = batch.last;
    highest = batch.termAt(batch.last);
  }
  return highest <= rpc.term;
}

function decodeChunk(frame: Buffer, leaderTerm: Term): Chunk | undefined {
  const start = CONFIGURATION + 4;
  const end = start + frame.readUInt32LE(CONFIGURATION);
  if (end > frame.length || frame.length > INSTALL_BYTES_MAX) return undefined;
  const snapshot = {
    id: field(frame, 0),
    index: logIndex(field(frame, 1)),
    term: asTerm(field(frame, 2)),
    at: logTime(field(frame, 3)),
    configuration: owned(frame.subarray(start, end)),
    configurationIndex: logIndex(field(frame, 4)),
  };
  if (snapshot.term > leaderTerm || snapshot.configurationIndex > snapshot.index) return undefined;
  const data = owned(frame.subarray(end));
  return { snapshot, chunk: field(frame, 5), last: hasFlag(frame, Flag.last), data };
}

const field = (frame: Buffer, i: number): number => readU64(frame, BODY + i * 8);

const hasFlag = (frame: Buffer, flag: number): boolean => (frame.readUInt16LE(2) & flag) !== 0;

/**
 * Copies into an unpooled buffer. The data is long-lived, and a view or a pooled copy would pin a much larger
 * allocation.
 */
function owned(view: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(view.length);
  view.copy(copy);
  return copy;
}
