import { deepEqual } from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { type Command, MemoryStoreHost, StoreCorrupt } from '@rrmq/queue';
import * as fc from 'fast-check';
import { Producers } from '../src/state/dedup/producers.ts';
import { KeyKind, slotKey } from '../src/store/keys.ts';
import { findViolations } from './checks/invariants.ts';
import {
  chunksOf,
  create,
  install,
  machineAfter,
  openMachine,
  publish,
  restoreOf,
  run,
} from './support/commands.ts';
import { CountingHost } from './support/counting-host.ts';

const step = (id: string, sequence: number): Command => publish('t', 'x', [id, 0, sequence]);

/** Opens a machine on which the producer `ended` has published 70 times, and `busy` since then. */
async function start(host: MemoryStoreHost) {
  const steps = Array.from({ length: 70 }, (_, at) => step('ended', at + 1));
  const machine = await machineAfter([create('t'), ...steps], { host });
  await machine.flush();
  run(machine, step('busy', 1));
  await machine.flush();
  return machine;
}

describe('an idle producer', () => {
  it('is read from the store once, and an active one never', async () => {
    const host = new CountingHost();
    const machine = await start(host);
    const steps = [step('busy', 2), step('ended', 71), step('ended', 72), step('new', 1)];
    expect(steps.map((each) => host.readsOf(() => run(machine, each)))).toEqual([0, 1, 0, 0]);
  });

  it.each(['a flush', 'a restart', 'a snapshot', 'a restore', 'an unflushed restore'])(
    'keeps its 64 results after %s',
    async (event) => {
      const host = new MemoryStoreHost();
      let machine = await start(host);
      if (event === 'a restart') {
        await machine.close();
        machine = await openMachine({ host });
      }
      if (event === 'a snapshot') await install(machine, await chunksOf(machine), 2);
      if (event.endsWith('restore'))
        machine = await machineAfter(restoreOf(await chunksOf(machine)));
      if (event === 'a restore') await machine.flush();
      expect([6, 7, 72, 71, 7, 8].map((each) => run(machine, step('ended', each)))).toMatchObject([
        { code: 'stale-producer' },
        { duplicate: true, firstSequence: 7 },
        { code: 'producer-gap' },
        { duplicate: false, firstSequence: 72 },
        { code: 'stale-producer' },
        { duplicate: true, firstSequence: 8 },
      ]);
    },
  );

  it('is never taken for a new one if the store has lost it', async () => {
    const host = new MemoryStoreHost();
    const machine = await start(host);
    host.damage(
      Buffer.concat([slotKey(KeyKind.producer, 1), Buffer.from('ended')]),
      () => undefined,
    );
    expect(() => run(machine, step('ended', 1))).toThrow(StoreCorrupt);
  });

  it('is evicted as on a node that never flushes', async () => {
    const someCommands = fc.array(
      fc.oneof(
        {
          weight: 30,
          arbitrary: fc
            .tuple(
              fc.constantFrom('t', 'u'),
              fc.constantFrom('p', '1 q', 'é'),
              fc.nat(1),
              fc.constantFrom(1, 1, 2, 3),
            )
            .map(([topic, ...producer]): Command[] => [publish(topic, 'x', producer)]),
        },
        fc.constant<Command[]>([{ kind: 'delete-topic', topic: 'u' }, create('u')]),
      ),
      { maxLength: 4 },
    );
    const someRound = fc.tuple(fc.constantFrom('flush', 'flush', 'fail', 'restart'), someCommands);
    await fc.assert(
      fc.asyncProperty(fc.array(someRound, { minLength: 30 }), async (rounds) => {
        const options = { host: new MemoryStoreHost(), producersMax: 4 };
        const topics = [create('t'), create('u')];
        const unflushed = await machineAfter(topics, { producersMax: 4 });
        let machine = await machineAfter(topics, options);
        for (const [event, commands] of rounds) {
          if (event === 'restart') {
            await machine.flush();
            await machine.close();
            machine = await openMachine(options);
          }
          const logged = event === 'fail' ? Promise.reject(new Error('full')) : undefined;
          const flushed = Promise.allSettled([logged, machine.flush(logged)]);
          for (const each of commands.flat()) deepEqual(run(machine, each), run(unflushed, each));
          await flushed;
          deepEqual(findViolations(machine), []);
        }
      }),
      { numRuns: 40 },
    );
  });

  it('is sorted among many others with pauses', async () => {
    const count = 20_000;
    const producers = new Producers(await new MemoryStoreHost().open(1));
    const record = { slot: 1, epoch: 0, sequence: 1, results: [] };
    for (let order = count; order > 0; order -= 1)
      producers.restore({ ...record, id: String(order), order });
    expect([...producers.finishLoading()].length).toBeGreaterThan(1);
    expect([...producers.records()].filter(({ order }, at) => order === at + 1)).toHaveLength(
      count,
    );
  });
});
