export const { imul } = Math;

/**
 * Whether two lists, each in an order of its own, hold the same things, without keeping either: what should be there
 * is counted against what is there, and so are sums of hashes. Lists that differ by accident, and not in number, are
 * taken for the same once in 2^64 times.
 */
export class MatchedSet {
  #owed = 0;
  #held = 0;
  #low = 0;
  #high = 0;

  /** How many things should be there; `held` is how many were found to be there. */
  get owed(): number {
    return this.#owed;
  }

  get held(): number {
    return this.#held;
  }

  get isMatched(): boolean {
    return this.#owed === this.#held && this.#low === 0 && this.#high === 0;
  }

  /** So many of these should be there. */
  owe(thing: string, times = 1): void {
    this.#owed += times;
    this.#add(thing, times);
  }

  /** So many of these are there. */
  hold(thing: string, times = 1): void {
    this.#held += times;
    this.#add(thing, -times);
  }

  #add(thing: string, times: number): void {
    let low = 0x811c9dc5 | 0;
    let high = 0x9e3779b9 | 0;
    for (let at = 0; at < thing.length; at += 1) {
      const unit = thing.charCodeAt(at);
      low = imul(low ^ unit, 0x01000193);
      high = imul(high ^ unit, 0x85ebca6b);
    }
    this.#low = (this.#low + imul(mixed(low), times)) | 0;
    this.#high = (this.#high + imul(mixed(high ^ low), times)) | 0;
  }
}

/** Each bit depends on each bit: the end of MurmurHash3. */
function mixed(hash: number): number {
  let value = imul(hash ^ (hash >>> 16), 0x85ebca6b);
  value = imul(value ^ (value >>> 13), 0xc2b2ae35);
  return value ^ (value >>> 16);
}
