import { type Feature, newerFeature } from '@rrmq/contract/features';
import {
  type Layout,
  type Part,
  TEXT,
  U32,
  U64,
  U64_OR_NONE,
  U8,
  hasPart,
  listOf,
  maybe,
  oneOf,
  struct,
  trailingParts,
  u32Within,
  where,
} from '../../bytes/layout.ts';
import { PRIORITY_MAX, RATES_MAX } from '../../limits.ts';
import type { MessageState } from '../../message/message.ts';
import { SUBSCRIBERS, type Subscriber, subscriptionFeature } from '../../settings/subscribers.ts';
import {
  SETTINGS,
  TOPIC_NAME,
  type TopicSettings,
  defaultTopicSettings,
  settingsFeature,
} from '../../settings/topic-settings.ts';
import { KeyKind, slotKey } from '../../store/keys.ts';
import { ensureComplete, openValue, sealed } from '../../store/sealing.ts';
import type { StoreEntry } from '../../store/store-map.ts';
import type { KeyPause, MoveTask, TopicView } from '../../views/queue-view.ts';
import type { StepId } from '../jobs/flows.ts';
import { JOB_DATA, type JobData } from '../jobs/job-data.ts';
import { TOPIC_INDEX, type TopicIndex } from '../jobs/job-index.ts';
import { TOPIC_JOBS, type TopicJobs } from '../jobs/topic-jobs.ts';
import type { Limiting, ReviewTask } from '../limits/delivery-limits.ts';
import { KEY_PAUSES } from '../limits/key-pauses.ts';
import { METER, type Meter } from '../limits/meter.ts';
import { BUCKET } from '../limits/rate.ts';
import type { DeadCounts } from '../messages/dead-letter-table.ts';
import { DEAD_ORDERING, type DeadOrdering } from '../messages/dead-order.ts';
import type { PriorityQueueRecord } from '../messages/priority-queue.ts';
import { NOTHING_READY, type ReadyRecord } from '../messages/ready.ts';
import { MOVE_TASKS } from './move-tasks.ts';

/** The fields that a topic and its record share. */
export interface TopicFields {
  readonly number: number;
  /** The number under which the topic's data is stored. See `keys.ts`. */
  readonly slot: number;
  readonly name: string;
  /** Creation time in ms since the Unix epoch. */
  readonly createdAt: number;
  version: number;
  settings: TopicSettings;
  paused: TopicView['paused'];
  /** Sequence of the last published message, or 0 if none has been published. */
  lastSequence: number;
  /** Total body size of the ready, leased and delayed messages, in bytes. */
  bytes: number;
  readonly counters: TopicCounters;
  /** Log time at which a publish left the topic over its limits, or `undefined` if no evictions are pending. */
  evictingSince: number | undefined;
  purge: PurgeTask | undefined;
  redrive: RedriveTask | undefined;
  /** The state of rate and key limits, or `undefined` if the topic has never needed it. See `hasWorkflowSettings`. */
  limiting: Limiting | undefined;
  /** The topic's subscribers, oldest first. */
  subscribers: readonly Subscriber[];
  /** The job counters, or `undefined` if the topic has never used a job feature. */
  jobs: TopicJobs | undefined;
  /** The dedup IDs of messages up to this sequence are ignored, because a purge has forgotten them. */
  dedupAfter: number;
  /** The recent move tasks, newest first. */
  moves: readonly MoveTask[];
  /** Describes the topic's entries in the job index, or is `undefined` if the topic has never used the index. */
  index: TopicIndex | undefined;
  /** The counters that most topics never need, or `undefined` while all of them are 0. */
  tallies: Readonly<TopicTallies> | undefined;
  /** Describes the order of the dead letters, or is `undefined` if the topic has never had `deadRetention`. */
  deadOrdering: DeadOrdering | undefined;
  /** The size of what jobs hold besides their bodies and results, or `undefined` if the topic has never had any. */
  jobData: JobData | undefined;
  /** The usage of each of `settings.rates`, including that of the topics that share them. */
  meters: readonly Meter[] | undefined;
  /** Log time until which a consumer has paused this topic and the topics that share its rates. It can be in the past. */
  ratePausedUntil: number | undefined;
}

/** The stored state of a topic, excluding its messages and rows. */
export interface TopicRecord extends Readonly<TopicFields> {
  readonly counters: Readonly<TopicCounters>;
  readonly ready: ReadyRecord;
  /** Number of leased messages. One lease row may cover several messages. */
  readonly leases: number;
  /** Number of delayed messages, including the waiting ones. */
  readonly delayed: number;
  readonly dead: DeadCounts;
  /** See `DeadLetters.detailBytes`. It is `undefined` instead of 0. */
  readonly deadDetailBytes: number | undefined;
  readonly settlements: number;
  /** Number of keys that have used part of their rate limit. */
  readonly keyRates: number;
  readonly pausedKeys: readonly KeyPause[] | undefined;
}

/** Totals since the topic was created. See `TopicStats`. */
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

/** Further totals since the topic was created. See `TopicStats`. */
export interface TopicTallies {
  deduplicated: number;
  replaced: number;
  deadRemoved: number;
  deadCopiesLost: number;
}

const NO_TALLIES: TopicTallies = {
  deduplicated: 0,
  replaced: 0,
  deadRemoved: 0,
  deadCopiesLost: 0,
};

/** Increases one of a topic's tallies. The caller must mark the topic as dirty. */
export function addTally(topic: TopicFields, name: keyof TopicTallies, count = 1): void {
  const { tallies = NO_TALLIES } = topic;
  if (count > 0) topic.tallies = { ...tallies, [name]: tallies[name] + count };
}

/** Returns the number of messages that have left the topic for any reason. */
export function removedCountOf({ counters, tallies = NO_TALLIES }: TopicRecord): number {
  const { acked, redriven, discardedExpired, discardedOverflow, discardedPurged } = counters;
  const discarded = discardedExpired + discardedOverflow + discardedPurged;
  return acked + redriven + discarded + tallies.deadRemoved;
}

/** The state of a running purge. Immutable. */
export interface PurgeTask {
  readonly state: MessageState | 'all';
  /** Only messages published at or before this log time are purged. For completed messages, the time of completion counts. */
  readonly publishedBy: number;
  /** The topic's last sequence when the purge started. Later messages are not purged. */
  readonly through: number;
  /** The last sequence examined in the current `phase`. Live messages are examined before dead letters. */
  readonly after: number;
  readonly phase: 'live' | 'dead';
  /** Log time at which the task started or last progressed. The next step is due immediately. */
  readonly nextAt: number;
}

/** The state of a running redrive. Immutable. */
export interface RedriveTask {
  /** The target topic. The redrive stops if this topic is deleted, even if another topic takes its name. */
  readonly to: { readonly name: string; readonly number: number };
  /** Number of dead letters moved so far. */
  readonly moved: number;
  /** How many more dead letters the redrive may move before it reaches its `max`. */
  readonly left: number;
  /**
   * Number of dead letters that the redrive has not reached yet. Only those that existed when the redrive started are
   * counted. This never exceeds the current number of dead letters.
   */
  readonly unvisited: number;
  /** The last sequence that was skipped, or 0. The redrive continues after this sequence. */
  readonly after: number;
  readonly ratePerSecond: number | undefined;
  /** Log time at which the next step is due, unless the target topic is paused or full. */
  readonly nextAt: number;
  /** If the target topic is paused or full, the body size of the dead letter that the redrive is waiting to move. */
  readonly waitsFor: number | undefined;
  /** Set if the redrive skips the jobs whose failure a handler has answered. */
  readonly answers?: AnswerProgress;
}

/** Where the search for answered failures continues, if it has not finished with a dead letter. */
interface AnswerProgress {
  /** The sequence of that dead letter, or 0. */
  readonly sequence: number;
  readonly path: readonly StepId[];
}

/** Returns the number of dead letters that the redrive still has to move. */
export const remainingOf = ({ left, unvisited }: RedriveTask): number => Math.min(left, unvisited);

/** The values of the optional fields in a record that does not store them. */
const ABSENT = {
  evictingSince: undefined,
  purge: undefined,
  redrive: undefined,
  limiting: undefined,
  keyRates: 0,
  subscribers: [],
  jobs: undefined,
  dedupAfter: 0,
  moves: [],
  index: undefined,
  tallies: undefined,
  deadOrdering: undefined,
  jobData: undefined,
  deadDetailBytes: undefined,
  pausedKeys: undefined,
  meters: undefined,
  ratePausedUntil: undefined,
} as const;

type OptionalFields = Pick<TopicRecord, keyof typeof ABSENT>;

/** Returns the record of a new, empty topic. */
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
    ...ABSENT,
  };
}

/** Returns the number of ready, leased and delayed messages according to a topic record. */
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

/** The fields that every topic record stores. */
const TOPIC = struct<Omit<TopicRecord, 'slot' | keyof OptionalFields>>({
  number: U64,
  name: TOPIC_NAME,
  createdAt: U64,
  version: U64,
  settings: SETTINGS,
  paused: {
    write: (to, { publishing, receiving, byRestore, holdsTimers }) =>
      to.u8(
        (publishing ? 1 : 0) | (receiving ? 2 : 0) | (byRestore ? 4 : 0) | (holdsTimers ? 8 : 0),
      ),
    read(from) {
      const bits = from.u8();
      const paused = { publishing: (bits & 1) !== 0, receiving: (bits & 2) !== 0 };
      if ((bits & 6) === 6) return { ...paused, byRestore: true };
      return (bits & 10) === 10 ? { ...paused, holdsTimers: true } : paused;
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

const PURGE_TASK = struct<PurgeTask>({
  state: oneOf(['ready', 'leased', 'delayed', 'dead', 'all', 'waiting', 'completed']),
  publishedBy: U64,
  through: U64,
  after: U64,
  phase: {
    write: (to, phase) => to.u8(phase === 'live' ? 0 : 1),
    read: (from) => (from.u8() === 0 ? 'live' : 'dead'),
  },
  nextAt: U64,
});

const REDRIVE_TASK = struct<Omit<RedriveTask, 'answers'>>({
  to: struct({ name: TEXT, number: U64 }),
  unvisited: U64,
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

const ANSWER_PROGRESS = struct<AnswerProgress>({
  sequence: U64,
  path: listOf(U32, struct<StepId>({ flow: U64, position: U32 })),
});

export const NO_SEARCH: AnswerProgress = { sequence: 0, path: [] };

const SKIPPING_REDRIVE_TASK: Layout<RedriveTask> = {
  write(to, task) {
    REDRIVE_TASK.write(to, task);
    ANSWER_PROGRESS.write(to, task.answers ?? NO_SEARCH);
  },
  read: (from) => ({ ...REDRIVE_TASK.read(from), answers: ANSWER_PROGRESS.read(from) }),
};

const hasPlainRedrive = ({ redrive }: OptionalFields): boolean =>
  redrive !== undefined && redrive.answers === undefined;

const LIMITING = struct<Limiting>({
  bucket: maybe(BUCKET),
  review: maybe(struct<ReviewTask>({ afterSequence: U64, afterKey: TEXT, nextAt: U64 })),
});

const TALLIES = struct<TopicTallies>({
  deduplicated: U64,
  replaced: U64,
  deadRemoved: U64,
  deadCopiesLost: U64,
});

/** The optional parts of a topic record. Add a new part at the end, with the next bit. */
const PARTS: readonly (Part<OptionalFields> & { readonly feature: Feature })[] = [
  { bit: 0, feature: 'base', fields: { purge: PURGE_TASK } },
  { bit: 1, feature: 'base', fields: { redrive: REDRIVE_TASK }, isPresent: hasPlainRedrive },
  // The format sets a second bit for a redrive.
  { bit: 2, feature: 'base', fields: {}, isPresent: hasPlainRedrive },
  {
    bit: 3,
    feature: 'deliveryLimits',
    fields: { limiting: LIMITING, keyRates: U64 },
    isPresent: ({ limiting }) => limiting !== undefined,
  },
  {
    bit: 4,
    feature: 'subscriptions',
    fields: { subscribers: SUBSCRIBERS },
    isPresent: ({ subscribers }) => subscribers.length > 0,
  },
  // Only `deferredEviction` writes this part, but a restore accepts it at every version.
  { bit: 5, feature: 'base', fields: { evictingSince: U64 } },
  { bit: 6, feature: 'jobs', fields: { jobs: TOPIC_JOBS } },
  {
    bit: 7,
    feature: 'moveTasks',
    fields: { dedupAfter: U64, moves: MOVE_TASKS },
    isPresent: ({ dedupAfter, moves }) => dedupAfter > 0 || moves.length > 0,
  },
  { bit: 8, feature: 'jobIndex', fields: { index: TOPIC_INDEX } },
  { bit: 9, feature: 'uniqueJobs', fields: { tallies: TALLIES } },
  { bit: 10, feature: 'deadRetention', fields: { deadOrdering: DEAD_ORDERING } },
  { bit: 11, feature: 'countedJobData', fields: { jobData: JOB_DATA } },
  { bit: 12, feature: 'countedJobData', fields: { deadDetailBytes: U64 } },
  { bit: 13, feature: 'pausedKeys', fields: { pausedKeys: KEY_PAUSES } },
  {
    bit: 14,
    feature: 'answeredFailures',
    fields: { redrive: SKIPPING_REDRIVE_TASK },
    isPresent: ({ redrive }) => redrive?.answers !== undefined,
  },
  { bit: 15, feature: 'sharedRates', fields: { meters: listOf(u32Within(1, RATES_MAX), METER) } },
  { bit: 16, feature: 'sharedRates', fields: { ratePausedUntil: U64 } },
];

const OPTIONAL_PARTS = trailingParts<OptionalFields>(ABSENT, PARTS);

/** Returns whether a restore keeps the sleeps and signal timeouts of a topic's jobs from ending. */
export const areTimersHeld = (topic: Pick<TopicRecord, 'paused'> | undefined): boolean =>
  topic?.paused.byRestore === true || topic?.paused.holdsTimers === true;

/** Returns the newest feature that a node needs to decode a topic record. */
export const topicRecordFeature = (topic: TopicRecord): Feature =>
  PARTS.filter((part) => hasPart<OptionalFields>(topic, part))
    .map(({ feature }) => feature)
    .concat(topic.subscribers.map(subscriptionFeature))
    .concat(topic.paused.holdsTimers ? ['lastingTimerHolds'] : [])
    .reduce(newerFeature, settingsFeature(topic.settings));

const VERSION = 2;

/** Encodes `| u8 version = 2 | TOPIC | OPTIONAL_PARTS | u32 crc32 |`. */
export const encodeTopic = (topic: TopicRecord): StoreEntry =>
  sealed(slotKey(KeyKind.topic, topic.slot), VERSION, (to) => {
    TOPIC.write(to, topic);
    OPTIONAL_PARTS.write(to, topic);
  });

export function decodeTopic(slot: number, entry: StoreEntry): TopicRecord {
  const { reader } = openValue(entry, [VERSION]);
  const record = Object.assign(TOPIC.read(reader), { slot }, OPTIONAL_PARTS.read(reader));
  ensureComplete(reader, entry.key);
  return record;
}
