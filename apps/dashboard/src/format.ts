import { durationText } from '@rrmq/contract/internal';

const WHOLE = new Intl.NumberFormat('en');
const SHORT = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

export const formatCount = (count: number): string => WHOLE.format(count);

export const formatRate = (rate: number): string => SHORT.format(rate);

export const plural = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;

export { formatBytes } from '@rrmq/contract/internal';

const DURATIONS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1000, 's'],
] as const;

export function formatDuration(ms: number): string {
  const [size, unit] = DURATIONS.find(([least]) => ms >= least) ?? [1, 'ms'];
  return `${Number((Math.max(ms, 0) / size).toFixed(1))} ${unit}`;
}

/** Formats a duration without rounding, such as `30 s`, `1 h 30 min` or `7 d`. */
export const formatExactDuration = (ms: number): string =>
  durationText(ms).replaceAll(/[a-z]+/g, (unit) => ` ${unit === 'm' ? 'min' : unit}`);

const SPAN_UNITS = [
  { size: 86_400_000, short: 'd', long: 'day' },
  { size: 3_600_000, short: 'h', long: 'hour' },
  { size: 60_000, short: 'min', long: 'minute' },
  { size: 1000, short: 's', long: 'second' },
] as const;

/**
 * Rounds a duration as a person would: to seconds below a minute, to minutes below a day, and to hours above. The
 * minimum is one second, because the browser's and the cluster's clocks may differ.
 */
function splitSpan(ms: number) {
  let step = ms < 60_000 ? 1000 : 60_000;
  if (ms >= 86_400_000) step = 3_600_000;
  let left = Math.max(1, Math.round(ms / step)) * step;
  return SPAN_UNITS.flatMap((unit) => {
    const count = Math.floor(left / unit.size);
    left -= count * unit.size;
    return count === 0 ? [] : { ...unit, count };
  });
}

/** Formats a duration for a sentence, such as `13 minutes` or `1 hour 5 minutes`. */
export const formatSpan = (ms: number): string =>
  splitSpan(ms)
    .map(({ count, long }) => plural(count, long))
    .join(' ');

export const formatTimeAgo = (at: string): string =>
  `${formatSpan(Date.now() - Date.parse(at))} ago`;

/** Formats the time between `at` and now for a table, such as `13 min` or `1 h 5 min`. */
export const formatAge = (at: string): string =>
  splitSpan(Math.abs(Date.now() - Date.parse(at)))
    .map(({ count, short }) => `${count} ${short}`)
    .join(' ');

/** Formats a time like `2026-12-19T02:30:00.000` in the browser's time zone. */
export const formatLocalTime = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, -1);

/** Formats the time of day in the browser's time zone. */
export const formatClock = (ms: number, withMs = false): string =>
  formatLocalTime(ms).slice(-12, withMs ? undefined : -4);

const DAY = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' });

export const formatDay = (ms: number): string => DAY.format(ms);

/** Formats a timestamp in the browser's time zone, for places that take only text, such as tooltips. */
export const formatDateTime = (at: string): string =>
  `${formatDay(Date.parse(at))} ${formatClock(Date.parse(at))}`;

/** Matches a quoted name, or else a timestamp. */
const NAME_OR_TIME = /"(?:[^"\\]|\\.)*"|(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)/g;

/** Splits a sentence from a node at its timestamps, and converts those. Quoted names are user text, so they stay as they are. */
export function convertTimes<Part>(text: string, convert: (at: string) => Part): (string | Part)[] {
  const parts: (string | Part)[] = [];
  let end = 0;
  for (const { 1: at, index } of text.matchAll(NAME_OR_TIME)) {
    if (at === undefined || Number.isNaN(Date.parse(at))) continue;
    parts.push(text.slice(end, index), convert(at));
    end = index + at.length;
  }
  return [...parts, text.slice(end)];
}

export const percentOf = (fraction: number): number => Math.round(fraction * 1000) / 10;

export const percentText = (fraction: number): string => `${percentOf(fraction)}%`;
