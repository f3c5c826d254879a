import { describe, expect, it } from '@jest/globals';
import { type Command, MemoryStoreHost, type QueueMachine } from '@rrmq/queue';
import { logIndex } from '@rrmq/raft';
import * as fc from 'fast-check';
import { walkStore } from '../src/verify/store-walk.ts';
import { chunksOf, create, openMachine, run } from './support/commands.ts';
import { message, publishAll } from './support/every-row.ts';
import { newMemory, runStep } from './support/history.ts';
import { MachineTarget } from './support/machine-target.ts';
import { someWorkflowSteps } from './support/some-workflows.ts';
import { logOf } from './support/test-log.ts';

const COUNT = 150;

const someEvent = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      sequence: fc.integer({ min: 1, max: COUNT }),
      bytes: fc.constantFrom(1, 900, 1500),
      priority: fc.constantFrom(0, 4, 9),
    }),
  },
  fc.constantFrom('pop', 'flush', 'begin-flush', 'move-bodies' as const),
);

const bodiesIn = (machine: QueueMachine): string[] =>
  machine
    .peek('t', { state: 'all', after: 0, limit: 1000 })
    ?.messages.map((each) => `${each.message.sequence} ${each.message.body.toString()}`) ?? [];

describe('changed messages', () => {
  it('are read in their latest version, paged or not, across flushes and body moves', async () => {
    const some = fc.array(someEvent, { maxLength: 60, size: 'max' });
    const property = fc.asyncProperty(some, async (events) => {
      const host = new MemoryStoreHost();
      const machine = await openMachine({ host });
      const bodies = new Map(Array.from({ length: COUNT }, (_, n) => [n + 1, `m${n}`]));
      const texts = [...bodies.values()];
      run(machine, create('t'));
      // Batches of five with alternating priorities create many ranges in three blocks.
      for (let at = 0; at < COUNT; at += 5) {
        const priority = at % 10 === 0 ? 4 : 3;
        run(
          machine,
          publishAll(
            't',
            texts.slice(at, at + 5).map((each) => message(each, { priority })),
          ),
        );
      }
      let flushing: Promise<unknown> | undefined;
      for (const [n, event] of events.entries()) {
        if (typeof event === 'object') {
          const { sequence, bytes, priority } = event;
          const content = { contentType: '', body: Buffer.alloc(bytes, String(n)) };
          const command = { topic: 't', topicNumber: 1, sequence, content, priority };
          const { ok } = run(machine, { kind: 'change-message', ...command });
          if (ok !== bodies.has(sequence))
            throw new Error(`the change of ${sequence} was ${ok ? 'made' : 'refused'}`);
          if (ok) bodies.set(sequence, content.body.toString());
        } else if (event === 'pop') {
          const popped = run(machine, { kind: 'pop', topic: 't' });
          if (popped.ok && popped.kind === 'popped') bodies.delete(popped.message.sequence);
        } else if (event === 'move-bodies') machine.release(logIndex(machine.flushedIndex));
        else {
          await flushing;
          flushing = machine.flush();
          if (event === 'flush') await flushing;
        }
      }
      const expected = Array.from(bodies, ([sequence, body]) => `${sequence} ${body}`);
      expect(bodiesIn(machine)).toEqual(expected);
      await flushing;
      await machine.flush();
      await machine.close();
      const report = await walkStore(await host.open(1, logOf(host)), async () => undefined);
      expect(report).toMatchObject({ problem: undefined, messages: bodies.size });
      expect(bodiesIn(await openMachine({ host }))).toEqual(expected);
    });
    await fc.assert(property, { numRuns: 60 });
  });
});

const portrait = (target: MachineTarget) => ({
  schedules: target.schedules(),
  topics: target.topics().map((topic) => ({
    topic: target.topic(topic),
    stats: target.stats(topic),
    available: target.available(topic),
    subscriptions: target.subscriptions(topic),
    bodies: target.messages(topic).map(({ message: each, state }) => [each, state]),
  })),
});

describe('a backup with limits, schedules and subscriptions', () => {
  it('is restored exactly, for any history', async () => {
    const property = fc.asyncProperty(someWorkflowSteps, async (steps) => {
      const source = new MachineTarget(await openMachine({ chunkPayloadBytes: 700 }));
      const memory = newMemory();
      for (const step of steps) runStep(source, step, memory);
      await source.machine.flush();
      const chunks = await chunksOf(source.machine);
      const commands: Command[] = [
        { kind: 'restore-begin', backupId: 'b', text: '' },
        ...chunks.map((chunk, number) => ({ kind: 'restore-chunk' as const, number, chunk })),
        { kind: 'restore-end' },
      ];
      const host = new MemoryStoreHost();
      const restored = new MachineTarget(await openMachine({ host }));
      expect(commands.filter((command) => !restored.run(command, memory.at).ok)).toEqual([]);
      expect(portrait(restored)).toEqual(portrait(source));
      await restored.machine.flush();
      const report = await walkStore(await host.open(1, logOf(host)), async () => undefined);
      expect(report.problem).toBeUndefined();
    });
    await fc.assert(property, { numRuns: 100 });
  });
});
