// Histories in which a topic refuses children, so that their job waits for room or closes its call.
import type { TopicSettings } from '@rrmq/queue';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { settingsWith } from './script.ts';
import {
  ADVANCE,
  URGENT,
  publish,
  receive,
  settle,
  someDurableActs,
  withTopics,
} from './some-durable-jobs.ts';
import { run, someTopic } from './some-jobs.ts';

type Recording = Omit<Extract<Act, { kind: 'record-steps' }>, 'kind' | 'topic' | 'delivery'>;

const CALLS = { kind: 'calls', name: 'all' } as const;
const KEYED = { ...URGENT, key: 'k' };
const TOTAL = 5;

const record = (fields: Recording): Act => ({
  kind: 'record-steps',
  topic: 't',
  delivery: 0,
  ...fields,
});

const addChildren = (to: string): Act => ({
  kind: 'add-children',
  topic: 't',
  delivery: 0,
  step: CALLS.name,
  to,
  from: 0,
  messages: Array.from({ length: TOTAL }, () => URGENT),
});

const someRoomWait = (to: string): fc.Arbitrary<Act> =>
  fc
    .tuple(fc.constantFrom([to], [to], [to], ['t', 'u']), fc.constantFrom(0, 3, 1000))
    .map(([topics, bytes]) =>
      record({ steps: [], suspend: true, awaitRoom: topics.map((topic) => ({ topic, bytes })) }),
    );

/** What a run of the parent does. The step `race` stands for the race that closes the call. */
const someRun = (to: string): fc.Arbitrary<Act[]> =>
  fc.oneof(
    { weight: 4, arbitrary: someRoomWait(to).map((wait) => [addChildren(to), wait]) },
    fc.constant<Act[]>([
      record({
        steps: [
          { kind: 'run', name: 'race' },
          { ...CALLS, closed: true },
        ],
      }),
      addChildren(to),
    ]),
    fc.constant<Act[]>([record({ steps: [{ ...CALLS, closed: false }] }), addChildren(to)]),
    fc.constant<Act[]>([record({ steps: [{ ...CALLS, closed: true }] })]),
    fc
      .boolean()
      .map((isCaught) => [
        record({ steps: [{ ...CALLS, failure: { error: '{}', reason: '', isCaught } }] }),
      ]),
    fc.constantFrom('ack', 'reject', 'reject').map((action) => [settle('t', action)]),
  );

const someTurn = (to: string): fc.Arbitrary<Act[]> =>
  fc.oneof(
    { weight: 5, arbitrary: someRun(to) },
    { weight: 3, arbitrary: someRun(to).map((acts) => [ADVANCE, receive('t'), ...acts]) },
    {
      weight: 4,
      arbitrary: fc
        .constantFrom('ack', 'ack', 'reject')
        .map((action) => [receive(to), settle(to, action)]),
    },
    { weight: 3, arbitrary: fc.constant<Act[]>([ADVANCE, ADVANCE]) },
    someTopic.map((topic) => [publish(topic, KEYED)]),
    fc
      .constantFrom(undefined, 'race', CALLS.name)
      .map((fromStep) => [
        settle('t', 'reject'),
        run({ kind: 'redrive', topic: 't', sequences: [1], ...(fromStep && { fromStep }) }),
        ADVANCE,
      ]),
    someDurableActs,
  );

const someCall: fc.Arbitrary<Act[]> = fc.constantFrom('t', 'u', 'u').chain((to) =>
  fc
    .tuple(
      fc.constantFrom(URGENT, KEYED),
      fc.boolean(),
      fc.array(someTurn(to), { minLength: 3, maxLength: 14, size: 'max' }),
    )
    .map(([parent, settles, turns]) => [
      publish('t', parent),
      receive('t'),
      record({
        steps: [
          { ...CALLS, children: { topic: to, total: TOTAL, settle: settles, largestBytes: 0 } },
        ],
      }),
      ...turns.flat(),
    ]),
);

const someSettings: fc.Arbitrary<TopicSettings> = fc.constantFrom(
  settingsWith({ limits: { maxMessages: 2 } }),
  settingsWith({ limits: { maxMessages: 3 }, holdsKeysDuringCalls: true }),
  settingsWith({ limits: { maxMessages: 4 }, retention: { maxMessages: 2 } }),
  settingsWith({ limits: { maxBytes: 3 * URGENT.body.length } }),
);

export const someBoundedCalls: fc.Arbitrary<Step[]> = withTopics(someCall, 2, someSettings);
