// Scripts for the former rules of restores.
import { APPROVAL, SUSPEND } from '../step-updates.ts';
import { LogScript, type RuleScript } from './script-recorder.ts';

/** Publishes a flow with a first step in topic `t`, and a dependent step in each of the other topics. */
function publishFlow(t: LogScript, dependents: readonly string[] = []): void {
  const steps = ['t', ...dependents].map((topic, position) => ({
    name: `s${position}`,
    topic,
    after: position === 0 ? [] : [0],
    runAnyway: false,
    message: { contentType: '', body: `s${position}` },
  }));
  t.run({ kind: 'publish-flow', steps, retentionMs: 60_000 });
}

export const RESTORE_SCRIPTS: readonly RuleScript[] = [
  {
    name: 'an ack with a lease token from before a restore',
    version: 3,
    async play(t) {
      const source = await LogScript.start(3);
      source.create('t');
      source.publish('job');
      source.receive();
      await t.restoreFrom(source);
      t.settle({ action: 'ack', token: source.delivery('job').token });
    },
  },
  {
    name: 'a restore of a backup from a newer version',
    version: 6,
    async play(t) {
      const source = await LogScript.start(7);
      source.create('t');
      await t.restoreFrom(source);
    },
  },
  {
    name: 'a flow after a restore has removed another',
    version: 9,
    async play(t) {
      t.create('t');
      publishFlow(t);
      t.run({ kind: 'delete-topic', topic: 't' });
      const source = await LogScript.start(9);
      source.create('t');
      await t.restoreFrom(source);
      publishFlow(t);
    },
  },
  {
    name: 'a restore of a live step of a deleted topic',
    version: 10,
    async play(t) {
      const source = await LogScript.start(10);
      source.create('t');
      source.create('u');
      publishFlow(source, ['u', 'u']);
      source.receive();
      // The last step learns of the failure after its topic was deleted, and before the task that ends it runs.
      source.limitBudget({ steps: 1 });
      source.reject('s0');
      source.pass(1).run({ kind: 'delete-topic', topic: 'u' });
      source.advance();
      await t.restoreFrom(source);
    },
  },
  {
    name: 'a timeout during a paused restore',
    version: 12,
    async play(t) {
      const source = await LogScript.start(12);
      source.create('t');
      source.publish('job');
      source.receive();
      source.record('job', [APPROVAL], SUSPEND);
      await t.restoreFrom(source, true);
      t.pass(10_000).advance();
      t.run({ kind: 'resume-restored', topics: ['t'], schedules: [] });
    },
  },
  {
    name: 'a timeout during an explicit pause after a restore',
    version: 27,
    async play(t) {
      const source = await LogScript.start(27);
      source.create('t');
      source.publish('job');
      source.receive();
      source.record('job', [APPROVAL], SUSPEND);
      await t.restoreFrom(source, true);
      t.run({ kind: 'pause-topic', topic: 't', receiving: true });
      t.pass(10_000).advance();
    },
  },
  {
    name: 'a run of a schedule that a restore has paused',
    version: 27,
    async play(t) {
      const source = await LogScript.start(27);
      source.create('t');
      const message = { contentType: '', body: 'tick' };
      const definition = { topic: 't', timing: { at: 1000 }, catchUp: true, message };
      source.run({ kind: 'put-schedule', name: 's', ...definition, nextAt: 1000 });
      await t.restoreFrom(source, true);
      const due = [{ name: 's', version: 1, dueAt: 1000, isMissed: false, nextAt: undefined }];
      t.run({ kind: 'advance-schedules', due });
    },
  },
];
