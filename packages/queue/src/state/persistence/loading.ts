import type { MessageMeta } from '../../message/message.ts';
import { RunningHash } from '../../results/state-hash.ts';
import {
  END_KEY,
  FIRST_KEY,
  KIND_NUMBERS,
  type KindName,
  META_KEY,
  RESTORE_KEY,
  RowKind,
  kindRange,
  parseKey,
} from '../../store/keys.ts';
import { StoreCorrupt, type StoreEntry, portionsOf } from '../../store/store-map.ts';
import type { Store, StoreHost } from '../../store/store.ts';
import { TokenPart } from '../client-tokens.ts';
import { EMPTY_POOL, poolOf } from '../dedup/requests.ts';
import { type QueueState, type StateOptions, emptyState, registerTopic } from '../queue-state.ts';
import type { TopicRecord } from '../topics/topic-record.ts';
import { type Topic, topicOf } from '../topics/topic.ts';
import {
  type RestoreProgress,
  type StoredAccess,
  decodeMeta,
  decodeRestore,
} from './meta-record.ts';
import { type StoreRecord, readRecord } from './records.ts';

interface LoadSource extends StateOptions {
  readonly store: Store;
  readonly turn: StoreHost['turn'];
}

/**
 * Loads the state from a store. Topics, leases, the IDs of producers and the hashes of paged dedup IDs are
 * read into memory, while messages stay in the store. Rejects with `StoreCorrupt` if the store is inconsistent.
 */
export async function loadState(source: LoadSource): Promise<QueueState> {
  const { store } = source;
  const value = store.get(META_KEY);
  if (value === undefined) {
    const [entry] = store.range(FIRST_KEY, END_KEY, { entries: 1, bytes: 0 });
    if (entry !== undefined) throw new StoreCorrupt('the store has data but no meta record');
    return emptyState(store, source, { main: EMPTY_POOL, traffic: EMPTY_POOL });
  }
  const meta = decodeMeta(value);
  const state = emptyState(store, source, meta.requests);
  const { index, at, topicsCreated, slotsUsed, discardedThrough, gapMs, secret } = meta;
  const { steppedMs, aheadMs, pastOffsets } = meta.clocks;
  Object.assign(state, { index, at, topicsCreated, slotsUsed, discardedThrough, gapMs, secret });
  Object.assign(state, {
    steppedMs,
    aheadMs,
    pastOffsets,
    version: meta.version,
    budgetLimits: meta.budgetLimits,
  });
  state.flows = state.flows.withRecord(meta.flows);
  state.counting = meta.counting;
  state.hash = new RunningHash(meta.hash);
  state.dirty.flushedThrough = index;
  await eachOf(source, kindRange(RowKind.deletedTopic, 0), ({ key }) => {
    state.deletedTopics.set(parseKey(key).slot, 0);
  });
  await loadTopics(state, source);
  await eachLive(state, source, 'lease', (record) => loadLease(state, record));
  await loadTokens(state, source, meta.access);
  await loadSchedules(state, source, meta.schedules);
  await loadResultSizes(state, source);
  await eachLive(state, source, 'dedupHashes', ({ key, value: hashes }) =>
    state.dedup.paged.load(key.slot, key.number, hashes),
  );
  await eachLive(state, source, 'producer', (record) => state.producers.load(record.value));
  // During a restore, producers are validated only when the restore finishes.
  if (state.restore === undefined) await sortProducers(state, source);
  state.producers.resumeCount(meta.publishes);
  return state;
}

async function sortProducers({ producers }: QueueState, { turn }: LoadSource): Promise<void> {
  const slices = producers.finishLoading();
  let slice = slices.next();
  for (; slice.done !== true; slice = slices.next()) await turn();
  if (!slice.value)
    throw new StoreCorrupt('two producers have the same position in the publish order');
}

async function loadTopics(state: QueueState, source: LoadSource): Promise<void> {
  const stored = source.store.get(RESTORE_KEY);
  state.restore = stored && {
    progress: decodeRestore(stored),
    topics: new Map(),
    names: new Set(),
  };
  const { restore } = state;
  await eachLive(state, source, 'topic', ({ value: record }) => {
    if (restore === undefined) return registerTopic(state, topicOf(record, state));
    const topic = topicOf(record, state, storedThrough(record, restore.progress));
    restore.topics.set(record.slot, { topic, record });
    restore.names.add(record.name);
  });
}

/** Returns the last sequence that has been restored in a topic so far. A backup lists messages one topic at a time. */
function storedThrough({ slot, lastSequence }: TopicRecord, { filled }: RestoreProgress): number {
  if (slot < filled.slot) return lastSequence;
  return slot === filled.slot ? filled.sequence : 0;
}

/**
 * Loads the client tokens and checks that none is missing. A lost token could leave the cluster unprotected or lock
 * clients out.
 */
async function loadTokens(
  { tokens }: QueueState,
  source: LoadSource,
  access: StoredAccess | undefined,
): Promise<void> {
  const kind = RowKind.clientToken;
  await eachOf(source, [Buffer.of(kind), Buffer.of(kind + 1)], (entry) => {
    const { key, value } = readRecord(entry, 'clientToken');
    tokens.load(key.part === TokenPart.active ? key.part : TokenPart.restoring, value);
  });
  if (tokens.size !== (access?.tokens ?? 0))
    throw new StoreCorrupt('client tokens are missing from the store');
  if (access !== undefined) tokens.resume(access);
}

async function loadSchedules(state: QueueState, source: LoadSource, count: number): Promise<void> {
  const kind = RowKind.schedule;
  await eachOf(source, [Buffer.of(kind), Buffer.of(kind + 1)], (entry) => {
    state.schedules.load(readRecord(entry, 'schedule').value.schedule);
  });
  if (state.schedules.size !== count)
    throw new StoreCorrupt('schedules are missing from the store');
}

async function loadResultSizes({ requests }: QueueState, source: LoadSource): Promise<void> {
  const kind = RowKind.requestOrder;
  await eachOf(source, [Buffer.of(kind), Buffer.of(kind + 1)], (entry) => {
    const { key, value } = readRecord(entry, 'requestOrder');
    requests[poolOf(key.number)].load(key.number, value);
  });
}

/** Loads a lease row. Leases include message metadata, so this also reads the leased messages. */
function loadLease(state: QueueState, { key, value }: StoreRecord<'lease'>): void {
  const { slot, sequence } = key;
  const topic = state.slots.get(slot) ?? state.restore?.topics.get(slot)?.topic;
  if (topic === undefined) return;
  const { count, ...lease } = value;
  const meta = leasedMeta(topic, sequence);
  if (count === 1) return topic.leases.load({ ...lease, slot, sequence, meta });
  const metas = Array.from({ length: count }, (_, at) => leasedMeta(topic, sequence + at));
  if (!metas.every(fitsInRun)) {
    throw new StoreCorrupt(
      `the shared lease at message ${sequence} covers a message that cannot share a lease`,
    );
  }
  const sizes = metas.map(({ bytes }) => bytes);
  topic.leases.loadRun({ ...lease, slot }, sequence, meta.priority, sizes);
}

const fitsInRun = ({ key, expiresAt, dedupId }: MessageMeta): boolean =>
  key === undefined && expiresAt === undefined && dedupId === undefined;

function leasedMeta({ live }: Topic, sequence: number): MessageMeta {
  const message = live.find(sequence);
  if (message === undefined)
    throw new StoreCorrupt(`leased message ${sequence} is missing from the store`);
  return message.readHead();
}

/** Visits the records of one kind, skipping those of deleted topics and discarded restores. */
async function eachLive<Kind extends KindName>(
  state: QueueState,
  source: LoadSource,
  kind: Kind,
  take: (record: StoreRecord<Kind>) => void,
): Promise<void> {
  const range = kindRange(KIND_NUMBERS[kind], state.discardedThrough);
  for (const entries of portionsOf(source.store, ...range)) {
    for (const entry of entries) {
      if (state.reads.endsSlice()) await source.turn();
      const record = readRecord(entry, kind);
      if (!state.deletedTopics.has(record.key.slot)) take(record);
    }
    await source.turn();
  }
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
