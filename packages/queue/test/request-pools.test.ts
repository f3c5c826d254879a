import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost, type QueueMachine, VERSION_MAX } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { planIdSkip } from '../src/commands/skip-ids.ts';
import { INITIAL_BUDGET, REQUESTS_MAX, REQUEST_MS } from '../src/limits.ts';
import { chunksOf, create, install, machineAfter, openMachine, run } from './support/commands.ts';
import { publishOf, receiveOf } from './support/script.ts';

const NOW = Date.UTC(2026, 0, 1);
const PUBLISH = publishOf('t', ['a']);
const PURGE = { kind: 'purge', topic: 't', state: 'all' } as const;

const start = (host = new MemoryStoreHost()) =>
  machineAfter([{ kind: 'raise-version', version: VERSION_MAX }, create('t')], { host });

const once = (machine: QueueMachine, key: string, command: PlainCommand, at = NOW) =>
  run(machine, { kind: 'once', key, command, request: Buffer.alloc(16) }, at);

const isRefused = (machine: QueueMachine, sentAt: number, now: number, isTraffic = false) =>
  machine.mayHaveForgotten({ key: 'missing', isTraffic, sentAt, now, appliedBy: now });

/** Returns a machine that has installed and verified a snapshot of another one. */
async function copyOf(machine: QueueMachine): Promise<QueueMachine> {
  await machine.flush();
  const copy = await openMachine();
  await install(copy, await chunksOf(machine), 2);
  return copy;
}

describe('the pools of idempotency keys', () => {
  it('evict only their own oldest key, also after a restart', async () => {
    const host = new MemoryStoreHost();
    const before = await start(host);
    once(before, 'purge', PURGE);
    for (let number = 0; number < REQUESTS_MAX; number += 1) once(before, `${number}`, PUBLISH);
    await before.flush();
    const machine = await openMachine({ host });
    once(machine, 'one more', PUBLISH);
    const stored = ['purge', '0', '1'].map((key) => machine.request(key) !== undefined);
    expect(stored).toEqual([true, false, true]);
    expect(isRefused(machine, NOW, NOW + 1, true)).toBe(true);
    expect(isRefused(machine, NOW + 1, NOW + 1, true)).toBe(false);
    expect(isRefused(machine, NOW, NOW + 1)).toBe(false);
  }, 120_000);

  it('stay consistent if a key moves to the other pool', async () => {
    const machine = await start();
    run(machine, { kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps: 1, resultBytes: 0 } });
    for (const key of ['moved', 'other']) once(machine, key, receiveOf());
    once(machine, 'moved', PURGE);
    expect((await copyOf(machine)).request('moved')).toMatchObject({ isTraffic: false });
    run(machine, { kind: 'advance' }, NOW + REQUEST_MS);
    expect((await copyOf(machine)).nextDue()).toBe(NOW + REQUEST_MS);
  });
});

describe('a missing key', () => {
  it.each([
    ['an outage', 60_000, false],
    ['a restart with a clock that is an hour ahead', 3_600_000, true],
  ])('may be forgotten only after a long time without a leader: %s', async (_, gapMs, expected) => {
    const machine = await start();
    const now = NOW + gapMs;
    once(machine, 'purge', PURGE);
    machine.termStart(logTime(now), gapMs, logIndex(machine.appliedIndex + 1));
    expect(isRefused(machine, now - 1000, now)).toBe(expected);
    expect(isRefused(machine, now + 1, now + 1000)).toBe(false);
  });

  it('may be lost in a recovery, which every node knows', async () => {
    const machine = await start();
    run(machine, { kind: 'skip-ids', skip: planIdSkip(NOW, 0) });
    const copy = await copyOf(machine);
    expect(isRefused(copy, NOW, NOW + 1000)).toBe(true);
    expect(isRefused(copy, NOW + 1, NOW + 1000)).toBe(false);
  });

  it('is not blamed on a recovery whose clock was far ahead', async () => {
    const machine = await start();
    run(machine, { kind: 'skip-ids', skip: planIdSkip(NOW + 86_400_000, 0) });
    expect(isRefused(machine, NOW, NOW + 1000)).toBe(false);
  });
});
