/** Counts the notices of a generated workload by the rules in `docs/internals/problems.md`. */
import type { ReplaceableNode } from '@rrmq/test-support/replaceable-node';
import type { ClusterProblem } from '../../../src/client.ts';

const QUIET_MS = 30 * 60_000;

const COUNTED_KINDS = new Set(['jobs-failing', 'jobs-dying', 'workers-crashing', 'key-blocked']);

/** The topic of the outage that keeps returning at the end of each run. */
export const RELAPSING = 'relapsing';

interface Notice {
  readonly reminder?: boolean;
  readonly problems: readonly (ClusterProblem & { readonly endedAt?: string })[];
}

/** Returns what is wrong with the notices of a run in which every problem has ended. */
export function auditNotices(leaders: ReplaceableNode['notices']): string[] {
  const wrong: string[] = [];
  const relapses: string[] = [];
  for (const notices of leaders) {
    const open = new Map<string, ClusterProblem>();
    for (const { atMs, body } of notices) {
      const { reminder, problems } = body as Notice;
      for (const problem of problems) {
        const { id, kind, severity, topic, endedAt } = problem;
        const known = open.get(id);
        if (endedAt !== undefined) {
          if (COUNTED_KINDS.has(kind) && atMs - Date.parse(endedAt) < QUIET_MS)
            wrong.push(`${kind} was resolved too early`);
          if (topic === RELAPSING) relapses.push(`${kind} ends`);
          open.delete(id);
          continue;
        }
        const isEscalation = known?.severity === 'warning' && severity === 'critical';
        const isRepeat = [...open.values()].some(
          (each) => each.kind === kind && each.topic === topic && each.name === problem.name,
        );
        if (isRepeat && !isEscalation && !reminder) wrong.push(`${kind} was announced twice`);
        if (topic === RELAPSING && known === undefined) relapses.push(`${kind} starts`);
        open.set(id, problem);
      }
    }
    if (notices === leaders.at(-1))
      for (const { kind } of open.values()) wrong.push(`${kind} was never resolved`);
  }
  const seen = relapses.toSorted().join(', ');
  if (seen !== 'jobs-dying ends, jobs-dying starts, jobs-failing ends, jobs-failing starts')
    wrong.push(`The notices of one relapsing outage were: ${seen}`);
  return wrong;
}
