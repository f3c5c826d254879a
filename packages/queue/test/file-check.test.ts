import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { NodeStoreHost, StoreDamaged } from '@rrmq/queue';
import { damageDirectory, findText, flipBit } from '@rrmq/test-support/damage';
import { open } from 'lmdb';
import { checkStoreFile } from '../src/store/node-file-check.ts';
import { StoreFileReader } from '../src/store/node-file-reader.ts';
import { LmdbStore, openLmdb } from '../src/store/node-lmdb-store.ts';
import { sealRow } from '../src/store/sealing.ts';
import {
  chunksOf,
  create,
  install,
  machineAfter,
  openMachine,
  publish,
} from './support/commands.ts';
import { machineWithEveryRow } from './support/every-row.ts';
import { tempFolder } from './support/temp-folder.ts';

const check = async (file: string) =>
  checkStoreFile({ file: () => file, pause: async () => setImmediate() });

/** Returns scattered writes and deletions, some of which need overflow pages. */
const changesOf = (round: number, count: number) =>
  Array.from({ length: count }, (_, at) => {
    const number = (round * 7919 + at * 104_729) % 5000;
    const bytes = at % 50 === 0 ? 9000 : number % 301;
    const isDeleted = (round + at) % 3 === 2 || round % 20 > 14;
    return sealRow(`k${number}`, isDeleted ? undefined : Buffer.alloc(bytes, round + 1));
  });

async function openStore(folder = tempFolder()) {
  const file = join(folder, 'state-1.mdb');
  return { folder, file, store: new LmdbStore(file, await openLmdb(file)) };
}

async function readAll(folder: string): Promise<string> {
  const { store } = await openStore(folder);
  const entries = store.range(Buffer.of(0), Buffer.of(255), { entries: 1e6, bytes: 1e9 });
  await store.close();
  return Buffer.concat(entries.flatMap(({ key, value }) => [key, value])).toString('base64');
}

describe('checkStoreFile', () => {
  it('accepts an empty store, and one with every kind of record', async () => {
    const { folder, file, store } = await openStore();
    await store.close();
    await expect(check(file)).resolves.toBeUndefined();
    const machine = await machineWithEveryRow({ host: new NodeStoreHost(folder) });
    await machine.flush();
    await expect(check(file)).resolves.toBeUndefined();
    await machine.close();
  });

  it('accepts a store while its pages are freed and reused', async () => {
    const { file, store } = await openStore();
    let view = store.snapshot();
    for (let round = 0; round < 60; round += 3) {
      const write = async () => {
        for (const step of [0, 1, 2]) await store.write(changesOf(round + step, 800)).flushed;
      };
      await expect(Promise.all([write(), check(file)])).resolves.toHaveLength(2);
      // An open view makes the free list long.
      if (round % 15 === 6) view.close();
      if (round % 15 !== 12) continue;
      view = store.snapshot();
      view.get(Buffer.of(1));
    }
    await store.close();
  });

  it('reads pages of 16 KiB, which LMDB uses on some ARM systems', async () => {
    const folder = tempFolder();
    await open({
      path: join(folder, 'state-1.mdb'),
      pageSize: 16_384,
      overlappingSync: false,
    }).close();
    const { file, store } = await openStore(folder);
    for (const round of [0, 1, 2]) await store.write(changesOf(round, 800)).flushed;
    await store.write([sealRow('large', Buffer.from('needle'.padStart(50_000, '.')))]).flushed;
    const all = [Buffer.of(0), Buffer.of(255), { entries: 1e6, bytes: 1e9 }] as const;
    const keys = store.range(...all).map(({ key }) => key.toString());
    await store.close();
    expect(readFileSync(file).readUInt32LE(48)).toBe(16_384);
    await check(file);
    const reader = new StoreFileReader(file);
    reader.checkSize();
    reader.checkAllocation();
    expect(reader.range(...all).map(({ key }) => key.toString())).toEqual(keys);
    reader.close();
    for (const { offset } of findText([file], 'needle')) flipBit(file, offset);
    await expect(check(file)).rejects.toThrow('has a damaged record');
  });

  it('passes a damaged file only if LMDB still reads the same records', async () => {
    const { folder, file, store } = await openStore();
    for (const round of [0, 1, 2]) await store.write(changesOf(round, 150)).flushed;
    await store.close();
    const original = readFileSync(file);
    const records = await readAll(folder);
    const missed: number[] = [];
    let found = 0;
    for (let seed = 0; seed < 150; seed += 1) {
      writeFileSync(file, original);
      const kind = (['flip', 'zero', 'truncate'] as const)[seed % 3] ?? 'flip';
      damageDirectory(folder, seed, { target: 'store', kind });
      const error: unknown = await check(file).catch((thrown: unknown) => thrown);
      if (error instanceof StoreDamaged) found += 1;
      else if (error !== undefined || (await readAll(folder)) !== records) missed.push(seed);
    }
    expect(missed).toEqual([]);
    expect(found).toBeGreaterThan(75);
  });

  it("finds damage in a large body that a snapshot took from the sender's log", async () => {
    const sender = await machineAfter([create('t'), publish('t', 'large'.padEnd(100_000, '.'))]);
    await sender.flush();
    const folder = tempFolder();
    const receiver = await openMachine({ host: new NodeStoreHost(folder) });
    await install(receiver, await chunksOf(sender), 2);
    await receiver.close();
    const file = join(folder, 'state-2.mdb');
    await check(file);
    for (const { offset } of findText([file], 'large')) flipBit(file, offset);
    await expect(check(file)).rejects.toThrow('has a damaged record');
  });
});
