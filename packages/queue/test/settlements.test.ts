import { equal } from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost, StoreCorrupt } from '@rrmq/queue';
import * as fc from 'fast-check';
import { SettledAs, Settlements } from '../src/state/leases/settlements.ts';
import { Rows } from '../src/state/persistence/rows.ts';
import { RowKind, slotPrefix, u64Text } from '../src/store/keys.ts';
import { beginFlush } from './support/flushed-rows.ts';

const REMEMBERED = 100_000;
const PAGE = 256;
const kinds = Object.values(SettledAs);
const howOf = (i: number): SettledAs => kinds[i % kinds.length] ?? SettledAs.ack;

async function begin() {
  const store = await new MemoryStoreHost().open(1);
  const rows = new Rows(store);
  const flush = async (settlements: Settlements): Promise<void> => {
    settlements.beginFlush();
    await store.write([], beginFlush(rows)).flushed;
    rows.commitFlush();
  };
  const pages = (): number => {
    const from = Buffer.from(slotPrefix(RowKind.settlements, 0), 'latin1');
    return store.range(from, Buffer.from([16]), { entries: Infinity, bytes: Infinity }).length;
  };
  return { rows, flush, pages };
}

describe('settlements', () => {
  it('are found unchanged across flushes and reloads', async () => {
    const someAdds = fc.array(
      fc.record({
        count: fc.integer({ min: 1, max: 300 }),
        event: fc.constantFrom('nothing', 'flush', 'reload'),
      }),
      { maxLength: 8 },
    );
    await fc.assert(
      fc.asyncProperty(someAdds, async (adds) => {
        const { rows, flush } = await begin();
        let settlements = new Settlements(rows, 1, 0);
        let added = 0;
        for (const { count, event } of adds) {
          for (let i = 0; i < count; i += 1) {
            // Sequences go up and down.
            settlements.add({ sequence: added ^ 7, delivery: 1 + (added % 3) }, howOf(added));
            added += 1;
          }
          if (event !== 'nothing') await flush(settlements);
          if (event === 'reload') settlements = new Settlements(rows, 1, settlements.count);
          for (let each = 0; each < added; each += 37) {
            equal(settlements.find({ sequence: each ^ 7, delivery: 1 + (each % 3) }), howOf(each));
            equal(settlements.find({ sequence: each ^ 7, delivery: 9 }), undefined);
          }
        }
        expect(settlements.count).toBe(added);
      }),
      { numRuns: 60 },
    );
  });

  it('return the latest one for a delivery, and distinguish sequences above 2^32', async () => {
    const settlements = new Settlements((await begin()).rows, 1, 0);
    const large = 2 ** 32 + 5;
    settlements.add({ sequence: 5, delivery: 1 }, SettledAs.nack);
    settlements.add({ sequence: large, delivery: 1 }, SettledAs.reject);
    settlements.add({ sequence: 5, delivery: 1 }, SettledAs.ack);
    expect(settlements.find({ sequence: 5, delivery: 1 })).toBe(SettledAs.ack);
    expect(settlements.find({ sequence: large, delivery: 1 })).toBe(SettledAs.reject);
    expect(settlements.find({ sequence: large + 2 ** 32, delivery: 1 })).toBeUndefined();
  });

  it('throw instead of returning wrong results when a page is missing', async () => {
    const { rows, flush } = await begin();
    const settlements = new Settlements(rows, 1, 0);
    for (let i = 1; i <= PAGE + 5; i += 1)
      settlements.add({ sequence: i, delivery: 1 }, SettledAs.ack);
    await flush(settlements);
    for (const page of [0, 1]) {
      const key = slotPrefix(RowKind.settlements, 1) + u64Text(page);
      const value = rows.get(key) ?? Buffer.alloc(0);
      rows.delete(key);
      const reloaded = new Settlements(rows, 1, settlements.count);
      expect(() => reloaded.find({ sequence: 7, delivery: 1 })).toThrow(StoreCorrupt);
      rows.put(key, value);
    }
    expect(new Settlements(rows, 1, settlements.count).find({ sequence: 7, delivery: 1 })).toBe(
      SettledAs.ack,
    );
  });

  it('keep exactly the last 100,000, and no unneeded page', async () => {
    const { rows, flush, pages } = await begin();
    const settlements = new Settlements(rows, 1, 0);
    const all = REMEMBERED + 3 * PAGE + 10;
    for (let i = 0; i < all; i += 1) settlements.add({ sequence: i, delivery: 1 }, howOf(i));
    await flush(settlements);
    const oldest = all - REMEMBERED;
    for (const each of [settlements, new Settlements(rows, 1, all)]) {
      expect(each.find({ sequence: oldest - 1, delivery: 1 })).toBeUndefined();
      expect(each.find({ sequence: oldest, delivery: 1 })).toBe(howOf(oldest));
      expect(each.find({ sequence: all - 1, delivery: 1 })).toBe(howOf(all - 1));
    }
    expect(pages()).toBeLessThanOrEqual(Math.ceil(REMEMBERED / PAGE) + 2);
  });

  it('from a bulk lookup are also evicted as newer ones arrive', async () => {
    const settlements = new Settlements((await begin()).rows, 1, 0);
    const add = (sequence: number) => settlements.add({ sequence, delivery: 1 }, SettledAs.ack);
    for (let i = 0; i < REMEMBERED; i += 1) add(i);
    const found = settlements.findMany([0, 1].map((sequence) => ({ sequence, delivery: 1 })));
    const known = () => [0, 1].map((sequence) => found({ sequence, delivery: 1 }));
    expect(known()).toEqual([SettledAs.ack, SettledAs.ack]);
    add(REMEMBERED);
    expect(known()).toEqual([undefined, SettledAs.ack]);
  });

  it('are looked up in bulk with one scan per page, even if every page may match', async () => {
    const { rows, flush } = await begin();
    const settlements = new Settlements(rows, 1, 0);
    // Each page has low and high sequences.
    const sequenceOf = (i: number) => (i * 7919) % 100_003;
    const all = 40 * PAGE;
    const named = Array.from({ length: all }, (_, i) => ({
      sequence: sequenceOf(i),
      delivery: 1 + (i % 3),
    }));
    for (const [i, name] of named.entries()) settlements.add(name, howOf(i));
    await flush(settlements);
    const reloaded = new Settlements(rows, 1, all);
    const never = named.map((name) => ({ ...name, delivery: 9 }));
    let looks = 0;
    const get = rows.get.bind(rows);
    rows.get = (key) => {
      looks += 1;
      return get(key);
    };
    const found = reloaded.findMany([...named, ...never]);
    expect(named.filter((name, i) => found(name) !== howOf(i))).toEqual([]);
    expect(never.filter((name) => found(name) !== undefined)).toEqual([]);
    // One read for the span of a page, and one for its entries.
    expect(looks).toBeLessThanOrEqual(2 * 40);
  });
});
