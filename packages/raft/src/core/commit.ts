// Commitment (§5.3, §5.4.2): when a leader counts an entry as committed, and how its followers learn of it.
import { heartbeatTo } from './leader-time.ts';
import { logIndex } from './numbers.ts';
import { quorumValue } from './quorum.ts';
import { confirmReads } from './reads.ts';
import type { Leader } from './role.ts';
import type { CoreState } from './state.ts';
import { maybeOrderCampaign } from './transfer.ts';

/**
 * Commits what a quorum holds. Only an entry of the current term is committed by counting; those before it are
 * committed with it (§5.4.2, figure 8).
 */
export function maybeCommit(core: CoreState, leader: Leader): void {
  const reached = quorumValue(core.configuration, (id) =>
    id === core.id ? core.outbox.durable : (leader.progress.get(id)?.match ?? 0),
  );
  const index = logIndex(reached);
  if (index <= core.committed || core.log.termAt(index) !== core.term) return;
  core.commitThrough(index);
  settlePending(core, leader);
  scheduleCommitNotice(core, leader);
  confirmReads(core, leader);
}

/** More of the leader's own log is durable. Only durable entries count towards a commit. */
export function onOwnEntriesDurable(core: CoreState): void {
  const { role } = core;
  if (role.kind !== 'leader') return;
  maybeCommit(core, role);
  settlePending(core, role);
  maybeOrderCampaign(core, role);
}

function settlePending(core: CoreState, leader: Leader): void {
  leader.pending.settledThrough(logIndex(Math.min(core.committed, core.outbox.durable)));
}

/**
 * Schedules telling followers the commit index. The next append carries it anyway, and an rpc of its own wakes both
 * sides once more: so the notice waits a little, and is dropped when entries follow.
 */
export function scheduleCommitNotice(core: CoreState, leader: Leader): void {
  const { commitNoticeMs } = core.settings;
  // Replies arrive between ticks: take the later of the two times.
  const nowMs = Math.max(core.now.monotonicMs, core.receivedAtMs);
  if (commitNoticeMs === 0) sendCommitNotices(core, leader);
  else if (leader.progress.size > 0) leader.noticeAtMs ??= nowMs + commitNoticeMs;
}

/**
 * Outgoing appends or heartbeats carry the commit index. A peer that gets none triggers a new notice by its next reply.
 */
export function cancelCommitNotice(leader: Leader): void {
  leader.noticeAtMs = undefined;
}

export function tickCommitNotice(core: CoreState, leader: Leader): void {
  if (leader.noticeAtMs === undefined || core.now.monotonicMs < leader.noticeAtMs) return;
  leader.noticeAtMs = undefined;
  sendCommitNotices(core, leader);
}

function sendCommitNotices(core: CoreState, leader: Leader): void {
  for (const [to, progress] of leader.progress) {
    // The reply to an append in flight schedules another notice.
    if (progress.state !== 'replicate' || progress.inflights.count > 0) continue;
    const commit = logIndex(Math.min(progress.match, core.committed));
    if (commit <= progress.sentCommit) continue;
    progress.sentCommit = commit;
    core.outbox.send(heartbeatTo(core, to, { commit, round: leader.rounds.newest }));
  }
}
