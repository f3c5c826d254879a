import { describe, expect, it } from '@jest/globals';
import { readPastTime } from '../src/text/past-times.ts';

const NOW = new Date('2027-01-20T15:30');

describe('a time that is typed on Wednesday, January 20 at 15:30', () => {
  it.each([
    ['20T15:30', ['now', '0']],
    ['20T15:00', ['3pm', '3 PM', '3:00 p.m.', '15:00', 'today at 3pm', '30 Minutes ago']],
    ['19T16:00', ['4pm', 'yesterday 4pm', '4 pm yesterday', 'Tue, 16:00', '2027-01-19 4pm']],
    ['20T00:00', ['today', 'midnight', '12am', 'wednesday', '2027-01-20']],
    ['20T12:00', ['noon', '12pm']],
    ['19T00:00', ['yesterday', ' Yesterday ', 'last tuesday']],
    ['13T00:00', ['last wednesday']],
    ['14T09:00', ['last thursday at 9am']],
    ['20T13:30', ['2h', '2h ago', '2  hours ago']],
    ['20T14:30', ['an hour ago']],
    ['03T06:00Z', ['2027-01-03T08:00+02:00', '2027-01-03 06:00:00.000z']],
    ['03T06:00Z', ['2027-01-03 06:00:00 UTC', '2027-01-03 08:00:00+02', '2027-01-03 01:00 -0500']],
  ])('is %s for %j', (expected, texts) => {
    const times = texts.map((text) => readPastTime(text, NOW)?.at);
    expect(times).toEqual(texts.map(() => new Date(`2027-01-${expected}`)));
  });

  it.each([
    '',
    '3',
    '0pm',
    '13pm',
    'ago',
    '1M ago',
    '3pm PST',
    'yesterday 3',
    'today yesterday',
    '3pm 4pm',
    'last month',
    '2027-02-30 3pm',
    '2027-01-03T25:00',
  ])('is invalid for "%s"', (text) => {
    expect(readPastTime(text, NOW)).toBeUndefined();
  });
});
