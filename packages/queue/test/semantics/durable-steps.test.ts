import { expect, it } from '@jest/globals';
import type { Command } from '@rrmq/queue';
import { JOB_STEPS_MAX, RECORDED_STEPS_MAX } from '../../src/limits.ts';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  JOB,
  SUSPEND,
  call,
  failed,
  resultOf,
  settleChild,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

/** Makes the job's only child a dead letter, which makes the job ready. */
function failChild(t: Script): void {
  t.record('job', [call('child')], SUSPEND);
  settleChild(t, 'reject');
}

describeRules('a durable job', (start) => {
  const leased = withLeasedJob(start);

  it('keeps the first result of a step and publishes a child once, in any order and after a redrive', async () => {
    const t = await leased();
    t.record('job', [step('a'), call('child')]);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't' });
    t.receive();
    expect(t.record('job', [call('child'), step('a', '2')])).toMatchObject({
      flow: 1,
      positions: [2, 1],
    });
    expect([resultOf(t, 1), t.stats('u').published]).toEqual(['1', 1]);
  });

  it.each(['drop-oldest', 'dead-letter', 'reject'] as const)(
    'needs no room for a duplicate child, with overflow %s',
    async (overflow) => {
      const t = await leased();
      t.update({ limits: { maxMessages: 2, overflow } }, 'u');
      t.publishTo('u', { text: 'old', dedupId: 'a' });
      const calls = ['a', 'b', 'b'].map((dedupId, at) => call(`child ${at}`, { dedupId }));
      expect(t.record('job', calls).ok).toBe(true);
      expect(t.states('u')).toEqual({ old: 'ready', 'child 1': 'ready' });
      expect(t.flows.step(1, 3)).toMatchObject({ state: 'removed', sequence: 2 });
    },
  );

  it('records steps only while it holds its lease', async () => {
    const t = await leased({ leaseMs: 1000 });
    expect(t.pass(1000).record('job', [step('a')])).toEqual({ ok: false, code: 'lease-lost' });
    t.advance();
    t.receive();
    t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all' });
    expect(t.record('job', [step('a')])).toEqual({ ok: false, code: 'cancelled' });
  });

  it.each([
    ['step-conflict', call('a')],
    ['unknown-topic', call('child', {}, 'nowhere')],
  ])('records nothing if one step fails with %s', async (code, update) => {
    const t = await leased();
    t.record('job', [step('a')]);
    expect(t.record('job', [step('b'), update])).toMatchObject({ code });
    expect(t.flows.find(1)?.size).toBe(2);
  });

  it.each([
    [true, undefined],
    [false, '1'],
  ])('runs a failed step again unless it was caught (caught: %s)', async (isCaught, result) => {
    const t = await leased();
    t.record('job', [failed('run', 'a', isCaught)]);
    t.record('job', [step('a')]);
    expect(resultOf(t, 1)).toBe(result);
  });

  it('resets its failure count with a new step, but not with a repeated or a failed one', async () => {
    const t = await leased();
    t.record('job', [step('a')]);
    t.nack('job', { delayMs: 0 });
    t.receive();
    t.record('job', [step('a'), failed('run', 'b', false)]);
    expect(t.message('job').failures).toBe(1);
    t.record('job', [step('b')]);
    expect(t.message('job').failures).toBe(0);
  });

  it('holds neither its key nor a concurrency slot while it waits, and ignores a late ack', async () => {
    const t = await leased({ concurrency: 1, lateAcks: true });
    const steps = [call('child', { key: 'k' }, 't')];
    const first = t.record('job', steps, SUSPEND);
    expect(t.record('job', steps, SUSPEND)).toEqual(first);
    expect(t.ack('job').ok).toBe(false);
    expect(t.receive()).toEqual(['child']);
    t.ack('child', { result: '7' });
    expect(t.ack('job').ok).toBe(false);
    expect([t.states(), resultOf(t, 1)]).toEqual([{ job: 'ready' }, '7']);
  });

  it('keeps the first signal that arrives before its wait', async () => {
    const t = await leased();
    expect([signal(t, '1'), signal(t, '2')]).toMatchObject([{ created: true }, { created: false }]);
    expect(t.record('job', [APPROVAL], SUSPEND)).toMatchObject({ suspended: false });
    expect(resultOf(t, 1)).toBe('1');
  });

  it('refuses a signal after the timeout, even before the timer has run', async () => {
    const t = await leased();
    t.record('job', [APPROVAL], SUSPEND);
    expect(signal(t.pass(5000))).toEqual({ ok: false, code: 'signal-too-late' });
    t.advance();
    expect([t.states(), resultOf(t, 1)]).toEqual([{ job: 'ready' }, undefined]);
  });

  it('is not suspended if a step has finished that the worker has not seen', async () => {
    const t = await leased();
    t.record('job', [call('child'), APPROVAL]);
    signal(t);
    expect(t.record('job', [], { ...SUSPEND, lastOrder: 0 })).toMatchObject({ suspended: false });
    settleChild(t, 'ack');
    expect([1, 2].map((position) => t.flows.step(1, position)?.durable?.order)).toEqual([2, 1]);
  });

  it('waits 20 ms for each unfinished step after a child has completed', async () => {
    const t = await leased();
    t.record('job', [call('a'), call('b'), call('c')], SUSPEND);
    settleChild(t, 'ack');
    t.pass(39).advance();
    expect(t.message('job')).toMatchObject({ state: 'waiting', waitingFor: 2 });
    t.pass(1).advance();
    expect(t.states()).toEqual({ job: 'ready' });
  });

  it.each(['t', 'u'])(
    'that died of a child resumes after one redrive of topic %s',
    async (topic) => {
      const t = await leased({ deadLetterTo: { topic: 'u', restartTtl: false } });
      failChild(t);
      t.receive();
      t.reject('job');
      t.run({ kind: 'redrive', topic });
      t.advance();
      settleChild(t, 'ack');
      expect([t.states(), t.flows.step(1, 1)?.state]).toEqual([{ job: 'ready' }, 'completed']);
    },
  );

  it('resumes when its last unfinished step is a caught child that was redriven', async () => {
    const t = await leased();
    failChild(t);
    t.receive();
    t.record('job', [failed('call', 'child', true)]);
    t.run({ kind: 'redrive', topic: 'u' });
    t.record('job', [], SUSPEND);
    settleChild(t, 'ack');
    expect(t.states()).toEqual({ job: 'ready' });
  });

  it('does not redrive its children when a task moves it', async () => {
    const t = await leased();
    failChild(t);
    t.run({ kind: 'start-move', topic: 't', to: 'u' });
    t.advance();
    t.advance();
    expect(t.states('u')).toEqual({ job: 'ready', child: 'dead' });
  });

  it('publishes no child whose dedup ID belongs to another job', async () => {
    const t = await leased();
    t.publishTo('u', { text: 'other', dedupId: 'd' });
    expect(t.record('job', [call('child', { dedupId: 'd' })], SUSPEND)).toMatchObject({
      suspended: false,
    });
    expect([t.states('u'), t.flows.step(1, 1)?.state]).toEqual([{ other: 'ready' }, 'removed']);
  });

  it.each<Command>([
    { kind: 'remove', ...JOB, sequences: [1], state: 'all' },
    { kind: 'cancel-flow', flow: 1 },
    { kind: 'purge', topic: 't', state: 'waiting' },
    { kind: 'delete-topic', topic: 't' },
  ])('loses its children and timers with $kind', async (command) => {
    const t = await leased();
    t.record('job', [call('child'), APPROVAL], SUSPEND);
    t.run(command);
    t.advance();
    expect([t.states('u'), t.flows.find(1), t.nextDue()]).toEqual([{}, undefined, undefined]);
  });

  it('has its children cancelled over several entries if they exceed the budget', async () => {
    const t = await leased();
    t.record('job', [call('first'), call('second')], SUSPEND);
    t.run({ kind: 'set-budget', limits: { steps: 100, bytes: 5, resultBytes: 0 } });
    t.run({ kind: 'cancel-flow', flow: 1 });
    expect(t.states('u')).toEqual({ second: 'ready' });
    t.advance();
    expect(t.states('u')).toEqual({});
  });

  it('leaves its children running when it completes, and is replayed without its steps', async () => {
    const t = await leased({ retention: { maxMessages: 5 } });
    t.record('job', [call('child')]);
    t.ack('job');
    expect(signal(t)).toEqual({ ok: false, code: 'signal-too-late' });
    t.run({ kind: 'replay', ...JOB, sequences: [1] });
    expect([t.states('u'), t.message('job').ownFlow]).toEqual([{ child: 'ready' }, undefined]);
  });

  it('can have 2,000 steps, including its signals but not the forgotten ones', async () => {
    const t = await leased();
    const steps = Array.from({ length: JOB_STEPS_MAX }, (_, at) => step(`${at}`));
    while (steps.length > 0)
      expect(t.record('job', steps.splice(0, RECORDED_STEPS_MAX)).ok).toBe(true);
    for (const result of [t.record('job', [step('more')]), signal(t)])
      expect(result).toEqual({ ok: false, code: 'too-many-steps' });
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: `${JOB_STEPS_MAX - 1}` });
    while (t.receive().length === 0 && t.advance() > 0);
    const results = ['x', 'y'].map((name) => t.record('job', [step(name)]).ok);
    expect(results).toEqual([true, false]);
  });
});
