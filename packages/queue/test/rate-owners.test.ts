import { expect, it } from '@jest/globals';
import { MemoryStoreHost, VERSION_MAX } from '@rrmq/queue';
import { type TopicRecord, decodeTopic, encodeTopic } from '../src/state/topics/topic-record.ts';
import { KeyKind, slotKey } from '../src/store/keys.ts';
import { walkStore } from '../src/verify/store-walk.ts';
import { BackupEdits } from './support/backup-edits.ts';
import { chunkOf, recordsOf } from './support/chunk-records.ts';
import { chunksOf, machineAfter, restoreOf, run } from './support/commands.ts';
import { TOKENS } from './support/rate-world.ts';
import { settingsWith } from './support/script.ts';
import { logOf } from './support/test-log.ts';

type Damage = (record: TopicRecord) => Partial<TopicRecord>;

const RAISE = { kind: 'raise-version', version: VERSION_MAX } as const;
const OWNER_SLOT = 2;

/** Creates a sharer that is older than its owner, so that a backup has it first. */
async function openShared(host = new MemoryStoreHost()) {
  const machine = await machineAfter(
    [
      RAISE,
      { kind: 'create-topic', topic: 'sharer' },
      { kind: 'create-topic', topic: 'owner', settings: settingsWith({ rates: [TOKENS] }) },
      { kind: 'update-topic', topic: 'sharer', settings: settingsWith({ rateFrom: 'owner' }) },
    ],
    { host },
  );
  await machine.flush();
  return machine;
}

async function restoreAfter(damage: Damage): Promise<boolean> {
  const edits = new BackupEdits((await chunksOf(await openShared())).flatMap(recordsOf));
  const target = await machineAfter([RAISE]);
  const chunk = chunkOf(edits.topic(damage, OWNER_SLOT).records);
  return restoreOf([chunk]).every((command) => run(target, command).ok);
}

async function verifyAfter(damage: Damage): Promise<string | undefined> {
  const host = new MemoryStoreHost();
  await (await openShared(host)).close();
  const store = await host.open(1, logOf(host));
  const key = slotKey(KeyKind.topic, OWNER_SLOT);
  const record = decodeTopic(OWNER_SLOT, { key, value: store.get(key) ?? Buffer.alloc(0) });
  await store.write([encodeTopic({ ...record, ...damage(record) })]).flushed;
  return (await walkStore(store, async () => undefined)).problem;
}

it.each<[string, Damage, RegExp]>([
  ['is missing', () => ({ name: 'other' }), /rates of topic 1 have no owner/],
  ['has no rate', () => ({ settings: settingsWith(), meters: undefined }), /have no owner/],
  ['has no usage', () => ({ meters: undefined }), /one meter for each rate/],
])('a restore and a verification both refuse an owner that %s', async (_, damage, problem) => {
  expect(await restoreAfter(damage)).toBe(false);
  expect(await verifyAfter(damage)).toMatch(problem);
});

it('a restore and a verification accept an owner that follows its sharer', async () => {
  expect([await restoreAfter(() => ({})), await verifyAfter(() => ({}))]).toEqual([
    true,
    undefined,
  ]);
});
