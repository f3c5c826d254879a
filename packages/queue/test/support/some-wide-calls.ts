// Histories in which jobs call several children with one step.
import type { NewMessage, TopicSettings } from '@rrmq/queue';
import { type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, SettleStep, Step } from './history.ts';
import { settingsWith } from './script.ts';
import { someBoundedCalls } from './some-bounded-calls.ts';
import {
  ADVANCE,
  URGENT,
  publish,
  receive,
  settle,
  someDurableActs,
  withTopics,
} from './some-durable-jobs.ts';
import { is, run, someTopic } from './some-jobs.ts';
import { someMovingSettings } from './some-moves.ts';
import { RAISE, withSmallBudget } from './some-upgrades.ts';

const KEYED = { ...URGENT, key: 'k' };
const SEQUENCES = [1, 2, 3, 4, 5, 6, 7, 8, 9];
const CALLS = { kind: 'calls', name: 'all' } as const;

const someChild = fc.constantFrom<NewMessage>(
  ...[URGENT, KEYED].flatMap((message) => [message, message, message, message]),
  { ...URGENT, dedupId: 'd' },
  { ...KEYED, delayMs: 1000 },
  { ...URGENT, ttlMs: 1000 },
);

const record = (topic: string, steps: StepUpdate[], suspend?: true): Act => ({
  kind: 'record-steps',
  topic,
  delivery: 0,
  steps,
  ...(suspend && { suspend }),
});

const work = (topic: string, action: SettleStep['action']): Act[] => [
  receive(topic),
  settle(topic, action),
];

/** A leased job announces its children and sends them in pages, some of which overlap, leave a gap or are missing. */
const somePublishing = (topic: string, to: string): fc.Arbitrary<Act[]> =>
  fc
    .tuple(
      fc.oneof(
        fc.array(someChild, { maxLength: 5 }),
        fc.array(fc.constant(KEYED), { minLength: 3, maxLength: 7 }),
      ),
      fc.boolean(),
      fc.constantFrom([0], [0], [0], [0, 2], [0, 2], [0, 0, 1], [2, 0]),
      fc.constantFrom(7, 7, 7, 2),
      fc.constantFrom(0, 0, 0, 0, 0, 3, 1000),
    )
    .map(([messages, settles, starts, pageSize, largestBytes]) => {
      const children = { topic: to, total: messages.length, settle: settles, largestBytes };
      const page = { kind: 'add-children', topic, delivery: 0, step: CALLS.name, to } as const;
      const pages = starts
        .map((from) => ({ ...page, from, messages: messages.slice(from, from + pageSize) }))
        .filter((each) => each.messages.length > 0);
      return [record(topic, [{ ...CALLS, children }]), ...pages, record(topic, [CALLS], true)];
    });

const ESCAPED = { error: '{}', reason: '', isCaught: false } as const;
const someFailure = fc.constantFrom(ESCAPED, ESCAPED, { ...ESCAPED, isCaught: true }, {
  ...ESCAPED,
  isUnrelated: true,
} as const);

const someReport = (topic: string): fc.Arbitrary<Act[]> =>
  someFailure.map((failure) => [record(topic, [{ ...CALLS, failure }])]);

const someRedrive: fc.Arbitrary<Act[]> = fc
  .record(
    {
      kind: is('redrive'),
      topic: someTopic,
      sequences: fc.constantFrom([1], SEQUENCES),
    },
    { requiredKeys: ['kind', 'topic'] },
  )
  .chain((command) =>
    fc.constantFrom(command, command, { ...command, sequences: [1], fromStep: CALLS.name }),
  )
  .map((command) => [run(command), ADVANCE]);

const someWork = (topic: string): fc.Arbitrary<Act[]> =>
  fc.constantFrom('ack', 'ack', 'reject').map((action) => work(topic, action));

/** A parent in topic `t` calls its children, and then the workers and an operator take turns. */
const someCall: fc.Arbitrary<Act[]> = fc.constantFrom('t', 'u', 'u').chain((to) =>
  fc
    .tuple(
      fc.constantFrom(URGENT, KEYED, KEYED),
      somePublishing('t', to),
      fc.array(
        fc.oneof(
          { weight: 8, arbitrary: someWork(to) },
          { weight: 2, arbitrary: someWork('t') },
          { weight: 3, arbitrary: someRedrive },
          {
            weight: 4,
            arbitrary: fc
              .tuple(someReport('t'), fc.constantFrom('reject', 'reject', 'nack', 'ack'))
              .map(([report, action]) => [ADVANCE, receive('t'), ...report, settle('t', action)]),
          },
          fc
            .tuple(someTopic, someTopic)
            .chain(([topic, target]) =>
              somePublishing(topic, target).map((acts) => [receive(topic), ...acts]),
            ),
          fc.constant([ADVANCE]),
          someDurableActs,
        ),
        { minLength: 3, maxLength: 14, size: 'max' },
      ),
    )
    .map(([parent, publishing, turns]) => [
      publish('t', parent),
      receive('t'),
      ...publishing,
      ...turns.flat(),
    ]),
);

/** The children finish, the parent dies of their failures, and an operator repairs or ends the call in one of several ways. */
const someRound = (to: string): fc.Arbitrary<Act[]> =>
  fc
    .tuple(
      fc.array(fc.constantFrom('ack', 'reject'), { minLength: 2, maxLength: 7, size: 'max' }),
      someFailure,
      fc.oneof(
        { weight: 4, arbitrary: fc.constant(run({ kind: 'redrive', topic: 't' })) },
        fc.constantFrom(
          run({ kind: 'redrive', topic: to }),
          run({ kind: 'redrive', topic: 't', sequences: SEQUENCES, fromStep: CALLS.name }),
          run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: CALLS.name }),
          run({ kind: 'purge', topic: to, state: 'dead' }),
          run({ kind: 'cancel-flow', flow: 1 }),
          run({ kind: 'delete-topic', topic: to }),
        ),
      ),
      fc.constantFrom(0, 2, 9, 9),
    )
    .map(([actions, failure, repair, advances]) => [
      ...actions.flatMap((action) => [...work(to, action), ADVANCE]),
      receive('t'),
      record('t', [{ ...CALLS, failure }]),
      settle('t', 'reject'),
      repair,
      ...Array.from({ length: advances }, () => ADVANCE),
      receive('t'),
      record('t', [CALLS], true),
    ]);

const someRepairedCall: fc.Arbitrary<Act[]> = fc
  .constantFrom('t', 'u')
  .chain((to) =>
    fc
      .tuple(somePublishing('t', to), fc.array(someRound(to), { minLength: 1, maxLength: 3 }))
      .map(([publishing, rounds]) => [
        publish('t', KEYED),
        receive('t'),
        ...publishing,
        ...rounds.flat(),
      ]),
  );

const someSettings: fc.Arbitrary<TopicSettings> = fc.oneof(
  someMovingSettings,
  fc.constantFrom(
    settingsWith({ holdsKeysDuringCalls: true }),
    settingsWith({ holdsKeysDuringCalls: true, retention: { maxMessages: 2 } }),
    settingsWith({ keys: { ...defaultKeySettings, holdWhileWaiting: true, concurrency: 2 } }),
    settingsWith({ limits: { maxMessages: 3 } }),
  ),
);

export const someWideCalls: fc.Arbitrary<Step[]> = withTopics(
  fc.oneof(someCall, someRepairedCall),
  2,
  someSettings,
);

export const someWideHistories: fc.Arbitrary<Step[]> = fc.oneof(
  someWideCalls.map((steps) => [RAISE, ...steps]),
  withSmallBudget(someWideCalls),
  someBoundedCalls.map((steps) => [RAISE, ...steps]),
  withSmallBudget(someBoundedCalls),
);
