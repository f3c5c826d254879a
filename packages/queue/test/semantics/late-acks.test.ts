import { expect, it } from '@jest/globals';
import { type Script, type Settings, type Start, describeRules } from '../support/script.ts';

const DONE = { ok: true, already: false };
const LOST = { ok: false, code: 'lease-lost' };

/** Starts a topic in which the lease of message `a` has expired. */
async function startExpired(
  start: Start,
  settings: Settings = { lateAcks: true },
): Promise<Script> {
  const t = await start(settings);
  t.publish({ text: 'a', key: 'k' }, { text: 'b', key: 'k' });
  t.receive(1, { leaseMs: 1000 });
  t.pass(1000).advance();
  return t;
}

const NEXT = { publish: [{ topic: 'u', message: { contentType: '', body: 'next' } }] };

describeRules('an ack after the lease has expired', (start) => {
  it.each(['before', 'after'])(
    'counts once, with its follow-ups, %s the leader has noticed',
    async (when) => {
      const t = await start();
      t.create('u');
      t.publish({ text: 'a', key: 'k' }, { text: 'b', key: 'k' });
      t.receive(1, { leaseMs: 1000 });
      t.pass(1000);
      if (when === 'after') t.advance();
      expect(t.ack('a', NEXT)).toEqual(DONE);
      expect(t.ack('a', NEXT)).toEqual({ ok: true, already: true });
      expect([t.states('u'), t.stats().acked, t.receive(2)]).toEqual([{ next: 'ready' }, 1, ['b']]);
    },
  );

  it.each<[string, (t: Script) => unknown]>([
    ['delivered again', (t) => t.receive()],
    ['delivered again and released', (t) => [t.receive(), t.release('a')]],
    [
      'changed',
      (t) =>
        t.run({ kind: 'change-message', topic: 't', topicNumber: 1, sequence: 1, priority: 9 }),
    ],
    [
      'canceled',
      (t) => t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all' }),
    ],
    ['dead', (t) => [t.receive(), t.reject('a')]],
  ])('publishes nothing once the job is %s', async (_, act) => {
    const t = await startExpired(start, {});
    t.create('u');
    const { token } = t.delivery('a');
    act(t);
    expect(t.settle({ action: 'ack', token, ...NEXT })).toEqual(LOST);
    expect([t.stats().acked, t.states('u')]).toEqual([0, {}]);
  });

  it('does not count after a nack or a release, and no other settlement counts', async () => {
    const t = await startExpired(start, {});
    expect([t.extend('a'), t.nack('a'), t.reject('a')]).toEqual([LOST, LOST, LOST]);
    for (const end of [() => t.release('a'), () => t.nack('a', { delayMs: 0 })]) {
      t.receive();
      end();
      expect(t.ack('a')).toEqual({ ok: false, code: 'settled-otherwise' });
    }
  });

  it('leaves the job ready, without another failure, if its follow-ups are refused', async () => {
    const t = await startExpired(start, {});
    expect(t.ack('a', NEXT)).toEqual({ ok: false, code: 'unknown-target' });
    t.pass(1000).advance();
    expect(t.message('a')).toMatchObject({ state: 'ready', failures: 1 });
    t.create('u');
    expect(t.ack('a', NEXT)).toEqual(DONE);
  });

  it('does not unblock a key while another of its jobs runs', async () => {
    const t = await start();
    t.publish(
      { text: 'early', key: 'k', delayMs: 500 },
      { text: 'a', key: 'k' },
      { text: 'b', key: 'k' },
    );
    t.receive(1, { leaseMs: 1000 });
    t.pass(1000).advance();
    expect(t.receive(3)).toEqual(['early']);
    expect([t.ack('a'), t.receive()]).toEqual([DONE, []]);
    expect([t.ack('early'), t.receive()]).toEqual([DONE, ['b']]);
  });

  it.each([
    ['counts for a whole batch of one key', false, [DONE, DONE], []],
    ['does not count for the jobs behind one that has run again', true, [LOST, LOST], ['b']],
  ])('%s', async (_, runsAgain, outcomes, next) => {
    const t = await start();
    t.publish(...['a', 'b', 'c'].map((text) => ({ text, key: 'k' })));
    t.receive(3, { leaseMs: 1000, sameKey: true });
    t.pass(1000).advance();
    if (runsAgain) t.receive();
    t.ack('a');
    expect([t.ack('c'), t.ack('b')]).toEqual(outcomes);
    expect(t.receive()).toEqual(next);
  });
});

describeRules('late acks with `lateAcks`', (start) => {
  it('complete a message once after its lease has expired', async () => {
    const t = await startExpired(start);
    expect(t.ack('a')).toEqual(DONE);
    expect(t.ack('a')).toEqual({ ok: true, already: true });
    expect(t.stats().acked).toBe(1);
    expect(t.receive()).toEqual(['b']);
  });

  it('complete a message that waits for a retry, and unblock its key', async () => {
    const t = await startExpired(start);
    t.receive();
    t.nack('a', { delayMs: 60_000 });
    expect(t.ack('a')).toEqual(DONE);
    expect(t.receive()).toEqual(['b']);
  });

  it('are rejected once the message has been delivered again', async () => {
    const t = await startExpired(start);
    const { token } = t.delivery('a');
    t.receive();
    expect(t.settle({ action: 'ack', token })).toEqual(LOST);
    t.release('a');
    expect(t.settle({ action: 'ack', token })).toEqual(LOST);
    expect(t.states()).toEqual({ a: 'ready', b: 'ready' });
  });

  it.each(['ready', 'leased again'])(
    'with `late`, complete a message that is %s in any topic',
    async (state) => {
      const t = await startExpired(start, {});
      const { token } = t.delivery('a');
      if (state !== 'ready') t.receive();
      const settle = [{ action: 'ack', token }] as const;
      expect(t.run({ kind: 'settle', topic: 't', settle, late: true })).toMatchObject({
        settled: [DONE],
      });
      expect(t.ack('a')).toEqual({ ok: true, already: true });
      expect([t.stats().acked, t.receive()]).toEqual([1, ['b']]);
    },
  );

  it('let an extension lease the message again and withdraw the failure', async () => {
    const t = await startExpired(start);
    expect(t.message('a').failures).toBe(1);
    expect(t.extend('a', { leaseMs: 5000 }).ok).toBe(true);
    expect(t.message('a')).toMatchObject({ state: 'leased', deliveries: 1, failures: 0 });
    expect(t.receive()).toEqual([]);
    expect(t.ack('a')).toEqual(DONE);
  });

  it.each<[string, Settings, string]>([
    ['its topic is at its concurrency limit', { concurrency: 1 }, 'l'],
    ['another message of its key is leased', {}, 'k'],
  ])('do not let an extension lease the message while %s', async (_, limits, key) => {
    const t = await start({ lateAcks: true });
    t.publish({ text: 'a', key: 'k' }, { text: 'b', key });
    t.receive(2, { leaseMs: 1000, sameKey: true });
    t.extend('b', { leaseMs: 5000 });
    t.update({ lateAcks: true, ...limits });
    t.pass(1000).advance();
    expect(t.extend('a')).toEqual(LOST);
    expect(t.states()).toEqual({ a: 'ready', b: 'leased' });
  });

  it('do not let an extension lease a message that waits for a retry', async () => {
    const t = await startExpired(start);
    t.receive();
    t.nack('a', { delayMs: 60_000 });
    expect(t.extend('a')).toEqual({ ok: false, code: 'settled-otherwise' });
    expect(t.states()).toEqual({ a: 'delayed', b: 'ready' });
  });

  it('accept the token of a receive whose leases expire at once', async () => {
    const t = await start({ lateAcks: true });
    t.publish('a');
    expect(t.receive(10, { leaseMs: 0 })).toEqual(['a']);
    expect(t.message('a')).toMatchObject({ state: 'ready', failures: 1 });
    expect(t.ack('a')).toEqual(DONE);
    expect(t.states()).toEqual({});
  });
});
