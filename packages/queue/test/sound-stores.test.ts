import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost } from '@rrmq/queue';
import * as fc from 'fast-check';
import { walkStore } from '../src/verify/store-walk.ts';
import { openMachine } from './support/commands.ts';
import { HistoryRun, firstStep, someHistoryStep } from './support/histories.ts';
import { newMemory, runStep } from './support/history.ts';
import { MachineTarget } from './support/machine-target.ts';
import { someJobSteps } from './support/some-jobs.ts';
import { someMovingSteps } from './support/some-moves.ts';
import { someSteps } from './support/some-steps.ts';
import { withSmallBudget } from './support/some-upgrades.ts';
import { someWorkflowSteps } from './support/some-workflows.ts';
import { logOf } from './support/test-log.ts';

async function problemOf(host: MemoryStoreHost): Promise<string | undefined> {
  const store = await host.open(1, logOf(host));
  return (await walkStore(store, async () => undefined)).problem;
}

const someFlushes = fc.array(fc.constantFrom(false, false, true), { minLength: 1, maxLength: 20 });

describe('store verification', () => {
  it('finds no problem for any history and any flush points', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.oneof(
          someSteps,
          someWorkflowSteps,
          withSmallBudget(someJobSteps),
          withSmallBudget(someMovingSteps),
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
      { numRuns: 200 },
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
      { numRuns: 200 },
    );
  });
});
