/**
 * Checks the contract of durable steps with random handlers. Whatever interrupts a handler on the SDK, it must do what
 * it does in memory without interruption. `pnpm test:long handlers` runs the long campaign.
 */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { startEmbedded } from '../../../../apps/node/test/support/embedded.ts';
import type { Case, Environment } from '../support/generated-handlers/batch.ts';
import {
  BATCH_MAX,
  describeFailure,
  runCases,
  shrink,
  summarizeFailure,
  sweep,
} from '../support/generated-handlers/campaign.ts';
import { generateProgram } from '../support/generated-handlers/generator.ts';
import { type Script, scriptOf } from '../support/generated-handlers/oracle.ts';
import { PLANS, type Plan, describePlan } from '../support/generated-handlers/plan.ts';
import { Random } from '../support/generated-handlers/random.ts';
import { PATIENT_CLIENT } from '../support/generated-handlers/worker.ts';

const setting = (name: string, fallback: number): number =>
  Number(process.env[`RRMQ_HANDLER_${name}`] ?? fallback);

/** The seed of the first program. The others follow it. */
const SEED = setting('SEED', 436);
/** How many programs are interrupted at every point. */
const SWEPT = setting('SWEPT', 3);
/** How many further programs each run with one plan and one random point. */
const SAMPLED = setting('SAMPLED', 0);
/** No further sampled programs start after this time. */
const MINUTES = setting('MINUTES', 60);
/** 0 leaves out retry policies, `idleMs`, output and signal queues, so that the test runs on release 6a8e3122. */
const HAS_POLICIES = setting('POLICIES', 1) === 1;
/** How many failing programs of each plan are simplified and shown in full. */
const SHRUNK = setting('SHRUNK', 1);

// Release 6a8e3122 always suspends a waiting job.
const plans = PLANS.filter(({ before }) => HAS_POLICIES || before !== 'keeps');
/** Unless the number of programs is given, only these plans run, which keeps `npm test` short. */
const QUICK_PLANS = [
  'alternates',
  'keeps, crash-before, keeps',
  'suspends, crash-during, keeps',
  'keeps, stop, keeps',
];
const isQuick = process.env['RRMQ_HANDLER_SWEPT'] === undefined;
const sweptPlans = plans.filter((plan) => !isQuick || QUICK_PLANS.includes(describePlan(plan)));

const totals = { jobs: 0, handlerRuns: 0, repeatedFunctions: 0 };
let environment: Environment;

beforeAll(async () => {
  const queue = await startEmbedded({ frozenAt: new Date('2030-01-01') });
  const client = connect(queue.url, PATIENT_CLIENT);
  const patienceMs = setting('PATIENCE_MS', 10_000);
  environment = { queue, client, hasPolicies: HAS_POLICIES, patienceMs };
});
afterAll(async () => {
  await environment.client.close();
  await environment.queue.close();
});

const scriptFor = (seed: number): Promise<Script> => scriptOf(generateProgram(seed, HAS_POLICIES));

const scriptsFrom = (seed: number, length: number): Promise<Script[]> =>
  Promise.all(Array.from({ length }, (_, index) => scriptFor(seed + index)));

/** Runs the cases, and describes each program that failed. */
async function findFailures(plan: Plan, cases: readonly Case[]): Promise<string> {
  const trials = await runCases(environment, plan, cases);
  for (const { runs, repeats } of trials) {
    totals.jobs++;
    totals.handlerRuns += runs;
    totals.repeatedFunctions += repeats;
  }
  const failed = trials.filter(({ failure }) => failure !== undefined);
  const reports: string[] = [];
  for (const trial of new Map(failed.map((each) => [each.script, each])).values()) {
    const summary = summarizeFailure(plan, trial);
    const smallest = reports.length < SHRUNK ? await shrink(environment, plan, trial) : undefined;
    reports.push(smallest ? `${summary}\n\n${describeFailure(plan, smallest)}` : summary);
  }
  return reports.join('\n\n');
}

describe(`${SWEPT} generated handlers from seed ${SEED}`, () => {
  it.each(sweptPlans.map((plan) => [describePlan(plan), plan] as const))(
    'match the oracle at every point: %s',
    async (_, plan) => {
      const cases = (await scriptsFrom(SEED, SWEPT)).flatMap((script) => sweep(script, plan));
      expect(await findFailures(plan, cases)).toBe('');
    },
  );
});

(SAMPLED > 0 ? describe : describe.skip)(
  `${SAMPLED} generated handlers from seed ${SEED + SWEPT}`,
  () => {
    it(
      'match the oracle with one plan and one point each',
      async () => {
        const endMs = performance.now() + MINUTES * 60_000;
        const disruptive = plans.filter((plan) => describePlan(plan) !== 'keeps');
        // A script that has no point for one plan is left for the next plan.
        let left: Script[] = [];
        let seed = SEED + SWEPT;
        const reports: string[] = [];
        for (let round = 0; seed < SEED + SWEPT + SAMPLED || left.length > 0; round++) {
          const plan = disruptive[round % disruptive.length];
          if (plan === undefined || performance.now() > endMs) break;
          const count = Math.min(BATCH_MAX - left.length, SEED + SWEPT + SAMPLED - seed);
          const scripts = [...left, ...(await scriptsFrom(seed, count))];
          seed += count;
          left = [];
          const cases = scripts.flatMap((script) => {
            const all = sweep(script, plan);
            if (all.length > 0) return new Random('point', script.program.seed).pick(all);
            left.push(script);
            return [];
          });
          const report = await findFailures(plan, cases);
          if (report !== '') reports.push(report);
          const programs = seed - SEED - left.length;
          const progress = { programs, ...totals, failedBatches: reports.length };
          process.stderr.write(`${report}${report && '\n'}${JSON.stringify(progress)}\n`);
        }
        expect(reports.join('\n\n')).toBe('');
      },
      (MINUTES + 15) * 60_000,
    );
  },
);
