// Histories that use the features of cluster version 9.
import type { NewMessage, TopicSettings } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, SettleStep, Step } from './history.ts';
import {
  TOPICS,
  is,
  run,
  someActs,
  someJobSettings,
  someSettlements,
  someTarget,
  someTopic,
  stepsOf,
} from './some-jobs.ts';
import { createStep, joined, onceIn, someMessage, someRun, someWait } from './some-steps.ts';

const YES = fc.constant(true as const);
const ADVANCE = run({ kind: 'advance' });

const someTags = fc.constantFrom(
  [{ name: 'a', value: '' }],
  [
    { name: '__proto__', value: 'é' },
    { name: 'b', value: 'c' },
  ],
);

const someDeadLetterTarget = fc.record({
  topic: fc.constantFrom('u', 'u', 'u', 't', 't', '__proto__', 'nowhere'),
  restartTtl: fc.boolean(),
});

export const someMovingSettings: fc.Arbitrary<TopicSettings> = fc
  .tuple(
    someJobSettings,
    fc.record({ deadLetterTo: someDeadLetterTarget, lateAcks: YES }, { requiredKeys: [] }),
    onceIn(2, fc.record({ dedupStrict: YES })),
    onceIn(6, fc.record({ delayMs: fc.constantFrom(1, 1000) })),
    onceIn(4, fc.record({ tags: someTags })),
    onceIn(12, fc.record({ onCopied: is('remove-all') })),
  )
  .map((parts) => Object.assign({}, ...parts) as TopicSettings);

/** The large value counts as two copies, and exhausts the small budgets. */
const someTypedAttributes = fc.constantFrom(
  [{ name: 'n', type: 'Number', value: Buffer.from('1') }],
  [
    { name: 'é', type: 'Binary', value: Buffer.alloc(1500, 1) },
    { name: 'e', type: 'String', value: Buffer.alloc(0) },
  ],
);

const someTypedMessage: fc.Arbitrary<NewMessage> = fc
  .tuple(
    someMessage,
    onceIn(2, fc.record({ key: fc.constantFrom('k', 'k', 'l') })),
    onceIn(3, fc.record({ job: fc.record({ typedAttributes: someTypedAttributes }) })),
  )
  .map((parts) => Object.assign({}, ...parts) as NewMessage);

const somePublish: fc.Arbitrary<PlainCommand> = fc.record({
  kind: is('publish'),
  topic: someTopic,
  producer: fc.constant(undefined),
  messages: fc.array(
    joined(someTypedMessage, onceIn(3, fc.record({ dedupId: fc.constantFrom('d', 'e') }))),
    { minLength: 2, maxLength: 5 },
  ),
});

const someReceive = (topic: fc.Arbitrary<string>): fc.Arbitrary<Act> =>
  joined(
    fc.record({
      kind: is('receive'),
      take: fc.record(
        {
          topic,
          max: fc.integer({ min: 1, max: 5 }),
          leaseMs: fc.constantFrom(0, 0, 1000),
          sameKey: YES,
          retryInBatch: YES,
          settle: fc.oneof({ weight: 4, arbitrary: fc.constant([]) }, someSettlements),
        },
        { requiredKeys: ['topic', 'max', 'settle'] },
      ),
    }),
    onceIn(10, fc.constant({ once: 'i' })),
  );

const someSettle = (topic: string, ...actions: SettleStep['action'][]): fc.Arbitrary<Act> =>
  fc.record({
    kind: is('settle'),
    topic: fc.constant(topic),
    settle: fc.array(
      fc.record({
        action: fc.constantFrom(...actions),
        delivery: fc.nat({ max: 2 }),
        anywhere: fc.constant(false),
      }),
      { minLength: 1, maxLength: 4 },
    ),
  });

/** A consumer receives messages, ends some deliveries and then settles them again. */
const someLateWork: fc.Arbitrary<Act[]> = fc.oneof(
  ...['t', 't', 'u'].map((topic) =>
    fc.tuple(
      someReceive(fc.constant(topic)),
      someSettle(topic, 'nack', 'nack', 'release', 'reject'),
      someSettle(topic, 'ack', 'ack', 'extend', 'extend', 'nack'),
    ),
  ),
);

const someMove: fc.Arbitrary<PlainCommand> = fc.record(
  {
    kind: is('start-move'),
    topic: fc.constantFrom('u', 'u', 't'),
    to: someTarget,
    ratePerSecond: fc.constantFrom(1, 15),
  },
  { requiredKeys: ['kind', 'topic'] },
);

const someCommand: fc.Arbitrary<PlainCommand> = fc.oneof(
  { weight: 8, arbitrary: somePublish },
  fc.record(
    { kind: is('cancel-move'), topic: someTopic, number: fc.constantFrom(1, 2) },
    { requiredKeys: ['kind', 'topic'] },
  ),
  fc.record({ kind: is('update-topic'), topic: someTopic, settings: someMovingSettings }),
  fc.record({ kind: is('purge'), topic: someTopic, state: is('all') }),
  fc.record({
    kind: is('put-schedule'),
    name: is('s'),
    topic: someTopic,
    timing: fc.constant({ everyMs: 1000 }),
    catchUp: YES,
    message: someTypedMessage.filter(({ deliverAt }) => deliverAt === undefined),
    nextAt: fc.constant(990_000),
  }),
);

export const someMovingActs: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 10, arbitrary: someActs },
  { weight: 6, arbitrary: fc.tuple(someRun(someCommand)) },
  { weight: 2, arbitrary: fc.tuple(someReceive(someTopic)) },
  { weight: 4, arbitrary: someLateWork },
  { weight: 2, arbitrary: fc.tuple(someRun(someMove), fc.constant(ADVANCE)) },
  fc.tuple(fc.constant(ADVANCE)),
);

/** Histories that also use dead-letter topics, move tasks, late acks, `sameKey`, strict deduplication and typed attributes. */
export const someMovingSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(...TOPICS.map((name) => someMovingSettings.map((each) => createStep(name, each)))),
    fc.array(fc.tuple(someWait, someMovingActs), { maxLength: 80, size: 'max' }),
  )
  .map(([creations, groups]) => [...creations, ...stepsOf(groups)]);

/** Histories in which the messages of a batch end one by one, in any order, among other actions. */
export const someBatchSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    someMovingSettings,
    fc.array(
      fc.tuple(
        fc.constantFrom(0, 0, 0, 600),
        fc.oneof<fc.Arbitrary<Act[]>[]>(
          someMovingActs,
          fc.tuple(fc.constantFrom('k', 'l'), fc.integer({ min: 1, max: 4 })).map(([key, max]) => [
            run({
              kind: 'publish',
              topic: 't',
              producer: undefined,
              messages: ['a', 'b', 'c'].map((body) => ({ contentType: '', body, key })),
            }),
            {
              kind: 'receive',
              take: { topic: 't', max, settle: [], sameKey: true, retryInBatch: true },
            },
          ]),
          fc
            .record({
              action: fc.constantFrom('ack', 'nack', 'release', 'release', 'reject'),
              delivery: fc.nat(3),
              anywhere: fc.constant(false),
            })
            .map((settle) => [{ kind: 'settle', topic: 't', settle: [settle] }]),
        ),
      ),
      { maxLength: 40, size: 'max' },
    ),
  )
  .map(([settings, groups]) => [createStep('t', settings), ...stepsOf(groups)]);
