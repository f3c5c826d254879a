/** Counts bytes in total and by group, such as a topic. */
export class ByteTotals {
  total = 0;
  readonly #byGroup = new Map<string, number>();

  get(group: string): number {
    return this.#byGroup.get(group) ?? 0;
  }

  add(group: string, bytes: number): void {
    this.total += bytes;
    const sum = this.get(group) + bytes;
    if (sum === 0) this.#byGroup.delete(group);
    else this.#byGroup.set(group, sum);
  }
}
