import { expect, it } from '@jest/globals';
import type { Remove } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

const remove = (t: Script, more: Partial<Remove> = {}) =>
  t.run({
    kind: 'remove',
    topic: 't',
    topicNumber: 1,
    sequences: [1, 2, 3, 4, 99],
    state: 'all',
    ...more,
  });

/** Dead, leased, ready and delayed, in this order. */
function oneOfEach(t: Script): Script {
  t.bury('d');
  t.publish('l');
  t.receive(1);
  t.publish('r', { text: 'y', delayMs: 1000 });
  return t;
}

describeRules('removing individual messages', (start) => {
  it.each<[Remove['state'], object]>([
    ['ready', { l: 'leased', y: 'delayed', d: 'dead' }],
    ['leased', { r: 'ready', y: 'delayed', d: 'dead' }],
    ['delayed', { r: 'ready', l: 'leased', d: 'dead' }],
    ['dead', { r: 'ready', l: 'leased', y: 'delayed' }],
    ['all', {}],
  ])('discards messages that are %s, and counts them as purged', async (state, left) => {
    const t = oneOfEach(await start());
    const purged = state === 'all' ? 4 : 1;
    expect(remove(t, { state })).toMatchObject({ ok: true, purged });
    expect(t.states()).toEqual(left);
    expect(t.stats().discarded).toEqual({ expired: 0, overflow: 0, purged });
  });

  it('dead-letters live messages if it has a reason', async () => {
    const t = oneOfEach(await start());
    expect(remove(t, { rejectedFor: 'by hand' })).toMatchObject({ purged: 3 });
    expect(t.states()).toEqual({ d: 'dead', l: 'dead', r: 'dead', y: 'dead' });
    expect(t.stats()).toMatchObject({ deadLettered: 4, discarded: { purged: 0 } });
    expect(t.pass(60_000).advance()).toBe(0);
  });

  it('removes a message from the middle of its key, and unblocks the key of a leased message', async () => {
    const t = await start();
    t.publish(...['k1', 'k2', 'k3'].map((text) => ({ text, key: 'k' })));
    t.receive(1);
    remove(t, { sequences: [2] });
    expect(t.available()).toBe(0);
    remove(t, { sequences: [1] });
    expect(t.receive(9)).toEqual(['k3']);
  });

  it.each([{}, { rejectedFor: '' }])(
    '%j makes every settlement by the lease holder fail as cancelled',
    async (how) => {
      const t = oneOfEach(await start());
      remove(t, how);
      const cancelled = { ok: false, code: 'cancelled' };
      expect([t.extend('l'), t.ack('l'), t.nack('l'), t.release('l')]).toEqual([
        cancelled,
        cancelled,
        cancelled,
        cancelled,
      ]);
      expect(t.stats()).toMatchObject({ acked: 0, failed: 0 });
    },
  );

  it('reports lease-lost to a consumer whose lease had already expired', async () => {
    const t = oneOfEach(await start());
    remove(t.pass(30_000));
    expect(t.ack('l')).toEqual({ ok: false, code: 'lease-lost' });
  });

  it('changes nothing when it is repeated', async () => {
    const t = oneOfEach(await start());
    expect(remove(t, { sequences: [3, 3] })).toMatchObject({ purged: 1 });
    expect(remove(t, { sequences: [3] })).toMatchObject({ purged: 0 });
  });

  it('does not affect a recreated topic of the same name', async () => {
    const t = oneOfEach(await start());
    expect(remove(t, { topicNumber: 2 })).toEqual({ ok: false, code: 'unknown-topic' });
    expect(t.stats().discarded.purged).toBe(0);
  });
});
