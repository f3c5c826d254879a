import { expect, it } from '@jest/globals';
import { type Script, type Settings, describeRules } from '../support/script.ts';
import { APPROVAL, JOB, SUSPEND, signal, step, withLeasedJob } from '../support/step-updates.ts';

const HOURLY = { limit: 1, periodMs: 3_600_000, burst: 1 };

describeRules('a suspended job', (start) => {
  async function suspended(settings?: Settings) {
    const t = await withLeasedJob(start)(settings);
    t.record('job', [APPROVAL], SUSPEND);
    const { token } = t.delivery('job');
    const resume = () => {
      const result = t.run({ kind: 'resume-job', topic: 't', token, leaseMs: 2000 });
      return 'lease' in result ? result.lease : result;
    };
    return { t, resume };
  }

  it.each<[string, (t: Script) => unknown]>([
    ['waiting', () => undefined],
    ['ready', signal],
  ])('that is %s gets a new lease, and the same one if the request is repeated', async (_, act) => {
    const { t, resume } = await suspended();
    act(t);
    const lease = resume();
    expect(lease).toMatchObject({ deliveries: 2, leaseExpiresAt: t.at + 2000 });
    t.pass(500);
    expect(resume()).toEqual(lease);
    expect(t.record('job', [step('a')])).toEqual({ ok: false, code: 'lease-lost' });
    const token = lease && 'token' in lease ? lease.token : Buffer.alloc(28);
    expect(t.settle({ action: 'ack', token }).ok).toBe(true);
    expect([t.states(), t.stats().delivered]).toEqual([{}, 2]);
  });

  it.each([
    [0, 'prefetched', { prefetch: true }, false],
    [1, 'prefetched and then extended', { prefetch: true }, true],
    [1, 'not prefetched', {}, false],
  ] as const)(
    'counts %d failures if an expired lease was %s',
    async (failures, _, terms, starts) => {
      const { t } = await suspended();
      const lease = { topic: 't', token: t.delivery('job').token, leaseMs: 2000 };
      const result = t.run({ kind: 'resume-job', ...lease, ...terms });
      const token = 'lease' in result ? result.lease?.token : undefined;
      if (starts && token) t.settle({ action: 'extend', token, leaseMs: 2000 });
      t.pass(600_000).advance();
      t.pass(600_000).advance();
      t.receive();
      expect(t.delivery('job')).toMatchObject({ deliveries: 3, failures });
    },
  );

  it.each<[string, (t: Script) => unknown, string | undefined]>([
    ['another worker holds it', (t) => [signal(t), t.receive()], 'leased'],
    ['another worker has released it', (t) => [signal(t), t.receive(), t.release('job')], 'ready'],
    [
      'another worker has suspended it',
      (t) => [signal(t), t.receive(), t.record('job', [{ ...APPROVAL, name: 'next' }], SUSPEND)],
      'waiting',
    ],
    [
      'it was cancelled',
      (t) => t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all' }),
      undefined,
    ],
    [
      'the secret was renewed',
      (t) => t.run({ kind: 'renew-secret', secret: Buffer.alloc(16) }),
      'waiting',
    ],
  ])('is left alone if %s', async (_, act, state) => {
    const { t, resume } = await suspended();
    act(t);
    expect([resume(), t.states()['job']]).toEqual([undefined, state]);
  });

  it.each<[string, Settings, (t: Script) => unknown]>([
    ['its key is taken', {}, (t) => [t.publish({ text: 'next', key: 'k' }), t.receive()]],
    ['its topic is busy', { concurrency: 1 }, (t) => [t.publish('next'), t.receive()]],
    ['its topic is at its rate limit', { rate: HOURLY }, () => undefined],
    [
      'its key is paused',
      {},
      (t) => t.run({ kind: 'pause-key', topic: 't', key: 'k', paused: true }),
    ],
    ['its topic is paused', {}, (t) => t.run({ kind: 'pause-topic', topic: 't', receiving: true })],
    [
      'its time to live has passed',
      {},
      (t) => [
        t.run({ kind: 'change-message', topic: 't', topicNumber: 1, sequence: 1, ttlMs: 1000 }),
        t.pass(1000),
      ],
    ],
  ])('only becomes ready if %s', async (_, settings, act) => {
    const { t, resume } = await suspended(settings);
    act(t);
    expect([resume(), t.states()['job']]).toEqual([undefined, 'ready']);
  });

  it('does not overtake an earlier message of its key', async () => {
    const t = await withLeasedJob(start)();
    t.record('job', [APPROVAL], SUSPEND);
    t.publish({ text: 'second', key: 'k' });
    t.receive();
    t.record('second', [APPROVAL], SUSPEND);
    signal(t);
    t.run({ kind: 'resume-job', topic: 't', token: t.delivery('second').token });
    expect(t.receive(2)).toEqual(['job']);
  });

  it('blocks its key and spends its rate limit once it is resumed', async () => {
    const { t, resume } = await suspended({ rate: { ...HOURLY, limit: 3, burst: 3 } });
    t.publish({ text: 'same key', key: 'k' }, 'a', 'b');
    resume();
    expect(t.receive(3)).toEqual(['a']);
  });
});
