// Scripts for the former rules of flows and durable steps.
import { callChildren, cancel, lowerBudget } from '../families.ts';
import { APPROVAL, JOB, ORDERED, SUSPEND, call, signal, step } from '../step-updates.ts';
import type { LogScript, RuleScript } from './script-recorder.ts';

/** Leases a job of topic `t`, and creates an empty topic `u`. */
function leaseJob(t: LogScript): void {
  t.create('t');
  t.create('u');
  t.publish('job');
  t.receive();
}

/** Dead-letters a job with one step, and redrives it from that step. */
function redriveFromStep(t: LogScript, to: string): void {
  leaseJob(t);
  t.record('job', [step('a')]);
  t.reject('job');
  t.run({ kind: 'redrive', topic: 't', to, sequences: [1], fromStep: 'a' });
}

export const STEP_SCRIPTS: readonly RuleScript[] = [
  {
    name: 'a replay of a flow step',
    version: 11,
    play(t) {
      t.create('t', { retention: { maxMessages: 10 } });
      const message = { contentType: '', body: 'job' };
      const steps = [{ name: 'a', topic: 't', after: [], runAnyway: false, message }];
      t.run({ kind: 'publish-flow', steps, retentionMs: 60_000 });
      t.receive();
      t.ack('job');
      t.run({ kind: 'replay', ...JOB, sequences: [1] });
    },
  },
  {
    name: 'a moved flow step that fails',
    version: 24,
    play(t) {
      for (const topic of ['u', 't']) t.create(topic);
      const steps = ['first', 'second'].map((name, position) => ({
        name,
        topic: 'u',
        after: position === 0 ? [] : [0],
        runAnyway: false,
        message: { contentType: '', body: name },
      }));
      t.run({ kind: 'publish-flow', steps, retentionMs: 60_000 });
      t.run({ kind: 'start-move', topic: 'u', to: 't' });
      t.advance();
      t.receive();
      t.reject('first');
      t.advance();
    },
  },
  {
    name: 'a duplicate child in a full topic',
    version: 12,
    play(t) {
      leaseJob(t);
      t.update({ limits: { maxMessages: 1, overflow: 'drop-oldest' } }, 'u');
      t.publishTo('u', { text: 'old', dedupId: 'd' });
      t.record('job', [call('child', { dedupId: 'd' })]);
    },
  },
  {
    name: 'two signals before their wait',
    version: 13,
    play(t) {
      leaseJob(t);
      signal(t, 'first');
      signal(t, 'second');
      t.record('job', [APPROVAL], SUSPEND);
    },
  },
  {
    name: 'a new payload for the signal of a completed job',
    version: 27,
    play(t) {
      t.create('t', { retention: { maxMessages: 5 } });
      t.publish('job');
      t.receive();
      signal(t, 'first');
      t.ack('job');
      signal(t, 'second');
    },
  },
  {
    name: 'a running step that is reported again with its place',
    version: 15,
    play(t) {
      leaseJob(t);
      const started = { kind: 'run', name: 'b', started: true } as const;
      t.record('job', [step('a'), started], ORDERED);
      t.record('job', [{ ...started, after: 1 }], ORDERED);
    },
  },
  { name: 'a redrive from a step', version: 17, play: (t) => redriveFromStep(t, 't') },
  {
    name: 'a redrive from a step to another topic',
    version: 17,
    play(t) {
      redriveFromStep(t, 'u');
      t.run({ kind: 'redrive', topic: 't', to: 'u', sequences: [1] });
    },
  },
  {
    name: 'a job that uses a part of its steps',
    version: 17,
    play(t) {
      leaseJob(t);
      const steps = Array.from({ length: 50 }, (_, number) => step(`s${number}`));
      t.record('job', steps, ORDERED);
    },
  },
  {
    name: 'a receive during a long cancellation',
    version: 27,
    play(t) {
      leaseJob(t);
      callChildren(t, 'job', 30);
      lowerBudget(t);
      cancel(t, 1);
      t.receive(1, { topic: 'u' });
      t.advance();
    },
  },
  {
    name: 'a long cancellation of the children of a completed job',
    version: 27,
    play(t) {
      leaseJob(t);
      callChildren(t, 'job', 30);
      t.ack('job');
      lowerBudget(t);
      t.run({ kind: 'cancel-flow', flow: 1 });
    },
  },
];
