// Histories that use the options of subscriptions and late settlements.
import type { PlainCommand } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Match } from '../../src/message/patterns.ts';
import type { Step } from './history.ts';
import { someMovingSteps } from './some-moves.ts';
import { createStep, someRun, someSettings } from './some-steps.ts';

const someTopic = fc.constantFrom('t', 'u', 'v', 'w');
const YES = fc.constant(true as const);

const someTests = fc.subarray<unknown>(
  [
    'Ab',
    1,
    null,
    { prefix: 'A' },
    { suffix: 'B' },
    { 'equals-ignore-case': 'AB' },
    { 'anything-but': ['Ab', 2] },
    { 'anything-but': { prefix: 'a' } },
    { numeric: ['>', 1, '<=', 2] },
    { exists: true },
    { exists: false },
  ],
  { minLength: 1, maxLength: 3 },
);

const someMatch = fc
  .tuple(someTests, someTests, fc.boolean())
  .chain(([a, b, strict]) =>
    fc.constantFrom<Match[]>(
      { attributes: { a }, strict },
      { attributes: { $or: [{ a }, { b }] } },
      { body: { a }, strict },
      { attributes: { b }, body: { a: { a } } },
      { body: { 'a.a': a }, strict },
      { body: { 'a.a': a, a: { b } } },
    ),
  );

const someSubscribe: fc.Arbitrary<PlainCommand> = fc
  .record(
    {
      topic: someTopic,
      source: fc.constantFrom('t', 't', 'u'),
      match: someMatch,
      deadLetterTo: someTopic,
      recordSource: YES,
      keepIfMissing: YES,
    },
    { requiredKeys: ['topic', 'source'] },
  )
  .filter(({ topic, source, deadLetterTo }) => deadLetterTo !== topic && deadLetterTo !== source)
  .map((fields) => ({ kind: 'subscribe', filter: [], whenFull: 'dead-letter', ...fields }));

const someMessage = fc.record(
  {
    contentType: fc.constant(''),
    body: fc.constantFrom(
      'x',
      '{}',
      '{"a":1}',
      '{"a":["aB",2]}',
      '{"a":[{"a":"Ab"},null]}',
      '{"a.a":"Ab","a":{"b":2}}',
      '{"a":[{"a":1},{"b":2}]}',
    ),
    attributes: fc.constantFrom('Ab', 'aB', '1', '2').map((value) => [['a', value] as const]),
    job: fc
      .constantFrom(['Number', '2'], ['String.Array', '["Ab",1]'], ['Binary', 'Ab'])
      .map(([type, text]) => ({
        typedAttributes: [{ name: 'b', type, value: Buffer.from(text) }],
      })),
  },
  { requiredKeys: ['contentType', 'body'] },
);

const somePublish = fc
  .array(someMessage, { minLength: 1, maxLength: 3 })
  .map((messages): PlainCommand => ({
    kind: 'publish',
    topic: 't',
    producer: undefined,
    messages,
  }));

const someCommand = fc.oneof(
  { weight: 4, arbitrary: somePublish },
  { weight: 3, arbitrary: someSubscribe },
  fc.constantFrom<PlainCommand[]>(
    { kind: 'delete-topic', topic: 'v' },
    { kind: 'pause-topic', topic: 'v', publishing: true },
    { kind: 'create-topic', topic: 'v' },
    { kind: 'unsubscribe', topic: 'w', source: 't' },
  ),
);

export const someSubscriptionSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    someMovingSteps,
    someSettings,
    fc.array(someRun(someCommand), { maxLength: 30, size: 'max' }),
  )
  .map(([steps, settings, acts]) => [
    createStep('v', settings),
    ...steps
      .slice(0, 60)
      .flatMap(({ wait, act }, at): Step[] => [
        { wait, act: act.kind === 'settle' ? { ...act, late: true } : act },
        ...acts.slice(at, at + 1).map((added) => ({ wait: 0, act: added })),
      ]),
  ]);
