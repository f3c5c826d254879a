import type { MessageRun } from './message-run.ts';

/** Messages whose sequences lie side by side are kept together, in blocks of so many. */
export const BLOCK_MESSAGES = 64;

/** The first sequence of the block in which a message lies. */
export const blockOf = (sequence: number): number => sequence - (sequence % BLOCK_MESSAGES);
/** Messages whose sequences lie in one block, as runs in their order. */
export class MessageBlock {
  #runs: MessageRun[];

  constructor(runs: MessageRun[] = []) {
    this.#runs = runs;
  }

  get runs(): readonly MessageRun[] {
    return this.#runs;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** Adds messages, replacing those with the same sequences. */
  put(run: MessageRun): void {
    const last = this.#runs.at(-1);
    if (last === undefined || last.last < run.sequence) {
      this.#runs.push(run);
      return;
    }
    this.delete(run.sequence, run.last);
    const behind = this.#runs.findIndex(({ sequence }) => sequence > run.sequence);
    this.#runs.splice(behind === -1 ? this.#runs.length : behind, 0, run);
  }

  /** Removes messages `from … through`, as far as they are there. */
  delete(from: number, through: number): void {
    const [first] = this.#runs;
    if (first !== undefined && from <= first.sequence && first.last === through) {
      // Mostly messages go in the order in which they came.
      this.#runs.shift();
      return;
    }
    const runs = this.#runs;
    this.#runs = [];
    for (const run of runs) {
      const { sequence, last } = run;
      if (last < from || sequence > through) this.#runs.push(run);
      else {
        if (sequence < from) this.#runs.push(run.within(sequence, from - 1));
        if (last > through) this.#runs.push(run.within(through + 1, last));
      }
    }
  }

  /** The run that has this message. */
  find(sequence: number): MessageRun | undefined {
    const run = this.after(sequence);
    return run !== undefined && run.sequence <= sequence ? run : undefined;
  }

  /** The first run that has this message, or others behind it. */
  after(sequence: number): MessageRun | undefined {
    let [low, high] = [0, this.#runs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#runs[middle]?.last ?? 0) < sequence) low = middle + 1;
      else high = middle;
    }
    return this.#runs[low];
  }
}

const HALF = BLOCK_MESSAGES / 2;

/** Some positions of a block, a bit each. */
export class BlockPositions {
  #low: number;
  #high: number;

  constructor(low = 0, high = 0) {
    this.#low = low;
    this.#high = high;
  }

  /** The bits, from the lowest on. */
  get words(): readonly [low: number, high: number] {
    return [this.#low >>> 0, this.#high >>> 0];
  }

  get count(): number {
    let count = 0;
    for (const word of [this.#low, this.#high]) {
      for (let left = word; left !== 0; left &= left - 1) count += 1;
    }
    return count;
  }

  add(at: number): void {
    if (at < HALF) this.#low |= 1 << at;
    else this.#high |= 1 << (at - HALF);
  }

  /** Adds so many positions from this one on. */
  addAll(at: number, count: number): void {
    for (let next = at; next < at + count; next += 1) this.add(next);
  }

  has(at: number): boolean {
    return ((at < HALF ? this.#low >>> at : this.#high >>> (at - HALF)) & 1) === 1;
  }

  without(others: BlockPositions): BlockPositions {
    return new BlockPositions(this.#low & ~others.#low, this.#high & ~others.#high);
  }

  /** Ascending. */
  *[Symbol.iterator](): Generator<number> {
    for (let at = 0; at < BLOCK_MESSAGES; at += 1) if (this.has(at)) yield at;
  }
}

/** Sequences of messages. They usually come one after the other: then 64 of them cost as much as one. */
export class SequenceSet {
  /** By the first sequence of each. */
  readonly #blocks = new Map<number, BlockPositions>();
  /** The block that something was added to last. */
  #newest = { start: -1, positions: new BlockPositions() };
  #size = 0;
  /** None is higher. */
  #highest = -1;

  get size(): number {
    return this.#size;
  }

  /** Blocks with something in them, by their first sequences. */
  get blocks(): ReadonlyMap<number, BlockPositions> {
    return this.#blocks;
  }

  add(sequence: number): void {
    if (sequence > this.#highest) this.#highest = sequence;
    const at = sequence % BLOCK_MESSAGES;
    const { start } = this.#newest;
    const positions = start === sequence - at ? this.#newest.positions : this.#begin(sequence - at);
    if (positions.has(at)) return;
    positions.add(at);
    this.#size += 1;
  }

  /** Adds messages `first … last`. */
  addAll(first: number, last: number): void {
    for (let sequence = first; sequence <= last; sequence += 1) this.add(sequence);
  }

  has(sequence: number): boolean {
    if (sequence > this.#highest) return false;
    const at = sequence % BLOCK_MESSAGES;
    return this.#blocks.get(sequence - at)?.has(at) === true;
  }

  /** Visits each sequence, in the order in which the blocks were added. */
  each(tell: (sequence: number) => void): void {
    for (const [start, positions] of this.#blocks) for (const at of positions) tell(start + at);
  }

  #begin(start: number): BlockPositions {
    const positions = this.#blocks.get(start) ?? new BlockPositions();
    this.#blocks.set(start, positions);
    this.#newest = { start, positions };
    return positions;
  }
}
