/** The calls that ended in a stretch of time: how long each took with all its retries, and why some failed. */
export interface Calls {
  readonly tookMs: Record<'publish' | 'pop', number[]>;
  readonly failures: string[];
}

const noCalls = (): Calls => ({ tookMs: { publish: [], pop: [] }, failures: [] });

/** What the callers of a client notice of a fault. */
export class CallWatch {
  pending = 0;
  #calls = noCalls();
  #onAck: ((calledMs: number) => void) | undefined;

  async watch<Result>(kind: 'publish' | 'pop', call: () => Promise<Result>): Promise<Result> {
    const calledMs = performance.now();
    this.pending++;
    try {
      const result = await call();
      if (kind === 'publish') this.#onAck?.(calledMs);
      return result;
    } catch (error) {
      this.#calls.failures.push(`${kind}: ${String(error)}`);
      throw error;
    } finally {
      this.pending--;
      this.#calls.tookMs[kind].push(performance.now() - calledMs);
    }
  }

  /** The time until the first ack of a publish that is called from this moment on. */
  msUntilAck(): Promise<number> {
    const sinceMs = performance.now();
    return new Promise((resolve) => {
      this.#onAck = (calledMs) => {
        if (calledMs >= sinceMs) resolve(performance.now() - sinceMs);
      };
    });
  }

  /** The calls that ended since the last `take`. */
  take(): Calls {
    const calls = this.#calls;
    this.#calls = noCalls();
    return calls;
  }
}
