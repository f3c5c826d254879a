import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { type KeySettings, defaultKeySettings } from '@rrmq/queue/internal';
import { type Script, type Settings, describeRules } from '../support/script.ts';

const byPriority = (more: Partial<KeySettings> = {}): Settings => ({
  keys: { ...defaultKeySettings, byPriority: true, ...more },
});

/** Builds a message such as `a9x`, whose first letter is the key and whose digit is the priority. */
const job = (text: string) => ({ text, key: text.charAt(0), priority: Number(text.charAt(1)) });

const publish = (t: Script, ...texts: string[]) => t.publish(...texts.map(job));

/** Receives and acks one message at a time, and returns their order. */
function drain(t: Script): string[] {
  const order: string[] = [];
  for (let [text] = t.receive(); text !== undefined; [text] = t.receive()) {
    order.push(text);
    t.ack(text);
  }
  return order;
}

const FIRST = { topic: 't', topicNumber: 1, sequence: 1 };

describeRules('priorities within a key', (start) => {
  it.each([
    ['by priority with the setting', byPriority(), ['a9x', 'a9y', 'b4', 'a3', 'a0x', 'a0y']],
    ['in publish order by default', {}, ['b4', 'a0x', 'a9x', 'a0y', 'a3', 'a9y']],
  ])('starts the jobs of a key %s', async (_, settings, order) => {
    const t = await start(settings);
    publish(t, 'a0x', 'b4', 'a9x', 'a0y', 'a3', 'a9y');
    expect(drain(t)).toEqual(order);
  });

  it('lets the keys of one priority take turns', async () => {
    const t = await start(byPriority({ concurrency: null }));
    publish(t, 'a0x', 'a0y', 'b0x', 'b0y', 'a9x', 'a9y', 'b9x', 'b9y');
    expect(t.receive(8)).toEqual(['a9x', 'b9x', 'a9y', 'b9y', 'a0x', 'b0x', 'a0y', 'b0y']);
  });

  it('counts all priorities toward the concurrency of the key', async () => {
    const t = await start(byPriority({ concurrency: 2 }));
    publish(t, 'a0x', 'a0y', 'a0z');
    t.receive(9);
    publish(t, 'a9');
    expect(t.receive(9)).toEqual([]);
    t.ack('a0y');
    expect(t.receive(9)).toEqual(['a9']);
  });

  it('counts all priorities toward the rate of the key', async () => {
    const rate = { limit: 1, periodMs: 1000, burst: 1 };
    const t = await start(byPriority({ concurrency: null, rate }));
    publish(t, 'a0x', 'a0y');
    t.receive();
    publish(t, 'a9');
    expect(t.receive(9)).toEqual([]);
    t.pass(1000).advance();
    expect(t.receive(9)).toEqual(['a9']);
  });

  it.each([
    { concurrency: 1, during: [], after: ['a9', 'a0x', 'a0y'] },
    { concurrency: 2, during: ['a9', 'a0y'], after: ['a0x'] },
  ])('starts $during during a backoff at a concurrency of $concurrency', async (each) => {
    const t = await start(byPriority({ concurrency: each.concurrency }));
    publish(t, 'a0x', 'a0y');
    t.receive();
    t.nack('a0x', { delayMs: 1000 });
    publish(t, 'a9');
    expect(drain(t)).toEqual(each.during);
    t.pass(1000).advance();
    expect(drain(t)).toEqual(each.after);
    expect(t.delivery('a0x').failures).toBe(1);
  });

  it('ignores a delayed job until it is ready, and then gives it its place by publish order', async () => {
    const t = await start(byPriority());
    t.publish({ ...job('a9x'), delayMs: 1000 }, job('a0x'), job('a0y'));
    expect(t.pop()).toBe('a0x');
    publish(t, 'a9y');
    t.pass(1000).advance();
    expect(drain(t)).toEqual(['a9x', 'a9y', 'a0y']);
  });

  it.each([
    [0, ['a9', 'b4', 'a5', 'a0']],
    [9, ['a5', 'a9', 'b4', 'a0']],
  ])('moves a job whose priority becomes %i', async (priority, order) => {
    const t = await start(byPriority());
    publish(t, 'a5', 'a0', 'a9', 'b4');
    t.run({ kind: 'change-message', ...FIRST, priority });
    expect(drain(t)).toEqual(order);
  });

  it('retries a job with the priority that its worker has set', async () => {
    const t = await start(byPriority());
    publish(t, 'a9', 'a4');
    t.receive();
    t.run({ kind: 'change-leased', topic: 't', token: t.delivery('a9').token, priority: 0 });
    t.release('a9');
    expect(drain(t)).toEqual(['a4', 'a9']);
  });

  it('gives a debounced job the priority of its replacement', async () => {
    const t = await start(byPriority());
    const unique = {
      dedupId: 'd',
      job: { dedupUntil: 'started', onDuplicate: 'replace' },
    } as const;
    t.publish(job('a4'), { ...job('a0'), ...unique });
    t.publish({ ...job('a9'), ...unique });
    expect(drain(t)).toEqual(['a9', 'a4']);
  });

  it('puts a redriven job behind the jobs of its priority', async () => {
    const t = await start(byPriority());
    t.bury(job('a5x'));
    publish(t, 'a0', 'a5y');
    t.run({ kind: 'redrive', topic: 't' });
    expect(drain(t)).toEqual(['a5y', 'a5x', 'a0']);
  });

  it('lets a key compete with its next job after its best one has expired', async () => {
    const t = await start(byPriority());
    t.publish(job('a0'), { ...job('a9'), ttlMs: 1000 }, job('b4'));
    t.pass(1000).advance();
    expect(drain(t)).toEqual(['b4', 'a0']);
  });

  it('keeps the key blocked for an older job while a batch of urgent jobs runs', async () => {
    const t = await start(byPriority());
    publish(t, 'a0', 'a9x', 'a9y');
    expect(t.receive(2, { sameKey: true, retryInBatch: true })).toEqual(['a9x', 'a9y']);
    t.release('a9x');
    expect(t.receive(9)).toEqual([]);
    t.ack('a9y');
    expect(drain(t)).toEqual(['a9x', 'a0']);
  });

  it.each([
    ['on', {}, byPriority(), ['a9', 'a0x', 'a0y']],
    ['off', byPriority(), {}, ['a0x', 'a0y', 'a9']],
  ])('can be turned %s only while no ready job has a key', async (_, before, after, order) => {
    const t = await start(before);
    publish(t, 'a0x');
    expect(t.update(after)).toEqual({ ok: false, code: 'keyed-backlog' });
    expect(t.update({ ...before, leaseMs: 5000 }).ok).toBe(true);
    t.receive();
    t.publish({ ...job('a0y'), delayMs: 1000 }, 'keyless');
    expect(t.update(after).ok).toBe(true);
    expect(t.pop()).toBe('keyless');
    publish(t, 'a9');
    t.release('a0x');
    t.pass(1000).advance();
    expect(drain(t)).toEqual(order);
  });

  it.each<[string, Settings]>([
    ['held keys', byPriority({ holdWhileWaiting: true })],
    ['drop-oldest', { ...byPriority(), limits: { overflow: 'drop-oldest' } }],
    ['dead-letter', { ...byPriority(), limits: { overflow: 'dead-letter' } }],
  ])('cannot be combined with %s', async (_, settings) => {
    const t = await start();
    expect(t.update(settings)).toEqual({ ok: false, code: 'malformed-command' });
  });

  it('needs its cluster version', async () => {
    const t = await start({}, FEATURES.keyPriorities - 1);
    expect(t.update(byPriority())).toEqual({ ok: false, code: 'malformed-command' });
  });
});
