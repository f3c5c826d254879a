// Histories in which jobs emit output, read signal queues, store large results and hold their keys.
import { type NewMessage, type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import type { OutputItem, StepUpdate } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { RESULT_BYTES_MAX } from '../../src/limits.ts';
import type { Act, Step } from './history.ts';
import {
  ADVANCE,
  URGENT,
  YES,
  publish,
  receive,
  settle,
  someDurableActs,
  withTopics,
} from './some-durable-jobs.ts';
import { is, run, someTopic } from './some-jobs.ts';
import { someMovingSettings } from './some-moves.ts';
import {
  someNewUpdate,
  someRecording,
  someRerun,
  someResume,
  someSignal,
} from './some-step-retries.ts';
import { joined, onceIn, someMs } from './some-steps.ts';
import { RAISE, withSmallBudget } from './some-upgrades.ts';

const LARGE = '1'.repeat(RESULT_BYTES_MAX + 1);
const someDigits = fc.nat({ max: 99 }).map((number) => Buffer.from(`${number}`));
const someDelivery = fc.oneof({ weight: 5, arbitrary: fc.constant(0) }, fc.nat({ max: 2 }));
const someFunction = fc.constantFrom('run', 'run', 'run', 'run 2', 'x', 'call');
/** Plain signals also use the name `signal`, so that the two kinds conflict. */
const someQueue = fc.constantFrom('q', 'q', 'q', 'signal');

/** Most topics have no limit that would keep their jobs from running. */
const someSettings = fc.oneof(someMovingSettings, {
  weight: 2,
  arbitrary: someMovingSettings.map(
    ({
      rate: _rate,
      concurrency: _concurrency,
      keys: _keys,
      delayMs: _delay,
      ...settings
    }): TopicSettings => ({ ...settings, ttlMs: undefined, limits: defaultTopicSettings.limits }),
  ),
});

/** The longer values fill a page, and make the deletion of the output cost a step. */
const someValue = fc.oneof(
  { weight: 6, arbitrary: someDigits },
  fc.constantFrom(1100, 1100, 9000).map((bytes) => Buffer.alloc(bytes, '1')),
);

const someItem: fc.Arbitrary<OutputItem> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: is('value'), value: someValue, step: someFunction }) },
  { weight: 4, arbitrary: fc.record({ kind: is('value'), value: someValue }) },
  fc.record({ kind: is('restart'), step: someFunction }),
  fc.record({ kind: is('dropped') }),
);

const someOutput = (topic: string): fc.Arbitrary<Act> =>
  fc
    .array(
      joined(
        fc.record({
          delivery: someDelivery,
          items: fc.array(someItem, { minLength: 1, maxLength: 4 }),
        }),
        onceIn(4, fc.constantFrom({ skew: -1 }, { skew: -2 }, { skew: 1 }, { part: 0 })),
      ),
      { minLength: 1, maxLength: 2 },
    )
    .map((jobs) => ({ kind: 'append-output', topic, jobs }));

const someAppend = (topic: string): fc.Arbitrary<Act> =>
  fc.record({
    kind: is('on-message'),
    topic: fc.oneof({ weight: 5, arbitrary: is(topic) }, someTopic),
    message: fc.constantFrom(0, 0, 0, 1),
    command: joined(
      fc.record({ kind: is('signal'), name: someQueue, payload: someDigits, append: YES }),
      onceIn(2, fc.record({ dedupId: fc.constantFrom('d', 'e') })),
    ),
  });

const someQueueWait: fc.Arbitrary<StepUpdate> = fc.record(
  {
    kind: is('signal'),
    name: fc.constantFrom('q#1', 'q#1', 'q#2', 'q#3', 'signal'),
    queue: someQueue,
    durationMs: someMs,
    invalid: fc.record({ order: fc.constantFrom(1, 1, 2, 3), reason: is('no') }),
  },
  { requiredKeys: ['kind', 'name', 'queue'] },
);

const someSuccess: fc.Arbitrary<StepUpdate> = joined(
  fc.record({ kind: is('run'), name: someFunction }),
  onceIn(
    25,
    fc.constantFrom(LARGE, LARGE, LARGE.slice(1)).map((text) => ({ result: Buffer.from(text) })),
  ),
);

const recordingOf = (
  topic: string,
  update: fc.Arbitrary<StepUpdate>,
  suspends = onceIn(8, fc.record({ suspend: YES })),
): fc.Arbitrary<Act> =>
  joined(
    fc.record({
      kind: is('record-steps'),
      topic: is(topic),
      delivery: someDelivery,
      ordered: YES,
      steps: fc.uniqueArray(update, { minLength: 1, maxLength: 2, selector: ({ name }) => name }),
    }),
    suspends,
  );

const someSettlement = (topic: string): fc.Arbitrary<Act> =>
  fc
    .tuple(
      fc.record({
        action: fc.constantFrom('ack', 'ack', 'ack', 'nack', 'release', 'reject', 'extend'),
        delivery: someDelivery,
        delayMs: fc.constantFrom(0, 0, 500),
      }),
      onceIn(15, fc.constant({ job: { result: LARGE } })),
      onceIn(4, fc.record({ late: YES })),
    )
    .map(([step, result, late]) => ({
      kind: 'settle',
      topic,
      settle: [{ ...step, ...result, anywhere: false }],
      ...late,
    }));

/** Redrives the newest job of a topic or of its dead-letter topic, and receives it. */
const comeBack = (topic: string): Act[] => [
  { kind: 'on-message', topic, message: 0, command: { kind: 'redrive' } },
  {
    kind: 'on-message',
    topic: 'u',
    message: 0,
    command: { kind: 'redrive', to: 't', parked: true },
  },
  receive(topic),
];

/** The job's lease ends in some way, and the job usually runs again. */
const someInterruption = (topic: string): fc.Arbitrary<Act[]> =>
  fc.oneof(
    fc.tuple(someSettlement(topic), fc.constant(receive(topic))),
    fc.constant<Act[]>([settle(topic, 'release'), receive(topic)]),
    fc.constant<Act[]>([
      settle(topic, 'release'),
      run({ kind: 'pop', topic }),
      publish(topic, URGENT),
      receive(topic),
    ]),
    someRerun(topic).map((rerun) => [settle(topic, 'reject'), ...rerun, ...comeBack(topic)]),
    someOutput('u').map((output) => [
      settle(topic, 'reject'),
      receive('u'),
      output,
      settle('u', 'release'),
      ...comeBack(topic),
    ]),
  );

/** Generates a job that mostly repeats `act`, between other work and interruptions. */
const jobOf = (topic: string, act: fc.Arbitrary<Act>): fc.Arbitrary<Act[]> =>
  fc
    .tuple(
      fc.oneof(
        { weight: 4, arbitrary: fc.constant<Act[]>([publish(topic, URGENT)]) },
        fc.constant<Act[]>([]),
      ),
      fc.array(
        fc.oneof(
          { weight: 12, arbitrary: fc.tuple(act) },
          { weight: 2, arbitrary: someInterruption(topic) },
          { weight: 2, arbitrary: fc.tuple(fc.oneof(someResume(topic), fc.constant(ADVANCE))) },
          {
            weight: 2,
            arbitrary: fc.tuple(
              fc.oneof(someRecording(topic), someSignal(topic), someOutput(topic)),
            ),
          },
        ),
        { minLength: 3, maxLength: 14, size: 'max' },
      ),
    )
    .map(([start, groups]) => [...start, receive(topic), ...groups.flat()]);

const someJob = (topic: string): fc.Arbitrary<Act[]> =>
  fc.oneof(
    jobOf(
      topic,
      fc.oneof(someOutput(topic), recordingOf(topic, fc.oneof(someSuccess, someNewUpdate))),
    ),
    jobOf(topic, fc.oneof(someAppend(topic), recordingOf(topic, someQueueWait))),
  );

export const someConversations: fc.Arbitrary<Step[]> = withTopics(
  fc.oneof(
    { weight: 5, arbitrary: someJob('t') },
    someJob('u'),
    { weight: 3, arbitrary: someDurableActs },
    { weight: 2, arbitrary: fc.constant<Act[]>([ADVANCE]) },
  ),
  14,
  someSettings,
);

const someKeyed: fc.Arbitrary<NewMessage> = joined(
  fc.record({
    contentType: is(''),
    body: is('keyed'),
    key: fc.constantFrom('k', 'k', 'k', 'k', 'l'),
  }),
  onceIn(3, fc.constantFrom({ priority: 9 }, { priority: 9 }, { delayMs: 500 }, { ttlMs: 1000 })),
);

const someHoldingSettings: fc.Arbitrary<TopicSettings> = fc
  .tuple(someSettings, fc.constantFrom(1, 1, 1, 1, 2, 2, null))
  .map(([settings, concurrency]) => ({
    ...settings,
    keys: { rate: null, exceptions: [], ...settings.keys, concurrency, holdWhileWaiting: true },
  }));

/** The settings of a new topic, whose jobs hold their keys only during child calls. */
const someCallingSettings: fc.Arbitrary<TopicSettings> = fc
  .tuple(someSettings, fc.constantFrom(undefined, undefined, 1500, 30_000))
  .map(([settings, ttlMs]) => ({ ...settings, ttlMs, holdsKeysDuringCalls: true }));

const someWaitingStep: fc.Arbitrary<StepUpdate> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: is('call'),
      name: fc.constantFrom('call', 'call 2', 'call 3'),
      child: fc.record({ topic: fc.constantFrom('t', 't', 't', 'u'), message: someKeyed }),
    }),
  },
  fc.record({ kind: is('sleep'), name: is('sleep'), durationMs: someMs }),
);

const someWaitOrRetry: fc.Arbitrary<StepUpdate> = fc.oneof(
  { weight: 4, arbitrary: someWaitingStep },
  fc.record({ kind: is('signal'), name: is('signal') }),
  {
    weight: 2,
    arbitrary: fc.record({
      kind: is('run'),
      name: someFunction,
      failure: fc.constant({ error: '{}', reason: 'failed', isCaught: false }),
      retry: fc.record({ inMs: someMs }),
    }),
  },
);

function someKeyedWork(topic: string, steps = someWaitingStep): fc.Arbitrary<Act[]> {
  const someReceive = joined(
    fc.record({ max: fc.constantFrom(1, 1, 3) }),
    onceIn(4, fc.record({ sameKey: YES, retryInBatch: YES }, { requiredKeys: ['sameKey'] })),
  ).map((take): Act => ({ kind: 'receive', take: { ...take, topic, settle: [] } }));
  const someWait = recordingOf(topic, steps, fc.record({ suspend: YES }, { requiredKeys: [] }));
  return fc.oneof(
    { weight: 5, arbitrary: someKeyed.map((message) => [publish(topic, message)]) },
    { weight: 5, arbitrary: fc.tuple(someReceive, someWait) },
    { weight: 4, arbitrary: fc.tuple(someReceive, someSettlement(topic)) },
    {
      weight: 3,
      arbitrary: fc.tuple(fc.oneof(someSettlement(topic), someResume(topic), someSignal(topic))),
    },
    someInterruption(topic),
    fc.constant<Act[]>([ADVANCE]),
  );
}

const someKeyChange = fc.oneof(
  fc.record({
    kind: is('update-topic'),
    topic: is('t'),
    settings: fc.oneof(someHoldingSettings, someSettings),
  }),
  fc.record(
    {
      kind: is('change-message'),
      topic: is('t'),
      topicNumber: fc.constant(1),
      sequence: fc.integer({ min: 1, max: 9 }),
      priority: fc.constantFrom(0, 9),
      delayMs: someMs,
    },
    { requiredKeys: ['kind', 'topic', 'topicNumber', 'sequence', 'priority'] },
  ),
);

export const someHeldKeys: fc.Arbitrary<Step[]> = withTopics(
  fc.oneof(
    { weight: 20, arbitrary: someKeyedWork('t') },
    { weight: 2, arbitrary: someKeyedWork('u') },
    { weight: 3, arbitrary: someDurableActs },
    someKeyChange.map((command) => [run(command)]),
  ),
  70,
  someHoldingSettings,
);

export const someOrderedKeys: fc.Arbitrary<Step[]> = withTopics(
  fc.oneof(
    { weight: 20, arbitrary: someKeyedWork('t', someWaitOrRetry) },
    { weight: 6, arbitrary: someKeyedWork('u', someWaitOrRetry) },
    { weight: 3, arbitrary: someDurableActs },
    someKeyChange.map((command) => [run(command)]),
  ),
  70,
  fc.oneof({ weight: 5, arbitrary: someCallingSettings }, someHoldingSettings, someSettings),
);

const atNewest = (histories: fc.Arbitrary<Step[]>): fc.Arbitrary<Step[]> =>
  fc.oneof(
    { weight: 2, arbitrary: histories.map((steps) => [RAISE, ...steps]) },
    withSmallBudget(histories),
  );

export const someConversationHistories = fc.oneof(
  { weight: 5, arbitrary: atNewest(someConversations) },
  someConversations,
);
export const someHeldKeyHistories = atNewest(someHeldKeys);
export const someOrderedKeyHistories = atNewest(someOrderedKeys);
