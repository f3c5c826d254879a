/** Reads yield to the event loop after this much time, so that a burst of large reads cannot delay Raft's heartbeats. */
const SLICE_MS = 10;

/** Runs reads in order. A read runs at once unless the earlier ones have used up their time slice. */
export class ReadPacer {
  readonly #queued = new Set<() => void>();
  #spentMs = 0;
  #isPaused = false;

  run(read: () => void): undefined {
    if (this.#isPaused) return void this.#queued.add(read);
    const startMs = performance.now();
    read();
    this.#spentMs += performance.now() - startMs;
    if (this.#spentMs < SLICE_MS || this.#isPaused) return;
    this.#isPaused = true;
    setImmediate(() => this.#resume());
  }

  #resume(): void {
    this.#spentMs = 0;
    this.#isPaused = false;
    for (const read of this.#queued) {
      if (this.#isPaused) break;
      this.#queued.delete(read);
      this.run(read);
    }
  }
}
