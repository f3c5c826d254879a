/*
 * Chooses the next message of a key that durable jobs hold. See `docs/reference/semantics.md#held-keys`.
 *
 * A key has as many *places* as its concurrency. A job that holds the key keeps its place until it ends, and is the
 * *host* of as many places for its descendants. A descendant never needs the place of an ancestor, so the two cannot deadlock.
 */
import {
  BOOLEAN,
  U64_OR_NONE,
  listOf,
  struct,
  u32Within,
  u64From,
  where,
} from '../../bytes/layout.ts';
import { HELD_JOBS_MAX, IN_FLIGHT_MAX, KEY_CLAIMS_MAX } from '../../limits.ts';

/** A live message that holds its key, or that descends from a job that may hold the same key. */
export interface TrackedJob {
  readonly sequence: number;
  /** The flows of those ancestors, outermost first. Unlike a sequence, a flow stays the same after a redrive. */
  readonly ancestors: readonly number[];
  /** The job's own flow, while the job holds the key. */
  holdsAs: number | undefined;
  isReady: boolean;
  /** Whether `KeyRecord.holders` counts the message. */
  isCounted: boolean;
}

export interface KeyHolds {
  /** The key's concurrency when a job last took or confirmed a hold. */
  readonly places: number;
  /** In sequence order. */
  readonly jobs: readonly TrackedJob[];
}

const TRACKED_JOB = struct<TrackedJob>({
  sequence: u64From(1),
  ancestors: listOf(u32Within(0, KEY_CLAIMS_MAX), u64From(1)),
  holdsAs: U64_OR_NONE,
  isReady: BOOLEAN,
  isCounted: BOOLEAN,
});

export const KEY_HOLDS = struct<KeyHolds>({
  places: u32Within(1, IN_FLIGHT_MAX),
  jobs: where(listOf(u32Within(1, HELD_JOBS_MAX), TRACKED_JOB), (jobs) =>
    jobs.every(({ sequence }, at) => sequence > (jobs[at - 1]?.sequence ?? 0)),
  ),
});

/** The fields of a `KeyRecord` that the rules use. */
interface HeldKey {
  readonly holds: KeyHolds | undefined;
  readonly holders: number;
  readonly first: number;
}

export const findTracked = (key: HeldKey | undefined, sequence: number): TrackedJob | undefined =>
  key?.holds?.jobs.find((job) => job.sequence === sequence);

/** Returns the oldest job that holds a key. */
export const findHolding = (key: HeldKey | undefined): TrackedJob | undefined =>
  key?.holds?.jobs.find(({ holdsAs }) => holdsAs !== undefined);

/** Returns the sequence of the message that a key delivers next, or 0 if it has none or its holds admit none. */
export function findNext(key: HeldKey): number {
  const { holds, holders, first } = key;
  if (holds === undefined || first === 0 || findHolding(key) === undefined) return first;
  const { jobs, places } = holds;
  const occupants = jobs.filter(({ holdsAs, isCounted }) => isCounted || holdsAs !== undefined);
  // The occupied places by the flow of their host, or by `undefined` for the places of the key itself.
  const occupied = new Map(occupants.map(({ holdsAs }) => [holdsAs, 0]));
  occupied.set(undefined, holders - occupants.filter(({ isCounted }) => isCounted).length);
  const isHolding = (flow: number): boolean => occupied.has(flow);
  const findHost = (job: TrackedJob | undefined) => job?.ancestors.findLast(isHolding);
  for (const job of occupants) {
    // A message that returns to its queue is still counted for a moment.
    if (job.isReady && job.holdsAs === undefined) continue;
    const host = findHost(job);
    occupied.set(host, (occupied.get(host) ?? 0) + 1);
  }
  const hasRoom = (host: number | undefined): boolean => (occupied.get(host) ?? 0) < places;
  for (const job of jobs) {
    if (!job.isReady) continue;
    const host = findHost(job);
    if (job.holdsAs !== undefined || (host !== undefined && hasRoom(host))) return job.sequence;
  }
  return hasRoom(undefined) && findHost(findTracked(key, first)) === undefined ? first : 0;
}

/** Returns whether a key has ready messages, and all of them must wait for a job that holds the key. */
export const awaitsHold = (key: HeldKey): boolean =>
  key.holds !== undefined && key.first > 0 && findNext(key) === 0;
