import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import type { QueueMachine } from '@rrmq/queue';
import { decodeMeta, encodeMeta, snapshotMeta } from '../src/state/persistence/meta-record.ts';
import { CHUNK_PAYLOAD_BYTES_MAX, encodeChunk } from '../src/store/snapshot-format.ts';
import { checksumOf, chunkOf, recordsOf } from './support/chunk-records.ts';
import { chunksOf, machineAfter, run } from './support/commands.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
import { step } from './support/step-updates.ts';

const HEADER_BYTES = 16;
const CHECKSUM_BYTES = 4;

/** Returns whether a cluster with `version` restores a backup of `source` that claims that version. */
async function isRestored(source: QueueMachine, version: number, at: number): Promise<boolean> {
  await source.flush();
  const payloads = (await chunksOf(source)).map((chunk) => chunk.subarray(HEADER_BYTES));
  const records = recordsOf(Buffer.concat([Buffer.alloc(HEADER_BYTES), ...payloads])).map(
    (record, index) => {
      if (index > 0) return record;
      const meta = decodeMeta(Buffer.concat([record.fields, checksumOf(record)]));
      const { value } = snapshotMeta(encodeMeta({ ...meta, version }).value);
      return { key: record.key, fields: value.subarray(0, -CHECKSUM_BYTES) };
    },
  );
  const payload = chunkOf(records).subarray(HEADER_BYTES);
  const target = await machineAfter([{ kind: 'raise-version', version }]);
  run(target, { kind: 'restore-begin', backupId: 'b', text: '' }, at);
  const count = Math.ceil(payload.length / CHUNK_PAYLOAD_BYTES_MAX);
  for (let number = 0; number < count; number += 1) {
    const piece = payload
      .subarray(number * CHUNK_PAYLOAD_BYTES_MAX)
      .subarray(0, CHUNK_PAYLOAD_BYTES_MAX);
    const chunk = encodeChunk(number, [piece], number === count - 1);
    if (!run(target, { kind: 'restore-chunk', number, chunk }, at).ok) return false;
  }
  return run(target, { kind: 'restore-end' }, at).ok;
}

describe.each<[string, (t: Script, result: string) => unknown]>([
  ['job', (t, result) => t.ack('job', { result })],
  ['step', (t, result) => t.record('job', [step('a', result)])],
])('a backup with the result of a %s', (_, finish) => {
  it.each([
    [FEATURES.bodySizedResults - 1, 2 ** 20, true],
    [FEATURES.bodySizedResults - 1, 2 ** 20 + 1, false],
    [FEATURES.bodySizedResults, 2 ** 20 + 1, true],
  ])('is restored at version %i if it has %i bytes: %s', async (version, bytes, expected) => {
    const source = await openMachineTarget();
    const t = new Script(source);
    // The other records stay readable at the earlier version.
    t.run({ kind: 'raise-version', version: FEATURES.bodySizedResults - 1 });
    t.create('t', { retention: { maxMessages: 1 } });
    t.publish('job');
    t.receive();
    t.run({ kind: 'raise-version', version: FEATURES.bodySizedResults });
    expect(finish(t, '1'.repeat(bytes))).toMatchObject({ ok: true });
    expect(await isRestored(source.machine, version, t.at)).toBe(expected);
  });
});
