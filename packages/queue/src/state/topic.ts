import type { MessageState } from '../message/message.ts';
import type { TopicActivity, TopicStats, TopicView } from '../queue-view.ts';
import { type DeadCounts, DeadLetters } from './dead-letters.ts';
import { Delayed } from './delayed.ts';
import type { PurgeJob, RedriveJob } from './jobs.ts';
import type { KeyRecords } from './key-records.ts';
import { type AllLeases, Leases } from './leases.ts';
import { LiveMessages } from './live-messages.ts';
import { Rates } from './rates.ts';
import { NOTHING_READY, Ready, type ReadyRecord } from './ready.ts';
import type { Rows } from './rows.ts';
import { Settlements } from './settlements.ts';
import type { StoredMessages } from './stored-messages.ts';
import type { TopicCounters } from './topic-counters.ts';
import { type TopicSettings, defaultTopicSettings } from './topic-settings.ts';

/** What a topic is, and what it counts by itself. */
interface TopicFields {
  readonly number: number;
  /** Where it lies in the store; see `store-keys.ts`. */
  readonly place: number;
  readonly name: string;
  /** In ms since the Unix epoch. */
  readonly createdAt: number;
  version: number;
  settings: TopicSettings;
  paused: TopicView['paused'];
  /** Sequence of the last message published; 0 before the first. */
  lastSequence: number;
  /** Bytes of the bodies of live messages. */
  bytes: number;
  readonly counters: TopicCounters;
  purge: PurgeJob | undefined;
  redrive: RedriveJob | undefined;
}

/** What the store says of a topic, beside its messages and rows. */
export interface TopicRecord extends Readonly<TopicFields> {
  readonly counters: Readonly<TopicCounters>;
  readonly ready: ReadyRecord;
  /** Leased messages: lease rows stand for so many. */
  readonly leases: number;
  readonly delayed: number;
  readonly dead: DeadCounts;
  readonly settlements: number;
}

/** A named queue. Each of its messages is in one of these: `ready`, `leases`, `delayed`, or `dead`. */
export interface Topic extends TopicFields {
  /** The live messages themselves. */
  readonly live: LiveMessages;
  readonly ready: Ready;
  readonly leases: Leases;
  readonly delayed: Delayed;
  readonly dead: DeadLetters;
  readonly settlements: Settlements;
  /** How much goes on in the topic. No part of the state: it begins anew with the process. */
  readonly rates: Rates;
  /** Messages purged before the last purge began, if this process has seen that: no part of the state either. */
  purgedBefore: number | undefined;
}

/** What topics share. */
interface TopicSurroundings {
  readonly rows: Rows;
  readonly keyRecords: KeyRecords;
  readonly stored: StoredMessages;
  readonly allLeases: AllLeases;
}

/** A topic as the store describes it, without its leases; it has got messages up to `storedThrough`. */
export function topicOf(
  record: TopicRecord,
  surroundings: TopicSurroundings,
  storedThrough = record.lastSequence,
): Topic {
  const { rows, keyRecords, stored, allLeases } = surroundings;
  const { place } = record;
  const live = new LiveMessages(place, storedThrough, stored);
  return {
    ...record,
    counters: { ...record.counters },
    live,
    ready: new Ready({ rows, keyRecords, live, place }, record.ready),
    leases: new Leases(allLeases),
    delayed: new Delayed(rows, place, record.delayed),
    dead: new DeadLetters(rows, place, record.dead),
    settlements: new Settlements(rows, place, record.settlements),
    rates: new Rates(),
    purgedBefore: undefined,
  };
}

export function recordOf(topic: Topic): TopicRecord {
  const { ready, leases, delayed, dead, settlements } = topic;
  return {
    ...topic,
    ready: ready.record(),
    leases: Math.max(leases.size, leases.promised),
    delayed: delayed.count,
    dead: { count: dead.count, bytes: dead.bytes },
    settlements: settlements.count,
  };
}

/** Record of a topic in which nothing has happened. */
export function newTopicRecord(
  origin: Pick<TopicRecord, 'number' | 'place' | 'name' | 'createdAt'>,
  settings = defaultTopicSettings,
): TopicRecord {
  return {
    ...origin,
    version: 1,
    settings,
    paused: { publishing: false, receiving: false },
    lastSequence: 0,
    bytes: 0,
    counters: {
      published: 0,
      acked: 0,
      delivered: 0,
      failed: 0,
      deadLettered: 0,
      redriven: 0,
      discardedExpired: 0,
      discardedOverflow: 0,
      discardedPurged: 0,
    },
    ready: NOTHING_READY,
    leases: 0,
    delayed: 0,
    dead: { count: 0, bytes: 0 },
    settlements: 0,
    purge: undefined,
    redrive: undefined,
  };
}

/** Messages that are ready, leased or delayed. */
export const liveCount = ({ ready, leases, delayed }: Topic): number =>
  ready.count + leases.size + delayed.count;

/** Messages that a receive may lease now. */
export function availableIn({ ready, leases, paused, settings }: Topic): number {
  if (paused.receiving) return 0;
  return Math.max(Math.min(ready.available, settings.limits.maxInFlight - leases.size), 0);
}

/** Whether a pop would find something: what it takes is never in flight, so that this limit does not bind it. */
export const isPoppable = ({ ready, paused }: Topic): boolean =>
  !paused.receiving && ready.available > 0;

export function statsOf(topic: Topic): TopicStats {
  const { counters, ready, leases, delayed, dead, bytes } = topic;
  const { published, acked, delivered, failed, deadLettered, redriven } = counters;
  return {
    ready: ready.count,
    leased: leases.size,
    delayed: delayed.count,
    dead: dead.count,
    bytes,
    deadBytes: dead.bytes,
    published,
    acked,
    delivered,
    failed,
    deadLettered,
    redriven,
    discarded: {
      expired: counters.discardedExpired,
      overflow: counters.discardedOverflow,
      purged: counters.discardedPurged,
    },
  };
}

export function activityOf({ live, rates, counters }: Topic, now: number): TopicActivity {
  return {
    oldestPublishedAt: live.oldest()?.publishedAt,
    rates: rates.at(now, counters),
  };
}

export function topicViewOf(topic: Topic): TopicView {
  const { name, number, version, settings, paused, createdAt } = topic;
  return { name, number, version, settings, paused, createdAt };
}

/** The state of a live message. */
export function stateOf({ leases, delayed }: Topic, sequence: number): LiveState {
  if (leases.get(sequence) !== undefined) return 'leased';
  return delayed.find(sequence) === undefined ? 'ready' : 'delayed';
}

type LiveState = Exclude<MessageState, 'dead'>;

/** Live messages that a topic has by its record. */
export function liveCountOf({ ready, leases, delayed }: TopicRecord): number {
  let count = ready.keys.count + leases + delayed;
  for (const { freshCount, returnedCount } of ready.queues) count += freshCount + returnedCount;
  return count;
}
