// Parses `--since` and `--until`. Unlike other times, these can be local, because the command prints the instant.
import { type PastTime, readPastTime } from '@rrmq/contract/internal';
import { InvalidArgumentError } from 'commander';
import { formatAge } from './units.ts';

export function parseTimeBound(text: string, now = new Date()): PastTime {
  const time = readPastTime(text, now);
  if (time !== undefined) return time;
  throw new InvalidArgumentError(
    'It must be a valid time such as 3pm, yesterday, "2h ago" or 2027-01-31T09:00Z.',
  );
}

/** Formats an instant in the local time zone: `2027-01-31 15:00:00+01:00 (2h 5m ago)`. */
export function formatInstant(time: Date): string {
  const offsetMs = -time.getTimezoneOffset() * 60_000;
  const local = new Date(time.getTime() + offsetMs).toISOString().slice(0, 19).replace('T', ' ');
  const zone =
    (offsetMs < 0 ? '-' : '+') + new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  const agoMs = Date.now() - time.getTime();
  return `${local}${zone} (${agoMs < 0 ? `in ${formatAge(-agoMs)}` : `${formatAge(agoMs)} ago`})`;
}
