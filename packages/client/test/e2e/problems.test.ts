import { expect, it } from '@jest/globals';
import type { Verdict } from '../support/generated-workloads/run.ts';
import { runSimulation } from './simulator/bundle.ts';

const SEED = Number(process.env['RRMQ_SEED'] ?? 0);
const RUNS = Number(process.env['RRMQ_WORKLOADS'] ?? 22);

/** One process keeps part of every run in memory. */
const RUNS_PER_PROCESS = 100;

const main = new URL('../support/generated-workloads/main.ts', import.meta.url);

it('a failing job name stays listed while its step crosses the threshold back and forth', async () => {
  const workload = { outage: 'name-fails', handler: 'step-policy' };
  expect(await runSimulation<Verdict[]>(main, '995', '1')).toMatchObject([{ workload, wrong: [] }]);
}, 120_000);

it(`the list of problems is right for ${RUNS} generated workloads from seed ${SEED}`, async () => {
  const verdicts: Verdict[] = [];
  while (verdicts.length < RUNS) {
    const range = [SEED + verdicts.length, Math.min(RUNS - verdicts.length, RUNS_PER_PROCESS)];
    verdicts.push(...(await runSimulation<Verdict[]>(main, ...range.map(String))));
  }
  const count = (name: keyof Verdict['checks']): number =>
    verdicts.reduce((sum, { checks }) => sum + checks[name], 0);
  const mistaken = verdicts.filter(({ wrong }) => wrong.length > 0);
  process.stdout.write(
    `Of ${RUNS} runs, ${mistaken.length} had a wrong list. The ledgers required a problem ${count('required')} times, ` +
      `forbade it ${count('forbidden')} times, and could not decide ${count('undecided')} times.\n`,
  );
  expect(mistaken.map((verdict) => JSON.stringify(verdict))).toEqual([]);
}, 3_600_000);
