// Logs for the rules of `sharedRates` that need exact amounts or a particular order of commands.
import type { Cost, TopicRate } from '@rrmq/queue/internal';
import { COST_MAX, RATE_PERIOD_MS_MAX } from '../../../src/limits.ts';
import type { Script, Settings, Text } from '../script.ts';
import { APPROVAL, SUSPEND, retried, signal } from '../step-updates.ts';
import { type Logs, forVariants, resume } from './variants.ts';

const PERIOD_MS = 128_000;
const CALLS: TopicRate = { limit: 2, periodMs: PERIOD_MS, burst: 2, unit: 'calls' };
const TOKENS: TopicRate = { ...CALLS, limit: 100, burst: 100, unit: 'tokens', defaultCost: 40 };
const STARTS: TopicRate = { limit: 30, periodMs: PERIOD_MS, burst: 3 };
const LEASE = { leaseMs: 3_600_000 };
const OWNER: Settings = { ...LEASE, rates: [TOKENS] };
const SHARER: Settings = { ...LEASE, rateFrom: 't' };
const BY_KEY = { byKey: { kind: 'next' } } as const;

const job = (text: string, cost: Cost, key?: string): Text => ({
  text,
  job: { cost },
  ...(key && { key }),
});

const repeat = (count: number, text: Text): Text[] => Array<Text>(count).fill(text);

const report = (t: Script, cost: Cost) =>
  t.settle({ action: 'cost', token: t.delivery('job').token, cost });

const pause = (t: Script, text: string, delayMs: number) =>
  t.settle({ action: 'release', token: t.delivery(text).token, delayMs, pausesTopic: true }, 'u');

function startJob(t: Script, tokens: number, settings = OWNER): void {
  t.update(settings);
  t.publish(job('job', { tokens }));
  t.receive();
}

/** Uses up the quota of `t` with jobs of one token. */
function useRest(t: Script): void {
  t.publish(...repeat(101, job('one', { tokens: 1 })));
  t.receive(101);
}

const CHANGES: Record<string, (t: Script) => unknown> = {
  'a lower limit': (t) => t.update({ ...LEASE, rates: [{ ...TOKENS, limit: 20, burst: 2 }] }),
  'a shorter period': (t) => t.update({ ...LEASE, rates: [{ ...TOKENS, periodMs: 5000 }] }),
  'a new unit': (t) => t.update({ ...LEASE, rates: [CALLS, TOKENS] }),
  'new rates': (t) => [t.update(LEASE), t.update(OWNER)],
  'a new owner': (t) => [t.create('u', OWNER), t.update({ ...LEASE, rateFrom: 'u' })],
  'one period': (t) => t.pass(PERIOD_MS),
};

export const RATE_LOGS: Logs = {
  ...forVariants(
    'a full window with',
    { 'the default burst': 10, 'a larger burst': 11 },
    (t, burst) => {
      t.update({ ...LEASE, rates: [{ ...TOKENS, burst }] });
      t.publish(job('large', { tokens: 100 }), ...repeat(30, job('one', { tokens: 1 })));
      for (const ms of [0, PERIOD_MS - 1, 1, PERIOD_MS / 100, PERIOD_MS / 2])
        t.pass(ms).receive(30);
    },
  ),
  'a job above the limit of its rate'(t) {
    t.update({ ...LEASE, rates: [CALLS, TOKENS] });
    t.publish(...[1, COST_MAX, 0, 1].map((tokens) => job('job', { tokens })));
    for (let round = 0; round < 4; round += 1) t.pass(PERIOD_MS).receive(9);
  },
  'the largest limit and period'(t) {
    t.update({ rates: [{ ...TOKENS, limit: COST_MAX, periodMs: RATE_PERIOD_MS_MAX, burst: 1 }] });
    t.publish(...repeat(2, job('job', { tokens: COST_MAX / 2 })));
    for (const ms of [0, RATE_PERIOD_MS_MAX / 2 - 1, 1]) t.pass(ms).pop();
  },
  'more slices than a window keeps'(t) {
    const rate = { limit: 1000, periodMs: 1280, burst: 1000 };
    t.update({ rates: [{ ...rate, unit: 'calls' }] });
    for (let count = 0; count < 135; count += 1) {
      if (count === 120) t.update({ rates: [{ ...rate, unit: 'calls', periodMs: 2560 }] });
      t.pass(count < 120 ? 10 : 20).publish('job');
      t.pop();
    }
  },
  ...forVariants(
    'batches under a rate of',
    {
      'calls and tokens': [
        { ...CALLS, limit: 6, burst: 1 },
        { ...TOKENS, burst: 5 },
      ],
      'starts and tokens': [STARTS, TOKENS],
    },
    (t, rates) => {
      t.update({ ...LEASE, rates });
      for (const key of ['k', 'l', undefined])
        t.publish(...[1, 3, 2, 9, 0].map((calls) => job('job', { calls, tokens: 10 }, key)));
      for (let round = 0; round < 6; round += 1) t.pass(PERIOD_MS / 2).receive(9, BY_KEY);
    },
  ),
  'a batch with a free job after its window has overflowed'(t) {
    t.update(OWNER);
    t.publish(...[150, 0, 1].map((tokens) => job('job', { tokens }, 'k')));
    t.receive(9, BY_KEY);
  },
  'messages of one key that exceed a rate together'(t) {
    t.update(OWNER);
    t.publish(...repeat(3, { text: 'job', key: 'k' }), job('small', { tokens: 1 }, 'l'));
    t.receive(9, { sameKey: true });
  },
  'reports that raise and lower a cost'(t) {
    startJob(t, 50, { ...LEASE, rates: [CALLS, TOKENS] });
    for (const tokens of [20, 20, 45, 70, 10, 0]) report(t.pass(700), { tokens, images: 1 });
    for (const cost of [{ calls: 0 }, { images: 1 }, { tokens: COST_MAX }]) report(t, cost);
    t.ack('job');
    report(t, { tokens: 0 });
    useRest(t.pass(PERIOD_MS));
  },
  ...forVariants('a refund after', CHANGES, (t, change) => {
    startJob(t, 50);
    change(t);
    t.publish(job('other', { tokens: 30 }));
    t.receive();
    report(t, { tokens: 0 });
    useRest(t);
  }),
  ...forVariants(
    'a resume under a rate after',
    { 'a wait': APPROVAL, 'a failed step': retried('a', 5000) },
    (t, wait) => {
      startJob(t, 100);
      t.record('job', [wait], SUSPEND);
      resume(t, 'job');
      report(t, { tokens: 0 });
      t.record('job', [], SUSPEND);
      signal(t);
      t.receive();
      t.pass(PERIOD_MS).advance();
      t.receive();
    },
  ),
  ...forVariants('a resumed job that is', { released: 0, snoozed: 1 }, (t, delayMs) => {
    startJob(t, 100);
    t.record('job', [APPROVAL], SUSPEND);
    resume(t, 'job');
    t.settle({ action: 'release', token: t.delivery('job').token, delayMs });
    t.pass(1).advance();
    t.receive();
    t.release('job');
    t.receive();
  }),
  'a release after a resume that has paid'(t) {
    startJob(t, 50);
    t.record('job', [retried('a', 5000)], SUSPEND);
    resume(t, 'job');
    t.release('job');
    t.receive();
  },
  'invalid owners of rates'(t) {
    t.update(OWNER);
    for (const topic of ['v', 'u']) t.create(topic, SHARER);
    t.create('plain');
    for (const rateFrom of ['missing', 'u', 'plain', 'new']) t.create('new', { rateFrom });
    t.update({ rateFrom: 'plain' }, 'plain');
    t.create('other', OWNER);
    t.update({ rateFrom: 'other' }, 'other');
    for (const settings of [{}, { rateFrom: 'other' }]) t.update(settings);
    t.update({ rateFrom: 'other' }, 'u');
    for (const topic of ['t', 'v', 't', 'other']) t.run({ kind: 'delete-topic', topic });
  },
  ...forVariants(
    'a pause of the topics that share',
    { 'several rates': OWNER, 'a single rate': { rate: STARTS } },
    (t, settings) => {
      t.update(settings);
      t.create('u', SHARER);
      t.publish(job('own', { tokens: 1 }));
      t.publishTo('u', ...['a', 'b'].map((text) => job(text, { tokens: 1 })));
      t.receive(2, { topic: 'u' });
      pause(t, 'a', 5000);
      pause(t, 'b', 1000);
      for (const ms of [4999, 1]) t.pass(ms).receive(1, { topic: 'u' });
      pause(t, 'a', 50_000);
      t.run({ kind: 'pause-topic', topic: 't', receiving: true });
      for (const topic of ['u', 't']) {
        t.receive(1, { topic: 'u' });
        t.run({ kind: 'pause-topic', topic, receiving: false });
        t.pass(10_000).pop();
      }
    },
  ),
  'the cost of a copy of a dead job'(t) {
    t.create('u', OWNER);
    t.update({ copyDeadTo: { topic: 'u' } });
    t.bury(job('job', { tokens: 77 }));
    t.publishTo('u', 'next');
    t.receive(9, { topic: 'u' });
  },
  'a single rate that two topics share'(t) {
    t.update({ ...LEASE, rate: STARTS });
    t.create('u', SHARER);
    for (const topic of ['t', 'u']) t.publishTo(topic, ...repeat(9, 'job'));
    for (const topic of ['u', 't', 't', 'u']) {
      t.pass(PERIOD_MS / 16).run({ kind: 'pop', topic });
      t.receive(9, { topic });
    }
  },
  'a free job while the window is above its limit'(t) {
    startJob(t, 150);
    t.publish(job('free', { tokens: 0 }));
    for (const ms of [PERIOD_MS - 1, 1]) t.pass(ms).receive();
  },
  'a resume during a pause of the topic'(t) {
    t.publish('job', 'limited');
    t.receive(2);
    t.record('job', [APPROVAL], SUSPEND);
    const { token } = t.delivery('limited');
    t.settle({ action: 'release', token, delayMs: 1000, pausesTopic: true });
    resume(t, 'job');
  },
  ...forVariants(
    'plain messages under rates in',
    { 'a receive': {}, 'a batch': BY_KEY },
    (t, terms) => {
      t.update(OWNER);
      t.publish(...repeat(20, 'job'));
      t.receive(20, terms);
    },
  ),
};
