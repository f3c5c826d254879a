import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import { DEADLOCK_DELAY_MS } from '../../src/limits.ts';
import { type Script, type Settings, describeRules } from '../support/script.ts';
import { SUSPEND, call, retried, signal, withLeasedJob } from '../support/step-updates.ts';

const HOLDING: Settings = { holdsKeysDuringCalls: true };
const LOCKING: Settings = { keys: { ...defaultKeySettings, holdWhileWaiting: true } };
const WAIT: StepUpdate = { kind: 'signal', name: 'ok' };
const QUEUE_WAIT: StepUpdate = { kind: 'signal', name: 'ok:1', queue: 'ok' };
const SLEEP: StepUpdate = { kind: 'sleep', name: 'nap', durationMs: 5000 };
const IN_U = { topic: 'u' } as const;
const SUSPEND_IN_U = { ...SUSPEND, ...IN_U } as const;

/** Sends a signal to a message of topic `u`. */
const send = (t: Script, sequence = 1, more: { append?: true } = {}) =>
  t.run({
    kind: 'signal',
    ...IN_U,
    topicNumber: 2,
    sequence,
    name: 'ok',
    payload: Buffer.from('1'),
    ...more,
  });

const ackInU = (t: Script, text: string) =>
  t.settle({ action: 'ack', token: t.delivery(text).token }, 'u');

function callMany(t: Script, text: string, bodies: readonly string[]): void {
  const to = 'u';
  const children = { topic: to, total: bodies.length, settle: true, largestBytes: 0 };
  t.record(text, [{ kind: 'calls', name: 'all', children }]);
  const messages = bodies.map((body) => ({ contentType: '', body }));
  const { token } = t.delivery(text);
  t.run({ kind: 'add-children', topic: 't', token, step: 'all', to, from: 0, messages });
}

/** Each of these makes `job` call children, and leases its descendant `leaf` in topic `u`. */
const FAMILIES: Readonly<Record<string, (t: Script) => void>> = {
  child(t) {
    t.record('job', [call('leaf')]);
    t.receive(1, IN_U);
  },
  grandchild(t) {
    t.record('job', [call('middle')]);
    t.receive(1, IN_U);
    t.record('middle', [call('leaf')], SUSPEND_IN_U);
    t.receive(1, IN_U);
  },
  'child of a running child'(t) {
    t.record('job', [call('middle')]);
    t.receive(1, IN_U);
    t.record('middle', [call('leaf')], IN_U);
    t.receive(1, IN_U);
  },
  'child among many'(t) {
    callMany(t, 'job', ['first', 'leaf', 'last']);
    t.receive(2, IN_U);
  },
};

describeRules('the key of a job whose descendant waits for a signal', (start) => {
  /** Starts with the leased message `job`, and the ready message `other` of the same key. */
  async function leased(settings = HOLDING, version?: number): Promise<Script> {
    const t = await withLeasedJob(start)(settings, version);
    t.publish({ text: 'other', key: 'k' });
    return t;
  }

  /** Starts with a suspended `job` that holds its key, and its leased child `leaf`. */
  async function calling(settings = HOLDING, version?: number): Promise<Script> {
    const t = await leased(settings, version);
    t.record('job', [call('leaf')], SUSPEND);
    t.receive(1, IN_U);
    return t;
  }

  for (const [name, begin] of Object.entries(FAMILIES)) {
    it(`is freed when a ${name} begins to wait after the job's suspension`, async () => {
      const t = await leased();
      begin(t);
      t.record('job', [], SUSPEND);
      expect(t.receive()).toEqual([]);
      t.record('leaf', [WAIT], SUSPEND_IN_U);
      expect(t.receive()).toEqual(['other']);
    });

    it.each([
      ['is suspended', SUSPEND_IN_U],
      ['keeps its lease', IN_U],
    ])(`is freed at the job's suspension if a ${name} waits already and %s`, async (_, options) => {
      const t = await leased();
      begin(t);
      t.record('leaf', [WAIT], options);
      expect(t.receive()).toEqual([]);
      t.record('job', [], SUSPEND);
      expect(t.receive()).toEqual(['other']);
    });
  }

  it.each<[string, StepUpdate[], boolean]>([
    ['a signal queue', [QUEUE_WAIT], true],
    ['a race of a signal and a sleep', [SLEEP, WAIT], true],
    ['a signal and a retry', [retried('save', 5000), WAIT], true],
    ['a sleep', [SLEEP], false],
    ['a retry', [retried('save', 5000)], false],
  ])('is freed or held if the child waits for %s', async (_, steps, isFreed) => {
    const t = await calling();
    t.record('leaf', steps, SUSPEND_IN_U);
    expect(t.receive()).toEqual(isFreed ? ['other'] : []);
  });

  it('is freed if the child keeps its lease, as it does inside a step function', async () => {
    const t = await calling();
    t.record('leaf', [WAIT], IN_U);
    expect(t.receive()).toEqual(['other']);
  });

  it.each([
    ['signal', WAIT, {}],
    ['appended signal', QUEUE_WAIT, { append: true }],
  ] as const)('stays held if the %s has arrived before the wait', async (_, wait, options) => {
    const t = await calling();
    send(t, 1, options);
    t.record('leaf', [wait, SLEEP], IN_U);
    t.record('leaf', [], SUSPEND_IN_U);
    expect(t.receive()).toEqual([]);
  });

  it('is freed if that signal turns out to be invalid', async () => {
    const t = await calling();
    send(t);
    t.record('leaf', [WAIT], IN_U);
    const { order = 0 } = t.flows.step(2, 1)?.durable ?? {};
    t.record('leaf', [{ ...WAIT, invalid: { order, reason: 'wrong' } }], IN_U);
    expect(t.receive()).toEqual(['other']);
  });

  it('is held if the wait has lost its race before the suspension', async () => {
    const t = await leased();
    t.record('job', [call('leaf')]);
    t.receive(1, IN_U);
    t.record('leaf', [WAIT], IN_U);
    t.record('leaf', [{ ...WAIT, closed: true }], IN_U);
    t.record('job', [], SUSPEND);
    expect(t.receive()).toEqual([]);
  });

  it('is freed for each ancestor, except one whose topic has holdWhileWaiting', async () => {
    const t = await leased();
    t.create('locks', LOCKING);
    t.create('holds', HOLDING);
    t.record('job', [call('a', { key: 'l' }, 'locks')], SUSPEND);
    for (const [text, topic, next] of [
      ['a', 'locks', call('b', { key: 'l' }, 'holds')],
      ['b', 'holds', call('leaf')],
    ] as const) {
      t.publishTo(topic, { text: `after ${text}`, key: 'l' });
      t.receive(1, { topic });
      t.record(text, [next], { ...SUSPEND, topic });
    }
    t.receive(1, IN_U);
    t.record('leaf', [WAIT], SUSPEND_IN_U);
    const received = ['t', 'locks', 'holds'].flatMap((topic) => t.receive(1, { topic }));
    expect(received).toEqual(['other', 'after b']);
  });

  it('is freed if an operator has moved the child to a dead-letter topic, where it waits', async () => {
    const t = await calling();
    t.create('parked');
    t.update({ deadLetterTo: { topic: 'parked', restartTtl: false } }, 'u');
    t.settle({ action: 'reject', token: t.delivery('leaf').token }, 'u');
    t.run({ kind: 'redrive', topic: 'u', to: 'parked', sequences: [1] });
    t.receive();
    t.record('job', [], SUSPEND);
    t.receive(1, { topic: 'parked' });
    expect(t.receive()).toEqual([]);
    t.record('leaf', [WAIT], { ...SUSPEND, topic: 'parked' });
    expect(t.receive()).toEqual(['other']);
  });

  it('is freed if a child is redriven with an open wait', async () => {
    const t = await leased();
    callMany(t, 'job', ['leaf', 'slow']);
    t.receive(1, IN_U);
    t.record('leaf', [WAIT], IN_U);
    t.settle({ action: 'reject', token: t.delivery('leaf').token }, 'u');
    t.record('job', [], SUSPEND);
    expect(t.receive()).toEqual([]);
    t.run({ kind: 'redrive', topic: 'u', sequences: [1] });
    t.pass(DEADLOCK_DELAY_MS).advance();
    expect(t.receive()).toEqual(['other']);
  });

  it('goes to the job again before the later jobs that have not started, and is held for its next call', async () => {
    const t = await calling();
    t.publish({ text: 'last', key: 'k' });
    t.record('leaf', [WAIT], SUSPEND_IN_U);
    expect(t.receive()).toEqual(['other']);
    send(t);
    ackInU(t, t.receive(1, IN_U)[0] ?? '');
    expect(t.receive()).toEqual([]);
    t.ack('other');
    expect(t.receive()).toEqual(['job']);
    t.record('job', [call('second')], SUSPEND);
    expect(t.receive()).toEqual([]);
  });

  it('stays free after the signal, until the job resumes', async () => {
    const t = await calling();
    t.record('leaf', [WAIT], SUSPEND_IN_U);
    send(t);
    expect(t.receive()).toEqual(['other']);
  });

  it('stays held in a cluster without the feature, until the job is woken after the upgrade', async () => {
    const t = await calling(HOLDING, FEATURES.descendantSignals - 1);
    t.record('leaf', [WAIT], SUSPEND_IN_U);
    t.run({ kind: 'raise-version', version: FEATURES.descendantSignals });
    expect(t.receive()).toEqual([]);
    signal(t, '1', 'wake');
    expect(t.receive()).toEqual(['job']);
    t.record('job', [], SUSPEND);
    expect(t.receive()).toEqual(['other']);
  });
});

describeRules('a cycle of held keys', (start) => {
  it('ends the default hold if a job with holdWhileWaiting closes it', async () => {
    const t = await withLeasedJob(start)(HOLDING);
    t.update(LOCKING, 'u');
    t.publishTo('u', { text: 'rival', key: 'l' });
    t.receive(1, IN_U);
    t.record('job', [call('a', { key: 'l' })], SUSPEND);
    t.record('rival', [call('b', { key: 'k' }, 't')], SUSPEND_IN_U);
    expect([t.receive(), t.receive(1, IN_U)]).toEqual([['b'], []]);
  });

  it('ends a hold if a redriven child closes it', async () => {
    const t = await withLeasedJob(start)(HOLDING);
    t.record('job', [call('a', { key: 'l' }, 't'), call('slow')]);
    t.reject(t.receive()[0] ?? '');
    t.record('job', [], SUSPEND);
    t.publish({ text: 'rival', key: 'l' });
    t.receive();
    t.record('rival', [call('b', { key: 'k' }, 't')], SUSPEND);
    t.run({ kind: 'redrive', topic: 't', sequences: [2] });
    t.pass(DEADLOCK_DELAY_MS).advance();
    expect(t.receive()).toEqual(['b']);
  });
});
