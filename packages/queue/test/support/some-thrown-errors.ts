// Histories in which a job records the errors that its handler has thrown after its calls.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { ADVANCE, URGENT, YES, publish, receive, withTopics } from './some-durable-jobs.ts';
import { is } from './some-jobs.ts';
import { someSignal, someUpdates } from './some-step-retries.ts';

const someError = fc.record(
  { thrownAfter: fc.constantFrom('no', 'é'.repeat(256)) },
  { requiredKeys: [] },
);

const someRecording: fc.Arbitrary<Act> = fc.record({
  kind: is('record-steps'),
  topic: is('t'),
  delivery: fc.constant(0),
  ordered: YES,
  steps: fc
    .tuple(someUpdates, someError)
    .map(([updates, error]) => updates.map((update) => ({ ...update, ...error }))),
});

const someJob = fc
  .array(fc.oneof({ weight: 6, arbitrary: someRecording }, someSignal('t'), fc.constant(ADVANCE)), {
    minLength: 4,
    maxLength: 12,
    size: 'max',
  })
  .map((work): Act[] => [publish('t', URGENT), receive('t'), ...work]);

export const someThrownErrors: fc.Arbitrary<Step[]> = withTopics(someJob, 4);
