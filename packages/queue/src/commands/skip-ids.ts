// Keeps a recovered cluster from reusing the IDs of lost jobs. See `docs/decisions/0045-disaster-recovery.md`.
import { struct, u64Within } from '../bytes/layout.ts';
import type { QueueState } from '../state/queue-state.ts';
import { defineCommand } from './definition.ts';

/** Raises the counters for topic numbers, flow numbers and the sequences of every topic. */
export interface SkipIds {
  readonly kind: 'skip-ids';
  readonly skip: IdSkip;
}

export interface IdSkip {
  /** The new value of each counter that is lower. */
  readonly floor: number;
  /** The amount to add to any other counter. A counter can reach the floor only if a clock is or was wrong. */
  readonly gap: number;
}

/** The floor grows faster than any topic can sustain, so it is above every counter of a lost cluster. */
const IDS_PER_MS = 500;
/** The floor is 0 at the start of 2025. */
const FLOOR_START_MS = 1_735_689_600_000;
/** Clients accept IDs with up to 15 digits per number. The floor reaches this value in 2082. */
const FLOOR_MAX = 9e14;
const GAP_MIN = 2 ** 36;
const GAP_MAX = 2 ** 40;

/** Plans the skip for a recovery at the given wall-clock time. `random` is a number from 0 to 1. */
export function planIdSkip(wallMs: number, random: number): IdSkip {
  const floor = Math.floor(wallMs - FLOOR_START_MS) * IDS_PER_MS;
  return {
    floor: floor < GAP_MAX || floor > FLOOR_MAX ? 0 : floor,
    gap: GAP_MIN + Math.floor(random * (GAP_MAX - GAP_MIN)),
  };
}

/**
 * Returns the wall-clock time of the last restore or forced new cluster, which is the inverse of `planIdSkip`. Each
 * later topic adds 2 µs. Without a recovery, the result is at the start of 2025.
 */
export const inferRecoveryTime = ({ topicsCreated }: QueueState): number =>
  FLOOR_START_MS + topicsCreated / IDS_PER_MS;

export const ID_SKIP = struct<IdSkip>({
  floor: u64Within(0, FLOOR_MAX),
  gap: u64Within(0, GAP_MAX),
});

export const SKIP_IDS = defineCommand<SkipIds>({
  kind: 'skip-ids',
  number: 42,
  feature: () => 'skippedIds',
  effect: 'shrinks',
  fields: { skip: ID_SKIP },
  apply(state, { skip }) {
    skipIds(state, skip);
    return { ok: true, kind: 'changed', created: false };
  },
});

/** Visits every topic in one entry, because no publish may come between a recovery and its skip. */
export function skipIds(state: QueueState, { floor, gap }: IdSkip): void {
  const raise = (counter: number): number => (counter < floor ? floor : counter + gap);
  state.topicsCreated = raise(state.topicsCreated);
  state.flows.record.created = raise(state.flows.record.created);
  for (const topic of state.topics.values()) {
    topic.lastSequence = raise(topic.lastSequence);
    state.dirty.touched(topic);
  }
}
