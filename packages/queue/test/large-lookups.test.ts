// Counts the large records that LMDB returns between two yields to the event loop.
import { describe, expect, it } from '@jest/globals';
import { type Command, NodeStoreHost, QueueMachine, VERSION_MAX, encodeCommand } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { READ_BYTES_PER_SLICE } from '../src/store/read-meter.ts';
import { chunksOf, install, machineAfter, portrait, restoreOf, run } from './support/commands.ts';
import { MachineTarget } from './support/machine-target.ts';
import { Script, publishOf } from './support/script.ts';
import { SUSPEND, step } from './support/step-updates.ts';
import { tempFolder } from './support/temp-folder.ts';

const COUNT = 10;
const BODY_BYTES = 2 ** 20;
/** The last item of a slice can need three reads. */
const READS_MAX = READ_BYTES_PER_SLICE / BODY_BYTES + 2;
const TEXTS = Array.from({ length: COUNT }, (_, at) => String(at).padEnd(BODY_BYTES));
const RAISE = { kind: 'raise-version', version: VERSION_MAX } as const;

/** Opens a machine without a log, so that a flush copies the bodies into the store. */
async function start() {
  const slices = [0];
  const beforeLargeRead = (): void => void slices.push((slices.pop() ?? 0) + 1);
  const host = new NodeStoreHost(tempFolder(), { beforeLargeRead });
  host.turn = async () => void slices.push(0);
  const machine = new QueueMachine({ host });
  await machine.open(1);
  run(machine, RAISE);
  /** Applies a command. A flush that has started before it ends at its first pause. */
  async function apply(command: Command, at = 0): Promise<void> {
    const flushed = machine.flush();
    const index = logIndex(machine.appliedIndex + 1);
    for (const _ of machine.applyInSlices(encodeCommand(command), logTime(at), index)) {
      slices.push(0);
      await flushed;
    }
    slices.push(0);
    await flushed;
  }
  return {
    machine,
    apply,
    t: new Script(new MachineTarget(machine)),
    takeMostReads: () => Math.max(0, ...slices.splice(0)),
    [Symbol.asyncDispose]: async () => machine.close(),
  };
}

function leaseAll(t: Script): void {
  for (const [at, text] of TEXTS.entries()) {
    t.publish({ text, key: `key ${at}`, dedupId: `id ${at}` });
    t.receive();
  }
}

const STATES: Record<string, (t: Script) => void> = {
  'are ready'(t) {
    for (const [at, text] of TEXTS.entries())
      t.publish({ text, key: 'k', dedupId: `id ${at}`, ttlMs: 9000 });
  },
  'are leased and have progress'(t) {
    leaseAll(t);
    for (const text of TEXTS)
      t.settle({ action: 'progress', token: t.delivery(text).token, progress: Buffer.from('1') });
  },
  'are dead'(t) {
    leaseAll(t);
    for (const text of TEXTS) t.reject(text);
  },
  'hold one key'(t) {
    t.update({ keys: { ...defaultKeySettings, concurrency: COUNT, holdWhileWaiting: true } });
    for (const text of TEXTS) {
      t.publish({ text, key: 'k' });
      t.receive();
      t.record(text, [{ kind: 'signal', name: 'go' }], SUSPEND);
    }
  },
};

describe('a node reads only a few large jobs without a pause', () => {
  it.each(Object.entries(STATES))(
    'to restore, verify and load jobs that %s',
    async (_, prepare) => {
      const source = await machineAfter([RAISE]);
      const t = new Script(new MachineTarget(source));
      t.create('t');
      prepare(t);
      await source.flush();
      const chunks = await chunksOf(source);
      await using node = await start();
      for (const command of restoreOf(chunks)) await node.apply(command);
      expect(node.takeMostReads()).toBeLessThanOrEqual(READS_MAX);
      expect(node.machine.topics()).toEqual(['t']);
      expect(portrait(node.machine)).toEqual(
        portrait(await machineAfter([RAISE, ...restoreOf(chunks)])),
      );
      await install(node.machine, chunks, 2);
      expect(node.takeMostReads()).toBeLessThanOrEqual(READS_MAX);
    },
  );

  it.each(['ack', 'nack', 'expire'] as const)('to %s their leases', async (action) => {
    await using node = await start();
    const { t } = node;
    t.create('t');
    leaseAll(t);
    await node.machine.flush();
    if (action === 'expire') await node.apply({ kind: 'advance' }, t.at + 3_600_000);
    else {
      const outcome = action === 'ack' ? { action, result: Buffer.from('1') } : { action };
      const settle = TEXTS.map((text) => ({ ...outcome, token: t.delivery(text).token }));
      await node.apply({ kind: 'settle', topic: 't', settle }, t.at);
    }
    expect(node.takeMostReads()).toBeLessThanOrEqual(READS_MAX);
    expect(t.stats().leased).toBe(0);
  });

  it('to replace them with small jobs', async () => {
    await using node = await start();
    const { t } = node;
    const job = { dedupUntil: 'started', onDuplicate: 'replace' } as const;
    t.create('t');
    for (const [at, text] of TEXTS.entries()) t.publish({ text, dedupId: `id ${at}`, job });
    await node.machine.flush();
    const small = TEXTS.map((_, at) => ({ text: 'x', dedupId: `id ${at}`, job }));
    await node.apply(publishOf('t', small), t.at);
    expect(node.takeMostReads()).toBeLessThanOrEqual(READS_MAX);
    expect(t.stats()).toMatchObject({ ready: COUNT, bytes: COUNT });
  });

  it('to record many steps of one job', async () => {
    await using node = await start();
    const { t } = node;
    t.create('t');
    t.publish(...TEXTS.slice(0, 1));
    const [text = ''] = t.receive();
    await node.machine.flush();
    expect(
      t.record(
        text,
        TEXTS.map((_, at) => step(`step ${at}`, '1')),
      ).ok,
    ).toBe(true);
    expect(node.takeMostReads()).toBeLessThanOrEqual(READS_MAX);
  });
});
