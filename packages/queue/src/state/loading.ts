import { ByteReader } from '../bytes/byte-reader.ts';
import type { MessageMeta } from '../message/message.ts';
import { RunningHash } from '../results/state-hash.ts';
import { checkRow } from '../store/row-check.ts';
import { RowKind, readU64Text } from '../store/row-keys.ts';
import { openRow } from '../store/row-values.ts';
import { portionsOf } from '../store/store-entries.ts';
import {
  END_KEY,
  FIRST_KEY,
  KeyKind,
  META_KEY,
  RESTORE_KEY,
  kindRange,
  parseKey,
} from '../store/store-keys.ts';
import { StoreCorrupt, type StoreEntry } from '../store/store-map.ts';
import {
  type StoredAccess,
  decodeMeta,
  decodeProducer,
  decodeRestore,
} from '../store/store-records.ts';
import type { Store, StoreHost } from '../store/store.ts';
import { decodeTopic } from '../store/topic-record.ts';
import { readLeases } from './leases.ts';
import type { ProducerMemory } from './producers.ts';
import { type QueueState, emptyState, showTopic } from './queue-state.ts';
import type { RestoreProgress } from './restore-progress.ts';
import { type Topic, type TopicRecord, topicOf } from './topic.ts';

/** From where a state is loaded. */
interface LoadSource {
  readonly store: Store;
  readonly producersMax: number;
  readonly turn: StoreHost['turn'];
}

/**
 * The state that a store holds: topics, producers and leases come into memory, messages stay. Rejects with
 * `StoreCorrupt`.
 */
export async function loadState(source: LoadSource): Promise<QueueState> {
  const { store, producersMax } = source;
  const value = store.get(META_KEY);
  if (value === undefined) {
    const [entry] = store.range(FIRST_KEY, END_KEY, { entries: 1, bytes: 0 });
    if (entry !== undefined) throw new StoreCorrupt('the store has contents and no meta record');
    return emptyState(store, producersMax, { total: 0, count: 0 });
  }
  const meta = decodeMeta(value);
  const state = emptyState(store, producersMax, meta.requests);
  const { index, at, topicsCreated, placesUsed, discardedThrough, gapMs, secret } = meta;
  const { steppedMs, aheadMs } = meta.clocks;
  Object.assign(state, { index, at, topicsCreated, placesUsed, discardedThrough, gapMs, secret });
  Object.assign(state, { steppedMs, aheadMs });
  state.hash = new RunningHash(meta.hash);
  state.dirty.flushedThrough = index;
  await loadDeletedTopics(state, source);
  await loadTopics(state, source);
  await loadLeases(state, source);
  await loadTokens(state, source, meta.access);
  for (const memory of await loadProducers(state, source)) state.producers.restore(memory);
  if (!state.producers.settle()) throw new StoreCorrupt('two producers published at once');
  state.producers.resumeCount(meta.publishes);
  state.producers.takeDirty();
  return state;
}

async function loadDeletedTopics(state: QueueState, source: LoadSource): Promise<void> {
  await eachOf(source, kindRange(RowKind.deletedTopic, 0), ({ key }) => {
    state.deletedTopics.set(readU64Text(key.toString('latin1'), 1), 0);
  });
}

async function loadTopics(state: QueueState, source: LoadSource): Promise<void> {
  const topics: Topic[] = [];
  const restore = source.store.get(RESTORE_KEY);
  const progress = restore && decodeRestore(restore);
  await eachOf(source, kindRange(KeyKind.topic, state.discardedThrough), (entry) => {
    const key = parseKey(entry.key);
    if (key?.kind !== 'topic') throw new StoreCorrupt('a key among those of topics is none');
    if (state.deletedTopics.has(key.place)) return;
    const record = decodeTopic(key.place, entry);
    const topic = topicOf(record, state, storedThrough(record, progress));
    if (progress !== undefined) topic.leases.promised = record.leases;
    topics.push(topic);
  });
  if (progress === undefined) {
    for (const topic of topics) showTopic(state, topic);
    return;
  }
  state.restore = {
    progress,
    topics: new Map(topics.map((topic) => [topic.place, topic])),
    names: new Set(topics.map(({ name }) => name)),
  };
}

/** Messages of a backup come topic by topic. */
function storedThrough(
  { place, lastSequence }: TopicRecord,
  restore: RestoreProgress | undefined,
): number {
  if (restore === undefined || place < restore.filled.place) return lastSequence;
  return place === restore.filled.place ? restore.filled.sequence : 0;
}

/** None of them may get lost on the way: a cluster that needs tokens would be open, or closed to its clients. */
async function loadTokens(
  { tokens }: QueueState,
  source: LoadSource,
  access: StoredAccess | undefined,
): Promise<void> {
  const range: [Buffer, Buffer] = [
    Buffer.from([RowKind.clientToken]),
    Buffer.from([RowKind.dueByClock]),
  ];
  await eachOf(source, range, (entry) => {
    const row = checkRow(RowKind.clientToken, entry);
    if (row.kind === RowKind.clientToken) tokens.load(row.part, row.token);
  });
  if (tokens.size !== (access?.tokens ?? 0)) throw new StoreCorrupt('client tokens are missing');
  if (access !== undefined) tokens.resume(access);
}

/** Leases hold what is needed of their messages, which are read for it. */
async function loadLeases(state: QueueState, source: LoadSource): Promise<void> {
  await eachOf(source, kindRange(RowKind.lease, state.discardedThrough), ({ key, value }) => {
    const text = key.toString('latin1');
    const [place, sequence] = [readU64Text(text, 1), readU64Text(text, 9)];
    const topic = state.places.get(place) ?? state.restore?.topics.get(place);
    if (topic === undefined) return;
    const reader = new ByteReader(openRow(key, value));
    const { count, ...lease } = readLeases(reader);
    if (!reader.complete) throw new StoreCorrupt(`the lease of message ${sequence} is malformed`);
    const metas = Array.from({ length: count }, (_, at) => leasedMeta(topic, sequence + at));
    const [meta] = metas;
    if (meta === undefined) return;
    if (count > 1 && !metas.every(hasNothing)) {
      throw new StoreCorrupt(`the lease of message ${sequence} is of others that need their own`);
    }
    if (count === 1) topic.leases.load({ ...lease, place, sequence, meta });
    else {
      const { priority } = meta;
      const sizes = metas.map(({ bytes }) => bytes);
      topic.leases.loadRun({ ...lease, place }, { sequence, priority, sizes });
    }
  });
}

const hasNothing = ({ key, expiresAt, dedupId }: MessageMeta): boolean =>
  key === undefined && expiresAt === undefined && dedupId === undefined;

function leasedMeta({ live }: Topic, sequence: number): MessageMeta {
  const message = live.find(sequence);
  if (message === undefined) throw new StoreCorrupt(`message ${sequence} is leased and missing`);
  return message.readHead();
}

async function loadProducers(state: QueueState, source: LoadSource): Promise<ProducerMemory[]> {
  const memories: ProducerMemory[] = [];
  await eachOf(source, kindRange(KeyKind.producer, state.discardedThrough), (entry) => {
    const key = parseKey(entry.key);
    if (key?.kind !== 'producer') throw new StoreCorrupt('a key among those of producers is none');
    if (!state.deletedTopics.has(key.place)) memories.push(decodeProducer(key.place, entry));
  });
  return memories;
}

async function eachOf(
  { store, turn }: LoadSource,
  [from, to]: readonly [Buffer, Buffer],
  take: (entry: StoreEntry) => void,
): Promise<void> {
  for (const entries of portionsOf(store, from, to)) {
    for (const entry of entries) take(entry);
    await turn();
  }
}
