import type { ConflictGroup } from '../calls/conflicts.ts';
import { CONFLICT_GROUPS_MAX } from '../schemas/limits.ts';

/** The fields that only a dry run of `accept` returns. */
export interface ConflictPreview {
  /** The jobs that would change and those that cannot be accepted, grouped by their difference. */
  readonly conflicts?: ConflictGroup[];
  /** Number of the jobs to change that are dead, and would be redriven. */
  readonly wouldRedrive?: number;
}

/** Adds up previews. Groups that cannot be accepted are few, so they are always kept. */
export function sumConflicts(previews: readonly ConflictPreview[]): ConflictPreview {
  const groups = new Map<string, ConflictGroup>();
  let wouldRedrive = 0;
  for (const preview of previews) {
    wouldRedrive += preview.wouldRedrive ?? 0;
    for (const group of preview.conflicts ?? []) {
      const known = groups.get(group.id);
      if (known || !group.calls || groups.size < CONFLICT_GROUPS_MAX)
        groups.set(group.id, { ...group, ...known, jobs: group.jobs + (known?.jobs ?? 0) });
    }
  }
  return groups.size === 0 ? {} : { conflicts: [...groups.values()], wouldRedrive };
}
