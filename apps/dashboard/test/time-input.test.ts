import { describe, expect, it } from '@jest/globals';
import { formatTimeInput, resolveRange, resolveTime } from '../src/search/time-input.ts';

const NOW_MS = Date.parse('2026-12-18T16:30');

describe('a time filter', () => {
  it.each([
    ['15:00', '2026-12-18T15:00'],
    [' 9:05:07 ', '2026-12-18T09:05:07'],
    ['yesterday 3pm', '2026-12-17T15:00'],
    ['23:00', '2026-12-17T23:00'],
    ['1h30m', '2026-12-18T15:00'],
    ['2026-12-01', '2026-12-01T00:00'],
    ['2026-12-01 08:00', '2026-12-01T08:00'],
    ['2026-12-01T08:00:00+02:00', '2026-12-01T06:00Z'],
  ])('resolves "%s" to %s', (text, expected) => {
    expect(resolveTime(text, NOW_MS)).toBe(new Date(expected).toISOString());
  });

  it.each(['15', '25:00', 'soon', '2026-02-30', '99999w'])('rejects "%s"', (text) => {
    expect(() => resolveTime(text, NOW_MS)).toThrow('is not a time');
  });

  it('keeps the milliseconds of a field that was not edited', () => {
    const since = '2026-12-18T04:57:11.402Z';
    expect(resolveRange({ since: formatTimeInput(since), until: '' }, { since })).toEqual({
      since,
    });
  });

  it('ends a range later today if the time of day has not come yet', () => {
    expect(resolveTime('5pm', NOW_MS, '2026-12-18T15:00')).toBe(
      new Date('2026-12-18T17:00').toISOString(),
    );
  });

  it('rejects a range that ends before it starts', () => {
    expect(() => resolveRange({ since: '1h', until: '2h' }, {})).toThrow('must not be later');
  });
});
