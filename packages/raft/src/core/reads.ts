// Linearizable reads by ReadIndex (§8, thesis §6.4), at the leader and at followers. There are no leader-lease reads.
import { NOBODY, logIndex } from './numbers.ts';
import { isConfirmed } from './peer-status.ts';
import type { Follower, Leader, ReadRequest } from './role.ts';
import type { ReadId, ReadIndex, ReadRefusal, ReadReply } from './rpc.ts';
import type { CoreState } from './state.ts';

/** Reads that may wait for a quorum at one time. A quorum answers in milliseconds, or the leader steps down. */
const READS_MAX = 100_000;

/** Reads that a follower may have asked its leader about at one time: the driver shares one among all of a turn. */
const FORWARDED_MAX = 1_000;

/** Asks for a read; `undefined` when it was taken: it will come out of `Ready.reads` or `Ready.readRefusals`. */
export function read(core: CoreState, id: ReadId): ReadRefusal | undefined {
  const { role } = core;
  if (role.kind === 'leader') return ask(core, role, { id });
  if (role.kind !== 'follower' || role.leader === NOBODY) return 'not-leader';
  return forward(core, role, id);
}

function ask(core: CoreState, leader: Leader, request: ReadRequest): ReadRefusal | undefined {
  if (!isConfirmed(core, leader)) return 'unconfirmed';
  if (leader.reads.count >= READS_MAX) return 'overloaded';
  // Before its own first entry is committed a leader does not know all that is committed.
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
 * A leader whom a quorum answers may still be unable to commit its first entry, as disks hang: what was asked an
 * election timeout ago is given up.
 */
export function tickReads(core: CoreState, leader: Leader): void {
  const before = core.now.monotonicMs - core.settings.electionTimeoutMaxMs;
  for (const each of leader.reads.expire(before)) core.answerRead(each, 'unconfirmed');
}

/** Rpcs may be lost: what was asked an election timeout ago is given up. */
export function tickForwarded(core: CoreState, follower: Follower): void {
  const before = core.now.monotonicMs - core.settings.electionTimeoutMaxMs;
  for (const [id, askedAtMs] of follower.reads) {
    if (askedAtMs > before) return;
    follower.reads.delete(id);
    core.answerRead({ id }, 'unconfirmed');
  }
}

/** A follower asks what a read must see: answered like a read of the leader itself. */
export function onReadIndex(core: CoreState, rpc: ReadIndex): void {
  const { role } = core;
  const request = { id: rpc.read, asker: rpc };
  const leads = role.kind === 'leader' && rpc.term === core.term;
  const refusal = leads ? ask(core, role, request) : 'not-leader';
  if (refusal !== undefined) core.answerRead(request, refusal);
}

/** An answer counts only while this node still follows the leader that it asked: the term is the same. */
export function onReadReply(core: CoreState, rpc: ReadReply): void {
  const { role } = core;
  if (role.kind !== 'follower' || !role.reads.delete(rpc.read)) return;
  core.answerRead({ id: rpc.read }, rpc.refusal ?? rpc.index);
}

/** Hands out the reads that a quorum has confirmed. */
export function confirmReads(core: CoreState, leader: Leader): void {
  if (!leader.rounds.trusted || core.committed < leader.termStart) return;
  const confirmed = leader.reads.confirm(leader.rounds.confirmed);
  for (const each of confirmed) core.answerRead(each, each.index);
}
