import { TWO_32 } from '../bytes/byte-reader.ts';

const { imul } = Math;

/** The fields of an item, which are texts or safe integers. Joining them would cost more than hashing them. */
export type Item = readonly (string | number)[];

/**
 * Checks whether two differently ordered lists contain the same items, without storing either list. It compares the
 * item counts and the sums of the item hashes. Two different lists of equal length match by accident with probability
 * 2^-64.
 */
export class MatchedSet {
  /** Number of expected items. */
  expected = 0;
  found = 0;
  #low = 0;
  #high = 0;
  /** The two halves of the current item's hash. */
  #itemLow = 0;
  #itemHigh = 0;

  get isMatched(): boolean {
    return this.expected === this.found && this.#low === 0 && this.#high === 0;
  }

  /** Adds an item to the list of expected items. `times` is the number of copies to add. */
  addExpected(item: Item, times = 1): void {
    this.expected += times;
    this.#add(item, times);
  }

  /** Adds an item to the list of found items. `times` is the number of copies to add. */
  addFound(item: Item, times = 1): void {
    this.found += times;
    this.#add(item, -times);
  }

  #add(item: Item, times: number): void {
    this.#itemLow = 0x811c9dc5 | 0;
    this.#itemHigh = 0x9e3779b9 | 0;
    for (const field of item) {
      if (typeof field === 'number') this.#hashNumber(field);
      else this.#hashText(field);
    }
    this.#low = (this.#low + imul(mixed(this.#itemLow), times)) | 0;
    this.#high = (this.#high + imul(mixed(this.#itemHigh ^ this.#itemLow), times)) | 0;
  }

  #hashText(text: string): void {
    this.#hashUnit(text.length);
    for (let at = 0; at < text.length; at += 1) this.#hashUnit(text.charCodeAt(at));
  }

  /** Hashes 16 bits at a time, because a multiplication carries a difference only to higher bits. */
  #hashNumber(value: number): void {
    const high = Math.floor(value / TWO_32);
    this.#hashUnit(value & 0xffff);
    this.#hashUnit(value >>> 16);
    this.#hashUnit(high & 0xffff);
    this.#hashUnit(high >>> 16);
  }

  #hashUnit(unit: number): void {
    this.#itemLow = imul(this.#itemLow ^ unit, 0x01000193);
    this.#itemHigh = imul(this.#itemHigh ^ unit, 0x85ebca6b);
  }
}

/** Applies the MurmurHash3 finalizer, which makes every output bit depend on every input bit. */
function mixed(hash: number): number {
  let value = imul(hash ^ (hash >>> 16), 0x85ebca6b);
  value = imul(value ^ (value >>> 13), 0xc2b2ae35);
  return value ^ (value >>> 16);
}
