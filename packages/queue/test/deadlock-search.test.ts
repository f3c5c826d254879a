// Searches that are too long for one entry. The reference model has no such limit, so these tests run only on the machine.
import assert from 'node:assert/strict';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import * as fc from 'fast-check';
import { DEADLOCK_PATH_MAX, DEADLOCK_PAUSE_MS, DEADLOCK_SLICE_READS } from '../src/limits.ts';
import { Flows } from '../src/state/jobs/flows.ts';
import { fanOut } from './support/fan-outs.ts';
import { Life } from './support/life.ts';
import { Script } from './support/script.ts';
import { SUSPEND, call, step } from './support/step-updates.ts';

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** Returns the keys of children that wait for no holder. */
const followers = (count: number): string[] => range(count).map((at) => `follower ${at % 7}`);

/** Leases one job for each name, which is also its key. The key's next job is `next <name>`. */
async function start(names: readonly string[]): Promise<{ t: Script; life: Life }> {
  const life = await Life.begin();
  const t = new Script(life.target);
  t.run({ kind: 'raise-version', version: VERSION_MAX });
  t.create('t', { holdsKeysDuringCalls: true, leaseMs: 3_600_000 });
  t.create('u');
  for (let from = 0; from < names.length; from += 500) {
    const some = names.slice(from, from + 500);
    t.publish(...some.map((key) => ({ text: key, key })));
    t.receive(some.length);
    t.publish(...some.map((key) => ({ text: `next ${key}`, key })));
  }
  return { t, life };
}

/** Applies the next entry of the search, and returns false if the search is over. Only leases are due later. */
function advance(t: Script): boolean {
  const waitMs = (t.nextDue() ?? Infinity) - t.at;
  if (waitMs > 600_000) return false;
  t.pass(Math.max(waitMs, 0)).advance();
  return true;
}

function finishSearch(t: Script): void {
  let entries = 0;
  while (advance(t)) expect((entries += 1)).toBeLessThan(1000);
}

/** Leases a suspended job again, as its worker does when the handler continues. */
function resume(t: Script, text: string): void {
  const result = t.run({ kind: 'resume-job', topic: 't', token: t.delivery(text).token });
  assert(result.ok && result.kind === 'job-resumed' && result.lease !== undefined);
  Object.assign(t.delivery(text), { token: result.lease.token });
}

/** Returns the names of the jobs that no longer hold their keys. */
function listFreed(t: Script): string[] {
  const texts: string[] = [];
  for (let some = t.receive(1000); some.length > 0; some = t.receive(1000)) texts.push(...some);
  return texts.flatMap((text) => /^next (.*)/.exec(text)?.[1] ?? []);
}

/** Returns the number of steps and children that an action reads. */
function countReads(act: () => void): number {
  const spy = jest.spyOn(Flows.prototype, 'step');
  act();
  const { length } = spy.mock.calls;
  spy.mockRestore();
  return length;
}

afterEach(() => void jest.restoreAllMocks());

describe('a search for a deadlock', () => {
  it.each([0, 550, 1100])('finds a cycle through child %i of two fan-outs', async (index) => {
    const { t } = await start(['a', 'b']);
    fanOut(t, 'a', followers(1100).toSpliced(index, 0, 'b'));
    finishSearch(t);
    fanOut(t, 'b', followers(1100).toSpliced(index, 0, 'a'));
    finishSearch(t);
    expect(listFreed(t)).toEqual(['b']);
  });

  it('leaves the keys of fan-outs without a cycle held, and then writes nothing more', async () => {
    const { t } = await start(['a', 'b', 'c']);
    fanOut(t, 'c', followers(1100));
    fanOut(t, 'b', ['c', ...followers(1100)]);
    fanOut(t, 'a', ['b', 'c', ...Array.from({ length: 1100 }, () => 'a')]);
    finishSearch(t);
    expect(t.nextDue()).toBeUndefined();
    expect(listFreed(t)).toEqual([]);
  });

  it('finds a cycle that a small job closes after the pass has examined its key', async () => {
    const { t } = await start(['a', 'b']);
    fanOut(t, 'a', [...followers(1000), 'b', ...followers(200)]);
    advance(t);
    t.record('b', [call('back', { key: 'a' }, 't')], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toEqual(['b']);
  });

  it.each([
    ['ring', 0, 1],
    ['chain', undefined, 0],
  ])('follows a %s of 600 keys', async (_, last, freed) => {
    const names = range(600).map(String);
    const { t } = await start(names);
    for (const [at, name] of names.entries()) {
      const key = names[at + 1] ?? `${last}`;
      t.record(name, [call('child', { key }, 't')], SUSPEND);
    }
    finishSearch(t);
    expect(listFreed(t)).toHaveLength(freed);
  });

  it('ends one hold in a ring that is longer than its path can be', async () => {
    const names = range(DEADLOCK_PATH_MAX + 2).map(String);
    const { t } = await start(names);
    for (const [at, name] of names.entries())
      t.record(name, [call('child', { key: names[at + 1] ?? '0' }, 't')], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toHaveLength(1);
  });

  it('follows 400 generations of descendants', async () => {
    const { t } = await start(['a', 'b']);
    t.record('a', [call('0')], SUSPEND);
    for (const depth of range(400)) {
      t.receive(1, { topic: 'u' });
      const next = depth < 399 ? call(`${depth + 1}`) : call('leaf', { key: 'b' }, 't');
      t.record(`${depth}`, [next], { ...SUSPEND, topic: 'u' });
    }
    t.record('b', [call('back', { key: 'a' }, 't')], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toEqual(['b']);
  });

  it('finds the child of a fan-out that waited for a signal before the suspension', async () => {
    const { t } = await start(['a']);
    t.record('a', [call('waiter')]);
    t.receive(1, { topic: 'u' });
    t.record('waiter', [{ kind: 'signal', name: 'ok' }], { ...SUSPEND, topic: 'u' });
    fanOut(t, 'a', followers(1100));
    finishSearch(t);
    expect(listFreed(t)).toEqual(['a']);
  });

  it.each(['reopen', 'crash', 'move', 'restore'] as const)(
    'continues if "%s" follows each entry',
    async (event) => {
      const { t, life } = await start(['a', 'b']);
      fanOut(t, 'a', ['b', ...followers(500)]);
      fanOut(t, 'b', ['a', ...followers(500)]);
      await life.meet('flush');
      do await (event === 'restore' ? life.restore() : life.meet(event));
      while (advance(t));
      expect(listFreed(t)).toEqual(['a']);
    },
  );

  it('survives the removal of the jobs on its path', async () => {
    const { t, life } = await start(['a', 'b', 'c', 'd']);
    fanOut(t, 'b', followers(1000));
    t.record('a', [call('child', { key: 'b' }, 't')], SUSPEND);
    fanOut(t, 'c', ['d', ...followers(300)]);
    fanOut(t, 'd', ['c', ...followers(300)]);
    advance(t);
    for (const flow of [1, 2]) t.run({ kind: 'cancel-flow', flow });
    finishSearch(t);
    await life.meet('reopen');
    expect(listFreed(t).toSorted()).toEqual(['a', 'b', 'c']);
  });

  it('leaves no rows if its only suspect is removed before it starts', async () => {
    const { t, life } = await start(['a']);
    fanOut(t, 'a', followers(300));
    t.run({ kind: 'cancel-flow', flow: 1 });
    finishSearch(t);
    expect(life.target.machine.inspect().flows.record.rows).toBe(0);
  });

  it('bounds the work of each entry, and leaves no task due that others would wait for', async () => {
    const { t, life } = await start(['a']);
    fanOut(t, 'a', followers(3000));
    while (t.nextDue() !== undefined) {
      expect(countReads(() => advance(t))).toBeLessThanOrEqual(DEADLOCK_SLICE_READS);
      expect(life.target.machine.relations.isSettled({ kind: 'cluster' })).toBe(true);
    }
  });

  it('reads a fan-out once for all the parents that wait for its key', async () => {
    const names = range(200).map(String);
    const { t } = await start(['wide', ...names]);
    fanOut(t, 'wide', followers(3000));
    for (const name of names) t.record(name, [call('child', { key: 'wide' }, 't')], SUSPEND);
    expect(countReads(() => finishSearch(t))).toBeLessThan(3000 + 10 * names.length);
    expect(listFreed(t)).toEqual([]);
  });

  it('reads a fan-out once if its parent is suspended many times', async () => {
    const { t } = await start(['a']);
    fanOut(t, 'a', followers(2000));
    const reads = countReads(() => {
      for (const round of range(50)) {
        resume(t, 'a');
        t.record('a', [step(`${round}`)], SUSPEND);
        finishSearch(t);
      }
    });
    expect(reads).toBeLessThan(2 * 2000);
    expect(listFreed(t)).toEqual([]);
  });

  it('rests ever longer while new suspects keep arriving', async () => {
    const names = range(100).map(String);
    const { t } = await start(['wide', ...names]);
    fanOut(t, 'wide', followers(2000));
    let reads = 0;
    for (const name of names) {
      t.record(name, [call('child', { key: 'wide' }, 't')], SUSPEND);
      reads += countReads(() => t.pass(DEADLOCK_PAUSE_MS).advance());
    }
    expect(reads).toBeLessThan(5 * 2000);
  });

  it('finds a cycle through a later call of a parent whose fan-out has been searched', async () => {
    const { t } = await start(['a', 'b']);
    fanOut(t, 'a', followers(500));
    t.record('b', [call('back', { key: 'a' }, 't')], SUSPEND);
    finishSearch(t);
    resume(t, 'a');
    t.record('a', [call('later', { key: 'b' }, 't')], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toEqual(['a']);
  });

  it('finds a cycle through a child that an earlier call publishes after the search', async () => {
    const { t } = await start(['a', 'b']);
    const children = { topic: 't', total: 2, settle: false, largestBytes: 0 };
    const addChild = (from: number, key: string): void => {
      const page = { topic: 't', token: t.delivery('a').token, step: 'partial', to: 't', from };
      const messages = [{ contentType: '', body: 'child', key }];
      assert(t.run({ kind: 'add-children', ...page, messages }).ok);
    };
    t.record('b', [call('back', { key: 'a' }, 't')], SUSPEND);
    t.record('a', [{ kind: 'calls', name: 'partial', children }]);
    addChild(0, 'follower');
    fanOut(t, 'a', followers(500));
    finishSearch(t);
    resume(t, 'a');
    addChild(1, 'b');
    t.record('a', [], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toEqual(['a']);
  });

  it('finds a cycle through a call that takes the position of a forgotten fan-out', async () => {
    const { t } = await start(['a', 'b']);
    t.record('b', [call('back', { key: 'a' }, 't')], SUSPEND);
    t.record('a', [call('middle', {}, 't')], SUSPEND);
    t.receive();
    fanOut(t, 'middle', followers(500));
    resume(t, 'middle');
    const sequences = [t.message('middle').message.sequence];
    t.reject('middle');
    assert(t.run({ kind: 'redrive', topic: 't', sequences, fromStep: 'all' }).ok);
    finishSearch(t);
    expect(t.receive(2).toSorted()).toEqual(['a', 'middle']);
    t.record('a', [], SUSPEND);
    t.record('middle', [call('later', { key: 'b' }, 't')], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toHaveLength(1);
  });

  it('searches the whole fan-out again if its parent takes back the hold that it has lost', async () => {
    const { t } = await start(['a', 'b']);
    t.record('b', [call('back', { key: 'a', delayMs: 3_000_000 }, 't')], SUSPEND);
    fanOut(t, 'a', ['b', ...followers(500)]);
    finishSearch(t);
    resume(t, 'a');
    t.record('a', [], SUSPEND);
    finishSearch(t);
    expect(listFreed(t)).toEqual(['a']);
  });

  it('breaks every cycle of a random graph, and frees no key outside a cycle', async () => {
    const names = range(6).map(String);
    const someJob = fc.record({
      calls: fc.subarray(names, { maxLength: 3 }),
      width: fc.constantFrom(1, 1, 150, 400),
      entries: fc.nat(2),
    });
    const someGraph = fc.array(someJob, { minLength: names.length, maxLength: names.length });
    const property = fc.asyncProperty(someGraph, async (jobs) => {
      const { t } = await start(names);
      for (const [at, { calls, width, entries }] of jobs.entries()) {
        fanOut(t, `${at}`, [...calls, ...followers(width)]);
        for (const _ of range(entries)) advance(t);
      }
      finishSearch(t);
      const isInCycle = (name: string, holders: readonly string[]): boolean => {
        const listAwaited = (from: string): string[] =>
          jobs[Number(from)]?.calls.filter((to) => to !== from && holders.includes(to)) ?? [];
        const reached = new Set(listAwaited(name));
        for (const from of reached) for (const to of listAwaited(from)) reached.add(to);
        return reached.has(name);
      };
      const freed = listFreed(t);
      const held = names.filter((name) => !freed.includes(name));
      expect(held.filter((name) => isInCycle(name, held))).toEqual([]);
      expect(freed.filter((name) => !isInCycle(name, names))).toEqual([]);
    });
    await fc.assert(property, { numRuns: Number(process.env['RRMQ_MODEL_RUNS'] ?? 15) });
  });
});
