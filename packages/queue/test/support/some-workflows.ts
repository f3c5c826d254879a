import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import type { KeySettings, PlainCommand, Rate } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import {
  createStep,
  joined,
  onceIn,
  someAct,
  someMessage,
  someRun,
  someSettings,
  someWait,
  someWhen,
} from './some-steps.ts';

/** Two more topics than `someAct` uses, so that copies can reach a topic over two paths. */
const TOPICS = ['t', '__proto__', 'u', 'v'];
const someTopic = fc.constantFrom(...TOPICS);
const someBusyTopic = fc.constantFrom('t', 't', 't', '__proto__', 'u');

const someRate: fc.Arbitrary<Rate> = fc.oneof(
  fc.record({
    limit: fc.constantFrom(1, 2, 3),
    periodMs: fc.constantFrom(1000, 2000, 30_000),
    burst: fc.constantFrom(1, 2, 3),
  }),
  // These rates have their default burst, so they are strict.
  fc.constantFrom(
    { limit: 2, periodMs: 100, burst: 2 },
    { limit: 3, periodMs: 200, burst: 2 },
    { limit: 61, periodMs: 6000, burst: 2 },
  ),
);

const someConcurrency = fc.constantFrom(1, 2, 2, 3, null);
const someKeyRate = fc.option(someRate, { freq: 2 });

const someKeySettings: fc.Arbitrary<KeySettings> = fc.record({
  concurrency: someConcurrency,
  rate: someKeyRate,
  exceptions: fc.array(
    fc.record({
      key: fc.constant('k'),
      concurrency: fc.option(someConcurrency, { nil: undefined, freq: 2 }),
      rate: fc.option(someKeyRate, { nil: undefined, freq: 2 }),
    }),
    { maxLength: 1 },
  ),
});

export const someLimitedSettings: fc.Arbitrary<TopicSettings> = fc
  .tuple(
    someSettings,
    fc.boolean(),
    fc.option(someKeySettings, { nil: undefined, freq: 6 }),
    onceIn(4, fc.record({ rate: someRate })),
    onceIn(6, fc.record({ concurrency: fc.constantFrom(1, 3) })),
    onceIn(8, fc.constant({ onCopied: 'remove' as const })),
  )
  .map(([usual, isRoomy, keys, rate, concurrency, onCopied]) => {
    const roomy = { maxMessages: undefined, maxBytes: undefined, maxInFlight: 8 };
    const limits = isRoomy ? { ...usual.limits, ...roomy } : usual.limits;
    return { ...usual, limits, ...(keys && { keys }), ...rate, ...concurrency, ...onCopied };
  });

/** Some bodies are too large to be stored on a page. */
const someBody = fc.oneof(
  { weight: 3, arbitrary: fc.uint8Array({ maxLength: 4 }).map((bytes) => Buffer.from(bytes)) },
  { weight: 1, arbitrary: fc.nat({ max: 9 }).map((byte) => Buffer.alloc(1500, byte)) },
);

export const someChange = joined(
  fc.record(
    {
      kind: fc.constant('change-message' as const),
      topic: fc.constant('t'),
      topicNumber: fc.constantFrom(1, 1, 1, 1, 1, 1, 1, 2),
      sequence: fc.integer({ min: 1, max: 30 }),
      content: fc.record({ contentType: fc.constant('text/plain'), body: someBody }),
      priority: fc.constantFrom(0, 4, 9),
      ttlMs: fc.constantFrom(0, 1000, 30_000),
      attributes: fc.constantFrom([], [['b', '2']] as const),
    },
    { requiredKeys: ['kind', 'topic', 'topicNumber', 'sequence'] },
  ),
  onceIn(2, someWhen),
);

/** Mostly similar messages, so that they form ranges and batches. */
const someBatch: fc.Arbitrary<PlainCommand> = fc.record({
  kind: fc.constant('publish' as const),
  topic: someBusyTopic,
  producer: fc.constant(undefined),
  messages: fc
    .tuple(
      fc.array(someBody, { minLength: 1, maxLength: 5 }),
      onceIn(3, fc.record({ priority: fc.constantFrom(0, 9) })),
      onceIn(3, fc.record({ key: fc.constantFrom('k', 'l') })),
    )
    .map(([bodies, priority, key]) =>
      bodies.map((body) => ({ contentType: 'text/plain', body, ...priority, ...key })),
    ),
});

export const someSubscribe = fc.record({
  kind: fc.constant('subscribe' as const),
  topic: someTopic,
  source: fc.constantFrom(...TOPICS, 't', 't', 'nowhere'),
  filter: fc.constantFrom(
    [],
    [],
    [{ name: 'a', values: ['0', '1'] }],
    [{ name: 'a', values: ['2'] }],
  ),
  whenFull: fc.constantFrom('refuse', 'dead-letter', 'dead-letter' as const),
});

const someName = fc.constantFrom('s', 's', '__proto__');
const someTime = fc.constantFrom(undefined, 999_000, 1_000_000, 1_001_000, 1_031_000);

const someScheduleCommand: fc.Arbitrary<PlainCommand> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('put-schedule' as const),
      name: someName,
      topic: fc.constantFrom('t', 't', 'u', 'nowhere'),
      timing: fc.constantFrom(
        { everyMs: 1000 },
        { at: 1_001_000 },
        { cron: '* * * * *', timeZone: 'UTC' },
      ),
      catchUp: fc.boolean(),
      message: someMessage.filter(({ deliverAt }) => deliverAt === undefined),
      nextAt: someTime,
    }),
  },
  fc.record({ kind: fc.constant('delete-schedule' as const), name: someName }),
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('run-schedule' as const), name: someName }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('pause-schedule' as const),
      name: someName,
      paused: fc.constantFrom(true, false, false),
      nextAt: someTime,
      version: fc.integer({ min: 1, max: 4 }),
    }),
  },
);

export const someWorkflowAct: fc.Arbitrary<Act> = fc.oneof(
  { weight: 36, arbitrary: someAct },
  { weight: 4, arbitrary: someRun(someBatch) },
  { weight: 9, arbitrary: someRun(someChange) },
  { weight: 3, arbitrary: someRun(someSubscribe) },
  {
    weight: 1,
    arbitrary: someRun(
      fc.record({ kind: fc.constant('unsubscribe' as const), topic: someTopic, source: someTopic }),
    ),
  },
  {
    weight: 2,
    arbitrary: someRun(
      fc.record({
        kind: fc.constant('update-topic' as const),
        topic: someBusyTopic,
        settings: someLimitedSettings,
      }),
    ),
  },
  { weight: 3, arbitrary: someRun(someScheduleCommand) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('run-schedules' as const),
      laterMs: fc.constantFrom(1000, 1000, 30_000, undefined),
      isMissed: fc.constantFrom(false, false, false, true),
    }),
  },
);

/** Histories that also use message changes, key and rate limits, schedules and subscriptions. */
export const someWorkflowSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(...TOPICS.map((name) => someLimitedSettings.map((each) => createStep(name, each)))),
    fc.array(fc.record({ wait: someWait, act: someWorkflowAct }), { maxLength: 120, size: 'max' }),
  )
  .map(([creations, steps]) => [...creations, ...steps]);

const someKeyedPublish: fc.Arbitrary<PlainCommand> = fc.record({
  kind: fc.constant('publish' as const),
  topic: fc.constant('t'),
  producer: fc.constant(undefined),
  messages: fc.array(
    fc
      .constantFrom('k', 'l', 'm', 'n')
      .map((key) => ({ contentType: 'text/plain', body: key, key })),
    { minLength: 2, maxLength: 8 },
  ),
});

const someKeyLimits = someKeySettings.map((keys) => ({ ...defaultTopicSettings, keys }));

const someKeyLimitChange: fc.Arbitrary<PlainCommand> = fc.record({
  kind: fc.constant('update-topic' as const),
  topic: fc.constant('t'),
  settings: someKeyLimits,
});

/** Histories that often change the limits of busy keys. With a small budget, a recheck is running most of the time. */
export const someRecheckSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    someKeyLimits,
    fc.array(
      fc.record({
        wait: fc.constantFrom(0, 0, 0, 50, 700),
        act: fc.oneof(
          { weight: 7, arbitrary: someAct },
          { weight: 2, arbitrary: someRun(someKeyedPublish) },
          { weight: 1, arbitrary: someRun(someKeyLimitChange) },
        ),
      }),
      { maxLength: 80, size: 'max' },
    ),
  )
  .map(([settings, steps]) => [createStep('t', settings), ...steps]);
