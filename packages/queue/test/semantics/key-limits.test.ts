import { expect, it } from '@jest/globals';
import { type KeySettings, defaultKeySettings } from '@rrmq/queue';
import { type Script, describeRules } from './script.ts';

const keys = (more: Partial<KeySettings>) => ({ keys: { ...defaultKeySettings, ...more } });

/** Messages like `a1`, whose first letter is their key. */
const publish = (t: Script, ...texts: string[]) =>
  t.publish(...texts.map((text) => ({ text, key: text.charAt(0) })));

const perSecond = (limit: number, burst = 1) => ({ limit, periodMs: 1000, burst });

/** Lets time pass as a leader would, and receives all that it can. */
function later(t: Script, ms: number): string[] {
  t.pass(ms).advance();
  return t.receive(100);
}

describeRules('limits of keys and topics', (start) => {
  it('leases as many of a key as its concurrency allows, while keys take turns', async () => {
    const t = await start(keys({ concurrency: 2 }));
    publish(t, 'a1', 'a2', 'a3', 'a4', 'b1', 'b2');
    expect(t.receive(10)).toEqual(['a1', 'b1', 'a2', 'b2']);
    expect([t.available(), t.poppable()]).toEqual([0, false]);
    t.ack('a2');
    expect(t.receive(10)).toEqual(['a3']);
  });

  it('does not let a new key wait behind the backlog of another, also without a limit', async () => {
    const t = await start(keys({ concurrency: null }));
    publish(t, ...Array.from({ length: 100 }, (_, n) => `a${n}`));
    publish(t, 'b1', 'b2');
    expect(t.available()).toBe(102);
    expect(t.receive(6)).toEqual(['a0', 'b1', 'a1', 'b2', 'a2', 'a3']);
  });

  it('gives single keys other limits, and the rest of the usual ones', async () => {
    const exceptions = [
      { key: 'a', concurrency: 3, rate: undefined },
      { key: 'b', concurrency: null, rate: null },
    ];
    const t = await start(keys({ rate: perSecond(1, 2), exceptions }));
    publish(t, 'a1', 'a2', 'a3', 'b1', 'b2', 'b3', 'c1', 'c2');
    expect(t.receive(10).toSorted()).toEqual(['a1', 'a2', 'b1', 'b2', 'b3', 'c1']);
  });

  it('lets a nacked message keep its place only where the key keeps its order', async () => {
    const t = await start(keys({ exceptions: [{ key: 'b', concurrency: 2, rate: undefined }] }));
    publish(t, 'a1', 'a2', 'b1', 'b2', 'b3');
    for (const text of t.receive(2)) t.nack(text, { delayMs: 1000 });
    expect(t.receive(10)).toEqual(['b2', 'b3']);
  });

  it('leases as many of the topic as its concurrency allows; pops are not among them', async () => {
    const t = await start({ concurrency: 2 });
    t.publish('a', 'b', 'c', 'd');
    expect([t.receive(10), t.available(), t.pop()]).toEqual([['a', 'b'], 0, 'c']);
    t.release('a');
    expect(t.receive(10)).toEqual(['a']);
  });

  it('delivers a burst, then at the rate of the topic, and is due just when it may go on', async () => {
    const t = await start({ rate: perSecond(3, 2), leaseMs: 600_000 });
    t.publish('a', 'b', 'c', 'd', 'e', 'f', 'g');
    expect([t.receive(10), t.pop(), t.nextDue()]).toEqual([['a', 'b'], 'no-message', t.at + 334]);
    expect([later(t, 333), later(t, 1), later(t, 333), later(t, 60_000)]).toEqual([
      [],
      ['c'],
      ['d'],
      ['e', 'f'],
    ]);
    expect(t.stats()).toMatchObject({ ready: 1, discarded: { overflow: 0 } });
  });

  it('counts pops and repeated deliveries towards a rate', async () => {
    const t = await start({ rate: perSecond(1, 3) });
    t.publish('a', 'b', 'c');
    t.pop();
    t.receive();
    t.release('b');
    expect(t.receive(10)).toEqual(['b']);
  });

  it('holds each key to its rate, and lets the others go on', async () => {
    const t = await start({ ...keys({ concurrency: null, rate: perSecond(1) }), leaseMs: 600_000 });
    publish(t, 'a1', 'a2', 'a3');
    t.publish('none', 'neither');
    expect(t.receive(10)).toEqual(['a1', 'none', 'neither']);
    publish(t.pass(500), 'b1', 'b2');
    expect([t.receive(10), later(t, 500), later(t, 500), later(t, 500)]).toEqual([
      ['b1'],
      ['a2'],
      ['b2'],
      ['a3'],
    ]);
  });

  it('remembers what a key has used when it has no message left, and is idle once that is free', async () => {
    const t = await start(keys({ rate: perSecond(1) }));
    publish(t, 'a1');
    t.pop();
    publish(t.pass(100), 'a2');
    expect(t.pop()).toBe('no-message');
    t.pass(900).advance();
    expect(t.pop()).toBe('a2');
    t.pass(1000).advance();
    expect(t.nextDue()).toBeUndefined();
  });

  it('is exact through a change of leader', async () => {
    const t = await start({ ...keys({ concurrency: 2 }), rate: perSecond(1, 3) });
    publish(t, 'a1', 'a2', 'a3', 'b1', 'b2');
    expect(t.receive(10)).toEqual(['a1', 'b1', 'a2']);
    t.gap(999);
    expect([t.receive(10), later(t, 1), later(t, 1000)]).toEqual([[], ['b2'], []]);
  });

  it('follows a concurrency that is raised at once, and takes no lease away for a lower one', async () => {
    const t = await start();
    publish(t, 'a1', 'a2', 'a3', 'a4');
    t.receive();
    t.update(keys({ concurrency: 3 }));
    expect(t.receive()).toEqual(['a2']);
    t.update({});
    expect([t.receive(), t.stats().leased]).toEqual([[], 2]);
    t.ack('a1');
    expect(t.receive()).toEqual([]);
    t.ack('a2');
    expect(t.receive(5)).toEqual(['a3']);
  });

  it('counts what a key has used towards a new rate, and forgets it without one', async () => {
    const daily = { limit: 1, periodMs: 86_400_000, burst: 1 };
    const t = await start(keys({ concurrency: null, rate: daily }));
    publish(t, 'a1', 'a2', 'a3');
    t.receive();
    t.update(keys({ concurrency: null, rate: perSecond(10) }));
    expect([later(t, 99), later(t, 1)]).toEqual([[], ['a2']]);
    t.update(keys({ concurrency: null }));
    expect(t.receive()).toEqual(['a3']);
  });

  it('judges keys anew a thousand leases a step, and delivers nothing meanwhile', async () => {
    const t = await start();
    t.publish(...Array.from({ length: 1000 }, () => 'plain'));
    t.receive(1000);
    publish(t, 'a1', 'a2');
    t.receive();
    t.publish('waits');
    t.update(keys({ concurrency: 2 }));
    expect([t.receive(5), t.available(), t.nextDue()]).toEqual([[], 0, t.at]);
    expect(t.advance()).toBe(1);
    expect(t.receive(5)).toEqual(['waits', 'a2']);
  });
});
