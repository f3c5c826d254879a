// Histories that use the features of cluster versions 23 and 24.
import { type NewMessage, type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { publishOf } from './script.ts';
import { run, stepsOf } from './some-jobs.ts';
import { createStep, someWait } from './some-steps.ts';

const alerts = { maxDeadShare: 0.25, maxFailedShare: null, maxWaitMs: 1000, maxSkippedMs: null };

/** A worker of topic `t` publishes a unique follow-up to topic `u`, which has no worker. */
function followUp([type, dedupId]: [string, string]): Act[] {
  const message: NewMessage = {
    contentType: 'text/plain',
    body: type,
    dedupId,
    attributes: [['type', type]],
    job: { dedupUntil: 'finished' },
  };
  const job = { publish: [{ topic: 'u', message }] };
  return [
    run(publishOf('t', ['work'])),
    { kind: 'receive', take: { topic: 't', max: 1, settle: [] } },
    { kind: 'settle', topic: 't', settle: [{ action: 'ack', delivery: 0, anywhere: false, job }] },
  ];
}

const someSubscription: fc.Arbitrary<Act[]> = fc.boolean().map((isFiltered) => {
  const filter = isFiltered ? [{ name: 'type', values: ['paid'] }] : [];
  return [run({ kind: 'subscribe', topic: 'v', source: 'u', filter, whenFull: 'refuse' })];
});

const someEvent = fc.tuple(fc.constantFrom('paid', 'created'), fc.constantFrom('1', '2'));

const someActs: fc.Arbitrary<Act[]> = fc.oneof(
  { weight: 12, arbitrary: someEvent.map(followUp) },
  { weight: 4, arbitrary: someSubscription },
  fc.constant<Act[]>([run({ kind: 'purge', topic: 'v', state: 'all' })]),
  fc.constant<Act[]>([run({ kind: 'pop', topic: 'v' })]),
);

const someHistories = (settings: Partial<TopicSettings>): fc.Arbitrary<Step[]> =>
  fc
    .array(fc.tuple(someWait, someActs), { maxLength: 20, size: 'max' })
    .map((groups) => [
      ...['t', 'u', 'v'].map((name) => createStep(name, { ...defaultTopicSettings, ...settings })),
      ...stepsOf(groups),
    ]);

export const someFilteredFollowUps = someHistories({ alerts });

export const someUnattendedTopics = fc
  .constantFrom(null, 1, 7_200_000)
  .chain((maxUnattendedMs) => someHistories({ alerts: { ...alerts, maxUnattendedMs } }));
