import { expect, it } from '@jest/globals';
import type { Redrive } from '@rrmq/queue/internal';
import { type Script, type Text, describeRules } from '../support/script.ts';

const numbered = (count: number): Text[] => Array.from({ length: count }, (_, i) => `m${i}`);

const redrive = (t: Script, more: Partial<Redrive> = {}) =>
  t.run({ kind: 'redrive', topic: 't', ...more });

const redriven = (moved: number, remaining: number) => ({
  ok: true,
  kind: 'redriven',
  topicNumber: 1,
  moved,
  remaining,
});

describeRules('dead letters', (start) => {
  it.each([
    ['failures', (t) => t.nack('a')],
    ['rejected', (t) => t.reject('a')],
    ['expired', (t) => t.pass(1000).release('a')],
  ] satisfies [string, (t: Script) => unknown][])('keep their reason: %s', async (reason, act) => {
    const t = await start({ maxFailures: 1 });
    t.publish({ text: 'a', ttlMs: 1000 });
    t.receive(1);
    act(t);
    expect(t.message('a').death).toEqual({ at: t.at, reason });
    expect(t.stats()).toMatchObject({ dead: 1, deadBytes: 1, bytes: 0, deadLettered: 1 });
  });

  it('are kept, are not delivered, and do not expire', async () => {
    const t = await start();
    t.publish({ text: 'a', ttlMs: 1000 });
    t.receive(1);
    t.reject('a');
    t.pass(100_000);
    expect(t.advance()).toBe(0);
    expect(t.receive(1)).toEqual([]);
    expect(t.states()).toEqual({ a: 'dead' });
  });

  it('unblock their key', async () => {
    const t = await start();
    t.publish({ text: 'k1', key: 'k' }, { text: 'k2', key: 'k' });
    t.receive(1);
    t.reject('k1');
    expect(t.receive(1)).toEqual(['k2']);
  });
});

describeRules('a redrive', (start) => {
  it('republishes dead letters, lowest sequence first', async () => {
    const t = await start({ ttlMs: 5000 });
    t.bury({ text: 'a', dedupId: 'd', key: 'k', priority: 7, attributes: [['x', 'y']] }, 'b');
    t.publish('c');
    const before = t.message('a').message;
    t.pass(1000);
    expect(redrive(t)).toEqual(redriven(2, 0));
    expect(t.message('a')).toEqual({
      state: 'ready',
      deliveries: 0,
      failures: 0,
      history: [],
      until: undefined,
      death: undefined,
      message: {
        ...before,
        job: {
          links: {
            redrives: 1,
            original: { topicNumber: 1, sequence: 1, dedupId: 'd' },
            publishedAt: t.at - 1000,
          },
        },
        sequence: 4,
        publishedAt: t.at,
        expiresAt: t.at + 5000,
        dedupId: undefined,
      },
    });
    expect(t.receive(9)).toEqual(['a', 'c', 'b']);
    expect(t.stats()).toMatchObject({ published: 5, redriven: 2, dead: 0, deadBytes: 0 });
  });

  it('can target another topic, whose time to live applies', async () => {
    const t = await start({ ttlMs: 1000 });
    t.create('u');
    t.bury('a');
    expect(redrive(t, { to: 'u' })).toEqual(redriven(1, 0));
    expect(t.states()).toEqual({});
    expect(t.message('a', 'u').message).toMatchObject({ sequence: 1, expiresAt: undefined });
    expect(t.stats('u')).toMatchObject({ published: 1, redriven: 0 });
    expect(t.stats('t')).toMatchObject({ published: 1, redriven: 1 });
  });

  it('by sequence immediately moves the listed messages that are dead letters', async () => {
    const t = await start();
    t.bury('a', 'b', 'c');
    t.publish('d');
    expect(redrive(t, { sequences: [3, 99, 1, 4, 3] })).toEqual(redriven(2, 0));
    expect(t.states()).toEqual({ b: 'dead', d: 'ready', a: 'ready', c: 'ready' });
    expect(t.receive(9)).toEqual(['d', 'a', 'c']);
  });

  it('lets the dedup ID expire at its usual time once the job is done', async () => {
    const t = await start({ dedupMs: 1000 });
    t.bury({ text: 'a', dedupId: 'd' });
    redrive(t);
    expect(t.publish({ text: 'b', dedupId: 'd' })).toMatchObject({ count: 0 });
    t.pass(1000).pop();
    expect(t.publish({ text: 'b', dedupId: 'd' })).toMatchObject({ count: 1 });
  });

  it.each([
    [1, 1, 1000],
    [7, 1, 143],
    [10, 1, 100],
    [25, 3, 120],
    [999, 100, 101],
    [20_000, 1000, 50],
  ])('at %i per second moves %i every %i ms', async (ratePerSecond, perStep, everyMs) => {
    const t = await start();
    for (let left = 2 * perStep + 1; left > 0; left -= 1000)
      t.bury(...numbered(Math.min(left, 1000)));
    expect(redrive(t, { ratePerSecond })).toEqual(redriven(perStep, perStep + 1));
    expect(t.nextDue()).toBe(t.at + everyMs);
    expect(t.pass(everyMs - 1).advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(perStep);
    expect(t.pass(everyMs).advance()).toBe(1);
    expect(t.nextDue()).toBeUndefined();
  });

  it('without a rate moves 1,000 in each advance', async () => {
    const t = await start();
    for (let count = 0; count < 2; count += 1) t.bury(...numbered(1000));
    t.bury('last');
    expect(redrive(t)).toEqual(redriven(1000, 1001));
    expect(t.nextDue()).toBe(t.at);
    expect(t.advance()).toBe(1000);
    expect(t.advance()).toBe(1);
    expect(t.advance()).toBe(0);
    expect(t.stats()).toMatchObject({ ready: 2001, dead: 0 });
  });

  it('moves at most max, and only dead letters that existed when it started', async () => {
    const t = await start();
    t.bury('a', 'b', 'c', 'd');
    expect(redrive(t, { max: 3, ratePerSecond: 10 })).toEqual(redriven(1, 2));
    t.pass(100).advance();
    t.pass(100).advance();
    expect(t.states()).toMatchObject({ d: 'dead', a: 'ready', b: 'ready', c: 'ready' });
    expect(t.nextDue()).toBeUndefined();
    expect(redrive(t, { ratePerSecond: 10 })).toEqual(redriven(1, 0));
  });

  it('waits without taking steps until the target has capacity, and drops nothing', async () => {
    const t = await start({ limits: { maxMessages: 2, overflow: 'drop-oldest' } });
    t.bury('a', 'b');
    t.publish('x');
    expect(redrive(t)).toEqual(redriven(1, 1));
    expect(t.ongoing()?.redrive).toMatchObject({ moved: 1, remaining: 1, waiting: true });
    expect(t.nextDue()).toBeUndefined();
    expect(t.pass(100_000).advance()).toBe(0);
    t.pop();
    expect(t.ongoing()?.redrive).toMatchObject({ waiting: false });
    expect(t.nextDue()).toBeLessThanOrEqual(t.at);
    expect(t.advance()).toBe(1);
    expect(t.states()).toEqual({ a: 'ready', b: 'ready' });
    expect(t.ongoing()).toEqual({ purge: undefined, redrive: undefined });
  });

  it.each<[string, (t: Script) => unknown, (t: Script) => unknown]>([
    [
      'is paused',
      (t) => t.run({ kind: 'pause-topic', topic: 'u', publishing: true, receiving: false }),
      (t) => t.run({ kind: 'pause-topic', topic: 'u', publishing: false, receiving: false }),
    ],
    ['is full', (t) => t.update({ limits: { maxMessages: 1 } }, 'u'), (t) => t.update({}, 'u')],
    [
      'has too few free bytes',
      (t) => t.update({ limits: { maxBytes: 2 } }, 'u'),
      (t) => t.update({ limits: { maxBytes: 3 } }, 'u'),
    ],
  ])('waits as long as the target %s', async (_, close, open) => {
    const t = await start();
    t.create('u');
    t.publishTo('u', 'x');
    close(t);
    t.bury('aa');
    expect(redrive(t, { to: 'u' })).toEqual(redriven(0, 1));
    expect(t.pass(1000).advance()).toBe(0);
    expect(t.nextDue()).toBeUndefined();
    open(t);
    expect(t.advance()).toBe(1);
    expect(t.states('u')).toEqual({ x: 'ready', aa: 'ready' });
  });

  it.each([
    ['maxMessageBytes', { maxMessageBytes: 3 }],
    ['maxBytes', { maxBytes: 3 }],
  ])('skips messages larger than the target’s %s and continues', async (_, limits) => {
    const t = await start();
    t.create('u', { limits });
    t.bury('large', 'a', 'larger', 'b');
    expect(redrive(t, { to: 'u', ratePerSecond: 1 })).toEqual(redriven(1, 2));
    expect(t.ongoing()?.redrive).toEqual({
      to: 'u',
      moved: 1,
      remaining: 2,
      ratePerSecond: 1,
      waiting: false,
    });
    expect(t.pass(1000).advance()).toBe(2);
    expect(t.states()).toEqual({ large: 'dead', larger: 'dead' });
    expect(t.states('u')).toMatchObject({ a: 'ready' });
    expect(t.nextDue()).toBeUndefined();
    expect(redrive(t, { to: 'u' })).toEqual(redriven(0, 0));
    t.update({}, 'u');
    expect(redrive(t, { to: 'u' })).toEqual(redriven(2, 0));
  });

  it('does not count skipped messages toward max', async () => {
    const t = await start();
    t.create('u', { limits: { maxMessageBytes: 3 } });
    t.bury('large', 'a', 'b');
    expect(redrive(t, { to: 'u', max: 1 })).toEqual(redriven(1, 0));
    t.bury('c');
    expect(redrive(t, { to: 'u', sequences: [1, 3] })).toEqual(redriven(1, 0));
    expect(t.states()).toEqual({ large: 'dead', c: 'dead' });
  });

  it('resumes when the dead letter that it is waiting for is removed', async () => {
    const t = await start();
    t.create('u', { limits: { maxBytes: 3 } });
    t.publishTo('u', 'x');
    t.bury('aaa');
    t.pass(1000);
    t.bury('b');
    expect(redrive(t, { to: 'u' })).toEqual(redriven(0, 2));
    t.run({ kind: 'purge', topic: 't', state: 'dead', olderThanMs: 1000 });
    expect(t.advance()).toBe(1);
    expect(t.states('u')).toEqual({ x: 'ready', b: 'ready' });
    expect(t.ongoing()?.redrive).toBeUndefined();
  });

  it('can be canceled, and moved messages stay in the target', async () => {
    const t = await start();
    t.bury('a', 'b', 'c');
    const cancel = () => t.run({ kind: 'cancel-redrive', topic: 't' });
    expect(cancel()).toEqual({ ok: false, code: 'no-redrive' });
    redrive(t, { ratePerSecond: 1 });
    t.pass(1000).advance();
    expect(cancel()).toEqual(redriven(2, 1));
    expect(t.nextDue()).toBeUndefined();
    expect(t.states()).toEqual({ c: 'dead', a: 'ready', b: 'ready' });
    expect(cancel()).toEqual({ ok: false, code: 'no-redrive' });
    expect(redrive(t)).toEqual(redriven(1, 0));
  });

  it('tracks how many remain, even when dead letters are removed in other ways', async () => {
    const t = await start();
    t.bury('a', 'b', 'c', 'd', 'e');
    expect(redrive(t, { ratePerSecond: 1 })).toEqual(redriven(1, 4));
    redrive(t, { sequences: [3] });
    expect(t.ongoing()?.redrive).toMatchObject({ moved: 1, remaining: 3 });
    t.run({ kind: 'purge', topic: 't', state: 'dead' });
    expect(t.ongoing()?.redrive).toMatchObject({ moved: 1, remaining: 0 });
    t.bury('of later');
    expect(t.run({ kind: 'cancel-redrive', topic: 't' })).toEqual(redriven(1, 0));
  });

  it('by sequence is not retried', async () => {
    const t = await start({ limits: { maxMessages: 2 } });
    t.bury('a', 'b');
    t.publish('x');
    expect(redrive(t, { sequences: [1, 2] })).toEqual(redriven(1, 0));
    expect(t.nextDue()).toBeUndefined();
    expect(t.states()).toEqual({ b: 'dead', x: 'ready', a: 'ready' });
  });

  it('runs one at a time unless it is by sequence, and needs an existing target', async () => {
    const t = await start();
    t.bury('a', 'b', 'c');
    expect(redrive(t, { to: 'u' })).toEqual({ ok: false, code: 'unknown-target' });
    redrive(t, { ratePerSecond: 1 });
    const inProgress = { ok: false, code: 'in-progress' };
    expect(redrive(t)).toEqual(inProgress);
    expect(redrive(t, { sequences: [3] })).toEqual(redriven(1, 0));
  });

  it('ends when its target is deleted, and when no dead letters are left', async () => {
    const t = await start();
    t.create('u');
    t.bury('a', 'b', 'c');
    redrive(t, { to: 'u', ratePerSecond: 1 });
    t.run({ kind: 'delete-topic', topic: 'u' });
    t.create('u');
    expect(t.nextDue()).toBeUndefined();
    expect(redrive(t, { ratePerSecond: 1 })).toEqual(redriven(1, 1));
    t.run({ kind: 'purge', topic: 't', state: 'dead' });
    t.pass(1000).advance();
    expect(t.nextDue()).toBeUndefined();
    expect(redrive(t)).toEqual(redriven(0, 0));
  });
});
