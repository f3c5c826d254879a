import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import type { StepUpdate } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  ORDERED,
  SUSPEND,
  call,
  durableOf,
  failed,
  resultOf,
  settleChild,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const STARTED: StepUpdate = { kind: 'run', name: 'a', started: true };
const FAILED = failed('run', 'a', false);
const CAUGHT = failed('run', 'a', true);
const retried = (attempt: number): StepUpdate => ({ ...FAILED, retry: { attempt, inMs: 100 } });
const exhausted = (attempt: number): StepUpdate => ({
  ...FAILED,
  retry: { attempt, exhausted: true },
});
const invalid = (order: number): StepUpdate => ({ ...APPROVAL, invalid: { order, reason: 'bad' } });

/** Reports the current payload of the first step as invalid. */
const reject = (t: Script) => t.record('job', [invalid(durableOf(t)?.order ?? 0)], ORDERED);

describeRules('a step function', (start) => {
  const leased = withLeasedJob(start);

  it.each<[string, StepUpdate[], string, number]>([
    ['a start', [STARTED], 'running', 0],
    ['a start and a result', [STARTED, step('a')], 'completed', 1],
    ['a result and a late start', [step('a'), STARTED], 'completed', 1],
    ['a failure with a backoff', [retried(1)], 'retrying', 0],
    ['a result during the backoff', [retried(1), step('a')], 'completed', 1],
    ['its last failure, sent twice', [retried(1), exhausted(2), exhausted(2)], 'exhausted', 1],
    ['a late copy of an earlier failure', [exhausted(2), retried(1)], 'exhausted', 1],
    ['a lowered limit', [retried(2), exhausted(2)], 'exhausted', 1],
    ['a caught final failure', [exhausted(1), CAUGHT, exhausted(1), step('a')], 'caught', 1],
    ['a caught failure that escapes', [FAILED, CAUGHT, FAILED], 'failed', 1],
    ['two failures without a policy', [FAILED, FAILED], 'failed', 2],
  ])('after %s has the documented phase and order', async (_, updates, phase, order) => {
    const t = await leased();
    for (const update of updates) t.record('job', [update]);
    expect(durableOf(t)).toMatchObject({ phase, order });
    expect(t.ack('job').ok).toBe(true);
    expect([t.flows.find(1), t.nextDue()]).toEqual([undefined, undefined]);
  });

  it('suspends its job during a backoff that a repeated request does not restart', async () => {
    const t = await leased();
    t.record('job', [retried(1)]);
    expect(t.pass(60).record('job', [retried(1)], SUSPEND)).toMatchObject({ suspended: true });
    t.pass(39).advance();
    expect(t.states()).toEqual({ job: 'waiting' });
    t.pass(1).advance();
    expect(t.receive()).toEqual(['job']);
    expect(durableOf(t)).toMatchObject({ phase: 'due', order: 1, failedIn: { failures: 1 } });
  });

  it('gives its job nothing to wait for while it is running or due', async () => {
    const t = await leased();
    t.record('job', [retried(1), { ...STARTED, name: 'b' }]);
    t.pass(100).advance();
    expect(t.record('job', [], SUSPEND)).toMatchObject({ suspended: false });
  });

  it('keeps its latest ten failures, with short reasons, after it succeeds', async () => {
    const t = await leased();
    const failure = { error: '{}', reason: `x${'é'.repeat(200)}`, isCaught: false };
    for (let run = 0; run < 12; run += 1)
      t.pass(10).record('job', [{ ...FAILED, failure, durationMs: 3 }]);
    t.record('job', [step('a')]);
    const { attempts = [], failedIn, error } = durableOf(t) ?? {};
    expect([attempts.length, failedIn?.failures, error]).toEqual([10, 12, undefined]);
    const reason = `x${'é'.repeat(127)}`;
    expect(attempts.at(-1)).toEqual({ startedAt: t.at - 3, finishedAt: t.at, reason });
  });

  it("notes the job's attempt when it fails, and counts from 1 after a redrive", async () => {
    const t = await leased();
    t.nack('job', { delayMs: 0 });
    t.receive();
    t.record('job', [exhausted(3)]);
    expect(durableOf(t)?.failedIn).toEqual({
      topicNumber: 1,
      sequence: 1,
      attempt: 2,
      failures: 3,
    });
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't' });
    t.receive();
    t.record('job', [retried(1)]);
    expect(durableOf(t)?.failedIn).toEqual({
      topicNumber: 1,
      sequence: 2,
      attempt: 1,
      failures: 1,
    });
  });

  it.each<[StepUpdate, boolean | undefined, number]>([
    [STARTED, undefined, 1],
    [step('a'), false, 1],
    [FAILED, true, 0],
  ])(
    'with %j and resetFailures: %s leaves its job %i failures',
    async (update, reset, failures) => {
      const t = await leased();
      t.nack('job', { delayMs: 0 });
      t.receive();
      t.record('job', [update], reset === undefined ? {} : { resetFailures: reset });
      expect(t.message('job').failures).toBe(failures);
    },
  );

  it('keeps the context of its first call, and can be marked as optional', async () => {
    const t = await leased();
    t.record('job', [{ ...STARTED, after: 0, within: 'outer' }, step('b')]);
    const optional = [STARTED, call('b'), step('unknown')].map(({ name, kind }) => ({
      name,
      kind,
    }));
    t.record('job', [{ ...step('a'), after: 7 }], { optional });
    expect(durableOf(t)).toMatchObject({ after: 0, within: 'outer', optional: true });
    expect(durableOf(t, 2)?.optional).toBeUndefined();
  });

  it('belongs to its topic, unlike a signal or a step from an earlier version', async () => {
    const settings = { deadLetterTo: { topic: 'u', restartTtl: false } };
    const t = await leased(settings, FEATURES.stepProtocol - 1);
    t.record('job', [step('old')]);
    t.run({ kind: 'raise-version', version: FEATURES.stepProtocol });
    t.record('job', [step('new'), APPROVAL]);
    t.reject('job');
    t.receive(1, { topic: 'u' });
    const again = t.record('job', [step('old', '2'), step('new', '2'), APPROVAL], { topic: 'u' });
    expect(again).toMatchObject({ positions: [1, 4, 3] });
    expect([1, 2, 4].map((at) => [durableOf(t, at)?.recordedIn, resultOf(t, at)])).toEqual([
      [undefined, '1'],
      ['t', '1'],
      ['u', '2'],
    ]);
  });

  it('has a derived phase if an earlier version has stored it', async () => {
    const t = await leased({}, FEATURES.stepProtocol - 1);
    signal(t, '1', 'early');
    t.record('job', [step('done'), FAILED, failed('run', 'b', true), call('dead'), call('open')]);
    t.record('job', [APPROVAL]);
    settleChild(t, 'reject');
    t.pass(5000).advance();
    expect([2, 3, 4, 5, 6, 7].map((position) => durableOf(t, position)?.phase)).toEqual([
      'completed',
      'failed',
      'caught',
      'failed',
      'pending',
      'timed-out',
    ]);
    expect(durableOf(t)).toMatchObject({ phase: 'completed', optional: true });
  });
});

describeRules('a signal', (start) => {
  const leased = withLeasedJob(start);

  it('is kept until its wait claims it, and then follows the results that came first', async () => {
    const t = await leased();
    for (const name of ['first', 'ok']) signal(t, '1', name);
    t.record('job', [step('a')], ORDERED);
    expect(durableOf(t)).toMatchObject({ phase: 'kept', order: 1 });
    const waits = [
      { ...APPROVAL, after: 3 },
      { ...APPROVAL, name: 'first' },
    ];
    for (const times of [1, 2]) {
      const result = t.record('job', waits, { ...ORDERED, ...SUSPEND });
      expect([times, result]).toMatchObject([times, { positions: [2, 1], suspended: false }]);
      expect([1, 2].map((position) => durableOf(t, position)?.order)).toEqual([4, 5]);
    }
    const claimed = { phase: 'completed', after: 3, recordedIn: 't', until: t.at + 5000 };
    expect(durableOf(t, 2)).toMatchObject(claimed);
  });

  it('keeps its order and becomes optional once a worker without claims may have seen it', async () => {
    const t = await leased();
    signal(t);
    t.record('job', [step('a')]);
    signal(t, '1', 'later');
    t.record('job', [APPROVAL], ORDERED);
    expect(durableOf(t)).toMatchObject({ phase: 'completed', order: 1, optional: true });
    expect(durableOf(t, 3)?.phase).toBe('kept');
  });

  it('that is invalid leaves the wait open until its old deadline', async () => {
    const t = await leased();
    t.record('job', [APPROVAL], ORDERED);
    signal(t.pass(1000));
    expect(t.record('job', [invalid(1)], { ...ORDERED, ...SUSPEND })).toMatchObject({
      suspended: true,
    });
    expect(durableOf(t)).toMatchObject({ phase: 'pending', attempts: [{ reason: 'bad' }] });
    t.pass(4000).advance();
    expect([t.states(), durableOf(t)?.phase]).toEqual([{ job: 'ready' }, 'timed-out']);
  });

  it('that is valid survives a late copy of the report about an invalid one', async () => {
    const t = await leased();
    t.record('job', [APPROVAL], ORDERED);
    signal(t, '1');
    reject(t);
    expect(signal(t, '2')).toMatchObject({ created: true });
    t.record('job', [invalid(1)], ORDERED);
    expect(resultOf(t, 1)).toBe('2');
  });

  it('has up to four distinct spare payloads, of which the last is the newest', async () => {
    const t = await leased();
    for (const payload of '1123245678') signal(t, payload);
    t.record('job', [APPROVAL], ORDERED);
    const seen = Array.from({ length: 6 }, () => {
      const payload = resultOf(t, 1);
      reject(t);
      return payload;
    });
    expect(seen).toEqual(['1', '2', '3', '4', '8', undefined]);
  });

  it('gets no spare payload after its deadline', async () => {
    const t = await leased();
    t.record('job', [APPROVAL], ORDERED);
    signal(t, '1');
    expect(signal(t.pass(5000), '2')).toMatchObject({ created: false });
    reject(t);
    t.advance();
    expect(durableOf(t)?.phase).toBe('timed-out');
  });
});
