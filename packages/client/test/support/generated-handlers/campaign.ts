/** Runs the scenarios of one seed, and shrinks and describes those that fail. */
import { inspect } from 'node:util';
import { type Report, play } from './playthrough.ts';
import { printProgram } from './printer.ts';
import { type Scenario, generateScenario } from './scenario.ts';
import { simplify } from './shrinker.ts';
import type { Violation } from './trial.ts';

export interface Task {
  readonly seed: number;
  /** Whether only the first handler of the seed runs, and is interrupted at each of its points in turn. */
  readonly isSwept: boolean;
  /** Whether the first failure is shrunk and shown in full. */
  readonly shrinks: boolean;
}

/** What a task reports while it runs. */
export type TaskEvent =
  | { readonly kind: 'failure' | 'explanation'; readonly text: string }
  | {
      readonly kind: 'simulation';
      readonly faults: number;
      readonly runs: number;
      readonly traceHash: string;
      readonly tallies: Report['tallies'];
    }
  | { readonly kind: 'end' };

/** Bounds the time that shrinking one failure takes. */
const SHRINK_SIMULATIONS_MAX = 300;

export async function runTask(task: Task, emit: (event: TaskEvent) => void): Promise<void> {
  let { shrinks } = task;
  const judge = async (scenario: Scenario): Promise<Report> => {
    const report = await play(scenario);
    const { faultTimes, runs, traceHash, tallies, violations } = report;
    emit({ kind: 'simulation', faults: faultTimes.length, runs, traceHash, tallies });
    for (const each of violations) emit({ kind: 'failure', text: summarize(scenario, each) });
    const [first] = violations;
    if (first !== undefined && shrinks) {
      shrinks = false;
      const text = await describe(await shrink(scenario, report, first), first);
      emit({ kind: 'explanation', text });
    }
    return report;
  };
  try {
    const scenario = generateScenario(task.seed);
    await (task.isSwept ? sweep(scenario, judge) : judge(scenario));
  } catch (error) {
    emit({ kind: 'failure', text: `Seed ${task.seed}: ${inspect(error)}` });
  }
  emit({ kind: 'end' });
}

/** Runs the first handler of a scenario with a crash at each of its points, and then with a stop at each. */
async function sweep(
  scenario: Scenario,
  judge: (scenario: Scenario) => Promise<Report>,
): Promise<void> {
  const programs = scenario.programs.slice(0, 1);
  const single = { ...scenario, programs, isSlow: false, isSwept: true };
  const deploys = scenario.change !== undefined;
  for (const kind of ['crash', 'stop'] as const)
    for (let afterPoints = 1; ; afterPoints++) {
      const fault = { kind, fromMs: 0, afterPoints, isLong: false, deploys };
      if ((await judge({ ...single, faults: [fault] })).faultTimes.length === 0) break;
    }
}

const findSimilar = ({ violations }: Report, original: Violation): Violation | undefined =>
  violations.find(({ kind }) => kind === original.kind);

/** Returns a smaller scenario with a similar violation. */
async function shrink(scenario: Scenario, report: Report, violation: Violation): Promise<Scenario> {
  let [smallest, latest] = [scenario, report];
  let left = SHRINK_SIMULATIONS_MAX;
  const attempt = async (candidate: Scenario): Promise<boolean> => {
    const isSame = candidate.faults.length === smallest.faults.length;
    for (const each of isSame ? moveFaults(candidate, latest.faultTimes) : [candidate]) {
      const next = left-- > 0 ? await play(each) : undefined;
      if (next === undefined || findSimilar(next, violation) === undefined) continue;
      [smallest, latest] = [each, next];
      return true;
    }
    return false;
  };
  await attempt({ ...scenario, programs: scenario.programs.slice(violation.job).slice(0, 1) });
  for (let before: Scenario | undefined; before !== smallest;) {
    before = smallest;
    for (let index = 0; ;) {
      const candidate = simplify(smallest)[index];
      if (candidate === undefined) break;
      if (!(await attempt(candidate))) index++;
    }
  }
  return smallest;
}

/** Returns a scenario with its faults at their earlier times, and at nearby ones, because it now has other points. */
function moveFaults(scenario: Scenario, times: readonly number[]): Scenario[] {
  if (times.length === 0) return [{ ...scenario, faults: [] }];
  const shifts = [(ms: number) => ms, (ms: number) => ms - 10, (ms: number) => 0.6 * ms];
  return shifts.map((shift) => ({
    ...scenario,
    faults: scenario.faults.slice(0, times.length).map((fault, index) => ({
      ...fault,
      fromMs: Math.round(shift(times[index] ?? 0)),
      afterPoints: 1,
    })),
  }));
}

const summarize = ({ seed, isSwept }: Scenario, { kind, text, situations }: Violation): string =>
  `Seed ${seed}${isSwept ? ', swept' : ''}: A job ${kind} (${situations.join(', ') || 'no special situation'}). ${text}`;

/** Describes a failure with its scenario, its programs, and what happened. */
async function describe(scenario: Scenario, original: Violation): Promise<string> {
  const report = await play(scenario);
  const { programs, ...settings } = scenario;
  const violation = findSimilar(report, original) ?? original;
  const isRelevant = (line: string): boolean =>
    / job (\d+) /.exec(line)?.[1] === undefined || line.includes(` job ${violation.job} `);
  const log = report.log.filter(isRelevant);
  const end = log.findIndex((line) => line.endsWith(violation.text));
  return [
    summarize(scenario, violation),
    JSON.stringify({ ...settings, jobs: programs.length }),
    ...programs.slice(violation.job).slice(0, 1).map(printProgram),
    log.slice(0, end + 1).join('\n'),
  ].join('\n\n');
}
