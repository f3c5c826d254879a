// Leader heartbeats. They prevent elections, confirm leadership, and carry the commit index and log time.
import { cancelCommitNotice } from './commit.ts';
import { heartbeatTo } from './leader-time.ts';
import { logIndex } from './numbers.ts';
import { quorumValue } from './quorum.ts';
import { confirmReads } from './reads.ts';
import { resendProbe, maybeSendAppend } from './replication.ts';
import type { Leader } from './role.ts';
import type { HeartbeatReply } from './rpc.ts';
import type { CoreState } from './state.ts';

/** Sends a round of heartbeats. When a quorum replies, the reads that were waiting for this round are confirmed. */
export function beginRound(core: CoreState, leader: Leader): void {
  const round = leader.rounds.begin(core.now.monotonicMs);
  leader.reads.assignRound(round);
  cancelCommitNotice(leader);
  for (const [to, progress] of leader.progress) {
    // Cap the commit index at the peer's match index. Beyond the match index, the peer's log may differ from the
    // leader's log (§5.3).
    const commit = logIndex(Math.min(progress.match, core.committed));
    progress.sentCommit = commit;
    progress.roundCommit = core.committed;
    core.outbox.send(heartbeatTo(core, to, { commit, round }));
  }
  confirmRounds(core, leader);
}

export function onHeartbeatReply(core: CoreState, leader: Leader, rpc: HeartbeatReply): void {
  const progress = leader.progress.get(rpc.from);
  if (progress === undefined) return;
  progress.ackedRound = Math.max(progress.ackedRound, rpc.round);
  progress.heardAtMs = core.receivedAtMs;
  progress.hasDiskSpace = rpc.room;
  progress.reached = rpc.state;
  confirmRounds(core, leader);
  // If the last append was sent after this heartbeat, the append may still be in flight.
  if (progress.match >= core.log.last || rpc.round <= progress.sentInRound) return;
  // The peer is alive but is missing entries. If appends are in flight, send an empty append after them. If the earlier
  // appends were lost, the peer rejects the empty append with a hint about where to resume.
  if (progress.probing) {
    resendProbe(core, progress);
    return;
  }
  const mustProbe = progress.state === 'probe' || progress.inflights.count > 0;
  // Entries that wait for room in the window would miss a slow peer's next write, and take a whole write longer.
  const waitedMs = core.now.monotonicMs - progress.waitingSinceMs;
  const isSlowPeer = progress.inflights.full && waitedMs >= core.settings.electionTimeoutMaxMs;
  maybeSendAppend(core, rpc.from, { evenEmpty: mustProbe, isSlowPeer });
}

/** Confirms the latest heartbeat round that a quorum has acknowledged, and completes the reads waiting for that round. */
export function confirmRounds(core: CoreState, leader: Leader): void {
  const { rounds } = leader;
  const round = quorumValue(core.configuration, (id) =>
    id === core.id ? rounds.newest : (leader.progress.get(id)?.ackedRound ?? 0),
  );
  if (round > rounds.confirmed) rounds.confirm(round);
  confirmReads(core, leader);
}

/** Starts one heartbeat round for all waiting reads, unless a round for earlier reads is still in flight. */
export function maybeBeginReadRound(core: CoreState): void {
  const { role } = core;
  if (role.kind === 'leader' && role.reads.wantsRound) beginRound(core, role);
}
