// Linearizable reads on leaders and followers, using ReadIndex (§8, thesis §6.4). Lease-based reads are not
// implemented.
import { NO_NODE, logIndex } from './numbers.ts';
import { isConfirmed } from './peer-status.ts';
import type { Follower, Leader, ReadRequest } from './role.ts';
import type { ReadId, ReadIndex, ReadRefusal, ReadReply } from './rpc.ts';
import type { CoreState } from './state.ts';

/** Maximum number of reads waiting for a quorum. Normally a quorum replies within milliseconds, or the leader steps down. */
const READS_MAX = 100_000;

/**
 * Maximum number of outstanding ReadIndex requests from a follower. Reads that arrive in the same event loop iteration
 * share one request.
 */
const FORWARDED_MAX = 1_000;

/**
 * Starts a read. Returns `undefined` if the read was accepted. The result then appears in `Ready.reads` or
 * `Ready.readRefusals`.
 */
export function read(core: CoreState, id: ReadId, isPassive: boolean): ReadRefusal | undefined {
  const { role } = core;
  if (role.kind === 'leader') return enqueueRead(core, role, { id, isPassive });
  if (role.kind !== 'follower' || role.leader === NO_NODE) return 'not-leader';
  return forward(core, role, id);
}

function enqueueRead(
  core: CoreState,
  leader: Leader,
  request: ReadRequest,
): ReadRefusal | undefined {
  if (!isConfirmed(core, leader)) return 'unconfirmed';
  if (leader.reads.count >= READS_MAX) return 'overloaded';
  // Until its first entry is committed, a new leader's commit index may be out of date.
  const index = logIndex(Math.max(core.committed, leader.termStart));
  leader.reads.add({ ...request, index, askedAtMs: core.now.monotonicMs });
  return undefined;
}

function forward(core: CoreState, follower: Follower, id: ReadId): ReadRefusal | undefined {
  if (follower.reads.size >= FORWARDED_MAX) return 'overloaded';
  follower.reads.set(id, core.now.monotonicMs);
  const rpc: ReadIndex = { ...core.envelope(follower.leader), kind: 'read-index', read: id };
  core.outbox.sendWhenTermDurable(rpc);
  return undefined;
}

/**
 * Rejects reads that have been waiting longer than an election timeout. This can happen even while the leader is in
 * contact with a quorum, for example if stalled disks keep the leader from committing its first entry.
 */
export function tickReads(core: CoreState, leader: Leader): void {
  const before = core.now.monotonicMs - core.settings.electionTimeoutMaxMs;
  for (const each of leader.reads.expire(before)) core.completeRead(each, 'unconfirmed');
}

/** Rejects forwarded reads that get no reply within an election timeout, since the request or reply may have been lost. */
export function tickForwarded(core: CoreState, follower: Follower): void {
  const before = core.now.monotonicMs - core.settings.electionTimeoutMaxMs;
  for (const [id, askedAtMs] of follower.reads) {
    if (askedAtMs > before) return;
    follower.reads.delete(id);
    core.completeRead({ id }, 'unconfirmed');
  }
}

/** Handles a follower's ReadIndex request in the same way as a local read on the leader. */
export function onReadIndex(core: CoreState, rpc: ReadIndex): void {
  const { role } = core;
  const progress = core.progressOf(rpc.from);
  if (progress !== undefined) progress.readAtMs = core.receivedAtMs;
  const request = { id: rpc.read, origin: rpc };
  const leads = role.kind === 'leader' && rpc.term === core.term;
  const refusal = leads ? enqueueRead(core, role, request) : 'not-leader';
  if (refusal !== undefined) core.completeRead(request, refusal);
}

/** Completes a forwarded read. The reply is ignored if the read has expired or the node's role or term has changed. */
export function onReadReply(core: CoreState, rpc: ReadReply): void {
  const { role } = core;
  if (role.kind !== 'follower' || !role.reads.delete(rpc.read)) return;
  core.completeRead({ id: rpc.read }, rpc.refusal ?? rpc.index);
}

/** Completes the reads that a quorum has confirmed. */
export function confirmReads(core: CoreState, leader: Leader): void {
  if (!leader.rounds.trusted || core.committed < leader.termStart) return;
  const confirmed = leader.reads.confirm(leader.rounds.confirmed);
  for (const each of confirmed) core.completeRead(each, each.index);
}
