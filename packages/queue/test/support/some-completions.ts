import { defaultTopicSettings } from '@rrmq/queue';
import type { PlainCommand, Retention } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { is, run, stepsOf } from './some-jobs.ts';
import { createStep, someMs } from './some-steps.ts';

const somePart = fc
  .tuple(fc.nat({ max: 69 }), fc.nat({ max: 69 }))
  .map(([a, b]) => ({ first: Math.min(a, b), last: Math.max(a, b) }));

/** Publishes and receives a batch, and acks it out of order. */
const someBatchWork: fc.Arbitrary<Act[]> = fc.array(somePart, { maxLength: 3 }).map((parts) => {
  const messages = Array.from({ length: 70 }, (_, at) => ({ contentType: '', body: `${at}` }));
  const ack = { action: 'ack', delivery: 0, anywhere: false } as const;
  const settle = [...parts, { first: 0, last: 69 }].map((part) => ({ ...ack, part }));
  return [
    run({ kind: 'publish', topic: 't', producer: undefined, messages }),
    { kind: 'receive', take: { topic: 't', max: messages.length, settle: [] } },
    { kind: 'settle', topic: 't', settle },
  ];
});

const someLongRetention = fc
  .constantFrom<Retention[]>({ maxMessages: 64 }, { maxMessages: 200 }, { completedMs: 30_000 })
  .map((retention) => ({ ...defaultTopicSettings, retention }));

const someHistoryChange: fc.Arbitrary<PlainCommand> = fc.oneof(
  fc.tuple(fc.integer({ min: 1, max: 300 }), fc.constantFrom(1, 40, 140)).map(([first, length]) => {
    const sequences = Array.from({ length }, (_, at) => first + at);
    return { kind: 'remove', topic: 't', topicNumber: 1, state: 'completed', sequences } as const;
  }),
  fc.record({ kind: is('purge'), topic: is('t'), state: is('completed'), olderThanMs: someMs }),
  fc.record({ kind: is('update-topic'), topic: is('t'), settings: someLongRetention }),
  fc.constant({ kind: 'advance' }),
);

/** Histories whose completed messages span several pages and index blocks. */
export const someLongHistories: fc.Arbitrary<Step[]> = fc
  .tuple(
    someLongRetention,
    fc.array(
      fc.tuple(
        someMs,
        fc.oneof(
          someBatchWork,
          someHistoryChange.map((command) => [run(command)]),
        ),
      ),
      { minLength: 6, maxLength: 14 },
    ),
  )
  .map(([settings, groups]) => [createStep('t', settings), ...stepsOf(groups)]);
