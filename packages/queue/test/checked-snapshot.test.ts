import { setImmediate as nextIteration } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost } from '@rrmq/queue';
import { type SnapshotChecks, SnapshotDamaged, protocolOfBackup } from '@rrmq/queue/internal';
import { encodeSnapshot } from '../src/snapshot/snapshot-transfer.ts';
import { END_KEY, FIRST_KEY, messageKey } from '../src/store/keys.ts';
import { StoreCorrupt, entriesIn } from '../src/store/store-map.ts';
import {
  chunksOf,
  create,
  install,
  machineAfter,
  openMachine,
  portrait,
  publish,
  restoreOf,
  run,
} from './support/commands.ts';
import { machineWithEveryRow } from './support/every-row.ts';
import { logOf } from './support/test-log.ts';

/** Returns checks that last for as long as the reader needs `chunks` chunks. */
function checksLasting(
  chunks: number,
  onDamage: SnapshotChecks['onDamage'] = () => undefined,
): SnapshotChecks {
  let left = chunks;
  let finish: (() => void) | undefined;
  return {
    checkFile: async () => new Promise((resolve) => void (finish = resolve)),
    createPause: () => async () => undefined,
    whenChunkIsDue: async () =>
      new Promise((resolve) => {
        if (left-- > 0) resolve();
        else finish?.();
      }),
    onDamage,
  };
}

/** Opens a snapshot of many chunks, with a host that yields to the real event loop. */
async function openLongSnapshot() {
  const host = new MemoryStoreHost();
  host.turn = async () => nextIteration();
  const options = { host, checks: checksLasting(0), chunkPayloadBytes: 64 };
  const machine = await machineAfter([create('t'), publish('t', 'a'.repeat(1000))], options);
  await machine.flush();
  return machine.openSnapshot();
}

describe('a checked snapshot', () => {
  it('lets the event loop run between two chunks', async () => {
    const snapshot = await openLongSnapshot();
    const events: string[] = [];
    for await (const _ of snapshot.chunks()) {
      events.push('chunk');
      setImmediate(() => events.push('other'));
    }
    snapshot.close();
    expect(events.join(' ')).toMatch(/^(?:chunk other ?){10,}$/);
  });

  it('stops reading the store if it is closed between two chunks', async () => {
    const snapshot = await openLongSnapshot();
    const chunks = snapshot.chunks()[Symbol.asyncIterator]();
    await chunks.next();
    const second = chunks.next();
    snapshot.close();
    await expect(second).rejects.toMatchObject({ name: 'AbortError' });
  });

  it.each([0, 3])(
    'reports no damage if it is closed during its check, with %i chunks due',
    async (count) => {
      const reports: Error[] = [];
      const checks = checksLasting(count, (error) => reports.push(error));
      const machine = await machineWithEveryRow({ checks });
      await machine.flush();
      const snapshot = machine.openSnapshot();
      const first = snapshot.chunks()[Symbol.asyncIterator]().next();
      snapshot.close();
      await expect(first).rejects.toMatchObject({ name: 'AbortError' });
      expect(reports).toEqual([]);
    },
  );

  it('copies no record that was damaged after its check', async () => {
    const host = new MemoryStoreHost();
    const machine = await machineWithEveryRow({ host });
    await machine.flush();
    await machine.close();
    const entries = [...entriesIn(await host.openMap(1), FIRST_KEY, END_KEY)];
    const copy = async (): Promise<Buffer | 'refused'> => {
      const store = await host.open(1, logOf(host));
      try {
        return Buffer.concat([...encodeSnapshot(store, undefined, { hasPassed: () => true })]);
      } catch (error) {
        if (error instanceof StoreCorrupt) return 'refused';
        throw error;
      } finally {
        await store.close();
      }
    };
    const intact = await copy();
    const leaked: string[] = [];
    let refusals = 0;
    for (const { key, value } of entries) {
      const middle = value.length >> 1;
      host.damage(key, () => Buffer.from(value.with(middle, value.readUInt8(middle) ^ 1)));
      const copied = await copy();
      // Leftovers, and the rows that the journal overrides, are not part of a snapshot.
      if (copied === 'refused') refusals += 1;
      else if (intact === 'refused' || !copied.equals(intact)) leaked.push(key.toString('hex'));
      host.damage(key, () => value);
    }
    expect(intact).not.toBe('refused');
    expect(leaked).toEqual([]);
    expect(refusals).toBeGreaterThan(entries.length / 2);
  });

  it('sends chunks during a long check, which a follower and a restore both accept', async () => {
    const plain = await machineWithEveryRow();
    const checked = await machineWithEveryRow({ checks: checksLasting(3) });
    await Promise.all([plain.flush(), checked.flush()]);
    const chunks = await chunksOf(checked);
    expect(chunks).toHaveLength((await chunksOf(plain)).length + 3);
    expect(protocolOfBackup(chunks[0] ?? Buffer.of())).toBe(plain.version);

    const follower = await openMachine();
    await install(follower, chunks, 2);
    expect(portrait(follower)).toEqual(portrait(plain));
    const restored = await machineAfter([{ kind: 'raise-version', version: plain.version }]);
    const results = restoreOf(chunks).map((command) => run(restored, command));
    expect(results.at(-1)).toMatchObject({ kind: 'restored', topics: plain.topics().length });
  });

  it.each([0, 3])(
    'fails without stopping the node if a record is lost, after %i chunks',
    async (count) => {
      const host = new MemoryStoreHost();
      const earlier = await machineAfter([create('t'), publish('t', 'a'), publish('t', 'b')], {
        host,
      });
      await earlier.flush();
      await earlier.close();
      const store = await host.open(1);
      await store.write([{ key: messageKey(1, 2), value: undefined }]).flushed;
      await store.close();

      const reports: string[] = [];
      const checks = checksLasting(count, () => reports.push('damage'));
      const machine = await openMachine({ host, checks, onFailure: () => reports.push('failure') });
      await expect(chunksOf(machine)).rejects.toThrow(SnapshotDamaged);
      expect(reports).toEqual(['damage']);
    },
  );
});
