// Histories in which jobs describe their waits, receive signals, and are redriven from a step.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { ADVANCE, URGENT, YES, publish, receive, settle, withTopics } from './some-durable-jobs.ts';
import { is } from './some-jobs.ts';
import { someRerun, someSignal, someUpdates } from './some-step-retries.ts';

const someDescription = fc.record(
  { description: fc.constantFrom('{}', `"${'é'.repeat(300)}"`) },
  { requiredKeys: [] },
);

const someRecording: fc.Arbitrary<Act> = fc.record({
  kind: is('record-steps'),
  topic: is('t'),
  delivery: fc.constant(0),
  ordered: YES,
  steps: fc
    .tuple(someUpdates, someDescription)
    .map(([updates, described]) =>
      updates.map((update) => (update.kind === 'signal' ? { ...update, ...described } : update)),
    ),
});

const someWork = fc.array(
  fc.oneof({ weight: 4, arbitrary: someRecording }, someSignal('t'), fc.constant(ADVANCE)),
  { minLength: 2, maxLength: 6, size: 'max' },
);

const someJob = fc
  .tuple(someWork, someRerun('t'), someWork)
  .map(([before, rerun, after]): Act[] => [
    publish('t', URGENT),
    receive('t'),
    ...before,
    settle('t', 'reject'),
    ...rerun,
    receive('t'),
    ...after,
  ]);

export const someDescribedWaits: fc.Arbitrary<Step[]> = withTopics(someJob, 4);
