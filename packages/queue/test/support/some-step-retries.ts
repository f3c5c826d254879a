// Histories in which jobs retry their steps, claim signals, are resumed, and are redriven from a step.
import type { StepUpdate } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import {
  ADVANCE,
  URGENT,
  YES,
  named,
  publish,
  receive,
  settle,
  someDurableActs,
  someUpdate,
  withTopics,
} from './some-durable-jobs.ts';
import { is, run, someTopic } from './some-jobs.ts';
import { joined, onceIn, someMs } from './some-steps.ts';
import { RAISE, withSmallBudget } from './some-upgrades.ts';

const NONE_REQUIRED = { requiredKeys: [] as never[] };
const someOrder = fc.nat({ max: 4 });
const failure = (isCaught: boolean) => ({ error: '{}', reason: 'é'.repeat(200), isCaught });
const someAttempt = fc.record({ attempt: fc.integer({ min: 1, max: 3 }) }, NONE_REQUIRED);

export const someNewUpdate: fc.Arbitrary<StepUpdate> = fc.oneof(
  fc.record({ ...named('run'), started: YES }),
  fc.record({
    ...named('run'),
    failure: fc.constant(failure(false)),
    retry: joined(someAttempt, fc.record({ inMs: someMs })),
  }),
  fc.record({
    ...named('run'),
    failure: fc.boolean().map(failure),
    retry: joined(someAttempt, fc.record({ exhausted: YES }, NONE_REQUIRED)),
  }),
  fc.record(
    {
      ...named('signal'),
      invalid: fc.record({ order: someOrder, reason: is('no') }),
      durationMs: someMs,
    },
    { requiredKeys: ['kind', 'name', 'invalid'] },
  ),
);

export const someUpdates = fc.uniqueArray(
  joined(
    fc.oneof(someUpdate, someNewUpdate),
    onceIn(2, fc.record({ after: someOrder, within: fc.constantFrom('run', 'x') }, NONE_REQUIRED)),
  ),
  { maxLength: 4, selector: ({ kind, name }) => `${kind === 'signal'} ${name}` },
);

export const someKeys = fc.array(
  fc.oneof(...(['run', 'call', 'signal'] as const).map((kind) => fc.record(named(kind)))),
  { maxLength: 2 },
);

export const someRecording = (topic: string): fc.Arbitrary<Act> =>
  joined(
    joined(
      fc.record({
        kind: is('record-steps'),
        topic: is(topic),
        delivery: fc.constant(0),
        steps: someUpdates,
      }),
      fc.constantFrom({ ordered: true } as const, { ordered: true, suspend: true } as const, {}),
    ),
    onceIn(3, fc.record({ resetFailures: fc.boolean(), optional: someKeys }, NONE_REQUIRED)),
  );

export const someSignal = (topic: string): fc.Arbitrary<Act> =>
  fc.record({
    kind: is('on-message'),
    topic: is(topic),
    message: fc.constantFrom(0, 0, 0, 1),
    command: fc.record({
      ...named('signal'),
      payload: fc.nat({ max: 6 }).map((number) => Buffer.from(`${number}`)),
    }),
  });

export const someResume = (topic: string): fc.Arbitrary<Act> =>
  joined(
    fc.record({ kind: is('resume-job'), topic: is(topic), delivery: fc.constantFrom(0, 0, 0, 1) }),
    onceIn(4, fc.record({ leaseMs: fc.constant(1000), part: fc.constant(0) }, NONE_REQUIRED)),
  );

export const someFromStep = fc.constantFrom('run', 'run', 'run 2', 'call', 'signal', 'sleep');

/** Redrives the newest message of a topic from a step, as a dead letter or out of a dead-letter topic. */
export const someRerun = (topic: string): fc.Arbitrary<Act[]> =>
  someFromStep.map((fromStep) => {
    const [rerun, other] = [{ kind: 'redrive', fromStep } as const, topic === 't' ? 'u' : 't'];
    return [
      { kind: 'on-message', topic, message: 0, command: rerun },
      {
        kind: 'on-message',
        topic: other,
        message: 0,
        command: { ...rerun, to: topic, parked: true },
      },
    ];
  });

const someWork = (topic: string): fc.Arbitrary<Act[]> =>
  fc.array(
    fc.oneof(
      { weight: 5, arbitrary: someRecording(topic) },
      { weight: 4, arbitrary: someSignal(topic) },
      { weight: 2, arbitrary: someResume(topic) },
      fc.constantFrom(ADVANCE, receive(topic)),
    ),
    { minLength: 2, maxLength: 8, size: 'max' },
  );

/** A job works, dies, is redriven from a step, and works again. */
const someRerunJob: fc.Arbitrary<Act[]> = someTopic.chain((topic) =>
  fc
    .tuple(
      fc.constantFrom(URGENT, { ...URGENT, key: 'k' }),
      someWork(topic),
      someRerun(topic),
      someWork(topic),
    )
    .map(([job, before, rerun, after]): Act[] => [
      publish(topic, job),
      receive(topic),
      ...before,
      { kind: 'resume-job', topic, delivery: 0 },
      settle(topic, 'reject'),
      ...rerun,
      receive(topic),
      ...after,
    ]),
);

const somePause = fc
  .record({
    kind: is('pause-topic'),
    topic: someTopic,
    receiving: fc.constantFrom(true, false, false),
  })
  .map((command) => [run(command)]);

const someActs = fc.oneof(
  { weight: 5, arbitrary: someRerunJob },
  { weight: 4, arbitrary: someTopic.chain(someWork) },
  { weight: 6, arbitrary: someDurableActs },
  someTopic.chain(someRerun),
  somePause,
);

export const someRetriedSteps: fc.Arbitrary<Step[]> = withTopics(someActs, 16);

export const someRetriedHistories = fc.oneof(
  { weight: 2, arbitrary: someRetriedSteps.map((steps) => [RAISE, ...steps]) },
  withSmallBudget(someRetriedSteps),
  someRetriedSteps,
);
