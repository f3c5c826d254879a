// The leader role: starting a term, periodic work, accepting proposals, and detecting stalled streams.
import { assert } from './assert.ts';
import { tickCommitNotice } from './commit.ts';
import { receiversOf } from './configuration.ts';
import { EntryType, RECORD_HEADER_BYTES, encodeNoOp } from './entries.ts';
import { foundCluster } from './founding.ts';
import { beginRound, confirmRounds } from './heartbeats.ts';
import { encodeLeaderEntries } from './leader-time.ts';
import { type LogIndex, NO_NODE, logIndex } from './numbers.ts';
import { isConfirmed, isLive, lostQuorum } from './peer-status.ts';
import { Progress } from './progress.ts';
import { isQuorum } from './quorum.ts';
import { tickReads } from './reads.ts';
import { replicate } from './replication.ts';
import { HeartbeatRounds, type Leader, PendingBytes, PendingReads } from './role.ts';
import { replyAllowanceMs, tickDisk } from './slow-disks.ts';
import type { CoreState } from './state.ts';
import { tickTransfer, transfer } from './transfer.ts';
import { newClockWatch, tickClocks } from './wall-clocks.ts';

/** Becomes leader and appends a no-op entry. Committing the no-op also commits all earlier entries (§5.4.2, §8). */
export function becomeLeader(core: CoreState, voterWallMs: number): void {
  assert(core.role.kind === 'candidate', 'only a candidate can become leader');
  const { log, settings, now } = core;
  const hasResumed = !core.clock.isRunning && log.lastAt > voterWallMs;
  const gapMs = core.clock.lead(log.lastAt, voterWallMs, now.monotonicMs);
  const next = logIndex(log.last + 1);
  const progress = new Map(
    receiversOf(core.configuration)
      .filter((id) => id !== core.id)
      .map((id) => [id, new Progress(id, next, settings)]),
  );
  const leader: Leader = {
    kind: 'leader',
    termStart: next,
    progress,
    rounds: new HeartbeatRounds(now.monotonicMs),
    reads: new PendingReads(),
    pending: new PendingBytes(),
    appendedAtMs: now.monotonicMs,
    oldestWrite: undefined,
    unhealthySinceMs: undefined,
    noticeAtMs: undefined,
    transfer: undefined,
    clocks: newClockWatch(next, hasResumed),
  };
  core.role = leader;
  core.wallOffsetMs = undefined;
  core.knewLeader = true;
  core.append(encodeLeaderEntries(core, EntryType.noOp, [encodeNoOp(gapMs)]));
  beginRound(core, leader);
  foundCluster(core, leader);
  replicate(core, leader);
}

/** Runs the leader's periodic work. `elapsedMs` includes any time that the process was paused. */
export function tickLeader(core: CoreState, leader: Leader, elapsedMs: number): void {
  const { settings, now } = core;
  if (elapsedMs >= settings.electionTimeoutMinMs) {
    // Another leader may have been elected during the pause. Reject proposals and reads until a quorum replies again.
    leader.rounds.distrust(now.monotonicMs);
    beginRound(core, leader);
  } else if (now.monotonicMs - leader.rounds.newestSentAtMs >= core.tickWithinMs) {
    beginRound(core, leader);
  }
  confirmRounds(core, leader);
  if (lostQuorum(core, leader)) {
    core.becomeFollower(core.term, NO_NODE);
    return;
  }
  tickCommitNotice(core, leader);
  tickReads(core, leader);
  tickTransfer(core, leader);
  tickDisk(core, leader);
  tickHealth(core, leader);
  tickAppendStreams(core, leader);
  tickClocks(core, leader);
}

type ProposalRefusal = 'not-leader' | 'unconfirmed' | 'transferring' | 'overloaded' | 'disk-full';

/**
 * Whether a command can increase the size of the state. Commands that shrink the state are accepted even when disk
 * space is low.
 */
export type CommandEffect = 'grows' | 'shrinks';

export type Proposed =
  | { readonly ok: true; readonly first: LogIndex }
  | { readonly ok: false; readonly reason: ProposalRefusal };

/** Appends all of the commands in order, or none of them. The commands get consecutive indexes starting at `first`. */
export function propose(
  core: CoreState,
  payloads: readonly Uint8Array[],
  effect: CommandEffect,
): Proposed {
  const { role } = core;
  if (role.kind !== 'leader') return { ok: false, reason: 'not-leader' };
  if (!isConfirmed(core, role)) return { ok: false, reason: 'unconfirmed' };
  if (role.transfer !== undefined) return { ok: false, reason: 'transferring' };
  if (role.pending.total >= core.settings.uncommittedBytesMax) {
    return { ok: false, reason: 'overloaded' };
  }
  if (effect === 'grows' && !quorumHasDiskSpace(core, role))
    return { ok: false, reason: 'disk-full' };
  const first = logIndex(core.log.last + 1);
  for (const chunk of inChunks(payloads, core.settings.appendBytesMax)) {
    const batch = encodeLeaderEntries(core, EntryType.command, chunk);
    core.append(batch);
    role.pending.add(batch.last, batch.byteLength);
  }
  replicate(core, role);
  return { ok: true, first };
}

/** Checks whether a quorum has enough disk space to store the entries that it would acknowledge. */
function quorumHasDiskSpace(core: CoreState, leader: Leader): boolean {
  return isQuorum(core.configuration, (id) =>
    id === core.id ? core.hasDiskSpace : leader.progress.get(id)?.hasDiskSpace === true,
  );
}

/** Splits payloads into groups whose encoded size is at most `maxBytes`. An oversized payload forms its own group. */
function* inChunks(payloads: readonly Uint8Array[], maxBytes: number): Generator<Uint8Array[]> {
  let chunk: Uint8Array[] = [];
  let bytes = 0;
  for (const payload of payloads) {
    const encodedBytes = RECORD_HEADER_BYTES + payload.length;
    if (chunk.length > 0 && bytes + encodedBytes > maxBytes) {
      yield chunk;
      chunk = [];
      bytes = 0;
    }
    chunk.push(payload);
    bytes += encodedBytes;
  }
  if (chunk.length > 0) yield chunk;
}

/** Upper limit of the append timeout. The timeout doubles on each retry, because the peer may just be slow. */
const APPEND_TIMEOUT_MS_MAX = 60_000;

/**
 * Transfers leadership if the local disk is full or the state machine is blocked, since either stalls the whole group.
 * Retries periodically, because a suitable successor may become available later.
 */
function tickHealth(core: CoreState, leader: Leader): void {
  const { now, settings } = core;
  if (core.hasDiskSpace && !core.machine.blocked) {
    leader.unhealthySinceMs = undefined;
    return;
  }
  leader.unhealthySinceMs ??= now.monotonicMs;
  const unhealthyMs = now.monotonicMs - leader.unhealthySinceMs;
  if (unhealthyMs < 2 * settings.electionTimeoutMaxMs || leader.transfer !== undefined) return;
  leader.unhealthySinceMs = now.monotonicMs;
  transfer(core, undefined);
}

/**
 * Reopens the bulk stream (the connection that carries entries) to a peer that replies to heartbeats but acknowledges
 * no entries. A dead connection can appear open, because small appends fit in the kernel's buffers.
 */
function tickAppendStreams(core: CoreState, leader: Leader): void {
  const { monotonicMs } = core.now;
  const timeoutMs = 2 * core.settings.electionTimeoutMaxMs;
  const allowanceMs = replyAllowanceMs(core, core.lastWriteMs);
  for (const [peer, progress] of leader.progress) {
    const hasUnacked = progress.inflights.count > 0 || progress.probing;
    if (!hasUnacked || progress.match !== progress.waitingFrom) {
      progress.waitingFrom = progress.match;
      progress.waitingSinceMs = monotonicMs;
      progress.timeoutMs = timeoutMs;
      continue;
    }
    const isAlive = isLive(core, progress);
    if (!isAlive || monotonicMs - progress.waitingSinceMs < progress.timeoutMs + allowanceMs)
      continue;
    core.outbox.reopen.push(peer);
    progress.waitingSinceMs = monotonicMs;
    progress.timeoutMs = Math.min(2 * progress.timeoutMs, APPEND_TIMEOUT_MS_MAX);
  }
}
