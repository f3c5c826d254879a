import { isDeepStrictEqual } from 'node:util';
import type { QueueResult } from '@rrmq/queue';
import {
  type DecodedMessage,
  type DecodedPlainCommand,
  type Schedule,
  type ScheduleRun,
  type ScheduleTiming,
  scheduleEtag,
} from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { InvariantViolated } from '../report.ts';
import type { Step } from './rules.ts';

type ScheduleCommand = Exclude<
  Extract<DecodedPlainCommand, { name: string } | { due: unknown } | { plans: unknown }>,
  { kind: 'signal' }
>;
type Conditional = Exclude<
  ScheduleCommand,
  { kind: 'advance-schedules' | 'replan-schedules' | 'run-schedule' }
>;
type Put = Extract<ScheduleCommand, { kind: 'put-schedule' }>;

/**
 * If a run is due and no scheduled run happens for longer than this, the delay counts as an outage. See
 * `docs/internals/queue-rules.md#schedules`.
 */
const OUTAGE_MS = 5_000;

/** Tolerance for the delay between when the leader plans a schedule run and when it timestamps the log entry. */
const PLANNING_MS = 100;

const MINUTE_MS = 60_000;

/** The state of a schedule, as derived from the log. */
interface TrackedSchedule {
  put: Put;
  paused: boolean;
  nextAt: number | undefined;
  /** The most recent due time that has been handled. */
  lastAt: number;
  /** Number of times the schedule has run, regardless of outcome. */
  runs: number;
}

/** Adds a message published by a schedule to the topic's audit. Returns the message's expected sequence number. */
type Publish = (topic: string, message: DecodedMessage, now: Step) => number;

/** Tracks schedules from their commands and checks each recorded run against independently computed due times. */
export class ScheduleAudit {
  readonly #known = new Map<string, TrackedSchedule>();
  readonly #publish: Publish;
  readonly #coverage: Coverage;
  #aheadMs = 0;
  /** Log time of the last entry that handled a scheduled run. */
  #lastRunAt = 0;
  /**
   * Whether the clocks were adjusted since schedules last ran. If so, the leader may have planned the next runs using
   * the time from before the adjustment.
   */
  #wereClocksSet = false;

  constructor(publish: Publish, coverage: Coverage) {
    this.#publish = publish;
    this.#coverage = coverage;
  }

  clocksSet(aheadMs = this.#aheadMs): void {
    this.#aheadMs = aheadMs;
    this.#wereClocksSet = true;
  }

  applied(command: ScheduleCommand, result: QueueResult, now: Step): void {
    if ('expected' in command) this.#checkCondition(command, result, now);
    if (command.kind === 'advance-schedules') {
      const idleMs = now.at - this.#lastRunAt;
      for (const { name } of command.due) this.#advanced(name, now, idleMs);
      this.#wereClocksSet = false;
    } else if (command.kind === 'replan-schedules') {
      for (const { name, nextAt } of command.plans) this.#replanned(name, nextAt, now);
    } else if (result.ok) this.#changed(command, now);
    if (now.view.schedules.size !== this.#known.size) fail(now, 'count', 'does not match the log');
    for (const [name, { nextAt, runs }] of this.#known) {
      const schedule = find(name, now);
      if (schedule.nextAt === nextAt && runsOf(schedule) === runs) continue;
      const actual = `has ${runsOf(schedule)} runs and is due at ${schedule.nextAt}`;
      fail(now, name, `${actual}, but the log implies ${runs} runs and a due time of ${nextAt}`);
    }
  }

  #checkCondition({ kind, name, expected }: Conditional, result: QueueResult, now: Step): void {
    const put = this.#known.get(name)?.put;
    const isMet = expected?.etag === (put && scheduleEtag(put, put.message));
    if (result.ok && !isMet) fail(now, name, 'was changed although it had another ETag');
    // A resume also fails if it was planned for another version of the schedule.
    const isRejected =
      !result.ok && result.code === 'version-mismatch' && kind !== 'pause-schedule';
    if (isRejected && isMet) fail(now, name, 'was not changed although it had the expected ETag');
    this.#coverage.add(isMet ? 'condition-met' : 'condition-failed');
  }

  /** Checks that a run moves only to another run time of its schedule. */
  #replanned(name: string, nextAt: number, now: Step): void {
    const known = this.#known.get(name);
    if (known === undefined || known.nextAt === nextAt || find(name, now).nextAt !== nextAt) return;
    if (((known.nextAt ?? nextAt) - nextAt) % intervalOf(known.put.timing) !== 0)
      fail(now, name, `was moved to ${nextAt}, which is not one of its run times`);
    known.nextAt = nextAt;
    known.lastAt = Math.min(known.lastAt, nextAt - 1, now.at - this.#aheadMs);
  }

  #changed(command: Extract<ScheduleCommand, { name: string }>, now: Step): void {
    const { name } = command;
    const known = this.#known.get(name);
    if (command.kind === 'put-schedule') return this.#put(command, known);
    if (known === undefined) fail(now, name, `does not exist, but ${command.kind} succeeded`);
    if (command.kind === 'delete-schedule') this.#known.delete(name);
    else if (command.kind === 'run-schedule') {
      this.#ran(known, undefined, now);
      this.#coverage.add('run-by-hand');
    } else if (command.paused !== known.paused) {
      known.paused = command.paused;
      if (command.paused) return;
      known.nextAt = command.nextAt;
      this.#coverage.add('schedule-resumed');
    }
  }

  #put(put: Put, known: TrackedSchedule | undefined): void {
    if (known === undefined) {
      this.#known.set(put.name, { put, paused: false, nextAt: put.nextAt, lastAt: 0, runs: 0 });
      return;
    }
    const kept = isDeepStrictEqual(put.timing, known.put.timing) ? known.nextAt : undefined;
    known.nextAt = kept ?? put.nextAt;
    known.put = put;
    this.#coverage.add('schedule-replaced');
  }

  #advanced(name: string, now: Step, idleMs: number): void {
    const known = this.#known.get(name);
    if (known === undefined) return;
    const schedule = find(name, now);
    const { nextAt: dueAt, lastAt } = known;
    const run = runsOf(schedule) > known.runs ? schedule.runs.at(-1) : undefined;
    if (run !== undefined && (run.scheduledAt ?? 0) <= lastAt) {
      fail(
        now,
        name,
        `ran for time ${run.scheduledAt} after it had already handled time ${lastAt}`,
      );
    }
    if (dueAt === undefined || schedule.nextAt === dueAt) return this.#coverage.add('plan-void');
    if (known.paused) fail(now, name, 'ran while it was paused');
    const lateMs = now.at - this.#aheadMs - dueAt;
    if (lateMs < 0) fail(now, name, `ran ${-lateMs} ms too early`);
    if (dueAt > lastAt) this.#ran(known, dueAt, now);
    const unbornMs = schedule.createdAt - dueAt;
    const outageMs = Math.max(Math.min(lateMs, idleMs), unbornMs > lateMs ? 0 : unbornMs);
    const done = { put: known.put, dueAt, lateMs, outageMs, run, nextAt: schedule.nextAt };
    const wrong =
      timingViolation(done) ?? (this.#wereClocksSet ? undefined : latenessViolation(done));
    if (wrong !== undefined) fail(now, name, wrong);
    if (run?.outcome === 'published') this.#count(done);
    this.#lastRunAt = now.at;
    known.lastAt = Math.max(lastAt, dueAt);
    known.nextAt = schedule.nextAt;
  }

  #count({ put: { timing }, lateMs }: HandledRun): void {
    if ('cron' in timing) this.#coverage.add('run-by-cron');
    else this.#coverage.add('at' in timing ? 'run-at-a-time' : 'run-by-interval');
    if (lateMs > OUTAGE_MS) this.#coverage.add('run-late');
  }

  /** Checks that the schedule recorded exactly one new run for the given time. */
  #ran(known: TrackedSchedule, scheduledAt: number | undefined, now: Step): void {
    const { name, topic, message } = known.put;
    const schedule = find(name, now);
    const run = schedule.runs.at(-1);
    known.runs += 1;
    if (run === undefined || runsOf(schedule) !== known.runs || run.scheduledAt !== scheduledAt) {
      fail(now, name, `recorded no run for ${scheduledAt ?? 'the manual trigger'}`);
    }
    if (run.outcome === 'missed') return this.#coverage.add('run-missed');
    if (run.outcome === 'skipped') return;
    if (run.outcome !== 'published') return this.#coverage.add('run-refused');
    const attributes = [
      ...message.attributes,
      ['rrmq-schedule', name],
      ['rrmq-scheduled-at', new Date(scheduledAt ?? now.at - this.#aheadMs).toISOString()],
    ] as const;
    const sequence = this.#publish(topic, { ...message, attributes }, now);
    if (sequence !== run.sequence)
      fail(now, name, `recorded sequence ${run.sequence} instead of ${sequence}`);
  }
}

/** The due time of one scheduled run, and how the log entry handled that run. */
interface HandledRun {
  readonly put: Put;
  readonly dueAt: number;
  readonly lateMs: number;
  /** How long the run was due while no schedule ran, or before its schedule was created. */
  readonly outageMs: number;
  readonly run: ScheduleRun | undefined;
  readonly nextAt: number | undefined;
}

/**
 * Checks the scheduling rules that do not depend on when the leader planned the run. Returns a description of any
 * violation.
 */
function timingViolation({ put, dueAt, run, nextAt }: HandledRun): string | undefined {
  if (run?.outcome === 'missed' && put.catchUp)
    return `missed the run at ${dueAt} although catch-up is enabled`;
  const intervalMs = intervalOf(put.timing);
  const aheadMs = (nextAt ?? Infinity) - dueAt;
  const isRunTime =
    intervalMs === Infinity ? nextAt === undefined : aheadMs > 0 && aheadMs % intervalMs === 0;
  return isRunTime
    ? undefined
    : `is next due at ${nextAt}, which is not one of its run times after ${dueAt}`;
}

/** Checks that a schedule skips runs only during an outage, and that at most one catch-up run follows the outage. */
function latenessViolation({
  put,
  dueAt,
  lateMs,
  outageMs,
  run,
  nextAt = Infinity,
}: HandledRun): string | undefined {
  const intervalMs = intervalOf(put.timing);
  const late = `was ${lateMs} ms late`;
  if (lateMs <= OUTAGE_MS) {
    const skippedNothing = run?.outcome !== 'missed' && nextAt === dueAt + intervalMs;
    return skippedNothing ? undefined : `${late}, which is not an outage, but skipped a run`;
  }
  if (nextAt > dueAt + lateMs + intervalMs) return `${late} and skipped a run after the outage`;
  // If other runs were handled recently, this run may belong to a backlog or to an earlier outage.
  if (outageMs <= OUTAGE_MS + PLANNING_MS) return undefined;
  if (nextAt <= dueAt + lateMs - PLANNING_MS) return `${late} and planned a second late run`;
  const isUnwanted = !put.catchUp && run !== undefined && run.outcome !== 'missed';
  return isUnwanted ? `${late} and ran although catch-up is disabled` : undefined;
}

/**
 * Returns the interval between runs in milliseconds. Simulated clients only use cron expressions that mean "every n
 * minutes".
 */
function intervalOf(timing: ScheduleTiming): number {
  if ('at' in timing) return Infinity;
  return 'everyMs' in timing ? timing.everyMs : Number.parseInt(timing.cron.slice(2)) * MINUTE_MS;
}

const runsOf = ({ counts }: Schedule): number =>
  counts.published + counts.missed + counts.refused + (counts.skipped ?? 0);

const find = (name: string, now: Step): Schedule =>
  now.view.schedules.find(name) ?? fail(now, name, 'disappeared without being deleted');

function fail(now: Step, name: string, what: string): never {
  throw new InvariantViolated(`entry ${now.index}: schedule ${name} ${what}`);
}
