/** Reads yield to the event loop after this much time, so that a burst of large reads cannot delay Raft's heartbeats. */
const SLICE_MS = 10;

/** A read that takes this long is slow. */
const SLOW_MS = 20;

/** A read that takes longer than this has probably met a stall of the whole process. */
const REST_MS_MAX = 1000;

interface Read {
  readonly group: string | undefined;
  readonly read: () => void;
}

/**
 * Runs reads in order. A read runs at once unless the earlier ones have used up their time slice. After a slow read, its
 * group also rests for as long as that read took. A small job needs dozens of event loop iterations, so it would wait
 * for a whole burst if each iteration had one slow read.
 */
export class ReadPacer {
  readonly #queued = new Set<Read>();
  /** The reads that wait for the end of their group's rest. */
  readonly #resting = new Map<string, (() => void)[]>();
  #spentMs = 0;
  #isPaused = false;

  run(read: () => void, group?: string): undefined {
    const waiting = group === undefined ? undefined : this.#resting.get(group);
    if (waiting !== undefined) return void waiting.push(read);
    if (this.#isPaused) return void this.#queued.add({ group, read });
    const startMs = performance.now();
    read();
    const tookMs = performance.now() - startMs;
    this.noteRead(group, tookMs);
    this.#spentMs += tookMs;
    if (this.#spentMs < SLICE_MS || this.#isPaused) return;
    this.#isPaused = true;
    setImmediate(() => this.#resume());
  }

  isResting(group: string): boolean {
    return this.#resting.has(group);
  }

  /** Makes a group rest if its read was slow. Event streams call this, because they have their own time slices. */
  noteRead(group: string | undefined, tookMs: number): void {
    if (group === undefined || tookMs < SLOW_MS) return;
    const restMs = Math.min(tookMs, REST_MS_MAX);
    const waiting: (() => void)[] = [];
    this.#resting.set(group, waiting);
    setTimeout(() => {
      this.#resting.delete(group);
      for (const read of waiting) this.run(read, group);
    }, restMs).unref();
  }

  #resume(): void {
    this.#spentMs = 0;
    this.#isPaused = false;
    for (const queued of this.#queued) {
      if (this.#isPaused) break;
      this.#queued.delete(queued);
      this.run(queued.read, queued.group);
    }
  }
}
