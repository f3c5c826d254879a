// Histories in which steps complete with typed results, dropped results, or results that need `bodySizedResults`.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { URGENT, YES, named, publish, receive, withTopics } from './some-durable-jobs.ts';
import { is } from './some-jobs.ts';

const someResult = fc.oneof(
  { weight: 40, arbitrary: fc.constantFrom('1', '#{}\0[1]', '${}\0[1]', '!{"reason":"no"}') },
  fc.constant('1'.repeat(2 ** 20 + 1)),
);

const someRecording: fc.Arbitrary<Act> = fc.record({
  kind: is('record-steps'),
  topic: is('t'),
  delivery: fc.constant(0),
  ordered: YES,
  steps: fc.tuple(
    fc.record({ ...named('run'), result: someResult.map((text) => Buffer.from(text)) }),
  ),
});

const someJob = fc
  .array(someRecording, { minLength: 1, maxLength: 6 })
  .map((work): Act[] => [publish('t', URGENT), receive('t'), ...work]);

export const someTypedResults: fc.Arbitrary<Step[]> = withTopics(someJob, 4);
