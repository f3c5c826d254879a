// Logs for the rules of `flowTurns`, in which commands arrive while the tasks of a large family continue.
import { defaultKeySettings } from '@rrmq/queue/internal';
import { ANCESTOR_BYTES_PER_READ, ANCESTOR_READS_MAX } from '../../../src/limits.ts';
import { CALLS, callChildren, cancel, finishTasks, lowerBudget } from '../families.ts';
import type { Script } from '../script.ts';
import { APPROVAL, JOB, SUSPEND, call, signal } from '../step-updates.ts';
import { type Logs, forVariants, leaseJob, resume, settleIn } from './variants.ts';

const CHILDREN = 40;
const NAP = { kind: 'sleep', name: 'nap', durationMs: 100 } as const;
const IN_U = { topic: 'u' } as const;

const kill = (t: Script) =>
  t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all', rejectedFor: '' });

function killChildren(t: Script): void {
  t.run({
    kind: 'remove',
    topic: 'u',
    topicNumber: 2,
    sequences: Array.from({ length: CHILDREN }, (_, at) => at + 1),
    state: 'all',
    rejectedFor: '',
  });
  finishTasks(t);
}

function startFamily(t: Script, options?: Parameters<typeof callChildren>[3]): void {
  leaseJob(t);
  t.create('v');
  callChildren(t, 'job', CHILDREN, options);
}

/** Leases the children, of which the last one is returned. */
const leaseChildren = (t: Script, count = CHILDREN): string => t.receive(count, IN_U).at(-1) ?? '';

const LONG_TASKS: Record<string, (t: Script) => unknown> = {
  'is cancelled': (t) => cancel(t, 1),
  'is purged': (t) => t.run({ kind: 'purge', topic: 't', state: 'all' }),
  'is deleted with its topic': (t) => t.run({ kind: 'delete-topic', topic: 't' }),
  'is cancelled after its completion': (t) => [
    t.ack('job'),
    t.run({ kind: 'cancel-flow', flow: 1 }),
  ],
  'is redriven from its call': (t) => [
    kill(t),
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: CALLS.name }),
  ],
  'is redriven': (t) => [killChildren(t), kill(t), t.run({ kind: 'redrive', topic: 't' })],
  'loses the topic of its children': (t) => [
    t.run({ kind: 'delete-topic', topic: 'u' }),
    t.create('u'),
  ],
  'is cleaned up': (t) => [
    t.run({ kind: 'purge', topic: 'u', state: 'all' }),
    finishTasks(t),
    t.ack('job'),
  ],
};

const removeReady = (t: Script, topic: string, topicNumber: number, sequence: number) =>
  t.run({ kind: 'remove', topic, topicNumber, sequences: [sequence], state: 'ready' });

/** Commands that select jobs by their state. Each one that has to wait also gives the backlog a turn. */
const SELECTIONS: Record<string, (t: Script) => unknown> = {
  'commands for other jobs': (t) => [
    t.run({ kind: 'redrive', topic: 'w' }),
    removeReady(t, 'w', 4, 2),
    removeReady(t, 'v', 3, 11),
    t.run({ kind: 'purge', topic: 'w', state: 'completed' }),
    t.run({ kind: 'redrive', topic: 'w', to: 'v' }),
    t.run({ kind: 'purge', topic: 'w', state: 'dead' }),
  ],
  'commands for its family': (t) => [
    removeReady(t, 'v', 3, 10),
    removeReady(t, 'u', 2, CHILDREN),
    t.run({ kind: 'redrive', topic: 't', sequences: [1] }),
    t.run({ kind: 'redrive', topic: 'u' }),
  ],
  receives(t) {
    for (let round = 0; round < 3; round += 1) {
      for (const topic of ['u', 'v']) t.receive(10, { topic });
      t.run({ kind: 'pop', topic: 'v' });
      t.pass(50).advance();
    }
  },
};

/** Creates a family with grandchildren in topic `v`, and unrelated jobs in the topics `u`, `v` and `w`. */
function startWithNeighbors(t: Script): void {
  startFamily(t, { steps: [NAP] });
  callChildren(t, leaseChildren(t, CHILDREN / 2), 10, { topic: 'u', to: 'v' });
  t.create('w');
  t.publishTo('w', 'sleeper');
  t.receive(1, { topic: 'w' });
  t.record('sleeper', [NAP], { topic: 'w', ...SUSPEND });
  for (const topic of ['u', 'v', 'w']) t.publishTo(topic, { text: 'other', key: 'other' });
  lowerBudget(t.pass(1), 20);
}

export const FAMILY_LOGS: Logs = {
  ...Object.fromEntries(
    Object.entries(SELECTIONS).flatMap(([name, select]) =>
      Object.entries(
        forVariants(`${name} while a parent`, LONG_TASKS, (t, operate) => {
          startWithNeighbors(t);
          operate(t);
          select(t);
          finishTasks(t);
        }),
      ),
    ),
  ),
  ...forVariants(
    'cancelled children behind the first message of',
    {
      'a receive by key': { sameKey: true },
      'the next batch': { byKey: { kind: 'next' } },
      'the batch of a key': { byKey: { kind: 'key', key: 'k' } },
      'a batch without a key': { byKey: { kind: 'keyless' } },
    } as const,
    (t, terms) => {
      const keyed = 'byKey' in terms && terms.byKey.kind === 'keyless' ? {} : { key: 'k' };
      leaseJob(t);
      t.publishTo('u', { text: 'other', ...keyed });
      callChildren(t, 'job', CHILDREN, { ...keyed, ttlMs: 60_000 });
      lowerBudget(t);
      cancel(t, 1);
      t.receive(10, { ...IN_U, ...terms });
      settleIn(t, 'u', 'ack', 'other');
      t.receive(10, { ...IN_U, ...terms });
      finishTasks(t);
    },
  ),
  ...forVariants(
    'a lower priority behind a cancelled key with',
    {
      'a concurrency': { concurrency: 2 },
      'a rate': { concurrency: null, rate: { limit: 1, periodMs: 1000, burst: 1 } },
      'no limit': { concurrency: null },
    },
    (t, limits) => {
      startFamily(t, { key: 'k', priority: 5 });
      t.update({ keys: { ...defaultKeySettings, ...limits } }, 'u');
      finishTasks(t);
      t.publishTo('u', 'other');
      lowerBudget(t);
      cancel(t, 1);
      t.receive(1, IN_U);
      t.receive(1, { ...IN_U, byKey: { kind: 'key', key: 'k' } });
    },
  ),
  ...forVariants(
    'a child that completes',
    { 'before its parent is cancelled': true, 'during the cancellation of its parent': false },
    (t, isEarlier) => {
      startFamily(t);
      const child = leaseChildren(t);
      callChildren(t, child, 20, { topic: 'u', to: 'v' });
      lowerBudget(t);
      if (isEarlier) settleIn(t, 'u', 'ack', child);
      cancel(t, 1);
      settleIn(t, 'u', 'ack', child);
      t.receive(1, { topic: 'v' });
      finishTasks(t);
    },
  ),
  'a resume of a cancelled child'(t) {
    startFamily(t);
    const child = leaseChildren(t);
    t.record(child, [NAP], { ...IN_U, ...SUSPEND });
    lowerBudget(t);
    cancel(t, 1);
    t.run({ kind: 'resume-job', ...IN_U, token: t.delivery(child).token });
  },
  'a small cancellation after several large ones'(t) {
    startFamily(t);
    t.publish('second', 'third', 'small');
    t.receive(3);
    for (const text of ['second', 'third']) callChildren(t, text, CHILDREN);
    callChildren(t, 'small', 20, { to: 'v' });
    lowerBudget(t);
    cancel(t, 1, 2, 3);
    for (let left = 6; left > 0; left -= 1) t.advance();
    cancel(t.pass(1), 4);
    finishTasks(t);
  },
  'a cancelled key that takes turns with other jobs'(t) {
    startFamily(t, { key: 'k' });
    t.publishTo('u', 'first', 'second', 'third');
    lowerBudget(t);
    cancel(t, 1);
    t.receive(3, IN_U);
  },
  'a redrive that forgets only the later calls of a job'(t) {
    leaseJob(t);
    t.create('v');
    t.record('job', [call('earlier', {}, 'v')]);
    t.receive(1, { topic: 'v' });
    t.record('earlier', [call('grandchild', {}, 'v')], { topic: 'v' });
    callChildren(t, 'job', CHILDREN, { steps: [call('later', {}, 'v')] });
    lowerBudget(t, 20);
    kill(t);
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: CALLS.name });
    t.receive(9, { topic: 'v' });
    for (let left = CHILDREN; left > 0 && !signal(t, '1', 'ok', 2).ok; left -= 1);
    finishTasks(t);
  },
  'a timeout that waits behind a long redrive'(t) {
    startFamily(t, { steps: [APPROVAL] });
    killChildren(t);
    kill(t);
    lowerBudget(t, 20);
    t.run({ kind: 'redrive', topic: 't' });
    t.pass(5000).advance();
    t.run({ kind: 'remove', ...JOB, sequences: [2], state: 'all' });
    finishTasks(t);
  },
  'a resume of a parent during the redrive of its child'(t) {
    leaseJob(t);
    t.create('v');
    t.record('job', [call('middle', {}, 'v'), NAP], SUSPEND);
    t.receive(1, { topic: 'v' });
    callChildren(t, 'middle', CHILDREN, { topic: 'v' });
    killChildren(t);
    settleIn(t, 'v', 'reject', 'middle');
    t.receive();
    t.record('job', [], SUSPEND);
    lowerBudget(t, 20);
    t.run({ kind: 'redrive', topic: 'v' });
    removeReady(t, 't', 1, 9);
    resume(t, 'job');
    t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'ready' });
    finishTasks(t);
  },
  'a resume of a parent that loses the topic of its children'(t) {
    startFamily(t);
    t.record('job', [], SUSPEND);
    lowerBudget(t, 20);
    t.run({ kind: 'delete-topic', topic: 'u' });
    resume(t, 'job');
    finishTasks(t);
  },
  'commands whose search for ancestors reaches its limit'(t) {
    startFamily(t);
    // Reading the first message counts as four reads.
    t.publishTo('v', 'x'.repeat(3 * ANCESTOR_BYTES_PER_READ), 'small');
    t.publish('other');
    t.receive();
    t.record('other', [call('child', {}, 'v')]);
    lowerBudget(t, 10);
    cancel(t, 1);
    const large = Array<number>(ANCESTOR_READS_MAX / 4 - 1).fill(1);
    for (const last of [
      [1, 2],
      [2, 2, 2, 3],
      [2, 2, 3],
    ]) {
      const sequences = [...large, ...last];
      t.run({ kind: 'remove', topic: 'v', topicNumber: 3, sequences, state: 'dead' });
    }
  },
};
