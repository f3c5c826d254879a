import { describe, expect, it } from '@jest/globals';
import { formatInstant, parseTimeBound } from '../src/time-bounds.ts';

const local = (day: number, hours: number, minutes = 0): Date =>
  new Date(2027, 0, day, hours, minutes);

describe('--since and --until', () => {
  it.each([
    ['15:00', local(20, 15)],
    ['yesterday 3pm', local(19, 15)],
    ['9:05', local(20, 9, 5)],
    ['23:00', local(19, 23)],
    ['1h30m', local(20, 14)],
    ['2027-01-03', local(3, 0)],
    ['2027-01-03 08:00', local(3, 8)],
    ['2027-01-03T08:00+02:00', new Date('2027-01-03T06:00Z')],
  ])('resolve %s at 15:30 and print an instant that parses again', (text, expected) => {
    const { at } = parseTimeBound(text, local(20, 15, 30));
    expect(at).toEqual(expected);
    expect(parseTimeBound(formatInstant(at).replace(/ \(.*/, '')).at).toEqual(expected);
  });

  it.each(['', '15', '24:00', '-2h', 'soon', '2027-02-30'])('reject "%s"', (text) => {
    expect(() => parseTimeBound(text)).toThrow(/must be|does not exist/);
  });
});
