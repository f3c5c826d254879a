import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost } from '@rrmq/queue';
import * as fc from 'fast-check';
import { type ListFormat, PagedList } from '../src/state/persistence/paged-list.ts';
import { Rows } from '../src/state/persistence/rows.ts';
import { RowKind, endOf, lastU64Of, slotPrefix } from '../src/store/keys.ts';
import { beginFlush } from './support/flushed-rows.ts';

const PREFIX = slotPrefix(RowKind.turn, 1);
const PAGE_ENTRIES = 3;

/** Multiples of 7 stand for entries that need their own row. */
const format: ListFormat<{ number: number }> = {
  width: 2,
  toCells: ({ number }, cells) => void cells.push(number, 'unused'),
  fromCells: (cells, at) => ({ number: cells[at] as number }),
  pageEntries: PAGE_ENTRIES,
  canPack: ({ number }) => number % 7 !== 0,
  encode: (entries) => Buffer.from(JSON.stringify(entries)),
  decode: (_, value) => JSON.parse(value.toString()) as { number: number }[],
};

async function open(mayPack: boolean) {
  const store = await new MemoryStoreHost().open(1);
  const rows = new Rows(store);
  const space = { rows, format, prefixOf: () => PREFIX, mayPack: () => mayPack };
  const listOf = (storedCount: number) =>
    new PagedList(space, 1, { entries: [], headCount: 0, storedCount, floor: 0 });
  const flush = async () => {
    const changes = beginFlush(rows);
    await store.write([], changes).flushed;
    rows.commitFlush();
    return changes.length;
  };
  const pages = () =>
    store
      .rows(PREFIX, endOf(PREFIX), { entries: Infinity, bytes: Infinity })
      .map(({ key, value }) => ({ last: lastU64Of(key), entries: format.decode(0, value) }));
  return { listOf, flush, pages };
}

const someSteps = fc.array(
  fc.tuple(
    fc.constantFrom(...'append append append toggle toggle shift shift flush reopen'.split(' ')),
    fc.nat(1000),
  ),
  { maxLength: 200, size: 'max' },
);

describe('a paged list', () => {
  it.each([true, false])('behaves like a sorted array (packed: %s)', async (mayPack) => {
    const property = fc.asyncProperty(someSteps, async (steps) => {
      const { listOf, flush, pages } = await open(mayPack);
      let list = listOf(0);
      let [expected, highest]: [number[], number] = [[], 1];
      for (const [kind, random] of steps) {
        const number = kind === 'shift' ? list.first()?.number : 1 + (random % highest);
        if (kind === 'shift') equal(number, expected[0]);
        if (kind === 'append') {
          highest += 1 + (random % 3);
          list.append({ number: highest });
          expected.push(highest);
        } else if (kind === 'flush') await flush();
        else if (kind === 'reopen') {
          list.spill();
          await flush();
          const stored = pages().flatMap(({ entries }) => entries.map((each) => each.number));
          deepEqual(stored, expected);
          for (const { last, entries } of pages()) {
            equal(entries.at(-1)?.number, last);
            ok(entries.length === 1 || (mayPack && entries.every(format.canPack)));
          }
          list = listOf(random % 2 === 0 ? Infinity : expected.length);
        } else if (number !== undefined && expected.includes(number)) {
          if (number % 7 === 0) deepEqual(list.findUnpacked(number), { number });
          list.remove(number);
          expected = expected.filter((other) => other !== number);
        } else if (number !== undefined) {
          list.insert({ number });
          expected = [...expected, number].toSorted((a, b) => a - b);
        }
        ok(list.ends().entries.length <= 9 + 2 * PAGE_ENTRIES);
      }
      for (const number of expected) {
        equal(list.first()?.number, number);
        list.remove(number);
      }
      equal(list.first(), undefined);
    });
    await fc.assert(property, { seed: 41, numRuns: 200 });
  });

  it('writes one row per page of appended entries', async () => {
    const { listOf, flush } = await open(true);
    const list = listOf(0);
    for (let at = 0; at < 100 * PAGE_ENTRIES; at += 1) list.append({ number: 7 * at + 1 });
    list.spill();
    expect(await flush()).toBe(100);
  });
});
