import { isDeepStrictEqual } from 'node:util';
import { has } from '@rrmq/contract/features';
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import type { ReplanSchedules } from '../../src/commands/replan-schedules.ts';
import type {
  AdvanceSchedules,
  DeleteSchedule,
  PauseSchedule,
  PutSchedule,
  RunSchedule,
} from '../../src/commands/schedules.ts';
import { MESSAGES_PER_COMMAND_MAX, RUNS_KEPT_MAX, SCHEDULES_MAX } from '../../src/limits.ts';
import { type JobId, withLinks } from '../../src/message/job-fields.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import type { Conditional } from '../../src/settings/etags.ts';
import { scheduleEtag } from '../../src/state/schedules.ts';
import { type Schedule, type ScheduleRun, dateOf } from '../../src/views/schedule-view.ts';
import { mustStop, sizeOf } from './budget.ts';
import { isLive } from './model-message.ts';
import { publish } from './publishing.ts';
import { noteReached, scheduleOf } from './scheduled-jobs.ts';
import type { KnownSchedule, ReferenceState } from './state.ts';
import { findReachable } from './subscriptions.ts';
import type { ReferenceTopic } from './topic.ts';

const CHANGED = { ok: true, kind: 'changed', created: false } as const;

const hasOtherEtag = (known: KnownSchedule | undefined, { expected }: Conditional): boolean =>
  expected !== undefined &&
  expected.etag !== (known && scheduleEtag(known.schedule, known.message));

export function putSchedule(state: ReferenceState, command: PutSchedule): QueueResult {
  const { name, topic, timing, catchUp, overlap, managed, message, nextAt } = command;
  const options = { ...(overlap && { overlap }), ...(managed && { managed }) };
  if (!state.topics.some((each) => each.name === topic)) return refused('unknown-topic');
  const known = state.schedules.get(name);
  if (hasOtherEtag(known, command)) return refused('version-mismatch');
  if (known === undefined) {
    if (state.schedules.size >= SCHEDULES_MAX && !deleteFinished(state))
      return refused('too-many-schedules');
    const counts = { published: 0, missed: 0, refused: 0 };
    const unused = { version: 1, paused: false, doneThrough: 0, counts, runs: [] };
    const createdAt = state.at - state.aheadMs;
    const schedule = { name, topic, timing, catchUp, nextAt, createdAt, ...unused };
    state.schedules.set(name, { schedule: { ...schedule, ...options }, message });
    return { ...CHANGED, created: true };
  }
  const { overlap: _overlap, managed: _managed, ...before } = known.schedule;
  const isRetimed = !isDeepStrictEqual({ ...timing }, { ...before.timing });
  known.message = message;
  known.schedule = { ...before, topic, timing, catchUp, ...options };
  const storesTime = !before.paused || has(state, 'pausedScheduleTimes');
  if ((isRetimed || before.nextAt === undefined) && storesTime) change(known, { nextAt });
  if (isRetimed || catchUp !== before.catchUp) change(known, { version: before.version + 1 });
  const previous = state.topics.find((each) => each.name === before.topic);
  if (previous && has(state, 'jobIdentity')) noteReached(state, previous, name);
  return CHANGED;
}

/** Deletes the finished one-off schedule that ran first, and returns whether there was one. */
function deleteFinished({ schedules, version }: ReferenceState): boolean {
  const [first] = Array.from(schedules.values(), ({ schedule }) => schedule)
    .filter(({ nextAt }) => nextAt === undefined)
    .filter(({ timing, doneThrough }) => 'at' in timing && doneThrough >= timing.at)
    .toSorted((a, b) => a.doneThrough - b.doneThrough || (a.name < b.name ? -1 : 1));
  return has(version, 'scheduleEviction') && first !== undefined && schedules.delete(first.name);
}

function change(known: KnownSchedule, changes: Partial<Schedule>): void {
  known.schedule = { ...known.schedule, ...changes };
}

export function onSchedule(
  state: ReferenceState,
  command: DeleteSchedule | PauseSchedule | RunSchedule,
): QueueResult {
  const known = state.schedules.get(command.name);
  if (known === undefined) return refused('unknown-schedule');
  if (command.kind === 'run-schedule') {
    const { result, run } = publishOnce(state, known, undefined);
    if (result.ok) note(known, run);
    return result;
  }
  if (hasOtherEtag(known, command)) return refused('version-mismatch');
  if (command.kind === 'delete-schedule') state.schedules.delete(command.name);
  else if (command.paused !== known.schedule.paused || known.schedule.pausedByRestore) {
    const { paused, nextAt } = command;
    const { version } = known.schedule;
    if (!paused && command.version !== version) return refused('version-mismatch');
    const { pausedByRestore: _, ...before } = known.schedule;
    known.schedule = { ...before, paused, version: version + 1 };
    if (!paused) change(known, { nextAt });
    else if (!has(state, 'pausedScheduleTimes')) change(known, { nextAt: undefined });
  }
  return CHANGED;
}

export function advanceSchedules(state: ReferenceState, { due }: AdvanceSchedules): QueueResult {
  const now = state.at - state.aheadMs;
  let [steps, topicsTouched] = [0, 0];
  for (const { name, version, dueAt, isMissed, nextAt } of due) {
    if (mustStop(state)) break;
    const known = state.schedules.get(name);
    if (known === undefined || dueAt > now || topicsTouched >= MESSAGES_PER_COMMAND_MAX) continue;
    if (known.schedule.version !== version || known.schedule.nextAt !== dueAt) continue;
    const isRestored = known.schedule.pausedByRestore && has(state, 'restoredRuns');
    if (known.schedule.paused && !isRestored) continue;
    steps += 1;
    change(known, { nextAt });
    const reach = 1 + findReachable(state.subscriptions, known.schedule.topic).size;
    if (dueAt > known.schedule.doneThrough) {
      runDue(state, known, dueAt, isMissed);
      topicsTouched += reach;
    }
    const { body, attributes = [], job } = known.message;
    state.spent.chargedBytes +=
      (1 + reach) * sizeOf(state, { message: { body: bufferOf(body), attributes, job } });
  }
  return { ok: true, kind: 'advanced', steps };
}

export function replanSchedules(state: ReferenceState, { plans }: ReplanSchedules): QueueResult {
  let steps = 0;
  for (const { name, version, dueAt, nextAt } of plans) {
    const known = state.schedules.get(name);
    if (known?.schedule.version !== version || known.schedule.nextAt !== dueAt) continue;
    change(known, { nextAt, version: version + 1 });
    for (const limit of [Math.max(state.at - state.aheadMs, 0), nextAt - 1])
      if (known.schedule.doneThrough > limit) change(known, { doneThrough: limit });
    steps += 1;
  }
  return { ok: true, kind: 'advanced', steps };
}

function runDue(
  state: ReferenceState,
  known: KnownSchedule,
  dueAt: number,
  isMissed: boolean,
): void {
  const times = { scheduledAt: dueAt, at: state.at - state.aheadMs };
  change(known, { doneThrough: dueAt });
  const unfinished = known.schedule.overlap && findUnfinished(state, known.schedule);
  if (isMissed) note(known, { ...times, outcome: 'missed', ...NO_MESSAGE });
  else if (unfinished) note(known, { ...unfinished, ...times, outcome: 'skipped' });
  else note(known, publishOnce(state, known, dueAt).run);
}

/** Returns a live message that the schedule has caused, preferring the one that its latest run names. */
function findUnfinished(
  { topics }: ReferenceState,
  { name, topic, runs, reached = [] }: Schedule,
): JobId | undefined {
  const run = runs.findLast(({ sequence }) => sequence > 0);
  const held = run && topics.find(({ number }) => number === run.topicNumber)?.find(run.sequence);
  if (held && isLive(held)) return run;
  const rank = (each: ReferenceTopic): number =>
    each.name === topic ? -1 : reached.indexOf(each.number);
  for (const each of topics.toSorted((a, b) => rank(a) - rank(b))) {
    // A schedule that was deleted and created again does not know where its earlier jobs went.
    if (each.name !== topic && !reached.includes(each.number)) continue;
    const newest = each.held.findLast((job) => scheduleOf(each, job) === name);
    if (newest) return { topicNumber: each.number, sequence: newest.message.sequence };
  }
  return undefined;
}

const NO_MESSAGE = { topicNumber: 0, sequence: 0 };

function publishOnce(
  state: ReferenceState,
  { schedule, message }: KnownSchedule,
  scheduledAt: number | undefined,
): { result: QueueResult; run: ScheduleRun } {
  const at = state.at - state.aheadMs;
  const added = new Map([
    ['rrmq-schedule', schedule.name],
    ['rrmq-scheduled-at', dateOf(scheduledAt ?? at).toISOString()],
  ]);
  const attributes = [...(message.attributes ?? []).filter(([name]) => !added.has(name)), ...added];
  const topic = state.topics.find(({ name }) => name === schedule.topic);
  const links = has(state, 'jobIdentity') && {
    job: withLinks(message.job, { schedule: schedule.name }),
  };
  const messages = [{ ...message, attributes, ...links }];
  const result = topic
    ? publish(state, topic, { producer: undefined, messages })
    : refused('unknown-topic');
  const outcome = result.ok ? 'published' : (result.code as ScheduleRun['outcome']);
  const id =
    result.ok && topic ? { topicNumber: topic.number, sequence: topic.lastSequence } : NO_MESSAGE;
  return { result, run: { scheduledAt, at, outcome, ...id } };
}

function note(known: KnownSchedule, run: ScheduleRun): void {
  const counts = { ...known.schedule.counts };
  if (run.outcome === 'published') counts.published += 1;
  else if (run.outcome === 'missed') counts.missed += 1;
  else if (run.outcome === 'skipped') counts.skipped = (counts.skipped ?? 0) + 1;
  else counts.refused += 1;
  change(known, { counts, runs: [...known.schedule.runs, run].slice(-RUNS_KEPT_MAX) });
}
