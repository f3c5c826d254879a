import { convertTimes, formatClock, formatDay } from '../format.ts';

interface TimeProps {
  readonly at: string;
  readonly withMs?: boolean;
}

/** Shows a time in the browser's time zone and in UTC. Today's date is omitted, and so is a time that would appear twice. */
export function Time({ at, withMs = false }: TimeProps) {
  const date = new Date(at);
  const day = formatDay(date.getTime());
  const utc = date.toISOString();
  const utcDay = date.getUTCDate() === date.getDate() ? '' : `${utc.slice(0, 10)} `;
  const utcTime = `${utcDay}${utc.slice(11, 19)} UTC`;
  return (
    <time dateTime={utc}>
      <span>
        {day !== formatDay(Date.now()) && `${day} `}
        {formatClock(date.getTime(), withMs)}
      </span>{' '}
      {date.getTimezoneOffset() === 0 ? (
        <small class="muted">UTC</small>
      ) : (
        <small class="muted">({utcTime})</small>
      )}
    </time>
  );
}

/** Shows a sentence from a node, with each of its timestamps as a `Time`. */
export function TextWithTimes({ text }: { text: string }) {
  return (
    <>
      {convertTimes(text, (at) => (
        <Time at={at} />
      ))}
    </>
  );
}
