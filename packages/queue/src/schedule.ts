import type { DecodedMessage } from './message/message.ts';
import type { RoomRefusal } from './results/result.ts';

/** When a schedule runs. All times of schedules are those of the wall clocks, in ms since the Unix epoch. */
export type ScheduleTiming =
  /** Five fields, read in an IANA time zone. The machine only keeps them: the leader works out what they mean. */
  | { readonly cron: string; readonly timeZone: string }
  /** `EVERY_MS_MIN … DELAY_MS_MAX`. */
  | { readonly everyMs: number }
  | { readonly at: number };

/** A message that is published again and again, or once at a time to come. Immutable. */
export interface Schedule {
  /** 1 … `KEY_BYTES_MAX` bytes. */
  readonly name: string;
  readonly topic: string;
  readonly timing: ScheduleTiming;
  /** After an outage it runs once, late; else not until its next time. */
  readonly catchUp: boolean;
  readonly createdAt: number;
  /** Rises when `timing`, `catchUp` or `paused` changes, from 1: a run that was planned before that is void. */
  readonly version: number;
  readonly paused: boolean;
  /** `undefined`: it is paused, or has no time left. */
  readonly nextAt: number | undefined;
  /** No time up to this one runs any more, whatever is changed; 0 before the first. */
  readonly doneThrough: number;
  readonly counts: ScheduleCounts;
  /** The last ones, oldest first; `RUNS_KEPT_MAX` at most. */
  readonly runs: readonly ScheduleRun[];
}

/** Runs by their outcome. An outage counts as one missed run, however many times it has covered. */
export interface ScheduleCounts {
  readonly published: number;
  readonly missed: number;
  readonly refused: number;
}

export interface ScheduleRun {
  /** The time that it was for; `undefined`: somebody asked for it. */
  readonly scheduledAt: number | undefined;
  readonly at: number;
  readonly outcome: 'published' | 'missed' | 'unknown-topic' | RoomRefusal;
  /** The message that was published; 0 and 0 when there is none. */
  readonly topicNumber: number;
  readonly sequence: number;
}

/** Reads of the schedules. Use what is iterable at once, before anything else is applied. */
export interface SchedulesView {
  readonly size: number;
  /** Sums over all schedules that exist. */
  readonly counts: ScheduleCounts & { readonly paused: number };
  /** The earliest `nextAt` of all. */
  readonly nextAt: number | undefined;
  find(name: string): Schedule | undefined;
  /** The message of a schedule that exists. */
  messageOf(name: string): DecodedMessage;
  /** The schedules behind this name, by the code units of their names. */
  after(name: string): Iterable<Schedule>;
  /** The schedules that will run, the next one first. */
  coming(): Iterable<Schedule>;
}

/** A given time as a `Date`, for its calendar. No clock is read. */
export const dateOf = (time: number): Date => new Date(time);
