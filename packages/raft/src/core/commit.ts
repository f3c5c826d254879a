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
  noticeCommit(core, leader);
  confirmReads(core, leader);
}

/** The local log is durable through `durable`: the leader counts itself (and only now). */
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
 * What is committed followers learn from the next append. A message for that alone wakes each of them once more, and their
 * answers the leader: it waits a little, and is not sent when entries follow.
 */

/** There may be peers that hold what is committed and do not know that it is. */
export function noticeCommit(core: CoreState, leader: Leader): void {
  const { commitNoticeMs } = core.settings;
  // Answers come between ticks: the time is that of the later one.
  const nowMs = Math.max(core.now.monotonicMs, core.receivedAtMs);
  if (commitNoticeMs === 0) tellCommit(core, leader);
  else if (leader.progress.size > 0) leader.noticeAtMs ??= nowMs + commitNoticeMs;
}

/** Appends or heartbeats are about to leave, and tell it. Whoever gets none sets the alarm again when he answers. */
export function forgetNotice(leader: Leader): void {
  leader.noticeAtMs = undefined;
}

export function tickNotice(core: CoreState, leader: Leader): void {
  if (leader.noticeAtMs === undefined || core.now.monotonicMs < leader.noticeAtMs) return;
  leader.noticeAtMs = undefined;
  tellCommit(core, leader);
}

function tellCommit(core: CoreState, leader: Leader): void {
  for (const [to, progress] of leader.progress) {
    // The reply to an append in flight schedules another notice.
    if (progress.state !== 'replicate' || progress.inflights.count > 0) continue;
    const commit = logIndex(Math.min(progress.match, core.committed));
    if (commit <= progress.toldCommit) continue;
    progress.toldCommit = commit;
    core.outbox.send(heartbeatTo(core, to, { commit, round: leader.rounds.newest }));
  }
}
