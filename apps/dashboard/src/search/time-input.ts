// Conversions between the times that users type into filters and the timestamps that the API accepts.
import { readPastTime, resolveRangeEnd } from '@rrmq/contract/internal';
import { formatLocalTime } from '../format.ts';

export const TIME_EXAMPLES = '3pm, 2h ago or a date';

/** Resolves a typed time, or the end of a range that starts at `since`. Returns `undefined` for empty text. */
export function resolveTime(text: string, nowMs = Date.now(), since?: string): string | undefined {
  if (text.trim() === '') return undefined;
  const time = readPastTime(text, new Date(nowMs));
  if (time !== undefined && time.at.getTime() > 0)
    return resolveRangeEnd(since === undefined ? undefined : new Date(since), time).toISOString();
  throw new RangeError(
    `“${text}” is not a time. Enter a value such as 3pm, yesterday, 2h ago or 2026-12-18 15:00.`,
  );
}

/** Formats a timestamp for a filter field. An invalid value from a link is shown as it is. */
export function formatTimeInput(at = ''): string {
  const ms = Date.parse(at);
  return Number.isNaN(ms) ? at : formatLocalTime(ms).slice(0, -4).replace('T', ' ');
}

export interface TimeRange {
  readonly since?: string | undefined;
  readonly until?: string | undefined;
}

/** Resolves the text of both time fields. A field that was not edited keeps its exact `original` instant. */
export function resolveRange(
  typed: Record<keyof TimeRange, string>,
  original: TimeRange,
): TimeRange {
  const resolve = (name: keyof TimeRange, start?: string): string | undefined =>
    typed[name] === formatTimeInput(original[name])
      ? original[name]
      : resolveTime(typed[name], Date.now(), start);
  const since = resolve('since');
  const until = resolve('until', since);
  if (Date.parse(since ?? '') > Date.parse(until ?? ''))
    throw new RangeError(
      `The start (${formatTimeInput(since)}) must not be later than the end (${formatTimeInput(until)}).`,
    );
  return { since, until };
}
