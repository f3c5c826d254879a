/*
 * Remembers that a limit has just held a topic's backlog. Between an ack and the next receive, a topic looks as if it
 * lacked workers, although the same limit is reached again a moment later.
 */
import type { LimitKind } from '../views/queue-view.ts';

/** A worker with a free slot receives the next job well within this time. */
const RECENT_MS = 1000;

export class RecentLimit {
  #kind: 'concurrency' | 'rate' | 'keys' | undefined;
  #at = 0;
  #readyCount = 0;
  #keyRateAt = -Infinity;

  note(kind: 'concurrency' | 'rate' | 'keys', at: number, readyCount: number): void {
    this.#kind = kind;
    this.#at = at;
    this.#readyCount = readyCount;
  }

  /** Records that ready messages have waited until now for the rate limit of their key. */
  noteKeyRate(at: number): void {
    this.#keyRateAt = at;
  }

  forget(): void {
    this.#kind = undefined;
  }

  /** Returns the limit, unless most of the present backlog has arrived since. */
  read(now: number, readyCount: number): LimitKind | undefined {
    if (now - this.#at >= RECENT_MS || this.#readyCount * 2 <= readyCount) return undefined;
    if (this.#kind !== 'keys') return this.#kind;
    return now - this.#keyRateAt < RECENT_MS ? 'key-rate' : 'key-concurrency';
  }
}
