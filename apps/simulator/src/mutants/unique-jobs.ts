import type { Mutant } from './mutant.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'running-job-absorbs',
    what: 'a request that arrives during a run is dropped, although the ID is only taken until the start',
    patches: [
      {
        file: 'queue/src/lifecycle/unique-jobs.ts',
        find: 'if (isRunning || holder.job?.step !== undefined) return false;',
        replace: 'if (isRunning) return message.job?.onDuplicate === undefined;',
      },
    ],
  },
  {
    name: 'failed-job-absorbs',
    what: 'a job that awaits a retry counts as not started',
    patches: [
      {
        file: 'queue/src/lifecycle/unique-jobs.ts',
        find: '!hasFailed(historyOf(topic, meta)) &&',
        replace: '',
      },
    ],
  },
  {
    name: 'finished-rule-ends-at-start',
    what: 'a running job frees an ID that is taken until the job has finished',
    patches: [
      {
        file: 'queue/src/lifecycle/unique-jobs.ts',
        find: 'if (!needsUnstarted(holder, message)) return true;',
        replace: '',
      },
    ],
  },
  {
    name: 'replacement-dropped',
    what: 'a replacement is confirmed, but the job keeps its old body',
    patches: [
      {
        file: 'queue/src/lifecycle/duplicates.ts',
        find: 'if (message !== undefined) replaceJob(state, topic, meta, message);',
        replace: '',
      },
    ],
  },
  {
    name: 'first-body-of-batch-wins',
    what: 'a replacement has no effect on an earlier message of its batch',
    patches: [
      {
        file: 'queue/src/lifecycle/duplicates.ts',
        find: 'if (replaces) added[index] =',
        replace: 'if (false) added[index] =',
      },
    ],
  },
  {
    name: 'late-ack-of-revoked-prefetch',
    what: 'a late ack completes a job whose prefetch a duplicate has taken back',
    patches: [
      {
        file: 'queue/src/lifecycle/late-settlement.ts',
        find: 'if (delivery <= (attempt?.revokedThrough ?? 0)) return undefined;',
        replace: '',
      },
    ],
  },
  {
    name: 'crash-counts-as-failure',
    what: 'a crash uses up an attempt, although `maxCrashes` is set',
    patches: [
      {
        file: 'queue/src/lifecycle/retry.ts',
        within: 'retryCrashed',
        find: 'withEvent(lease.history, event, 0)',
        replace: 'withEvent(lease.history, event, 1)',
      },
    ],
  },
  {
    name: 'one-crash-too-many',
    what: 'a job survives the crash that reaches `maxCrashes`',
    patches: [
      {
        file: 'queue/src/lifecycle/retry.ts',
        find: 'crashes >= maxCrashes',
        replace: 'crashes > maxCrashes',
      },
    ],
  },
  {
    name: 'backoff-never-doubles',
    what: 'a backoff that starts above the cap of its topic stays constant',
    patches: [
      {
        file: 'queue/src/lifecycle/retry.ts',
        find: 'liftsCap ? DELAY_MS_MAX :',
        replace: 'false ? DELAY_MS_MAX :',
      },
    ],
  },
  {
    name: 'dead-letter-not-timed',
    what: 'a new dead letter does not set the timer of `deadRetention`',
    patches: [
      {
        file: 'queue/src/lifecycle/dead-letter.ts',
        find: 'sequence: letter.sequence });\n    state.deadTimers.update(topic);',
        replace: 'sequence: letter.sequence });',
      },
    ],
  },
  {
    name: 'removed-dead-letter-not-counted',
    what: 'a dead letter that `deadRetention` removes is missing from the statistics',
    patches: [
      {
        file: 'queue/src/lifecycle/dead-retention.ts',
        find: "addTally(topic, 'deadRemoved');",
        replace: '',
      },
    ],
  },
  {
    name: 'rejected-job-not-copied',
    what: '`copyDeadTo` skips the jobs that were rejected',
    patches: [
      {
        file: 'queue/src/lifecycle/dead-copies.ts',
        find: 'if (copyDeadTo === undefined ||',
        replace: "if (copyDeadTo === undefined || death === 'rejected' ||",
      },
    ],
  },
  {
    name: 'leased-change-ignores-priority',
    what: 'a change under a lease keeps the old priority',
    patches: [
      {
        file: 'queue/src/commands/change-leased.ts',
        find: 'command.priority ?? before.priority',
        replace: 'before.priority',
      },
    ],
  },
];

/** Bugs in unique jobs, crash limits, changes under a lease, and the options for dead letters. */
export const UNIQUE_MUTANTS = BUGS.map((bug): Mutant => ({
  ...bug,
  needsWorkflows: true,
  needsUniqueJobs: true,
}));
