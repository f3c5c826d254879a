// Stamps a leader's entries and heartbeats with the group's time.
import { EntryBatch, type EntryType } from './entries.ts';
import { type LogTime, type NodeId, incarnation, logIndex, logTime } from './numbers.ts';
import type { Heartbeat } from './rpc.ts';
import type { CoreState, Now } from './state.ts';

/** The target of a leader's clock: the wall clocks, plus the group's known lead over them. */
export function slewTargetMs(
  { wallOffsetMs, machine }: CoreState,
  monotonicMs: number,
): number | undefined {
  return wallOffsetMs === undefined ? undefined : monotonicMs + wallOffsetMs + machine.aheadMs;
}

/** The time that a leader's entry proposed at `now` would carry; `undefined` for others. */
export function peekLeaderTime(
  core: CoreState,
  { monotonicMs }: Pick<Now, 'monotonicMs'>,
): LogTime | undefined {
  if (core.role.kind !== 'leader') return undefined;
  return notBefore(core.log.lastAt, core.clock.peek(monotonicMs, slewTargetMs(core, monotonicMs)));
}

/** A leader's new entries, right after its last one, at the group's time, or so much later. */
export function encodeLeaderEntries(
  core: CoreState,
  type: EntryType,
  payloads: readonly Uint8Array[],
  laterMs = 0,
): EntryBatch {
  const { monotonicMs } = core.now;
  const now = core.clock.now(monotonicMs, slewTargetMs(core, monotonicMs));
  const at = notBefore(core.log.lastAt, now);
  const { groupId } = core.settings;
  const first = logIndex(core.log.last + 1);
  const header = { groupId, first, term: core.term, at: logTime(at + laterMs), type };
  return EntryBatch.encode(header, payloads);
}

const notBefore = (last: LogTime, now: LogTime): LogTime => (now > last ? now : last);

/** Built as one literal: heartbeats are so frequent that spreading an envelope would double their cost. */
export function heartbeatTo(
  core: CoreState,
  to: NodeId,
  { commit, round }: Pick<Heartbeat, 'commit' | 'round'>,
): Heartbeat {
  const { id, term, clock, now } = core;
  return {
    kind: 'heartbeat',
    from: id,
    to,
    term,
    incarnation: incarnation(0),
    commit,
    round,
    now: clock.now(now.monotonicMs, slewTargetMs(core, now.monotonicMs)),
  };
}
