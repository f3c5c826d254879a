import type { Mutant } from './mutant.ts';

const RAISER = 'queue/src/leader/version-raiser.ts';

/** Bugs in the cluster version and in the rules that depend on it. */
export const VERSION_MUTANTS: readonly Mutant[] = [
  {
    name: 'limit-changed-without-version',
    what: 'the limit on copies is lowered in the machine and the model, without a new cluster version (decision 0030)',
    needsRecordedLogs: true,
    patches: [
      {
        file: 'queue/src/limits.ts',
        find: 'const COPIES_MAX = 10_000;',
        replace: 'const COPIES_MAX = 9000;',
      },
    ],
  },
  {
    name: 'rule-changed-without-version',
    what: 'the retry backoff is changed in the machine and the model, without a new cluster version (decision 0030)',
    needsRecordedLogs: true,
    patches: [
      {
        file: 'queue/src/lifecycle/retry.ts',
        find: 'Math.min(history.failures - 1, DOUBLINGS_MAX)',
        replace: 'Math.min(history.failures, DOUBLINGS_MAX)',
      },
      {
        file: 'queue/test/model/settling.ts',
        find: '2 ** held.failures',
        replace: '2 ** (held.failures + 1)',
      },
    ],
  },
  {
    name: 'version-raised-despite-hold',
    what: 'the leader raises the cluster version although a member holds it (decision 0030)',
    patches: [
      {
        file: RAISER,
        find: 'offers.map(acceptedVersion)',
        replace: 'offers.map(({ supported }) => supported)',
      },
    ],
  },
  {
    name: 'version-raised-without-silent-member',
    what: 'the leader raises the cluster version without hearing from every member (decision 0030)',
    families: ['upgrades', 'processes', 'partitions'],
    patches: [{ file: RAISER, find: 'queue.topicsCreated > 0 && ', replace: 'false && ' }],
  },
  {
    name: 'version-lost-in-restart',
    what: 'the store does not record the cluster version, so a restarted node follows older rules (decision 0030)',
    needsWorkflows: true,
    patches: [
      {
        file: 'queue/src/state/persistence/flush.ts',
        find: 'version: state.version,',
        replace: 'version: Math.min(state.version, 5),',
      },
    ],
  },
  {
    name: 'prefetch-expiry-is-a-failure',
    what: 'an expired lease on a prefetched message counts as a failure (decision 0024)',
    needsWorkflows: true,
    patches: [
      {
        file: 'queue/src/lifecycle/lease.ts',
        find: 'if (lease.prefetched)',
        replace: 'if (lease.prefetched && lease.slot < 0)',
      },
    ],
  },
  {
    name: 'prefetch-flag-not-stored',
    what: 'a lease loses its prefetch flag in a restart or a snapshot (decision 0024)',
    needsWorkflows: true,
    patches: [
      { file: 'queue/src/state/leases/leases.ts', find: 'if (prefetched) to.u8(1);', replace: '' },
    ],
  },
];
