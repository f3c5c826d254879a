import { expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import type { StepUpdate } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  JOB,
  ORDERED,
  SUSPEND,
  call,
  failed,
  retried,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const TTL = { ttlMs: 1000 };

const leftMs = (t: Script, text: string): number =>
  (t.message(text).message.expiresAt ?? Infinity) - t.at;

describeRules("a topic's time to live", (start) => {
  it.each([
    [VERSION_MAX, { delayed: 4000, timed: 5000, plain: 3000, own: 3500 }],
    [24, { delayed: 1000, timed: 1000, plain: 1000, own: 3500 }],
  ])('starts when the job is due, in cluster version %d', async (version, expected) => {
    const t = await start({ ...TTL, delayMs: 2000 }, version);
    t.clocks({ aheadMs: 700 });
    t.publish({ text: 'delayed', delayMs: 3000 }, { text: 'timed', deliverAt: t.at - 700 + 4000 });
    t.publish('plain', { text: 'own', delayMs: 3000, ttlMs: 3500 });
    const left = Object.keys(expected).map((text) => [text, leftMs(t, text)]);
    expect(Object.fromEntries(left)).toEqual(expected);
  });

  it('starts after the delay of a replacement', async () => {
    const t = await start(TTL);
    const job = { dedupUntil: 'started', onDuplicate: 'replace' } as const;
    for (const text of ['old', 'new'])
      t.pass(500).publish({ text, dedupId: 'd', delayMs: 3000, job });
    expect(leftMs(t, 'new')).toBe(4000);
  });

  async function withFlow(): Promise<Script> {
    const t = await start(TTL);
    const [first, second] = [
      { contentType: '', body: 'first' },
      { contentType: '', body: 'second', delayMs: 300 },
    ];
    const steps = [
      { name: 'a', topic: 't', after: [], runAnyway: false, message: first },
      { name: 'b', topic: 't', after: [0], runAnyway: false, message: second },
    ];
    t.run({ kind: 'publish-flow', steps, retentionMs: 60_000 });
    t.receive();
    t.pass(5000).advance();
    return t;
  }

  it.each<[string, object | undefined, number]>([
    ['', undefined, 1300],
    [' after a change of its priority', { priority: 9 }, 1300],
    [' unless a change has removed it', { ttlMs: 0 }, Infinity],
  ])('starts when a step of a flow is due%s', async (_, change, expected) => {
    const t = await withFlow();
    if (change) t.run({ kind: 'change-message', ...JOB, sequence: 2, ...change });
    t.ack('first');
    expect(leftMs(t, 'second')).toBe(expected);
  });

  it('starts for a skipped step when its dependency has recovered', async () => {
    const t = await withFlow();
    t.reject('first');
    t.run({ kind: 'redrive', topic: 't', sequences: [1] });
    t.receive();
    t.ack('first');
    expect(leftMs(t, 'second')).toBe(1300);
  });
});

describeRules('the time to live of a durable job', (start) => {
  const leased = withLeasedJob(start);

  it.each<[string, StepUpdate, string]>([
    ['a completed step', step('a'), 'ready'],
    ['a child', call('a'), 'ready'],
    ['a sleep', { kind: 'sleep', name: 'a', durationMs: 9000 }, 'ready'],
    ['a signal wait', APPROVAL, 'ready'],
    ['a running step', { kind: 'run', name: 'a', started: true }, 'dead'],
    ['a failed try', retried('a', 9000), 'dead'],
    ['a caught failure', failed('run', 'a', true), 'dead'],
  ])('ends or continues with %s', async (_, update, state) => {
    const t = await leased(TTL);
    t.pass(2000).record('job', [update], ORDERED);
    t.release('job');
    expect(t.states()).toEqual({ job: state });
    expect(leftMs(t, 'job')).toBe(state === 'ready' ? Infinity : -1000);
  });

  it.each([ORDERED, {}])('continues with an early signal (%j)', async (options) => {
    const t = await leased(TTL);
    signal(t);
    t.record('job', [retried('a', 9000)], { ...SUSPEND, ...options });
    t.pass(1000).advance();
    expect(t.states()).toEqual({ job: 'dead' });
  });

  it('does not start again after a redrive', async () => {
    const t = await leased(TTL);
    t.record('job', [step('a')]);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1] });
    expect(leftMs(t, 'job')).toBe(Infinity);
  });

  it.each<[string, (t: Script) => unknown, (t: Script) => unknown, string]>([
    ['waiting', (t) => t.record('job', [APPROVAL], SUSPEND), (t) => t.advance(), 'waiting'],
    ['ready', (t) => t.release('job'), (t) => t.receive(), 'leased'],
    ['running', () => undefined, (t) => [t.nack('job'), t.advance()], 'delayed'],
  ])('spares a job that began in cluster version 24 and is %s', async (_, before, after, state) => {
    const t = await leased(TTL, 24);
    t.record('job', [step('a')]);
    before(t);
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    after(t.pass(1000));
    expect([t.states(), leftMs(t, 'job')]).toEqual([{ job: state }, Infinity]);
  });
});
