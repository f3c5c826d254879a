import { expect, it } from '@jest/globals';
import { computeLowDiskLimit } from '../src/storage/low-disk-limit.ts';

const MB = 1e6;

it.each([
  ['a large volume', { volume: 100_000 }, 1000],
  ['a volume of 1 GB', { volume: 1000 }, 250],
  ['a tiny volume', { volume: 300 }, 134],
  ['a large reserve', { volume: 100_000, reserve: 2000 }, 3000],
  ['a store with reusable space', { volume: 100_000, reusable: 600 }, 400],
  ['a store that is mostly empty', { volume: 100_000, reusable: 9000 }, 134],
  ['a high flag', { volume: 100_000, flag: 5000, reusable: 600 }, 4400],
  ['a flag of zero', { volume: 1000, flag: 0, reusable: 600 }, 0],
])('the limit for %s, %j, is %i MB', (_, given: Partial<Record<string, number>>, expected) => {
  const { volume = 0, reserve = 67, reusable = 0, flag } = given;
  const settings = { diskLowBytes: flag && flag * MB, reserveBytes: reserve * MB };
  const limit = computeLowDiskLimit(settings, volume * MB, reusable * MB);
  expect(Math.floor(limit / MB)).toBe(expected);
});
