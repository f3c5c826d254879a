import { beforeAll, describe, expect, it } from '@jest/globals';
import { VERSION_MIN } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';
import { stopClock } from '@rrmq/test-support/stopped-clock';
import * as fc from 'fast-check';
import { Coverage } from './support/coverage.ts';
import { RULES, type Rule } from './support/rules.ts';
import { runScenario } from './support/run.ts';
import { ALL_PLACES, EXCLUDED, type Scenario, scenarios } from './support/scenario.ts';
import { ShrinkingScenarios } from './support/shrinking.ts';

const RUNS_DEFAULT = 40;
/** A run of the default length continues up to this number of scenarios until it has used the whole contract. */
const COVERAGE_RUNS_MAX = 150;
/** The longest timeout that Jest supports, because a campaign takes as long as its number of scenarios requires. */
const CAMPAIGN_MS_MAX = 2 ** 31 - 1;

const firstSeed = Number(process.env['RRMQ_GENERATED_SEED'] ?? 1);
const runs = Number(process.env['RRMQ_GENERATED_RUNS'] ?? RUNS_DEFAULT);
const version = Number(process.env['RRMQ_GENERATED_VERSION'] ?? VERSION_MAX);
if (version < VERSION_MIN)
  throw new RangeError(`RRMQ_GENERATED_VERSION must be at least ${VERSION_MIN}.`);

/** Older cluster versions keep their original rules, including faults that later versions have corrected. */
const rules: readonly Rule[] =
  version === VERSION_MAX
    ? (Object.keys(RULES) as Rule[])
    : ['exceptions', 'agreement', 'invariants'];
const needsCoverage = runs >= RUNS_DEFAULT && version === VERSION_MAX;

/** Checks the scenario of one seed, and shrinks it if it fails. */
function checkScenario(seed: number, holds: (scenario: Scenario) => Promise<boolean>) {
  const property = fc.asyncProperty(new ShrinkingScenarios(scenarios(seed)), holds);
  return fc.check(property, { seed, numRuns: 1 });
}

/** Returns the violation of a rule in the smallest form of a seed's scenario. */
async function shrinkViolation(seed: number, rule: Rule): Promise<string | undefined> {
  let smallest: string | undefined;
  await checkScenario(seed, async (scenario) => {
    const violation = (await runScenario(scenario, version)).violations.get(rule);
    smallest = violation ?? smallest;
    return violation === undefined;
  });
  return smallest;
}

describe(`Request sequences generated from the contract, at cluster version ${version}`, () => {
  const failures: { readonly seed: number; readonly rule: Rule; readonly text: string }[] = [];
  const coverage = new Coverage();

  // All tests share one set of scenarios, and each test reports the violations of its own rule.
  beforeAll(async () => {
    using _ = stopClock();
    const wantsMore = (): boolean => needsCoverage && coverage.missing.size > 0;
    for (let run = 0; run < runs || (wantsMore() && run < COVERAGE_RUNS_MAX); run++) {
      const seed = firstSeed + run;
      const { errorInstance } = await checkScenario(seed, async (scenario) => {
        const { succeeded, violations } = await runScenario(scenario, version);
        for (const request of succeeded) coverage.add(request);
        for (const [rule, text] of violations) failures.push({ seed, rule, text });
        return true;
      });
      if (errorInstance !== null) throw new Error(`Seed ${seed} failed.`, { cause: errorInstance });
    }
  }, CAMPAIGN_MS_MAX);

  it.each(rules.map((rule) => [RULES[rule], rule] as const))('%s', async (_, rule) => {
    const failed = failures.filter((failure) => failure.rule === rule);
    const [first] = failed;
    if (first === undefined) return;
    const seeds = failed.map(({ seed }) => seed).join(', ');
    const rerun = `RRMQ_GENERATED_SEED=${first.seed} RRMQ_GENERATED_RUNS=1`;
    const steps = (await shrinkViolation(first.seed, rule)) ?? first.text;
    throw new Error(`These seeds fail: ${seeds}. Rerun the first with ${rerun}.\n\n${steps}`);
  });

  it('every write operation and every field is part of a successful request, unless it is excluded', () => {
    expect(needsCoverage ? [...coverage.missing] : []).toEqual([]);
    const operations = ALL_PLACES.map(({ operation }) => operation.operationId);
    expect(operations).toEqual(expect.arrayContaining(Object.keys(EXCLUDED)));
  });
});
