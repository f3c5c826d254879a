import { expect, it } from '@jest/globals';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  SUSPEND,
  call,
  retried,
  settleChild,
  signal,
  withLeasedJob,
} from '../support/step-updates.ts';

const HOUR_MS = 3_600_000;
const rate = { limit: 1, periodMs: HOUR_MS, burst: 1 };
const PER_KEY = { keys: { ...defaultKeySettings, rate } };

const WAITS: [string, (t: Script) => unknown][] = [
  [
    'a child',
    (t) => [t.record('job', [call('child')], SUSPEND), settleChild(t, 'ack'), t.advance()],
  ],
  ['a signal', (t) => [t.record('job', [APPROVAL], SUSPEND), signal(t), t.advance()]],
  [
    'a sleep',
    (t) => [
      t.record('job', [{ kind: 'sleep', name: 's', durationMs: 10 }], SUSPEND),
      t.pass(10).advance(),
    ],
  ],
];

describeRules('the rate of a key', (start) => {
  const startJob = withLeasedJob(start);

  it.each(WAITS)('neither delays nor counts the resume after %s', async (_, wait) => {
    const t = await startJob(PER_KEY);
    const startedAt = t.at;
    t.publish({ text: 'next', key: 'k' });
    wait(t);
    expect(t.receive(9)).toEqual(['job']);
    t.ack('job');
    expect(t.receive()).toEqual([]);
    t.pass(startedAt + HOUR_MS - t.at).advance();
    expect(t.receive()).toEqual(['next']);
  });

  it.each([
    ['at once to continue', APPROVAL, { deliveries: 2 }],
    ['only with a token to retry a step', retried('a', 5000), undefined],
  ])('lets a worker take its suspended job back %s', async (_, wait, lease) => {
    const t = await startJob(PER_KEY);
    t.record('job', [wait], SUSPEND);
    const result = t.run({ kind: 'resume-job', topic: 't', token: t.delivery('job').token });
    expect(result).toMatchObject({ lease });
  });

  it.each<[string, (t: Script) => unknown]>([
    ['the retry of a step', (t) => t.record('job', [retried('a', 10)], SUSPEND)],
    [
      'the retry of a resumed job',
      (t) => [WAITS[0]?.[1](t), t.receive(), t.nack('job', { delayMs: 10 })],
    ],
    [
      'a redriven parent',
      (t) => [
        t.record('job', [call('child')]),
        settleChild(t, 'reject'),
        t.reject('job'),
        t.run({ kind: 'redrive', topic: 't', sequences: [1] }),
        t.advance(),
        settleChild(t, 'ack'),
      ],
    ],
  ])('counts %s', async (_, fail) => {
    const t = await startJob(PER_KEY);
    fail(t);
    t.pass(10).advance();
    expect([t.states(), t.receive()]).toEqual([{ job: 'ready' }, []]);
    t.pass(HOUR_MS).advance();
    expect(t.receive()).toEqual(['job']);
  });

  it.each([
    ['the rate of the topic', { rate }, undefined],
    ['version 25', PER_KEY, 25],
  ])('differs from %s, which counts every resume', async (_, settings, version) => {
    const t = await startJob(settings, version);
    WAITS[0]?.[1](t);
    expect([t.states(), t.receive()]).toEqual([{ job: 'ready' }, []]);
  });
});
