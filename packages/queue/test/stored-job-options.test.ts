// The rules of these options are in `semantics`. This file tests what only the machine has: its store and its views.
import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost, VERSION_MAX } from '@rrmq/queue';
import { INITIAL_BUDGET } from '../src/limits.ts';
import { walkStore } from '../src/verify/store-walk.ts';
import { findViolations } from './checks/invariants.ts';
import { chunksOf, install, openMachine } from './support/commands.ts';
import { MachineTarget } from './support/machine-target.ts';
import { Script, type Settings, type Text, publishOf } from './support/script.ts';
import { SUSPEND, call, settleChild } from './support/step-updates.ts';
import { logOf } from './support/test-log.ts';

const FINISHED = { dedupId: 'd', job: { dedupUntil: 'finished' } } as const;
const STARTED = { dedupId: 'd', job: { dedupUntil: 'started' } } as const;
const REPLACE = { dedupId: 'd', job: { dedupUntil: 'started', onDuplicate: 'replace' } } as const;

async function start(settings: Settings = {}) {
  const host = new MemoryStoreHost();
  const target = new MachineTarget(await openMachine({ host }));
  const t = new Script(target);
  t.run({ kind: 'raise-version', version: VERSION_MAX });
  t.create('t', settings);
  t.create('u');
  return { t, target, host };
}

type World = Awaited<ReturnType<typeof start>>;

const keep = async (): Promise<void> => undefined;

/** Each of these verifies the store, and then continues with a machine that has only the stored state. */
const INTERRUPTIONS: [string, (world: World) => Promise<void>][] = [
  ['a restart', async ({ target, host }) => target.replace(await openMachine({ host }))],
  [
    'a snapshot',
    async (world) => {
      world.host = new MemoryStoreHost();
      const copy = await openMachine({ host: world.host });
      const chunks = await chunksOf(world.target.machine);
      await install(copy, chunks, 2);
      world.target.replace(copy);
    },
  ],
  [
    'a restore',
    async (world) => {
      const { machine } = world.target;
      world.host = new MemoryStoreHost();
      world.target.restore(
        await openMachine({ host: world.host }),
        await chunksOf(machine),
        machine,
      );
    },
  ],
];

describe.each(INTERRUPTIONS)('after %s', (name, interrupt) => {
  async function pause(world: World): Promise<void> {
    await world.target.machine.flush();
    await interrupt(world);
    await world.target.machine.flush();
    expect(findViolations(world.target.machine)).toEqual([]);
    const store = await world.host.open(name === 'a snapshot' ? 2 : 1, logOf(world.host));
    expect(await walkStore(store, keep)).toMatchObject({ problem: undefined });
  }

  it('a unique job is replaced, redriven and freed', async () => {
    const world = await start({ lateAcks: true });
    const { t } = world;
    t.bury({ text: 'old', ...STARTED });
    t.publish('before', { text: 'a', ...STARTED }, 'after');
    await pause(world);
    t.publish({ text: 'longer', key: 'k', priority: 9, ttlMs: 9000, ...REPLACE });
    await pause(world);
    expect(t.receive(1, { prefetch: true })).toEqual(['longer']);
    t.run({ kind: 'redrive', topic: 't' });
    const command = publishOf('t', [{ text: 'c', key: 'l', delayMs: 50, ...REPLACE }]);
    const first = t.run({ kind: 'once', key: 'i', command });
    expect(first).toMatchObject({ repeated: [{ position: 0, sequence: 3, replaced: true }] });
    expect(t.run({ kind: 'once', key: 'i', command })).toEqual(first);
    await pause(world);
    expect(t.ack('longer').ok).toBe(false);
    t.pass(50).advance();
    const texts = t.receive(9);
    expect(texts.toSorted()).toEqual(['after', 'before', 'c', 'old']);
    for (const text of texts) t.ack(text);
    await pause(world);
    expect(t.publish({ text: 'new', ...FINISHED })).toMatchObject({ count: 1 });
    expect(t.stats()).toMatchObject({ replaced: 2, acked: 4 });
  });

  it('two keys keep their rate timers if a replacement has another key', async () => {
    const rate = { limit: 1, periodMs: 1000, burst: 1 };
    const world = await start({ keys: { concurrency: 1, rate, exceptions: [] } });
    const { t } = world;
    t.publish({ text: 'a', key: 'k', ...REPLACE });
    t.receive(1, { prefetch: true });
    t.publish({ text: 'b', key: 'l', ...REPLACE });
    expect(t.receive()).toEqual(['b']);
    await pause(world);
  });

  it('existing dead letters are sorted, and removed in the order of their death', async () => {
    const world = await start();
    const { t } = world;
    t.publish('a', 'b', 'c', 'd');
    t.receive(4);
    for (const text of ['c', 'a', 'd', 'b']) t.pass(1).reject(text);
    t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps: 2 } });
    t.update({ deadRetention: { maxMessages: 2, maxAgeMs: 5000 } });
    t.advance();
    t.run({ kind: 'set-budget', limits: INITIAL_BUDGET });
    await pause(world);
    t.advance();
    expect(t.states()).toEqual({ b: 'dead', d: 'dead' });
    await pause(world);
    expect(t.nextDue()).toBe(1_006_000);
    t.pass(6000).advance();
    await pause(world);
    expect([t.stats().dead, t.stats().deadRemoved, t.nextDue()]).toEqual([0, 4, undefined]);
  });

  it('a job keeps its crashes and its changed body, and is copied when it dies', async () => {
    const world = await start({ maxFailures: 1, maxCrashes: 2, copyDeadTo: { topic: 'u' } });
    const { t } = world;
    t.publish({ text: 'a', key: 'k', ...FINISHED });
    t.receive();
    const content = { contentType: 'text/plain', body: Buffer.from('changed') };
    t.run({
      kind: 'change-leased',
      topic: 't',
      token: t.delivery('a').token,
      content,
      priority: 1,
    });
    await pause(world);
    t.pass(30_000).advance();
    await pause(world);
    expect(t.receive()).toEqual(['changed']);
    expect(t.delivery('changed')).toMatchObject({
      crashes: 1,
      failures: 0,
      message: { priority: 1 },
    });
    t.pass(30_000).advance();
    await pause(world);
    expect(t.message('changed')).toMatchObject({ state: 'dead', crashes: 2 });
    expect(t.message('changed', 'u').message).toMatchObject({
      key: 'k',
      job: { deadCopy: { topic: 't', sequence: 1, dedupId: 'd', death: 'failures' } },
    });
  });
});

describe('the view of jobs', () => {
  it.each<[string, Text]>([
    ['plain', { text: 'old', dedupId: 'd' }],
    ['unique', { text: 'old', ...FINISHED }],
  ])('finds the newest job with a dedup ID beside an older %s one', async (_, old) => {
    const { t, target } = await start();
    const find = () => target.machine.jobs.idOf('t', 'd')?.sequence;
    t.bury(old);
    expect(find()).toBe(1);
    t.publish({ text: 'new', ...FINISHED });
    t.receive();
    t.run({ kind: 'redrive', topic: 't' });
    expect(find()).toBe(2);
    t.ack('new');
    expect(find()).toBe(2);
  });

  it('reports the failure of a job whose dead letter was removed at once', async () => {
    const { t, target } = await start({ deadRetention: { maxMessages: 0 } });
    t.publish('a');
    t.receive();
    t.reject('a', { reason: 'no stock' });
    expect(t.states()).toEqual({});
    expect(target.machine.jobs.recent({ topicNumber: 1, sequence: 1 })?.peeked).toMatchObject({
      death: { reason: 'rejected' },
      history: [{ reason: 'no stock' }],
    });
  });

  it('shows a parent the same failure whether or not the dead letter of its child is kept', async () => {
    const seen = [];
    for (const settings of [{}, { deadRetention: { maxMessages: 0 } }]) {
      const { t } = await start();
      t.update(settings, 'u');
      t.publish('parent');
      t.receive();
      t.record('parent', [call('child')], SUSPEND);
      settleChild(t, 'reject');
      t.advance();
      const { reason, durable } = t.flows.step(1, 1) ?? {};
      seen.push({ states: t.states(), reason, phase: durable?.phase, order: durable?.order });
    }
    expect(seen[0]).toMatchObject({ states: { parent: 'ready' } });
    expect(seen[1]).toEqual(seen[0]);
  });
});
