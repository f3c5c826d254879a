// Evaluates cron expressions with the rules of cronie and Vixie cron. The cron library only matches local times, and
// this file applies the time zone.
import { Cron } from 'croner';
import { Cache } from '../collections/cache.ts';
import { dateOf } from '../views/schedule-view.ts';
import { describeAwsCron } from './aws-cron.ts';
import {
  DAY_MS,
  type TimeZone,
  changeBetween,
  isNonIanaName,
  localToUtc,
  offsetAt,
  zoneOf,
} from './time-zones.ts';

interface Expression {
  readonly cron: Cron;
  /** Whether neither the minute nor the hour is a wildcard. This decides how the expression handles clock changes. */
  readonly isFixedTime: boolean;
}

const NICKNAMES = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);

/** Most schedules use the same few expressions. */
const expressions = new Cache<string, Expression>(1024);

/** Returns whether a field starts with `*`, even if a step follows. The cron library reads `?` and `/2` the same way. */
const isWildcard = (field = ''): boolean => /^[*?/]/.test(field);

/** Returns the parsed expression, or a description of why it is invalid. */
function parse(text: string): Expression | string {
  const known = expressions.get(text);
  if (known !== undefined) return known;
  const pattern = NICKNAMES.get(text) ?? text.trim();
  const fields = pattern.split(/\s+/);
  if (fields.length !== 5 && pattern.startsWith('@')) {
    return `is not a supported shortcut. Use five fields or one of ${[...NICKNAMES.keys()].join(', ')}`;
  }
  // Reject colons, because the cron library would parse such a string as a timestamp.
  if ((fields.length !== 5 && fields.length !== 6) || pattern.includes(':')) {
    return 'must have five fields: minute, hour, day of month, month and day of week. An optional sixth field at the start is the second';
  }
  const [minute, hour, dayOfMonth, , dayOfWeek] = fields.slice(-5);
  try {
    // A date has to match only one of the day fields, unless either field is a wildcard.
    const domAndDow = isWildcard(dayOfMonth) || isWildcard(dayOfWeek);
    const cron = new Cron(pattern, { utcOffset: 0, sloppyRanges: true, domAndDow });
    return expressions.set(text, { cron, isFixedTime: !isWildcard(minute) && !isWildcard(hour) });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return `is invalid: ${reason.replace(/^CronPattern: /, '').replace(/\.$/, '')}`;
  }
}

/**
 * Validates a cron expression and its time zone. Returns an error message for the user, or `undefined` if both are
 * valid. A schedule may keep a `currentTimeZone` that is not an IANA name, and a `currentCron` in the form of AWS,
 * because applications declare their schedules on every startup and earlier releases accepted both.
 */
export function findCronProblem(
  cron: string,
  timeZone: string,
  currentTimeZone?: string,
  currentCron?: string,
): string | undefined {
  if (isNonIanaName(timeZone) && timeZone !== currentTimeZone)
    return `The time zone "${timeZone}" is not an IANA name, and could mean several regions. Set timeZone to a full IANA name, such as Europe/London or America/New_York.`;
  if (zoneOf(timeZone) === undefined)
    return `The time zone "${timeZone}" is unknown. Set timeZone to an IANA name, such as Europe/Berlin.`;
  const isValid = (text: string): boolean => typeof parse(text) !== 'string';
  const parsed = (cron === currentCron ? undefined : describeAwsCron(cron, isValid)) ?? parse(cron);
  if (typeof parsed === 'string') return `The cron expression "${cron}" ${parsed}.`;
  return parsed.cron.nextRun(dateOf(0)) === null
    ? `The cron expression "${cron}" never matches a date.`
    : undefined;
}

/** Returns the first run time of a cron expression that is later than `after`, if any. */
export function nextCronTime(text: string, timeZone: string, after: number): number | undefined {
  const [expression, zone] = [parse(text), zoneOf(timeZone)];
  // A node with newer time zone data may have accepted a zone that this node does not know.
  if (typeof expression === 'string' || zone === undefined) return undefined;
  const next = expression.isFixedTime ? nextFixedTime : nextWildcardTime;
  return next(expression.cron, zone, after);
}

/** Finds the next run of an expression that runs once for each matching local time, even a skipped or repeated one. */
function nextFixedTime(cron: Cron, zone: TimeZone, after: number): number | undefined {
  for (let local = after + offsetAt(zone, after); ;) {
    const next = cron.nextRun(dateOf(local));
    if (next === null) return undefined;
    local = next.getTime();
    const time = localToUtc(zone, local);
    if (time > after) return time;
  }
}

/**
 * Ends the search for an expression that matches only local times that daylight saving time skips. Each such match
 * takes about three steps.
 */
const SEARCH_STEPS_MAX = 100;

/** Finds the next time at which a local clock shows a matching time. Skipped times never run, and repeated times run twice. */
function nextWildcardTime(cron: Cron, zone: TimeZone, after: number): number | undefined {
  let from = after + 1;
  for (let step = 0; step < SEARCH_STEPS_MAX; step += 1) {
    const offset = offsetAt(zone, from);
    const local = cron.nextRun(dateOf(from - 1 + offset));
    if (local === null) return undefined;
    const time = local.getTime() - offset;
    // The match is valid only if the offset does not change first. A change can be detected up to a day ahead.
    const horizon = Math.min(time, from + DAY_MS);
    if (offsetAt(zone, horizon) !== offset) from = changeBetween(zone, from, horizon);
    else if (horizon === time) return time;
    else from = Math.max(horizon, time - DAY_MS);
  }
  return undefined;
}
