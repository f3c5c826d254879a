/**
 * The decoded rows that have changed since the last flush, by slot and number. Every ack looks up several of them, and
 * numbers are much cheaper to look up than row keys.
 */
export class OpenRows<Row> {
  readonly #bySlot = new Map<number, Map<number, Row>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(slot: number, number: number): Row | undefined {
    return this.#bySlot.get(slot)?.get(number);
  }

  /** Adds a row, which must not be open yet. */
  add(slot: number, number: number, row: Row): Row {
    const rows = this.#bySlot.get(slot) ?? new Map<number, Row>();
    this.#bySlot.set(slot, rows.set(number, row));
    this.#size += 1;
    return row;
  }

  /** Removes a row, and returns whether it was open. */
  delete(slot: number, number: number): boolean {
    const wasOpen = this.#bySlot.get(slot)?.delete(number) === true;
    if (wasOpen) this.#size -= 1;
    return wasOpen;
  }

  /** Removes and returns the rows of one slot. */
  take(slot: number): Row[] {
    const rows = [...(this.#bySlot.get(slot)?.values() ?? [])];
    this.#bySlot.delete(slot);
    this.#size -= rows.length;
    return rows;
  }

  /** Removes and returns all rows. */
  takeAll(): Row[] {
    const all = [...this.#bySlot.values()].flatMap((rows) => [...rows.values()]);
    this.#bySlot.clear();
    this.#size = 0;
    return all;
  }
}
