// Histories that use the features of cluster version 15.
import type { NewMessage, TopicSettings } from '@rrmq/queue';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { ADVANCE, YES, someDurableActs } from './some-durable-jobs.ts';
import { TOPICS, is, run, someTarget, someTopic, stepsOf } from './some-jobs.ts';
import { someMovingActs, someMovingSettings } from './some-moves.ts';
import { createStep, joined, onceIn, someMessage, someRun, someWait } from './some-steps.ts';

type Job = NonNullable<NewMessage['job']>;

const someDeadRetention = fc.constantFrom<NonNullable<TopicSettings['deadRetention']>[]>(
  { maxMessages: 0 },
  { maxMessages: 1 },
  { maxAgeMs: 1500 },
  { maxMessages: 3, maxAgeMs: 30_000 },
);

const someSettings: fc.Arbitrary<TopicSettings> = fc
  .tuple(
    someMovingSettings,
    fc.boolean(),
    onceIn(2, fc.record({ deadRetention: someDeadRetention })),
    onceIn(2, fc.record({ maxCrashes: fc.constantFrom(1, 2, 3) })),
    onceIn(2, fc.record({ copyDeadTo: fc.record({ topic: someTarget }) })),
  )
  .map(([{ dedupStrict, ...usual }, mayBeStrict, ...parts]) => {
    const strict = mayBeStrict && dedupStrict && { dedupStrict };
    return Object.assign(usual, strict, ...parts) as TopicSettings;
  });

const someJob = joined(
  fc.constantFrom<Job[]>(
    { dedupUntil: 'finished' },
    { dedupUntil: 'started' },
    { dedupUntil: 'started', onDuplicate: 'replace' },
    { dedupUntil: 'started', onDuplicate: 'replace' },
    { initialMs: 1000, maxFailures: 4 },
  ),
  onceIn(4, fc.constantFrom<Job[]>({ maxCrashes: 2 }, { maxFailures: 1 }, { initialMs: 60_000 })),
);

const someUniqueMessage: fc.Arbitrary<NewMessage> = joined(
  someMessage,
  fc.record({ dedupId: fc.constantFrom('d', 'd', 'e', 'f'), job: someJob }),
);

const somePublish = (topic: string): fc.Arbitrary<Act> =>
  someRun(
    fc.record(
      {
        kind: is('publish'),
        topic: is(topic),
        producer: fc.constant(undefined),
        messages: fc.array(someUniqueMessage, { minLength: 1, maxLength: 3 }),
        predecessor: fc.record({ topicNumber: fc.constantFrom(1, 2), sequence: fc.nat(8) }),
      },
      { requiredKeys: ['kind', 'topic', 'producer', 'messages'] },
    ),
  );

/** A lease of 0 ms expires at once. */
const someReceive = (topic: string): fc.Arbitrary<Act> =>
  fc.record({
    kind: is('receive'),
    take: fc.record(
      {
        topic: is(topic),
        max: fc.constantFrom(1, 3),
        settle: fc.constant([]),
        leaseMs: fc.constantFrom(0, 1000, 1000),
        prefetch: YES,
      },
      { requiredKeys: ['topic', 'max', 'settle'] },
    ),
  });

const someSettle = (topic: string): fc.Arbitrary<Act> => {
  const followUps = fc.array(fc.record({ topic: someTopic, message: someUniqueMessage }), {
    minLength: 1,
    maxLength: 2,
  });
  const settlement = joined(
    fc.record({
      action: fc.constantFrom('ack', 'ack', 'nack', 'nack', 'release', 'reject', 'extend'),
      delivery: fc.nat(1),
      anywhere: fc.constant(false),
    }),
    onceIn(3, fc.record({ job: fc.record({ publish: followUps }) })),
  );
  return fc.record(
    { kind: is('settle'), topic: is(topic), settle: fc.tuple(settlement), late: YES },
    { requiredKeys: ['kind', 'topic', 'settle'] },
  );
};

const someChange = (topic: string): fc.Arbitrary<Act> =>
  joined(
    fc.record({ kind: is('change-leased'), topic: is(topic), delivery: fc.nat(1) }),
    fc.constantFrom<{ priority?: number; content?: { contentType: string; body: Buffer } }[]>(
      { priority: 9 },
      { content: { contentType: '', body: Buffer.from('a longer body') } },
      { priority: 0, content: { contentType: 'text/plain', body: Buffer.alloc(0) } },
    ),
  );

/** A request arrives, and something happens to its job before or after the next request. */
const someRound = (topic: string): fc.Arbitrary<Act[]> =>
  fc.tuple(
    somePublish(topic),
    someReceive(topic),
    fc.oneof(somePublish(topic), someChange(topic), someSettle(topic)),
    fc.oneof(someSettle(topic), someSettle(topic), someReceive(topic)),
  );

const someActs: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 8, arbitrary: someRound('t') },
  { weight: 2, arbitrary: someRound('u') },
  { weight: 5, arbitrary: someMovingActs },
  { weight: 2, arbitrary: someDurableActs },
  { weight: 2, arbitrary: fc.tuple(fc.constant(ADVANCE)) },
  someTopic.map((topic) => [run({ kind: 'redrive', topic })]),
  fc.tuple(
    someRun(fc.record({ kind: is('update-topic'), topic: someTopic, settings: someSettings })),
  ),
);

/** Histories with unique jobs, crash limits, changes under a lease, and bounded or copied dead letters. */
export const someUniqueSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.tuple(...TOPICS.map((name) => someSettings.map((each) => createStep(name, each)))),
    fc.array(fc.tuple(someWait, someActs), { maxLength: 40, size: 'max' }),
  )
  .map(([creations, groups]) => [...creations, ...stepsOf(groups)]);
