import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost, VERSION_MAX } from '@rrmq/queue';
import { U32, toBytes } from '../src/bytes/layout.ts';
import { Decoded, Rows } from '../src/state/persistence/rows.ts';
import { RowKind, rowKey, slotPrefix, u64Text } from '../src/store/keys.ts';
import { beginFlush } from './support/flushed-rows.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';

const KEY = rowKey(RowKind.attempt, 1, 1);

it.each([0, 1, 2 ** 31, 2 ** 32 + 5, 2 ** 53 - 1])(
  'the row key of %d has its stored form',
  (number) => {
    expect(rowKey(RowKind.flow, number, number)).toBe(
      slotPrefix(RowKind.flow, number) + u64Text(number),
    );
  },
);

describe('a decoded row', () => {
  it('is encoded only in its last version, and a flush does not see later versions', async () => {
    const rows = new Rows(await new MemoryStoreHost().open(1));
    // Encoding the first value would throw.
    for (const value of [-1, 2]) rows.put(KEY, new Decoded(U32, value, 4));
    const flushed = beginFlush(rows);
    rows.put(KEY, new Decoded(U32, 3, 4));
    expect(flushed).toEqual([{ key: KEY, held: toBytes(U32, 2) }]);
    rows.rollBackFlush();
    expect([rows.read(KEY, U32), rows.get(KEY)]).toEqual([3, toBytes(U32, 3)]);
  });

  it('is never read from the cache after it has changed', async () => {
    const store = await new MemoryStoreHost().open(1);
    const rows = new Rows(store);
    for (const value of [1, 2, undefined, 3]) {
      if (value === undefined) rows.delete(KEY);
      else rows.put(KEY, new Decoded(U32, value, 4));
      expect(rows.read(KEY, U32, true)).toBe(value);
      await store.write([], beginFlush(rows)).flushed;
      rows.commitFlush();
      expect(rows.read(KEY, U32, true)).toBe(value);
    }
  });
});

describe('the index of completed messages', () => {
  // The larger history has more messages than the index defers.
  it.each([
    [30, 'flushed'],
    [30, 'unflushed'],
    [2300, 'flushed'],
    [2300, 'unflushed'],
  ])('finds exactly the newest %i messages, when they are %s', async (kept, when) => {
    const target = await openMachineTarget();
    const [t, { machine }] = [new Script(target), target];
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    t.create('t', { retention: { maxMessages: kept }, dedupMs: 1000 });
    const count = kept + 200;
    for (let sequence = 1; sequence <= count; sequence += 1) {
      t.publish({ text: 'job', key: `k${sequence % 10}`, dedupId: `d${sequence}` });
      t.receive();
      t.ack('job');
    }
    // After this time, neither a reserved ID nor a remembered outcome can answer for the index.
    t.pass(120_000);
    while (t.advance() > 0);
    if (when === 'flushed') await machine.flush();
    const find = (sequence: number) => machine.jobs.idOf('t', `d${sequence}`)?.sequence;
    expect([200, 201, count].map(find)).toEqual([undefined, 201, count]);
    const page = machine.peek('t', { state: 'completed', after: 0, limit: 1000, key: 'k0' });
    expect(page?.messages.map(({ message }) => message.sequence)).toEqual(
      Array.from({ length: kept / 10 }, (_, at) => count - 10 * at),
    );
  });
});
