import { expect, it } from '@jest/globals';
import {
  type Command,
  MemoryStoreHost,
  type QueueMachine,
  type Settlement,
  decodeCommand,
  encodeCommand,
} from '@rrmq/queue';
import * as fc from 'fast-check';
import { create, openMachine, run } from './commands.ts';
import { receiveOf } from './semantics/script.ts';

/** Where it is about something that is leased: `which` of the runs there are, and a part of it. */
type Step =
  | { readonly kind: 'publish'; readonly count: number; readonly bytes: number }
  | { readonly kind: 'receive'; readonly max: number }
  | { readonly kind: 'ack' | 'release'; readonly which: number; readonly from: number }
  | { readonly kind: 'flush' | 'fail' | 'restart' };

const someSteps = fc.array(
  fc.oneof<fc.Arbitrary<Step>[]>(
    fc.record({
      kind: fc.constant('publish' as const),
      count: fc.integer({ min: 1, max: 150 }),
      // Both sides of what lies on a page.
      bytes: fc.constantFrom(1, 50, 990, 1100),
    }),
    fc.record({ kind: fc.constant('receive' as const), max: fc.integer({ min: 1, max: 150 }) }),
    fc.record({
      kind: fc.constantFrom('ack' as const, 'ack' as const, 'release' as const),
      which: fc.nat(),
      from: fc.nat(),
    }),
    fc.record({ kind: fc.constantFrom('flush' as const, 'fail' as const, 'restart' as const) }),
  ),
  { minLength: 5, maxLength: 40, size: 'max' },
);

/** A run that was leased, and how many of its messages are not settled yet: the last ones. */
interface Held {
  readonly token: Buffer;
  readonly count: number;
  left: number;
}

/** The command of a step; nothing is settled where nothing is leased. */
function commandOf(step: Step, held: readonly Held[]): Command | undefined {
  switch (step.kind) {
    case 'publish': {
      const { count, bytes } = step;
      const messages = Array.from({ length: count }, (_, index) => ({
        contentType: 'application/json',
        body: `${index % 10}`.repeat(bytes),
      }));
      return { kind: 'publish', topic: 't', producer: undefined, messages };
    }
    case 'receive':
      return receiveOf(step.max);
    case 'ack':
    case 'release': {
      const leased = held[step.which % held.length];
      if (leased === undefined || leased.left === 0) return undefined;
      const { token, count, left } = leased;
      const first = count - left;
      const last = first + (step.from % left);
      leased.left = count - last - 1;
      const part = count === 1 ? {} : { part: { first, last } };
      const settle: Settlement[] = [{ action: step.kind, token, ...part }];
      return { kind: 'settle', topic: 't', settle };
    }
    default:
      return undefined;
  }
}

it('Batches are the same to everybody, wherever they lie: in memory, on pages, in part settled', async () => {
  await fc.assert(
    fc.asyncProperty(someSteps, async (steps) => {
      const host = new MemoryStoreHost();
      const reference = await openMachine();
      let machine = await openMachine({ host });
      const log: Command[] = [];
      const held: Held[] = [];
      const apply = (on: QueueMachine, at: number) => run(on, log[at - 1] ?? create('t'), at);
      log.push(create('t'));
      for (const on of [reference, machine]) apply(on, 1);
      for (const step of steps) {
        if (step.kind === 'flush') await machine.flush();
        else if (step.kind === 'fail') {
          host.failNext('commit', 'ENOSPC');
          await machine.flush().catch(() => undefined);
          host.failNever();
        } else if (step.kind === 'restart') {
          host.crash();
          machine = await openMachine({ host });
          for (let at = machine.appliedIndex + 1; at <= log.length; at += 1) apply(machine, at);
        }
        const command = commandOf(step, held);
        if (command === undefined) continue;
        log.push(command);
        const result = apply(reference, log.length);
        expect(apply(machine, log.length)).toEqual(result);
        if (!result.ok || result.kind !== 'received') continue;
        for (const each of result.leased?.list() ?? []) {
          const count = 'bodies' in each ? each.bodies.length : 1;
          held.push({ token: each.token, count, left: count });
        }
      }
      expect(machine.stateHash).toBe(reference.stateHash);
      expect(machine.stats('t')).toEqual(reference.stats('t'));
      expect(machine.violations()).toEqual([]);
      await machine.flush();
      await machine.close();
      const again = await openMachine({ host });
      expect(again.stats('t')).toEqual(reference.stats('t'));
      expect(again.violations()).toEqual([]);
    }),
    { numRuns: 40 },
  );
});

it('a decoded publish shows its run under both names', () => {
  const messages = ['a', 'bcd'].map((body) => ({ contentType: 'text/plain', body }));
  const bytes = encodeCommand({ kind: 'publish', topic: 't', producer: undefined, messages });
  const shown = { contentType: 'text/plain', bodies: { count: 2, bytes: 4, largest: 3 } };
  expect(decodeCommand(bytes)).toMatchObject({ run: shown, alike: shown });
});
