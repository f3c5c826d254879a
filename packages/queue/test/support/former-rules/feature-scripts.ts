// Scripts for the features that the random logs of their own version miss. See `recorded-features.test.ts`.
import assert from 'node:assert/strict';
import { FEATURES, type Feature } from '@rrmq/contract/features';
import { LARGE_RESULT_BYTES_MAX } from '../../../src/limits.ts';
import { encodeDroppedResult } from '../../../src/message/stored-result.ts';
import { APPROVAL, SUSPEND, step } from '../step-updates.ts';
import { BUDGET_SCRIPTS } from './budget-scripts.ts';
import { MESSAGE_SCRIPTS } from './message-scripts.ts';
import { RESTORE_SCRIPTS } from './restore-scripts.ts';
import { LogScript, type RuleScript } from './script-recorder.ts';

/** Plays the script of a former rule in the first version that has the feature. */
function withFeature(feature: Feature, name: string): RuleScript {
  const former = [...BUDGET_SCRIPTS, ...MESSAGE_SCRIPTS, ...RESTORE_SCRIPTS];
  const script = former.find((each) => each.name === name);
  assert(script !== undefined, `No script is named "${name}".`);
  return { ...script, name: `${name}, with ${feature}`, version: FEATURES[feature] };
}

export const FEATURE_SCRIPTS: readonly RuleScript[] = [
  withFeature('boundedResults', 'a pop with an idempotency key'),
  withFeature('pausedScheduleTimes', 'a paused schedule'),
  withFeature('secretRenewal', 'an ack with a lease token from before a restore'),
  withFeature('packedKeys', 'a receive during a recheck of keys'),
  withFeature('orphanedSteps', 'a restore of a live step of a deleted topic'),
  withFeature('patternPaths', 'a pattern with a dot in a name'),
  withFeature('uniqueFanOut', 'a unique follow-up message for a subscriber without copies'),
  withFeature('countedCopies', 'the most copies that record a long source'),
  withFeature('expiredAcks', 'acks after the leases have expired'),
  withFeature('freedDedupIds', 'the dedup IDs of jobs that will never run'),
  withFeature('successorJobs', 'a follow-up message with the dedup ID of its own job'),
  withFeature('unreportedCrashes', 'an expired prefetch under a crash limit'),
  withFeature('restoredRuns', 'a run of a schedule that a restore has paused'),
  withFeature('lastingTimerHolds', 'a timeout during an explicit pause after a restore'),
  {
    name: 'a restore of a dropped result',
    version: FEATURES.droppedResults,
    async play(t) {
      const source = await LogScript.start(FEATURES.droppedResults);
      source.create('t', { retention: { maxMessages: 10 } });
      source.publish('job');
      source.receive();
      source.ack('job', { result: encodeDroppedResult({}) });
      await t.restoreFrom(source);
    },
  },
  {
    name: 'a redrive of a restored job that has moved before',
    version: FEATURES.stableHomes,
    async play(t) {
      const source = await LogScript.start(FEATURES.stableHomes);
      source.create('u');
      source.create('t');
      source.publish('job');
      source.receive();
      source.record('job', [step('a')]);
      const items = [{ kind: 'value', value: Buffer.from('1') }] as const;
      const jobs = [{ token: source.delivery('job').token, offset: 0, items }];
      source.run({ kind: 'append-output', topic: 't', jobs });
      source.reject('job');
      source.run({ kind: 'redrive', topic: 't', to: 'u', sequences: [1] });
      source.receive(1, { topic: 'u' });
      source.settle({ action: 'reject', token: source.delivery('job').token }, 'u');
      await t.restoreFrom(source);
      t.run({ kind: 'redrive', topic: 'u', sequences: [1] });
    },
  },
  {
    name: 'an error of its own after a job has collected a failure',
    version: FEATURES.unrelatedErrors,
    play(t) {
      const calls = { kind: 'calls', name: 'all' } as const;
      t.create('u');
      t.create('t');
      t.publish('job');
      t.receive();
      const children = { topic: 'u', total: 1, settle: true, largestBytes: 0 };
      t.record('job', [{ ...calls, children }]);
      const { token } = t.delivery('job');
      const messages = [{ contentType: '', body: 'child' }];
      t.run({ kind: 'add-children', topic: 't', token, step: 'all', to: 'u', from: 0, messages });
      t.receive(1, { topic: 'u' });
      t.settle({ action: 'reject', token: t.delivery('child').token }, 'u');
      const failure = { error: '{}', reason: '', isCaught: false, isUnrelated: true } as const;
      t.record('job', [{ ...calls, failure }]);
      t.reject('job');
    },
  },
  {
    name: 'a resumed job whose prefetched lease expires',
    version: FEATURES.prefetchedResumes,
    play(t) {
      t.create('t');
      t.publish('job');
      t.receive();
      t.record('job', [APPROVAL], SUSPEND);
      t.run({ kind: 'resume-job', topic: 't', token: t.delivery('job').token, prefetch: true });
      t.pass(600_000).advance();
    },
  },
  {
    name: 'a result above the former limit, with bodySizedResults',
    version: FEATURES.bodySizedResults,
    play(t) {
      t.create('t', { retention: { maxMessages: 1 } });
      t.publish('job');
      t.receive();
      t.ack('job', { result: '1'.repeat(LARGE_RESULT_BYTES_MAX + 1) });
    },
  },
  {
    // The recorder leaves out the commands that cannot be decoded.
    name: 'batches of flows at and above the limit on their steps',
    version: FEATURES.flowBatches,
    play(t) {
      const message = { contentType: '', body: '' };
      const createFlow = (length: number) => ({
        steps: Array.from({ length }, (_, at) => ({
          name: `${at}`,
          topic: 't',
          after: [],
          runAnyway: false,
          message,
        })),
        retentionMs: 0,
      });
      for (const length of [501, 500])
        t.run({ kind: 'publish-flow-batch', flows: [createFlow(500), createFlow(length)] });
    },
  },
];
