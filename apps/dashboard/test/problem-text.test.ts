import { expect, it } from '@jest/globals';
import { formatSpan } from '../src/format.ts';
import type { Problem } from '../src/problems/problem-groups.ts';
import {
  findLimit,
  mergeAdvice,
  shortenSummary,
  toPastTense,
} from '../src/problems/problem-text.ts';

const create = (fields: Partial<Problem>): Problem => ({
  id: 'x',
  kind: 'jobs-failing',
  severity: 'critical',
  summary: '',
  advice: '',
  topic: 'a',
  since: '2027-01-03T00:00:00.000Z',
  ...fields,
});

it.each([
  ['Jobs are failing in topic "a": 9 of 9 failed; the limit is 66.7%.', '9 of 9 failed.', '66.7%'],
  [
    '3 of the last 9 jobs died in topic "a"; the limit is 10%.',
    '3 of the last 9 jobs died.',
    '10%',
  ],
  [
    'A job waits in topic "a"; the limit is 10m. All are busy.',
    'A job waits. All are busy.',
    '10 minutes',
  ],
  ['No worker is receiving from topic "a", which has 1 ready job.', '1 ready job is waiting.'],
  ['Topic "a" has reached its limit of 5 jobs.', 'This topic has reached its limit of 5 jobs.'],
  [
    'Jobs named "b" are failing in topic "a": 9 of the last 9 attempts failed.',
    '9 of the last 9 "b" attempts failed.',
  ],
  ['The backup "2h" is 2h 1m 29s old.', 'The backup "2h" is 2 hours 1 minute old.'],
  ['It could not publish to topic "a".', 'It could not publish to this topic.'],
  ['The hook of topic "b" is failing in topic "a".', 'The hook of topic "b" is failing.'],
  [
    'Key "k in topic \\"a\\"; the limit is 1." of topic "a" is blocked.',
    'Key "k in topic \\"a\\"; the limit is 1." is blocked.',
  ],
])('shortens: %s', (...row) => {
  const [summary, expected, limit] = row;
  expect(shortenSummary(create({ summary }))).toBe(expected);
  expect(findLimit(create({ summary }))).toBe(limit);
});

it('puts a summary in the past tense, but not the names in it', () => {
  expect(toPastTense('Jobs named "it is on" are failing.')).toBe(
    'Jobs named "it is on" were failing.',
  );
});

it('gives each sentence of advice once', () => {
  const redrive = (since: string) =>
    create({
      advice: `Fix the cause, and then redrive. Select those since ${since}.`,
      jobs: { topic: 'a', state: 'dead', since },
    });
  const problems = [
    create({ advice: 'Fix the cause. See "One. Two" for more.' }),
    redrive('2027-01-03T02:00:00.000Z'),
    redrive('2027-01-03T01:00:00.000Z'),
  ];
  expect(mergeAdvice(problems)).toEqual([
    'See "One. Two" for more.',
    'Fix the cause, and then redrive.',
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
