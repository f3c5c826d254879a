import type { SimRandom } from '@rrmq/raft/testing';

/** Picks a random item. If the list is empty, returns `undefined` without advancing the generator. */
export function maybePick<T>(random: SimRandom, items: readonly T[]): T | undefined {
  return items.length === 0 ? undefined : items[random.between(0, items.length - 1)];
}

export function pick<T>(random: SimRandom, items: readonly T[]): T {
  return maybePick(random, items) ?? nothingToPick();
}

export function pickWeighted<T extends { readonly weight: number }>(
  random: SimRandom,
  items: readonly T[],
): T {
  let left = random.next() * items.reduce((sum, { weight }) => sum + weight, 0);
  for (const item of items) {
    left -= item.weight;
    if (left < 0) return item;
  }
  return items.at(-1) ?? nothingToPick();
}

/** Returns a secret for lease tokens. */
export const newSecret = (random: SimRandom): Uint8Array =>
  Uint8Array.from({ length: 16 }, () => random.between(0, 255));

function nothingToPick(): never {
  throw new RangeError('cannot pick from an empty list');
}
