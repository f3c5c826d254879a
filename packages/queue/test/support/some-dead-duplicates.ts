// Histories in which dead letters have the dedup IDs of new messages.
import { type NewMessage, type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { run, stepsOf } from './some-jobs.ts';
import { createStep, someWait } from './some-steps.ts';

const YES = fc.constant(true as const);
const someTopic = fc.constantFrom('t', 't', 'u');

const someMessage: fc.Arbitrary<NewMessage> = fc.record({
  contentType: fc.constant('text/plain'),
  body: fc.constantFrom('a', 'b'),
  dedupId: fc.constantFrom('d', 'e', 'f', 'rrmq-outbox-1'),
});

const somePublish: fc.Arbitrary<Act[]> = fc
  .record(
    {
      topic: someTopic,
      messages: fc.array(someMessage, { minLength: 1, maxLength: 3 }),
      skipsDead: YES,
      trustsWindow: YES,
    },
    { requiredKeys: ['topic', 'messages'] },
  )
  .map((fields) => [run({ kind: 'publish', producer: undefined, ...fields })]);

type Ending = Pick<Extract<Act, { kind: 'settle' }>['settle'][number], 'action' | 'job'>;

const finishNext = ([topic, ending]: [string, Ending]): Act[] => [
  { kind: 'receive', take: { topic, max: 1, settle: [] } },
  { kind: 'settle', topic, settle: [{ ...ending, delivery: 0, anywhere: false }] },
];

const someFollowUps = fc.array(fc.record({ topic: someTopic, message: someMessage }), {
  minLength: 1,
  maxLength: 4,
});

const someAck: fc.Arbitrary<Ending> = fc
  .record({ publish: someFollowUps, skipsDead: YES }, { requiredKeys: ['publish'] })
  .map((job) => ({ action: 'ack', job }));

const someActs: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 8, arbitrary: somePublish },
  {
    weight: 6,
    arbitrary: fc.tuple(someTopic, fc.constant<Ending>({ action: 'reject' })).map(finishNext),
  },
  { weight: 6, arbitrary: fc.tuple(someTopic, someAck).map(finishNext) },
  someTopic.map((topic) => [run({ kind: 'redrive', topic })]),
  someTopic.map((topic) => [run({ kind: 'purge', topic, state: 'dead' })]),
);

const someSettings = fc.constantFrom<Partial<TopicSettings>[]>(
  {},
  { dedupMs: 1000 },
  { dedupStrict: true },
  { deadLetterTo: { topic: 'u', restartTtl: false } },
);

export const someDeadDuplicates: fc.Arbitrary<Step[]> = fc
  .tuple(someSettings, fc.array(fc.tuple(someWait, someActs), { maxLength: 30, size: 'max' }))
  .map(([settings, groups]) => [
    createStep('u', defaultTopicSettings),
    createStep('t', { ...defaultTopicSettings, ...settings }),
    ...stepsOf(groups),
  ]);
