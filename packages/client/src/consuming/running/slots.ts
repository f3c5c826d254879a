import type { Member, Share, SharedSlots } from '../shared-slots.ts';

/** Counts the concurrency slots of a consumer. Only `HandlerRun` takes and returns them. */
export class Slots {
  /** The number of slots. If it is lowered, the runs keep the slots that they have. */
  limit: number;
  /** Exists if each run also needs one of the shared slots. */
  share: Share | undefined;
  readonly #onFree: () => void;
  #taken = 0;

  constructor(limit: number, onFree: () => void) {
    this.limit = limit;
    this.#onFree = onFree;
  }

  /** The number of free slots, which is negative while more than `limit` are taken. */
  get free(): number {
    const allowed = this.limit - this.#taken;
    return this.share === undefined ? allowed : Math.min(allowed, this.share.available);
  }

  join(shared: SharedSlots, demand: Omit<Member, 'countTaken' | 'countAllowed'>): void {
    this.share = shared.join({
      ...demand,
      countTaken: () => this.#taken,
      countAllowed: () => this.limit - this.#taken,
    });
  }

  take(): void {
    this.#taken++;
    this.share?.noteTaken();
  }

  giveBack(): void {
    this.#taken--;
    this.share?.noteFreed();
    this.#onFree();
  }
}
