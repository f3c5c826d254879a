import type { NodeTimers } from '@rrmq/raft';

/** Smaller bodies never wait, because a socket's own buffers are as large. */
const LARGE_BYTES_MIN = 128 * 1024;

/** A transfer loses its turn after this long, so that a slow client cannot block the others. */
export const TURN_MS_MAX = 2_000;

/**
 * A transfer starts without a turn after this long, before it would count as stalled. The limits on
 * buffered bytes still apply.
 */
export const WAIT_MS_MAX = 45_000;

interface Transfer {
  readonly bytes: number;
  readonly start: () => void;
  cancelTimer: () => void;
}

/**
 * Makes large uploads or deliveries take turns in the order of their arrival. A node copies each
 * body several times, so a burst of them would not fit a small memory budget.
 */
export class LargeTransfers {
  readonly #timers: Pick<NodeTimers, 'after'>;
  readonly #bytesMax: number;
  readonly #waiting = new Set<Transfer>();
  readonly #running = new Set<Transfer>();
  #runningBytes = 0;

  constructor(timers: Pick<NodeTimers, 'after'>, bytesMax: number) {
    this.#timers = timers;
    this.#bytesMax = bytesMax;
  }

  get isLimited(): boolean {
    return this.#bytesMax !== Infinity;
  }

  needsTurn(bytes: number): boolean {
    return this.isLimited && bytes >= LARGE_BYTES_MIN;
  }

  /**
   * Calls `start` when the transfer has its turn, which can be at once. `onDone` registers a callback
   * for the end of the request. A request that ends while it waits is never started.
   */
  enqueue(bytes: number, request: { onDone(callback: () => void): void }, start: () => void): void {
    const cancelTimer = this.#timers.after(WAIT_MS_MAX, () => {
      this.#end(transfer);
      start();
    });
    const transfer: Transfer = { bytes, start, cancelTimer };
    this.#waiting.add(transfer);
    request.onDone(() => this.#end(transfer));
    this.#startNext();
  }

  #startNext(): void {
    for (const transfer of this.#waiting) {
      const fits = this.#runningBytes + transfer.bytes <= this.#bytesMax;
      if (!fits && this.#running.size > 0) return;
      this.#waiting.delete(transfer);
      this.#running.add(transfer);
      this.#runningBytes += transfer.bytes;
      transfer.cancelTimer();
      transfer.cancelTimer = this.#timers.after(TURN_MS_MAX, () => this.#end(transfer));
      transfer.start();
    }
  }

  #end(transfer: Transfer): void {
    transfer.cancelTimer();
    this.#waiting.delete(transfer);
    if (this.#running.delete(transfer)) this.#runningBytes -= transfer.bytes;
    this.#startNext();
  }
}
