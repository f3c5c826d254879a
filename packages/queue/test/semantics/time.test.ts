import { expect, it } from '@jest/globals';
import { type Text, describeRules } from '../support/script.ts';

const numbered = (count: number, more: object = {}): Text[] =>
  Array.from({ length: count }, (_, i) => ({ text: `m${i}`, ...more }));

describeRules('an advance', (start) => {
  it('has nothing to do in a queue where nothing is due', async () => {
    const t = await start();
    t.publish('a', { text: 'b', delayMs: 1000 });
    expect(t.nextDue()).toBe(t.at + 1000);
    expect(t.pass(999).advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(1);
    expect(t.nextDue()).toBeUndefined();
  });

  it('takes at most 1,000 steps, and the next advance continues', async () => {
    const t = await start();
    t.publish(...numbered(1000, { delayMs: 1 }));
    t.publish({ text: 'last', delayMs: 1 });
    const due = t.at + 1;
    expect(t.pass(10).advance()).toBe(1000);
    expect(t.states()).toMatchObject({ m999: 'ready', last: 'delayed' });
    expect(t.nextDue()).toBe(due);
    expect(t.advance()).toBe(1);
  });

  it('expires leases before other due work, by deadline and sequence', async () => {
    const t = await start({ maxFailures: 1 });
    t.publish('a', 'b', { text: 'late', delayMs: 500 });
    t.receive(1, { leaseMs: 2000 });
    t.receive(1, { leaseMs: 1000 });
    t.publish(...numbered(998, { delayMs: 1 }));
    t.pass(2000);
    expect(t.advance()).toBe(1000);
    expect(t.states()).toMatchObject({ a: 'dead', b: 'dead', m997: 'ready', late: 'delayed' });
  });

  it('expires leases by deadline, then by topic, then by sequence', async () => {
    const t = await start();
    t.create('u');
    t.publishTo('u', 'first', 'low', { text: 'high', priority: 9 });
    expect(t.receive(2, { topic: 'u', leaseMs: 2000 })).toEqual(['high', 'first']);
    expect(t.receive(1, { topic: 'u', leaseMs: 1000 })).toEqual(['low']);
    t.publish(...numbered(998));
    t.receive(998, { leaseMs: 2000 });
    expect(t.pass(2000).advance()).toBe(1000);
    expect(t.stats()).toMatchObject({ ready: 998, leased: 0 });
    expect(t.states('u')).toEqual({ first: 'ready', low: 'ready', high: 'leased' });
  });

  it('ends a delay before a time to live that ends at the same time', async () => {
    const t = await start();
    t.publish({ text: 'a', delayMs: 1000, ttlMs: 1000 });
    expect(t.pass(1000).advance()).toBe(2);
    expect(t.message('a')).toMatchObject({ state: 'dead', death: { reason: 'expired' } });
  });

  it('assigns turns in due order', async () => {
    const t = await start();
    t.publish(
      { text: 'k', key: 'k', delayMs: 3 },
      { text: 'l', key: 'l', delayMs: 2 },
      { text: 'm', key: 'm', delayMs: 2 },
      { text: 'n', key: 'n', delayMs: 1 },
    );
    t.pass(9).advance();
    expect(t.receive(9)).toEqual(['n', 'l', 'm', 'k']);
  });

  it('is reported as due for every kind of pending work', async () => {
    const t = await start({ dedupMs: 40_000 });
    expect(t.nextDue()).toBeUndefined();
    const { at } = t;
    t.publish({ text: 'a', dedupId: 'd' });
    expect(t.nextDue()).toBe(at + 40_000);
    t.receive(1);
    expect(t.nextDue()).toBe(at + 30_000);
    t.publish({ text: 'b', ttlMs: 20_000 });
    expect(t.nextDue()).toBe(at + 20_000);
    t.publish({ text: 'c', delayMs: 10_000 });
    expect(t.nextDue()).toBe(at + 10_000);
  });
});

describeRules('a time to live', (start) => {
  it.each([
    ['dead-letter', { a: 'dead' }, { deadLettered: 1, discarded: { expired: 0 } }],
    ['discard', {}, { deadLettered: 0, discarded: { expired: 1 } }],
  ] as const)('ends with a %s', async (onExpiry, states, stats) => {
    const t = await start({ onExpiry });
    t.publish({ text: 'a', ttlMs: 1000 });
    expect(t.pass(999).advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(1);
    expect(t.states()).toEqual(states);
    expect(t.stats()).toMatchObject(stats);
  });

  it('is exact: an expired message is never delivered, even before an advance', async () => {
    const t = await start();
    t.publish({ text: 'a', ttlMs: 1000 }, { text: 'b', ttlMs: 1000 }, 'c', 'd');
    t.pass(1000);
    expect(t.states()).toEqual({ a: 'ready', b: 'ready', c: 'ready', d: 'ready' });
    expect(t.receive(1)).toEqual(['c']);
    expect(t.states()).toEqual({ a: 'dead', b: 'dead', c: 'leased', d: 'ready' });
    expect(t.message('a').death).toEqual({ at: t.at, reason: 'expired' });
  });

  it('is exact for a pop, which may find nothing else', async () => {
    const t = await start();
    t.publish({ text: 'a', ttlMs: 1000 });
    t.pass(1000);
    expect(t.pop()).toBe('no-message');
    expect(t.states()).toEqual({ a: 'dead' });
  });

  it('does not end a lease, and takes effect when the message is requeued', async () => {
    const t = await start();
    t.publish({ text: 'a', ttlMs: 1000 }, { text: 'b', ttlMs: 1000 });
    t.publish({ text: 'c', ttlMs: 1000 }, { text: 'd', ttlMs: 1000 });
    t.receive(4);
    expect(t.pass(1000).advance()).toBe(0);
    t.ack('a');
    t.release('b');
    t.nack('c');
    const expired = { state: 'dead', death: { at: t.at, reason: 'expired' } };
    expect(t.message('b')).toMatchObject({ ...expired, failures: 0 });
    expect(t.message('c')).toMatchObject({ ...expired, failures: 1 });
    t.pass(29_000).advance();
    expect(t.message('d')).toMatchObject({ ...expired, failures: 1, death: { at: t.at } });
  });

  it('keeps running for a message that is requeued in time', async () => {
    const t = await start();
    t.publish({ text: 'a', ttlMs: 1000 });
    t.receive(1);
    t.nack('a', { delayMs: 5000 });
    expect(t.nextDue()).toBe(t.at + 1000);
    t.pass(1000).advance();
    expect(t.message('a')).toMatchObject({ state: 'dead', death: { reason: 'expired' } });
  });

  it('unblocks the key of a message that was delayed by a nack', async () => {
    const t = await start();
    t.publish({ text: 'k1', key: 'k', ttlMs: 1000 }, { text: 'k2', key: 'k' });
    t.receive(1);
    t.nack('k1', { delayMs: 5000 });
    expect(t.available()).toBe(0);
    t.pass(1000).advance();
    expect(t.receive(9)).toEqual(['k2']);
  });
});

describeRules('a lease', (start) => {
  it('Q11 is expired by the first advance after its deadline', async () => {
    const t = await start();
    t.publish('a');
    t.receive(1);
    expect(t.pass(29_999).advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(1);
    expect(t.receive(1)).toEqual(['a']);
    expect(t.delivery('a')).toMatchObject({ deliveries: 2, failures: 1 });
  });

  it('Q04 is extended by the time without a leader', async () => {
    const t = await start();
    t.publish('a');
    t.receive(1);
    const { leaseExpiresAt } = t.delivery('a');
    t.pass(10_000).gap(5000);
    expect(t.message('a').until).toBe(leaseExpiresAt + 5000);
    expect(t.nextDue()).toBe(leaseExpiresAt);
    t.pass(15_000);
    expect(t.advance()).toBe(1);
    expect(t.nextDue()).toBe(leaseExpiresAt + 5000);
    expect(t.advance()).toBe(0);
    t.pass(4999);
    expect(t.message('a').state).toBe('leased');
    t.pass(1);
    expect(t.extend('a')).toEqual({ ok: false, code: 'lease-lost' });
    expect(t.advance()).toBe(1);
    expect(t.states()).toEqual({ a: 'ready' });
  });

  it('Q04 can still be settled during that extension', async () => {
    const t = await start();
    t.publish('a');
    t.receive(1);
    t.pass(29_000).gap(10_000);
    expect(t.ack('a')).toEqual({ ok: true, already: false });
  });

  it.each([
    ['by one long gap', [100_000]],
    ['by many gaps', [20_000, 20_000, 20_000]],
  ])('Q04 is extended by at most its own duration: %s', async (_, gaps) => {
    const t = await start();
    t.publish('a');
    t.receive(1, { leaseMs: 40_000 });
    const { leaseExpiresAt } = t.delivery('a');
    for (const gapMs of gaps) t.gap(gapMs);
    expect(t.message('a').until).toBe(leaseExpiresAt + 40_000);
  });

  it('Q04 restarts its allowance for leaderless time when the consumer extends it', async () => {
    const t = await start();
    t.publish('a');
    t.receive(1);
    t.gap(20_000);
    t.extend('a', { leaseMs: 10_000 });
    expect(t.message('a').until).toBe(t.at + 10_000);
    t.gap(6000);
    expect(t.message('a').until).toBe(t.at + 10_000);
    expect(t.nextDue()).toBe(t.at + 4000);
  });

  it('Q04 is not extended by leaderless time before it started', async () => {
    const t = await start();
    t.publish('a');
    t.gap(20_000);
    t.receive(1);
    expect(t.message('a').until).toBe(t.at + 30_000);
  });

  it('Q13 is extended by leaderless time, but delays and times to live are not', async () => {
    const t = await start();
    t.publish('a', { text: 'b', delayMs: 1000 }, { text: 'c', ttlMs: 2000 });
    t.receive(1, { leaseMs: 5000 });
    t.gap(6000);
    t.advance();
    expect(t.states()).toEqual({ a: 'leased', b: 'ready', c: 'dead' });
  });

  it('Q17 expires after hours without a leader, as do delays and times to live', async () => {
    const hourMs = 3_600_000;
    const t = await start();
    t.publish('a', { text: 'b', delayMs: hourMs }, { text: 'c', ttlMs: hourMs });
    t.receive(1);
    t.gap(7 * hourMs);
    expect(t.extend('a')).toEqual({ ok: false, code: 'lease-lost' });
    t.advance();
    expect(t.states()).toEqual({ a: 'ready', b: 'ready', c: 'dead' });
  });

  it('takes one step for a leaderless extension, and another if it has then expired', async () => {
    const t = await start();
    t.publish('a');
    t.receive(1);
    t.gap(10_000);
    t.pass(50_000);
    expect(t.advance()).toBe(2);
    expect(t.states()).toEqual({ a: 'ready' });
  });
});

const HOUR_MS = 3_600_000;

describeRules('a jump in log time', (start) => {
  it('expires no lease, however large it is, and preserves each remaining duration', async () => {
    const t = await start();
    t.publish('a', 'b', 'c');
    t.receive(3, { leaseMs: 10_000 });
    t.pass(4000).clocks({ steppedMs: 8 * HOUR_MS });
    expect(t.message('a')).toMatchObject({ until: t.at + 6000 });
    expect(t.nextDue()).toBe(t.at + 6000);
    expect(t.advance()).toBe(0);
    expect(t.ack('a')).toEqual({ ok: true, already: false });
    expect(t.extend('b', { leaseMs: 20_000 })).toMatchObject({ leaseExpiresAt: t.at + 20_000 });
    t.pass(5999);
    expect(t.advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(1);
    expect(t.states()).toEqual({ b: 'leased', c: 'ready' });
    expect(t.extend('c')).toEqual({ ok: false, code: 'lease-lost' });
    expect(t.receive(1, { leaseMs: 1000 })).toEqual(['c']);
    expect(t.delivery('c').leaseExpiresAt).toBe(t.at + 1000);
  });

  it('counts as elapsed time for delays, backoff, times to live and dedup IDs', async () => {
    const t = await start({ dedupMs: 60_000 });
    t.publish({ text: 'nacked' });
    t.receive();
    t.nack('nacked', { delayMs: 60_000 });
    t.publish({ text: 'later', delayMs: HOUR_MS }, { text: 'old', ttlMs: HOUR_MS });
    t.publish({ text: 'first', dedupId: 'd' });
    t.pop();
    t.pop();
    t.clocks({ steppedMs: 8 * HOUR_MS });
    t.advance();
    expect(t.states()).toMatchObject({ nacked: 'ready', later: 'ready' });
    t.publish({ text: 'second', dedupId: 'd' });
    expect(t.states()).toMatchObject({ second: 'ready' });
  });
});

const AHEAD_MS = 600_000;

describeRules('log time ahead of the wall clock', (start) => {
  it('uses wall-clock time for deliverAt, and log time for delays', async () => {
    const t = await start();
    const noon = t.at + 2000;
    t.publish({ text: 'at noon', deliverAt: noon }, { text: 'in 2 s', delayMs: 2000 });
    t.clocks({ aheadMs: AHEAD_MS });
    t.publish(
      { text: 'also at noon', deliverAt: noon },
      { text: 'past', deliverAt: t.at - AHEAD_MS },
    );
    expect(t.message('also at noon')).toMatchObject({ until: noon + AHEAD_MS });
    t.pass(2000).advance();
    const waiting = { 'at noon': 'delayed', 'also at noon': 'delayed' };
    expect(t.states()).toEqual({ ...waiting, 'in 2 s': 'ready', past: 'ready' });
    expect(t.nextDue()).toBe(noon + AHEAD_MS);
    t.pass(AHEAD_MS - 1);
    expect(t.advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(2);
    expect(t.states()).toMatchObject({ 'at noon': 'ready', 'also at noon': 'ready' });
  });

  it('still honors deliverAt after the clocks are corrected', async () => {
    const t = await start();
    t.clocks({ aheadMs: AHEAD_MS });
    const noon = t.at - AHEAD_MS + 5000;
    t.publish({ text: 'at noon', deliverAt: noon });
    t.clocks({ aheadMs: AHEAD_MS / 2 });
    expect(t.nextDue()).toBe(noon + AHEAD_MS / 2);
    expect(t.advance()).toBe(1);
    expect(t.pop()).toBe('at noon');
  });
});
