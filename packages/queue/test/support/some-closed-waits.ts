// Histories in which a job closes and reopens its waits, and is redriven from a step.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import {
  ADVANCE,
  URGENT,
  YES,
  named,
  publish,
  receive,
  settle,
  withTopics,
} from './some-durable-jobs.ts';
import { is } from './some-jobs.ts';
import { someRecording, someRerun, someSignal } from './some-step-retries.ts';
import { someMs } from './some-steps.ts';

const closed = fc.constantFrom(true, true, false);

const someWait = fc.oneof(
  fc.record({ ...named('signal'), closed }),
  fc.record({ ...named('signal'), closed, durationMs: someMs }),
  fc.record({ ...named('sleep'), closed, durationMs: someMs }),
);

const someClosing: fc.Arbitrary<Act> = fc.record({
  kind: is('record-steps'),
  topic: is('t'),
  delivery: fc.constant(0),
  ordered: YES,
  steps: fc.uniqueArray(someWait, { minLength: 1, maxLength: 3, selector: ({ name }) => name }),
});

const someWork = fc.array(
  fc.oneof(
    { weight: 3, arbitrary: someClosing },
    { weight: 3, arbitrary: someRecording('t') },
    someSignal('t'),
    fc.constantFrom(ADVANCE, receive('t')),
  ),
  { minLength: 3, maxLength: 8, size: 'max' },
);

const someJob = fc
  .tuple(someWork, someRerun('t'))
  .map(([work, rerun]): Act[] => [
    publish('t', URGENT),
    receive('t'),
    ...work,
    { kind: 'resume-job', topic: 't', delivery: 0 },
    settle('t', 'reject'),
    ...rerun,
    receive('t'),
  ]);

export const someClosedWaits: fc.Arbitrary<Step[]> = withTopics(fc.oneof(someJob, someWork), 8);
