import * as fc from 'fast-check';
import type { PublishFlowBatch } from '../../src/commands/flow-batch.ts';
import type { Step } from './history.ts';
import { someFlow, someJobSteps } from './some-jobs.ts';

const someBatchedFlow = fc
  .tuple(someFlow, fc.constantFrom(undefined, undefined, { name: 'n' }, { dedupId: 'd' }))
  .map(([{ steps, retentionMs }, identity]) => ({
    steps,
    retentionMs,
    ...(identity && { identity }),
  }));

export const someFlowBatch: fc.Arbitrary<PublishFlowBatch> = fc
  .array(fc.option(someBatchedFlow, { nil: undefined }), { minLength: 1, maxLength: 4 })
  .map((flows) => ({ kind: 'publish-flow-batch', flows }));

/** The histories with jobs, in which each flow is the first of a batch. */
export const someFlowBatches: fc.Arbitrary<Step[]> = fc
  .tuple(someJobSteps, fc.array(someFlowBatch, { minLength: 3, maxLength: 3 }))
  .map(([steps, batches]) =>
    steps.map(({ wait, act }, at): Step => {
      if (act.kind !== 'run' || act.command.kind !== 'publish-flow') return { wait, act };
      const { kind: _kind, ...first } = act.command;
      const flows = [first, ...(batches[at % batches.length]?.flows ?? [])];
      return { wait, act: { ...act, command: { kind: 'publish-flow-batch', flows } } };
    }),
  );
