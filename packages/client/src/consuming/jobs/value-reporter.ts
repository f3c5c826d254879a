import { RrmqError } from '../../common/error.ts';
import type { ReportKind } from '../../handlers/settlements.ts';
import { encodeCost } from '../../messages/cost.ts';
import { encodeProgress } from '../../messages/json-value.ts';
import type { PendingCalls } from '../../transport/pending-calls.ts';

export interface ReporterParts {
  readonly kind: ReportKind;
  readonly pending: PendingCalls;
  /** Queues a report. `read` returns the JSON text, and is called when the request is built. */
  readonly send: (read: () => string) => Promise<void>;
  /** Called for the first failure only. Never throws. */
  readonly onError: (error: unknown) => void;
}

const DONE = Promise.resolve();

/** Sends the progress or the cost of one delivery, one report at a time. Each report carries the latest value. */
export class ValueReporter {
  readonly #parts: ReporterParts;
  #json = '';
  /** The report that has not read the value yet. */
  #queued: Promise<void> | undefined;
  /** The latest report, until it has finished. */
  #last: Promise<void> | undefined;
  /** `unsent` if the latest report failed with a transient error, and `refused` after a permanent one. */
  #failure: 'unsent' | 'refused' | undefined;
  #hasReported = false;

  constructor(parts: ReporterParts) {
    this.#parts = parts;
  }

  /** Resolves when this value or a later one is stored, or has failed to be. Never throws or rejects. */
  set(value: unknown): Promise<void> {
    try {
      this.#json = this.#parts.kind === 'costs' ? encodeCost(value) : encodeProgress(value);
    } catch (error) {
      this.#report(error);
      return DONE;
    }
    return this.#queued ?? this.#queue();
  }

  /** Returns a promise if the latest value is not stored yet. The promise never rejects. */
  flush(): Promise<void> | undefined {
    return this.#last ?? (this.#failure === 'unsent' ? this.#queue() : undefined);
  }

  #queue(): Promise<void> {
    if (this.#failure === 'refused') return DONE;
    try {
      this.#parts.pending.hold();
    } catch (error) {
      this.#report(error);
      return DONE;
    }
    const report: Promise<void> = this.#send(this.#last).then(() => {
      if (this.#last === report) this.#last = undefined;
      return this.#parts.pending.leave(0);
    });
    this.#queued = report;
    this.#last = report;
    return report;
  }

  async #send(previous: Promise<void> | undefined): Promise<void> {
    await previous;
    let json: string | undefined;
    const read = (): string => {
      if (json === undefined) this.#queued = undefined;
      return (json ??= this.#json);
    };
    try {
      if (this.#failure === 'refused') return;
      await this.#parts.send(read);
      this.#failure = undefined;
    } catch (error) {
      this.#failure = error instanceof RrmqError && error.retryable ? 'unsent' : 'refused';
      this.#report(error);
    }
  }

  #report(error: unknown): void {
    if (this.#hasReported) return;
    this.#hasReported = true;
    this.#parts.onError(error);
  }
}
