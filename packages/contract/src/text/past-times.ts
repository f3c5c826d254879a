// The notation for the times that users type into filters in the CLI and the dashboard. These times select jobs to
// delete, so text that is only partly understood is rejected.
import { readDuration } from './durations.ts';

export interface PastTime {
  readonly at: Date;
  /** The following occurrence, if only a time of day was given. */
  readonly nextDay?: Date;
}

type Clock = readonly [hours: number, minutes: number, seconds: number];

const WEEKDAYS = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];
const CLOCK = /^(\d\d?)(?::([0-5]\d)(?::([0-5]\d))?)?(?: ?([ap])\.?m\.?)?$/;
const TIMESTAMP =
  /^(\d{4}-\d\d-\d\d)[t ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(?: ?(z|utc|[+-]\d\d(?::?\d\d)?))?$/;

function readClock(text: string): Clock | undefined {
  if (text === 'midnight' || text === 'noon') return [text === 'noon' ? 12 : 0, 0, 0];
  const [, digits, minutes, seconds = 0, half] = CLOCK.exec(text) ?? [];
  const hours = Number(digits);
  const rest = [Number(minutes ?? 0), Number(seconds)] as const;
  if (half === undefined) return minutes !== undefined && hours < 24 ? [hours, ...rest] : undefined;
  return hours >= 1 && hours <= 12 ? [(hours % 12) + (half === 'p' ? 12 : 0), ...rest] : undefined;
}

/** Counts in calendar days, because a day is not always 24 hours long. */
const onDay = (day: Date, offset: number, clock: Clock = [0, 0, 0]): Date =>
  new Date(day.getFullYear(), day.getMonth(), day.getDate() + offset, ...clock);

/** Returns the start of a local day. */
function readDay(text: string, now: Date): Date | undefined {
  if (text === 'today' || text === 'yesterday') return onDay(now, text === 'today' ? 0 : -1);
  const name = text.replace(/^last /, '');
  const weekday = WEEKDAYS.findIndex((each) => name.length >= 3 && each.startsWith(name));
  if (weekday !== -1)
    return onDay(now, -((now.getDay() - weekday + 7) % 7 || (name === text ? 0 : 7)));
  // `Date` would turn February 30 into a day in March.
  const isDate =
    /^\d{4}-\d\d-\d\d$/.test(text) && new Date(text).getUTCDate() === Number(text.slice(-2));
  return isDate ? new Date(`${text}T00:00`) : undefined;
}

/** Converts the zones that `date`, Git and PostgreSQL print to the notation that `Date` reads. */
function toOffset(zone: string): string {
  if (zone === 'z' || zone === 'utc') return 'Z';
  return /^[+-]\d\d$/.test(zone) ? `${zone}:00` : zone;
}

/** Parses a timestamp, a day, or a day and a time of day in either order. */
function readDate(text: string, now: Date): Date | undefined {
  const [, date = '', time, zone = ''] = TIMESTAMP.exec(text) ?? [];
  if (time !== undefined) return readDay(date, now) && new Date(`${date}T${time}${toOffset(zone)}`);
  for (const { index, 0: gap } of text.matchAll(/,? (?:at )?/g)) {
    const [left, right] = [text.slice(0, index), text.slice(index + gap.length)];
    const day = readDay(left, now) ?? readDay(right, now);
    const clock = readClock(right) ?? readClock(left);
    if (day && clock) return onDay(day, 0, clock);
  }
  return readDay(text, now);
}

/**
 * Parses a time such as `2h`, `2 hours ago`, `3pm`, `yesterday 15:00`, `monday` or `2027-01-31T09:00Z`. A time of day or
 * a weekday means its latest occurrence, a day means its start, and a time without an offset is local.
 */
export function readPastTime(typed: string, now: Date): PastTime | undefined {
  const spaced = typed.trim().replaceAll(/\s+/g, ' ');
  const text = spaced.toLowerCase();
  // `1M` could mean a minute or a month, so it keeps its case and is rejected.
  const duration = /\d ?M(?![a-zA-Z])/.test(spaced) ? spaced : text;
  const agoMs =
    text === 'now' ? 0 : readDuration(duration.replace(/^an? /, '1').replace(/ ago$/, ''));
  if (agoMs !== undefined) return { at: new Date(Math.max(0, now.getTime() - agoMs)) };
  const clock = readClock(text);
  if (clock !== undefined) {
    const offset = onDay(now, 0, clock) > now ? -1 : 0;
    return { at: onDay(now, offset, clock), nextDay: onDay(now, offset + 1, clock) };
  }
  const at = readDate(text, now);
  return at === undefined || Number.isNaN(at.getTime()) ? undefined : { at };
}

/** Returns the end of a range. At 15:30, a range from 15:00 to 16:00 ends today, although the latest 16:00 was yesterday. */
export const resolveRangeEnd = (since: Date | undefined, { at, nextDay = at }: PastTime): Date =>
  since !== undefined && at < since ? nextDay : at;
