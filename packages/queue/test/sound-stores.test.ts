import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost } from '@rrmq/queue';
import * as fc from 'fast-check';
import { walkStore } from '../src/verify/store-walk.ts';
import { chunksOf, create, machineAfter, openMachine, restoreOf, run } from './support/commands.ts';
import { HistoryRun, firstStep, someHistoryStep } from './support/histories.ts';
import { newMemory, runStep } from './support/history.ts';
import { MachineTarget } from './support/machine-target.ts';
import {
  someConversationHistories,
  someHeldKeyHistories,
  someOrderedKeyHistories,
} from './support/some-conversations.ts';
import { someDurableHistories } from './support/some-durable-jobs.ts';
import { someJobSteps } from './support/some-jobs.ts';
import { someMovingSteps } from './support/some-moves.ts';
import { someRetriedHistories } from './support/some-step-retries.ts';
import { someSteps } from './support/some-steps.ts';
import { withSmallBudget } from './support/some-upgrades.ts';
import { someWorkflowSteps } from './support/some-workflows.ts';
import { logOf } from './support/test-log.ts';

async function problemOf(host: MemoryStoreHost): Promise<string | undefined> {
  const store = await host.open(1, logOf(host));
  return (await walkStore(store, async () => undefined)).problem;
}

const someFlushes = fc.array(fc.constantFrom(false, false, true), { minLength: 1, maxLength: 20 });

const PARAMETERS = {
  numRuns: Number(process.env['RRMQ_MODEL_RUNS'] ?? 200),
};

describe('store verification', () => {
  it('finds no problem for any history and any flush points', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.oneof(
          someSteps,
          someWorkflowSteps,
          withSmallBudget(someJobSteps),
          withSmallBudget(someMovingSteps),
          someDurableHistories,
          someRetriedHistories,
          someConversationHistories,
          someHeldKeyHistories,
          someOrderedKeyHistories,
        ),
        someFlushes,
        async (steps, flushes) => {
          const host = new MemoryStoreHost();
          const machine = await openMachine({ host });
          const target = new MachineTarget(machine);
          const memory = newMemory();
          for (const [i, step] of steps.entries()) {
            runStep(target, step, memory);
            if (flushes[i % flushes.length] === true) await machine.flush();
          }
          await machine.flush();
          expect(await problemOf(host)).toBeUndefined();
        },
      ),
      PARAMETERS,
    );
  });

  it('finds no problem after short histories with keys, requests and dedup IDs', async () => {
    const some = fc.array(someHistoryStep, { maxLength: 80, size: 'max' });
    await fc.assert(
      fc.asyncProperty(some, someFlushes, async (steps, flushes) => {
        const host = new MemoryStoreHost();
        const machine = await openMachine({ host });
        const history = new HistoryRun(machine);
        for (const [i, step] of [firstStep, ...steps].entries()) {
          history.step(step);
          if (flushes[i % flushes.length] === true) await machine.flush();
        }
        await machine.flush();
        expect(await problemOf(host)).toBeUndefined();
      }),
      PARAMETERS,
    );
  });
});

describe('a step whose dependency failed just before its topic was deleted', () => {
  it.each([
    ['rejects', 10, false],
    ['accepts', 11, true],
  ])('is sound, and a restore %s it at version %i', async (_, version, isRestored) => {
    const host = new MemoryStoreHost();
    const step = { runAnyway: false, message: { contentType: '', body: 'm' } };
    const steps = [
      { ...step, name: 'first', topic: 'u', after: [] },
      { ...step, name: 'second', topic: 't', after: [0] },
      { ...step, name: 'third', topic: 't', after: [1] },
    ];
    const source = await machineAfter(
      [
        { kind: 'raise-version', version: 10 },
        { kind: 'set-budget', limits: { steps: 1, bytes: 1000, resultBytes: 0 } },
        create('u'),
        create('t'),
        { kind: 'publish-flow', steps, retentionMs: 1000 },
        { kind: 'remove', topic: 'u', topicNumber: 1, sequences: [1], state: 'all' },
        { kind: 'delete-topic', topic: 't' },
        { kind: 'advance' },
      ],
      { host },
    );
    await source.flush();
    const commands = restoreOf(await chunksOf(source));
    expect(await problemOf(host)).toBeUndefined();
    const target = await machineAfter([{ kind: 'raise-version', version }]);
    expect(commands.every((command) => run(target, command).ok)).toBe(isRestored);
    run(target, { kind: 'advance' });
    expect(target.flows.find(1)?.failed).toBe(isRestored ? 3 : undefined);
  });
});
