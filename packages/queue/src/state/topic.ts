import type { MessageState } from '../message/message.ts';
import type { TopicActivity, TopicRates, TopicStats, TopicView } from '../queue-view.ts';
import { DeadLetters } from './dead-letter-table.ts';
import { Delayed } from './due-items.ts';
import type { KeyRecords } from './key-records.ts';
import { type AllLeases, Leases } from './leases.ts';
import { LiveMessages, type StoredMessages } from './live-messages.ts';
import { Ready } from './ready.ts';
import type { Rows } from './rows.ts';
import { Settlements } from './settlements.ts';
import type { TopicCounters, TopicFields, TopicRecord } from './topic-record.ts';

/** A named queue. Each of its messages is in one of these: `ready`, `leases`, `delayed`, or `dead`. */
export interface Topic extends TopicFields {
  /** The live messages themselves. */
  readonly live: LiveMessages;
  readonly ready: Ready;
  readonly leases: Leases;
  readonly delayed: Delayed;
  readonly dead: DeadLetters;
  readonly settlements: Settlements;
  /** How much goes on in the topic. Not part of the state: it restarts with the process. */
  readonly rates: Rates;
  /** Messages purged before the last purge began, if this process has seen that: no part of the state either. */
  purgedBefore: number | undefined;
}

/** What topics share. */
interface SharedState {
  readonly rows: Rows;
  readonly keyRecords: KeyRecords;
  readonly stored: StoredMessages;
  readonly allLeases: AllLeases;
}

/** A topic as the store describes it, without its leases; it has got messages up to `storedThrough`. */
export function topicOf(
  record: TopicRecord,
  shared: SharedState,
  storedThrough = record.lastSequence,
): Topic {
  const { rows, keyRecords, stored, allLeases } = shared;
  const { slot } = record;
  const live = new LiveMessages(slot, storedThrough, stored);
  return {
    ...record,
    counters: { ...record.counters },
    live,
    ready: new Ready({ rows, keyRecords, live, slot }, record.ready),
    leases: new Leases(allLeases),
    delayed: new Delayed(rows, slot, record.delayed),
    dead: new DeadLetters(rows, slot, record.dead),
    settlements: new Settlements(rows, slot, record.settlements),
    rates: new Rates(),
    purgedBefore: undefined,
  };
}

export function recordOf(topic: Topic): TopicRecord {
  const { ready, leases, delayed, dead, settlements } = topic;
  return {
    ...topic,
    ready: ready.record(),
    leases: leases.size,
    delayed: delayed.count,
    dead: { count: dead.count, bytes: dead.bytes },
    settlements: settlements.count,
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

/** A minute in steps of five seconds: `top` and people look at such spans. */
const STEP_MS = 5000;
const STEPS = 12;
const MINUTE_MS = STEPS * STEP_MS;

interface Mark {
  readonly at: number;
  readonly published: number;
  readonly delivered: number;
  readonly acked: number;
}

const NOTHING: TopicRates = { publishedPerSecond: 0, deliveredPerSecond: 0, ackedPerSecond: 0 };

/**
 * Remembers what the counters of a topic were at the start of each of the last steps in which something happened. Not
 * part of the state: it restarts with the process.
 */
class Rates {
  readonly #marks: Mark[] = [];

  /** Call it before the counters change. */
  note(at: number, { published, delivered, acked }: Readonly<TopicCounters>): void {
    const last = this.#marks.at(-1);
    if (last !== undefined && stepOf(at) === stepOf(last.at)) return;
    this.#marks.push({ at, published, delivered, acked });
    if (this.#marks.length > STEPS + 1) this.#marks.shift();
  }

  /** The rates at a time that is not before anything that was noted. */
  at(now: number, counters: Readonly<TopicCounters>): TopicRates {
    const from = now - MINUTE_MS;
    const mark = this.#marks.find(({ at }) => at >= from);
    if (mark === undefined) return NOTHING;
    const seconds = MINUTE_MS / 1000;
    return {
      publishedPerSecond: (counters.published - mark.published) / seconds,
      deliveredPerSecond: (counters.delivered - mark.delivered) / seconds,
      ackedPerSecond: (counters.acked - mark.acked) / seconds,
    };
  }
}

const stepOf = (at: number): number => Math.floor(at / STEP_MS);
