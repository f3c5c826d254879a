/**
 * Decides whose job timeout applies while the event loop is blocked. All consumers of a process
 * share the event loop, and a handler that blocks it within its own timeout must not cost another
 * consumer its jobs.
 *
 * The blocking handler is known only until its first `await`. After that, it may belong to any
 * consumer that has a job, so the longest limit among those consumers applies.
 */
import { type Timer, clearInterval, performance, setInterval } from '../../platform/timers.ts';
import type { BlockingMemory } from './lease-thread-protocol.ts';

const TICK_MS = 100;

/** A shorter delay of the event loop is ordinary load, which counts toward every job timeout. */
const BLOCK_MS_MIN = 250;

/** Bounds the excused time per attempt, because the timed handler may itself be the one that blocks. */
const EXCUSED_MS_MAX = 3_600_000;

let memory: BlockingMemory | undefined;
const members = new Set<BlockingMember>();
/** The number of consumers that have a job, by their limit. */
const busyCounts = new Map<number, number>();
/** The longest limit in `busyCounts`. */
let busyLimitMs = 0;
/** Whether a handler is on the call stack. */
let isCalling = false;
let timer: Timer | undefined;
let tickedMs = 0;
let ticks = 0;

/** Returns the memory that the lease threads read. */
export const getBlockingMemory = (): BlockingMemory =>
  (memory ??= {
    calls: new Int32Array(new SharedArrayBuffer(4)),
    allowedMs: new Float64Array(new SharedArrayBuffer(8)),
  });

/** One consumer's use of the event loop. */
export class BlockingMember {
  /** For how long other consumers may have blocked the event loop so far. */
  #excusedMs = 0;
  readonly #limitMs: number;
  readonly #isTimed: boolean;
  readonly #memory = getBlockingMemory();
  #isBusy = false;
  /** The latest tick before the consumer's last job ended. */
  #busyTick = -1;

  /** `limitMs` is how long a handler of the consumer may block. */
  constructor(limitMs: number, isTimed: boolean) {
    this.#limitMs = limitMs;
    this.#isTimed = isTimed;
  }

  join(): void {
    members.add(this);
    BlockingMember.#updateTimer();
  }

  leave(): void {
    this.setBusy(false);
    members.delete(this);
    BlockingMember.#updateTimer();
  }

  /** Records whether the consumer has a job that the application is working on. */
  setBusy(isBusy: boolean): void {
    if (isBusy === this.#isBusy || !members.has(this)) return;
    this.#isBusy = isBusy;
    this.#busyTick = ticks;
    busyCounts.set(this.#limitMs, (busyCounts.get(this.#limitMs) ?? 0) + (isBusy ? 1 : -1));
    busyLimitMs = 0;
    for (const [limitMs, count] of busyCounts)
      if (count > 0) busyLimitMs = Math.max(busyLimitMs, limitMs);
    if (!isCalling) this.#memory.allowedMs[0] = busyLimitMs;
  }

  /** Records that a handler is about to run, until it returns or reaches its first `await`. */
  enterHandler(): void {
    isCalling = true;
    this.#memory.allowedMs[0] = this.#limitMs;
    Atomics.add(this.#memory.calls, 0, 1);
  }

  leaveHandler(): void {
    isCalling = false;
    this.#memory.allowedMs[0] = busyLimitMs;
  }

  /** Returns a function that tells how much of the time since this call does not count toward a job timeout. */
  startExcusing(): () => number {
    const sinceMs = this.#readExcusedMs();
    return () => Math.min(this.#readExcusedMs() - sinceMs, EXCUSED_MS_MAX);
  }

  #readExcusedMs(): number {
    // After a block, the timer of a job timeout can fire before the tick.
    if (timer !== undefined && performance.now() - tickedMs >= BLOCK_MS_MIN) BlockingMember.#tick();
    return this.#excusedMs;
  }

  /** Watches for blocks only while one consumer can affect the timeouts of another. */
  static #updateTimer(): void {
    const isNeeded = members.size > 1 && [...members].some((each) => each.#isTimed);
    if (isNeeded === (timer !== undefined)) return;
    clearInterval(timer);
    tickedMs = performance.now();
    timer = isNeeded ? setInterval(BlockingMember.#tick, TICK_MS).unref() : undefined;
  }

  static readonly #tick = (): void => {
    const now = performance.now();
    const blockedMs = now - tickedMs;
    if (blockedMs >= BLOCK_MS_MIN) {
      const [first, second] = [...members]
        .filter((each) => each.#isBusy || each.#busyTick === ticks)
        .toSorted((one, other) => other.#limitMs - one.#limitMs);
      for (const member of members) {
        const other = member === first ? second : first;
        if (other !== undefined) member.#excusedMs += Math.min(blockedMs, other.#limitMs);
      }
    }
    tickedMs = now;
    ticks++;
  };
}
