import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import type { NewMessage } from '@rrmq/queue';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import { type Script, type Settings, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  JOB,
  SUSPEND,
  call,
  durableOf,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const CALLS = { kind: 'calls', name: 'all' } as const;

const announce = (t: Script, total: number, settle = false, topic = 'u') =>
  t.record('job', [{ ...CALLS, children: { topic, total, settle, largestBytes: 0 } }]);

/** Sends the children from `from` up to `end`, whose texts are their indexes. Returns the published count or the error code. */
function add(
  t: Script,
  from: number,
  end: number,
  options: Partial<NewMessage> & { to?: string } = {},
) {
  const { to = 'u', ...fields } = options;
  const messages = Array.from({ length: end - from }, (_, at) => ({
    contentType: '',
    body: `${from + at}`,
    ...fields,
  }));
  const { token } = t.delivery('job');
  const result = t.run({
    kind: 'add-children',
    topic: 't',
    token,
    step: 'all',
    to,
    from,
    messages,
  });
  return result.ok ? result.kind === 'children-added' && result.published : result.code;
}

const report = (t: Script, isCaught: boolean) =>
  t.record('job', [{ ...CALLS, failure: { error: '{}', reason: '', isCaught } }]);

const reportOwnError = (t: Script) =>
  t.record('job', [
    { ...CALLS, failure: { error: '{}', reason: '', isCaught: false, isUnrelated: true } },
  ]);

/** Settles the next children of topic `u`. `+` completes one with its own text as the result, and `-` rejects one. */
function work(t: Script, actions: string): void {
  for (const action of actions) {
    const [text = ''] = t.receive(1, { topic: 'u' });
    const { token } = t.delivery(text);
    if (action === '+') t.settle({ action: 'ack', token, result: Buffer.from(text) }, 'u');
    else t.settle({ action: 'reject', token, reason: `bad ${text}` }, 'u');
  }
}

const listOutcomes = (t: Script) =>
  Array.from({ length: t.flows.step(1, 1)?.children?.published ?? 0 }, (_, index) => {
    const { result, reason, state } = t.flows.child(1, 1, index) ?? {};
    return result?.toString() ?? reason ?? state;
  });

function finishTasks(t: Script): void {
  while ((t.nextDue() ?? Infinity) <= t.at) t.advance();
}

const setSteps = (t: Script, steps: number) =>
  t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps } });

describeRules('a calls step', (start) => {
  const leased = withLeasedJob(start);

  async function waiting(total: number, settle = false, settings?: Settings): Promise<Script> {
    const t = await leased(settings);
    announce(t, total, settle);
    add(t, 0, total);
    expect(t.record('job', [CALLS], SUSPEND)).toMatchObject({ suspended: true });
    return t;
  }

  it('publishes each child once, also in a later delivery, and never leaves a gap', async () => {
    const t = await leased();
    announce(t, 4);
    expect([add(t, 0, 2), add(t, 0, 2), add(t, 3, 4), add(t, 2, 5)]).toEqual([
      2,
      2,
      2,
      'step-conflict',
    ]);
    t.release('job');
    expect(add(t, 2, 4)).toBe('lease-lost');
    t.receive();
    expect([announce(t, 5), announce(t, 4)]).toMatchObject([
      { code: 'step-conflict' },
      { ok: true },
    ]);
    expect(add(t, 0, 4)).toBe(4);
    expect(t.receive(10, { topic: 'u' })).toEqual(['0', '1', '2', '3']);
  });

  it('wakes its job once, when the last child completes', async () => {
    const t = await waiting(3);
    work(t, '++');
    t.pass(1000).advance();
    expect(t.states()).toEqual({ job: 'waiting' });
    work(t, '+');
    expect([t.states(), listOutcomes(t)]).toEqual([{ job: 'ready' }, ['0', '1', '2']]);
    expect(t.flows.find(1)).toMatchObject({
      size: 2,
      lastOrder: 1,
      children: { total: 3, completed: 3 },
    });
  });

  it('completes at once without children', async () => {
    const t = await leased();
    announce(t, 0);
    expect(durableOf(t)?.phase).toBe('completed');
  });

  it('publishes what fits into a full topic, and wakes its job when those children have finished', async () => {
    const t = await leased();
    t.update({ limits: { maxMessages: 2 } }, 'u');
    announce(t, 3);
    expect(t.record('job', [CALLS, APPROVAL], SUSPEND)).toMatchObject({ suspended: false });
    expect([add(t, 0, 3), add(t, 2, 3)]).toEqual([2, 'topic-full']);
    t.record('job', [CALLS], SUSPEND);
    work(t, '-+');
    expect([t.receive(), durableOf(t)?.phase]).toEqual([['job'], 'pending']);
    expect([add(t, 2, 3), durableOf(t)?.phase]).toEqual([3, 'failed']);
  });

  it('fails with its first dead child, and one redrive of its job repeats only the dead children', async () => {
    const t = await waiting(4);
    setSteps(t, 1);
    work(t, '+-');
    expect(t.flows.step(1, 1)).toMatchObject({
      reason: 'bad 1',
      state: 'dead',
      children: { failedIndex: 1 },
    });
    t.receive();
    t.reject('job');
    work(t, '+-');
    t.run({ kind: 'redrive', topic: 't' });
    finishTasks(t);
    expect([t.states('u'), durableOf(t)?.phase]).toEqual([{ 1: 'ready', 3: 'ready' }, 'pending']);
    work(t, '++');
    expect(listOutcomes(t)).toEqual(['0', '1', '2', '3']);
  });

  it('names a child that is still dead, and resumes its dead job once all are repaired', async () => {
    const t = await waiting(2);
    work(t, '--');
    t.receive();
    t.reject('job');
    t.run({ kind: 'redrive', topic: 'u', sequences: [1] });
    work(t, '+');
    expect([t.states(), t.flows.step(1, 1)?.reason]).toEqual([{ job: 'dead' }, 'bad 1']);
    t.run({ kind: 'redrive', topic: 'u' });
    work(t, '+');
    expect(t.states()).toEqual({ job: 'ready' });
  });

  it('fails for good with a child whose dedup ID is taken', async () => {
    const t = await leased();
    announce(t, 2);
    add(t, 0, 2, { dedupId: 'd' });
    expect(t.flows.step(1, 1)).toMatchObject({ state: 'removed', children: { failedIndex: 1 } });
  });

  it('with settle, waits for every child, and keeps the outcomes that its handler has seen', async () => {
    const t = await waiting(3, true);
    work(t, '-+');
    expect(t.states()).toEqual({ job: 'waiting' });
    work(t, '-');
    t.run({ kind: 'redrive', topic: 'u', sequences: [1] });
    work(t, '+');
    t.run({ kind: 'purge', topic: 'u', state: 'dead' });
    expect(durableOf(t)).toMatchObject({ phase: 'completed', order: 1 });
    expect(listOutcomes(t)).toEqual(['bad 0', '1', 'bad 2']);
  });

  it.each([
    ['escaped', [false], { 0: 'ready' }],
    ['was caught after it had escaped', [false, true], { 0: 'dead' }],
    ['was collected', [], { 0: 'dead' }],
  ])(
    'with settle, redrives a dead child only with its escaped failure: the failure %s',
    async (_, reports, states) => {
      const t = await waiting(2, true);
      work(t, '-+');
      t.receive();
      for (const isCaught of reports) report(t, isCaught);
      t.reject('job');
      t.run({ kind: 'redrive', topic: 't' });
      finishTasks(t);
      expect(t.states('u')).toEqual(states);
    },
  );

  const reportChildError = (t: Script) => report(t, false);

  it.each([
    ['its own error', [reportOwnError], true],
    ["a child's error", [reportChildError], false],
    ["its own error after a child's", [reportChildError, reportOwnError], true],
    ["a child's error after its own", [reportOwnError, reportChildError], false],
  ])(
    'with settle, moves a job to its dead-letter topic unless a child is the cause: %s',
    async (_, reports, moves) => {
      const t = await waiting(2, true);
      t.create('failed');
      t.update({ deadLetterTo: { topic: 'failed', restartTtl: false } });
      work(t, '-+');
      t.receive();
      for (const each of reports) each(t);
      t.reject('job');
      expect([t.states(), t.states('failed')]).toEqual(
        moves ? [{}, { job: 'ready' }] : [{ job: 'dead' }, {}],
      );
    },
  );

  it('with settle, does not resume a job that has died of its own error when its child is repaired', async () => {
    const t = await waiting(2, true);
    work(t, '-+');
    t.receive();
    reportOwnError(t);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 'u' });
    work(t, '+');
    finishTasks(t);
    expect(t.states()).toEqual({ job: 'dead' });
  });

  it('with settle, redrives the dead children of a job that has died of its own error', async () => {
    const t = await waiting(2, true);
    work(t, '-+');
    t.receive();
    reportOwnError(t);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't' });
    finishTasks(t);
    expect(t.states('u')).toEqual({ 0: 'ready' });
  });

  it('with settle, has new outcomes after the redrive of an escaped failure', async () => {
    const t = await waiting(3, true);
    for (const actions of ['--+', '+-']) {
      work(t, actions);
      t.receive();
      report(t, false);
      t.reject('job');
      t.run({ kind: 'redrive', topic: 't' });
      finishTasks(t);
      expect(durableOf(t)?.phase).toBe('pending');
    }
    work(t, '+');
    expect([durableOf(t)?.phase, listOutcomes(t)]).toEqual(['completed', ['0', '1', '2']]);
  });

  it.each<[string, (t: Script) => unknown]>([
    [
      'its job is cancelled',
      (t) => t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all' }),
    ],
    [
      'its job is cancelled while a redrive forgets the step',
      (t) => {
        t.receive();
        t.reject('job');
        t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'all' });
        t.run({ kind: 'remove', ...JOB, sequences: [2], state: 'all' });
      },
    ],
    ['the topic of its job is deleted', (t) => t.run({ kind: 'delete-topic', topic: 't' })],
    [
      'its flow is cancelled after its job has completed',
      (t) => [t.receive(), t.ack('job'), finishTasks(t), t.run({ kind: 'cancel-flow', flow: 1 })],
    ],
  ])('loses all of its children and rows if %s', async (_, end) => {
    const t = await waiting(5);
    work(t, '+-');
    setSteps(t, 2);
    end(t);
    finishTasks(t);
    expect([t.states('u'), t.flows.find(1)]).toEqual([{}, undefined]);
  });

  it('fails if the topic of its children is deleted', async () => {
    const t = await waiting(3);
    setSteps(t, 2);
    t.run({ kind: 'delete-topic', topic: 'u' });
    finishTasks(t);
    expect([t.states(), t.flows.find(1)?.children?.failed]).toEqual([{ job: 'ready' }, 3]);
  });

  it('is forgotten with its children by a redrive from that step', async () => {
    const t = await waiting(4);
    work(t, '+-');
    t.receive();
    t.reject('job');
    setSteps(t, 2);
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'all' });
    finishTasks(t);
    expect([t.states('u'), t.flows.find(1)?.children?.total]).toEqual([{}, 0]);
    t.receive();
    announce(t, 1);
    expect([add(t, 0, 1), listOutcomes(t)]).toEqual([1, ['ready']]);
  });

  it('counts its children and their results against the topic of its job', async () => {
    const t = await waiting(2);
    const before = t.stats().jobData?.live ?? 0;
    work(t, '++');
    expect([before > 3 * 192, t.stats().jobData?.live]).toEqual([true, before + 2]);
  });

  it('keeps the key of its job while more children wait than the key tracks', async () => {
    const t = await leased({ holdsKeysDuringCalls: true });
    t.publish({ text: 'other', key: 'k' });
    setSteps(t, 2);
    announce(t, 5, false, 't');
    add(t, 0, 5, { to: 't', key: 'k', delayMs: 10 });
    t.record('job', [CALLS], SUSPEND);
    expect(listOutcomes(t)).toEqual(['delayed', 'delayed', 'waiting', 'waiting', 'waiting']);
    t.pass(10);
    const order = Array.from({ length: 7 }, () => {
      finishTasks(t);
      return t.receive(10).map((text) => t.ack(text) && text);
    });
    expect(order.join()).toBe('0,1,2,3,4,job,other');
  });

  it('ends a default hold that would deadlock', async () => {
    const t = await leased({ holdsKeysDuringCalls: true });
    t.publish({ text: 'second', key: 'l' });
    t.receive();
    t.record('second', [call('back', { key: 'k' }, 't')], SUSPEND);
    announce(t, 1, false, 't');
    add(t, 0, 1, { to: 't', key: 'l' });
    t.record('job', [CALLS], SUSPEND);
    expect(t.receive(10)).toEqual(['back']);
  });

  it('adds to the counts of the children that its job called before the upgrade', async () => {
    const t = await leased({}, FEATURES.wideCalls - 1);
    t.record('job', [step('a'), call('0'), call('1')]);
    work(t, '+');
    expect(t.flows.find(1)?.children).toBeUndefined();
    t.run({ kind: 'raise-version', version: FEATURES.wideCalls });
    announce(t, 10);
    work(t, '-');
    expect(t.flows.find(1)?.children).toMatchObject({ total: 12, completed: 1, failed: 1 });
  });
});
