import { expect, it } from '@jest/globals';
import type { Receive } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

const FIFO = { sameKey: true, retryInBatch: true } as const;

describeRules('a message that was received with others of its key', (start) => {
  async function leaseThree(terms: Partial<Receive> = FIFO): Promise<Script> {
    const t = await start();
    t.publish(...['a', 'b', 'c', 'd'].map((text) => ({ text, key: 'k' })));
    t.receive(3, terms);
    return t;
  }

  it.each<[string, (t: Script) => unknown]>([
    ['a nack', (t) => t.nack('a', { delayMs: 0 })],
    ['a backoff', (t) => t.nack('a', { delayMs: 1000 })],
    ['a lease expiry', (t) => t.extend('a', { leaseMs: 1000 })],
  ])('comes back alone after %s, and the others keep their leases', async (_, fail) => {
    const t = await leaseThree();
    fail(t);
    t.pass(1000).advance();
    expect([t.available(), t.receive(9, FIFO)]).toEqual([1, ['a']]);
    expect([t.ack('a').ok, t.ack('b').ok, t.receive(9, FIFO)]).toEqual([true, true, []]);
    t.ack('c');
    expect(t.receive(9, FIFO)).toEqual(['d']);
  });

  it('waits for the earlier messages of its batch', async () => {
    const t = await leaseThree();
    t.release('b');
    expect(t.receive(9, FIFO)).toEqual([]);
    t.ack('a');
    expect(t.receive(9, FIFO)).toEqual(['b']);
  });

  it('lets no later message through if it is cancelled', async () => {
    const t = await leaseThree();
    t.release('a');
    t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all' });
    expect(t.receive(9, FIFO)).toEqual([]);
  });

  it('waits for the whole batch without retryInBatch', async () => {
    const t = await leaseThree({ sameKey: true });
    t.release('a');
    expect(t.receive(9, FIFO)).toEqual([]);
  });
});
