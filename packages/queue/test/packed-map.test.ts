import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { PackedMap } from '../src/collections/packed-map.ts';

/** The first two keys have the same FNV-1a hash. */
const KEYS = ['costarring', 'liquid', '', 'ü', '€'.repeat(60), '😀', 'i1-1'];

const add = (map: PackedMap, keys: string[], text: string): void =>
  map.add(keys, 4 + Buffer.byteLength(text), (to) => void to.field(text));

it('a packed map finds what a Map finds', () => {
  const addition = fc.tuple(fc.subarray(KEYS), fc.string({ unit: 'grapheme', maxLength: 200 }));
  fc.assert(
    fc.property(fc.array(fc.option(addition), { minLength: 20 }), (operations) => {
      const map = new PackedMap();
      const model = new Map<string, string>();
      for (const operation of operations) {
        if (operation === null) for (const each of [map, model]) each.clear();
        else {
          add(map, ...operation);
          for (const key of operation[0]) model.set(key, operation[1]);
        }
        expect(KEYS.map((key) => map.find(key)?.text())).toEqual(KEYS.map((key) => model.get(key)));
      }
    }),
  );
});

it('a packed map holds more keys than it has buckets', () => {
  const map = new PackedMap();
  const keys = Array.from({ length: 70_000 }, (_, number) => `i1-${number}`);
  for (const key of keys) add(map, [key], key);
  expect(keys.filter((key) => map.find(key)?.text() !== key)).toEqual([]);
});
