import { readFileSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { NodeStoreHost, StoreDamaged, verifyStore } from '@rrmq/queue';
import { SimRandom } from '@rrmq/raft/testing';
import { flipBit, overwrite } from '@rrmq/test-support/damage';
import { StoreFileReader } from '../src/store/node-file-reader.ts';
import { LmdbStore, openLmdb } from '../src/store/node-lmdb-store.ts';
import { create, openMachine, publish, run } from './support/commands.ts';
import { tempFolder } from './support/temp-folder.ts';

const SEED = Number(process.env['RRMQ_SEED'] ?? 1);
const ROUNDS = Number(process.env['RRMQ_ROUNDS'] ?? 40);

it(`reads what LMDB reads, and finds no damage in a sound file (seed ${SEED})`, async () => {
  const random = new SimRandom(SEED);
  const file = join(tempFolder(), 'state-1.mdb');
  const store = new LmdbStore(file, await openLmdb(file));
  const pickKey = () => Buffer.from(String(random.between(0, 3000)).padEnd(100, '.'));
  let view = store.snapshot();
  for (let round = 0; round < ROUNDS; round += 1) {
    const share = random.pick([0, 0.5, 0.9]);
    const changes = Array.from({ length: random.pick([1, 30, 1500]) }, () => ({
      key: pickKey(),
      value: random.chance(share)
        ? Buffer.alloc(random.pick([5, 90, 900, 9000]), round)
        : undefined,
    }));
    await store.write(changes).flushed;
    // An old view makes the free list grow.
    if (random.chance(0.3)) {
      view.close();
      view = store.snapshot();
    }
    const reader = new StoreFileReader(file);
    reader.checkSize();
    reader.checkAllocation();
    const range = [pickKey(), Buffer.of(255), { entries: 30, bytes: 20_000 }] as const;
    expect(JSON.stringify(reader.range(...range))).toBe(JSON.stringify(store.range(...range)));
    expect(reader.get(range[0])).toEqual(store.get(range[0]));
    reader.close();
  }
  await store.close();
});

/** Creates a store with a free list, and locates its current header. */
async function createStore() {
  const folder = tempFolder();
  const machine = await openMachine({ host: new NodeStoreHost(folder) });
  for (const topic of ['a', 'b', 'c', 'd']) {
    run(machine, create(topic));
    run(machine, publish(topic, 'text'));
    await machine.flush();
  }
  await machine.close();
  const file = join(folder, 'state-1.mdb');
  const bytes = readFileSync(file);
  const pageBytes = bytes.readUInt32LE(48);
  const header = bytes.readUInt32LE(152) > bytes.readUInt32LE(pageBytes + 152) ? 0 : pageBytes;
  return { folder, file, bytes, pageBytes, header };
}

describe('a damaged file', () => {
  it.each(['page count', 'length'])('is not extended if its %s is wrong', async (what) => {
    const { folder, file, pageBytes, header } = await createStore();
    if (what === 'length') truncateSync(file, 3 * pageBytes);
    else flipBit(file, header + 147, 2);
    const { size } = statSync(file);
    expect((await verifyStore(folder, 1))?.problem).toContain('state-1.mdb');
    await expect(openLmdb(file)).rejects.toThrow(StoreDamaged);
    expect(statSync(file).size).toBe(size);
  });

  it('is reported if its free list has a page that is in use', async () => {
    const { folder, file, bytes, pageBytes, header } = await createStore();
    const freeRoot = bytes.readUInt32LE(header + 88) * pageBytes;
    const list = freeRoot + 24 + bytes.readUInt16LE(freeRoot + 24) + 16;
    const dataRoot = bytes.subarray(header + 136, header + 144);
    overwrite(file, list + 8, dataRoot);
    expect((await verifyStore(folder, 1))?.problem).toContain('allocated twice');
  });
});
