/** Checks that `job.race` decides what `Promise.race` decides if branches fail once. */
import { expect, it } from '@jest/globals';
import type { Comparison } from '../support/generated-races/races.ts';
import { runSimulation } from './simulator/bundle.ts';

const RACES = Number(process.env['RRMQ_RACES'] ?? 80);

it(`${RACES} generated races have the outcome of a native race`, async () => {
  const main = new URL('../support/generated-races/main.ts', import.meta.url);
  const comparisons = await runSimulation<Comparison[]>(main, '1', String(RACES));
  const isWrong = ({ native, recorded, closing }: Comparison): boolean =>
    !native.includes(', then ') || recorded !== native || closing !== native;
  expect(comparisons.filter(isWrong)).toEqual([]);
  expect(comparisons.filter(({ delayed, earliest }) => delayed !== earliest)).toEqual([]);
  expect(comparisons.filter(({ wasRetried }) => wasRetried).length).toBeGreaterThan(RACES / 4);
});
