import { expect, it } from '@jest/globals';
import type { Verdict } from '../support/generated-workloads/run.ts';
import { runSimulation } from './simulator/bundle.ts';

const SEED = Number(process.env['RRMQ_SEED'] ?? 0);
const RUNS = Number(process.env['RRMQ_WORKLOADS'] ?? 20);

/** One process keeps part of every run in memory. */
const RUNS_PER_PROCESS = 100;

const median = (values: readonly number[]): number | undefined =>
  values.toSorted((a, b) => a - b)[values.length >> 1];

it(`the list of problems is right for ${RUNS} generated workloads from seed ${SEED}`, async () => {
  const main = new URL('../support/generated-workloads/main.ts', import.meta.url);
  const verdicts: Verdict[] = [];
  while (verdicts.length < RUNS) {
    const range = [SEED + verdicts.length, Math.min(RUNS - verdicts.length, RUNS_PER_PROCESS)];
    verdicts.push(...(await runSimulation<Verdict[]>(main, ...range.map(String))));
  }
  const outages = verdicts.filter(({ workload }) => workload.outage !== undefined);
  const listed = outages.flatMap(({ listedAfterMs }) => listedAfterMs ?? []);
  const cleared = outages.flatMap(({ clearedAfterMs }) => clearedAfterMs ?? []);
  const mistaken = verdicts.filter(({ wrong }) => wrong.length > 0);
  const missed = outages.filter(
    (each) => each.listedAfterMs === undefined || each.clearedAfterMs === undefined,
  );
  process.stdout.write(
    `Of ${RUNS - outages.length} healthy runs and ${outages.length} with an outage, ${mistaken.length} listed a wrong problem. ` +
      `${listed.length} outages were listed (median ${median(listed)} ms after the evidence), ` +
      `and ${cleared.length} were cleared (median ${median(cleared)} ms after the first success).\n`,
  );
  expect([...mistaken, ...missed].map((verdict) => JSON.stringify(verdict))).toEqual([]);
}, 3_600_000);
