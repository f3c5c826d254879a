// Histories that reach the limits and rare cases of output, signal queues and held keys, which random histories miss.
import { type OutputItem, type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import * as limits from '../../src/limits.ts';
import type { Act, Step } from './history.ts';
import { settingsWith } from './script.ts';
import { ADVANCE, URGENT, publish, receive, settle } from './some-durable-jobs.ts';
import { run, stepsOf } from './some-jobs.ts';
import { call, step } from './step-updates.ts';

const times = <Item>(count: number, make: (at: number) => Item | Item[]): Item[] =>
  Array.from({ length: count }, (_, at) => at).flatMap(make);

const settings = settingsWith({ keys: { ...defaultKeySettings, holdWhileWaiting: true } });
const create = (topic: string): Act => run({ kind: 'create-topic', topic, settings });
const record = (steps: StepUpdate[], more = {}): Act => ({
  kind: 'record-steps',
  topic: 't',
  delivery: 0,
  steps,
  ...more,
});
const suspend = (...steps: StepUpdate[]): Act => record(steps, { suspend: true });
const callWithKey = (name: string): StepUpdate => call(name, { key: 'k' }, 't');
const waitOn = (queue: string): Act => record([{ kind: 'signal', name: `${queue}#1`, queue }]);
const value = (bytes: number): OutputItem => ({ kind: 'value', value: Buffer.alloc(bytes, '1') });
const emit = (items: OutputItem[], topic = 't'): Act => ({
  kind: 'append-output',
  topic,
  jobs: [{ delivery: 0, items }],
});
const onJob = (command: Extract<Act, { kind: 'on-message' }>['command']): Act => ({
  kind: 'on-message',
  topic: 't',
  message: 0,
  command,
});
const append = (name: string): Act =>
  onJob({ kind: 'signal', name, payload: Buffer.from('1'), append: true });

/** Runs actions on a leased job, acks the latest delivery, and waits until its output is deleted. */
const withJob = (...acts: Act[]): Step[] =>
  stepsOf([
    [
      0,
      [
        create('t'),
        publish('t', { ...URGENT, key: 'k' }),
        receive('t'),
        ...acts,
        settle('t', 'ack'),
      ],
    ],
    [limits.OUTPUT_LINGER_MS, [ADVANCE, ADVANCE]],
  ]);

export const CONVERSATION_LIMITS: Record<string, () => Step[]> = {
  'the largest output': () =>
    withJob(
      ...times(8, () =>
        emit([value(limits.OUTPUT_BYTES_MAX / 8 - limits.OUTPUT_EVENT_OVERHEAD_BYTES)]),
      ),
      emit([value(1), { kind: 'dropped' }]),
      settle('t', 'release'),
      receive('t'),
      emit([{ ...value(1), step: 'late' }]),
      record([step('late')]),
      append('q'),
    ),
  'output in many topics'() {
    const topics = [...times(limits.OUTPUT_TOPICS_MAX, (at) => `t${at}`), 't', 't1'];
    return withJob(
      ...topics.map(create),
      emit([value(1)]),
      ...topics.flatMap((to, at) => {
        const topic = topics[at - 1] ?? 't';
        return [
          settle(topic, 'reject'),
          run({ kind: 'redrive', topic, to }),
          receive(to),
          emit([value(1)], to),
        ];
      }),
    );
  },
  'the most signal queues': () =>
    withJob(
      ...times(limits.SIGNAL_QUEUES_MAX + 1, (at) => append(`q${at}`)),
      waitOn('new'),
      waitOn('q0'),
    ),
  'an invalid signal after a redrive from a later wait': () =>
    withJob(
      ...times(3, () => append('q')),
      waitOn('q'),
      record([{ kind: 'signal', name: 'q#2', queue: 'q' }]),
      settle('t', 'reject'),
      onJob({ kind: 'redrive', fromStep: 'q#2' }),
      receive('t'),
      record([{ kind: 'signal', name: 'q#1', invalid: { order: 1, reason: 'no' } }]),
    ),
  'signals and output at the limit of steps': () =>
    withJob(
      ...times(9, (round) => [
        record(times((limits.JOB_STEPS_MAX - 2) / 9, (at) => step(`${round}-${at}`))),
        // The last of these signals exceeds the reserve of steps.
        ...times(round === 7 ? 125 : 0, () => append('q')),
      ]),
      ...times(3, () => append('q')),
      waitOn('q'),
      emit(times(2, (at) => ({ ...value(1), step: `new ${at}` }))),
    ),
  'signals at the reserve of output': () =>
    withJob(
      ...times(7, () => emit([value(2 ** 20 - limits.OUTPUT_EVENT_OVERHEAD_BYTES)])),
      append('q'),
      emit([value(1)]),
      append('q'),
      waitOn('q'),
    ),
  'deeply nested jobs of one key': () =>
    withJob(
      ...times(limits.KEY_CLAIMS_MAX + 2, () => [
        suspend(callWithKey('a'), callWithKey('b')),
        receive('t'),
      ]),
      ...times(6, () => [settle('t', 'ack'), receive('t')]),
    ),
  'more children than a key tracks': () =>
    withJob(
      publish('t', { ...URGENT, key: 'k' }),
      ...times(4, (round) =>
        record(times(limits.HELD_JOBS_MAX / 4, (at) => callWithKey(`${round}-${at}`))),
      ),
      suspend(),
      receive('t'),
    ),
};
