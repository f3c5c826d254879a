/** Durations (including retries) and errors of the calls that finished during an interval. */
export interface Calls {
  readonly tookMs: Record<'publish' | 'pop', number[]>;
  readonly failures: string[];
}

const noCalls = (): Calls => ({ tookMs: { publish: [], pop: [] }, failures: [] });

/** Records the latencies and errors that an application sees during a fault. */
export class CallTracker {
  pending = 0;
  #calls = noCalls();
  #onAck: ((calledMs: number) => void) | undefined;

  async track<Result>(kind: 'publish' | 'pop', call: () => Promise<Result>): Promise<Result> {
    const calledMs = performance.now();
    this.pending++;
    try {
      const result = await call();
      if (kind === 'publish') this.#onAck?.(calledMs);
      return result;
    } catch (error) {
      this.failed(kind, error);
      throw error;
    } finally {
      this.pending--;
      this.#calls.tookMs[kind].push(performance.now() - calledMs);
    }
  }

  /** Records a failure. Call this directly for errors that the SDK passes to a callback. */
  failed(kind: string, error: unknown): void {
    this.#calls.failures.push(`${kind}: ${String(error)}`);
  }

  /** Waits until a publish that starts after this call succeeds, and returns the elapsed time in milliseconds. */
  msUntilAck(): Promise<number> {
    const sinceMs = performance.now();
    return new Promise((resolve) => {
      this.#onAck = (calledMs) => {
        if (calledMs >= sinceMs) resolve(performance.now() - sinceMs);
      };
    });
  }

  /** Returns the calls that finished since the last `take`, and resets the record. */
  take(): Calls {
    const calls = this.#calls;
    this.#calls = noCalls();
    return calls;
  }
}
