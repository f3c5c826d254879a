/*
 * Chooses the next message of a key that durable jobs hold. See `docs/internals/queue-rules.md#rates-and-held-keys`.
 *
 * A key has as many *places* as its concurrency. A job that holds the key keeps its place until it ends, and is the
 * *host* of as many places for its descendants. A descendant never needs the place of an ancestor, so the two cannot deadlock.
 */
import {
  BOOLEAN,
  type Layout,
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
  readonly holdsAs: number | undefined;
  readonly isReady: boolean;
  /** Whether `KeyRecord.holders` counts the message. */
  readonly isCounted: boolean;
}

/** The flow of a job that holds the key, or the key itself. */
type Host = number | 'key';

function addTo<Key>(counts: Map<Key, number>, key: Key, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

/** The tracked jobs of one key. An entry can change a key a thousand times, so the counts are kept up to date in memory. */
export class KeyHolds {
  /** The key's concurrency when a job last took or confirmed a hold. */
  places: number;
  readonly #jobs = new Map<number, TrackedJob>();
  /** Number of holds by flow. */
  readonly #holds = new Map<number, number>();
  readonly #occupied = new Map<Host, number>();
  /** The sequences of the ready jobs, by the host whose place they need. A job that holds the key is `placed`. */
  readonly #ready = new Map<Host | 'placed', Set<number>>();
  #counted = 0;

  constructor(places = 1, jobs: readonly TrackedJob[] = []) {
    this.places = places;
    for (const { holdsAs } of jobs) if (holdsAs !== undefined) addTo(this.#holds, holdsAs, 1);
    for (const job of jobs) {
      this.#jobs.set(job.sequence, job);
      this.#count(job, 1);
    }
  }

  get size(): number {
    return this.#jobs.size;
  }

  get isHeld(): boolean {
    return this.#holds.size > 0;
  }

  /** The flows of the jobs that hold the key, oldest first. */
  get holders(): readonly number[] {
    return [...this.#holds.keys()].toSorted((a, b) => a - b);
  }

  isHeldBy(flow: number): boolean {
    return this.#holds.has(flow);
  }

  /** The jobs in sequence order. */
  get jobs(): readonly TrackedJob[] {
    return [...this.#jobs.values()].toSorted((a, b) => a.sequence - b.sequence);
  }

  find(sequence: number): TrackedJob | undefined {
    return this.#jobs.get(sequence);
  }

  /** Changes a job, if it is tracked. */
  update(sequence: number, changes: Partial<TrackedJob>): void {
    const job = this.find(sequence);
    if (job !== undefined) this.set(sequence, { ...job, ...changes });
  }

  /** Adds, replaces or removes a job. */
  set(sequence: number, job: TrackedJob | undefined): void {
    const before = this.find(sequence);
    if (before !== undefined) this.#count(before, -1);
    this.#jobs.delete(sequence);
    if (before?.holdsAs !== job?.holdsAs) {
      this.#changeHold(before?.holdsAs, -1);
      this.#changeHold(job?.holdsAs, 1);
    }
    if (job === undefined) return;
    this.#jobs.set(sequence, job);
    this.#count(job, 1);
  }

  /** Returns the sequence of the next message of a held key, or 0 if there is none. */
  findNext({ holders, first }: HeldKey): number {
    let next = 0;
    for (const [host, sequences] of this.#ready) {
      if (host === 'key' || (host !== 'placed' && this.#countFree(host) <= 0)) continue;
      for (const sequence of sequences) if (next === 0 || sequence < next) next = sequence;
    }
    if (next > 0) return next;
    const hasRoom = this.#countFree('key') > holders - this.#counted;
    return hasRoom && this.#findHost(this.find(first)) === 'key' ? first : 0;
  }

  #countFree(host: Host): number {
    return this.places - (this.#occupied.get(host) ?? 0);
  }

  #findHost(job: TrackedJob | undefined): Host {
    return job?.ancestors.findLast((flow) => this.#holds.has(flow)) ?? 'key';
  }

  /** Starts or ends a hold, which can give the job's descendants another host. */
  #changeHold(flow: number | undefined, sign: 1 | -1): void {
    if (flow === undefined) return;
    const descendants = [...this.#jobs.values()].filter(({ ancestors }) =>
      ancestors.includes(flow),
    );
    for (const job of descendants) this.#count(job, -1);
    addTo(this.#holds, flow, sign);
    for (const job of descendants) this.#count(job, 1);
  }

  #count(job: TrackedJob, sign: 1 | -1): void {
    const { sequence, holdsAs, isReady, isCounted } = job;
    const host = this.#findHost(job);
    if (isCounted) this.#counted += sign;
    // A message that returns to its queue is both ready and counted for a moment.
    if (holdsAs !== undefined || (isCounted && !isReady)) addTo(this.#occupied, host, sign);
    if (!isReady) return;
    const group = holdsAs === undefined ? host : 'placed';
    const sequences = this.#ready.get(group) ?? new Set<number>();
    if (sign > 0) this.#ready.set(group, sequences.add(sequence));
    else if (sequences.delete(sequence) && sequences.size === 0) this.#ready.delete(group);
  }
}

const TRACKED_JOB = struct<TrackedJob>({
  sequence: u64From(1),
  ancestors: listOf(u32Within(0, KEY_CLAIMS_MAX), u64From(1)),
  holdsAs: U64_OR_NONE,
  isReady: BOOLEAN,
  isCounted: BOOLEAN,
});

const FIELDS = struct<Pick<KeyHolds, 'places' | 'jobs'>>({
  places: u32Within(1, IN_FLIGHT_MAX),
  jobs: where(listOf(u32Within(1, HELD_JOBS_MAX), TRACKED_JOB), (jobs) =>
    jobs.every(({ sequence }, at) => sequence > (jobs[at - 1]?.sequence ?? 0)),
  ),
});

export const KEY_HOLDS: Layout<KeyHolds> = {
  write: (to, { places, jobs }) => FIELDS.write(to, { places, jobs }),
  read(from) {
    const { places, jobs } = FIELDS.read(from);
    return new KeyHolds(places, jobs);
  },
};

/** The fields of a `KeyRecord` that the rules use. */
interface HeldKey {
  readonly holds: KeyHolds | undefined;
  readonly holders: number;
  readonly first: number;
}

/** Returns the sequence of the message that a key delivers next, or 0 if it has none or its holds admit none. */
export const findNext = (key: HeldKey): number =>
  key.holds?.isHeld === true ? key.holds.findNext(key) : key.first;

/** Returns whether a key has ready messages, and all of them must wait for a job that holds the key. */
export const awaitsHold = (key: HeldKey): boolean =>
  key.holds !== undefined && key.first > 0 && findNext(key) === 0;
