import { assert } from '@rrmq/raft/internal';

/** An entry in a `Deadlines` list. The list manages these fields, and an entry can be in only one list at a time. */
export interface DeadlineEntry {
  dueAtMs: number;
  previous: DeadlineEntry | undefined;
  next: DeadlineEntry | undefined;
  /** Called once when the deadline passes, after the entry has been removed from the list. */
  expire(): void;
}

/**
 * A linked list of deadlines that share one delay, so insertion order is also expiry order. Adding or removing an entry
 * costs a few assignments, and one timer serves the whole list. An entry may expire slightly late, but never early.
 */
export class Deadlines {
  readonly #delayMs: number;
  #first: DeadlineEntry | undefined;
  #last: DeadlineEntry | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  enter(entry: DeadlineEntry): void {
    entry.dueAtMs = performance.now() + this.#delayMs;
    entry.previous = this.#last;
    entry.next = undefined;
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    if (this.#timer === undefined) this.#arm(this.#delayMs);
  }

  /** Removes an entry, which must be in the list. */
  leave(entry: DeadlineEntry): void {
    const { previous, next } = entry;
    assert(
      previous !== undefined || this.#first === entry,
      'an entry must be in the deadline list to be removed from it',
    );
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    entry.previous = undefined;
    entry.next = undefined;
  }

  /** Cancels the timer. Call this once no request is left. */
  stop(): void {
    clearTimeout(this.#timer);
  }

  #arm(delayMs: number): void {
    // The timer need not keep the process alive, because each waiting client has an open connection.
    this.#timer = setTimeout(() => this.#expireDue(), Math.ceil(delayMs)).unref();
  }

  #expireDue(): void {
    const nowMs = performance.now();
    this.#timer = undefined;
    while (this.#first !== undefined && this.#first.dueAtMs <= nowMs) {
      const entry = this.#first;
      this.leave(entry);
      entry.expire();
    }
    if (this.#first !== undefined && this.#timer === undefined)
      this.#arm(this.#first.dueAtMs - nowMs);
  }
}
