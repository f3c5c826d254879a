import type { QueueView } from '@rrmq/queue';
import type { OutcomeWatcher } from '@rrmq/queue/internal';
import type { HttpLimits } from '../replies/limits.ts';

/** A message, a flow or an output. The last two have topic numbers that no topic has, and the flow number as the sequence. */
export interface WaitTarget {
  readonly topicNumber: number;
  readonly sequence: number;
}

export const flowTarget = (flow: number): WaitTarget => ({ topicNumber: 0, sequence: flow });

const OUTPUTS = -1;

/** An output is a target of its own, so that its values do not wake the watchers of its flow. */
export const outputTarget = (flow: number): WaitTarget => ({
  topicNumber: OUTPUTS,
  sequence: flow,
});

/** One job or flow that a request is interested in. */
export interface Wait {
  /** Whether every change counts. Otherwise, only changes that may have finished or moved a target count. */
  readonly seesChanges: boolean;
  /** Called when the job or the flow must be read again. */
  wake(): void;
}

/** Longest time spent on waking requests per event loop iteration. Deleting a topic wakes all of them. */
const WAKE_MS_MAX = 5;

/** Wakes the long polls and streams for jobs and flows. The queue reports changes only while a request is waiting. */
export class OutcomeWaits {
  readonly #queue: Pick<QueueView, 'watchOutcomes' | 'isPartlyApplied'>;
  readonly #limits: HttpLimits;
  /** For each open request, the callback that ends it when the node stops. */
  readonly #requests = new Set<() => void>();
  readonly #all = new Map<Wait, readonly WaitTarget[]>();
  /** The waits by topic number and sequence. */
  readonly #targets = new Map<number, Map<number, Set<Wait>>>();
  readonly #changed = new Set<Wait>();
  readonly #reservations = new Map<object, number>();
  #reserved = 0;
  #isWaking = false;
  #isStopped = false;

  readonly #watcher: OutcomeWatcher = {
    message: (topicNumber, sequence) =>
      this.#waitsOn(topicNumber, sequence)?.forEach((wait) => this.schedule(wait)),
    changed: (topicNumber, sequence) => {
      for (const wait of this.#waitsOn(topicNumber, sequence) ?? [])
        if (wait.seesChanges) this.schedule(wait);
    },
    isWatched: (topicNumber, sequence) =>
      sequence === undefined
        ? this.#targets.has(topicNumber)
        : this.#waitsOn(topicNumber, sequence) !== undefined,
    flow: (flow) => this.#watcher.message(0, flow),
    output: (flow) => this.#watcher.message(OUTPUTS, flow),
    all: () => this.#all.forEach((_, wait) => this.schedule(wait)),
  };

  constructor(queue: Pick<QueueView, 'watchOutcomes' | 'isPartlyApplied'>, limits: HttpLimits) {
    this.#queue = queue;
    this.#limits = limits;
  }

  /** Number of open requests. */
  get count(): number {
    return this.#requests.size;
  }

  /** Admits a request and returns a function that ends it, or returns why the request cannot wait. */
  admit(onStop: () => void): (() => void) | 'stopping' | 'too-many' {
    if (this.#isStopped) return 'stopping';
    if (this.count >= this.#limits.outcomeWaitsMax) return 'too-many';
    this.#requests.add(onStop);
    return () => this.#requests.delete(onStop);
  }

  /** Sets the number of targets that `owner` is charged for. Returns false, and changes nothing, if they do not fit. */
  reserve(owner: object, count: number): boolean {
    const total = this.#reserved + count - (this.#reservations.get(owner) ?? 0);
    if (total > this.#limits.waitTargetsMax) return false;
    this.#reserved = total;
    if (count === 0) this.#reservations.delete(owner);
    else this.#reservations.set(owner, count);
    return true;
  }

  /** Returns whether a wait is about to be woken. */
  isScheduled(wait: Wait): boolean {
    return this.#changed.has(wait);
  }

  /** Starts a wait, or replaces its targets. The caller must have reserved them. */
  watch(wait: Wait, targets: readonly WaitTarget[]): void {
    this.remove(wait);
    for (const { topicNumber, sequence } of targets) {
      const inTopic = this.#targets.get(topicNumber) ?? new Map<number, Set<Wait>>();
      inTopic.set(sequence, (inTopic.get(sequence) ?? new Set<Wait>()).add(wait));
      this.#targets.set(topicNumber, inTopic);
    }
    if (this.#all.set(wait, targets).size === 1) this.#queue.watchOutcomes(this.#watcher);
  }

  remove(wait: Wait): void {
    this.#changed.delete(wait);
    const targets = this.#all.get(wait);
    if (targets === undefined) return;
    for (const { topicNumber, sequence } of targets) {
      const inTopic = this.#targets.get(topicNumber);
      const waits = inTopic?.get(sequence);
      waits?.delete(wait);
      if (waits?.size === 0) inTopic?.delete(sequence);
      if (inTopic?.size === 0) this.#targets.delete(topicNumber);
    }
    this.#all.delete(wait);
    if (this.#all.size === 0) this.#queue.watchOutcomes(undefined);
  }

  /** Wakes a wait soon. The queue may be applying a command, so its state cannot be read yet. */
  schedule(wait: Wait): void {
    this.#changed.add(wait);
    if (!this.#isWaking) setImmediate(() => this.#wake());
    this.#isWaking = true;
  }

  stop(): void {
    this.#isStopped = true;
    for (const onStop of this.#requests) onStop();
  }

  #waitsOn(topicNumber: number, sequence: number): ReadonlySet<Wait> | undefined {
    return this.#targets.get(topicNumber)?.get(sequence);
  }

  #wake(): void {
    if (this.#queue.isPartlyApplied === true && this.#changed.size > 0) {
      // The entry's slices keep the event loop running, unless the node has abandoned them.
      setImmediate(() => this.#wake()).unref();
      return;
    }
    const untilMs = performance.now() + WAKE_MS_MAX;
    for (const wait of this.#changed) {
      this.#changed.delete(wait);
      wait.wake();
      if (performance.now() >= untilMs) break;
    }
    this.#isWaking = this.#changed.size > 0;
    if (this.#isWaking) setImmediate(() => this.#wake());
  }
}
