import assert from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { type Command, type QueueMachine, VERSION_MAX } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { findViolations } from './checks/invariants.ts';
import {
  chunksOf,
  install,
  machineAfter,
  openMachine,
  restoreOf,
  run,
} from './support/commands.ts';
import { CountingHost } from './support/counting-host.ts';
import { publishOf, receiveOf, settingsWith } from './support/script.ts';

/** `RRMQ_TEST_LONG=1` selects the full backlog, which takes too long for every run. */
const IMPORTS = process.env['RRMQ_TEST_LONG'] === '1' ? 1_000_000 : 20_000;

const RAISE: Command = { kind: 'raise-version', version: VERSION_MAX };
const CREATE: Command = {
  kind: 'create-topic',
  topic: 't',
  settings: settingsWith({ keys: { ...defaultKeySettings, concurrency: null, byPriority: true } }),
};

function receive(machine: QueueMachine, max: number): string[] {
  const result = run(machine, receiveOf(max));
  assert(result.ok && result.kind === 'received');
  return result.deliveries.map(({ message }) => message.body.toString());
}

/** Counts the work to publish and start an urgent job, and then the first import, when nothing is cached. */
async function countWork(imports: number) {
  const host = new CountingHost();
  const machine = await machineAfter([RAISE, CREATE], { host, keyCacheBytes: 0 });
  for (let left = imports; left > 0; left -= 1000) {
    const texts = Array.from({ length: Math.min(left, 1000) }, () => 'import');
    run(
      machine,
      publishOf(
        't',
        texts.map((text) => ({ text, key: 'ada', priority: 0 })),
      ),
    );
    if (left % 50_000 === 0) await machine.flush();
  }
  await machine.flush();
  const reads = host.readsOf(() => {
    run(machine, publishOf('t', [{ text: 'urgent', key: 'ada', priority: 9 }]));
    expect(receive(machine, 1)).toEqual(['urgent']);
  });
  const { dirtyBytes } = machine;
  expect(receive(machine, 1)).toEqual(['import']);
  return { reads, dirtyBytes };
}

describe('a topic with priorities within keys', () => {
  it(`reads and writes as much for an urgent job behind ${IMPORTS} imports as behind ten`, async () => {
    const few = await countWork(10);
    expect(few.reads).toBeGreaterThan(0);
    expect(await countWork(IMPORTS)).toEqual(few);
  }, 600_000);

  it('delivers a deep key in the order of a stable sort, also from a snapshot and a backup', async () => {
    const jobs = Array.from({ length: 900 }, (_, at) => ({
      text: `${at}`,
      key: 'ada',
      priority: (at * at + Math.floor(at / 50)) % 10,
    }));
    const machine = await machineAfter([RAISE, CREATE], { keyCacheBytes: 0 });
    for (const from of [0, 300, 600]) {
      run(machine, publishOf('t', jobs.slice(from, from + 300)));
      await machine.flush();
    }
    const chunks = await chunksOf(machine);
    const follower = await openMachine();
    await install(follower, chunks, 2);
    const restored = await machineAfter([RAISE, ...restoreOf(chunks)]);
    const sorted = jobs.toSorted((a, b) => b.priority - a.priority).map(({ text }) => text);
    for (const each of [machine, follower, restored]) {
      expect(findViolations(each)).toEqual([]);
      expect(receive(each, 1000)).toEqual(sorted);
    }
  });
});
