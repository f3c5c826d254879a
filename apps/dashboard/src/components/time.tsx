import { formatClock } from '../format.ts';

const DAY = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' });

/** Shows a time in the browser's time zone and in UTC. Today's date is omitted, and so is a time that would appear twice. */
export function Time({ at, withMs = false }: { at: string; withMs?: boolean }) {
  const date = new Date(at);
  const day = DAY.format(date);
  const utc = date.toISOString();
  const utcDay = date.getUTCDate() === date.getDate() ? '' : `${utc.slice(0, 10)} `;
  return (
    <time dateTime={utc}>
      <span>
        {day !== DAY.format(new Date()) && `${day} `}
        {formatClock(date.getTime(), withMs)}
      </span>{' '}
      {date.getTimezoneOffset() === 0 ? (
        <small class="muted">UTC</small>
      ) : (
        <small class="muted">
          {utcDay}
          {utc.slice(11, 19)} UTC
        </small>
      )}
    </time>
  );
}
