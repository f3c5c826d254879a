// Scripts for the former rules of keys and times to live.
import { defaultKeySettings } from '../../../src/settings/limit-settings.ts';
import { fanOut } from '../fan-outs.ts';
import { APPROVAL, SUSPEND, call, retried, step } from '../step-updates.ts';
import type { LogScript, RuleScript } from './script-recorder.ts';

/** Publishes a flow whose second step waits for the first one, and leases the first step. */
function startFlow(t: LogScript): void {
  const message = { contentType: '', body: 'job' };
  const steps = [[], [0]].map((after, at) => ({
    name: `s${at}`,
    topic: 't',
    after,
    runAnyway: false,
    message,
  }));
  t.run({ kind: 'publish-flow', steps, retentionMs: 60_000 });
  t.receive();
}

/** Resumes a job whose key has used up its rate. */
function resumeUnderRate(t: LogScript): void {
  const rate = { limit: 1, periodMs: 3_600_000, burst: 1 };
  t.create('t', { keys: { ...defaultKeySettings, rate } });
  t.publish({ text: 'job', key: 'k' });
  t.receive();
  t.record('job', [APPROVAL], SUSPEND);
  t.pass(5000).advance();
  t.receive();
}

function waitInChild(t: LogScript): void {
  t.create('t', { holdsKeysDuringCalls: true });
  t.create('u');
  t.publish({ text: 'job', key: 'k' }, { text: 'other', key: 'k' });
  t.receive();
  t.record('job', [call('child')], SUSPEND);
  t.receive(1, { topic: 'u' });
  t.record('child', [APPROVAL], { ...SUSPEND, topic: 'u' });
  t.receive();
}

/** Two jobs call each other's key with the first of their many children. */
const crossFanOuts = (width: number) =>
  function play(t: LogScript): void {
    t.create('t', { holdsKeysDuringCalls: true });
    t.publish({ text: 'a', key: 'a' }, { text: 'b', key: 'b' });
    t.receive(2);
    const others = Array.from({ length: width - 1 }, () => undefined);
    fanOut(t, 'a', ['b', ...others]);
    fanOut(t, 'b', ['a', ...others]);
    for (let entry = 0; entry < 8; entry += 1) t.pass(250).advance();
    t.receive(4);
  };

/** Redrives a child whose parent holds its key and waits for another child. */
function redriveChildOfHolder(t: LogScript): void {
  t.create('t', { holdsKeysDuringCalls: true });
  t.publish({ text: 'job', key: 'k' });
  t.receive();
  t.record('job', [call('child', {}, 't'), call('slow', {}, 't')]);
  t.receive();
  t.reject('child');
  t.record('job', [], SUSPEND);
  t.run({ kind: 'redrive', topic: 't', sequences: [2] });
}

export const KEY_SCRIPTS: readonly RuleScript[] = [
  { name: 'a held key while a child waits for a signal', version: 27, play: waitInChild },
  { name: 'a cycle beyond the limit of a search', version: 27, play: crossFanOuts(1001) },
  { name: 'a cycle that a continued search finds', version: 28, play: crossFanOuts(400) },
  { name: 'a redriven child of a job that holds its key', version: 27, play: redriveChildOfHolder },
  { name: 'a resume under the rate of its key', version: 25, play: resumeUnderRate },
  {
    name: 'a later job of a key during the retry of a step',
    version: 24,
    play(t) {
      t.create('t');
      t.publish({ text: 'job', key: 'k' }, { text: 'other', key: 'k' });
      t.receive();
      t.record('job', [retried('a', 5000)], SUSPEND);
      t.receive();
    },
  },
  {
    name: 'a hold that outlasts its setting while a child waits',
    version: 24,
    play(t) {
      t.create('t', { keys: { ...defaultKeySettings, holdWhileWaiting: true } });
      t.publish({ text: 'job', key: 'k' }, { text: 'other', key: 'k' });
      t.receive();
      t.record('job', [call('child', { key: 'k' }, 't')], SUSPEND);
      t.update({});
      t.receive();
      t.record('child', [APPROVAL], SUSPEND);
      t.receive();
    },
  },
  {
    name: 'times to live of jobs that are not due or have begun',
    version: 24,
    play(t) {
      t.create('t', { ttlMs: 1000 });
      t.publish('begun', { text: 'delayed', delayMs: 5000 });
      t.receive();
      t.record('begun', [step('a'), APPROVAL], SUSPEND);
      startFlow(t);
      t.pass(1000).advance();
    },
  },
  {
    name: 'a skipped step in a topic that has got a time to live',
    version: 24,
    play(t) {
      t.create('t');
      startFlow(t);
      t.reject('job');
      t.update({ ttlMs: 1000 });
      t.run({ kind: 'redrive', topic: 't', sequences: [1] });
      t.receive();
      t.ack('job');
    },
  },
];
