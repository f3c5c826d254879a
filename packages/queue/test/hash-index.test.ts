import { equal } from 'node:assert/strict';
import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { HashIndex } from '../src/collections/hash-index.ts';

it('behaves like a Map while it grows and shrinks', () => {
  const someHash = fc.oneof(
    fc.nat(200),
    fc.nat(200).map((number) => 2 ** 32 - 1 - number),
  );
  const someRuns = fc.array(fc.tuple(fc.boolean(), fc.array(someHash, { size: 'large' })));
  fc.assert(
    fc.property(fc.integer(), someRuns, (seed, runs) => {
      const index = new HashIndex(seed);
      const map = new Map<number, number>();
      for (const [position, [adds, hashes]] of runs.entries()) {
        for (const hash of hashes) {
          if (adds) {
            equal(index.add(hash, position + 1), !map.has(hash));
            map.set(hash, map.get(hash) ?? position + 1);
          } else {
            index.delete(hash);
            map.delete(hash);
            equal(index.get(hash), 0);
          }
        }
        for (const [hash, value] of map) equal(index.get(hash), value);
        expect(index.size).toBe(map.size);
      }
    }),
  );
});
