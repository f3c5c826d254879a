import { expect, it } from '@jest/globals';
import type { ChangeMessage } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

const change = (t: Script, sequence: number, more: Partial<ChangeMessage>) =>
  t.run({ kind: 'change-message', topic: 't', topicNumber: 1, sequence, ...more });

const text = (body: string) => ({ content: { contentType: 'text/x', body: Buffer.from(body) } });

describeRules('changing a message', (start) => {
  it('replaces its body and attributes, and keeps its position, key and history', async () => {
    const t = await start();
    t.publish({ text: 'a', key: 'k', attributes: [['old', '1']] }, { text: 'b', key: 'k' });
    t.receive();
    t.nack('a', { delayMs: 0, reason: 'not yet' });
    const { publishedAt } = t.message('a').message;
    expect(change(t.pass(5), 1, { ...text('longer'), attributes: [['new', '2']] }).ok).toBe(true);
    expect(t.message('longer')).toMatchObject({
      message: {
        sequence: 1,
        key: 'k',
        contentType: 'text/x',
        attributes: [['new', '2']],
        publishedAt,
      },
      failures: 1,
      history: [{ reason: 'not yet' }],
    });
    expect(t.stats()).toMatchObject({ ready: 2, bytes: 7, published: 2 });
    expect(t.receive(5)).toEqual(['longer']);
  });

  it.each([1, 2, 3, 4, 5, 6, 7, 8, 9])(
    'moves message %i to another priority, and the others keep their order',
    async (sequence) => {
      const t = await start();
      const texts = ['1', '2', '3', '4', '5', '6', '7', '8', '9'];
      t.publish(...texts.map((each, at) => ({ text: each, priority: at % 4 === 3 ? 0 : 4 })));
      change(t, sequence, { priority: 9 });
      const others = ['1', '2', '3', '5', '6', '7', '9', '4', '8'];
      const moved = String(sequence);
      expect(t.receive(10)).toEqual([moved, ...others.filter((each) => each !== moved)]);
    },
  );

  it('lengthens or shortens its delay, measured from the change', async () => {
    const t = await start();
    t.publish('a', { text: 'b', delayMs: 60_000 }, 'c');
    change(t.pass(500), 1, { delayMs: 1000 });
    change(t, 2, { delayMs: 0 });
    expect(t.nextDue()).toBe(t.at + 1000);
    expect(t.receive(5, { leaseMs: 90_000 })).toEqual(['b', 'c']);
    change(t, 1, { deliverAt: t.at + 2000 });
    expect(t.pass(1999).advance()).toBe(0);
    expect(t.pass(1).advance()).toBe(1);
    expect(t.receive()).toEqual(['a']);
  });

  it('keeps the delay when other fields change', async () => {
    const t = await start();
    t.publish({ text: 'a', delayMs: 1000 });
    change(t.pass(400), 1, { priority: 9 });
    expect(t.message('a')).toMatchObject({ state: 'delayed', until: t.at + 600 });
  });

  it('sets a time to live from now, or removes it', async () => {
    const t = await start({ ttlMs: 1000, onExpiry: 'discard' });
    t.publish('a', 'b', 'c');
    change(t.pass(900), 1, { ttlMs: 1000 });
    change(t, 2, { ttlMs: 0 });
    t.pass(100).advance();
    expect(t.states()).toEqual({ a: 'ready', b: 'ready' });
    t.pass(900).advance();
    expect([t.states(), t.nextDue()]).toEqual([{ b: 'ready' }, undefined]);
  });

  it('leaves the key unblocked when a ready message is delayed, but not for a nacked message', async () => {
    const t = await start();
    t.publish(...['a', 'b', 'c'].map((each) => ({ text: each, key: 'k' })));
    change(t, 1, { delayMs: 90_000 });
    expect(t.receive()).toEqual(['b']);
    t.nack('b', { delayMs: 1000 });
    change(t, 2, { deliverAt: t.at + 5000 });
    t.pass(1000).advance();
    expect(t.receive()).toEqual([]);
    change(t, 2, { delayMs: 0 });
    expect(t.receive(5)).toEqual(['b']);
  });

  it('is rejected for a dead, leased, expired or unknown message', async () => {
    const t = await start();
    t.bury('dead');
    t.publish('leased', { text: 'expired', ttlMs: 10 }, 'ready');
    t.receive();
    t.pass(10);
    const results = [1, 2, 3, 5].map((sequence) => change(t, sequence, { priority: 0 }));
    results.push(change(t, 4, { topicNumber: 2, priority: 0 }));
    expect(results.map((result) => !result.ok && result.code)).toEqual([
      'not-waiting',
      'not-waiting',
      'not-waiting',
      'unknown-message',
      'unknown-message',
    ]);
  });

  it('is rejected for a larger body that does not fit, and drops nothing', async () => {
    const t = await start({ limits: { maxMessageBytes: 4, maxBytes: 5, overflow: 'drop-oldest' } });
    t.publish('aa', 'bb');
    expect(change(t, 2, text('12345'))).toEqual({ ok: false, code: 'message-too-large' });
    expect(change(t, 2, text('1234'))).toEqual({ ok: false, code: 'topic-full' });
    expect(change(t, 2, text('123')).ok).toBe(true);
    expect(t.states()).toEqual({ aa: 'ready', 123: 'ready' });
  });
});
