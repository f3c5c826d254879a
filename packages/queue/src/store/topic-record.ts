import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSink } from '../bytes/byte-writer.ts';
import { PRIORITY_MAX } from '../limits.ts';
import type { PurgeJob, RedriveJob } from '../state/jobs.ts';
import type { KeysRecord } from '../state/keyed-messages.ts';
import type { PriorityQueueRecord } from '../state/priority-queue.ts';
import type { ReadyRecord } from '../state/ready.ts';
import { readSettings, writeSettings } from '../state/topic-settings.ts';
import type { TopicRecord } from '../state/topic.ts';
import { ensureComplete, openValue, sealed } from './sealing.ts';
import { KeyKind, placeKey } from './store-keys.ts';
import type { StoreEntry } from './store-map.ts';

/**
 * The value of a topic, little-endian, as it stands in stores on disk:
 *
 *     | u8 version = 2 | u64 number | field name | u64 created at | u64 version | settings
 *     | u8 paused: 1 publishing, 2 receiving | u64 last sequence | u64 bytes | 9 × u64 counters
 *     | u64 turns | u64 ready bytes | u8 count | count × queue
 *     | 5 × u64 of keys: their numbers, waiting, count, blocked count, blocked bytes
 *     | u64 leases | u64 delayed | u64 dead count | u64 dead bytes | u64 settlements
 *     | u8 flags: 1 purge, 6 redrive | [purge] | [redrive] | u32 crc32 |
 *     queue    | u8 priority | u64 turn | u64 fresh | u64 returned | u64 middle ranges
 *              | u64 from, u64 to: of the first range | u64 from, u64 to: of the last one |
 *     purge    | u8 state | u64 published by | u64 through | u64 after | u8 looks at: 0 live, 1 dead | u64 next at |
 *     redrive  | field name, u64 number: of the target | u64 unmet | u64 rate a second, 0: none | u64 next at
 *              | u64 moved | u64 left | u64 after | u64 waits for so many bytes and one, 0: does not wait |
 */
const VERSION = 2;

/** Numbers on disk: never reuse one. */
const PURGE_STATES = ['ready', 'leased', 'delayed', 'dead', 'all'] as const;

export const encodeTopic = (topic: TopicRecord): StoreEntry =>
  sealed(placeKey(KeyKind.topic, topic.place), VERSION, (to) => {
    const { number, name, createdAt, version, settings, paused, lastSequence, bytes } = topic;
    to.u64(number).field(name).u64(createdAt).u64(version);
    writeSettings(to, settings);
    to.u8((paused.publishing ? 1 : 0) + (paused.receiving ? 2 : 0));
    to.u64(lastSequence).u64(bytes);
    writeCounters(to, topic.counters);
    writeReady(to, topic.ready);
    const { leases, delayed, dead, settlements, purge, redrive } = topic;
    to.u64(leases).u64(delayed).u64(dead.count).u64(dead.bytes).u64(settlements);
    to.u8((purge === undefined ? 0 : 1) + (redrive === undefined ? 0 : 6));
    if (purge !== undefined) writePurge(to, purge);
    if (redrive !== undefined) writeRedrive(to, redrive);
  });

export function decodeTopic(place: number, entry: StoreEntry): TopicRecord {
  const { reader } = openValue(entry, [VERSION]);
  const record = readTopic(reader, place);
  if (record.name === '') reader.fail();
  ensureComplete(reader, entry.key);
  return record;
}

function readTopic(reader: ByteReader, place: number): TopicRecord {
  const [number, name, createdAt, version] = [
    reader.u64(),
    reader.text(),
    reader.u64(),
    reader.u64(),
  ];
  const settings = readSettings(reader);
  const paused = pausedOf(reader.u8());
  const [lastSequence, bytes] = [reader.u64(), reader.u64()];
  const counters = readCounters(reader);
  const ready = readReady(reader);
  const [leases, delayed] = [reader.u64(), reader.u64()];
  const dead = { count: reader.u64(), bytes: reader.u64() };
  const settlements = reader.u64();
  const flags = reader.u8();
  const purge = (flags & 1) === 0 ? undefined : readPurge(reader);
  const redrive = (flags & 2) === 0 ? undefined : readRedrive(reader);
  return {
    number,
    place,
    name,
    createdAt,
    version,
    settings,
    paused,
    lastSequence,
    bytes,
    counters,
    ready,
    leases,
    delayed,
    dead,
    settlements,
    purge,
    redrive,
  };
}

const pausedOf = (flags: number): TopicRecord['paused'] => ({
  publishing: (flags & 1) !== 0,
  receiving: (flags & 2) !== 0,
});

function writeCounters(to: ByteSink, counters: TopicRecord['counters']): void {
  to.u64(counters.published).u64(counters.acked).u64(counters.delivered);
  to.u64(counters.failed).u64(counters.deadLettered).u64(counters.redriven);
  const { discardedExpired, discardedOverflow, discardedPurged } = counters;
  to.u64(discardedExpired).u64(discardedOverflow).u64(discardedPurged);
}

function readCounters(reader: ByteReader): TopicRecord['counters'] {
  return {
    published: reader.u64(),
    acked: reader.u64(),
    delivered: reader.u64(),
    failed: reader.u64(),
    deadLettered: reader.u64(),
    redriven: reader.u64(),
    discardedExpired: reader.u64(),
    discardedOverflow: reader.u64(),
    discardedPurged: reader.u64(),
  };
}

function writeReady(to: ByteSink, { turns, bytes, queues, keys }: ReadyRecord): void {
  to.u64(turns).u64(bytes).u8(queues.length);
  for (const { priority, turn, freshCount, returnedCount, middleCount, head, tail } of queues) {
    to.u8(priority).u64(turn).u64(freshCount).u64(returnedCount).u64(middleCount);
    to.u64(head.from).u64(head.to).u64(tail.from).u64(tail.to);
  }
  to.u64(keys.keyNumbers).u64(keys.waiting).u64(keys.count);
  to.u64(keys.blockedCount).u64(keys.blockedBytes);
}

function readReady(reader: ByteReader): ReadyRecord {
  const [turns, bytes, count] = [reader.u64(), reader.u64(), reader.u8()];
  if (count > PRIORITY_MAX + 1) reader.fail();
  const queues: PriorityQueueRecord[] = [];
  while (queues.length < count && !reader.failed) queues.push(readQueue(reader));
  return { turns, bytes, queues, keys: readKeys(reader) };
}

function readQueue(reader: ByteReader): PriorityQueueRecord {
  return {
    priority: reader.u8(),
    turn: reader.u64(),
    freshCount: reader.u64(),
    returnedCount: reader.u64(),
    middleCount: reader.u64(),
    head: { from: reader.u64(), to: reader.u64() },
    tail: { from: reader.u64(), to: reader.u64() },
  };
}

function readKeys(reader: ByteReader): KeysRecord {
  return {
    keyNumbers: reader.u64(),
    waiting: reader.u64(),
    count: reader.u64(),
    blockedCount: reader.u64(),
    blockedBytes: reader.u64(),
  };
}

function writePurge(to: ByteSink, purge: PurgeJob): void {
  to.u8(PURGE_STATES.indexOf(purge.state)).u64(purge.publishedBy).u64(purge.through);
  to.u64(purge.after)
    .u8(purge.looksAt === 'live' ? 0 : 1)
    .u64(purge.nextAt);
}

function readPurge(reader: ByteReader): PurgeJob {
  const state = PURGE_STATES[reader.u8()];
  if (state === undefined) reader.fail();
  return {
    state: state ?? 'all',
    publishedBy: reader.u64(),
    through: reader.u64(),
    after: reader.u64(),
    looksAt: reader.u8() === 0 ? 'live' : 'dead',
    nextAt: reader.u64(),
  };
}

function writeRedrive(to: ByteSink, redrive: RedriveJob): void {
  const { to: target, moved, left, unmet, after, ratePerSecond, nextAt, waitsFor } = redrive;
  to.field(target.name).u64(target.number).u64(unmet);
  to.u64(ratePerSecond ?? 0).u64(nextAt);
  to.u64(moved).u64(left).u64(after);
  to.u64(waitsFor === undefined ? 0 : waitsFor + 1);
}

function readRedrive(reader: ByteReader): RedriveJob {
  const to = { name: reader.text(), number: reader.u64() };
  const [unmet, rate, nextAt] = [reader.u64(), reader.u64(), reader.u64()];
  const ratePerSecond = rate === 0 ? undefined : rate;
  const job = { to, unmet, ratePerSecond, nextAt };
  const [moved, left, after, waitsFor] = [reader.u64(), reader.u64(), reader.u64(), reader.u64()];
  return { ...job, moved, left, after, waitsFor: waitsFor === 0 ? undefined : waitsFor - 1 };
}
