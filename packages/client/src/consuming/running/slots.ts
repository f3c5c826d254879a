/** Counts the concurrency slots of a consumer. Only `HandlerRun` takes and returns them. */
export class Slots {
  /** The number of slots. If it is lowered, the runs keep the slots that they have. */
  limit: number;
  readonly #onFree: () => void;
  #taken = 0;

  constructor(limit: number, onFree: () => void) {
    this.limit = limit;
    this.#onFree = onFree;
  }

  /** The number of free slots, which is negative while more than `limit` are taken. */
  get free(): number {
    return this.limit - this.#taken;
  }

  take(): void {
    this.#taken++;
  }

  giveBack(): void {
    this.#taken--;
    this.#onFree();
  }
}
