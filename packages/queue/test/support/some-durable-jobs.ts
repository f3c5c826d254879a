// Histories that use durable steps, the identities of jobs and flows, and held steps.
import type { NewMessage } from '@rrmq/queue';
import type { PlainCommand, StepUpdate } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, SettleStep, Step } from './history.ts';
import {
  TOPICS,
  is,
  run,
  someFlow,
  someTarget,
  someTopic,
  someUniqueJob,
  stepsOf,
} from './some-jobs.ts';
import { someMovingActs, someMovingSettings } from './some-moves.ts';
import { createStep, joined, onceIn, someMs, someRun, someWait } from './some-steps.ts';
import { RAISE, withSmallBudget } from './some-upgrades.ts';

export const YES = fc.constant(true as const);
export const ADVANCE = run({ kind: 'advance' });
/** This message is delivered before most others, so that a sequence of actions tends to follow one job. */
export const URGENT: NewMessage = { contentType: '', body: 'job', priority: 9 };

const someJob = fc.oneof(
  someUniqueJob,
  fc.constantFrom(URGENT, { ...URGENT, dedupId: 'd' }, { contentType: '', body: 'plain' }),
);
const someJson = fc.constantFrom('1', '"é"').map((text) => Buffer.from(text));
const someFailure = fc.record({
  error: is('{}'),
  reason: fc.constantFrom('', 'failed'),
  isCaught: fc.boolean(),
});

/** The kinds share a few names, so that some updates conflict. */
const someName = (kind: string) =>
  fc.oneof({ weight: 9, arbitrary: fc.constantFrom(kind, kind, `${kind} 2`) }, is('x'));
export const named = <Kind extends StepUpdate['kind']>(kind: Kind) => ({
  kind: is(kind),
  name: someName(kind),
});

export const someUpdate: fc.Arbitrary<StepUpdate> = fc.oneof(
  {
    weight: 2,
    arbitrary: fc.record(
      { ...named('run'), result: someJson, durationMs: someMs },
      { requiredKeys: ['kind', 'name'] },
    ),
  },
  { weight: 2, arbitrary: fc.record({ ...named('run'), failure: someFailure }) },
  {
    weight: 5,
    arbitrary: fc.record({
      ...named('call'),
      child: fc.record({ topic: someTarget, message: someJob }),
    }),
  },
  fc.record({ ...named('call'), failure: someFailure }),
  {
    weight: 3,
    arbitrary: fc.record(
      { ...named('signal'), durationMs: someMs },
      { requiredKeys: ['kind', 'name'] },
    ),
  },
  { weight: 2, arbitrary: fc.record({ ...named('sleep'), durationMs: someMs }) },
);

const someRecording = joined(
  joined(
    fc.record(
      {
        kind: is('record-steps'),
        delivery: fc.constantFrom(0, 0, 0, 0, 1),
        suspend: YES,
        steps: fc.uniqueArray(someUpdate, {
          maxLength: 3,
          selector: ({ kind, name }) => `${kind === 'signal'} ${name}`,
        }),
      },
      { requiredKeys: ['kind', 'delivery', 'steps'] },
    ),
    onceIn(5, fc.record({ lastOrder: fc.nat({ max: 2 }) })),
  ),
  onceIn(10, fc.record({ part: fc.nat({ max: 1 }) })),
);

export const publish = (topic: string, message: NewMessage): Act =>
  run({ kind: 'publish', topic, producer: undefined, messages: [message] });
export const receive = (topic: string): Act => ({
  kind: 'receive',
  take: { topic, max: 1, settle: [] },
});
export const settle = (topic: string, action: SettleStep['action']): Act => ({
  kind: 'settle',
  topic,
  settle: [{ action, delivery: 0, anywhere: false, job: { result: '2' } }],
});
const work = (topic: string, action: SettleStep['action']): Act[] => [
  receive(topic),
  settle(topic, action),
];
const someAction = fc.constantFrom('ack', 'ack', 'nack', 'reject', 'reject', 'progress');

const someExecution: fc.Arbitrary<Act[]> = fc
  .tuple(
    someTopic,
    fc.array(someJob, { maxLength: 1 }),
    fc.array(someRecording, { minLength: 1, maxLength: 3 }),
    someAction,
  )
  .map(([topic, jobs, recordings, action]) => [
    ...jobs.map((job) => publish(topic, job)),
    receive(topic),
    ...recordings.map((each) => ({ ...each, topic })),
    settle(topic, action),
  ]);

const someIntervention: fc.Arbitrary<Act> = fc.oneof(
  fc.record({
    kind: is('on-message'),
    topic: someTopic,
    message: fc.nat({ max: 3 }),
    command: fc.oneof(
      { weight: 3, arbitrary: fc.record({ ...named('signal'), payload: someJson }) },
      fc.record(
        {
          kind: is('remove'),
          state: fc.constantFrom('all', 'all', 'completed'),
          freeDedupId: YES,
          mustExist: YES,
        },
        { requiredKeys: ['kind', 'state'] },
      ),
      fc.record({ kind: is('remove'), state: is('all'), rejectedFor: is('stopped') }),
    ),
  }),
  fc
    .oneof<fc.Arbitrary<PlainCommand>[]>(
      fc.record({ kind: is('redrive'), topic: someTopic }),
      fc.record({
        kind: fc.constantFrom('redrive', 'start-move'),
        topic: someTopic,
        to: someTopic,
      }),
      joined(
        fc.constantFrom({ topic: 't', to: 'u' }, { topic: 'u', to: 't' }),
        fc.record({
          kind: is('redrive'),
          parked: YES,
          sequences: fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 8, maxLength: 20 }),
        }),
      ),
      fc.record({ kind: is('cancel-flow'), flow: fc.integer({ min: 1, max: 6 }) }),
    )
    .map(run),
);

/** A child fails, its parent catches the failure or dies of it, and one of the two is redriven. */
const someFailedCall: fc.Arbitrary<Act[]> = fc
  .tuple(fc.constantFrom('t', 'u'), fc.boolean(), fc.constantFrom(false, false, true))
  .map(([redriven, hasSibling, isCaught]) => {
    const call = { kind: 'call', name: 'call' } as const;
    const child = { topic: 'u', message: URGENT };
    const recording = { kind: 'record-steps', topic: 't', delivery: 0, suspend: true } as const;
    const failure = { error: '{}', reason: '', isCaught };
    const redrive = run({ kind: 'redrive', topic: redriven });
    return [
      publish('t', URGENT),
      receive('t'),
      {
        ...recording,
        steps: [{ ...call, child }, ...(hasSibling ? [{ ...call, name: 'call 2', child }] : [])],
      },
      ...work('u', 'reject'),
      receive('t'),
      ...(isCaught
        ? [redrive, { ...recording, steps: [{ ...call, failure }] }]
        : [settle('t', 'reject'), redrive]),
      ADVANCE,
      ...work('u', 'ack'),
    ];
  });

const someNamedFlow = joined(
  someFlow,
  fc.record({
    identity: fc.record(
      {
        name: is('name'),
        key: fc.constantFrom('k', 'l'),
        dedupId: fc.constantFrom('d', 'e'),
        attributes: fc.constant([['a', 'b'] as const]),
      },
      { requiredKeys: [] },
    ),
  }),
);

/** One branch of a flow fails while the other one is unfinished, which holds up the last steps. */
const someHeldFlow: fc.Arbitrary<Act[]> = someAction.map((action) => {
  const steps = [[], [], [0, 1], [2], [2]].map((after, at) => ({
    name: `step ${at}`,
    topic: 't',
    after,
    runAnyway: at > 2,
    message: URGENT,
  }));
  return [
    run({ kind: 'publish-flow', steps, retentionMs: 1000 }),
    ...work('t', 'reject'),
    ADVANCE,
    ...work('t', action),
  ];
});

const someOwnActs: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 8, arbitrary: someMovingActs },
  { weight: 7, arbitrary: someExecution },
  { weight: 7, arbitrary: fc.tuple(someIntervention) },
  { weight: 4, arbitrary: fc.tuple(fc.constant(ADVANCE)) },
  { weight: 2, arbitrary: someFailedCall },
  { weight: 2, arbitrary: fc.tuple(someRun(someNamedFlow)) },
  someHeldFlow,
);

/** Some groups of actions are interrupted, so that other commands meet a job in every state. */
export const someDurableActs = fc.oneof(
  { weight: 3, arbitrary: someOwnActs },
  fc
    .tuple(someOwnActs, fc.nat({ max: 9 }), someOwnActs)
    .map(([acts, at, others]) => acts.toSpliced(at, 0, ...others)),
);

/** Generates histories that create the topics and then run up to `maxLength` groups of actions. */
export const withTopics = (
  acts: fc.Arbitrary<Act[]>,
  maxLength: number,
  settings = someMovingSettings,
): fc.Arbitrary<Step[]> =>
  fc
    .tuple(
      fc.tuple(...TOPICS.map((name) => settings.map((each) => createStep(name, each)))),
      fc.array(fc.tuple(someWait, acts), { maxLength, size: 'max' }),
    )
    .map(([creations, groups]) => [...creations, ...stepsOf(groups)]);

export const someDurableSteps = withTopics(someDurableActs, 40);

export const someDurableHistories = fc.oneof(
  someDurableSteps.map((steps) => [RAISE, ...steps]),
  withSmallBudget(someDurableSteps),
);

/** Makes histories regularly resume the topics that a restore has paused, sometimes after an explicit pause. */
export const withResumes = (histories: fc.Arbitrary<Step[]>): fc.Arbitrary<Step[]> =>
  fc.tuple(histories, fc.integer({ min: 2, max: 9 })).map(([steps, every]) =>
    steps.flatMap((step, at): Step[] => {
      const act: Act =
        at % 3 === 0
          ? run({ kind: 'pause-topic', topic: 't', receiving: false })
          : { kind: 'resume-restored', topics: TOPICS, nextAt: undefined };
      if (at % every !== 1) return [step];
      const pause = { wait: 0, act: run({ kind: 'pause-topic', topic: 't', receiving: true }) };
      return [
        step,
        ...(at % 6 === 3 ? [pause] : []),
        { wait: 1000, act: ADVANCE },
        { wait: 0, act },
      ];
    }),
  );

export const someResumedSteps = withResumes(someDurableHistories);
