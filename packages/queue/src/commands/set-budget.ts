import type { BudgetLimits } from '../limits.ts';
import { BUDGET_LIMITS } from '../state/persistence/meta-record.ts';
import { defineCommand } from './definition.ts';

/** Changes the budget of all later entries. The limits are in the log, so tuning them needs no new cluster version. */
export interface SetBudget {
  readonly kind: 'set-budget';
  readonly limits: BudgetLimits;
}

export const SET_BUDGET = defineCommand<SetBudget>({
  kind: 'set-budget',
  number: 31,
  feature: () => 'entryBudget',
  effect: 'shrinks',
  fields: { limits: BUDGET_LIMITS },
  apply(state, { limits }) {
    state.budgetLimits = limits;
    for (const limit of [limits.steps, limits.bytes, limits.resultBytes]) state.hash.add(limit);
    return { ok: true, kind: 'changed', created: false };
  },
});
