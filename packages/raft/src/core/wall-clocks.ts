import { receiversOf, votersOf } from './configuration.ts';
import { EntryType, encodeClockStep, encodeNoOp } from './entries.ts';
import { drawnToMs, encodeLeaderEntries, peekLeaderTime } from './leader-time.ts';
import { type LogIndex, type NodeId, logIndex, median, term } from './numbers.ts';
import { isConfirmed, isLive } from './peer-status.ts';
import { isQuorum } from './quorum.ts';
import type { DifferingClock } from './ready.ts';
import { replicate } from './replication.ts';
import type { Leader } from './role.ts';
import type { RequestVote, VoteReply } from './rpc.ts';
import type { CoreState } from './state.ts';

/*
 * The wall clocks of the members, as the leader knows them, and what follows for the group's time: where that is behind
 * what a majority's clocks say, it steps forward; where it is ahead, which it cannot take back, the log says by how much.
 */

/** Members are asked so often; and so often while this node's own clock says something else than a majority's. */
const ASK_MS = 2_000;
const ASK_AGAIN_MS = 250;

/** An answer that took longer says too little: a clock is known to half the time that the answer took. */
const ANSWER_MS_MAX = 500;

/** Clocks agree that differ by less; and the group's time is drawn to them slowly while it is off by less. */
const AGREEING_MS = 1_000;

/** Operators are told of a clock that differs by more: less does not matter to anybody who plans for a time of the day. */
const DIFFERING_MS = 5_000;

/** `termStart`: the first entry of the leader's term. */
export const newClockWatch = (termStart: LogIndex): Leader['clocks'] => ({
  askedAtMs: Number.NEGATIVE_INFINITY,
  newest: termStart,
  stepMs: 0,
  wantedAheadMs: 0,
  differing: [],
  isNews: false,
  suspects: { ids: '', sinceMs: 0 },
});

export function tickClocks(core: CoreState, leader: Leader): void {
  const { clocks } = leader;
  if (clocks.stepMs > 0 && core.committed >= clocks.newest) {
    // Not before: who leads next would go on from there, and no lease were put off if the entry got lost.
    core.clock.step(clocks.stepMs);
    clocks.stepMs = 0;
  }
  // What clocks say now says nothing about the time that has passed.
  core.clock.now(core.now.monotonicMs, drawnToMs(core, core.now.monotonicMs));
  core.wallOffsetMs = agreedOffset(core, leader);
  const sinceMs = core.now.monotonicMs - clocks.askedAtMs;
  if (sinceMs >= ASK_MS || (sinceMs >= ASK_AGAIN_MS && isOwnClockDiffering(core))) {
    watchDiffering(core, leader);
    ask(core, leader);
  }
  maybeSetTime(core, leader);
}

function isOwnClockDiffering({ wallOffsetMs, now }: CoreState): boolean {
  const ownMs = now.wallMs - now.monotonicMs;
  return wallOffsetMs === undefined || Math.abs(wallOffsetMs - ownMs) >= AGREEING_MS;
}

/**
 * A pre-vote for the term that is asks for nothing but the clock: nobody who knows the term grants it, but for members
 * that know entries about clocks, who say so by that.
 */
function ask(core: CoreState, leader: Leader): void {
  const { monotonicMs } = core.now;
  leader.clocks.askedAtMs = monotonicMs;
  for (const [to, progress] of leader.progress) {
    const isAnswering = monotonicMs - (progress.clockAskedAtMs ?? -Infinity) < ASK_MS;
    // Who has answered a heartbeat knows the term.
    if (progress.ackedRound === 0 || !isLive(core, progress) || isAnswering) continue;
    progress.clockAskedAtMs = monotonicMs;
    const question: RequestVote = {
      ...core.envelope(to),
      kind: 'request-vote',
      pre: true,
      transfer: false,
      lastIndex: logIndex(0),
      lastTerm: term(0),
    };
    core.outbox.send(question);
  }
}

/** Whether it is the leader of the term that asks: then it wants to know the clock. */
export function isAboutClock(core: CoreState, rpc: RequestVote): boolean {
  return rpc.pre && rpc.term === core.term && rpc.from === core.leader;
}

export function onClock(core: CoreState, leader: Leader, rpc: VoteReply): void {
  const progress = leader.progress.get(rpc.from);
  const askedAtMs = progress?.clockAskedAtMs;
  if (progress === undefined || askedAtMs === undefined) return;
  progress.clockAskedAtMs = undefined;
  if (rpc.granted) core.knowClockSteps.add(rpc.from);
  else core.knowClockSteps.delete(rpc.from);
  const tookMs = core.receivedAtMs - askedAtMs;
  if (tookMs <= ANSWER_MS_MAX) progress.wallOffsetMs = rpc.wallMs - askedAtMs - tookMs / 2;
}

/** Wall time minus this node's monotonic clock, as a majority of the voters has it; `undefined` when none agrees. */
function agreedOffset(core: CoreState, leader: Leader): number | undefined {
  const offsets = new Map<NodeId, number>();
  for (const id of votersOf(core.configuration)) {
    const offsetMs = offsetOf(core, leader, id);
    if (offsetMs !== undefined) offsets.set(id, offsetMs);
  }
  // When a majority agrees the one in the middle is of it.
  const middle = median([...offsets.values()]);
  if (middle === undefined) return undefined;
  const agrees = (id: NodeId): boolean =>
    Math.abs((offsets.get(id) ?? Infinity) - middle) < AGREEING_MS;
  return isQuorum(core.configuration, agrees) ? middle : undefined;
}

function offsetOf(core: CoreState, leader: Leader, id: NodeId): number | undefined {
  if (id === core.id) return core.now.wallMs - core.now.monotonicMs;
  const progress = leader.progress.get(id);
  return progress !== undefined && isLive(core, progress) ? progress.wallOffsetMs : undefined;
}

/** Finds clocks that differ from the group's wall time, and go on to: when all were set, not all are asked at once. */
function watchDiffering(core: CoreState, leader: Leader): void {
  const { clocks } = leader;
  const differing = [core.id, ...leader.progress.keys()].flatMap((id) => {
    const aheadMs = errorOf(core, leader, id);
    return Math.abs(aheadMs) < DIFFERING_MS ? [] : [{ id, aheadMs }];
  });
  const ids = differing.map(({ id }) => id).join();
  const { monotonicMs } = core.now;
  if (ids !== clocks.suspects.ids) clocks.suspects = { ids, sinceMs: monotonicMs };
  const isKnown = clocks.differing.map(({ id }) => id).join() === ids;
  if (isKnown || monotonicMs - clocks.suspects.sinceMs < ASK_MS) return;
  clocks.differing = differing;
  clocks.isNews = true;
}

/** By how much a member's wall clock is ahead of the group's wall time, in ms; 0 when that is not known. */
function errorOf(core: CoreState, leader: Leader, id: NodeId): number {
  const offsetMs = offsetOf(core, leader, id);
  const time = peekLeaderTime(core, core.now);
  if (offsetMs === undefined || time === undefined) return 0;
  return Math.round(core.now.monotonicMs + offsetMs - (time - core.machine.aheadMs));
}

/** Clocks that differ by some seconds, when others do than before; `undefined`: no news. */
export function takeDifferingClocks({ role }: CoreState): readonly DifferingClock[] | undefined {
  if (role.kind !== 'leader' || !role.clocks.isNews) return undefined;
  role.clocks.isNews = false;
  return role.clocks.differing;
}

/** See `GroupAdmin.beAhead`. Nothing is written while a member does not know entries about clocks. */
export function beAhead({ role, machine }: CoreState, aheadMs: number): void {
  if (role.kind !== 'leader') return;
  role.clocks.wantedAheadMs = aheadMs - machine.aheadMs < AGREEING_MS ? 0 : aheadMs;
}

/** Writes an entry when the group's time, less what it is known to be ahead, is not what a majority's clocks say. */
function maybeSetTime(core: CoreState, leader: Leader): void {
  const { machine, clock, now, wallOffsetMs } = core;
  const { clocks } = leader;
  if (wallOffsetMs === undefined || machine.reached.index < clocks.newest) return;
  if (leader.transfer !== undefined || !isConfirmed(core, leader)) return;
  const time = clock.peek(now.monotonicMs, drawnToMs(core, now.monotonicMs));
  const wallMs = Math.floor(now.monotonicMs + wallOffsetMs);
  const knowsSteps = (id: NodeId): boolean => id === core.id || core.knowClockSteps.has(id);
  const isKnown = machine.aheadMs > 0 || receiversOf(core.configuration).every(knowsSteps);
  const wantedAheadMs = isKnown ? clocks.wantedAheadMs : 0;
  if (wantedAheadMs === 0 && Math.abs(wallMs + machine.aheadMs - time) < AGREEING_MS) return;
  const steppedMs = Math.max(0, wallMs + wantedAheadMs - time);
  // A member that does not know these entries knows gaps: leases are put off by them, by their own length at most.
  if (!isKnown && steppedMs === 0) return;
  const payload = isKnown
    ? encodeClockStep({ steppedMs, aheadMs: Math.max(0, time + steppedMs - wallMs) })
    : encodeNoOp(steppedMs);
  core.append(encodeLeaderEntries(core, EntryType.noOp, [payload], steppedMs));
  clocks.newest = core.log.last;
  clocks.stepMs = steppedMs;
  clocks.wantedAheadMs = 0;
  replicate(core, leader);
}
