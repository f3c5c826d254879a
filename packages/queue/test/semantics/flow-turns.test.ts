import { expect, it } from '@jest/globals';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { CALLS, callChildren, cancel, finishTasks, lowerBudget } from '../support/families.ts';
import { type Script, describeRules } from '../support/script.ts';
import { JOB, SUSPEND, withLeasedJob } from '../support/step-updates.ts';

const CHILDREN = 80;
const NAP = { kind: 'sleep', name: 'nap', durationMs: 100 } as const;
const PENDING = { ok: false, code: 'dependents-pending' };

const kill = (t: Script) =>
  t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all', rejectedFor: '' });

function killChildren(t: Script): void {
  for (const text of t.receive(CHILDREN, { topic: 'u' }))
    t.settle({ action: 'reject', token: t.delivery(text).token }, 'u');
}

/** The ways in which the children of the leased job lose their parent. */
const CANCELLATIONS: [string, (t: Script) => unknown][] = [
  ['is cancelled', (t) => cancel(t, 1)],
  ['is purged', (t) => t.run({ kind: 'purge', topic: 't', state: 'all' })],
  ['is deleted with its topic', (t) => t.run({ kind: 'delete-topic', topic: 't' })],
  [
    'has completed, and is cancelled',
    (t) => [t.ack('job'), t.run({ kind: 'cancel-flow', flow: 1 })],
  ],
  [
    'is redriven from its call',
    (t) => [kill(t), t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: CALLS.name })],
  ],
];

const LONG_TASKS: [string, (t: Script) => unknown][] = [
  ...CANCELLATIONS,
  ["loses its children's topic", (t) => t.run({ kind: 'delete-topic', topic: 'u' })],
  ['is redriven', (t) => [killChildren(t), kill(t), t.run({ kind: 'redrive', topic: 't' })]],
  [
    'is cleaned up',
    (t) => [t.run({ kind: 'purge', topic: 'u', state: 'all' }), finishTasks(t), t.ack('job')],
  ],
];

describeRules('the turns of flows', (start) => {
  const leased = withLeasedJob(start);

  async function startFamily(call?: Parameters<typeof callChildren>[3]): Promise<Script> {
    const t = await leased();
    t.create('v');
    callChildren(t, 'job', CHILDREN, call);
    lowerBudget(t);
    return t;
  }

  it.each(LONG_TASKS)('let other jobs continue while a parent %s', async (_, operate) => {
    const t = await startFamily();
    t.publishTo('v', 'sleeper', 'failure');
    t.receive(2, { topic: 'v' });
    t.record('sleeper', [NAP], { topic: 'v', ...SUSPEND });
    t.settle({ action: 'reject', token: t.delivery('failure').token }, 'v');
    t.pass(1);
    operate(t);
    t.pass(100).advance();
    expect(t.states('v')).toEqual({ sleeper: 'ready', failure: 'dead' });
    expect(t.run({ kind: 'redrive', topic: 'v' })).toMatchObject({ moved: 1 });
    expect(t.nextDue()).toBe(t.at);
  });

  it.each(CANCELLATIONS)('deliver no descendant of a parent that %s', async (_, operate) => {
    const t = await leased();
    t.create('v');
    callChildren(t, 'job', CHILDREN);
    // The cancellation reaches a child in the middle neither first nor last.
    const texts = t.receive(CHILDREN / 2, { topic: 'u' });
    callChildren(t, texts.at(-1) ?? '', 20, { topic: 'u', to: 'v' });
    for (const topic of ['u', 'v']) t.publishTo(topic, { text: 'other', key: 'other' });
    lowerBudget(t);
    operate(t);
    const receiveAll = () => ['u', 'v'].flatMap((topic) => t.receive(10, { topic }));
    expect(receiveAll()).toEqual(['other', 'other']);
    expect(t.stats('v').ready).toBeGreaterThan(0);
    for (; t.nextDue() === t.at; t.advance()) {
      expect(receiveAll()).toEqual([]);
      expect(t.run({ kind: 'pop', topic: 'v' })).toMatchObject({ code: 'no-message' });
    }
    expect([t.states('u'), t.states('v')]).toEqual([{ other: 'leased' }, { other: 'leased' }]);
  });

  it.each([
    [{ sameKey: true }, 'k'],
    [{ byKey: { kind: 'next' } }, 'k'],
    [{ byKey: { kind: 'key', key: 'k' } }, 'k'],
    [{ byKey: { kind: 'keyless' } }, undefined],
  ] as const)('add no cancelled child to a batch of %j', async (terms, key) => {
    const t = await leased();
    const keyed = key === undefined ? {} : { key };
    t.publishTo('u', { text: 'other', ...keyed });
    callChildren(t, 'job', CHILDREN, keyed);
    lowerBudget(t);
    cancel(t, 1);
    const receive = () => t.receive(10, { topic: 'u', ...terms });
    expect(receive()).toEqual(['other']);
    t.settle({ action: 'ack', token: t.delivery('other').token }, 'u');
    expect(receive()).toEqual([]);
    expect(t.stats('u').ready).toBeGreaterThan(0);
  });

  it.each([
    [2, ['other']],
    [null, []],
  ])(
    'let a lower priority pass a cancelled key with a concurrency of %s',
    async (concurrency, texts) => {
      const t = await startFamily({ key: 'k', priority: 5 });
      t.update({ keys: { ...defaultKeySettings, concurrency } }, 'u');
      finishTasks(t);
      t.publishTo('u', 'other');
      cancel(t, 1);
      expect(t.receive(1, { topic: 'u' })).toEqual(texts);
    },
  );

  it('keep delivering the children of a job that has completed before its parent was cancelled', async () => {
    const t = await startFamily();
    const [child = ''] = t.receive(1, { topic: 'u' });
    callChildren(t, child, 1, { topic: 'u', to: 'v' });
    t.settle({ action: 'ack', token: t.delivery(child).token }, 'u');
    cancel(t, 1);
    expect(t.receive(1, { topic: 'v' })).toEqual(['job.0.0']);
  });

  it('deliver no child of a job that completes before the cancellation has reached it', async () => {
    const t = await startFamily();
    const child = t.receive(CHILDREN, { topic: 'u' }).at(-1) ?? '';
    callChildren(t, child, 20, { topic: 'u', to: 'v' });
    cancel(t, 1);
    expect(t.settle({ action: 'ack', token: t.delivery(child).token }, 'u')).toMatchObject({
      ok: true,
    });
    expect([t.receive(1, { topic: 'v' }), t.stats('v').ready > 0]).toEqual([[], true]);
    finishTasks(t);
    expect(t.states('v')).toEqual({});
  });

  it('give no cancelled child back to the worker that has suspended it', async () => {
    const t = await startFamily();
    const child = t.receive(CHILDREN, { topic: 'u' }).at(-1) ?? '';
    t.record(child, [NAP], { topic: 'u', ...SUSPEND });
    cancel(t, 1);
    const { token } = t.delivery(child);
    expect(t.run({ kind: 'resume-job', topic: 'u', token })).toEqual({
      ok: true,
      kind: 'job-resumed',
      lease: undefined,
    });
  });

  it('keep the order of the tasks of one flow', async () => {
    const t = await startFamily({ steps: [NAP] });
    killChildren(t);
    kill(t);
    t.run({ kind: 'redrive', topic: 't' });
    // The sleep ends during the redrive, but must not resume the job before its children are live again.
    for (t.pass(100); t.stats('u').dead > 0; t.advance())
      expect(t.states()).toEqual({ job: 'waiting' });
    finishTasks(t);
    expect([t.states(), t.stats('u').ready]).toEqual([{ job: 'ready' }, CHILDREN]);
    expect(t.flows.step(1, 2)).toMatchObject({ state: 'completed' });
  });

  it('finish a small cancellation before many large ones that have begun earlier', async () => {
    const t = await leased();
    t.create('v');
    t.publish('second', 'third', 'small');
    t.receive(3);
    for (const text of ['job', 'second', 'third']) callChildren(t, text, CHILDREN);
    callChildren(t, 'small', 20, { to: 'v' });
    lowerBudget(t);
    cancel(t, 1, 2, 3);
    for (let left = 9; left > 0; left -= 1) t.advance();
    cancel(t, 4);
    for (let left = 2; left > 0; left -= 1) t.advance();
    expect([t.stats('v').ready, t.stats('u').ready > CHILDREN]).toEqual([0, true]);
  });

  it('refuse only the commands that could see or undo an unfinished redrive', async () => {
    const t = await startFamily();
    killChildren(t);
    kill(t);
    t.publishTo('u', 'other');
    t.receive(1, { topic: 'u' });
    t.settle({ action: 'reject', token: t.delivery('other').token }, 'u');
    t.run({ kind: 'redrive', topic: 't' });
    const removeDead = (sequence: number) =>
      t.run({ kind: 'remove', topic: 'u', topicNumber: 2, sequences: [sequence], state: 'dead' });
    const purge = () => t.run({ kind: 'purge', topic: 'u', state: 'dead' });
    expect([removeDead(CHILDREN), purge()]).toEqual([PENDING, PENDING]);
    expect(removeDead(CHILDREN + 1)).toMatchObject({ purged: 1 });
    while (!purge().ok);
    expect(t.stats('u')).toMatchObject({ ready: CHILDREN, dead: 0 });
  });
});
