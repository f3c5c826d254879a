// Snapshots (§7, figure 13), the leader's side and then the follower's. The driver reads and stores the chunks.
import { follow } from './following.ts';
import { type LogIndex, NOBODY, type NodeId } from './numbers.ts';
import { isLive } from './peer-status.ts';
import type { SnapshotMark } from './ready.ts';
import { firstToAsk, onMatched } from './replication.ts';
import type { Leader } from './role.ts';
import type { Chunk, InstallReply, InstallSnapshot } from './rpc.ts';
import type { CoreState } from './state.ts';

/** How the transfer of a snapshot ended. `installed`: durable at the peer, in the place of its old state. */
export type SnapshotOutcome =
  | { readonly kind: 'installed'; readonly index: LogIndex }
  | { readonly kind: 'failed' };

/** Queues a chunk; false when the peer needs no snapshot any more, or this node does not lead. */
export function sendChunk(core: CoreState, peer: NodeId, chunk: Chunk): boolean {
  if (core.progressOf(peer)?.state !== 'snapshot') return false;
  const rpc: InstallSnapshot = { ...core.envelope(peer), kind: 'install-snapshot', ...chunk };
  core.outbox.send(rpc);
  return true;
}

/** A peer that failed to take a snapshot gets the next one a little later, if it still lacks entries then. */
export function snapshotEnded(core: CoreState, peer: NodeId, outcome: SnapshotOutcome): void {
  const { role } = core;
  const progress = core.progressOf(peer);
  if (role.kind !== 'leader' || progress?.state !== 'snapshot') return;
  progress.becomeProbe(firstToAsk(core, progress));
  if (outcome.kind === 'failed') {
    progress.snapshotAfterMs = core.now.monotonicMs + core.settings.electionTimeoutMaxMs;
    return;
  }
  // It holds what was committed at that index: the logs agree there, as after an append that fitted.
  onMatched(core, role, progress, outcome.index);
}

/** An answer to a chunk, for the driver, as long as a snapshot is what the peer needs. */
export function onInstallReply(core: CoreState, leader: Leader, rpc: InstallReply): void {
  const progress = leader.progress.get(rpc.from);
  if (progress === undefined) return;
  progress.heardAtMs = core.receivedAtMs;
  if (progress.state === 'snapshot') core.outbox.snapshotRpcs.push(rpc);
}

/** The entries after this one are worth keeping: a peer that lives gets them before it would get a snapshot. */
export function neededAfter(core: CoreState): LogIndex | undefined {
  const { role } = core;
  if (role.kind !== 'leader') return undefined;
  let oldest: LogIndex | undefined;
  for (const progress of role.progress.values()) {
    if (progress.state === 'snapshot' || !isLive(core, progress)) continue;
    if (oldest === undefined || progress.match < oldest) oldest = progress.match;
  }
  return oldest;
}

/**
 * The follower's side of snapshots (§7, figure 13). Storing the chunks is the driver's. Writes are durable in their order,
 * and what a node says while it installs one waits, as always, for the last write that it rests on:
 *
 * - `installed`: the record of the snapshot; when it brings nothing, the entries that are committed here in its place.
 * - an append of what the snapshot covers: its record, since only the snapshot holds what is committed here.
 * - an append of entries behind it: these entries, which are written after the record.
 */

export function onInstallSnapshot(core: CoreState, rpc: InstallSnapshot): void {
  follow(core, rpc);
  core.outbox.snapshotRpcs.push(rpc);
}

/**
 * Answers a chunk with our term, also one of a leader of an older term, which then steps down. `installed` leaves only
 * when all that was written by now is durable, the snapshot's own record included.
 */
export function answerChunk(
  core: CoreState,
  rpc: InstallSnapshot,
  answer: Pick<InstallReply, 'status' | 'next'>,
): void {
  const reply: InstallReply = {
    ...core.envelope(rpc.from),
    kind: 'install-reply',
    incarnation: rpc.incarnation,
    snapshotId: rpc.snapshot.id,
    ...answer,
  };
  if (answer.status === 'installed') core.outbox.sendWhenDurable(reply);
  else core.outbox.sendWhenTermDurable(reply);
}

/**
 * A snapshot is complete in the state machine's store: puts it in the place of the log's beginning. False: it brings
 * nothing, since what it covers is committed here; or this node leads by now, and so has all that it covers in its log.
 */
export function restore(core: CoreState, mark: SnapshotMark): boolean {
  if (mark.index <= core.committed || core.role.kind === 'leader') return false;
  // A candidate asked for votes on the strength of a log that is replaced now.
  if (core.role.kind !== 'follower') core.becomeFollower(core.term, NOBODY);
  core.install(mark);
  return true;
}
