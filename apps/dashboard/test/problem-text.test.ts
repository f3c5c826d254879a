import { expect, it } from '@jest/globals';
import { formatSpan } from '../src/format.ts';
import type { Problem } from '../src/problems/problem-groups.ts';
import { formatLimit, mergeAdvice } from '../src/problems/problem-text.ts';

const create = (fields: Partial<Problem>): Problem => ({
  id: 'x',
  kind: 'jobs-failing',
  severity: 'critical',
  summary: '',
  title: '',
  advice: '',
  adviceItems: [],
  topic: 'a',
  since: '2027-01-03T00:00:00.000Z',
  ...fields,
});

it.each([
  ['alerts.maxDeadShare', 0.1, '10%'],
  ['alerts.maxWaitMs', 600_000, '10 minutes'],
  ['alerts.ofALaterRelease', 1, undefined],
])('writes the limit of %s', (setting, limit, expected) => {
  expect(formatLimit(create({ threshold: { setting, limit, value: 1 } }))).toBe(expected);
});

it('gives each item of advice once, with the earliest start', () => {
  const fix = { code: 'fix', text: 'Fix the cause.' } as const;
  const redrive = (since: string) =>
    create({
      adviceItems: [fix, { code: 'outage-start', text: `Select those since ${since}.` }],
      jobs: { topic: 'a', state: 'dead', since },
    });
  const problems = [redrive('2027-01-03T02:00:00.000Z'), redrive('2027-01-03T01:00:00.000Z')];
  expect(mergeAdvice(problems).map(({ text }) => text)).toEqual([
    'Fix the cause.',
    'Select those since 2027-01-03T01:00:00.000Z.',
  ]);
});

it.each([
  [-5000, '1 second'],
  [32_400, '32 seconds'],
  [59_700, '1 minute'],
  [13.1 * 60_000, '13 minutes'],
  [59.7 * 60_000, '1 hour'],
  [65 * 60_000, '1 hour 5 minutes'],
  [50.2 * 3_600_000, '2 days 2 hours'],
])('writes %d ms as %s', (ms, expected) => {
  expect(formatSpan(ms)).toBe(expected);
});
