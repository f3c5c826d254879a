import type { ScheduleInfo, ScheduleSummary } from '@rrmq/client';
import { hasDroppedRun } from '@rrmq/contract/internal';
import { cellOf, recordOf } from '../../message-content.ts';
import type { Facts, Output } from '../../output.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { formatAge, formatDuration } from '../../units.ts';
import { overrideFacts, typedAttributeFacts } from '../browse/message-views.ts';

type Run = ScheduleInfo['runs'][number];

/** The colors of the outcomes and job states that are not failures. */
const RUN_COLORS: Readonly<Record<string, 'green' | 'yellow' | false>> = {
  completed: 'green',
  published: false,
  ready: false,
  delayed: false,
  leased: false,
  waiting: false,
  unknown: false,
  retrying: 'yellow',
  removed: 'yellow',
  skipped: 'yellow',
};

/** Returns the columns of a schedule list. The next run is a relative time in a table and a timestamp in plain output. */
export function scheduleColumns(isTable: boolean): readonly Column<ScheduleSummary>[] {
  return [
    field('name', 'schedule'),
    field('topic'),
    { title: 'when', text: whenText },
    {
      title: 'next',
      text: ({ paused, nextAt }) => {
        if (nextAt === null) return paused ? 'paused' : 'none';
        return isTable ? `in ${formatAge(Date.parse(nextAt) - Date.now())}` : nextAt;
      },
      color: ({ paused }) => paused && 'yellow',
    },
    {
      title: 'last run',
      text: ({ runs: [last], failing }) => {
        if (!isTable || last === undefined) return last?.outcome ?? '-';
        const text = last.job?.state ?? last.outcome;
        return failing && RUN_COLORS[text] !== undefined ? `${text} (failing)` : text;
      },
      color: ({ runs: [last], failing }) =>
        failing
          ? 'red'
          : last !== undefined && (RUN_COLORS[last.job?.state ?? last.outcome] ?? 'red'),
    },
  ];
}

function whenText({ cron, timeZone, everyMs, at }: ScheduleSummary): string {
  if (everyMs !== undefined) return `every ${formatDuration(everyMs)}`;
  return cron === undefined ? `once at ${at}` : `${cron} ${timeZone}`;
}

/** Prints all details of a schedule. */
export function showSchedule(output: Output, schedule: ScheduleInfo): Promise<void> {
  const { name, topic, paused, counts, next, runs, timeZone } = schedule;
  const times = next.length === 0 ? ['none'] : next.map((time) => timeText(time, timeZone));
  const skipped = counts.skipped === undefined ? '' : `, ${counts.skipped} skipped`;
  return output.facts(
    scheduleRecord(schedule),
    ['schedule', name],
    [
      ['topic', topic],
      ['when', whenText(schedule)],
      ['catch up', schedule.catchUp ? 'yes' : 'no'],
      ['overlap', schedule.overlap],
      ['paused', `${paused ? 'yes' : 'no'}${schedule.pausedByRestore ? ' (by a restore)' : ''}`],
      ['managed', schedule.managed ? 'yes (by rrmq apply)' : undefined],
      ['failing', schedule.failing ? 'yes' : undefined],
      ['created', schedule.createdAt],
      [output.wording({ table: 'body', plain: 'message' }), cellOf(schedule.message.body)],
      ...messageFacts(schedule.message),
      [
        output.wording({ table: 'totals', plain: 'so far' }),
        `${counts.published} published, ${counts.missed} missed, ${counts.refused} refused${skipped}`,
      ],
      ...times.map((time) => ['next', time] as const),
      ...runs.flatMap((run): Facts => [
        ['run', runText(run, output)],
        ['  error', output.isTable ? run.job?.error : undefined],
      ]),
    ],
  );
}

/**
 * Prints the result of changing a schedule. On a terminal, the output says what changed and when the next run is.
 * @param done The action in the past tense, such as "paused".
 */
export function reportSchedule(
  output: Output,
  schedule: ScheduleInfo,
  done: string,
): Promise<void> {
  if (output.isInteractive)
    return output.note(`Schedule "${schedule.name}" ${done}. ${nextText(schedule)}`);
  return output.object(scheduleRecord(schedule), [schedule], scheduleColumns(output.isTable));
}

function nextText(schedule: ScheduleInfo): string {
  const { paused, nextAt, timeZone } = schedule;
  if (hasDroppedRun(schedule, Date.now()))
    return 'Its only run was skipped, because its time passed while it was paused. To publish its job now, use `rrmq schedule run`.';
  if (nextAt !== null && Date.parse(nextAt) <= Date.now()) return 'It will run immediately.';
  if (nextAt !== null) return `Next run: ${timeText(nextAt, timeZone)}.`;
  return paused
    ? 'It will not run until you resume it with `rrmq schedule resume`.'
    : 'It has no more runs.';
}

/** Converts a schedule for JSON output. As in the HTTP API, a binary body appears as `bodyBase64`. */
function scheduleRecord(schedule: ScheduleInfo): object {
  return { ...schedule, message: recordOf({ ...schedule.message, body: schedule.message.body }) };
}

function messageFacts(message: ScheduleInfo['message']): Facts {
  const { delayMs, ttlMs, attributes } = message;
  return [
    ['content type', message.contentType],
    ['key', message.key],
    ['priority', String(message.priority)],
    ['delay', delayMs === undefined ? undefined : formatDuration(delayMs)],
    ['ttl', ttlMs === undefined ? undefined : formatDuration(ttlMs)],
    ...overrideFacts(message),
    ...Object.entries(attributes).map(([name, value]) => [`attribute ${name}`, value] as const),
    ...typedAttributeFacts(message),
  ];
}

/** Formats a run as `2030-01-31T01:30:00.000Z published 1-8`. A table adds what became of the job. */
function runText({ scheduledAt, at, outcome, messageId, job }: Run, output: Output): string {
  const what = ['published', 'missed', 'skipped'].includes(outcome)
    ? outcome
    : `refused: ${outcome}`;
  const manual = output.wording({ table: '(manual)', plain: '(by hand)' });
  const parts = [scheduledAt ?? at, what, messageId, scheduledAt === null ? manual : null];
  const text = parts.filter((part) => part !== null).join(' ');
  return output.isTable && job !== undefined ? `${text}, ${job.state}` : text;
}

/**
 * Formats a time as `2030-01-31T01:30:00.000Z (Thu 02:30 Europe/Berlin)`. The local time helps users check their cron
 * expression.
 */
function timeText(time: string, timeZone: string | undefined): string {
  if (timeZone === undefined) return time;
  try {
    const clock = { weekday: 'short', hour: '2-digit', minute: '2-digit', timeZone } as const;
    return `${time} (${new Date(time).toLocaleString('en-GB', clock)} ${timeZone})`;
  } catch {
    return time; // The nodes may support a time zone that this Node.js version does not.
  }
}
