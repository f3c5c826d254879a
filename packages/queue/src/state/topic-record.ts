import {
  TEXT,
  U64,
  U64_OR_NONE,
  U8,
  listOf,
  maybe,
  oneOf,
  struct,
  where,
} from '../bytes/layout.ts';
import { PRIORITY_MAX } from '../limits.ts';
import type { MessageState } from '../message/message.ts';
import type { TopicView } from '../queue-view.ts';
import { KeyKind, slotKey } from '../store/keys.ts';
import { ensureComplete, openValue, sealed } from '../store/sealing.ts';
import type { StoreEntry } from '../store/store-map.ts';
import type { DeadCounts } from './dead-letter-table.ts';
import type { PriorityQueueRecord } from './priority-queue.ts';
import { BUCKET, type Bucket } from './rate.ts';
import { NOTHING_READY, type ReadyRecord } from './ready.ts';
import { SUBSCRIBERS, type Subscriber } from './subscribers.ts';
import {
  SETTINGS,
  TOPIC_NAME,
  type TopicSettings,
  defaultTopicSettings,
} from './topic-settings.ts';

/** The fields that a topic and its record share. */
export interface TopicFields {
  readonly number: number;
  /** Where it lies in the store; see `keys.ts`. */
  readonly slot: number;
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
  /** `undefined`: the topic has never had a rate, nor limits for its keys. */
  limiting: Limiting | undefined;
  /** In the order in which they subscribed. */
  subscribers: readonly Subscriber[];
}

/** The state of a topic's limits, beside that of each key. Replaced as a whole. */
interface Limiting {
  /** What is used of the topic's rate. */
  readonly bucket: Bucket | undefined;
  readonly review: ReviewJob | undefined;
}

/** Keys are being judged by limits that have changed, step by step. Nothing is delivered meanwhile. */
interface ReviewJob {
  /** It has judged the keys of leases up to this sequence, and those with a rate in use up to this key. */
  readonly afterSequence: number;
  readonly afterKey: string;
  /** When it was begun or went on last: its next step is due at once. In ms since the Unix epoch. */
  readonly nextAt: number;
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
  /** Keys that have used some of their rates. */
  readonly keyRates: number;
}

/** What happened in a topic since it was created; see `TopicStats`. */
export interface TopicCounters {
  published: number;
  acked: number;
  delivered: number;
  failed: number;
  deadLettered: number;
  redriven: number;
  discardedExpired: number;
  discardedOverflow: number;
  discardedPurged: number;
}

/** Messages that are not in the topic any more, by whatever way they left it. */
export function goneOf(counters: Readonly<TopicCounters>): number {
  const { acked, redriven, discardedExpired, discardedOverflow, discardedPurged } = counters;
  return acked + redriven + discardedExpired + discardedOverflow + discardedPurged;
}

/** A purge in progress, step by step. Replaced as a whole. */
export interface PurgeJob {
  readonly state: MessageState | 'all';
  /** Only messages that were published by then, in ms since the Unix epoch. */
  readonly publishedBy: number;
  /** Only these sequences: those that the topic had when it began. */
  readonly through: number;
  /** It has looked at sequences up to this one, of live messages, then of dead letters. */
  readonly after: number;
  readonly looksAt: 'live' | 'dead';
  /** When it was begun or went on last: its next step is due at once. In ms since the Unix epoch. */
  readonly nextAt: number;
}

/** A redrive in progress, step by step. Replaced as a whole. */
export interface RedriveJob {
  /** The topic that gets the dead letters: the redrive ends with it, whatever comes under its name. */
  readonly to: { readonly name: string; readonly number: number };
  /** Dead letters that it has moved. */
  readonly moved: number;
  /** Number of dead letters that it may still move. */
  readonly left: number;
  /** Number of dead letters that were there when it began and that it has not met; no more than there are dead letters. */
  readonly unmet: number;
  /** It looks behind this sequence: this one, and others before it, were too large for the target. 0 at first. */
  readonly after: number;
  readonly ratePerSecond: number | undefined;
  /** When its next step is due, unless it waits; in ms since the Unix epoch. */
  readonly nextAt: number;
  /** It met a body of so many bytes that had no room: it waits until there is. */
  readonly waitsFor: number | undefined;
}

/** Dead letters that the redrive shall still move. */
export const remainingOf = ({ left, unmet }: RedriveJob): number => Math.min(left, unmet);

/** Record of a topic in which nothing has happened. */
export function newTopicRecord(
  origin: Pick<TopicRecord, 'number' | 'slot' | 'name' | 'createdAt'>,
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
    limiting: undefined,
    keyRates: 0,
    subscribers: [],
  };
}

/** Live messages that a topic has by its record. */
export function liveCountOf({ ready, leases, delayed }: TopicRecord): number {
  let count = ready.keys.count + leases + delayed;
  for (const { freshCount, returnedCount } of ready.queues) count += freshCount + returnedCount;
  return count;
}

const RANGE = struct<PriorityQueueRecord['head']>({ from: U64, to: U64 });

const QUEUE = struct<PriorityQueueRecord>({
  priority: U8,
  turn: U64,
  freshCount: U64,
  returnedCount: U64,
  middleCount: U64,
  head: RANGE,
  tail: RANGE,
});

/**
 * The value of a topic on disk:
 *
 *     | u8 version = 2 | these fields | u8 flags | [1: purge] | [6: redrive] | [8: limiting | u64 key rates]
 *     | [16: subscribers] | u32 crc32 |
 */
const TOPIC = struct<
  Omit<TopicRecord, 'slot' | 'purge' | 'redrive' | 'limiting' | 'keyRates' | 'subscribers'>
>({
  number: U64,
  name: TOPIC_NAME,
  createdAt: U64,
  version: U64,
  settings: SETTINGS,
  paused: {
    write: (to, { publishing, receiving }) => to.u8((publishing ? 1 : 0) | (receiving ? 2 : 0)),
    read(from) {
      const bits = from.u8();
      return { publishing: (bits & 1) !== 0, receiving: (bits & 2) !== 0 };
    },
  },
  lastSequence: U64,
  bytes: U64,
  counters: struct({
    published: U64,
    acked: U64,
    delivered: U64,
    failed: U64,
    deadLettered: U64,
    redriven: U64,
    discardedExpired: U64,
    discardedOverflow: U64,
    discardedPurged: U64,
  }),
  ready: struct({
    turns: U64,
    bytes: U64,
    queues: where(listOf(U8, QUEUE), ({ length }) => length <= PRIORITY_MAX + 1),
    keys: struct({
      keyNumbers: U64,
      waiting: U64,
      count: U64,
      blockedCount: U64,
      blockedBytes: U64,
    }),
  }),
  leases: U64,
  delayed: U64,
  dead: struct({ count: U64, bytes: U64 }),
  settlements: U64,
});

const PURGE_JOB = struct<PurgeJob>({
  state: oneOf(['ready', 'leased', 'delayed', 'dead', 'all']),
  publishedBy: U64,
  through: U64,
  after: U64,
  looksAt: {
    write: (to, looksAt) => to.u8(looksAt === 'live' ? 0 : 1),
    read: (from) => (from.u8() === 0 ? 'live' : 'dead'),
  },
  nextAt: U64,
});

const REDRIVE_JOB = struct<RedriveJob>({
  to: struct({ name: TEXT, number: U64 }),
  unmet: U64,
  ratePerSecond: U64_OR_NONE,
  nextAt: U64,
  moved: U64,
  left: U64,
  after: U64,
  waitsFor: {
    write: (to, bytes) => to.u64(bytes === undefined ? 0 : bytes + 1),
    read(from) {
      const stored = from.u64();
      return stored === 0 ? undefined : stored - 1;
    },
  },
});

const LIMITING = struct<Limiting>({
  bucket: maybe(BUCKET),
  review: maybe(struct<ReviewJob>({ afterSequence: U64, afterKey: TEXT, nextAt: U64 })),
});

const VERSION = 2;

export const encodeTopic = (topic: TopicRecord): StoreEntry =>
  sealed(slotKey(KeyKind.topic, topic.slot), VERSION, (to) => {
    const { purge, redrive, limiting, subscribers } = topic;
    TOPIC.write(to, topic);
    const jobs = (purge === undefined ? 0 : 1) + (redrive === undefined ? 0 : 6);
    to.u8(jobs + (limiting === undefined ? 0 : 8) + (subscribers.length === 0 ? 0 : 16));
    if (purge !== undefined) PURGE_JOB.write(to, purge);
    if (redrive !== undefined) REDRIVE_JOB.write(to, redrive);
    if (limiting !== undefined) {
      LIMITING.write(to, limiting);
      to.u64(topic.keyRates);
    }
    if (subscribers.length > 0) SUBSCRIBERS.write(to, subscribers);
  });

export function decodeTopic(slot: number, entry: StoreEntry): TopicRecord {
  const { reader } = openValue(entry, [VERSION]);
  const fields = TOPIC.read(reader);
  const flags = reader.u8();
  const purge = (flags & 1) === 0 ? undefined : PURGE_JOB.read(reader);
  const redrive = (flags & 2) === 0 ? undefined : REDRIVE_JOB.read(reader);
  const limiting = (flags & 8) === 0 ? undefined : LIMITING.read(reader);
  const keyRates = limiting === undefined ? 0 : reader.u64();
  const subscribers = (flags & 16) === 0 ? [] : SUBSCRIBERS.read(reader);
  ensureComplete(reader, entry.key);
  return Object.assign(fields, { slot, purge, redrive, limiting, keyRates, subscribers });
}
