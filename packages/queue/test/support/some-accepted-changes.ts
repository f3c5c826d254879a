// Histories in which jobs report step conflicts, and an operator accepts them in any state.
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { settingsWith } from './script.ts';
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
import { is, run } from './some-jobs.ts';
import { someMovingSettings } from './some-moves.ts';
import { call, retried, step } from './step-updates.ts';

const someName = fc.constantFrom(1, 1, 1, 1, 2).map((number) => `rrmq:conflict:${number}`);

const someReport: fc.Arbitrary<Act> = fc.record(
  {
    kind: is('record-steps'),
    topic: is('t'),
    delivery: fc.constant(0),
    steps: fc
      .tuple(someName, fc.constantFrom(0, 1000, 60_000), fc.subarray([step('a'), call('b')]))
      .map(([name, inMs, others]) => [...others, retried(name, inMs)]),
    suspend: YES,
  },
  { requiredKeys: ['kind', 'topic', 'delivery', 'steps'] },
);

/** Lists the first jobs of a topic, because the history does not know their sequences. */
const someAcceptance: fc.Arbitrary<Act> = fc
  .tuple(someName, fc.constantFrom('live', 'dead', 'dead', 'mixed', 'parked', 'parked'))
  .map(([name, place]) => {
    const jobs = Array.from({ length: 12 }, (_, at) => ({
      sequence: at + 1,
      step: name,
      result: Buffer.from('{}'),
      ...((place === 'mixed' ? at % 2 === 0 : place !== 'live') && { isDead: true as const }),
    }));
    const topic =
      place === 'parked'
        ? { topic: 'u', topicNumber: 3, parkedFrom: 't' }
        : { topic: 't', topicNumber: 1 };
    return run({ kind: 'accept-changes', ...topic, jobs });
  });

const someJob: fc.Arbitrary<Act[]> = fc
  .tuple(
    fc.constantFrom(URGENT, { ...URGENT, key: 'k' }),
    someReport,
    fc.subarray([ADVANCE, settle('t', 'reject')]),
    fc.array(fc.oneof({ weight: 4, arbitrary: someAcceptance }, someReport), { maxLength: 4 }),
  )
  .map(([job, report, ending, rest]) => [
    publish('t', job),
    receive('t'),
    report,
    ...ending,
    ...rest,
  ]);

const PARKING = settingsWith({ deadLetterTo: { topic: 'u', restartTtl: false } });

export const someAcceptedChanges: fc.Arbitrary<Step[]> = withTopics(
  fc.oneof({ weight: 3, arbitrary: someJob }, fc.tuple(someAcceptance), someDurableActs),
  10,
  fc.oneof(someMovingSettings, fc.constant(PARKING)),
);
