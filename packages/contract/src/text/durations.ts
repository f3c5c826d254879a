// The notation for durations and rates that users type into the CLI and the dashboard. The HTTP API takes milliseconds.

/** Each unit's length and spellings. Spellings are lowercase only, because `1M` could mean a minute or a month. */
const UNITS: readonly (readonly [ms: number, names: RegExp])[] = [
  [604_800_000, /^(?:w|wks?|weeks?)$/],
  [86_400_000, /^(?:d|days?)$/],
  [3_600_000, /^(?:h|hrs?|hours?)$/],
  [60_000, /^(?:m|mins?|minutes?)$/],
  [1000, /^(?:s|secs?|seconds?)$/],
  [1, /^(?:ms|msecs?|milliseconds?)$/],
];

const PART = /(\d+(?:\.\d+)?) *([a-z]+) */gy;

/**
 * Parses a duration such as `250ms`, `1.5h`, `1h30m`, `1w` or `5 min` into whole milliseconds. Every number except a
 * lone `0` needs a unit, and larger units come first. Returns `undefined` if the text is not a duration.
 */
export function readDuration(text: string): number | undefined {
  const trimmed = text.trim();
  if (trimmed === '0') return 0;
  let [ms, length, previousMs] = [0, 0, Infinity];
  for (const [part, number, name = ''] of trimmed.matchAll(PART)) {
    const [unitMs = Infinity] = UNITS.find(([, names]) => names.test(name)) ?? [];
    if (unitMs >= previousMs) return undefined;
    ms += Number(number) * unitMs;
    length += part.length;
    previousMs = unitMs;
  }
  return length > 0 && length === trimmed.length ? Math.round(ms) : undefined;
}

/** Parses a rate such as `100/min`, `5/s` or `10/1h30m`. Returns `undefined` if the text is not a rate. */
export function readRate(text: string): { limit: number; periodMs: number } | undefined {
  const [, limit, period = ''] = /^(\d+) *\/ *(\S.*)$/.exec(text.trim()) ?? [];
  const periodMs = readDuration(/^[a-z]+$/.test(period) ? `1${period}` : period);
  return periodMs === undefined || periodMs === 0 ? undefined : { limit: Number(limit), periodMs };
}

const SHOWN_UNITS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

/** Formats a duration without rounding, in a form that `readDuration` accepts: `250ms`, `30s`, `1m 30s`, `12h`. */
export function durationText(ms: number): string {
  let rest = ms;
  const parts: string[] = [];
  for (const [unit, size] of Object.entries(SHOWN_UNITS)) {
    const count = Math.floor(rest / size);
    rest -= count * size;
    if (count > 0) parts.push(`${count}${unit}`);
  }
  return parts.join(' ') || '0s';
}
