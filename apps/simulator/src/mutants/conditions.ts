import type { Mutant } from './mutant.ts';

const RECORDS = 'queue/src/snapshot/restore-records.ts';

/** Bugs in conditional changes and paused restores. No simulated client restores a backup, but the recorded logs do. */
export const CONDITION_MUTANTS: readonly Mutant[] = [
  {
    name: 'schedule-condition-ignored',
    what: 'a schedule is changed although it has another ETag',
    needsWorkflows: true,
    patches: [
      {
        file: 'queue/src/commands/schedules.ts',
        find: 'expected.etag === schedules.etagOf(name)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'subscription-condition-ignored',
    what: 'a subscription is changed although it has another ETag',
    needsWorkflows: true,
    patches: [
      {
        file: 'queue/src/commands/subscribe.ts',
        find: 'expected.etag === (known && subscriptionEtag(known))',
        replace: 'true',
      },
    ],
  },
  {
    name: 'etag-of-replaced-schedule-kept',
    what: 'a replaced schedule keeps its cached ETag',
    needsWorkflows: true,
    patches: [
      {
        file: 'queue/src/state/schedules.ts',
        find: 'if (newMessage !== undefined) this.#etags.delete(schedule.name);',
        replace: '',
      },
    ],
  },
  {
    name: 'paused-restore-runs-schedules',
    what: 'a paused restore does not pause the schedules',
    needsRecordedLogs: true,
    patches: [{ file: RECORDS, find: 'this.#isPaused && !schedule.paused', replace: 'false' }],
  },
  {
    name: 'resume-ends-earlier-pause',
    what: 'resuming after a paused restore also resumes the topics that were paused for another reason',
    needsRecordedLogs: true,
    patches: [
      {
        file: 'queue/src/commands/resume-restored.ts',
        find: 'topic?.paused.byRestore !== true',
        replace: 'topic?.paused.receiving !== true',
      },
    ],
  },
];
