// Selects and describes the jobs whose changed steps the action `accept` lets continue.
import { hash } from 'node:crypto';
import { type BulkBody, type ConflictGroup, sumConflicts } from '@rrmq/contract/internal';
import type { QueueView, TopicView } from '@rrmq/queue';
import type { AcceptedJob, PeekedMessage } from '@rrmq/queue/internal';
import { getJobId } from '../../json/job-ids.ts';
import { type Conflict, findConflict } from '../../selecting/conflicts.ts';
import { filterTime } from '../../selecting/filters.ts';

type Selection = Pick<BulkBody, 'ids' | 'differences' | 'matchByPosition'>;

/** Leaves out the position and the digests, so that the differences that look the same to an operator are one group. */
function toGroupId({ kind, difference }: Conflict): string {
  if (difference === undefined) return kind;
  const missing = difference.kind === 'missing-calls' ? difference : undefined;
  const { total = kind, added = [] } = missing ?? {};
  const names = [difference.calls, added].map((calls) =>
    calls.map((call) => [call.name, call.kind]),
  );
  return hash('sha256', JSON.stringify([total, names])).slice(0, 16);
}

/** Returns the conflict of a job, unless the operation leaves the job out. */
export function selectConflict(
  queue: QueueView,
  { ids, differences, matchByPosition, startedAt }: Selection & { startedAt: number },
  peeked: PeekedMessage,
  { source, holder }: { readonly source: TopicView; readonly holder: TopicView },
): Conflict | undefined {
  const found = findConflict(queue, peeked, source, holder.number);
  const lacksOption = found?.kind === 'other-bodies' && matchByPosition !== true;
  const conflict = lacksOption ? { ...found, difference: undefined } : found;
  // The preview has shown neither a later conflict nor the redrive of a job that has died since.
  if (conflict === undefined || Math.max(conflict.since, filterTime(peeked)) > startedAt)
    return undefined;
  if (conflict.kind === 'other-failure' && ids === undefined) return undefined;
  return differences?.includes(toGroupId(conflict)) === false ? undefined : conflict;
}

/** Collects the jobs of one command, and the groups that its dry run lists. */
export class Acceptances {
  readonly jobs: AcceptedJob[] = [];
  readonly #source: TopicView;
  readonly #holder: TopicView;
  readonly #groups: ConflictGroup[] = [];
  #redriven = 0;

  /** `holder` is the topic that holds the jobs of `source` now. */
  constructor(source: TopicView, holder: TopicView) {
    this.#source = source;
    this.#holder = holder;
  }

  /** `isRefused` says that the topic has no room to redrive the job, which the command checks again. */
  add({ message }: PeekedMessage, conflict: Conflict, isRefused = false): void {
    const { step, kind, difference, isDead } = conflict;
    if (difference !== undefined) {
      const result = Buffer.from(JSON.stringify({ accepted: difference }));
      this.jobs.push({ sequence: message.sequence, step, result, ...(isDead && { isDead }) });
      if (isRefused) return;
      if (isDead) this.#redriven += 1;
    }
    this.#groups.push({
      id: toGroupId(conflict),
      kind,
      jobs: 1,
      topic: this.#source.name,
      messageId: getJobId(this.#holder.number, message),
      ...(difference?.kind === 'missing-calls' && {
        total: difference.total,
        ...(difference.added && { added: difference.added }),
      }),
      ...(difference && { calls: difference.calls }),
    });
  }

  describe(): ReturnType<typeof sumConflicts> {
    return sumConflicts([{ conflicts: this.#groups, wouldRedrive: this.#redriven }]);
  }
}
