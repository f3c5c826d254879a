import { describe, expect, it } from '@jest/globals';
import { type Command, MemoryStoreHost, VERSION_MAX } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { KeyHolds, type TrackedJob } from '../src/state/keys/key-holds.ts';
import type { ReadyRecord } from '../src/state/messages/ready.ts';
import { KeyKind, RowKind, u64Text } from '../src/store/keys.ts';
import { decodeChunk, encodeChunk } from '../src/store/snapshot-format.ts';
import { walkStore } from '../src/verify/store-walk.ts';
import { findViolations } from './checks/invariants.ts';
import { BackupEdits, keyOf, rowOfPriority, rowOf } from './support/backup-edits.ts';
import { type Fields, chunkOf, recordsOf } from './support/chunk-records.ts';
import {
  chunksOf,
  create,
  install,
  machineAfter,
  openMachine,
  publish,
  run,
} from './support/commands.ts';
import { machineWithEveryRow, playOut } from './support/every-row.ts';
import { START } from './support/histories.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
import { APPROVAL, SUSPEND } from './support/step-updates.ts';
import { logOf } from './support/test-log.ts';

async function recordsOfEveryRow(): Promise<Fields[]> {
  const [chunk = Buffer.alloc(0)] = await chunksOf(
    await machineWithEveryRow({}, { ofFirstRelease: true }),
  );
  return recordsOf(chunk);
}

const commandsOf = (records: readonly Fields[]): Command[] => [
  { kind: 'restore-begin', backupId: 'b', text: '' },
  { kind: 'restore-chunk', number: 0, chunk: chunkOf(records) },
  { kind: 'restore-end' },
];

/** Restores the records and returns whether they were accepted. An accepted backup must verify and drain normally. */
async function isTaken(records: readonly Fields[]): Promise<boolean> {
  const host = new MemoryStoreHost();
  const machine = await openMachine({ host });
  const results = commandsOf(records).map((command) => run(machine, command, START));
  await machine.flush();
  expect(findViolations(machine)).toEqual([]);
  const isThere = results.every(({ ok }) => ok);
  const isRejected = results.some((result) => !result.ok && result.code === 'backup-rejected');
  expect(isRejected).toBe(!isThere);
  await machine.close();
  const store = await host.open(1, logOf(host));
  const { problem } = await walkStore(store, async () => undefined);
  expect(problem).toBeUndefined();
  await store.close();
  const again = await openMachine({ host });
  playOut(again);
  expect(findViolations(again)).toEqual([]);
  return isThere;
}

/** Adjusts the count of fresh messages at one priority. */
function withFresh(ready: ReadyRecord, priority: number, by: number): ReadyRecord {
  const queues = ready.queues.map((queue) =>
    queue.priority === priority ? { ...queue, freshCount: queue.freshCount + by } : queue,
  );
  return { ...ready, queues };
}

/** Returns the payload of a lease row, which is also valid for other messages. */
const leaseOf = (edits: BackupEdits): Buffer => edits.heldBy(rowOf(RowKind.lease, 17));

const u64 = (value: number): Buffer => {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
};

/** The row key of the dedup ID `d`, which belongs to the live message 23. */
const DEDUP = `${keyOf(RowKind.dedup)}d`;

/*
 * In topic t, messages 1 and 2 were returned, 3 is dead, 4 is delayed and 5 is leased. Messages 7, 9 … 15 (priority 1)
 * and 8, 10 … 16 (priority 3) are fresh. Key k has 17 leased and 18 and 21 waiting. Key l has 19 and 20 ready. Message
 * 22 of key n was nacked.
 */
const crafted: [string, (edits: BackupEdits) => BackupEdits][] = [
  ['a message before the first one', withMessageZero],
  ['a leased message of another key', (edits) => edits.message(17, { key: 'q' })],
  ['a leased message of no key', (edits) => edits.message(17, { key: undefined })],
  ['a nacked message of another key', (edits) => edits.message(22, { key: 'q' })],
  ['two leased messages of one key', (edits) => edits.message(5, { key: 'k' })],
  [
    'two leased messages of one key, and none of another that is blocked',
    (edits) =>
      edits
        .row(rowOf(RowKind.delayed, 22), (held) => held.fill(0, 8, 9))
        .add(rowOf(RowKind.lease, 18), leaseOf(edits))
        .remove(keyOf(RowKind.keyed) + u64Text(1) + u64Text(18))
        .keyRecord('k', ({ count, bytes }) => ({ count: count - 1, bytes: bytes - 4, first: 21 }))
        .topic(({ leases, ready }) => {
          const { keys, bytes } = ready;
          const [count, blockedCount] = [keys.count - 1, keys.blockedCount - 1];
          const others = { count, blockedCount, blockedBytes: keys.blockedBytes - 4 };
          return {
            leases: leases + 1,
            ready: { ...ready, bytes: bytes - 4, keys: { ...keys, ...others } },
          };
        }),
  ],
  [
    'a lease that stands for more than its message',
    (edits) =>
      edits.row(rowOf(RowKind.lease, 5), (held) =>
        Buffer.concat([held, Buffer.from([2, 0, 0, 0])]),
      ),
  ],
  [
    'a purge of messages that are not published yet',
    (edits) =>
      edits.topic(({ lastSequence }) => {
        const purge = { state: 'all', publishedBy: 2 ** 40, after: 0, phase: 'live' } as const;
        return { purge: { ...purge, nextAt: 0, through: lastSequence + 5 } };
      }),
  ],
  ['a range over messages of another priority', (edits) => edits.row(RANGE, () => u64(10))],
  ['a range over another one', (edits) => edits.row(RANGE, () => u64(11))],
  [
    'a range with too many sequences to scan',
    (edits) =>
      edits
        .add(rowOfPriority(RowKind.fresh, 1, 30), u64(2 ** 44))
        .topic(({ ready }) => ({ lastSequence: 2 ** 46, ready: withTail(ready, 2 ** 45) })),
  ],
  ['a range within the first one', (edits) => edits.topic(withHead(9))],
  ['a first range over messages of another priority', (edits) => edits.topic(withHead(8))],
  [
    'a range over a message that is leased',
    (edits) =>
      edits.add(rowOf(RowKind.lease, 9), leaseOf(edits)).topic(({ leases, ready }) => ({
        leases: leases + 1,
        ready: { ...withFresh(ready, 1, -1), bytes: ready.bytes - 3 },
      })),
  ],
  [
    'a range that is missing, and so is its message among the fresh ones',
    (edits) => edits.remove(RANGE).topic(({ ready }) => ({ ready: withMiddle(ready, -1) })),
  ],
  [
    'fresh messages counted to another priority',
    (edits) => edits.topic(({ ready }) => ({ ready: withFresh(withFresh(ready, 1, 1), 3, -1) })),
  ],
  ['other bytes behind blocked keys', (edits) => edits.topic(withKeys({ blockedBytes: 9 }))],
  ['fewer bytes behind blocked keys', (edits) => edits.topic(withKeys({ blockedBytes: 1 }))],
  ['bytes of a key that its messages do not have', (edits) => edits.keyRecord('l', moreBytes)],
  [
    'bytes of a blocked key that its messages do not have',
    (edits) => edits.keyRecord('k', moreBytes),
  ],
  [
    'ready bytes of another topic',
    (edits) => edits.topic(withReadyBytes(-1)).topic(withReadyBytes(1), 3),
  ],
  ['a turn that is missing', (edits) => withoutTurn(edits).topic(withKeys({ waiting: 0 }))],
  ['a dedup ID of a message that never existed', (edits) => edits.row(DEDUP, () => dedupOf(99, 1))],
  ['a dedup id of another message', (edits) => edits.row(DEDUP, () => dedupOf(24, 1))],
  [
    'a dedup id of a message that is gone, and is there',
    (edits) => edits.row(DEDUP, () => dedupOf(23, 0)),
  ],
  ['a dedup id that is missing', (edits) => edits.remove(DEDUP)],
  ['a key that is too long', (edits) => edits.message(17, { key: 'k'.repeat(257) })],
  ['an invalid priority', (edits) => edits.message(19, { priority: 10 })],
  [
    'settlements of another page',
    (edits) =>
      edits
        .add(rowOf(RowKind.settlements, 1), edits.heldBy(rowOf(RowKind.settlements, 0)))
        .remove(rowOf(RowKind.settlements, 0)),
  ],
];

/** The row key of a range with priority 1. */
const RANGE = rowOfPriority(RowKind.fresh, 1, 9);

type TopicChange = Parameters<BackupEdits['topic']>[0];

function withHead(to: number): TopicChange {
  return ({ ready }) => ({
    ready: {
      ...ready,
      queues: ready.queues.map((queue) =>
        queue.priority === 1 ? { ...queue, head: { from: 7, to } } : queue,
      ),
    },
  });
}

/** Replaces the last range and adds one more range before it. */
const withTail = (ready: ReadyRecord, from: number): ReadyRecord => ({
  ...ready,
  queues: withMiddle(ready, 1).queues.map((queue) =>
    queue.priority === 1 ? { ...queue, tail: { from, to: from + 1 } } : queue,
  ),
});

const withMiddle = (ready: ReadyRecord, by: number): ReadyRecord => ({
  ...ready,
  queues: ready.queues.map((queue) =>
    queue.priority === 1 ? { ...queue, middleCount: queue.middleCount + by } : queue,
  ),
});

const withKeys =
  (keys: Partial<ReadyRecord['keys']>): TopicChange =>
  ({ ready }) => ({ ready: { ...ready, keys: { ...ready.keys, ...keys } } });

const withReadyBytes =
  (by: number): TopicChange =>
  ({ ready }) => ({ ready: { ...ready, bytes: ready.bytes + by } });

const moreBytes = ({ bytes }: { readonly bytes: number }) => ({ bytes: bytes + 1 });

const dedupOf = (sequence: number, isThere: number): Buffer =>
  Buffer.concat([u64(sequence), u64(START), Buffer.from([isThere])]);

const withoutTurn = (edits: BackupEdits): BackupEdits => {
  for (const { key } of edits.records) {
    const text = key.toString('latin1');
    if (text.startsWith(keyOf(RowKind.turn))) edits.remove(text);
  }
  return edits;
};

/** Copies the records of message 1 to a message with sequence 0. */
function withMessageZero({ records }: BackupEdits): BackupEdits {
  const keyOfMessage = (sequence: number) =>
    Buffer.from(keyOf(KeyKind.message) + u64Text(sequence), 'latin1');
  const first = records.find(({ key }) => key.equals(keyOfMessage(1)));
  const fields = first?.fields ?? Buffer.alloc(0);
  return new BackupEdits([...records, { key: keyOfMessage(0), fields }]);
}

describe('a crafted backup', () => {
  it.each(crafted)('with %s is rejected', async (_, edit) => {
    const records = await recordsOfEveryRow();
    const edited = edit(new BackupEdits(records)).records;
    expect(edited).not.toEqual(records);
    expect(await isTaken(edited)).toBe(false);
  });

  it('that violates a topic rule is also rejected as a snapshot', async () => {
    const { records } = new BackupEdits(await recordsOfEveryRow()).topic(({ counters }) => ({
      counters: { ...counters, acked: counters.acked + 1 },
    }));
    expect(await isTaken(records)).toBe(false);
    const installed = install(await openMachine(), [chunkOf(records)], 2);
    await expect(installed).rejects.toThrow('do not account for every message');
  });

  it('whose meta record has the store version is rejected', async () => {
    const records = await recordsOfEveryRow();
    records[0]?.fields.writeUInt8(3, 0);
    expect(await isTaken(records)).toBe(false);
  });

  it('without any edits is accepted', async () => {
    const edits = new BackupEdits(await recordsOfEveryRow());
    const same = edits
      .topic(() => ({}))
      .message(17, {})
      .keyRecord('k', () => ({}));
    expect(same.records).toEqual(await recordsOfEveryRow());
    expect(await isTaken(same.records)).toBe(true);
  });

  it('whose blocked keys reuse other keys’ numbers gets new key numbers', async () => {
    const edits = new BackupEdits(await recordsOfEveryRow());
    expect(await isTaken(edits.keyRecord('n', () => ({ keyNumber: 1 })).records)).toBe(true);
  });
});

/**
 * Restores a backup in small chunks. Returns the number of the rejected chunk, or the chunk count if `restore-end`
 * fails.
 */
async function rejectedAt(records: readonly Fields[], restarts = false): Promise<number> {
  const payload = decodeChunk(chunkOf(records))?.payload ?? Buffer.alloc(0);
  const count = Math.ceil(payload.length / 40);
  const host = new MemoryStoreHost();
  let machine = await openMachine({ host });
  run(machine, { kind: 'restore-begin', backupId: 'b', text: '' }, START);
  for (let number = 0; number < count; number += 1) {
    const piece = payload.subarray(40 * number, 40 * (number + 1));
    const chunk = encodeChunk(number, [piece], number === count - 1);
    if (!run(machine, { kind: 'restore-chunk', number, chunk }, START).ok) return number;
    if (!restarts) continue;
    await machine.flush();
    await machine.close();
    machine = await openMachine({ host });
  }
  await machine.flush();
  await install(await openMachine(), await chunksOf(machine), 2);
  expect(run(machine, { kind: 'restore-end' }, START)).toMatchObject({ code: 'backup-rejected' });
  return count;
}

describe('the rejection of a backup', () => {
  it('happens at the same chunk in every release, because it affects the state hash', async () => {
    const records = await recordsOfEveryRow();
    const chunks: number[] = [];
    for (const [, edit] of crafted) {
      chunks.push(await rejectedAt(edit(new BackupEdits(records)).records));
    }
    expect(chunks).toEqual([
      27, 108, 108, 111, 103, 105, 102, 16, 78, 78, 328, 32, 32, 103, 326, 327, 327, 327, 122, 119,
      327, 326, 132, 132, 132, 326, 48, 44, 217,
    ]);
  });

  it('with an extra lease happens at the same chunk on a node that restarts', async () => {
    const edits = new BackupEdits(await recordsOfEveryRow());
    const { records } = edits.add(rowOf(RowKind.lease, 19), leaseOf(edits));
    expect(await rejectedAt(records, true)).toBe(await rejectedAt(records));
  });

  it('with two producers of the same order does not prevent a restart during the restore', async () => {
    const machine = await machineAfter([create('t'), publish('t', 'x', ['p', 0, 1])]);
    await machine.flush();
    const edits = new BackupEdits((await chunksOf(machine)).flatMap(recordsOf));
    const key = keyOf(KeyKind.producer, 1);
    const { records } = edits.add(`${key}q`, edits.heldBy(`${key}p`));
    expect(await rejectedAt(records, true)).toBe(await rejectedAt(records));
  });
});

describe('a backup with corrupt contents but valid checksums', () => {
  it('is rejected, or yields a consistent queue that can be drained', async () => {
    const records = await recordsOfEveryRow();
    const someChange = fc.tuple(
      fc.nat({ max: records.length - 1 }),
      fc.nat(),
      fc.constantFrom(0, 1, 2, 3, 4, 9, 0x20, 0x80, 0xff),
    );
    let [taken, rejected] = [0, 0];
    await fc.assert(
      fc.asyncProperty(fc.array(someChange, { minLength: 1, maxLength: 2 }), async (changes) => {
        const changed = records.map(({ key, fields }) => ({ key, fields: Buffer.from(fields) }));
        for (const [record, offset, value] of changes) {
          const { fields } = changed[record] ?? { fields: Buffer.alloc(1) };
          fields[offset % fields.length] = value;
        }
        if (await isTaken(changed)) taken += 1;
        else rejected += 1;
      }),
      { numRuns: 200 },
    );
    expect(Math.min(taken, rejected)).toBeGreaterThan(3);
  });
});

describe('a backup with a held key', () => {
  it.each<[string, Partial<TrackedJob>, boolean]>([
    ['is restored if it is intact', {}, true],
    ['is rejected if the job is missing', { sequence: 3 }, false],
    ['is rejected if the waiting job is marked as ready', { isReady: true }, false],
    ['is rejected if the waiting job is marked as leased', { isCounted: true }, false],
    ['is rejected if the key is blocked without a hold', { holdsAs: undefined }, false],
  ])('%s', async (_, change, isRestored) => {
    const source = await openMachineTarget();
    const t = new Script(source);
    const raise = { kind: 'raise-version', version: VERSION_MAX } as const;
    t.run(raise);
    t.create('u');
    t.create('t', { keys: { ...defaultKeySettings, holdWhileWaiting: true } });
    t.publish({ text: 'job', key: 'k' }, { text: 'other', key: 'k' });
    t.receive();
    t.record('job', [APPROVAL], SUSPEND);
    await source.machine.flush();
    const edits = new BackupEdits((await chunksOf(source.machine)).flatMap(recordsOf));
    edits.keyRecord('k', ({ holds }) => ({
      holds: new KeyHolds(
        1,
        holds?.jobs.map((job) => ({ ...job, ...change })),
      ),
    }));
    const target = await machineAfter([raise]);
    expect(commandsOf(edits.records).every((command) => run(target, command, t.at).ok)).toBe(
      isRestored,
    );
  });
});
