import { FAILURES_MAX } from '@rrmq/contract';
import { durationText, readDuration, readRate, readSize } from '@rrmq/contract/internal';
import { InvalidArgumentError } from 'commander';

/** Longest delay that a Node.js timer supports. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Parses a duration such as `250ms`, `5s`, `1.5m`, `1h30m` or `1w` into milliseconds. The unit is required, and the range
 * is 1 ms to about 24 days.
 */
export function parseDuration(text: string): number {
  return parse(text, TIMER_MS_MAX, '596h');
}

/**
 * Parses a duration of up to a year. Use this for delays and TTLs. Because the nodes track these durations, the values
 * can exceed the maximum delay of a Node.js timer.
 */
export function parseLongDuration(text: string): number {
  return parse(text, 365 * 86_400_000, '365d');
}

/** Parses a delay of up to a year. Unlike other durations, a delay can be zero, which can also be written as `none`. */
export function parseDelay(text: string): number {
  return text === 'none' || readDuration(text) === 0 ? 0 : parseLongDuration(text);
}

/** Returns a duration parser that only accepts values from `min` to `max`, such as `'1s'` and `'12h'`. */
export function parseDurationWithin(min: string, max: string): (text: string) => number {
  return (text) => {
    const ms = parseDuration(text);
    if (ms >= parseDuration(min) && ms <= parseDuration(max)) return ms;
    throw new InvalidArgumentError(`It must be from ${min} to ${max}.`);
  };
}

function parse(text: string, msMax: number, longest: string): number {
  const ms = readDuration(text);
  if (ms === undefined)
    throw new InvalidArgumentError('It must be a duration such as 250ms, 5s, 1h30m or 1w.');
  if (ms < 1) throw new InvalidArgumentError('It must be at least 1ms.');
  if (ms > msMax) throw new InvalidArgumentError(`It must be at most ${longest}.`);
  return ms;
}

/** Formats a duration without rounding: `250ms`, `30s`, `1m 30s`, `12h`. */
export const formatDuration = durationText;

/** Parses a rate such as `100/min`, `5/s` or `10/1h30m`. */
export function parseRate(text: string): { readonly limit: number; readonly periodMs: number } {
  const rate = readRate(text);
  if (rate !== undefined) return rate;
  throw new InvalidArgumentError('It must be a rate such as 100/min, 5/s or 10/15m.');
}

const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:\d\d)$/i;

/**
 * Parses a time such as `2030-01-31T09:00Z` or `2030-01-31 09:00:30+01:00`. The time zone is required, so that scripts
 * behave the same on every machine.
 */
export function parseTime(text: string): Date {
  const [, day, clock, zone] = TIME.exec(text) ?? [];
  if (zone === undefined) {
    throw new InvalidArgumentError(
      'It must be a time with a time zone, such as 2030-01-31T09:00Z or 2030-01-31T09:00+01:00.',
    );
  }
  const time = new Date(`${day}T${clock}${zone.toUpperCase()}`);
  // Also check that the day is unchanged, because `Date` accepts February 30 and rolls it over into March.
  if (!Number.isNaN(time.getTime()) && new Date(`${day}`).toISOString().startsWith(`${day}`))
    return time;
  throw new InvalidArgumentError('That date or time does not exist.');
}

/** Returns a parser for integers from `min` to `max`. */
export function parseInteger(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
  };
}

/** Parses a `maxFailures` value. The node checks the upper bound. */
export function parseMaxFailures(text: string): number | 'unlimited' {
  if (text === 'unlimited') return text;
  if (/^\d{1,15}$/.test(text) && Number(text) >= 1) return Number(text);
  throw new InvalidArgumentError(
    `It must be a whole number from 1 to ${FAILURES_MAX}, or "unlimited".`,
  );
}

/** Parses a backoff jitter, which is a fraction from 0 to 1. */
export function parseJitter(text: string): number {
  if (/^(?:[01]|[01]?\.\d{1,3})$/.test(text) && Number(text) <= 1) return Number(text);
  throw new InvalidArgumentError(
    'It must be from 0 to 1 with at most three decimals, such as 0.2.',
  );
}

export { formatBytes } from '@rrmq/contract/internal';

/**
 * Parses a size such as `100`, `64KiB` or `2GB` into bytes. Units are case-insensitive. `KiB`, `MiB` and so on are
 * powers of 1024, and `KB`, `MB` and so on are powers of 1000.
 */
export function parseBytes(text: string): number {
  const bytes = readSize(text);
  if (bytes !== undefined) return bytes;
  throw new InvalidArgumentError('It must be a size such as 500, 64KiB or 1MiB.');
}

const POWERS = [
  [1e9, 'G'],
  [1e6, 'M'],
  [1e3, 'k'],
] as const;

/** Formats a count compactly, such as `987`, `12.3k` or `4.5M`. Counts below a trillion need at most five characters. */
export function formatCount(count: number): string {
  if (count < 10 && !Number.isInteger(count)) return count.toFixed(1);
  for (const [power, unit] of POWERS) {
    if (Math.round(count) < power) continue;
    const value = count / power;
    return `${value < 99.95 ? value.toFixed(1) : Math.round(value)}${unit}`;
  }
  return String(Math.round(count));
}

/** Formats an integer with thousands separators, such as `1,234,567`. */
export function formatInteger(count: number): string {
  return Math.round(count).toLocaleString('en-US');
}

/** Formats a count with its noun: `1 message`, `1,200 messages`. */
export function formatQuantity(count: number, noun: string): string {
  return `${formatInteger(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/** Formats a latency with three digits: `0.41 ms`, `12.3 ms`, `1.20 s`. */
export function formatMs(ms: number): string {
  if (ms >= 9999.5) return `${(ms / 1000).toFixed(1)} s`;
  if (ms >= 999.5) return `${(ms / 1000).toFixed(2)} s`;
  const digits = ms < 10 ? 2 : ms < 100 ? 1 : 0;
  return `${ms.toFixed(digits)} ms`;
}

/** Formats an elapsed time using its two largest units: `12s`, `3m 20s`, `5h 10m`, `9d 4h`. */
export function formatAge(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes}m ${seconds % 60}s`;
  const hours = Math.floor(minutes / 60);
  if (hours < 48) return `${hours}h ${minutes % 60}m`;
  return `${Math.floor(hours / 24)}d ${hours % 24}h`;
}

/** Formats the time that has passed since an RFC 3339 time. */
export const formatSince = (time: string): string => formatAge(Date.now() - Date.parse(time));

/** Formats the time between two RFC 3339 times: `250ms`, `1.5s`, `3m 20s`. */
export const formatSpan = (start: string, end: string): string =>
  formatSpanMs(Date.parse(end) - Date.parse(start));

export function formatSpanMs(ms: number): string {
  if (ms < 1000) return `${ms}ms`;
  return ms < 9950 ? `${(ms / 1000).toFixed(1)}s` : formatAge(ms);
}
