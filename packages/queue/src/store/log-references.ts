import { placeKey } from './keys.ts';
import { ensureComplete, openValue, sealed } from './sealing.ts';
import { type Change, type StoreEntry, type StoreReader, portionsOf } from './store-map.ts';

/**
 * Which topics have bodies in the log. No other keys stand behind these, and who reads a state does not see them:
 *
 *     key       | u8 240 | u64 place |
 *     value     | u8 version = 1 | u64 sequence | u64 entry | u32 crc32 |
 */
const KEY_KIND = 240;
/** Behind all that a state is made of. */
export const REFERENCES_KEY = Buffer.from([KEY_KIND]);
const VERSION = 1;

/** No message before `sequence` has its body in the log, and none in an entry before `entry`. */
export interface Reference {
  readonly sequence: number;
  readonly entry: number;
}

export type PlacedReference = readonly [place: number, reference: Reference];

/** The references of all places to the log. */
export class LogReferences {
  readonly #places = new Map<number, Reference>();
  #first: number | undefined;

  constructor(store: StoreReader) {
    for (const entries of portionsOf(store, REFERENCES_KEY, Buffer.from([KEY_KIND + 1]))) {
      for (const entry of entries) this.#places.set(placeOf(entry), decode(entry));
    }
    this.settle();
  }

  /** No place speaks of an entry before this one. */
  get first(): number | undefined {
    return this.#first;
  }

  has(place: number): boolean {
    return this.#places.has(place);
  }

  /** The references to entries up to this one. */
  through(entry: number): PlacedReference[] {
    return [...this.#places].filter(([, reference]) => reference.entry <= entry);
  }

  /** The store knows this by now: a place has its first body in the log, others than before, or none. */
  note(place: number, reference: Reference | undefined): void {
    if (reference === undefined) {
      this.#places.delete(place);
      return;
    }
    this.#places.set(place, reference);
    this.#first = Math.min(this.#first ?? Infinity, reference.entry);
  }

  /** Finds `first` anew, once what was there is gone. */
  settle(): void {
    this.#first = undefined;
    for (const { entry } of this.#places.values()) {
      if (this.#first === undefined || entry < this.#first) this.#first = entry;
    }
  }
}

/** What the store is told of a place. */
export function referenceChange(place: number, reference: Reference | undefined): Change {
  const key = placeKey(KEY_KIND, place);
  if (reference === undefined) return { key, value: undefined };
  const { sequence, entry } = reference;
  return sealed(key, VERSION, (to) => to.u64(sequence).u64(entry));
}

const placeOf = ({ key }: StoreEntry): number => Number(key.readBigUInt64BE(1));

function decode(entry: StoreEntry): Reference {
  const { reader } = openValue(entry, [VERSION]);
  const reference = { sequence: reader.u64(), entry: reader.u64() };
  ensureComplete(reader, entry.key);
  return reference;
}
