// Recognizes the schedule expressions of AWS EventBridge. Their six fields end with the year instead of starting with the
// second, so many of them would be valid here and run 24 to 60 times too often.

/** Converts a day-of-week field of AWS, which numbers the days from 1 for Sunday, to one that numbers them from 0. */
const convertWeekdays = (field: string): string =>
  field
    .replace(/^L$/i, '7')
    .replace(/(?<=^|,)(\d|[a-z]{3})\//gi, (_, first: string) =>
      /\d/.test(first) ? `${first}-7/` : `${first}-SAT/`,
    )
    .replace(/(?<![#/\d])\d+/g, (day) => String(Number(day) - 1));

/**
 * Says how to rewrite an expression of AWS, or returns `undefined` for any other expression. `isValid` checks the
 * equivalent expression before it is recommended.
 */
export function describeAwsCron(
  text: string,
  isValid: (cron: string) => boolean,
): string | undefined {
  const [, wrapper, inner = text] = /^\s*(cron|rate|at)\((.*)\)\s*$/.exec(text) ?? [];
  if (wrapper === 'rate')
    return `is a rate of AWS EventBridge. The equivalent is a schedule with an interval (everyMs) of ${inner}`;
  if (wrapper === 'at')
    return 'is a one-time schedule of AWS EventBridge. The equivalent is a schedule with a time (at)';
  const fields = inner.trim().split(/\s+/);
  const [minute, hour, day, month, weekday = '', year = ''] = fields;
  // AWS requires `?` in one of its day fields. With seconds first, those are the hour and the month, which never have it.
  const isAws = wrapper !== undefined || day === '?' || weekday === '?' || /^\d{4}/.test(year);
  if (fields.length !== 6 || year === '?' || !isAws) return undefined;
  const five = [minute, hour, day, month, convertWeekdays(weekday)].join(' ').replaceAll('?', '*');
  const advice = isValid(five)
    ? `The equivalent expression is "${five}"${year === '*' ? '' : ', which runs in every year'}`
    : 'The equivalent expression has no year, and numbers the days of the week from 0 for Sunday';
  return `has the form of AWS EventBridge, which ends with the year, but RRMQ reads the first of six fields as the second. ${advice}`;
}
