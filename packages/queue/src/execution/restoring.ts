import { PRODUCERS_MAX } from '../limits.ts';
import type { Message } from '../message/message.ts';
import { answersFit } from '../state/invariants.ts';
import { type QueueState, type Restore, originOf } from '../state/queue-state.ts';
import { type TopicRecord, topicOf } from '../state/topic.ts';
import { decodeMessage } from '../store/message-record.ts';
import { rowKindOf } from '../store/row-check.ts';
import { parseKey } from '../store/store-keys.ts';
import { StoreCorrupt, type StoreEntry } from '../store/store-map.ts';
import { decodeMeta, decodeProducer } from '../store/store-records.ts';
import { decodeTopic } from '../store/topic-record.ts';
import { markMessage, markTopic, sumOf } from './restore-marks.ts';
import {
  type Counted,
  awaitedOf,
  countRecord,
  mayFollow,
  owing,
  prioritiesAt,
} from './restore-tally.ts';
import { withKeyNumbers } from './restoring-keys.ts';
import { restoreRow } from './restoring-rows.ts';
import { COUNTER_MAX, isMessageSound, isSound } from './restoring-topics.ts';

export function take(state: QueueState, restore: Restore, entry: StoreEntry): boolean {
  try {
    if (!mayFollow(restore, entry.key)) return false;
    const taken = takeRecord(state, restore, entry);
    if (taken === undefined) return false;
    countRecord(restore.progress, entry.key, taken);
    return restore.progress.awaited >= 0;
  } catch (error) {
    if (error instanceof StoreCorrupt) return false;
    throw error;
  }
}

/** What a record counts as; `undefined` when it makes no sense. */
function takeRecord(state: QueueState, restore: Restore, entry: StoreEntry): Counted | undefined {
  const kind = rowKindOf(entry.key);
  if (kind !== undefined) return restoreRow(state, restore, { kind, entry });
  const key = parseKey(entry.key);
  const isFirst = restore.progress.source.placesUsed === 0 && restore.topics.size === 0;
  switch (key?.kind) {
    case 'meta':
      return isFirst ? takeMeta(state, restore, entry) : undefined;
    case 'topic':
      return takeTopic(state, restore, decodeTopic(key.place, entry));
    case 'message':
      return takeMessage(state, restore, { ...key, entry });
    case 'producer':
      return takeProducer(state, restore, { place: key.place, entry });
    case 'restore': // the backup was made while another one was restored
    case undefined:
      return undefined;
    default:
      return key satisfies never;
  }
}

function takeMeta(
  state: QueueState,
  { progress }: Restore,
  { value }: StoreEntry,
): Counted | undefined {
  const { topicsCreated, placesUsed, publishes, gapMs, secret, access, clocks } = decodeMeta(value);
  const placesAfter = progress.base + placesUsed;
  if (Math.max(topicsCreated, placesAfter, publishes) > COUNTER_MAX) return undefined;
  state.placesUsed = placesAfter;
  // Leases of the backup keep their tokens; there are no others.
  if (secret !== undefined) state.secret = secret;
  // And end by the same time; there are none here that it could be wrong for.
  state.steppedMs = clocks.steppedMs;
  const tokensRequired = access?.required ?? false;
  progress.source = { topicsCreated, placesUsed, publishes, gapMs, tokensRequired };
  return { owes: access?.tokens ?? 0 };
}

function takeTopic(
  state: QueueState,
  { progress, topics, names }: Restore,
  record: TopicRecord,
): Counted | undefined {
  const { source, base } = progress;
  const { number, name } = record;
  const place = base + record.place;
  const isCounted = record.place <= source.placesUsed && number <= source.topicsCreated;
  const isNew = !names.has(name) && !topics.has(place) && number > progress.lastNumber;
  if (record.place < 1 || !isCounted || !isNew || !isSound(record)) return undefined;
  const topic = topicOf(withKeyNumbers({ ...record, place }), state, 0);
  const owes = sumOf([awaitedOf(record), markTopic(state, { ...record, place })]);
  if (owes === undefined || progress.awaited + owes > COUNTER_MAX) return undefined;
  topic.leases.promised = record.leases;
  topics.set(place, topic);
  names.add(name);
  state.dirty.touched(topic);
  progress.lastNumber = number;
  return { owes };
}

/** A record of a topic, which has this place in the backup. */
interface Placed {
  readonly place: number;
  readonly entry: StoreEntry;
}

function takeMessage(
  state: QueueState,
  { progress, topics }: Restore,
  { place, sequence, entry }: Placed & { readonly sequence: number },
): Counted | undefined {
  const topic = topics.get(progress.base + place);
  if (topic === undefined) return undefined;
  const { filled } = progress;
  const last = filled.place === topic.place ? filled.sequence : 0;
  const isNext = topic.place >= filled.place && sequence > last;
  if (!isNext || sequence > topic.lastSequence) return undefined;
  const message = decodeMessage(sequence, entry);
  if (!isMessageSound(message)) return undefined;
  const priorities = prioritiesAt(topic, sequence);
  const isOf = (priority: number) => message.key === undefined && message.priority === priority;
  if (!priorities.every(isOf)) return undefined;
  const marked = markMessage(state, topic, { message, last, isPlaced: priorities.length > 0 });
  const { body } = message;
  topic.live.add(sequence, { said: message, lifetime: message, body }, originOf(state));
  state.dirty.added(topic, 1, message.body.length);
  progress.filled = { place: topic.place, sequence };
  return owing([-1, marked, awaitedBy(message)], message.body.length);
}

/** What a live message awaits: that it expires is due, unless it is leased, and its dedup id is known. */
const awaitedBy = ({ expiresAt, dedupId }: Message): number =>
  (expiresAt === undefined ? 0 : 1) + (dedupId === undefined ? 0 : 1);

function takeProducer(
  { producers }: QueueState,
  { progress, topics }: Restore,
  { place, entry }: Placed,
): Counted | undefined {
  const memory = decodeProducer(progress.base + place, entry);
  const topic = topics.get(memory.place);
  if (topic === undefined || !answersFit(memory, topic.lastSequence)) return undefined;
  if (memory.order > progress.source.publishes || producers.size >= PRODUCERS_MAX) return undefined;
  producers.restore(memory);
  return {};
}
