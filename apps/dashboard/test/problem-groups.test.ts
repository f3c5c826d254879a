import { expect, it } from '@jest/globals';
import { convertTimes } from '../src/format.ts';
import {
  type Problem,
  groupByOutage,
  listRedrives,
  mergeFilters,
} from '../src/problems/problem-groups.ts';
import { mergeAdvice } from '../src/problems/problem-text.ts';

const at = (hour: number): string => new Date(Date.UTC(2027, 0, 3, hour)).toISOString();

/** Creates a problem of one topic that offers a redrive of the hours from `start` to `end`. */
function create(
  id: string,
  [start, end]: [number, number?],
  fields: Partial<Problem> = {},
): Problem {
  const until = end === undefined ? undefined : at(end);
  const attribute = fields.name && `name=${fields.name}`;
  return {
    id,
    kind: 'jobs-failing',
    severity: 'critical',
    summary: '',
    title: '',
    advice: `Redrive the jobs since ${at(start)}.`,
    adviceItems: [{ code: 'fix', text: `Redrive the jobs since ${at(start)}.` }],
    error: 'Timeout',
    topic: 'a',
    since: at(start),
    action: 'redrive',
    jobs: {
      topic: 'a',
      state: 'dead',
      since: at(start),
      ...(until && { until }),
      ...(attribute && { attribute }),
    },
    ...(until && { endedAt: until }),
    ...fields,
  };
}

/** Writes the IDs of an entry together, with a space between entries. */
const arrange = (problems: Problem[]): string =>
  groupByOutage(problems)
    .map((outage) => outage.map(({ id }) => id).join(''))
    .join(' ');

const { topic: _, ...OF_CLUSTER } = create('c', [1]);

it.each<[string, Problem[], string]>([
  [
    'two kinds of fault in the cluster',
    [
      { ...OF_CLUSTER, id: 'n', kind: 'node-down' },
      { ...OF_CLUSTER, id: 'b', kind: 'backup-failing' },
    ],
    'n b',
  ],
  ['one error', [create('x', [1]), create('y', [1], { topic: 'b' }), create('z', [2])], 'xz y'],
  ['two errors', [create('x', [1]), create('y', [2], { error: 'Refused' })], 'xy'],
  ['no topic', [OF_CLUSTER, create('x', [1]), OF_CLUSTER], 'cc x'],
  ['one start', [create('x', [1, 4], { since: at(3) }), create('y', [1, 2])], 'xy'],
  ['a gap between them', [create('x', [3, 4]), create('y', [1, 2])], 'x y'],
  [
    'a gap that a longer problem spans',
    [create('w', [0, 5], { error: 'Full' }), create('x', [3, 4]), create('y', [1, 2])],
    'wxy',
  ],
])('arranges problems with %s', (_title, problems, expected) => {
  expect(arrange(problems)).toBe(expected);
});

it('merges any three filters without adding, losing or repeating a job', () => {
  const periods: [number, number?][] = [[0, 1], [0, 3], [1, 2], [2, 4], [3, 4], [2], [4]];
  const all = periods.flatMap((each) => [create('x', each), create('x', each, { name: 'p' })]);
  const jobs = [0, 1, 2, 3, 4].flatMap((hour) => ['p', 'q'].map((name) => ({ hour, name })));
  const select = (filters: Problem['jobs'][]) =>
    jobs.filter(({ hour, name }) =>
      filters.some(
        ({ since = '', until = '9', attribute = `name=${name}` } = { topic: '', state: 'dead' }) =>
          since <= at(hour) && at(hour) < until && attribute === `name=${name}`,
      ),
    );
  for (const three of all.flatMap((a) => all.flatMap((b) => all.map((c) => [a, b, c])))) {
    const expected = select(three.map((each) => each.jobs));
    const redrives = listRedrives(three);
    expect(select(mergeFilters(three))).toEqual(expected);
    expect(select(redrives)).toEqual(expected);
    expect(redrives.flatMap((each) => select([each]))).toHaveLength(expected.length);
  }
});

it('merges filters with different causes without adding, losing or repeating a job', () => {
  const periods: [number, number?][] = [[0, 2], [1, 3], [2]];
  const all = periods.flatMap((period) =>
    [undefined, 'A', 'B', 'A\nB'].map((cause): Problem => {
      const problem = create('x', period);
      const jobs = { topic: 'a', state: 'dead', ...problem.jobs } as const;
      return cause === undefined ? problem : Object.assign(problem, { jobs: { ...jobs, cause } });
    }),
  );
  const jobs = [0, 1, 2, 3].flatMap((hour) => ['A', 'B', 'C'].map((error) => `${hour}${error}`));
  const select = ({ since = '', until = '9', cause }: Partial<Problem['jobs']> = {}) =>
    jobs.filter(([hour, error = '']) => {
      const time = at(Number(hour));
      return since <= time && time < until && (cause?.split('\n').includes(error) ?? true);
    });
  for (const three of all.flatMap((a) => all.flatMap((b) => all.map((c) => [a, b, c])))) {
    const expected = [...new Set(three.flatMap((each) => select(each.jobs)))].toSorted();
    const selected = listRedrives(three).flatMap((each) => select(each));
    expect(selected.toSorted()).toEqual(expected);
  }
});

it('offers one redrive for overlapping periods', () => {
  const problems = [create('x', [2, 4]), create('y', [1, 3])];
  expect(mergeFilters(problems)).toEqual([create('z', [1, 4]).jobs]);
});

it('offers a redrive only for the problems that advise one', () => {
  const problems = [create('x', [1, 2]), create('z', [1, 3], { action: 'run-now' })];
  expect(listRedrives(problems)).toEqual([problems[0]?.jobs]);
});

it('does not say that a redrive leaves out errors that another problem of its entry adds', () => {
  const note = {
    code: 'recover',
    remark: 'other-errors',
    text: 'The redrive leaves out 4 jobs.',
  } as const;
  const jobs = { topic: 'a', state: 'dead', since: at(1) } as const;
  const narrow = create('x', [1], { adviceItems: [note], jobs: { ...jobs, cause: 'Refused' } });
  const mergeWith = (filter: object) =>
    mergeAdvice([narrow, create('y', [1], { adviceItems: [], jobs: { ...jobs, ...filter } })]);
  expect(mergeWith({ cause: 'Refused' })).toEqual([note]);
  expect(mergeWith({ cause: 'Declined\nRefused' })).toEqual([]);
  expect(mergeWith({})).toEqual([]);
});

it('converts the times of a sentence, but not those in quoted names', () => {
  const name = JSON.stringify(`a "b ${at(1)}`);
  const parts = convertTimes(`Token ${name} expires at ${at(2)}.`, (time) => ({ time }));
  expect(parts).toEqual([`Token ${name} expires at `, { time: at(2) }, '.']);
});
