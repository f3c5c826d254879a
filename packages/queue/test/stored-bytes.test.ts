import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { type QueueMachine, VERSION_MAX } from '@rrmq/queue';
import * as fc from 'fast-check';
import { chunksOf } from './support/commands.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
import { JOB, step } from './support/step-updates.ts';

const UNCOUNTED = FEATURES.countedJobData - 1;

/** Returns the size of a snapshot, which has every row of the store and knows nothing of the statistics. */
async function measureStore(machine: QueueMachine): Promise<number> {
  await machine.flush();
  return (await chunksOf(machine)).reduce((sum, { length }) => sum + length, 0);
}

function sumReported(machine: QueueMachine): number {
  const sizes = machine.topics().flatMap((topic) => {
    const { bytes = 0, deadBytes = 0, completedBytes = 0, jobData } = machine.stats(topic) ?? {};
    return [bytes, deadBytes, completedBytes, ...Object.values(jobData ?? {})];
  });
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}

const ENDS = ['ack', 'reject', 'suspend', 'run', 'cancel'] as const;

/** Generates jobs in which one kind of data dominates, so that no kind can hide behind the others. */
const someJobs = (kinds: readonly string[], bytesMax: number) =>
  fc.array(
    fc.record({
      parts: fc.array(fc.tuple(fc.constantFrom(...kinds), fc.integer({ min: 1, max: bytesMax })), {
        minLength: 5,
        maxLength: 20,
      }),
      end: fc.constantFrom(...ENDS),
    }),
    { minLength: 20, maxLength: 30 },
  );

type Jobs = ReturnType<typeof someJobs> extends fc.Arbitrary<infer Value> ? Value : never;

function runJobs(t: Script, jobs: Jobs): void {
  for (const [at, { parts, end }] of jobs.entries()) {
    const [text, sequence] = [`job ${at}`, at + 1];
    t.pass(1).publish(text);
    t.receive();
    const { token } = t.delivery(text);
    let offset = 0;
    for (const [number, [kind, bytes]] of parts.entries()) {
      const [name, value] = [`${kind} ${number}`, Buffer.alloc(bytes, '1')];
      const signal = { kind: 'signal', ...JOB, sequence, payload: value } as const;
      if (kind === 'step') t.record(text, [step(name, value.toString())]);
      if (kind === 'signal') t.run({ ...signal, name });
      if (kind === 'queued signal') t.run({ ...signal, name: 'queue', append: true });
      if (kind !== 'output') continue;
      const items = [{ kind: 'value', value }] as const;
      t.run({ kind: 'append-output', topic: 't', jobs: [{ token, offset, items }] });
      offset += 1;
    }
    if (end === 'ack' || end === 'reject') t[end](text);
    if (end === 'suspend') t.record(text, [{ kind: 'signal', name: 'go' }], { suspend: true });
    if (end === 'cancel') t.run({ kind: 'remove', ...JOB, state: 'all', sequences: [sequence] });
  }
}

const KINDS = ['step', 'signal', 'queued signal', 'output'];

it.each([
  ...KINDS.map((kind) => [kind, [kind], 20_000, VERSION_MAX] as const),
  ['tiny values', KINDS, 10, VERSION_MAX] as const,
  ['everything', KINDS, 20_000, VERSION_MAX] as const,
  ['everything from before an upgrade', KINDS, 20_000, UNCOUNTED] as const,
])(
  'topics report between half and twice of what the store holds: %s',
  async (_, kinds, bytesMax, version) => {
    await fc.assert(
      fc.asyncProperty(someJobs(kinds, bytesMax), async (jobs) => {
        const target = await openMachineTarget();
        const t = new Script(target);
        t.run({ kind: 'raise-version', version });
        t.create('t', { leaseMs: 3_600_000, retention: { maxBytes: 200_000 } });
        runJobs(t, jobs);
        const { completed } = t.stats();
        t.run({ kind: 'raise-version', version: VERSION_MAX });
        // The second measurement follows the deletion of the output of removed jobs.
        for (const waitMs of [0, 60_000]) {
          t.pass(waitMs);
          while ((t.nextDue() ?? Infinity) <= t.at) t.advance();
          const ratio = sumReported(target.machine) / (await measureStore(target.machine));
          expect(ratio).toBeGreaterThan(0.5);
          expect(ratio).toBeLessThan(2);
        }
        expect(t.stats().completed).toBe(completed);
      }),
      { numRuns: 3, endOnFailure: true },
    );
  },
);

it('a backup from before `countedJobData` is measured after its restore, and keeps its history', async () => {
  const target = await openMachineTarget();
  const t = new Script(target);
  t.run({ kind: 'raise-version', version: UNCOUNTED });
  t.create('t', { retention: { maxBytes: 1000 } });
  const parts: Jobs[number]['parts'] = KINDS.map((kind) => [kind, 10_000]);
  runJobs(
    t,
    Array.from({ length: 10 }, () => ({ parts, end: 'ack' })),
  );
  const stored = await measureStore(target.machine);
  const { machine: empty } = await openMachineTarget();
  const moment = { time: t.at, version: VERSION_MAX, aheadMs: 0 };
  target.restore(empty, await chunksOf(target.machine), moment);
  t.advance();
  expect(t.stats().completed).toBe(10);
  expect(sumReported(empty) / stored).toBeCloseTo(1, 1);
});
