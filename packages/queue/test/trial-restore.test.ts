import { Readable } from 'node:stream';
import { expect, it } from '@jest/globals';
import { VersionUnsupported } from '@rrmq/queue';
import { findRestoreProblem } from '../src/salvage/node-trial-restore.ts';
import { KeyKind } from '../src/store/keys.ts';
import { type Fields, chunkOf, recordsOf } from './support/chunk-records.ts';
import { chunksOf, create, machineAfter, publish } from './support/commands.ts';
import { tempFolder } from './support/temp-folder.ts';

/** Checks a backup of the first cluster version, with valid checksums around the edited records. */
async function checkEdited(edit: (records: Fields[]) => Fields[]): Promise<string | undefined> {
  const machine = await machineAfter([create('t'), publish('t', 'one'), publish('t', 'two')]);
  await machine.flush();
  const records = (await chunksOf(machine)).flatMap(recordsOf);
  const memory = { store: {}, queue: {}, flush: {} };
  return findRestoreProblem(Readable.from([chunkOf(edit(records))]), tempFolder(), memory);
}

it('accepts a sound backup', async () => {
  expect(await checkEdited((records) => records)).toBeUndefined();
});

it.each([
  ['topic', 'chunk 0'],
  ['message', 'missing'],
] as const)('rejects a backup without its %s records', async (kind, text) => {
  expect(
    await checkEdited((records) => records.filter(({ key }) => key[0] !== KeyKind[kind])),
  ).toContain(text);
});

it('does not call the backup of a newer release damaged', async () => {
  const checked = checkEdited((records) => {
    records[0]?.fields.writeUInt16LE(999, 1);
    return records;
  });
  await expect(checked).rejects.toThrow(VersionUnsupported);
});
