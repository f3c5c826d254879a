// Histories in which families of jobs are cancelled, redriven and deleted while other commands arrive between the turns.
import type { NewMessage, TopicSettings } from '@rrmq/queue';
import { type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import type { Act, Step } from './history.ts';
import { settingsWith } from './script.ts';
import {
  ADVANCE,
  publish,
  receive,
  settle,
  someDurableActs,
  withTopics,
} from './some-durable-jobs.ts';
import { run, someTopic } from './some-jobs.ts';
import { RAISE } from './some-upgrades.ts';

const CALLS = { kind: 'calls', name: 'all' } as const;
const NAP = { kind: 'sleep', name: 'nap', durationMs: 1000 } as const;
const PARENT: NewMessage = { contentType: '', body: 'parent', priority: 9 };

const someMessage = fc.constantFrom<NewMessage>(
  { contentType: '', body: 'child' },
  { contentType: '', body: 'child', key: 'k' },
  { contentType: '', body: 'child', key: 'k', priority: 5 },
  { contentType: '', body: 'child', key: 'other' },
);

const record = (topic: string, steps: StepUpdate[], suspend?: true): Act => ({
  kind: 'record-steps',
  topic,
  delivery: 0,
  steps,
  ...(suspend && { suspend }),
});

/** The next job of a topic calls children in a topic, and may also sleep. */
const someCall = (topic: string, to: string): fc.Arbitrary<Act[]> =>
  fc
    .tuple(someMessage, fc.constantFrom(3, 12, 20), fc.boolean(), fc.boolean())
    .map(([message, total, sleeps, suspends]) => [
      receive(topic),
      record(topic, [
        { ...CALLS, children: { topic: to, total, settle: false, largestBytes: 0 } },
        ...(sleeps ? [NAP] : []),
      ]),
      {
        kind: 'add-children',
        topic,
        delivery: 0,
        step: CALLS.name,
        to,
        from: 0,
        messages: Array.from({ length: total }, () => message),
      },
      ...(suspends ? [record(topic, [CALLS], true)] : []),
    ]);

const onParent = (command: Extract<Act, { kind: 'on-message' }>['command']): Act => ({
  kind: 'on-message',
  topic: 't',
  message: 0,
  command,
});

const KILL_PARENT = onParent({ kind: 'remove', state: 'all', rejectedFor: '' });
const REJECT_CHILDREN = Array.from({ length: 12 }, () => [receive('u'), settle('u', 'reject')]);

const someOperation = fc.constantFrom<Act[]>(
  [onParent({ kind: 'remove', state: 'all' })],
  [run({ kind: 'purge', topic: 't', state: 'all' })],
  [run({ kind: 'delete-topic', topic: 't' })],
  [run({ kind: 'delete-topic', topic: 'u' }), run({ kind: 'create-topic', topic: 'u' })],
  [settle('t', 'ack'), run({ kind: 'cancel-flow', flow: 1 })],
  [KILL_PARENT, onParent({ kind: 'redrive', fromStep: CALLS.name })],
  [...REJECT_CHILDREN.flat(), KILL_PARENT, onParent({ kind: 'redrive' })],
);

const someReceive: fc.Arbitrary<Act> = fc
  .tuple(
    someTopic,
    fc.constantFrom(1, 3, 10),
    fc.constantFrom(
      {},
      {},
      { sameKey: true } as const,
      { byKey: { kind: 'next' } } as const,
      { byKey: { kind: 'keyless' } } as const,
      { byKey: { kind: 'key', key: 'k' } } as const,
    ),
  )
  .map(([topic, max, terms]) => ({ kind: 'receive', take: { topic, max, settle: [], ...terms } }));

const someNeighbor: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 4, arbitrary: someReceive.map((act): Act[] => [act]) },
  { weight: 2, arbitrary: fc.constant<Act[]>([ADVANCE]) },
  {
    weight: 2,
    arbitrary: fc.tuple(someTopic, someMessage).map((each): Act[] => [publish(...each)]),
  },
  someTopic.chain((topic) =>
    fc.constantFrom<Act[]>(
      [run({ kind: 'pop', topic })],
      [run({ kind: 'redrive', topic })],
      [run({ kind: 'purge', topic, state: 'dead' })],
      [{ kind: 'on-message', topic, message: 0, command: { kind: 'remove', state: 'ready' } }],
      [settle(topic, 'ack')],
      [{ kind: 'resume-job', topic, delivery: 0 }],
    ),
  ),
  someDurableActs,
);

const someFamily: fc.Arbitrary<Act[]> = fc
  .tuple(
    someCall('t', 'u'),
    fc.array(
      someTopic.chain((to) => someCall('u', to)),
      { maxLength: 2 },
    ),
    fc.array(someNeighbor, { maxLength: 2 }),
    fc.constantFrom(3, 10, 10, 40, INITIAL_BUDGET.steps),
    someOperation,
    fc.array(someNeighbor, { minLength: 3, maxLength: 12, size: 'max' }),
  )
  .map(([call, nested, before, steps, operation, after]) => [
    publish('t', PARENT),
    ...call,
    ...nested.flat(),
    ...before.flat(),
    run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps } }),
    ...operation,
    ...after.flat(),
  ]);

const someSettings = fc.constantFrom<TopicSettings>(
  settingsWith(),
  settingsWith({ keys: { ...defaultKeySettings, concurrency: 3 } }),
  settingsWith({ keys: { ...defaultKeySettings, concurrency: null } }),
  settingsWith({ holdsKeysDuringCalls: true, retention: { maxMessages: 2 } }),
);

export const someFlowTurns: fc.Arbitrary<Step[]> = withTopics(someFamily, 2, someSettings);

export const someFlowTurnHistories = someFlowTurns.map((steps) => [RAISE, ...steps]);
