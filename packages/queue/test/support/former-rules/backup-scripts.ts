// Scripts that restore the rows of version 28 from a backup, and then continue the work that those rows describe.
import { FEATURES } from '@rrmq/contract/features';
import { CHILD_DIGEST_BYTES, DEADLOCK_DELAY_MS } from '../../../src/limits.ts';
import { CALLS, callChildren, cancel, finishTasks, lowerBudget } from '../families.ts';
import { fanOut } from '../fan-outs.ts';
import { runTimers } from '../handwritten-logs/variants.ts';
import { APPROVAL, SUSPEND, call, failed, settleChild, step } from '../step-updates.ts';
import { LogScript, type RuleScript } from './script-recorder.ts';

const VERSION = FEATURES.sharedRates;

/** Returns a cluster with the leased message `job` in topic `t`, and an empty topic `u`. */
async function startSource(version: number = VERSION): Promise<LogScript> {
  const source = await LogScript.start(version);
  source.create('t', { holdsKeysDuringCalls: true });
  source.create('u');
  source.publish({ text: 'job', key: 'k' });
  source.receive();
  return source;
}

export const BACKUP_SCRIPTS: readonly RuleScript[] = [
  {
    name: 'a restore during a long cancellation',
    version: VERSION,
    async play(t) {
      const source = await startSource();
      callChildren(source, 'job', 30);
      lowerBudget(source);
      cancel(source, 1);
      await t.restoreFrom(source);
      t.receive(1, { topic: 'u' });
      finishTasks(t);
    },
  },
  {
    name: 'a restore during a search for a deadlock',
    version: VERSION,
    async play(t) {
      const source = await startSource();
      source.publish({ text: 'rival', key: 'l' });
      source.receive();
      const followers = Array<string>(520).fill('follower');
      fanOut(source, 'job', ['l', ...followers]);
      fanOut(source, 'rival', ['k', ...followers.slice(0, 130)]);
      source.pass(DEADLOCK_DELAY_MS).advance();
      t.at = source.at;
      await t.restoreFrom(source);
      runTimers(t, 10_000);
      t.receive(3);
    },
  },
  {
    name: 'a restore of shared rates with a payment and a pause',
    version: VERSION,
    async play(t) {
      const source = await LogScript.start(VERSION);
      const rate = { limit: 100, periodMs: 60_000, burst: 100, unit: 'tokens', defaultCost: 40 };
      source.create('u', { rates: [rate] });
      source.create('t', { rateFrom: 'u', runsTasks: true, maxFailuresSource: 'default' });
      source.publish({ text: 'job', job: { cost: { tokens: 50 } } }, 'limited', 'next');
      source.receive(2);
      const { token } = source.delivery('limited');
      source.settle({ action: 'release', token, delayMs: 5000, pausesTopic: true });
      await t.restoreFrom(source);
      t.run({ kind: 'delete-topic', topic: 'u' });
      for (const ms of [0, 5000, 55_000]) t.pass(ms).receive(3);
    },
  },
  {
    name: 'a restore of a job that waits for room',
    version: VERSION,
    async play(t) {
      const source = await startSource();
      const digests = { each: Buffer.alloc(CHILD_DIGEST_BYTES, 1), ordered: 'a', unordered: 'b' };
      const children = { topic: 'u', total: 1, settle: false, largestBytes: 0, digests };
      source.record('job', [call('child'), { ...CALLS, children }]);
      settleChild(source, 'reject');
      source.record('job', [
        { ...failed('call', 'child', false), answered: true },
        { ...CALLS, closed: true },
        { ...step('typed', '#{}\0[1]'), thrownAfter: 'no' },
        { ...APPROVAL, description: '{}' },
      ]);
      source.record('job', [], { ...SUSPEND, awaitRoom: [{ topic: 'u', bytes: 1 }] });
      await t.restoreFrom(source);
      t.run({ kind: 'redrive', topic: 'u', skipAnswered: true });
      runTimers(t, 2000);
    },
  },
  {
    name: 'a paused restore of topics that were paused already',
    version: VERSION,
    async play(t) {
      const source = await startSource();
      source.record('job', [APPROVAL], SUSPEND);
      for (const topic of ['t', 'u']) source.run({ kind: 'pause-topic', topic, receiving: true });
      source.create('v');
      const between = await LogScript.start(VERSION);
      await between.restoreFrom(source, true);
      await t.restoreFrom(between);
      t.run({ kind: 'pause-topic', topic: 'v', receiving: true });
      for (const pause of [{ publishing: true }, { receiving: true }, { receiving: false }]) {
        t.pass(10_000).advance();
        t.run({ kind: 'pause-topic', topic: 't', ...pause });
      }
      t.advance();
    },
  },
  {
    name: 'a paused restore of a managed schedule and subscription',
    version: VERSION,
    async play(t) {
      const source = await startSource();
      const message = { contentType: '', body: 'tick' };
      const schedule = { topic: 't', timing: { everyMs: 1000 }, catchUp: true, message };
      for (const name of ['running', 'paused'])
        source.run({ kind: 'put-schedule', name, ...schedule, nextAt: 1000, managed: true });
      source.run({
        kind: 'pause-schedule',
        name: 'paused',
        paused: true,
        nextAt: 1000,
        version: 1,
      });
      source.run({
        kind: 'put-schedule',
        name: 'plain',
        ...schedule,
        nextAt: 1000,
        overlap: 'skip',
      });
      const subscription = { topic: 'u', source: 't', filter: [], whenFull: 'refuse' } as const;
      source.run({ kind: 'subscribe', ...subscription, managed: true });
      await t.restoreFrom(source, true);
      const due = t.schedules().map(({ name, version }) => ({
        name,
        version,
        dueAt: 1000,
        isMissed: false,
        nextAt: 2000,
      }));
      t.run({ kind: 'advance-schedules', due });
    },
  },
  {
    name: 'a restore of a redrive that skips answered failures',
    version: VERSION,
    async play(t) {
      const source = await startSource();
      source.record(
        'job',
        ['first', 'second', 'third'].map((name) => call(name)),
      );
      for (let left = 3; left > 0; left -= 1) settleChild(source, 'reject');
      source.record('job', [failed('call', 'third', true)]);
      source.publishTo('u', 'other', 'last');
      for (let left = 2; left > 0; left -= 1) settleChild(source, 'reject');
      source.run({ kind: 'pause-topic', topic: 'u', publishing: true });
      source.run({ kind: 'redrive', topic: 'u', skipAnswered: true });
      await t.restoreFrom(source);
      t.run({ kind: 'pause-topic', topic: 'u', publishing: false });
      runTimers(t, 2000);
    },
  },
  {
    name: 'a restore of a cancellation that began without flowTurns',
    version: VERSION,
    async play(t) {
      const source = await startSource(FEATURES.flowTurns - 1);
      callChildren(source, 'job', 60);
      source.ack('job');
      lowerBudget(source);
      source.run({ kind: 'cancel-flow', flow: 1 });
      lowerBudget(t);
      await t.restoreFrom(source);
      t.advance();
      t.receive(1, { topic: 'u' });
    },
  },
  {
    name: 'a restore of a parent that completed without answeredFailures',
    version: VERSION,
    async play(t) {
      const source = await startSource(FEATURES.answeredFailures - 1);
      source.record('job', [call('child')]);
      settleChild(source, 'reject');
      source.pass(1).ack('job');
      await t.pass(1).restoreFrom(source);
      t.run({ kind: 'redrive', topic: 'u', skipAnswered: true });
    },
  },
];
