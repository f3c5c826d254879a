// The leader's side of log replication (§5.3): sending appends and handling their replies.
import { assert } from './assert.ts';
import { cancelCommitNotice, maybeCommit, scheduleCommitNotice } from './commit.ts';
import { type EntryBatch, bytesOf } from './entries.ts';
import { type LogIndex, type NodeId, incarnation, logIndex } from './numbers.ts';
import { isLive } from './peer-status.ts';
import type { Progress } from './progress.ts';
import type { Leader } from './role.ts';
import type { AppendEntries, AppendReply } from './rpc.ts';
import { type InflightLimits, SLOW_PEER_APPENDS_MAX } from './settings.ts';
import type { CoreState } from './state.ts';
import { maybeSendTimeoutNow } from './transfer.ts';

/** Sends pending entries to every peer, as far as flow control allows. */
export function replicate(core: CoreState, leader: Leader): void {
  cancelCommitNotice(leader);
  for (const peer of leader.progress.keys()) maybeSendAppend(core, peer);
}

/**
 * Sends entries to a peer until the peer's in-flight window is full, and requests a disk read for entries that are not
 * in memory. With `evenEmpty`, sends an empty append if no entries could be sent. With `isSlowPeer`, the window is
 * limited mainly by its size in bytes.
 */
export function maybeSendAppend(
  core: CoreState,
  peer: NodeId,
  { evenEmpty = false, isSlowPeer = false } = {},
): void {
  const progress = core.progressOf(peer);
  if (progress === undefined) return;
  if (needsSnapshot(core, progress)) {
    maybeRequestSnapshot(core, progress);
    return;
  }
  const limits = learnerWindowOf(core, peer) ?? core.settings;
  progress.inflights.limits = isSlowPeer
    ? { appendsInFlightMax: SLOW_PEER_APPENDS_MAX, inflightBytesMax: limits.inflightBytesMax }
    : limits;
  let sent = 0;
  while (!progress.paused && progress.next <= core.log.last) {
    const { appendBytesMax } = core.settings;
    const batches = core.log.from(progress.next, appendBytesMax);
    if (batches === undefined) {
      sent += loadOrProbe(core, progress);
      break;
    }
    if (progress.state === 'replicate' && !progress.inflights.admits(bytesOf(batches))) break;
    sendAppend(core, progress, batches);
    sent += 1;
  }
  progress.inflights.limits = limits;
  if (evenEmpty && sent === 0) sendFromNext(core, progress, []);
}

/** Returns the larger window that applies to the peer, if the peer is a learner. */
function learnerWindowOf(core: CoreState, peer: NodeId): InflightLimits | undefined {
  const { learnerWindow } = core.settings;
  return learnerWindow && core.configuration.learners.includes(peer) ? learnerWindow : undefined;
}

/**
 * Returns the index at which to resume probing a peer. Probing starts no earlier than the first uncompacted entry. This
 * avoids sending a snapshot to a peer that has the compacted entries but whose acknowledgments were lost.
 */
export function probeStart({ log }: CoreState, { match }: Progress): LogIndex {
  return logIndex(Math.max(match, log.compacted) + 1);
}

/** Checks whether the next entry to send has been compacted. */
function needsSnapshot({ log }: CoreState, { next }: Progress): boolean {
  return next <= log.compacted;
}

/**
 * Requests a snapshot transfer for a peer that needs compacted entries (§7). Unresponsive peers are skipped, because a
 * transfer holds a snapshot of the store open and keeps later log entries from being compacted.
 */
function maybeRequestSnapshot(core: CoreState, progress: Progress): void {
  if (progress.state === 'snapshot' || !progress.hasDiskSpace || !isLive(core, progress)) return;
  if (core.now.monotonicMs < progress.snapshotAfterMs) return;
  progress.becomeSnapshot();
  core.outbox.snapshots.push(progress.id);
}

/**
 * Requests a disk read for the peer's next entries. If it is not known yet where the peer's log matches the leader's
 * log, sends a probe instead. Returns the number of appends sent.
 */
function loadOrProbe(core: CoreState, progress: Progress): number {
  if (progress.state === 'probe') {
    sendFromNext(core, progress, []);
    progress.probing = true;
    return 1;
  }
  // Only a learner's disk reads overlap its appends in flight, so that a distant learner can catch up.
  const mayOverlap =
    learnerWindowOf(core, progress.id) !== undefined &&
    progress.inflights.admits(core.settings.appendBytesMax);
  if (progress.inflights.count > 0 && !mayOverlap) return 0;
  progress.loading = true;
  const { id: peer, next: from } = progress;
  core.outbox.loads.push({ peer, from, maxBytes: core.settings.appendBytesMax });
  return 0;
}

/** Sends the entries that the driver read for `Ready.loads`. `batches` is empty if the read failed. */
export function onLoaded(core: CoreState, peer: NodeId, batches: readonly EntryBatch[]): void {
  const progress = core.progressOf(peer);
  if (progress === undefined || !progress.loading) return;
  progress.loading = false;
  const newest = batches.at(-1);
  // Entries read from disk may already have been truncated in memory. By the Log Matching Property (§5.3), it is enough
  // to check the term of the last entry read.
  const fits =
    newest !== undefined &&
    batches[0]?.first === progress.next &&
    !needsSnapshot(core, progress) &&
    core.log.termAt(newest.last) === newest.termAt(newest.last);
  if (!fits) return;
  // An oversized entry is read again after the next acknowledgment, because the entry must be sent alone.
  if (!progress.inflights.admits(bytesOf(batches))) return;
  if (progress.state === 'replicate') sendAppend(core, progress, batches);
  maybeSendAppend(core, peer);
}

function sendAppend(core: CoreState, progress: Progress, batches: readonly EntryBatch[]): void {
  const last = batches.at(-1)?.last;
  if (last === undefined) return;
  sendFromNext(core, progress, batches);
  progress.sentCommit = logIndex(Math.min(core.committed, last));
  if (progress.state === 'probe') {
    progress.probing = true;
    return;
  }
  progress.inflights.add(last, bytesOf(batches));
  progress.next = logIndex(last + 1);
}

/**
 * Repeats a probe that may have been lost. The retry is empty, to avoid sending the same entries twice over a slow
 * connection.
 */
export function resendProbe(core: CoreState, progress: Progress): void {
  if (needsSnapshot(core, progress)) maybeRequestSnapshot(core, progress);
  else sendFromNext(core, progress, []);
}

function sendFromNext(core: CoreState, progress: Progress, batches: readonly EntryBatch[]): void {
  const prevIndex = logIndex(progress.next - 1);
  const prevTerm = core.log.termAt(prevIndex);
  assert(prevTerm !== undefined, 'the entry at prevIndex must still be in the log');
  if (core.role.kind === 'leader') progress.sentInRound = core.role.rounds.newest;
  const rpc: AppendEntries = {
    kind: 'append-entries',
    from: core.id,
    to: progress.id,
    term: core.term,
    incarnation: incarnation(0),
    prevIndex,
    prevTerm,
    commit: core.committed,
    batches,
  };
  core.outbox.send(rpc);
}

export function onAppendReply(core: CoreState, leader: Leader, rpc: AppendReply): void {
  const progress = leader.progress.get(rpc.from);
  if (progress === undefined) return;
  progress.heardAtMs = core.receivedAtMs;
  progress.hasDiskSpace = rpc.room;
  if (rpc.ok) onMatched(core, leader, progress, rpc.match);
  else onRejected(core, progress, rpc);
}

/** Handles a successful reply, which confirms that the peer's log is durable and matches the leader's up to `match`. */
export function onMatched(
  core: CoreState,
  leader: Leader,
  progress: Progress,
  match: LogIndex,
): void {
  const advanced = progress.advance(match);
  if (progress.state !== 'replicate' && progress.next > core.log.compacted) {
    progress.becomeReplicate();
  }
  if (advanced) maybeCommit(core, leader);
  maybeSendAppend(core, progress.id);
  scheduleCommitNotice(core, leader);
  maybeSendTimeoutNow(core, leader);
}

/**
 * Handles a rejected append by moving `next` back. The peer's hint is compared with the terms in the local log, so at
 * most one probe is needed per conflicting term.
 */
function onRejected(core: CoreState, progress: Progress, rpc: AppendReply): void {
  if (progress.state === 'snapshot') return;
  const stale =
    progress.state === 'replicate' ? rpc.match <= progress.match : rpc.match !== progress.next - 1;
  if (stale) return;
  const agree = core.log.lastWithTermAtMost(rpc.hintIndex, rpc.hintTerm);
  // If the hint is below the leader's compacted index, the peer needs entries that have been compacted.
  const agreed = Math.min(agree.index, rpc.hintIndex);
  const next = Math.max(progress.match + 1, Math.min(rpc.match, agreed + 1));
  progress.becomeProbe(logIndex(next));
  maybeSendAppend(core, rpc.from, { evenEmpty: true });
}

/** Handles a broken stream to a peer. Any appends in flight may have been lost. */
export function onPeerDisconnected(core: CoreState, peer: NodeId): void {
  core.connected.delete(peer);
  const progress = core.progressOf(peer);
  if (progress?.state === 'replicate') progress.becomeProbe(probeStart(core, progress));
  else if (progress !== undefined) progress.probing = false;
}
