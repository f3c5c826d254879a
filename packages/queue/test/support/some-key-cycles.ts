// Histories in which jobs hold their keys while they call each other's keys, and in which their descendants wait for signals.
import type { NewMessage, TopicSettings } from '@rrmq/queue';
import { type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { settingsWith } from './script.ts';
import { ADVANCE, publish, receive, settle, withTopics } from './some-durable-jobs.ts';
import { run } from './some-jobs.ts';
import { RAISE, withSmallBudget, withoutAtFirst } from './some-upgrades.ts';
import { retried } from './step-updates.ts';

const someTopic = fc.constantFrom('t', 't', 'u');
const someMessage: fc.Arbitrary<NewMessage> = fc
  .constantFrom('k', 'l', 'm', 'k', 'l', undefined)
  .map((key) => ({ contentType: '', body: 'job', ...(key && { key }) }));

const someCall: fc.Arbitrary<StepUpdate> = fc
  .tuple(fc.nat(3), someTopic, someMessage)
  .map(([at, topic, message]) => ({ kind: 'call', name: `call ${at}`, child: { topic, message } }));

const someWait = fc.constantFrom<StepUpdate>(
  { kind: 'signal', name: 'ok' },
  { kind: 'signal', name: 'ok', closed: true },
  { kind: 'signal', name: 'next:1', queue: 'next', durationMs: 1000 },
  { kind: 'sleep', name: 'nap', durationMs: 1000 },
  retried('save', 1000),
);

const record = (topic: string, steps: StepUpdate[], suspends = false): Act => ({
  kind: 'record-steps',
  topic,
  delivery: 0,
  steps,
  ...(suspends && { suspend: true }),
});

const someSteps = (topic: string): fc.Arbitrary<Act[]> =>
  fc
    .uniqueArray(fc.oneof({ weight: 4, arbitrary: someCall }, someWait), {
      minLength: 1,
      maxLength: 3,
      selector: ({ name }) => name,
    })
    .map((steps) => [record(topic, steps)]);

const someFanOut = (topic: string): fc.Arbitrary<Act[]> =>
  fc
    .tuple(someTopic, fc.array(someMessage, { minLength: 1, maxLength: 3 }))
    .map(([to, messages]) => {
      const children = { topic: to, total: messages.length, settle: true, largestBytes: 0 };
      return [
        record(topic, [{ kind: 'calls', name: 'all', children }]),
        { kind: 'add-children', topic, delivery: 0, step: 'all', to, from: 0, messages },
      ];
    });

/** A worker takes a job, which makes its calls and is usually suspended. Otherwise, a later turn may suspend it. */
const someRun = (topic: string): fc.Arbitrary<Act[]> =>
  fc
    .tuple(
      fc.oneof({ weight: 3, arbitrary: someSteps(topic) }, someFanOut(topic)),
      fc.constantFrom(true, true, true, false),
    )
    .map(([calls, suspends]) => [receive(topic), ...calls, record(topic, [], suspends)]);

const someTurn = (topic: string): fc.Arbitrary<Act[]> =>
  fc.oneof(
    { weight: 6, arbitrary: someRun(topic) },
    { weight: 4, arbitrary: someMessage.map((message) => [publish(topic, message)]) },
    {
      weight: 2,
      arbitrary: fc
        .constantFrom('ack', 'reject')
        .map((action) => [receive(topic), settle(topic, action)]),
    },
    fc
      .nat(3)
      .map((delivery): Act[] => [
        { kind: 'record-steps', topic, delivery, steps: [], suspend: true },
      ]),
    fc.nat(4).map((message): Act[] => {
      const command = { kind: 'signal', name: 'ok', payload: Buffer.from('1') } as const;
      return [{ kind: 'on-message', topic, message, command }];
    }),
    someTopic.map((to) => [run({ kind: 'redrive', topic, to }), ADVANCE]),
    fc.constant<Act[]>([ADVANCE]),
  );

const someSettings: fc.Arbitrary<TopicSettings> = fc.constantFrom(
  ...Array.from({ length: 4 }, () => settingsWith({ holdsKeysDuringCalls: true })),
  settingsWith({ keys: { ...defaultKeySettings, holdWhileWaiting: true } }),
);

export const someKeyCycles: fc.Arbitrary<Step[]> = withTopics(
  someTopic.chain(someTurn),
  40,
  someSettings,
);

export const someKeyCycleHistories: fc.Arbitrary<Step[]> = fc.oneof(
  { weight: 3, arbitrary: someKeyCycles.map((steps) => [RAISE, ...steps]) },
  withSmallBudget(someKeyCycles),
  withoutAtFirst('completeSearches', someKeyCycles),
);
