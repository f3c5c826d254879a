// Logs for the smaller features of version 28, which concern the steps, results, attempts and duplicates of jobs.
import type { Command } from '@rrmq/queue';
import type { AcceptChanges, NewFlow } from '@rrmq/queue/internal';
import {
  BODY_SIZED_RESULT_BYTES_MAX,
  CHILD_DIGEST_BYTES,
  LARGE_RESULT_BYTES_MAX,
} from '../../../src/limits.ts';
import { CALLS, callChildren, lowerBudget } from '../families.ts';
import { type Script, type Settings, publishOf } from '../script.ts';
import {
  APPROVAL,
  JOB,
  SUSPEND,
  call,
  retried,
  settleChild,
  signal,
  step,
} from '../step-updates.ts';
import { type Logs, forVariants, leaseJob } from './variants.ts';

const CONFLICT = 'rrmq:conflict:1';
const PARKING: Settings = { deadLetterTo: { topic: 'u', restartTtl: false } };
const RETAINING: Settings = { retention: { maxMessages: 5 } };
const TASKS: Settings = { maxFailuresSource: 'default', runsTasks: true };

function accept(t: Script, isDead: boolean, more: Partial<AcceptChanges> = {}): void {
  const job = { sequence: 1, step: CONFLICT, result: Buffer.from('{}') };
  t.run({ kind: 'accept-changes', ...JOB, jobs: [isDead ? { ...job, isDead } : job], ...more });
}

function announce(t: Script, ordered: string, unordered: string, replace?: true): void {
  const each = Buffer.alloc(3 * CHILD_DIGEST_BYTES, ordered + unordered);
  const digests = { each, ordered, unordered, ...(replace && { replace }) };
  const children = { topic: 'u', total: 3, settle: false, largestBytes: 0, digests };
  t.record('job', [{ ...CALLS, children }]);
}

function createFlow(topic: string, dedupId?: string): NewFlow {
  const message = { contentType: '', body: 'step' };
  const steps = [[], [0]].map((after, at) => ({ name: `s${at}`, after, runAnyway: false }));
  return {
    steps: steps.map((each) => ({ ...each, topic, message })),
    retentionMs: 60_000,
    ...(dedupId && { identity: { dedupId } }),
  };
}

/** Sends a command twice with one idempotency key, so that the second result comes from the store. */
function runTwice(t: Script, key: string, command: Extract<Command, { kind: 'once' }>['command']) {
  for (let left = 2; left > 0; left -= 1) t.run({ kind: 'once', key, command });
}

export const JOB_LOGS: Logs = {
  'an accepted change of a suspended job'(t) {
    leaseJob(t);
    t.record('job', [retried(CONFLICT, 1000), APPROVAL], SUSPEND);
    accept(t, false, { topicNumber: 9 });
    accept(t, true, { parkedFrom: 'missing' });
    for (const isDead of [true, false, false]) accept(t, isDead);
    t.receive();
  },
  ...forVariants(
    'an accepted change of a dead job in',
    {
      'its topic': { settings: {}, place: {} },
      'a dead-letter topic': {
        settings: PARKING,
        place: { topic: 'u', topicNumber: 2, parkedFrom: 't' },
      },
    },
    (t, { settings, place }) => {
      leaseJob(t, settings);
      t.create('v');
      t.record('job', [retried(CONFLICT, 1000), call('child', {}, 'v')]);
      t.receive(1, { topic: 'v' });
      t.settle({ action: 'reject', token: t.delivery('child').token }, 'v');
      t.reject('job');
      accept(t, false);
      for (const publishing of [true, false]) {
        t.run({ kind: 'pause-topic', topic: 't', publishing });
        accept(t, true, place);
      }
    },
  ),
  'an accepted change of a child whose failure was answered'(t) {
    const place = { topic: 'u', topicNumber: 2 };
    leaseJob(t);
    t.record('job', [call('child')]);
    t.receive(1, { topic: 'u' });
    t.record('child', [retried(CONFLICT, 1000)], { topic: 'u' });
    t.settle({ action: 'reject', token: t.delivery('child').token }, 'u');
    const failure = { error: '{}', reason: '', isCaught: false };
    t.record('job', [{ kind: 'call', name: 'child', failure, answered: true }]);
    accept(t, true, { ...place, skipAnswered: true });
    accept(t, true, place);
  },
  'digests and descriptions that are repeated, changed and forgotten'(t) {
    leaseJob(t);
    for (const unordered of ['x', 'x', 'y']) announce(t, 'a', unordered);
    announce(t, 'b', 'x');
    announce(t, 'b', 'y', true);
    for (const description of ['"first"', '"second one"'])
      t.record('job', [{ ...APPROVAL, description }]);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: CALLS.name });
    // The hashes cover every fourth entry, and one of those must see the job without its steps.
    for (let left = 4; left > 0; left -= 1) t.advance();
    t.receive();
    announce(t, 'c', 'x');
    t.record('job', [{ ...APPROVAL, description: '"third"' }]);
  },
  'digests for a call that was recorded without them'(t) {
    leaseJob(t);
    callChildren(t, 'job', 3);
    announce(t, 'a', 'x', true);
  },
  ...forVariants(
    'the output of an attempt that has',
    { thrown: true, crashed: false },
    (t, hasThrown) => {
      const append = (text: string) => {
        const items = [{ kind: 'value', value: Buffer.from(text) }] as const;
        const jobs = [{ token: t.delivery('job').token, offset: 0, items }];
        t.run({ kind: 'append-output', topic: 't', jobs });
      };
      leaseJob(t);
      t.record('job', [step('a')]);
      append('1');
      t.record('job', [{ ...step('a'), ...(hasThrown && { thrownAfter: 'no' }) }]);
      t.nack('job', { delayMs: 0 });
      t.receive();
      append('2');
    },
  ),
  'a job that makes calls in several topics'(t) {
    leaseJob(t);
    t.record('job', [step('a')]);
    for (const [topic, to] of [
      ['t', 'u'],
      ['u', 't'],
    ] as const) {
      t.settle({ action: 'reject', token: t.delivery('job').token }, topic);
      t.run({ kind: 'redrive', topic, to });
      t.receive(1, { topic: to });
      for (const name of [CONFLICT, 'a', 'b']) {
        t.record('job', [step(name)], { topic: to });
        for (let left = 3; left > 0; left -= 1) t.advance();
      }
    }
  },
  'results as large as a body'(t) {
    const largest = '1'.repeat(BODY_SIZED_RESULT_BYTES_MAX);
    leaseJob(t, RETAINING);
    t.record('job', [step('typed', `#1\0${largest}`)]);
    t.record('job', [step('plain', largest), call('child')]);
    settleChild(t, 'ack');
    t.ack('job', { result: '1'.repeat(LARGE_RESULT_BYTES_MAX + 1) });
  },
  'typed and dropped results of children'(t) {
    leaseJob(t);
    t.update(RETAINING, 'u');
    for (const [at, result] of ['#{}\0[1]', '${}\0[1]', '!{}'].entries()) {
      t.record('job', [call(`child ${at}`), step(`step ${at}`, result)]);
      t.receive(1, { topic: 'u' });
      t.settle({ action: 'ack', token: t.delivery(`child ${at}`).token, result }, 'u');
    }
  },
  'a duplicate of a dead letter that is being purged'(t) {
    t.bury('first', 'second', { text: 'dead', dedupId: 'd' });
    lowerBudget(t, 1);
    t.run({ kind: 'purge', topic: 't', state: 'dead' });
    t.run({ ...publishOf('t', [{ text: 'again', dedupId: 'd' }]), trustsWindow: true });
  },
  'signals for a completed job'(t) {
    leaseJob(t, RETAINING);
    for (const payload of ['first', 'spare']) signal(t, payload);
    t.ack('job');
    for (const payload of ['first', 'spare', 'new']) signal(t, payload);
  },
  ...forVariants<Settings>(
    'failures and crashes in a topic with',
    {
      'the defaults of tasks': TASKS,
      'tasks and a crash limit': { ...TASKS, maxCrashes: 2 },
      'tasks and a requested limit': { ...TASKS, maxFailuresSource: 'request' },
      'tasks and an earlier limit': { runsTasks: true },
      'default limits and no tasks': { maxFailuresSource: 'default' },
    },
    (t, settings) => {
      t.update(settings);
      t.publish('failing', 'crashing', { text: 'own', job: { maxFailures: 2, maxCrashes: 1 } });
      t.receive(3, { leaseMs: 1000, prefetch: true });
      for (let round = 0; round < 4; round += 1) {
        t.nack('failing', { delayMs: 0 });
        t.pass(1000).advance();
        t.receive(3, { leaseMs: 1000 });
      }
    },
  ),
  'a batch of flows with every outcome'(t) {
    t.create('full', { limits: { maxMessages: 1 } });
    t.create('tiny', { limits: { maxMessageBytes: 1 } });
    t.create('paused');
    t.run({ kind: 'pause-topic', topic: 'paused', publishing: true });
    t.run({ kind: 'publish-flow', ...createFlow('t', 'dead') });
    t.receive();
    t.run({ kind: 'publish-flow', ...createFlow('t', 'dead') });
    t.reject('step');
    const refused = ['full', 'tiny', 'paused', 'missing'].map((topic) => createFlow(topic));
    const unique = ['d', 'd', 'dead'].map((dedupId) => createFlow('t', dedupId));
    runTwice(t, 'k', { kind: 'publish-flow-batch', flows: [...refused, undefined, ...unique] });
  },
  ...forVariants<Settings>(
    'duplicates of a dead letter',
    {
      'in its topic': {},
      'in a dead-letter topic': PARKING,
      'with dedupStrict': { dedupStrict: true },
    },
    (t, settings) => {
      const ids = ['dead', 'rrmq-outbox-1'];
      leaseJob(t, settings);
      t.bury(...ids.map((dedupId) => ({ text: dedupId, dedupId })));
      const publish = ['u', 't'].flatMap((topic) =>
        ['new', ...ids].map((dedupId) => ({
          topic,
          message: { contentType: '', body: '', dedupId },
        })),
      );
      t.ack('job', { publish });
      const ack = {
        action: 'ack',
        token: t.delivery('job').token,
        publish,
        skipsDead: true,
      } as const;
      runTwice(t, 'ack', { kind: 'settle', topic: 't', settle: [ack] });
      for (const ms of [0, 300_000]) {
        t.pass(ms).advance();
        for (const dedupId of ids) {
          const command = publishOf('t', [{ text: 'again', dedupId }]);
          t.run(command);
          t.run({ ...command, trustsWindow: true });
          runTwice(t, `${dedupId} ${ms}`, { ...command, skipsDead: true });
        }
      }
    },
  ),
};
