import type { NewMessage, TopicSettings } from '@rrmq/queue';
import type { NewStep, PlainCommand, Retention, RetryOverrides } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { PublishFlow } from '../../src/commands/flows.ts';
import type { Act, SettleStep, Step } from './history.ts';
import {
  createStep,
  joined,
  onceIn,
  someMessage,
  someMs,
  someRun,
  someWait,
} from './some-steps.ts';
import { someLimitedSettings, someSubscribe, someWorkflowAct } from './some-workflows.ts';

/** The topics in creation order. `someWorkflowAct` uses the same names. */
export const TOPICS = ['t', '__proto__', 'u'];
export const someTopic = fc.constantFrom('t', 't', 't', '__proto__', 'u');
export const someTarget = fc.oneof({ weight: 20, arbitrary: someTopic }, fc.constant('nowhere'));
export const is = <Kind extends string>(kind: Kind) => fc.constant(kind);

const someRetention = fc.constantFrom<Retention[]>(
  { completedMs: 1000 },
  { completedMs: 30_500 },
  { completedMs: 2000, maxMessages: 3 },
  { maxMessages: 1 },
  { maxMessages: 1000 },
  { maxBytes: 12 },
  { completedMs: 400_000, maxMessages: 6, maxBytes: 50_000 },
);

/** Most topics have no tight limits, so that flows are admitted and can finish. */
export const someJobSettings: fc.Arbitrary<TopicSettings> = fc
  .tuple(
    someLimitedSettings,
    fc.constantFrom(true, true, false),
    fc.option(someRetention, { nil: undefined, freq: 4 }),
    onceIn(3, fc.record({ jitter: fc.constantFrom(0.001, 0.5, 1) })),
    onceIn(6, fc.constant({ maxFailures: Infinity })),
  )
  .map(([usual, isRoomy, retention, jitter, forever]) => {
    const { rate: _rate, concurrency: _concurrency, limits, ...unlimited } = usual;
    const none = { maxMessages: undefined, maxBytes: undefined, maxMessageBytes: undefined };
    const roomy = { ...unlimited, limits: { ...limits, ...none, maxInFlight: 50 } };
    const backoff = { ...usual.backoff, ...jitter };
    return { ...(isRoomy ? roomy : usual), backoff, ...forever, ...(retention && { retention }) };
  });

const someOverrides = fc.constantFrom<RetryOverrides[]>(
  { maxFailures: 1 },
  { maxFailures: 4, initialMs: 0 },
  { maxFailures: Infinity, jitter: 0 },
  { initialMs: 2000 },
  { maxMs: 100 },
  { initialMs: 700, maxMs: 900, jitter: 0.25 },
);

const someJob: fc.Arbitrary<NewMessage> = joined(
  someMessage,
  onceIn(3, fc.record({ job: someOverrides })),
);

export const someUniqueJob = joined(
  someJob,
  onceIn(3, fc.record({ dedupId: fc.constantFrom('d', 'e') })),
);

/** Generates a graph without cycles. Half of the graphs list a step before its dependencies. */
export const someFlow: fc.Arbitrary<PublishFlow> = fc
  .tuple(
    fc.array(
      fc.record({
        topic: fc.oneof({ weight: 4, arbitrary: someTopic }, someTarget),
        after: fc.uniqueArray(fc.nat({ max: 3 }), { maxLength: 3 }),
        runAnyway: fc.constantFrom(false, false, false, true),
        message: fc.oneof(someJob, fc.constant({ contentType: '', body: Buffer.from('s') })),
      }),
      { minLength: 1, maxLength: 6 },
    ),
    fc.boolean(),
    someMs,
  )
  .map(([given, isReversed, retentionMs]) => {
    const place = (position: number) => (isReversed ? given.length - 1 - position : position);
    const steps = given.map((step, position): NewStep => {
      const after = step.after.map((back) => position - 1 - back).filter((each) => each >= 0);
      return { ...step, name: `step ${position}`, after: after.map(place) };
    });
    return { kind: 'publish-flow', steps: isReversed ? steps.toReversed() : steps, retentionMs };
  });

/** The largest result fills a page of completed messages. */
const someResult = fc.constantFrom('1', '"é"', '{"sum":12345}', `"${'x'.repeat(33_000)}"`);
const someFollowUps = fc.array(fc.record({ topic: someTarget, message: someUniqueJob }), {
  minLength: 1,
  maxLength: 3,
});

const someJobStep = fc
  .tuple(
    onceIn(2, fc.record({ result: someResult })),
    onceIn(4, fc.record({ publish: someFollowUps })),
    onceIn(3, fc.constant({ worker: 'wörker' })),
    onceIn(4, fc.record({ runMs: fc.constantFrom(0, 7, 2_000_000) })),
    onceIn(2, fc.record({ snoozeMs: someMs })),
    fc.record({ progress: fc.constantFrom('0.5', '{"done":3}') }),
  )
  .map((parts) => Object.assign({}, ...parts) as NonNullable<SettleStep['job']>);

const someAction = fc.oneof(
  { weight: 3, arbitrary: is('ack') },
  { weight: 2, arbitrary: fc.constantFrom('nack', 'reject', 'release', 'extend', 'progress') },
);

const someSettleStep: fc.Arbitrary<SettleStep> = joined(
  fc.record(
    {
      action: someAction,
      delivery: fc.nat({ max: 5 }),
      anywhere: fc.constant(false),
      job: someJobStep,
      prefetch: fc.constant(true as const),
      reason: fc.constantFrom('', 'failed', 'é'.repeat(300)),
    },
    { requiredKeys: ['action', 'delivery', 'anywhere', 'job'] },
  ),
  onceIn(6, fc.record({ part: fc.constantFrom({ first: 0, last: 0 }, { first: 0, last: 2 }) })),
);

export const someSettlements = fc.array(someSettleStep, { minLength: 1, maxLength: 4 });

/** A worker receives messages and then settles the newest deliveries. */
const someWork: fc.Arbitrary<Act[]> = fc
  .tuple(someTopic, someSettlements, fc.constantFrom(undefined, undefined, true as const))
  .map(([topic, settlements, prefetch]) => [
    { kind: 'receive', take: { topic, max: settlements.length, prefetch, settle: [] } },
    { kind: 'settle', topic, settle: settlements.map((each, delivery) => ({ ...each, delivery })) },
  ]);

/** A worker reports progress and acks everything that it receives, so that flows finish and the copies exhaust the budget. */
const someSuccess: fc.Arbitrary<Act[]> = fc.tuple(someTopic, someJobStep).map(([topic, fields]) => {
  const { publish: _, ...job } = fields;
  const common = { anywhere: false, job };
  const acks = [0, 1, 2, 3].map((delivery) => ({ ...common, action: 'ack' as const, delivery }));
  return [
    { kind: 'receive', take: { topic, max: acks.length, settle: [] } },
    { kind: 'settle', topic, settle: [{ ...common, action: 'progress', delivery: 0 }, ...acks] },
  ];
});

const someMessages = joined(
  someTopic.map((topic) => ({ topic, topicNumber: TOPICS.indexOf(topic) + 1 })),
  fc.record({
    sequences: fc.array(fc.integer({ min: 1, max: 16 }), { minLength: 1, maxLength: 8 }),
  }),
);

const somePublish: fc.Arbitrary<PlainCommand> = fc.record({
  kind: is('publish'),
  topic: someTopic,
  producer: fc.constant(undefined),
  messages: fc.array(someUniqueJob, { minLength: 1, maxLength: 4 }),
});

export const someJobCleaning: fc.Arbitrary<PlainCommand> = fc.oneof(
  joined(
    someMessages,
    fc.record({ kind: is('replay'), to: someTarget }, { requiredKeys: ['kind'] }),
  ),
  joined(
    someMessages,
    fc.record(
      {
        kind: is('remove'),
        state: fc.constantFrom('all', 'all', 'waiting', 'completed'),
        freeDedupId: fc.constant(true as const),
      },
      { requiredKeys: ['kind', 'state'] },
    ),
  ),
  fc.record(
    {
      kind: is('purge'),
      topic: someTopic,
      state: fc.constantFrom('waiting', 'completed', 'completed', 'ready'),
      olderThanMs: someMs,
    },
    { requiredKeys: ['kind', 'topic', 'state'] },
  ),
  fc.record({ kind: is('cancel-flow'), flow: fc.integer({ min: 1, max: 8 }) }),
);

const someSchedule: fc.Arbitrary<PlainCommand> = fc.record({
  kind: is('put-schedule'),
  name: fc.constant('s'),
  topic: someTopic,
  timing: fc.constant({ everyMs: 1000 }),
  catchUp: fc.constant(true),
  overlap: is('skip'),
  message: someJob.filter(({ deliverAt }) => deliverAt === undefined),
  nextAt: fc.constant(990_000),
});

const RUN_SCHEDULES: Act = { kind: 'run-schedules', laterMs: 1000, isMissed: false };
export const run = (command: PlainCommand): Act => ({ kind: 'run', command });

const someAct: fc.Arbitrary<Act> = fc.oneof(
  { weight: 14, arbitrary: someWorkflowAct },
  { weight: 7, arbitrary: someRun(someFlow) },
  { weight: 3, arbitrary: someRun(somePublish) },
  { weight: 8, arbitrary: someRun(someJobCleaning) },
  { weight: 6, arbitrary: someRun(fc.constant({ kind: 'advance' })) },
  { weight: 3, arbitrary: someRun(fc.record({ kind: is('redrive'), topic: someTopic })) },
  { weight: 1, arbitrary: someRun(fc.record({ kind: is('pop'), topic: someTopic })) },
  { weight: 1, arbitrary: someRun(someSubscribe) },
  {
    weight: 1,
    arbitrary: someRun(
      fc.record({ kind: is('update-topic'), topic: someTopic, settings: someJobSettings }),
    ),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: is('settle'), topic: someTopic, settle: someSettlements }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: is('receive'),
      take: fc.record({ topic: someTopic, max: fc.nat({ max: 3 }), settle: someSettlements }),
    }),
  },
);

/** An ack publishes to a topic that is paused or full. */
const someRefusal: fc.Arbitrary<Act[]> = fc
  .tuple(someJobSettings, fc.boolean(), someFollowUps)
  .map(([usual, publishing, publish]) => {
    const settings = { ...usual, limits: { ...usual.limits, maxMessages: 2 } };
    const job = { publish: publish.map(({ message }) => ({ topic: 'u', message })) };
    return [
      run({ kind: 'update-topic', topic: 'u', settings }),
      run({ kind: 'pause-topic', topic: 'u', publishing }),
      { kind: 'receive', take: { topic: 't', max: 1, settle: [] } },
      {
        kind: 'settle',
        topic: 't',
        settle: [{ action: 'ack', delivery: 0, anywhere: false, job }],
      },
      run({ kind: 'pause-topic', topic: 'u', publishing: false }),
    ];
  });

/** The first steps of a flow are discarded, and the failure spreads. */
const someCascade: fc.Arbitrary<Act[]> = fc
  .tuple(someFlow, fc.boolean())
  .map(([flow, isPurged]) => {
    const ready = { topic: 't', state: 'ready' } as const;
    const sequences = Array.from({ length: 60 }, (_, at) => at + 1);
    const removal = { kind: 'remove', ...ready, topicNumber: 1, sequences } as const;
    const advance = run({ kind: 'advance' });
    return [run(flow), run(isPurged ? { kind: 'purge', ...ready } : removal), advance, advance];
  });

export const someActs: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 40, arbitrary: someAct.map((act) => [act]) },
  { weight: 14, arbitrary: someWork },
  { weight: 4, arbitrary: someSuccess },
  {
    weight: 3,
    arbitrary: someSuccess.map((acts) => [run({ kind: 'redrive', topic: 't' }), ...acts]),
  },
  { weight: 2, arbitrary: someCascade },
  someRefusal,
  someSchedule.map((command) => [run(command), RUN_SCHEDULES, RUN_SCHEDULES]),
  fc
    .tuple(fc.constantFrom(...TOPICS), someJobSettings)
    .map(([topic, settings]) => [
      run({ kind: 'delete-topic', topic }),
      run({ kind: 'create-topic', topic, settings }),
    ]),
);

/** Turns groups of actions into steps. Time passes only before the first action of a group. */
export const stepsOf = (groups: readonly [Step['wait'], Act[]][]): Step[] =>
  groups.flatMap(([wait, acts]) => acts.map((act, at) => ({ wait: at === 0 ? wait : 0, act })));

/** Histories that also use retention, results, progress, retry overrides, follow-ups and flows. */
export const someJobSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(...TOPICS.map((name) => someJobSettings.map((each) => createStep(name, each)))),
    fc.array(fc.tuple(someWait, someActs), { maxLength: 90, size: 'max' }),
  )
  .map(([creations, groups]) => [...creations, ...stepsOf(groups)]);
