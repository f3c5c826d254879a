import { expect, it } from '@jest/globals';
import { durationText, readDuration, readRate } from '../src/text/durations.ts';

it.each([
  ['0', 0],
  ['250ms', 250],
  ['1.5m', 90_000],
  ['1h30m', 5_400_000],
  ['1h 30min', 5_400_000],
  ['1m1s1ms', 61_001],
  ['1w', 604_800_000],
  [' 2 weeks 1 day ', 1_296_000_000],
])('reads the duration %j, and reads back its formatted form', (text, ms) => {
  expect(readDuration(text)).toBe(ms);
  expect(readDuration(durationText(ms))).toBe(ms);
});

it.each(['', '5', 'h', '1h30', '30m1h', '1m1m', '1M', '1mo', '1y', '-1s', '1,5h', '1e3s', '1h!'])(
  'rejects the duration %j',
  (text) => expect(readDuration(text)).toBeUndefined(),
);

it.each([
  ['100/min', 100, 60_000],
  ['100/1m', 100, 60_000],
  ['5 / second', 5, 1000],
  ['10/1h30m', 10, 5_400_000],
  ['1/w', 1, 604_800_000],
])('reads the rate %j', (text, limit, periodMs) => {
  expect(readRate(text)).toEqual({ limit, periodMs });
});

it.each(['100', '100/', '/s', '1.5/s', '100/5', '1/0s', '1/month', '1/h30m', '1/s/s'])(
  'rejects the rate %j',
  (text) => expect(readRate(text)).toBeUndefined(),
);
