import { expect, it } from '@jest/globals';
import { MemoryStoreHost } from '@rrmq/queue';
import * as fc from 'fast-check';
import { INITIAL_BUDGET } from '../src/limits.ts';
import { RowKind, parseKey } from '../src/store/keys.ts';
import { recordsOf } from './support/chunk-records.ts';
import { chunksOf } from './support/commands.ts';
import { newMemory, runStep } from './support/history.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
import { someDurableHistories } from './support/some-durable-jobs.ts';
import { someRetriedHistories } from './support/some-step-retries.ts';
import { RAISE } from './support/some-upgrades.ts';
import { logOf } from './support/test-log.ts';

const DAY_MS = 86_400_000;

it('suspended jobs need no entry and change no row until a step is due', async () => {
  const target = await openMachineTarget();
  const t = new Script(target);
  runStep(target, RAISE, newMemory());
  t.create('t');
  t.publish(...Array.from({ length: 20 }, (_, at) => `job ${at}`));
  for (const text of t.receive(19))
    t.record(text, [{ kind: 'signal', name: 'ok' }], { suspend: true });
  expect(t.nextDue()).toBeUndefined();
  for (const text of t.receive())
    t.record(text, [{ kind: 'sleep', name: 'pause', durationMs: DAY_MS }], { suspend: true });
  expect(t.nextDue()).toBe(t.at + DAY_MS);
  const readRows = async () => {
    await target.machine.flush();
    // The first record holds the log position.
    return (await chunksOf(target.machine)).flatMap(recordsOf).slice(1);
  };
  const before = await readRows();
  expect(t.pass(DAY_MS - 1).advance()).toBe(0);
  expect(await readRows()).toEqual(before);
  t.pass(1).advance();
  expect(t.stats()).toMatchObject({ waiting: 19, ready: 1 });
});

it('the job index and the steps leave no rows behind once their jobs are gone', async () => {
  await fc.assert(
    fc.asyncProperty(fc.oneof(someDurableHistories, someRetriedHistories), async (steps) => {
      const host = new MemoryStoreHost();
      const [target, memory] = [await openMachineTarget({ host }), newMemory()];
      for (const [at, step] of steps.entries()) {
        // The sweeper removes the rows of a deleted topic, which `deleted-topics.test.ts` covers.
        if (step.act.kind !== 'run' || step.act.command.kind !== 'delete-topic')
          runStep(target, step, memory);
        if (at % 7 === 0) await target.machine.flush();
      }
      const t = Object.assign(new Script(target), { at: memory.at });
      t.run({ kind: 'set-budget', limits: INITIAL_BUDGET });
      for (const state of ['all', 'all', 'completed'] as const) {
        for (const topic of t.topics()) t.run({ kind: 'purge', topic, state });
        t.pass(DAY_MS).advance();
      }
      await target.machine.flush();
      await target.machine.close();
      const store = await host.open(1, logOf(host));
      const rows = store.range(Buffer.of(RowKind.attempt), Buffer.of(RowKind.jobIndex + 1), {
        entries: 10,
        bytes: Infinity,
      });
      expect(rows.map(({ key }) => parseKey(key))).toEqual([]);
    }),
    { numRuns: Number(process.env['RRMQ_MODEL_RUNS'] ?? 30) },
  );
});
