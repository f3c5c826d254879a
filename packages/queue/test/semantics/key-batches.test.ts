import { expect, it } from '@jest/globals';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { describeRules } from '../support/script.ts';

const NEXT = { byKey: { kind: 'next' } } as const;
const KEYLESS = { byKey: { kind: 'keyless' } } as const;
const of = (key: string) => ({ byKey: { kind: 'key', key } }) as const;
const keyed = (...texts: string[]) => texts.map((text) => ({ text, key: text.charAt(0) }));

describeRules('a receive by key', (start) => {
  it('takes one key at a time, and treats the messages without a key as one group', async () => {
    const t = await start();
    t.publish(...keyed('a1', 'b1'), 'x', ...keyed('a2', 'a3', 'b2'), 'y');
    expect([t.receive(2, NEXT), t.receive(9, NEXT)]).toEqual([
      ['a1', 'a2'],
      ['b1', 'b2'],
    ]);
    t.ack('a1');
    expect([t.receive(9, NEXT), t.receive(9, NEXT)]).toEqual([['x', 'y'], []]);
    t.ack('a2');
    expect(t.receive(9, NEXT)).toEqual(['a3']);
  });

  it('takes the chosen group ahead of its turn, unless that key is blocked', async () => {
    const t = await start();
    t.publish(...keyed('a1', 'b1', 'b2', 'b3', 'c1'), 'x', { text: 'y', priority: 9 });
    t.run({ kind: 'pause-key', topic: 't', key: 'c', paused: true });
    expect(t.receive(2, of('b'))).toEqual(['b1', 'b2']);
    expect(['b', 'c', 'd'].flatMap((key) => t.receive(9, of(key)))).toEqual([]);
    expect([t.receive(9, KEYLESS), t.receive(9, KEYLESS)]).toEqual([['y', 'x'], []]);
  });

  it('ends at the rate limit of its key and at the concurrency of its topic', async () => {
    const rate = { limit: 2, periodMs: 60_000, burst: 2 };
    const t = await start({ concurrency: 3, keys: { ...defaultKeySettings, rate } });
    t.publish(...keyed('a1', 'a2', 'a3', 'b1', 'b2'));
    expect([t.receive(9, NEXT), t.receive(9, NEXT)]).toEqual([['a1', 'a2'], ['b1']]);
  });

  it('follows the priorities within a key', async () => {
    const t = await start({ keys: { ...defaultKeySettings, byPriority: true } });
    t.publish(...keyed('b1', 'a1'), { text: 'a2', key: 'a', priority: 9 });
    expect(t.receive(9, NEXT)).toEqual(['a2', 'a1']);
  });

  it.each([
    ['prefetched', {}, { prefetch: true }],
    ['ordered by priority', { byPriority: true }, {}],
  ] as const)(
    'accepts no late ack that could overtake a job if it was %s',
    async (_, keys, terms) => {
      const t = await start({ keys: { ...defaultKeySettings, ...keys } });
      t.publish(...keyed('a1', 'a2'), { text: 'a3', key: 'a', priority: 9 }, ...keyed('b1'));
      for (const key of 'ab') t.receive(9, { ...of(key), ...terms, leaseMs: 1000 });
      t.pass(1000).advance();
      t.receive(1, of('a'));
      expect([t.ack('a2').ok, t.ack('b1').ok]).toEqual([false, true]);
    },
  );

  it('starts another batch of a key while the key is below its concurrency', async () => {
    const t = await start({ keys: { ...defaultKeySettings, concurrency: 3 } });
    t.publish(...keyed('a1', 'a2', 'a3', 'a4', 'a5'));
    expect([1, 2, 3].map(() => t.receive(2, NEXT))).toEqual([['a1', 'a2'], ['a3', 'a4'], []]);
  });
});
