import {
  BOOLEAN,
  type Layout,
  U64,
  U64_OR_NONE,
  U8,
  fromBytes,
  listOf,
  oneOf,
  struct,
  textWithin,
  toBytes,
  u32Within,
  u64Within,
  where,
} from '../bytes/layout.ts';
import { SortedList, byCodeUnits } from '../collections/sorted-list.ts';
import {
  ATTRIBUTES_BYTES_MAX,
  ATTRIBUTES_MAX,
  CRON_LENGTH_MAX,
  DELAY_MS_MAX,
  EVERY_MS_MIN,
  KEY_BYTES_MAX,
  RUNS_KEPT_MAX,
  SCHEDULED_BYTES_MAX,
  TIME_MS_MAX,
} from '../limits.ts';
import { decodedOf } from '../message/incoming-message.ts';
import { typedCostOf } from '../message/job-fields.ts';
import { readNewMessage, writeNewMessage } from '../message/message-encoding.ts';
import type { DecodedMessage, NewMessage } from '../message/message.ts';
import { ScheduleActivity } from '../observations/schedule-activity.ts';
import type { WriteOnly } from '../observations/write-only.ts';
import { etagOf } from '../settings/etags.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { RowKind, nameText, u8Text } from '../store/keys.ts';
import { StoreCorrupt } from '../store/store-map.ts';
import type {
  Schedule,
  ScheduleCounts,
  ScheduleRun,
  ScheduleTiming,
} from '../views/schedule-view.ts';
import { TOPIC_NUMBERS } from './jobs/job-index.ts';
import type { Rows } from './persistence/rows.ts';

/** All schedules. The schedules are kept in memory, but their messages are read from rows on demand. */
export class Schedules {
  readonly #rows: Rows;
  readonly #byName = new Map<string, Schedule>();
  readonly #names = new SortedList<string>(byCodeUnits);
  /** The schedules that have a next run and are not paused, sorted by `nextAt`. */
  readonly #byNextRun = new SortedList<Schedule>(
    (a, b) => (a.nextAt ?? 0) - (b.nextAt ?? 0) || byCodeUnits(a.name, b.name),
  );
  /** The one-off schedules that have run, sorted by the time of their run. */
  readonly #finished = new SortedList<Schedule>(
    (a, b) => a.doneThrough - b.doneThrough || byCodeUnits(a.name, b.name),
  );
  readonly #counts = { paused: 0, published: 0, missed: 0, refused: 0, skipped: 0 };
  /** Caches ETags, because computing one reads and hashes the schedule's message. */
  readonly #etags = new Map<string, string>();
  readonly pausedByRestore = new Map<string, number>();
  readonly activity: WriteOnly<ScheduleActivity> = new ScheduleActivity();

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get size(): number {
    return this.#byName.size;
  }

  get counts(): ScheduleCounts & { readonly paused: number } {
    return withoutZeroSkipped(this.#counts);
  }

  /** The finished one-off schedule that ran first. */
  get firstFinished(): Schedule | undefined {
    return this.#finished.first;
  }

  find(name: string): Schedule | undefined {
    return this.#byName.get(name);
  }

  after(name: string): Iterable<Schedule> {
    return found(this.#names.above(name), this.#byName);
  }

  coming(): Iterable<Schedule> {
    return this.#byNextRun;
  }

  get nextAt(): number | undefined {
    return this.#byNextRun.first?.nextAt;
  }

  messageOf(name: string): DecodedMessage {
    const value = this.#rows.get(keyOf(name));
    if (value === undefined)
      throw new StoreCorrupt(`the schedule "${name}" is missing from the store`);
    return fromBytes(SCHEDULE_ROW, value).message;
  }

  etagOf(name: string): string | undefined {
    const schedule = this.#byName.get(name);
    if (schedule === undefined) return undefined;
    const etag = this.#etags.get(name) ?? scheduleEtag(schedule, this.messageOf(name));
    this.#etags.set(name, etag);
    return etag;
  }

  /** Adds or replaces a schedule. Omit `newMessage` only if the schedule's definition is unchanged. */
  put(schedule: Schedule, newMessage?: DecodedMessage): void {
    if (newMessage !== undefined) this.#etags.delete(schedule.name);
    const message = newMessage ?? this.messageOf(schedule.name);
    this.#rows.put(keyOf(schedule.name), toBytes(SCHEDULE_ROW, { schedule, message }));
    // A restored schedule brings its earlier runs, which this process did not handle.
    this.activity.countRuns(this.#byName.get(schedule.name) ?? schedule, schedule);
    this.load(schedule);
  }

  /** Adds a schedule to the in-memory indexes without writing its row. */
  load(schedule: Schedule): void {
    this.activity.noteChange(this.#byName.get(schedule.name), schedule);
    this.#forget(schedule.name);
    this.#byName.set(schedule.name, schedule);
    this.#names.add(schedule.name);
    if (willRun(schedule)) this.#byNextRun.add(schedule);
    if (isFinished(schedule)) this.#finished.add(schedule);
    this.#count(schedule, 1);
  }

  delete(name: string): void {
    this.#rows.delete(keyOf(name));
    this.#etags.delete(name);
    this.activity.forget(name);
    this.#forget(name);
  }

  clocksSet(): void {
    this.activity.noteClocksSet(this.#byName.keys());
  }

  clear(): void {
    for (const name of this.#byName.keys()) this.delete(name);
  }

  #forget(name: string): void {
    const schedule = this.#byName.get(name);
    if (schedule === undefined) return;
    this.#byName.delete(name);
    this.#names.delete(name);
    if (willRun(schedule)) this.#byNextRun.delete(schedule);
    if (isFinished(schedule)) this.#finished.delete(schedule);
    this.#count(schedule, -1);
  }

  #count({ topic, paused, pausedByRestore, counts }: Schedule, sign: 1 | -1): void {
    this.#counts.paused += paused ? sign : 0;
    for (const outcome of OUTCOMES) this.#counts[outcome] += sign * (counts[outcome] ?? 0);
    if (!pausedByRestore) return;
    const count = (this.pausedByRestore.get(topic) ?? 0) + sign;
    if (count === 0) this.pausedByRestore.delete(topic);
    else this.pausedByRestore.set(topic, count);
  }
}

const OUTCOMES = ['published', 'missed', 'refused', 'skipped'] as const;

export const withoutZeroSkipped = <Counts extends { skipped: number }>({
  skipped,
  ...others
}: Counts) => ({
  ...others,
  ...(skipped > 0 && { skipped }),
});

const isFinished = ({ timing, nextAt, doneThrough }: Schedule): boolean =>
  'at' in timing && nextAt === undefined && doneThrough >= timing.at;

const willRun = ({ nextAt, paused }: Schedule): boolean => nextAt !== undefined && !paused;

function* found(names: Iterable<string>, all: ReadonlyMap<string, Schedule>): Generator<Schedule> {
  for (const name of names) {
    const schedule = all.get(name);
    if (schedule !== undefined) yield schedule;
  }
}

const keyOf = (name: string): string => u8Text(RowKind.schedule) + nameText(name);

export const SCHEDULE_NAME = textWithin(1, KEY_BYTES_MAX);
export const TIME = u64Within(1, TIME_MS_MAX);
export const TIME_OR_NONE = where(U64_OR_NONE, (time = 1) => time <= TIME_MS_MAX);

const CRON_TEXT = textWithin(1, CRON_LENGTH_MAX);
const CRON = struct({ cron: CRON_TEXT, timeZone: CRON_TEXT });
const EVERY = u64Within(EVERY_MS_MIN, DELAY_MS_MAX);

/** Encoded as `| u8 0 | field cron | field time zone |`, `| u8 1 | u64 every ms |` or `| u8 2 | u64 at |`. */
export const TIMING: Layout<ScheduleTiming> = {
  write(to, timing) {
    if ('cron' in timing) CRON.write(to.u8(0), timing);
    else if ('everyMs' in timing) to.u8(1).u64(timing.everyMs);
    else to.u8(2).u64(timing.at);
  },
  read(from) {
    const kind = where(U8, (number) => number <= 2).read(from);
    if (kind === 0) return CRON.read(from);
    return kind === 1 ? { everyMs: EVERY.read(from) } : { at: TIME.read(from) };
  },
};

/** The space reserved for the two attributes that each schedule run adds to the published message. */
const RUN_ATTRIBUTES = { count: 2, bytes: 512 };

/**
 * A scheduled message, encoded as in a publish. It has no `dedupId` or `deliverAt`, and leaves space for
 * `RUN_ATTRIBUTES`.
 */
export const SCHEDULED_MESSAGE = where<DecodedMessage>(
  {
    write: (to, message) => writeNewMessage(to, message),
    read: (from) => decodedOf(readNewMessage(from, true)),
  },
  ({ body, deliverAt, attributes, job }) =>
    body.length + typedCostOf(job) <= SCHEDULED_BYTES_MAX &&
    deliverAt === undefined &&
    attributes.length <= ATTRIBUTES_MAX - RUN_ATTRIBUTES.count &&
    Buffer.byteLength(attributes.flat().join('')) <= ATTRIBUTES_BYTES_MAX - RUN_ATTRIBUTES.bytes,
);

const DEFINITION = struct({
  topic: TOPIC_NAME,
  timing: TIMING,
  catchUp: BOOLEAN,
  overlap: oneOf([undefined, 'skip']),
  message: SCHEDULED_MESSAGE,
});

/** Returns the ETag of a schedule. It covers what `put-schedule` sets, so runs and pauses do not change it. */
export function scheduleEtag(
  {
    topic,
    timing,
    catchUp,
    overlap,
    managed,
  }: Pick<Schedule, 'topic' | 'timing' | 'catchUp' | 'overlap' | 'managed'>,
  message: NewMessage | DecodedMessage,
): string {
  const definition = { topic, timing, catchUp, overlap, message: message as DecodedMessage };
  const bytes = toBytes(DEFINITION, definition);
  // The mark adds a byte only if it is set, because stored commands compare the ETags of other schedules.
  return etagOf(managed ? Buffer.concat([bytes, Buffer.of(1)]) : bytes);
}

const RUN = struct<ScheduleRun>({
  scheduledAt: U64_OR_NONE,
  at: U64,
  outcome: oneOf([
    'published',
    'missed',
    'unknown-topic',
    'paused',
    'topic-full',
    'message-too-large',
    'skipped',
  ]),
  topicNumber: U64,
  sequence: U64,
});

export interface ScheduleRow {
  readonly schedule: Schedule;
  readonly message: DecodedMessage;
}

type StoredSchedule = Omit<
  Schedule,
  'overlap' | 'managed' | 'reached' | 'paused' | 'pausedByRestore'
> & {
  readonly paused: boolean | 'by-restore';
};

const ROW = struct({
  schedule: struct<StoredSchedule>({
    name: SCHEDULE_NAME,
    topic: TOPIC_NAME,
    timing: TIMING,
    catchUp: BOOLEAN,
    createdAt: U64,
    version: U64,
    paused: oneOf<StoredSchedule['paused']>([false, true, 'by-restore']),
    nextAt: TIME_OR_NONE,
    doneThrough: u64Within(0, TIME_MS_MAX),
    counts: struct({ published: U64, missed: U64, refused: U64 }),
    runs: listOf(u32Within(0, RUNS_KEPT_MAX), RUN),
  }),
  message: SCHEDULED_MESSAGE,
});

/** Returns whether nodes need cluster version 8 to decode a schedule's row. */
export const usesJobs = ({ schedule, message }: ScheduleRow): boolean =>
  skipsRuns(schedule) ||
  message.job !== undefined ||
  schedule.runs.some(({ outcome }) => outcome === 'skipped');

const skipsRuns = ({ overlap, counts }: Schedule): boolean =>
  (overlap ?? counts.skipped) !== undefined;

const RowFlag = { skips: 1, managed: 2 } as const;
const ROW_FLAGS = where(U8, (flags) => flags <= (RowFlag.skips | RowFlag.managed));

/** Encoded as `| ROW | [u8 flags | u64 skipped runs | [reached topics]] |`. The optional parts are stored only if needed. */
export const SCHEDULE_ROW: Layout<ScheduleRow> = {
  write(to, row) {
    const { overlap, managed, counts, pausedByRestore, reached } = row.schedule;
    const paused = pausedByRestore ? 'by-restore' : row.schedule.paused;
    ROW.write(to, { ...row, schedule: { ...row.schedule, paused } });
    const flags = (overlap ? RowFlag.skips : 0) | (managed ? RowFlag.managed : 0);
    if (skipsRuns(row.schedule) || managed || reached) to.u8(flags).u64(counts.skipped ?? 0);
    if (reached) TOPIC_NUMBERS.write(to, reached);
  },
  read(from) {
    const { schedule: stored, message } = ROW.read(from);
    const schedule: Schedule =
      stored.paused === 'by-restore'
        ? { ...stored, paused: true, pausedByRestore: true }
        : { ...stored, paused: stored.paused };
    if (from.left === 0) return { schedule, message };
    const [flags, skipped] = [ROW_FLAGS.read(from), from.u64()];
    const reached = from.left > 0 && { reached: TOPIC_NUMBERS.read(from) };
    if (flags === 0 && skipped === 0 && !reached) from.fail();
    const counts = withoutZeroSkipped({ ...schedule.counts, skipped });
    return {
      schedule: {
        ...schedule,
        counts,
        ...reached,
        ...((flags & RowFlag.skips) !== 0 && { overlap: 'skip' }),
        ...((flags & RowFlag.managed) !== 0 && { managed: true }),
      },
      message,
    };
  },
};
