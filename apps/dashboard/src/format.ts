import { durationText } from '@rrmq/contract';

const WHOLE = new Intl.NumberFormat('en');
const SHORT = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

export const formatCount = (count: number): string => WHOLE.format(count);

export const formatRate = (rate: number): string => SHORT.format(rate);

export const plural = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;

export function formatBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${SHORT.format(bytes / 1024 ** power)} ${units[power]}`;
}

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

/**
 * Formats the time between `at` and now. The minimum shown is one second, because the browser's and the cluster's
 * clocks may differ.
 */
export function formatAge(at: string): string {
  const ms = Math.abs(Date.now() - Date.parse(at));
  return formatDuration(Math.max(1, Math.round(ms / 1000)) * 1000);
}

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
