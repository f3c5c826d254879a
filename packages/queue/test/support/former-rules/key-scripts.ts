// Scripts for the former rules of keys and times to live.
import { defaultKeySettings } from '../../../src/settings/limit-settings.ts';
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

export const KEY_SCRIPTS: readonly RuleScript[] = [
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
