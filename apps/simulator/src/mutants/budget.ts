import type { Mutant } from './mutant.ts';

const EVICTION = 'queue/src/lifecycle/eviction.ts';
const LOADING = 'queue/src/state/persistence/loading.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'evictions-ignore-budget',
    what: 'a publish performs all its evictions in one entry (decision 0034)',
    patches: [{ file: EVICTION, find: 'if (!hasBudget(budget)) return false;', replace: '' }],
  },
  {
    name: 'copies-are-free',
    what: "fan-out copies do not count toward the entry's budget (decision 0034)",
    patches: [
      {
        file: 'queue/src/lifecycle/fan-out.ts',
        find: 'state.budget.left -= copyStepsOf(routes);\n    refusal =',
        replace: 'refusal =',
      },
    ],
  },
  {
    name: 'deferred-evictions-forgotten',
    what: 'evictions that exceed the budget never happen (decision 0034)',
    patches: [{ file: EVICTION, find: 'topic.evictingSince ??= state.at;', replace: '' }],
  },
  {
    name: 'attributes-are-free',
    what: 'the attributes of stored messages do not count toward byte limits (decision 0034)',
    patches: [{ file: 'queue/src/lifecycle/budget.ts', find: 'run.attributeCost', replace: '0' }],
  },
  {
    name: 'budget-lost-in-restart',
    what: 'a restarted node uses the initial budget instead of the replicated one (decision 0034)',
    patches: [{ file: LOADING, find: 'meta.budgetLimits', replace: 'state.budgetLimits' }],
  },
  {
    name: 'stored-results-never-dropped',
    what: 'the results of idempotent receives are kept regardless of their size (decision 0034)',
    patches: [
      {
        file: 'queue/src/commands/once.ts',
        find: 'if (size !== undefined) pool',
        replace: 'if (false) pool',
      },
    ],
  },
  {
    name: 'traffic-shares-pool',
    what: "receives and other calls push out each other's stored results (decision 0054)",
    patches: [
      {
        file: 'queue/src/commands/once.ts',
        find: 'requests.traffic : requests.main',
        replace: 'requests.main : requests.main',
      },
    ],
  },
  {
    name: 'result-sizes-lost-in-restart',
    what: 'a restarted node does not count the results that it has already stored (decision 0034)',
    patches: [{ file: LOADING, find: 'await loadResultSizes(state, source);', replace: '' }],
  },
  {
    name: 'request-hash-ignored',
    what: 'a repeated request is rejected if the leader built another command from it (decision 0034)',
    patches: [
      {
        file: 'queue/src/state/dedup/requests.ts',
        find: 'request?.copy(fingerprint, REQUEST_HASH_BYTES);',
        replace: '',
      },
    ],
  },
  {
    name: 'old-tokens-stay-valid',
    what: 'renewing the secret keeps the old secret, so earlier lease tokens still settle messages',
    patches: [
      {
        file: 'queue/src/commands/renew-secret.ts',
        find: 'state.secret =',
        replace: 'state.secret ??=',
      },
    ],
  },
];

/** Bugs in the budget of an entry and in the renewal of the secret for lease tokens. */
export const BUDGET_MUTANTS: readonly Mutant[] = BUGS.map((bug) => ({
  ...bug,
  needsWorkflows: true,
}));
