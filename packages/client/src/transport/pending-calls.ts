import { RrmqError, invalidCall } from '../common/error.ts';
import { type CallOptions, type Settings, parseTimeoutMs } from '../common/options.ts';
import { CallScope } from './call-scope.ts';

interface RunOptions extends CallOptions {
  /** Whether a transfer in progress may continue past the deadline. Defaults to true if `timeoutMs` is not set. */
  readonly isSoftDeadline?: boolean;
}

type Work<Value> = (scope: CallScope) => Promise<Value>;

/** Tracks a client's pending calls, gives each a deadline, and enforces `maxPendingCalls` and `maxPendingBytes`. */
export class PendingCalls {
  readonly #limits: Settings;
  #calls = 0;
  #bytes = 0;
  #closed = false;
  readonly #closing = new AbortController();
  #emptied: (() => void) | undefined;

  constructor(limits: Settings) {
    this.#limits = limits;
  }

  /** Whether a publish is queued or in flight. Only publishes are counted with a size. */
  get hasPublishes(): boolean {
    return this.#bytes > 0;
  }

  /** Aborted when the client closes. It ends background requests that would keep the process alive. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** The default timeout for a call. */
  get timeoutMs(): number {
    return this.#limits.timeoutMs;
  }

  /**
   * Runs `work` and counts it as a pending call. Rejects if the client is closed, too many calls are pending, or
   * `timeoutMs` is out of range.
   */
  async run<Value>(options: RunOptions, work: Work<Value>): Promise<Value> {
    parseTimeoutMs(options.timeoutMs ?? this.timeoutMs);
    this.enter(0);
    try {
      return await this.runUncounted(options, work);
    } finally {
      this.leave(0);
    }
  }

  /** Runs internal work, such as a consumer's receive request, without counting it toward the limits on pending calls. */
  async runUncounted<Value>(options: RunOptions, work: Work<Value>): Promise<Value> {
    const { timeoutMs, signal, isSoftDeadline = timeoutMs === undefined } = options;
    const scope = new CallScope({ timeoutMs: timeoutMs ?? this.timeoutMs, signal, isSoftDeadline });
    try {
      return await work(scope);
    } finally {
      scope.dispose();
    }
  }

  /**
   * Counts a call of `bytes` bytes as pending until `leave` is called with the same size.
   * @throws {RrmqError} `closed` or `too-many-pending`, in which case the call is not counted.
   */
  enter(bytes: number): void {
    if (this.#closed) throw invalidCall('closed', 'The client is closed.');
    const { maxPendingCalls, maxPendingBytes } = this.#limits;
    // Always admit a call if no other is pending. Otherwise an oversized request could never be sent.
    const isFull =
      this.#calls >= maxPendingCalls || (this.#calls > 0 && this.#bytes + bytes > maxPendingBytes);
    if (isFull) {
      const text = `Too many calls are pending (${this.#calls} calls, ${this.#bytes} bytes).`;
      throw new RrmqError(text, { code: 'too-many-pending', outcome: 'none', retryable: true });
    }
    this.#calls++;
    this.#bytes += bytes;
  }

  /**
   * Counts a call as pending even if that exceeds the limits. Acks and other settlements use this, because rejecting a
   * settlement would waste work that is already done.
   * @throws {RrmqError} `closed`
   */
  hold(): void {
    if (this.#closed) throw invalidCall('closed', 'The client is closed.');
    this.#calls++;
  }

  /** Stops counting a call as pending. Pass the size that was given to `enter`, or 0 for a call started with `hold`. */
  leave(bytes: number): void {
    this.#calls--;
    this.#bytes -= bytes;
    if (this.#calls === 0) this.#emptied?.();
  }

  /** Rejects new calls and resolves when all pending calls have finished. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.abort();
    if (this.#calls === 0) return;
    await new Promise<void>((resolve) => {
      const before = this.#emptied;
      this.#emptied = () => {
        before?.();
        resolve();
      };
    });
  }
}
