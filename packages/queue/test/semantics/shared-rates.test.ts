import assert from 'node:assert/strict';
import { expect, it } from '@jest/globals';
import type { Cost, TopicRate } from '@rrmq/queue/internal';
import { COST_MAX, RATE_PERIOD_MS_MAX } from '../../src/limits.ts';
import { type Script, type Settings, type Text, describeRules } from '../support/script.ts';
import { APPROVAL, SUSPEND, call, retried, signal } from '../support/step-updates.ts';

const PERIOD_MS = 128_000;
const CALLS: TopicRate = { limit: 2, periodMs: PERIOD_MS, burst: 2, unit: 'calls' };
const TOKENS: TopicRate = {
  limit: 100,
  periodMs: PERIOD_MS,
  burst: 100,
  unit: 'tokens',
  defaultCost: 40,
};
const OWNER: Settings = { rates: [TOKENS], leaseMs: 3_600_000 };
const SHARER: Settings = { rateFrom: 't', leaseMs: 3_600_000 };
const SINGLE = { limit: 1, periodMs: PERIOD_MS, burst: 1 };
const BY_KEY = { byKey: { kind: 'next' } } as const;

const job = (text: string, tokens: number, key?: string): Text => ({
  text,
  job: { cost: { tokens } },
  ...(key && { key }),
});

const report = (t: Script, text: string, cost: Cost) =>
  t.settle({ action: 'cost', token: t.delivery(text).token, cost });

const snooze = (t: Script, text: string, delayMs: number, topic = 't') =>
  t.settle({ action: 'release', token: t.delivery(text).token, delayMs, pausesTopic: true }, topic);

/** Uses up the quota of `t` with jobs of one token, and returns how many started. */
function countLeft(t: Script): number {
  t.create('rest', SHARER);
  t.publishTo('rest', ...Array<Text>(101).fill(job('one', 1)));
  return t.receive(101, { topic: 'rest' }).length;
}

describeRules('the rates of a topic', (start) => {
  it('start a job when its cost fits the last period of every rate', async () => {
    const t = await start({ ...OWNER, rates: [CALLS, TOKENS] });
    t.publish(job('a', 70), job('b', 31), job('c', 1), job('d', 1));
    expect([t.receive(9), t.available(), t.pop()]).toEqual([['a'], 0, 'no-message']);
    expect(t.pass(PERIOD_MS - 1).receive(9)).toEqual([]);
    expect(t.pass(1).receive(9)).toEqual(['b', 'c']);
  });

  it('charge the default for a missing unit, and ignore the units without a rate', async () => {
    const t = await start(OWNER);
    t.publish({ text: 'a', job: { cost: { images: 999 } } }, 'b', 'c');
    expect([t.receive(9), t.message('a').message.job]).toEqual([
      ['a', 'b'],
      { cost: { images: 999 } },
    ]);
  });

  it('find no amount for a unit that is named like a property of objects', async () => {
    const t = await start({ rates: [{ ...TOKENS, unit: 'constructor' }] });
    t.publish(job('a', 1), job('b', 1), job('c', 1));
    expect(t.receive(9)).toEqual(['a', 'b']);
  });

  it('let a large job overdraw the bucket, which then paces the next one', async () => {
    const t = await start({ rates: [{ ...TOKENS, burst: 10 }] });
    t.publish(job('a', 59), job('b', 1));
    expect(t.receive(9)).toEqual(['a']);
    expect(t.pass(PERIOD_MS / 2 - 1).receive()).toEqual([]);
    expect(t.pass(1).receive()).toEqual(['b']);
  });

  it.each([
    ['pace the jobs after a full window', 10, 1],
    ['repeat a burst above the default after a full window', 11, 11],
  ])('%s', async (_, burst, together) => {
    const t = await start({ ...OWNER, rates: [{ ...TOKENS, burst }] });
    t.publish(job('a', 100), ...Array<Text>(30).fill(job('one', 1)));
    expect(t.receive(30)).toEqual(['a']);
    expect(t.pass(PERIOD_MS).receive(30)).toHaveLength(together);
    expect(t.pass(PERIOD_MS / 100).receive(30)).toHaveLength(1);
    expect(t.pass(PERIOD_MS / 2).receive(30)).toHaveLength(burst);
  });

  it('start a job above the limit when the window is empty', async () => {
    const t = await start(OWNER);
    t.publish(job('a', 1), job('huge', COST_MAX), job('b', 1));
    expect([t.receive(9), t.pass(PERIOD_MS).receive(9)]).toEqual([['a'], ['huge']]);
    expect(t.pass(PERIOD_MS).receive(9)).toEqual(['b']);
  });

  it('stay exact at the largest limit and period', async () => {
    const rate = { ...TOKENS, limit: COST_MAX, periodMs: RATE_PERIOD_MS_MAX, burst: 1 };
    const t = await start({ rates: [rate] });
    t.publish(job('a', COST_MAX / 2), job('b', COST_MAX / 2));
    t.pop();
    expect(t.pass(RATE_PERIOD_MS_MAX / 2 - 1).pop()).toBe('no-message');
    expect(t.pass(1).pop()).toBe('b');
  });

  it.each<[string, (t: Script) => unknown]>([
    ['a nack', (t) => t.nack('a', { delayMs: 0 })],
    ['a release', (t) => t.release('a')],
    ['a crash', (t) => t.pass(1000).advance()],
  ])('refund nothing after %s, and charge the next attempt', async (_, end) => {
    const t = await start({ ...OWNER, leaseMs: 1000 });
    t.publish(job('a', 30));
    t.receive();
    end(t);
    expect([t.receive(), countLeft(t)]).toEqual([['a'], 40]);
  });

  it.each([
    ['a lower limit', { ...TOKENS, limit: 70 }, 10],
    ['another period', { ...TOKENS, periodMs: 5000 }, 40],
  ])('keep their usage after %s', async (_, rate, left) => {
    const t = await start(OWNER);
    t.publish(job('a', 60));
    t.receive();
    t.update({ ...OWNER, rates: [rate] });
    expect(countLeft(t)).toBe(left);
  });

  it('need cluster version 28', async () => {
    const t = await start({}, 27);
    const results = [t.update(OWNER), t.create('u', SHARER), t.publish(job('a', 1))];
    for (const result of results) expect(result).toEqual({ ok: false, code: 'malformed-command' });
  });
});

describeRules('a batch by key under rates', (start) => {
  it('costs one call and the sum of its tokens, however small the burst is', async () => {
    const tokens = { ...TOKENS, limit: 250, burst: 250 };
    const t = await start({ ...OWNER, rates: [{ ...CALLS, burst: 1 }, tokens] });
    t.publish(...Array<Text>(100).fill(job('a', 2, 'k')));
    t.publish(...Array<Text>(100).fill(job('b', 2, 'l')), job('c', 0, 'm'));
    expect([t.receive(100, BY_KEY).length, t.receive(100, BY_KEY).length]).toEqual([100, 0]);
    expect(t.pass(PERIOD_MS / 2).receive(100, BY_KEY)).toHaveLength(25);
    expect(t.pass(PERIOD_MS / 2 - 1).receive(100, BY_KEY)).toEqual([]);
  });

  it('pays the calls of its most expensive job', async () => {
    const t = await start({ ...OWNER, rates: [{ ...CALLS, limit: 100, burst: 100 }] });
    t.publish(...[1, 3, 2].map((calls) => ({ text: 'a', key: 'k', job: { cost: { calls } } })));
    expect([t.receive(9, BY_KEY).length, countLeft(t)]).toEqual([3, 97]);
  });
});

describeRules('a report of a cost', (start) => {
  const startJob = async (): Promise<Script> => {
    const t = await start(OWNER);
    t.publish(job('a', 50));
    t.receive();
    return t;
  };

  it.each([
    ['refunds an estimate that was too high', [20], 80],
    ['charges an excess', [70], 30],
    ['is harmless to repeat', [20, 20, 20], 80],
    ['states the total', [60, 70, 70], 30],
    ['can rise again after a refund', [20, 45], 55],
    ['never refunds an excess', [70, 10], 70],
  ])('%s', async (_, totals, left) => {
    const t = await startJob();
    for (const tokens of totals)
      expect(report(t, 'a', { tokens, images: 1 })).toEqual({ ok: true, already: false });
    expect([t.states(), countLeft(t)]).toEqual([{ a: 'leased' }, left]);
  });

  it('counts an excess for one period from the report', async () => {
    const t = await startJob();
    report(t.pass(PERIOD_MS - 1), 'a', { tokens: 80 });
    expect(countLeft(t.pass(PERIOD_MS - 1))).toBe(70);
  });

  it('refunds nothing once the start has left the window', async () => {
    const t = await startJob();
    t.publish(job('b', 90));
    t.pass(PERIOD_MS).receive();
    report(t, 'a', { tokens: 0 });
    expect(countLeft(t)).toBe(10);
  });

  it('refunds nothing to rates that the start did not pay', async () => {
    const t = await startJob();
    t.update({});
    t.update(OWNER);
    t.publish(job('b', 90));
    t.receive();
    report(t, 'a', { tokens: 0 });
    expect(countLeft(t)).toBe(10);
  });

  it('holds jobs without a cost for at most one period', async () => {
    const t = await start({ ...OWNER, rates: [{ ...TOKENS, defaultCost: 0 }] });
    t.publish('a', 'b');
    t.receive();
    report(t, 'a', { tokens: COST_MAX });
    expect([t.pass(PERIOD_MS - 1).receive(), t.pass(1).receive()]).toEqual([[], ['b']]);
  });

  it('needs the lease', async () => {
    const t = await startJob();
    t.ack('a');
    expect(report(t, 'a', { tokens: 0 })).toEqual({ ok: false, code: 'settled-otherwise' });
    expect(countLeft(t)).toBe(50);
  });
});

describeRules('a durable job under rates', (start) => {
  const startJob = async (): Promise<Script> => {
    const t = await start(OWNER);
    t.publish(job('job', 100));
    t.receive();
    return t;
  };
  const resume = (t: Script) =>
    t.run({ kind: 'resume-job', topic: 't', token: t.delivery('job').token });

  it('resumes for free, and gets no refund for that resume', async () => {
    const t = await startJob();
    t.record('job', [APPROVAL], SUSPEND);
    signal(t);
    expect(t.receive()).toEqual(['job']);
    report(t, 'job', { tokens: 0 });
    expect(countLeft(t)).toBe(0);
  });

  it.each([
    ['at once to continue', APPROVAL, { deliveries: 2 }],
    ['only within the limit to retry a step', retried('a', 5000), undefined],
  ])('returns to its worker %s', async (_, wait, lease) => {
    const t = await startJob();
    t.record('job', [wait], SUSPEND);
    expect(resume(t)).toMatchObject({ lease });
  });

  it.each([
    ['is free once after its stopping worker has woken it', 0, ['job']],
    ['pays again after its worker has taken it back and snoozed it', 1, []],
  ])('%s', async (_, delayMs, delivered) => {
    const t = await startJob();
    t.record('job', [APPROVAL], SUSPEND);
    const result = resume(t);
    const token = 'lease' in result ? result.lease?.token : undefined;
    assert(token !== undefined);
    t.settle({ action: 'release', token, delayMs });
    t.pass(1).advance();
    expect(t.receive()).toEqual(delivered);
    t.settle({ action: 'release', token: t.delivery('job').token });
    expect(t.receive()).toEqual([]);
  });

  it('does not return to its worker during a pause', async () => {
    const t = await startJob();
    t.publish(job('free', 0));
    t.pass(10_000).receive();
    snooze(t, 'free', 1000);
    t.record('job', [APPROVAL], SUSPEND);
    expect(resume(t)).toMatchObject({ lease: undefined });
  });
});

describeRules('a shared rate', (start) => {
  it.each([
    ['with units', OWNER],
    ['without a unit', { rate: SINGLE }],
  ])('%s counts the jobs of all its topics', async (_, settings) => {
    const t = await start(settings);
    t.create('u', SHARER);
    t.publish(job('a', 60));
    t.publishTo('u', job('b', 60));
    expect([t.receive(9, { topic: 'u' }), t.receive(9)]).toEqual([['b'], []]);
    expect(t.pass(PERIOD_MS).receive(9)).toEqual(['a']);
  });

  it('leaves each topic its own concurrency and its own pause by an operator', async () => {
    const t = await start(OWNER);
    t.create('u', { ...SHARER, concurrency: 1 });
    t.run({ kind: 'pause-topic', topic: 't', receiving: true });
    t.publishTo('u', job('a', 1), job('b', 1));
    expect(t.receive(9, { topic: 'u' })).toEqual(['a']);
  });

  it.each<[string, string, string, (t: Script) => unknown]>([
    ['a missing owner', 'unknown-target', 'x', (t) => t.create('v', { rateFrom: 'x' })],
    ['a chain', 'invalid-rate-owner', 'u', (t) => t.create('v', { rateFrom: 'u' })],
    ['an owner without a rate', 'invalid-rate-owner', 'p', (t) => t.update({ rateFrom: 'p' }, 'u')],
    [
      'a topic as its own owner',
      'invalid-rate-owner',
      'p',
      (t) => t.update({ rateFrom: 'p' }, 'p'),
    ],
    ['the removal of a used rate', 'rate-in-use', 'u', (t) => t.update({})],
    ['an owner for a used owner', 'rate-in-use', 'u', (t) => t.update({ rateFrom: 'p' })],
    [
      'the deletion of a used owner',
      'rate-in-use',
      'u',
      (t) => t.run({ kind: 'delete-topic', topic: 't' }),
    ],
  ])('refuses %s', async (_, code, topic, act) => {
    const t = await start(OWNER);
    t.create('u', SHARER);
    t.create('p');
    expect(act(t)).toEqual({ ok: false, code, topic });
  });

  it('can be deleted once no topic uses it', async () => {
    const t = await start(OWNER);
    t.create('u', SHARER);
    t.create('v', SHARER);
    t.update({}, 'u');
    t.run({ kind: 'delete-topic', topic: 'v' });
    expect(t.run({ kind: 'delete-topic', topic: 't' }).ok).toBe(true);
  });
});

describeRules('a release that pauses the topic', (start) => {
  const startPause = async (settings: Settings): Promise<Script> => {
    const t = await start(settings);
    t.create('u', SHARER);
    t.publish(job('own', 1));
    t.publishTo('u', job('a', 1), job('b', 1));
    t.receive(2, { topic: 'u' });
    snooze(t, 'a', 5000, 'u');
    snooze(t, 'b', 1000, 'u');
    return t;
  };

  it.each([
    ['with units', OWNER],
    ['without a unit', { rate: { limit: 9, periodMs: 1000, burst: 9 } }],
  ])('stops all topics of a rate %s, and is never shortened', async (_, settings) => {
    const t = await startPause(settings);
    expect(t.nextDue()).toBe(t.at + 5000);
    expect([t.pass(4999).receive(), t.pop(), t.receive(9, { topic: 'u' })]).toEqual([
      [],
      'no-message',
      [],
    ]);
    expect([t.pass(1).receive(), t.receive(9, { topic: 'u' })]).toEqual([['own'], ['a', 'b']]);
    expect(t.delivery('a').failures).toBe(0);
  });

  it.each([
    ['ends when the owner is resumed', 't', ['a']],
    ['outlasts the resume of another topic', 'u', []],
  ])('%s', async (_, topic, received) => {
    const t = await startPause(OWNER);
    t.run({ kind: 'pause-topic', topic, receiving: false });
    expect(t.receive(1, { topic: 'u' })).toEqual(received);
  });

  it('works in a topic without a rate', async () => {
    const t = await start();
    t.publish('a', 'b');
    t.receive();
    snooze(t, 'a', 5000);
    expect([t.receive(9), t.pass(5000).receive(9)]).toEqual([[], ['a', 'b']]);
  });
});

const COST = { tokens: 77 };
const MESSAGE = { contentType: '', body: 'new', job: { cost: COST } };
const DATED = { topic: 't', topicNumber: 1 };

/** Each row puts a job with `COST` into topic `u`, starting from an empty topic `t` that retains its jobs. */
const PATHS: [string, (t: Script) => unknown][] = [
  [
    'a follow-up',
    (t) => [
      t.publish('a'),
      t.receive(),
      t.ack('a', { publish: [{ topic: 'u', message: MESSAGE }] }),
    ],
  ],
  ['a child', (t) => [t.publish('a'), t.receive(), t.record('a', [call('c', MESSAGE)])]],
  [
    'a subscription',
    (t) => [
      t.run({ kind: 'subscribe', source: 't', topic: 'u', filter: [], whenFull: 'refuse' }),
      t.publish(job('a', 77)),
    ],
  ],
  ['a redrive', (t) => [t.bury(job('a', 77)), t.run({ kind: 'redrive', topic: 't', to: 'u' })]],
  [
    'a move',
    (t) => [
      t.publish(job('a', 77)),
      t.run({ kind: 'start-move', topic: 't', to: 'u' }),
      t.advance(),
    ],
  ],
  [
    'a dead-letter topic',
    (t) => [t.update({ deadLetterTo: { topic: 'u', restartTtl: false } }), t.bury(job('a', 77))],
  ],
  ['a copy of a dead job', (t) => [t.update({ copyDeadTo: { topic: 'u' } }), t.bury(job('a', 77))]],
  [
    'a replay',
    (t) => [
      t.publish(job('a', 77)),
      t.receive(),
      t.ack('a'),
      t.run({ kind: 'replay', ...DATED, sequences: [1], to: 'u' }),
    ],
  ],
  [
    'a replacement',
    (t) =>
      [1, 77].map((tokens) =>
        t.publishTo('u', {
          text: 'a',
          dedupId: 'd',
          job: { cost: { tokens }, dedupUntil: 'started', onDuplicate: 'replace' },
        }),
      ),
  ],
  [
    'a fan-out',
    (t) => {
      t.publish('a');
      t.receive();
      const children = { topic: 'u', total: 1, settle: false, largestBytes: 0 };
      t.record('a', [{ kind: 'calls', name: 'all', children }]);
      const { token } = t.delivery('a');
      t.run({
        kind: 'add-children',
        topic: 't',
        token,
        step: 'all',
        to: 'u',
        from: 0,
        messages: [MESSAGE],
      });
    },
  ],
  [
    'a flow',
    (t) =>
      t.run({
        kind: 'publish-flow',
        retentionMs: 60_000,
        steps: [{ name: 's', topic: 'u', message: MESSAGE, after: [], runAnyway: false }],
      }),
  ],
  [
    'a schedule',
    (t) => {
      const timing = { kind: 'every', everyMs: 1000 } as const;
      const due = { name: 's', version: 1, dueAt: t.at, isMissed: false, nextAt: t.at + 1000 };
      t.run({
        kind: 'put-schedule',
        name: 's',
        topic: 'u',
        timing,
        catchUp: false,
        message: MESSAGE,
        nextAt: t.at,
      });
      t.run({ kind: 'advance-schedules', due: [due] });
    },
  ],
];

describeRules('the cost of a job', (start) => {
  it.each(PATHS)('is stored and charged after %s, even above the limit', async (_, send) => {
    const t = await start({ retention: { maxMessages: 9 } });
    t.create('u', { rates: [{ ...TOKENS, limit: 50, defaultCost: 0 }] });
    send(t);
    expect(t.messages('u').map(({ message }) => message.job?.cost)).toEqual([COST]);
    t.publishTo('u', 'next');
    expect(t.receive(9, { topic: 'u' })).toHaveLength(1);
  });
});
