// Histories that use the features of cluster version 10.
import { type PlainCommand, scheduleEtag, subscriptionEtag } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { someWorkflowAct, someWorkflowSteps } from './some-workflows.ts';

const SCHEDULES = [1000, 2000].flatMap((everyMs) =>
  ['a', 'b'].map((body) => ({
    topic: 't',
    timing: { everyMs },
    catchUp: true,
    message: { contentType: 'text/plain', body: Buffer.from(body) },
  })),
);

const SUBSCRIPTIONS = [
  { filter: [], whenFull: 'refuse' },
  { filter: [], whenFull: 'dead-letter' },
  { filter: [{ name: 'a', values: ['2'] }], whenFull: 'refuse' },
] as const;

const someExpected = (etags: readonly string[]) =>
  fc.constantFrom(undefined, ...etags).map((etag) => ({ etag }));

const someScheduleCommand: fc.Arbitrary<PlainCommand> = fc
  .tuple(
    fc.constantFrom(
      ...SCHEDULES.map((each) => ({ kind: 'put-schedule' as const, ...each, nextAt: 1_001_000 })),
      { kind: 'delete-schedule' } as const,
      { kind: 'pause-schedule', paused: true, nextAt: undefined, version: 1 } as const,
    ),
    someExpected(SCHEDULES.map((each) => scheduleEtag(each, each.message))),
  )
  .map(([command, expected]) => ({ ...command, name: 's', expected }));

const someSubscriptionCommand: fc.Arbitrary<PlainCommand> = fc
  .tuple(
    fc.constantFrom(...SUBSCRIPTIONS.map((each) => ({ kind: 'subscribe' as const, ...each })), {
      kind: 'unsubscribe',
    } as const),
    someExpected(SUBSCRIPTIONS.map((each) => subscriptionEtag(each))),
  )
  .map(([command, expected]) => ({ ...command, topic: 'u', source: 't', expected }));

const someAct: fc.Arbitrary<Act> = fc.oneof(
  { weight: 3, arbitrary: someWorkflowAct },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('run' as const),
      command: fc.oneof(someScheduleCommand, someSubscriptionCommand),
    }),
  },
  fc.record({
    kind: fc.constant('replan-schedules' as const),
    nextAt: fc.constantFrom(1_000_500, 1_031_000),
  }),
  fc.record({
    kind: fc.constant('resume-restored' as const),
    topics: fc.subarray(['t', 'u', 'nowhere']),
    nextAt: fc.constantFrom(undefined, 1_001_000, 1_031_000),
  }),
);

/** Histories with conditional changes, and with commands that resume after a paused restore. */
export const someConditionalSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    someWorkflowSteps,
    fc.array(fc.record({ wait: fc.constantFrom(0, 1, 1000), act: someAct }), {
      maxLength: 60,
      size: 'max',
    }),
  )
  .map(([start, steps]) => [...start.slice(0, 20), ...steps]);

const MARKS = [{}, { managed: true }] as const;
const MARKED_SCHEDULES = MARKS.flatMap((mark) =>
  SCHEDULES.slice(0, 1).flatMap((each) => [
    { ...each, ...mark },
    { ...each, ...mark, overlap: 'skip' as const },
  ]),
);
const MARKED_SUBSCRIPTIONS = MARKS.map((mark) => ({ ...SUBSCRIPTIONS[1], ...mark }));

const someMarkingCommand: fc.Arbitrary<PlainCommand> = fc.oneof(
  fc
    .tuple(
      fc.constantFrom(...MARKED_SCHEDULES),
      fc.option(someExpected(MARKED_SCHEDULES.map((each) => scheduleEtag(each, each.message)))),
    )
    .map(([schedule, expected]): PlainCommand => ({
      kind: 'put-schedule',
      name: 's',
      ...schedule,
      nextAt: 1_001_000,
      ...(expected && { expected }),
    })),
  fc
    .tuple(
      fc.constantFrom(...MARKED_SUBSCRIPTIONS),
      fc.option(someExpected(MARKED_SUBSCRIPTIONS.map((each) => subscriptionEtag(each)))),
    )
    .map(([subscription, expected]): PlainCommand => ({
      kind: 'subscribe',
      topic: 'u',
      source: 't',
      ...subscription,
      ...(expected && { expected }),
    })),
);

/** Histories in which schedules and subscriptions become managed and unmanaged. */
export const someManagedDefinitions: fc.Arbitrary<Step[]> = fc
  .tuple(someConditionalSteps, fc.array(someMarkingCommand, { maxLength: 40, size: 'max' }))
  .map(([steps, commands]) =>
    steps.flatMap((step, at): Step[] => [
      step,
      ...commands
        .slice(at, at + 1)
        .map((command): Step => ({ wait: 0, act: { kind: 'run', command } })),
    ]),
  );
