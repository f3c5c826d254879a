import type { NodeTimers } from '@rrmq/raft';
import { ByteTotals } from './byte-totals.ts';

/** Smaller bodies never wait, because a socket's own buffers are as large. */
export const LARGE_BYTES_MIN = 128 * 1024;

/** A transfer loses its turn after this long, so that a slow client cannot block the others. */
export const TURN_MS_MAX = 2_000;

/**
 * A transfer starts without a turn after this long, before it would count as stalled. The limits on
 * buffered bytes still apply.
 */
export const WAIT_MS_MAX = 45_000;

/** Up to this size, a transfer does not wait for other groups. That covers a full batch of acks. */
const OVERTAKING_BYTES_MAX = 2 * 1024 * 1024;

interface Transfer {
  readonly group: string;
  readonly bytes: number;
  readonly start: () => void;
  cancelTimer: () => void;
}

/**
 * Makes large uploads or pops take turns in the order of their arrival. A node copies each
 * body several times, so a burst of them would not fit a small memory budget. A group, which is one
 * endpoint of one topic, may overtake the others with one moderate transfer at a time.
 */
export class LargeTransfers {
  readonly #timers: Pick<NodeTimers, 'after'>;
  readonly #bytesMax: number;
  readonly #afterFreed: (then: () => void) => void;
  readonly #waiting = new Set<Transfer>();
  readonly #running = new Set<Transfer>();
  readonly #runningBytes = new ByteTotals();

  /** When a turn ends, the next one waits for `afterFreed`, because the node can hold a body longer than its request lasts. */
  constructor(
    timers: Pick<NodeTimers, 'after'>,
    bytesMax: number,
    afterFreed = (then: () => void): void => then(),
  ) {
    this.#afterFreed = afterFreed;
    this.#timers = timers;
    this.#bytesMax = bytesMax;
  }

  needsTurn(bytes: number): boolean {
    return this.#bytesMax !== Infinity && bytes >= LARGE_BYTES_MIN;
  }

  /**
   * Calls `start` when the transfer has its turn, which can be at once. `onDone` registers a callback
   * for the end of the request. A request that ends while it waits is never started.
   */
  enqueue(
    group: string,
    bytes: number,
    request: { onDone(callback: () => void): void },
    start: () => void,
  ): void {
    const cancelTimer = this.#timers.after(WAIT_MS_MAX, () => {
      this.#end(transfer);
      start();
    });
    const transfer: Transfer = { group, bytes, start, cancelTimer };
    this.#waiting.add(transfer);
    request.onDone(() => this.#end(transfer));
    this.#startNext();
  }

  #startNext(): void {
    let isFirst = true;
    for (const transfer of this.#waiting) {
      const fits = this.#runningBytes.total + transfer.bytes <= this.#bytesMax;
      const hasTurn = isFirst && (fits || this.#running.size === 0);
      if (!hasTurn && !this.#mayOvertake(transfer)) {
        isFirst = false;
        continue;
      }
      this.#waiting.delete(transfer);
      this.#running.add(transfer);
      this.#runningBytes.add(transfer.group, transfer.bytes);
      transfer.cancelTimer();
      transfer.cancelTimer = this.#timers.after(TURN_MS_MAX, () => this.#end(transfer));
      transfer.start();
    }
  }

  #mayOvertake({ group, bytes }: Transfer): boolean {
    if (bytes > OVERTAKING_BYTES_MAX || this.#runningBytes.get(group) > 0) return false;
    return this.#runningBytes.total + bytes <= this.#bytesMax + 2 * OVERTAKING_BYTES_MAX;
  }

  #end(transfer: Transfer): void {
    transfer.cancelTimer();
    this.#waiting.delete(transfer);
    if (!this.#running.has(transfer)) return this.#startNext();
    this.#afterFreed(() => {
      if (this.#running.delete(transfer)) this.#runningBytes.add(transfer.group, -transfer.bytes);
      this.#startNext();
    });
  }
}
