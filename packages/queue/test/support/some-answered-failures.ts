// Histories in which handlers answer the failures of their children, and redrives skip those jobs.
import type { StepUpdate } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import {
  ADVANCE,
  URGENT,
  publish,
  receive,
  settle,
  someDurableActs,
  withTopics,
} from './some-durable-jobs.ts';
import { run } from './some-jobs.ts';
import { step } from './step-updates.ts';

const CHILD = { kind: 'call', name: 'child' } as const;
const failure = (isCaught: boolean) => ({ error: '{}', reason: '', isCaught });

const record = (topic: string, update: StepUpdate): Act => ({
  kind: 'record-steps',
  topic,
  delivery: 0,
  steps: [update],
});

/** What a handler can record after the failure of its child, in the order of a real run. */
const someReactions = fc.subarray<StepUpdate>([
  { ...CHILD, failure: failure(true) },
  { ...step('refund'), after: 1 },
  { ...CHILD, failure: failure(false) },
  { ...CHILD, failure: failure(false), answered: true },
]);

/** Runs a job of the first topic, which calls a child in the next one, and reacts to its end. */
function someRun([topic = '', ...below]: readonly string[]): fc.Arbitrary<Act[]> {
  const [next] = below;
  if (next === undefined) return fc.constant([receive(topic), settle(topic, 'reject')]);
  const child = { topic: next, message: URGENT };
  return fc
    .tuple(someRun(below), someReactions, fc.constantFrom('reject', 'reject', 'ack'))
    .map(([children, reactions, action]): Act[] => [
      receive(topic),
      { kind: 'record-steps', topic, delivery: 0, steps: [{ ...CHILD, child }], suspend: true },
      ...children,
      ADVANCE,
      receive(topic),
      ...reactions.map((update) => record(topic, update)),
      settle(topic, action),
    ]);
}

/** Runs a job with two children, of which the second dies after the job has reacted to the first. */
const someSiblings: fc.Arbitrary<Act[]> = fc
  .tuple(someReactions, fc.constantFrom(0, 0, 1), fc.constantFrom('reject', 'ack'))
  .map(([reactions, after, action]) => {
    const child = { topic: 'u', message: URGENT };
    const death = [receive('u'), settle('u', 'reject')];
    return [
      receive('t'),
      {
        kind: 'record-steps',
        topic: 't',
        delivery: 0,
        steps: [{ ...CHILD, child }],
        suspend: true,
      },
      ...death,
      ADVANCE,
      receive('t'),
      record('t', { kind: 'call', name: 'sibling', child, ...(after > 0 && { after }) }),
      ...reactions.map((update) => record('t', update)),
      settle('t', action),
      ...death,
    ];
  });

const someRedrive: fc.Arbitrary<Act> = fc
  .tuple(fc.constantFrom('t', 'u'), fc.constantFrom({}, {}, { sequences: [1, 2, 3, 4] }))
  .map(([topic, which]) => run({ kind: 'redrive', topic, ...which, skipAnswered: true }));

const someFamily = fc
  .tuple(
    fc.oneof(someRun(['t', 'u']), someRun(['t', 'u', 'u']), someSiblings),
    fc.array(someRedrive, { minLength: 1, maxLength: 3 }),
  )
  .map(([acts, redrives]) => [publish('t', URGENT), ...acts, ...redrives]);

export const someAnsweredFailures: fc.Arbitrary<Step[]> = withTopics(
  fc.oneof({ weight: 4, arbitrary: someFamily }, fc.tuple(someRedrive), someDurableActs),
  6,
);
