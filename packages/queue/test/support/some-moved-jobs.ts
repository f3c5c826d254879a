// Histories in which one durable job works in several topics, some of which are dead-letter topics.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { settingsWith } from './script.ts';
import { ADVANCE, URGENT, YES, publish, receive, settle } from './some-durable-jobs.ts';
import { is, run, stepsOf } from './some-jobs.ts';
import { someFromStep, someKeys, someSignal, someUpdates } from './some-step-retries.ts';
import { createStep, joined, onceIn } from './some-steps.ts';
import { step } from './step-updates.ts';

const TOPICS = ['t', 'u', 'v', 'w'];
const someTopic = fc.constantFrom(...TOPICS);
const someDifference = fc.constantFrom('added', 'removed', 'moved');

const someDifferences = fc
  .tuple(someKeys, someDifference)
  .map(([keys, difference]) => keys.map((key) => ({ ...key, difference })));

const someRank = fc.record({
  rank: fc.record({ call: fc.nat(2), result: fc.nat(2) }, { requiredKeys: ['call'] }),
});

const someRequired = someKeys.map((keys) => keys.map((key) => ({ ...key, after: 1 })));

/** These recordings have no children, so that the job is the only message. */
const someRecording = joined(
  fc.record({
    kind: is('record-steps'),
    delivery: fc.constant(0),
    ordered: YES,
    steps: fc
      .tuple(someUpdates, onceIn(3, fc.record({ behind: YES })), onceIn(3, someRank))
      .map(([updates, behind, rank]) =>
        updates
          .filter(({ kind }) => kind !== 'call')
          .map((update) => ({ ...update, ...behind, ...rank })),
      ),
  }),
  onceIn(
    2,
    fc.record(
      { differences: someDifferences, optional: someKeys, required: someRequired },
      { requiredKeys: [] },
    ),
  ),
);

/** Enough steps for a usage above 0. */
const MANY_STEPS = Array.from({ length: 18 }, (_, at) => step(`step ${at}`));

const someItem = fc.record(
  { kind: is('value'), value: fc.constant(Buffer.from('1')), step: is('run') },
  { requiredKeys: ['kind', 'value'] },
);

type InTopic = (topic: string) => Act;

const someWork: fc.Arbitrary<InTopic> = fc.oneof(
  { weight: 6, arbitrary: someRecording.map((act) => (topic: string) => ({ ...act, topic })) },
  {
    weight: 4,
    arbitrary: someItem.map((item): InTopic => (topic) => ({
      kind: 'append-output',
      topic,
      jobs: [{ delivery: 0, items: [item] }],
    })),
  },
  someSignal('').map((act) => (topic: string) => ({ ...act, topic })),
  fc.constant<InTopic>((topic) => ({
    kind: 'record-steps',
    topic,
    delivery: 0,
    steps: MANY_STEPS,
  })),
);

/** Each of these actions is tried in every topic, because the history does not know where the job is. */
const someMove: fc.Arbitrary<InTopic[]> = fc
  .tuple(someTopic, onceIn(3, fc.record({ fromStep: someFromStep })), fc.boolean())
  .map(([to, from, isTask]) => {
    const command = { kind: 'redrive', to, ...from } as const;
    return [
      (topic) => ({ kind: 'on-message', topic, message: 0, command }),
      (topic) =>
        isTask || topic === to
          ? run({ kind: 'start-move', topic, to })
          : { kind: 'on-message', topic, message: 0, command: { ...command, parked: true } },
    ];
  });

const someRound: fc.Arbitrary<Act[]> = fc
  .tuple(
    fc.array(someWork, { maxLength: 3, size: 'max' }),
    fc.constantFrom('reject', 'reject', 'release'),
    fc.oneof({ weight: 4, arbitrary: someMove }, fc.constant<InTopic[]>([])),
  )
  .map(([work, action, move]) => [
    ...[receive, ...work, (topic: string) => settle(topic, action), ...move].flatMap((each) =>
      TOPICS.map(each),
    ),
    ADVANCE,
  ]);

const someCreation = (name: string): fc.Arbitrary<Step> =>
  onceIn(2, fc.record({ deadLetterTo: fc.record({ topic: someTopic, restartTtl: YES }) })).map(
    (settings) => createStep(name, settingsWith(settings)),
  );

export const someMovedJobs: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(...TOPICS.map(someCreation)),
    fc.array(fc.tuple(fc.constantFrom(1, 1000), someRound), {
      minLength: 2,
      maxLength: 6,
      size: 'max',
    }),
  )
  .map(([creations, rounds]) => [
    ...creations,
    ...stepsOf([[0, [publish('t', URGENT)]], ...rounds]),
  ]);
