import { describe, expect, it } from '@jest/globals';
import { ReferenceModel } from '@rrmq/queue/testing';
import * as fc from 'fast-check';
import { findViolations } from './checks/invariants.ts';
import { CONVERSATION_LIMITS } from './support/conversation-limits.ts';
import { type Step, newMemory, runStep } from './support/history.ts';
import { brokenPromises } from './support/job-rules.ts';
import { Life, type LifeEvent } from './support/life.ts';
import { someAcceptedChanges } from './support/some-accepted-changes.ts';
import { someAnsweredFailures } from './support/some-answered-failures.ts';
import { someChildDigests } from './support/some-child-digests.ts';
import { someClosedWaits } from './support/some-closed-waits.ts';
import { someLongHistories } from './support/some-completions.ts';
import { someConditionalSteps, someManagedDefinitions } from './support/some-conditions.ts';
import {
  someConversationHistories,
  someHeldKeyHistories,
  someOrderedKeyHistories,
} from './support/some-conversations.ts';
import { someDeadDuplicates } from './support/some-dead-duplicates.ts';
import { someDescribedWaits } from './support/some-described-waits.ts';
import {
  someDurableHistories,
  someDurableSteps,
  someResumedSteps,
  withResumes,
} from './support/some-durable-jobs.ts';
import { someFilteredFollowUps, someUnattendedTopics } from './support/some-filtered-follow-ups.ts';
import { someFlowBatches } from './support/some-flow-batches.ts';
import { someFlowTurnHistories } from './support/some-flow-turns.ts';
import { someJobSteps } from './support/some-jobs.ts';
import { someKeyCycleHistories } from './support/some-key-cycles.ts';
import { someMovedJobs } from './support/some-moved-jobs.ts';
import { someBatchSteps, someMovingSteps } from './support/some-moves.ts';
import { somePrioritySteps } from './support/some-priorities.ts';
import { someRecoveries } from './support/some-recoveries.ts';
import { someCompetingRequests } from './support/some-requests.ts';
import { someSharedRates } from './support/some-shared-rates.ts';
import { someRetriedHistories, someRetriedSteps } from './support/some-step-retries.ts';
import { someSteps } from './support/some-steps.ts';
import { someStrictSteps } from './support/some-strict-steps.ts';
import { someSubscriptionSteps } from './support/some-subscriptions.ts';
import { someTaskTopics } from './support/some-task-topics.ts';
import { someTenantSteps } from './support/some-tenants.ts';
import { someThrownErrors } from './support/some-thrown-errors.ts';
import { someTypedResults } from './support/some-typed-results.ts';
import { someUniqueSteps } from './support/some-unique-jobs.ts';
import {
  RAISE,
  withLanes,
  withSkippedIds,
  withSmallBudget,
  withUpgrade,
  withoutAtFirst,
} from './support/some-upgrades.ts';
import { someWideHistories } from './support/some-wide-calls.ts';
import { someRecheckSteps, someWorkflowSteps } from './support/some-workflows.ts';
import { StepFollower } from './support/step-follower.ts';
import { portraitOf } from './support/target.ts';

/** Number of histories to run. The environment variable overrides it. */
const RUNS = Number(process.env['RRMQ_MODEL_RUNS'] ?? 50);

type Event = LifeEvent | 'restore';

const someEvent = fc.oneof(
  { weight: 7, arbitrary: fc.constant<LifeEvent>('nothing') },
  {
    weight: 3,
    arbitrary: fc.constantFrom<LifeEvent>(
      'flush',
      'flush',
      'slow-flush',
      'failing-commit',
      'failing-sync',
    ),
  },
  { weight: 3, arbitrary: fc.constantFrom<Event>('reopen', 'crash', 'kill', 'move', 'restore') },
);

const someLife = (histories: fc.Arbitrary<Step[]>) =>
  withUpgrade(histories).chain((steps) =>
    fc.tuple(
      fc.constant(steps),
      fc.array(someEvent, { minLength: steps.length, maxLength: steps.length }),
    ),
  );

/** Compares like `toEqual`, which is too slow to run after every step. */
function isSame(a: unknown, b: unknown): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (!isObject(a) || !isObject(b)) return a === b;
  return Object.keys({ ...a, ...b }).every((name) => isSame(a[name], b[name]));
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

function expectSame(actual: unknown, expected: unknown): void {
  if (!isSame(actual, expected)) expect(actual).toEqual(expected);
}

async function compare(
  steps: readonly Step[],
  events: readonly Event[],
  isPaused = false,
): Promise<void> {
  const life = await Life.begin({
    ...(steps.length % 2 === 0 && { keyCacheBytes: 0 }),
    ...(steps.length % 3 === 0 && { dedupPagesMax: 1 }),
  });
  const [model, follower] = [new ReferenceModel(), new StepFollower()];
  const [ofMachine, ofModel] = [newMemory(), newMemory()];
  for (const [i, step] of steps.entries()) {
    const result = runStep(life.target, step, ofMachine);
    expectSame(result, runStep(model, step, ofModel));
    expectSame(portraitOf(life.target), portraitOf(model));
    expectSame(brokenPromises(life.target.machine), []);
    expectSame(follower.findMissed(life.target.machine), []);
    const event = events[i] ?? 'nothing';
    if (event === 'restore') model.restoreOwnBackup(isPaused);
    await (event === 'restore' ? life.restore(isPaused) : life.meet(event));
    if (event === 'nothing') continue;
    expectSame(portraitOf(life.target), portraitOf(model));
  }
  expect(findViolations(life.target.machine)).toEqual([]);
}

/** Compares every result of a large history, and returns the invariants that the machine violates at its end. */
async function compareLarge(steps: readonly Step[]): Promise<readonly string[]> {
  const [life, model] = [await Life.begin({}), new ReferenceModel()];
  const [ofMachine, ofModel] = [newMemory(), newMemory()];
  for (const step of steps) {
    expectSame(runStep(life.target, step, ofMachine), runStep(model, step, ofModel));
    // These states are large, so they are compared only once, before the output is deleted.
    if (step !== steps.at(-3)) continue;
    model.restoreOwnBackup();
    await life.restore(false);
    expectSame(portraitOf(life.target), portraitOf(model));
  }
  return findViolations(life.target.machine);
}

describe('the machine', () => {
  it.each([
    ['any history', someSteps],
    ['any history with changes, limits, schedules and subscriptions', someWorkflowSteps],
    [
      'any history with a small budget',
      withSmallBudget(fc.oneof(someSteps, someWorkflowSteps, someRecheckSteps)),
    ],
    [
      'any history with jobs',
      fc.oneof(
        someJobSteps,
        someJobSteps.map((steps) => [RAISE, ...steps]),
      ),
    ],
    [
      'any history with jobs and skipped IDs',
      withSkippedIds(fc.oneof(someSteps, someWorkflowSteps, someMovingSteps, someDurableSteps)).map(
        (steps) => [RAISE, ...steps],
      ),
    ],
    ['any history with jobs and a small budget', withSmallBudget(someJobSteps)],
    ['any history with jobs and moves', someMovingSteps.map((steps) => [RAISE, ...steps])],
    [
      'any history with jobs that are retried within a batch',
      someBatchSteps.map((steps) => [RAISE, ...steps]),
    ],
    ['any history with jobs, moves and a small budget', withSmallBudget(someMovingSteps)],
    [
      'any history with durable steps',
      fc.oneof({ weight: 4, arbitrary: someDurableHistories }, someDurableSteps),
    ],
    ['any history with jobs that retry steps and are redriven from a step', someRetriedHistories],
    ['any history with jobs that emit output and read signal queues', someConversationHistories],
    ['any history with flows that take turns', someFlowTurnHistories],
    ['any history with calls of many children', someWideHistories],
    ['any history with jobs that hold their keys', someHeldKeyHistories],
    ['any history with cycles of held keys and descendants that wait', someKeyCycleHistories],
    [
      'any history with jobs that keep their keys during calls and retries',
      someOrderedKeyHistories,
    ],
    [
      'any history with unique follow-ups for a filtered subscriber',
      someFilteredFollowUps.map((steps) => [RAISE, ...steps]),
    ],
    [
      'any history with topics that may be unattended',
      someUnattendedTopics.map((steps) => [RAISE, ...steps]),
    ],
    [
      'any history with idempotent requests that compete for space',
      someCompetingRequests.map((steps) => [RAISE, ...steps]),
    ],
    ['any history with recovered jobs', someRecoveries.map((steps) => [RAISE, ...steps])],
    [
      'any history with paused keys and resumes under a rate',
      fc.oneof(
        someTenantSteps.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someTenantSteps),
      ),
    ],
    ['any history with paged dedup IDs', someSteps.map((steps) => [RAISE, ...steps])],
    [
      'any history with accepted changes',
      fc.oneof(
        someAcceptedChanges.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someAcceptedChanges),
      ),
    ],
    [
      'any history with answered failures',
      fc.oneof(
        someAnsweredFailures.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someAnsweredFailures),
      ),
    ],
    ['any history with described waits', someDescribedWaits.map((steps) => [RAISE, ...steps])],
    ['any history with thrown errors', someThrownErrors.map((steps) => [RAISE, ...steps])],
    ['any history with digests of children', someChildDigests.map((steps) => [RAISE, ...steps])],
    ['any history with typed results', someTypedResults.map((steps) => [RAISE, ...steps])],
    ['any history with strict steps', someStrictSteps.map((steps) => [RAISE, ...steps])],
    [
      'any history with jobs that close their waits',
      fc.oneof(
        someClosedWaits.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someClosedWaits),
      ),
    ],
    ['any history with shared rates and costs', someSharedRates.map((steps) => [RAISE, ...steps])],
    [
      'any history with batches of flows',
      fc.oneof(
        someFlowBatches.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someFlowBatches),
      ),
    ],
    ['any history with topics of tasks', someTaskTopics.map((steps) => [RAISE, ...steps])],
    [
      'any history with jobs that start by priority within their key',
      somePrioritySteps.map((steps) => [RAISE, ...steps]),
    ],
    [
      'any history with jobs whose dedup IDs belong to dead letters',
      someDeadDuplicates.map((steps) => [RAISE, ...steps]),
    ],
    [
      'any history with unique jobs, crash limits and options for dead letters',
      fc.oneof(
        someUniqueSteps.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someUniqueSteps),
      ),
    ],
    [
      'any history with jobs, subscription options and late settlements',
      fc.oneof(
        someSubscriptionSteps.map((steps) => [RAISE, ...steps]),
        withSmallBudget(someSubscriptionSteps),
      ),
    ],
  ])(
    'matches the model for %s, with flushes, crashes, restarts, snapshots and restores at any point',
    async (name, histories) => {
      await fc.assert(
        fc.asyncProperty(someLife(histories), async ([steps, events]) => compare(steps, events)),
        // A history with jobs takes about twice as long.
        { numRuns: name.includes('jobs') ? Math.ceil(RUNS / 2) : RUNS },
      );
    },
  );

  it('matches the model for steps and output that were stored before they counted', async () => {
    const histories = withoutAtFirst(
      'countedJobData',
      fc.oneof(someDurableHistories, someRetriedHistories, someConversationHistories),
    );
    const events = fc.array(someEvent, { minLength: 100, maxLength: 100 });
    await fc.assert(
      fc.asyncProperty(histories, events, async (steps, each) => compare(steps, each)),
      { numRuns: Math.ceil(RUNS / 2) },
    );
  });

  it('matches the model for durable jobs that change topics, also before their steps could follow', async () => {
    const histories = fc.oneof(
      someMovedJobs.map((steps) => [RAISE, ...steps]),
      withoutAtFirst('portableSteps', someMovedJobs),
      withoutAtFirst('stepRanks', someMovedJobs),
    );
    const events = fc.array(someEvent, { minLength: 100, maxLength: 100 });
    await fc.assert(
      fc.asyncProperty(histories, events, async (steps, each) => compare(steps, each)),
      { numRuns: Math.ceil(RUNS / 2) },
    );
  });

  it('matches the model for the leases of lost responses', async () => {
    const histories = someLife(
      withLanes(fc.oneof(someSteps, someMovingSteps, someDurableSteps, someRetriedSteps)),
    );
    await fc.assert(
      fc.asyncProperty(histories, async ([steps, events]) => compare(steps, events)),
      { numRuns: RUNS },
    );
  });

  it('matches the model for conditional changes and paused restores', async () => {
    const histories = someLife(
      fc.oneof(
        someConditionalSteps,
        someManagedDefinitions,
        someResumedSteps,
        withResumes(someRetriedHistories),
        withResumes(someConversationHistories),
      ),
    );
    await fc.assert(
      fc.asyncProperty(histories, async ([steps, events]) =>
        compare([RAISE, ...steps], events, true),
      ),
      { numRuns: Math.ceil(RUNS / 2) },
    );
  });

  it.each(Object.entries(CONVERSATION_LIMITS))('matches the model for %s', async (_, history) => {
    expect(await compareLarge([RAISE, ...history()])).toEqual([]);
  });

  it('matches the model for completed messages that span several pages', async () => {
    const histories = someLongHistories.map((steps) => [RAISE, ...steps]);
    await fc.assert(
      fc.asyncProperty(someLife(histories), async ([steps, events]) => compare(steps, events)),
      { numRuns: Math.ceil(RUNS / 10) },
    );
  });
});
