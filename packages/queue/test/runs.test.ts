import { expect, it } from '@jest/globals';
import {
  type Command,
  MemoryStoreHost,
  type QueueMachine,
  type Settlement,
  decodeCommand,
  encodeCommand,
} from '@rrmq/queue';
import { withoutLocalFields } from '@rrmq/queue/testing';
import * as fc from 'fast-check';
import { findViolations } from './checks/invariants.ts';
import { create, openMachine, run } from './support/commands.ts';
import { receiveOf } from './support/script.ts';

/** For steps on leased messages, `which` selects the batch, and a part of it is settled. */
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
      // Sizes just below and above the limit for paged messages.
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

/** A leased batch, and the number of messages at its end that are not settled yet. */
interface Held {
  readonly token: Buffer;
  readonly count: number;
  left: number;
}

/** Returns the command for a step. Nothing is settled if nothing is leased. */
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

it('batches behave the same in memory, on pages and when partly settled', async () => {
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
        expect(withoutLocalFields(apply(machine, log.length))).toEqual(withoutLocalFields(result));
        if (!result.ok || result.kind !== 'received') continue;
        for (const each of result.leased?.list() ?? []) {
          const count = 'bodies' in each ? each.bodies.length : 1;
          held.push({ token: each.token, count, left: count });
        }
      }
      expect(machine.stateHash).toBe(reference.stateHash);
      expect(machine.stats('t')).toEqual(reference.stats('t'));
      expect(findViolations(machine)).toEqual([]);
      await machine.flush();
      await machine.close();
      const again = await openMachine({ host });
      expect(again.stats('t')).toEqual(reference.stats('t'));
      expect(findViolations(again)).toEqual([]);
    }),
    { numRuns: 40 },
  );
});

it('a decoded publish exposes its batch as both run and alike', () => {
  const messages = ['a', 'bcd'].map((body) => ({ contentType: 'text/plain', body }));
  const bytes = encodeCommand({ kind: 'publish', topic: 't', producer: undefined, messages });
  const shown = { contentType: 'text/plain', bodies: { count: 2, bytes: 4, largest: 3 } };
  expect(decodeCommand(bytes)).toMatchObject({ run: shown, alike: shown });
});
