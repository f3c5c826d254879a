import { expect, it } from '@jest/globals';
import type { RetryOverrides } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

/** Fails the message `a`, waits for its retry, and returns the delay. */
function fail(t: Script): number {
  t.receive();
  t.nack('a');
  const delayMs = (t.message('a').until ?? t.at) - t.at;
  t.pass(delayMs).advance();
  return delayMs;
}

describeRules('retry control', (start) => {
  it('delays a released message without counting a failure, and keeps its key blocked', async () => {
    const t = await start({ maxFailures: 1 });
    t.publish({ text: 'a', key: 'k' }, { text: 'b', key: 'k' });
    t.receive();
    t.settle({ action: 'release', token: t.delivery('a').token, delayMs: 500 });
    expect(t.message('a')).toMatchObject({ state: 'delayed', failures: 0, until: t.at + 500 });
    expect(t.receive()).toEqual([]);
    t.pass(500).advance();
    expect(t.receive()).toEqual(['a']);
    expect(t.stats().failed).toBe(0);
  });

  it.each<[RetryOverrides, number[]]>([
    [{ maxFailures: 9 }, [100, 200, 300]],
    [{ initialMs: 10 }, [10, 20, 40]],
    [{ maxMs: 150 }, [100, 150, 150]],
    [{ initialMs: 1000 }, [1000, 2000, 4000]],
    [{ initialMs: 300 }, [300, 600, 1200]],
    [{ initialMs: 1000, maxMs: 3000 }, [1000, 2000, 3000]],
  ])('retries a message with %j after %j ms', async (job, delays) => {
    const t = await start({ backoff: { initialMs: 100, maxMs: 300 } });
    t.publish({ text: 'a', job });
    expect(delays.map(() => fail(t))).toEqual(delays);
  });

  it('keeps a large initial delay constant below version 15', async () => {
    const t = await start({ backoff: { initialMs: 100, maxMs: 300 } }, 14);
    t.publish({ text: 'a', job: { initialMs: 1000 } });
    expect([fail(t), fail(t)]).toEqual([1000, 1000]);
  });

  it("keeps a message's own maxFailures through a redrive", async () => {
    const t = await start();
    t.publish({ text: 'a', job: { maxFailures: 1 } });
    fail(t);
    expect(t.states()).toEqual({ a: 'dead' });
    t.run({ kind: 'redrive', topic: 't' });
    fail(t);
    expect(t.stats()).toMatchObject({ dead: 1, deadLettered: 2 });
  });

  it.each([
    ['topic', { maxFailures: Infinity }, {}],
    ['message', { maxFailures: 1 }, { maxFailures: Infinity }],
  ])('retries forever if the %s says so', async (_name, settings, job) => {
    const t = await start({ ...settings, backoff: { initialMs: 0, maxMs: 0 } });
    t.publish({ text: 'a', job });
    for (let count = 0; count < 1100; count += 1) fail(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', failures: 1100 });
  });

  it('spreads the delays of a batch evenly over the range of the jitter', async () => {
    const t = await start({ backoff: { initialMs: 1000, maxMs: 1000, jitter: 0.4 } });
    t.publish(...Array.from({ length: 400 }, (_, i) => `m${i}`));
    for (const text of t.receive(400)) t.nack(text);
    const delays = t.messages().map(({ until = 0 }) => until - t.at);
    expect(delays.filter((delay) => delay < 600 || delay > 1000)).toEqual([]);
    for (const from of [600, 700, 800, 900]) {
      const count = delays.filter((delay) => delay >= from && delay < from + 100).length;
      expect(Math.abs(count - 100)).toBeLessThan(35);
    }
  });

  it('lets a message turn the jitter off', async () => {
    const t = await start({ backoff: { initialMs: 1000, maxMs: 1000, jitter: 1 } });
    t.publish({ text: 'a', job: { jitter: 0 } });
    expect([fail(t), fail(t)]).toEqual([1000, 1000]);
  });
});
