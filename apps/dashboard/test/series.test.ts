import { expect, it } from '@jest/globals';
import type { HistoryPoint } from '@rrmq/contract/internal';
import { chartsOf, hasActivity } from '../src/charts/series.ts';

const counts = { published: 0, acked: 0, failed: 0, deadLettered: 0 };
const levels = { ready: 0, leased: 0, delayed: 0, dead: 0, waitMs: null, runMs: null };

const historyOf = (...points: Partial<HistoryPoint>[]) => ({
  stepMs: 15_000,
  points: points.map((point, index) => {
    return { at: new Date(index * 15_000).toISOString(), ...counts, ...levels, ...point };
  }),
});

const seriesOf = (label: string, ...points: Partial<HistoryPoint>[]) =>
  chartsOf(historyOf(...points))
    .flatMap(({ series }) => series)
    .find((each) => each.label === label);

it('a rate covers the last minute and leaves out the unfinished step', () => {
  const points = [1500, 15, 30, 45, 60, 1].map((acked) => ({ acked }));
  expect(seriesOf('Acked', ...points)).toMatchObject({
    values: [100, 1, 2, 3, 4, null],
    summary: 2.5,
  });
});

it('a rate is unknown until the first step has finished', () => {
  expect(seriesOf('Published', { published: 9 })).toMatchObject({ summary: null });
});

it('failures are summed over all steps, including the unfinished one', () => {
  expect(seriesOf('Failed', { failed: 2 }, {}, { failed: 3 })).toMatchObject({ summary: 5 });
});

it('a step without jobs is a gap in the run times, and the summary is the latest mean', () => {
  expect(seriesOf('Run time', { runMs: 9 }, { runMs: 0 }, {})).toMatchObject({
    values: [9, 0, null],
    summary: 0,
  });
});

it('a backlog that does not move is not activity', () => {
  expect(hasActivity(historyOf({ ready: 5 }, { ready: 5 }))).toBe(false);
  expect(hasActivity(historyOf({ ready: 5 }, { acked: 1 }))).toBe(true);
});

it('failed steps count as activity, and have a series only if there are any', () => {
  expect(seriesOf('Failed steps', { failedSteps: 2 }, {})).toMatchObject({ values: [2, 0] });
  expect(seriesOf('Failed steps', { failed: 1, failedSteps: 0 })).toBeUndefined();
  expect(hasActivity(historyOf({ failedSteps: 1 }))).toBe(true);
});
