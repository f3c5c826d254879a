import type { Mutant } from './mutant.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'redrive-changes-job-id',
    what: 'a second redrive forgets the ID that the job was published with',
    patches: [
      {
        file: 'queue/src/lifecycle/reruns.ts',
        find: 'identityOf(topic.number, message)',
        replace: 'identityOf(topic.number, { ...message, job: undefined })',
      },
    ],
  },
  {
    name: 'moved-job-not-found',
    what: 'a topic forgets where its jobs were redriven to',
    patches: [
      {
        file: 'queue/src/lifecycle/reruns.ts',
        find: 'noteLocation(state, original, target);',
        replace: '',
      },
    ],
  },
  {
    name: 'redrive-skips-delay',
    what: 'a redriven step does not serve its delay',
    patches: [
      {
        file: 'queue/src/lifecycle/reruns.ts',
        find: 'dedupId: undefined, ...timing',
        replace: 'dedupId: undefined, delayMs: 0',
      },
    ],
  },
  {
    name: 'redrive-frees-dedup-id',
    what: 'a redriven job no longer reserves its dedup ID',
    patches: [
      {
        file: 'queue/src/commands/publish.ts',
        find: 'return findRerunWith(state, topic, id);',
        replace: 'return undefined;',
      },
    ],
  },
  {
    name: 'completed-job-not-indexed',
    what: 'a completed job is not found by its original ID or its dedup ID',
    patches: [
      {
        file: 'queue/src/lifecycle/completion.ts',
        find: "has(state, 'jobIndex')",
        replace: 'place < 0',
      },
    ],
  },
  {
    name: 'cancelled-flow-fails',
    what: 'a cancelled flow is reported as failed',
    patches: [
      {
        file: 'queue/src/state/jobs/flow-rows.ts',
        find: "? 'cancelled' : 'failed'",
        replace: "? 'failed' : 'failed'",
      },
    ],
  },
  {
    name: 'held-step-starts-early',
    what: 'a `runAnyway` step starts while an indirect dependency is unfinished',
    patches: [
      {
        file: 'queue/src/lifecycle/held-steps.ts',
        find: 'blocked.has(position)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'flow-published-twice',
    what: 'the dedup ID of a running flow expires',
    patches: [{ file: 'queue/src/commands/flows.ts', find: 'row.open === 0 && ', replace: '' }],
  },
  {
    name: 'redrive-forgets-steps',
    what: 'a redriven job starts from its first step',
    patches: [
      {
        file: 'queue/src/lifecycle/reruns.ts',
        find: 'if (ownFlow === undefined) return;',
        replace: 'return;',
      },
    ],
  },
  {
    name: 'recorded-step-overwritten',
    what: 'a second execution replaces the result of a step',
    patches: [
      {
        file: 'queue/src/commands/record-steps.ts',
        find: 'const id = known?.id ?? addStep(state, owner, update);',
        replace:
          'const id = known?.id ?? addStep(state, owner, update);\nif (known && update.result) state.flows.addResult(id, update.result);',
      },
    ],
  },
  {
    name: 'completed-child-wakes-no-parent',
    what: 'a job stays suspended after its child has completed',
    patches: [
      {
        file: 'queue/src/lifecycle/durable-jobs.ts',
        find: 'if (!isSuspended ||',
        replace: 'if (!isSuspended || mayWait ||',
      },
    ],
  },
  {
    name: 'second-signal-accepted',
    what: 'a signal is accepted although the job already has one of that name',
    patches: [
      { file: 'queue/src/commands/signal.ts', find: 'step?.hasResult === true', replace: 'false' },
    ],
  },
  {
    name: 'late-signal-accepted',
    what: 'a signal is accepted after its wait has timed out',
    patches: [
      {
        file: 'queue/src/commands/signal.ts',
        find: '(step.durable?.until ?? Infinity) <= state.at',
        replace: 'false',
      },
    ],
  },
  {
    name: 'cancel-spares-children',
    what: 'the children of a cancelled job keep running',
    patches: [
      {
        file: 'queue/src/lifecycle/durable-tasks.ts',
        find: 'if (topic !== undefined) cancelMessage(state, topic, step.sequence);',
        replace: '',
      },
    ],
  },
  {
    name: 'child-does-not-redrive-parent',
    what: 'a parent stays dead after its redriven child has completed',
    patches: [
      {
        file: 'queue/src/lifecycle/durable-tasks.ts',
        find: "own.status === 'skipped'",
        replace: 'false',
      },
    ],
  },
  {
    name: 'step-keeps-failure-count',
    what: 'recording a new step does not reset the failure count',
    patches: [
      {
        file: 'queue/src/commands/record-steps.ts',
        find: 'planned.some(isProgress)',
        replace: 'false',
      },
    ],
  },
];

/** Bugs in durable steps, and in the identities and outcomes of jobs and flows. */
export const DURABLE_MUTANTS = BUGS.map((bug): Mutant => ({
  ...bug,
  needsWorkflows: true,
  needsDurableJobs: true,
}));
