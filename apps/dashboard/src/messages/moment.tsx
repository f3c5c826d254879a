import { formatAge, formatClock, formatDateTime, formatLocalTime } from '../format.ts';

/** Shows how far away a time is, followed by the local time of day, or by the date if the time is not today. */
export function Moment({ at }: { at: string }) {
  const ms = Date.parse(at);
  const [day, today] = [ms, Date.now()].map((each) => formatLocalTime(each).slice(0, 10));
  return (
    <time dateTime={at} title={formatDateTime(at)}>
      {ms > Date.now() ? `in ${formatAge(at)}` : `${formatAge(at)} ago`}{' '}
      <small class="muted">
        {day === today ? formatClock(ms) : `${day} ${formatClock(ms).slice(0, 5)}`}
      </small>
    </time>
  );
}
