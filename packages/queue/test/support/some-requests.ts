// Histories in which the results of workers and of other calls compete for space, for cluster version 25.
import { defaultTopicSettings } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import type { Act, Step } from './history.ts';
import { publishOf, receiveOf } from './script.ts';
import { run, stepsOf } from './some-jobs.ts';
import { createStep, someWait } from './some-steps.ts';

const somePlainCommand: fc.Arbitrary<PlainCommand> = fc.oneof(
  fc.constantFrom<PlainCommand>(
    publishOf('t', ['a', 'b']),
    receiveOf(1),
    { kind: 'pop', topic: 't' },
    { kind: 'purge', topic: 't', state: 'all' },
  ),
  fc.nat(9).map((digit) => ({
    kind: 'store-response' as const,
    response: Buffer.from(String(digit)),
  })),
);

/** All requests have one hash, so a repeated key gets the stored result unless that result is gone. */
const someRequest: fc.Arbitrary<Act> = fc
  .tuple(fc.nat(7), somePlainCommand, fc.nat(4))
  .map(([key, command, chance]) => ({
    kind: 'once',
    command: {
      kind: 'once',
      key: `k${key}`,
      command,
      request: Buffer.alloc(16),
      ...(chance === 0 && { isTraffic: true }),
    },
  }));

const someBudget: fc.Arbitrary<PlainCommand> = fc
  .record({ steps: fc.constantFrom(1, 1000), resultBytes: fc.constantFrom(0, 2048, 3072) })
  .map((limits) => ({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, ...limits } }));

const someActs: fc.Arbitrary<Act[]> = fc
  .oneof({ weight: 8, arbitrary: someRequest }, fc.constant(run({ kind: 'advance' })))
  .map((act) => [act]);

export const someCompetingRequests: fc.Arbitrary<Step[]> = fc
  .tuple(someBudget, fc.array(fc.tuple(someWait, someActs), { maxLength: 60, size: 'max' }))
  .map(([budget, groups]) => [
    createStep('t', defaultTopicSettings),
    ...stepsOf([[0, [run(budget)]], ...groups]),
  ]);
