/** Runs scenarios, and shrinks and describes those that fail. */
import { KNOWN_FAULTS, describeFault, findKnownFault } from './known-faults.ts';
import { type Report, play } from './playthrough.ts';
import { printProgram } from './printer.ts';
import { SITUATIONS, type Scenario, generateScenario } from './scenario.ts';
import { simplify } from './shrinker.ts';
import type { Violation } from './trial.ts';

export interface Campaign {
  /** The seed of the first scenario. The others follow it. */
  readonly seed: number;
  /** How many handlers run in scenarios with random faults. */
  readonly handlers: number;
  /** How many further handlers are interrupted at each of their points in turn. */
  readonly swept: number;
  /** How many further scenarios may be tried for each known fault that has not been found. */
  readonly searched: number;
  /** How many failures are shrunk and shown in full. */
  readonly shrunk: number;
  /** Whether known faults count as failures. */
  readonly isStrict: boolean;
}

export interface Summary {
  handlers: number;
  simulations: number;
  faults: number;
  runs: number;
  /** The seeds that showed each known fault. */
  readonly known: Record<string, number[]>;
  readonly failures: string[];
  /** The trace hash of each scenario with random faults. */
  readonly traces: string[];
}

/** Bounds the time that shrinking one failure takes. */
const SHRINK_SIMULATIONS_MAX = 300;

export async function runCampaign(campaign: Campaign): Promise<Summary> {
  const counts = { handlers: 0, simulations: 0, faults: 0, runs: 0 };
  const summary: Summary = { ...counts, known: {}, failures: [], traces: [] };
  const judge = async (scenario: Scenario): Promise<Report> => {
    const report = await play(scenario);
    summary.simulations++;
    summary.faults += report.faultTimes.length;
    summary.runs += report.runs;
    for (const violation of report.violations) {
      const known = campaign.isStrict ? undefined : findKnownFault(violation);
      if (known !== undefined) (summary.known[describeFault(known)] ??= []).push(scenario.seed);
      else {
        // A long campaign shows its failures at once.
        process.stderr.write(`${summarize(scenario, violation)}\n`);
        summary.failures.push(
          summary.failures.length < campaign.shrunk
            ? await describe(await shrink(scenario, report, violation), violation)
            : summarize(scenario, violation),
        );
      }
    }
    return report;
  };
  let { seed } = campaign;
  while (summary.handlers < campaign.handlers) {
    const scenario = generateScenario(seed++);
    summary.handlers += scenario.programs.length;
    summary.traces.push((await judge(scenario)).traceHash);
  }
  for (let count = 0; count < campaign.swept; count++, summary.handlers++) {
    const scenario = generateScenario(seed++);
    const single = {
      ...scenario,
      programs: scenario.programs.slice(0, 1),
      isSlow: false,
      isSwept: true,
    };
    for (const kind of ['crash', 'stop'] as const)
      for (let afterPoints = 1; ; afterPoints++) {
        const fault = {
          kind,
          fromMs: 0,
          afterPoints,
          isLong: false,
          deploys: single.change !== undefined,
        };
        if ((await judge({ ...single, faults: [fault] })).faultTimes.length === 0) break;
      }
  }
  for (const fault of campaign.searched > 0 ? KNOWN_FAULTS : []) {
    const isFound = (): boolean => describeFault(fault) in summary.known;
    if (!isFound() && fault.seed !== undefined) await judge(generateScenario(fault.seed));
    for (let left = campaign.searched; left > 0 && !isFound();) {
      const scenario = generateScenario(seed++);
      if (!SITUATIONS[fault.situation](scenario)) continue;
      left--;
      await judge(scenario);
    }
  }
  return summary;
}

const findSimilar = ({ violations }: Report, original: Violation): Violation | undefined =>
  violations.find(
    (each) => each.kind === original.kind && findKnownFault(each) === findKnownFault(original),
  );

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
