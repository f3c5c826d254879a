// Commitment (§5.3, §5.4.2): how a leader advances its commit index and announces it to followers.
import { heartbeatTo } from './leader-time.ts';
import { logIndex } from './numbers.ts';
import type { Progress } from './progress.ts';
import { quorumValue } from './quorum.ts';
import { confirmReads } from './reads.ts';
import type { Leader } from './role.ts';
import { NOTICES_AFTER_READ_MS } from './settings.ts';
import type { CoreState } from './state.ts';
import { maybeSendTimeoutNow } from './transfer.ts';

/**
 * Advances the commit index to the highest entry stored on a quorum. Only entries of the current term are committed by
 * counting replicas. Earlier entries are committed indirectly (§5.4.2, figure 8).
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

/** Handles a completed write to the local log. The leader counts toward a quorum only for entries that are durable. */
export function onOwnEntriesDurable(core: CoreState): void {
  const { role } = core;
  if (role.kind !== 'leader') return;
  maybeCommit(core, role);
  settlePending(core, role);
  maybeSendTimeoutNow(core, role);
}

function settlePending(core: CoreState, leader: Leader): void {
  leader.pending.settledThrough(logIndex(Math.min(core.committed, core.outbox.durable)));
}

/**
 * Schedules a commit notice, which is a heartbeat that carries the new commit index. The notice is delayed briefly. If
 * an append goes out in the meantime, the notice is canceled, because the append carries the commit index too.
 */
export function scheduleCommitNotice(core: CoreState, leader: Leader): void {
  const { commitNoticeMs } = core.settings;
  // Replies arrive between ticks, so the last tick may be older than the current reply.
  const nowMs = Math.max(core.now.monotonicMs, core.receivedAtMs);
  if (commitNoticeMs === 0) return sendCommitNotices(core, leader);
  for (const progress of leader.progress.values())
    if (wantsNotices(core, progress)) leader.noticeAtMs ??= nowMs + commitNoticeMs;
}

/** Checks whether a peer must learn the commit index before the next append or heartbeat. See `Settings.applyDelayMs`. */
function wantsNotices({ settings, now }: CoreState, progress: Progress): boolean {
  const { applyDelayMs = 0 } = settings;
  const { readAtMs, sentCommit, roundCommit, match } = progress;
  if (applyDelayMs === 0 || now.monotonicMs - readAtMs < NOTICES_AFTER_READ_MS) return true;
  // The last heartbeat could not announce the entries that the peer had not yet acknowledged.
  return sentCommit < Math.min(roundCommit, match);
}

/**
 * Cancels the commit notice, because outgoing appends or heartbeats already carry the commit index. If a peer receives
 * neither, the leader schedules a new notice when that peer next replies.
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
    // Skip peers with an append in flight. Another notice is scheduled when those peers reply.
    if (progress.state !== 'replicate' || progress.inflights.count > 0) continue;
    const commit = logIndex(Math.min(progress.match, core.committed));
    if (commit <= progress.sentCommit || !wantsNotices(core, progress)) continue;
    progress.sentCommit = commit;
    core.outbox.send(heartbeatTo(core, to, { commit, round: leader.rounds.newest }));
  }
}
