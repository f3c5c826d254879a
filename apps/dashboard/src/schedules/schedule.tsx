// Functions that load schedules, and components that show their timing and run outcomes.
import { type ScheduleBody, propertySource } from '@rrmq/contract/internal';
import { read, schedulePath } from '../api.ts';
import { Time } from '../components/time.tsx';
import { formatExactDuration } from '../format.ts';
import type { Content } from '../messages/content.ts';
import { may } from '../session.ts';

export interface Schedule extends ScheduleBody {
  readonly message: ScheduleBody['message'] & Content;
}

/** Parses a schedule, keeping the source text of its message body. */
function parse(text: string): Schedule {
  const schedule = JSON.parse(text) as ScheduleBody;
  const bodyText = propertySource(propertySource(text, 'message') ?? '{}', 'body');
  return { ...schedule, message: { ...schedule.message, bodyText } };
}

export const fetchSchedule = (
  name: string,
  signal: AbortSignal,
): Promise<Schedule & { readonly isStale: boolean }> =>
  read<'getSchedule'>(schedulePath(name), { signal, parse });

/** Returns whether the user may create, edit and run schedules for `topic`, or for any topic if `topic` is omitted. */
export const maySchedule = (topic?: string): boolean =>
  may('control', topic) && may('publish', topic);

/** Returns whether the user may open the schedules of `topic`, which show their messages. */
export const mayOpenSchedule = (topic: string): boolean =>
  maySchedule(topic) || (may('control', topic) && may('read', topic));

export function Timing({
  cron,
  timeZone,
  everyMs,
  at,
}: Pick<Schedule, 'cron' | 'timeZone' | 'everyMs' | 'at'>) {
  if (everyMs !== undefined) return <>every {formatExactDuration(everyMs)}</>;
  if (at !== undefined)
    return (
      <>
        once at <Time at={at} />
      </>
    );
  return (
    <>
      <code>{cron}</code> <small class="muted">{timeZone}</small>
    </>
  );
}

type Run = ScheduleBody['runs'][number];

const TONES: Readonly<Record<string, string>> = { published: '', missed: 'warn', skipped: 'warn' };

/**
 * Shows what became of a run's job, or else the outcome of the run. Any outcome other than `published`, `missed` or
 * `skipped` is an error code.
 */
export function Outcome({ outcome, job }: Pick<Run, 'outcome' | 'job'>) {
  if (job === undefined) return <span class={`pill ${TONES[outcome] ?? 'bad'}`}>{outcome}</span>;
  if (job.state === 'unknown') return <span class="pill">published, outcome unknown</span>;
  // Only a job that has completed looks like a success.
  return <span class={job.state === 'ready' ? 'pill' : `pill ${job.state}`}>{job.state}</span>;
}

/** Returns a formatter for `timeZone`, or `undefined` if the browser does not support that time zone. */
function clockOf(timeZone: string): Intl.DateTimeFormat | undefined {
  try {
    const fields = { weekday: 'short', hour: '2-digit', minute: '2-digit' } as const;
    return new Intl.DateTimeFormat('en', { ...fields, hourCycle: 'h23', timeZone });
  } catch {
    return undefined;
  }
}

/** Lists the upcoming runs, each with its local time in the schedule's time zone. */
export function NextTimes({ next, timeZone }: Pick<Schedule, 'next' | 'timeZone'>) {
  const clock = timeZone === undefined ? undefined : clockOf(timeZone);
  return (
    <ol class="times">
      {next.map((at) => (
        <li key={at}>
          <Time at={at} />
          {clock && (
            <span class="muted">
              {clock.format(new Date(at))} in {timeZone}
            </span>
          )}
        </li>
      ))}
    </ol>
  );
}
