// Histories in which a job records strict and guarded steps, and reopens exhausted ones.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { ADVANCE, URGENT, YES, named, publish, receive, withTopics } from './some-durable-jobs.ts';
import { is } from './some-jobs.ts';
import { someSignal, someUpdates } from './some-step-retries.ts';

const someMarks = fc.record(
  { strict: YES, guarded: fc.constantFrom('added', 'removed') },
  { requiredKeys: [] },
);

const someEnding = fc.record({
  ...named('run'),
  failure: fc.constant({ error: '{}', reason: 'no', isCaught: false }),
  retry: fc.constantFrom(
    ...[1, 2].flatMap((attempt) => [
      { attempt, exhausted: true } as const,
      { attempt, reopen: true } as const,
    ]),
  ),
});

const someRecording: fc.Arbitrary<Act> = fc.record({
  kind: is('record-steps'),
  topic: is('t'),
  delivery: fc.constant(0),
  ordered: YES,
  steps: fc.oneof(
    fc.tuple(someEnding),
    fc
      .tuple(someUpdates, someMarks)
      .map(([updates, marks]) => updates.map((update) => ({ ...update, ...marks }))),
  ),
});

const someJob = fc
  .array(fc.oneof({ weight: 6, arbitrary: someRecording }, someSignal('t'), fc.constant(ADVANCE)), {
    minLength: 4,
    maxLength: 12,
    size: 'max',
  })
  .map((work): Act[] => [publish('t', URGENT), receive('t'), ...work]);

export const someStrictSteps: fc.Arbitrary<Step[]> = withTopics(someJob, 4);
