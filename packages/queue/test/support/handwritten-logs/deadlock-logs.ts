// Logs for the rules of `completeSearches` and `descendantSignals`. The random logs are too small for a search to pause.
import { type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import { DEADLOCK_DELAY_MS, DEADLOCK_PAUSE_MS } from '../../../src/limits.ts';
import { lowerBudget } from '../families.ts';
import { fanOut } from '../fan-outs.ts';
import type { Script, Settings } from '../script.ts';
import { SUSPEND, call, retried, step } from '../step-updates.ts';
import { type Logs, forVariants, resume, runTimers, settleIn } from './variants.ts';

const HOLDING: Settings = { holdsKeysDuringCalls: true, leaseMs: 3_600_000 };
const LOCKING: Settings = { keys: { ...defaultKeySettings, holdWhileWaiting: true } };
const WAIT: StepUpdate = { kind: 'signal', name: 'ok' };
const IN_U = { topic: 'u' } as const;

const listNames = (count: number): string[] => Array.from({ length: count }, (_, at) => `${at}`);

/** Returns the keys of children that wait for no holder. */
const listFollowers = (count: number): string[] => Array<string>(count).fill('follower');

/** Leases one job for each name, which is also its key. The key's next job is `next <name>`. */
function leaseHolders(t: Script, ...names: string[]): void {
  t.update(HOLDING);
  t.create('u');
  t.publish(...names.map((key) => ({ text: key, key })));
  t.receive(names.length);
  t.publish(...names.map((key) => ({ text: `next ${key}`, key })));
}

const callKey = (t: Script, text: string, key: string) =>
  t.record(text, [call(`to ${key}`, { key }, 't')], SUSPEND);

const finishSearch = (t: Script): void => runTimers(t, 10_000);

/** Finishes the search, and receives the jobs whose keys it has freed. */
function receiveFreed(t: Script): void {
  finishSearch(t);
  t.receive(10);
}

/** The hashes cover every fourth entry, so this adds three entries without work after each slice of the search. */
function stepThroughSearch(t: Script): void {
  t.pass(DEADLOCK_DELAY_MS);
  for (let entry = 0; entry < 16; entry += 1)
    t.pass(entry % 4 === 0 ? DEADLOCK_PAUSE_MS : 0).advance();
  receiveFreed(t);
}

export const DEADLOCK_LOGS: Logs = {
  'a cycle that a small job closes during a pass'(t) {
    leaseHolders(t, 'a', 'b');
    fanOut(t, 'a', [...listFollowers(600), 'b', ...listFollowers(150)]);
    t.pass(DEADLOCK_DELAY_MS).advance();
    callKey(t, 'b', 'a');
    receiveFreed(t);
  },
  'a ring of many keys'(t) {
    const names = listNames(70);
    leaseHolders(t, ...names);
    for (const [at, name] of names.entries()) callKey(t, name, names[at + 1] ?? '0');
    receiveFreed(t);
  },
  'suspects that keep arriving behind a fan-out'(t) {
    const names = listNames(8);
    leaseHolders(t, 'wide', ...names);
    fanOut(t, 'wide', listFollowers(520));
    for (const name of names) {
      callKey(t, name, 'wide');
      runTimers(t, DEADLOCK_DELAY_MS + DEADLOCK_PAUSE_MS);
    }
    receiveFreed(t);
  },
  'jobs that are removed from the path of a search'(t) {
    leaseHolders(t, 'a', 'b', 'c', 'd');
    fanOut(t, 'b', listFollowers(520));
    callKey(t, 'a', 'b');
    fanOut(t, 'c', ['d', ...listFollowers(130)]);
    fanOut(t, 'd', ['c', ...listFollowers(130)]);
    t.pass(DEADLOCK_DELAY_MS).advance();
    for (const flow of [1, 2]) t.run({ kind: 'cancel-flow', flow });
    receiveFreed(t);
  },
  'a search that pauses after it has met every kind of wait'(t) {
    leaseHolders(t, 'a', 'b', 'c', 'd');
    t.record('d', [call('waiter'), call('running'), step('done')]);
    t.receive(2, IN_U);
    t.record('waiter', [WAIT], IN_U);
    t.record('c', [call('to d', { key: 'd' }, 't'), step('done'), call('plain')], SUSPEND);
    fanOut(t, 'a', [...listFollowers(1000), 'b', 'c', undefined]);
    t.receive(2);
    t.ack('a>');
    resume(t, 'a');
    t.record('a', [call('later'), step('done'), call('last', { key: 'c' }, 't')], SUSPEND);
    fanOut(t, 'b', ['c', ...listFollowers(130), 'a']);
    stepThroughSearch(t);
  },
  'a search that frees a key before it pauses'(t) {
    leaseHolders(t, 'a', 'b');
    t.record('b', [call('waiter'), call('to a', { key: 'a' }, 't')]);
    t.receive(1, IN_U);
    t.record('waiter', [WAIT], IN_U);
    fanOut(t, 'a', [...listFollowers(700), 'b', ...listFollowers(130)]);
    fanOut(t, 'b', listFollowers(130));
    stepThroughSearch(t);
  },
  'a search whose first suspect is being cancelled'(t) {
    leaseHolders(t, 'a');
    fanOut(t, 'a', listFollowers(130));
    lowerBudget(t);
    t.run({ kind: 'cancel-flow', flow: 1 });
    t.pass(DEADLOCK_DELAY_MS);
    finishSearch(t);
  },
  'a cycle through a later call of a searched parent'(t) {
    leaseHolders(t, 'a', 'b');
    fanOut(t, 'a', listFollowers(130));
    callKey(t, 'b', 'a');
    resume(t, 'a');
    t.record('a', [step('between')], SUSPEND);
    finishSearch(t);
    resume(t, 'a');
    callKey(t, 'a', 'b');
    receiveFreed(t);
  },
  'a cycle through a child that is published after the search'(t) {
    const addChild = (from: number, key: string) => {
      const page = { topic: 't', token: t.delivery('a').token, step: 'partial', to: 't', from };
      t.run({ kind: 'add-children', ...page, messages: [{ contentType: '', body: 'child', key }] });
    };
    leaseHolders(t, 'a', 'b');
    callKey(t, 'b', 'a');
    const children = { topic: 't', total: 2, settle: false, largestBytes: 0 };
    t.record('a', [{ kind: 'calls', name: 'partial', children }]);
    addChild(0, 'follower');
    fanOut(t, 'a', listFollowers(130));
    finishSearch(t);
    resume(t, 'a');
    addChild(1, 'b');
    t.record('a', [], SUSPEND);
    receiveFreed(t);
  },
  'a cycle through a call that replaces a forgotten fan-out'(t) {
    leaseHolders(t, 'a', 'b');
    callKey(t, 'b', 'a');
    t.record('a', [call('middle', {}, 't')], SUSPEND);
    t.receive();
    fanOut(t, 'middle', listFollowers(130));
    resume(t, 'middle');
    const sequences = [t.message('middle').message.sequence];
    t.reject('middle');
    t.run({ kind: 'redrive', topic: 't', sequences, fromStep: 'all' });
    finishSearch(t);
    t.receive(2);
    t.record('a', [], SUSPEND);
    callKey(t, 'middle', 'b');
    receiveFreed(t);
  },
  'a parent that takes back the hold that it has lost'(t) {
    leaseHolders(t, 'a', 'b');
    t.record('b', [call('back', { key: 'a', delayMs: 3_000_000 }, 't')], SUSPEND);
    fanOut(t, 'a', ['b', ...listFollowers(130)]);
    finishSearch(t);
    resume(t, 'a');
    t.record('a', [], SUSPEND);
    receiveFreed(t);
  },
  'a cycle that a job with holdWhileWaiting closes'(t) {
    leaseHolders(t, 'a');
    t.update(LOCKING, 'u');
    t.publishTo('u', { text: 'rival', key: 'l' });
    t.receive(1, IN_U);
    t.record('a', [call('child', { key: 'l' })], SUSPEND);
    t.record('rival', [call('back', { key: 'a' }, 't')], { ...SUSPEND, ...IN_U });
    receiveFreed(t);
  },
  'a cycle through the second holder of a key'(t) {
    leaseHolders(t, 'a');
    t.update({ keys: { ...defaultKeySettings, concurrency: 2, holdWhileWaiting: true } }, 'u');
    t.publishTo('u', { text: 'first', key: 'l' }, { text: 'second', key: 'l' });
    t.receive(2, IN_U);
    t.record('first', [WAIT], { ...SUSPEND, ...IN_U });
    t.record('second', [call('back', { key: 'a' }, 't')], { ...SUSPEND, ...IN_U });
    t.record('a', [call('child', { key: 'l' })], SUSPEND);
    receiveFreed(t);
  },
  'a cycle through a child that has steps and waits for its key'(t) {
    leaseHolders(t, 'a');
    t.record('a', [call('child', { key: 'b' }, 't')]);
    t.receive();
    t.record('child', [{ kind: 'sleep', name: 'nap', durationMs: 1000 }], SUSPEND);
    t.publish({ text: 'b', key: 'b' });
    t.receive();
    callKey(t, 'b', 'a');
    t.record('a', [], SUSPEND);
    receiveFreed(t);
  },
  'a cycle that a redriven child closes'(t) {
    leaseHolders(t, 'a');
    t.record('a', [call('child', { key: 'b' }, 't'), call('slow')]);
    t.receive();
    t.reject('child');
    t.record('a', [], SUSPEND);
    t.publish({ text: 'b', key: 'b' });
    t.receive();
    callKey(t, 'b', 'a');
    t.run({ kind: 'redrive', topic: 't' });
    receiveFreed(t);
  },
  ...forVariants<StepUpdate[]>(
    'a held key while a grandchild waits for',
    {
      'a signal': [WAIT],
      'a signal queue': [{ kind: 'signal', name: 'ok:1', queue: 'ok' }],
      'a sleep': [{ kind: 'sleep', name: 'nap', durationMs: 5000 }],
    },
    (t, waits) => {
      leaseHolders(t, 'a', 'b');
      for (const name of ['a', 'b']) {
        t.record(name, [call('middle')], name === 'a' ? SUSPEND : {});
        t.receive(1, IN_U);
        t.record('middle', [call('leaf')], { ...SUSPEND, ...IN_U });
        t.receive(1, IN_U);
        t.record('leaf', waits, IN_U);
        t.receive();
      }
      t.record('b', [], SUSPEND);
      t.receive();
    },
  ),
  ...forVariants(
    'a holder that waits for a child and',
    { 'a signal': [WAIT], 'a signal and a retry': [WAIT, retried('save', 5000)] },
    (t, waits) => {
      leaseHolders(t, 'a');
      t.record('a', [call('child'), ...waits], SUSPEND);
      t.receive();
      t.pass(5000).advance();
      t.receive(1, IN_U);
      settleIn(t, 'u', 'ack', 'child');
      t.receive();
    },
  ),
};
