// Converts between log time and the times that users see. No rule of the state machine depends on these conversions.
import { U64, listOf, struct, u32Within } from '../bytes/layout.ts';

/** The offset of log time in the period before a forward jump of the clocks. */
export interface PastOffset {
  /** The last log time of the period. */
  readonly through: number;
  readonly aheadMs: number;
}

export interface ClockOffsets {
  /** How far log time is ahead of wall-clock time, in ms. */
  readonly aheadMs: number;
  /** The offsets of earlier periods, oldest first. Correcting a jump must not shift the times from before that jump. */
  readonly pastOffsets?: readonly PastOffset[];
}

/** Each corrected clock error adds one period. Times from before the oldest period use that period's offset. */
const PAST_OFFSETS_MAX = 16;

/** A shorter time without a leader is an ordinary failover. A longer one can be a restart with a wrong clock. */
const JUMP_MS_MIN = 1000;

export const PAST_OFFSETS = listOf(
  u32Within(0, PAST_OFFSETS_MAX),
  struct<PastOffset>({ through: U64, aheadMs: U64 }),
);

/** Returns the past offsets after log time has jumped forward by `jumpMs` to `at`. */
export function withJump(
  { aheadMs, pastOffsets = [] }: ClockOffsets,
  at: number,
  jumpMs: number,
): readonly PastOffset[] {
  if (jumpMs < JUMP_MS_MIN) return pastOffsets;
  const earlier = pastOffsets.filter((each) => each.aheadMs < aheadMs);
  return [...earlier, { through: Math.max(at - jumpMs, 0), aheadMs }].slice(-PAST_OFFSETS_MAX);
}

/** Shortens the periods that would end after the current wall-clock time. Their clock was already wrong. */
export const endingBy = (pastOffsets: readonly PastOffset[], wallMs: number): PastOffset[] =>
  pastOffsets.map(({ through, aheadMs }) => ({
    through: Math.max(Math.min(through, wallMs + aheadMs), 0),
    aheadMs,
  }));

export function toWallTime({ aheadMs, pastOffsets }: ClockOffsets, logMs: number): number {
  if (aheadMs === 0) return logMs;
  const past = pastOffsets?.find(({ through }) => logMs <= through);
  return logMs - Math.min(past?.aheadMs ?? aheadMs, aheadMs);
}

export function toLogTime({ aheadMs, pastOffsets }: ClockOffsets, wallMs: number): number {
  const past = pastOffsets?.find((each) => wallMs + each.aheadMs <= each.through);
  return wallMs + Math.min(past?.aheadMs ?? aheadMs, aheadMs);
}
