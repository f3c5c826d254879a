import { expect, it } from '@jest/globals';
import { planIdSkip } from '@rrmq/queue/internal';
import { describeRules } from '../support/script.ts';

const NOW = Date.UTC(2027, 0);

describeRules('a recovery', (start) => {
  /** Returns the first new sequence after recoveries at the given times. */
  async function nextSequence(random: number, ...times: number[]): Promise<number> {
    const t = await start();
    t.publish('old');
    for (const time of times) t.run({ kind: 'skip-ids', skip: planIdSkip(time, random) });
    t.publish('new');
    expect(t.receive(5)).toEqual(['old', 'new']);
    expect(t.delivery('old').message.sequence).toBe(1);
    return t.delivery('new').message.sequence;
  }

  it('leaves an earlier recovery of the same state 500,000 IDs per second', async () => {
    expect((await nextSequence(0.5, NOW + 1000)) - (await nextSequence(0.5, NOW))).toBe(500_000);
  });

  it.each([
    ['in 1970', [0]],
    ['in 2200', [Date.UTC(2200, 0)]],
    ['behind an earlier recovery', [NOW, NOW - 1000]],
  ])('skips a random number of IDs if the clock is %s', async (_, times) => {
    const [low, high] = [await nextSequence(0.1, ...times), await nextSequence(0.9, ...times)];
    expect(high - low).toBeGreaterThan(1e9);
    expect(high).toBeLessThan(1e15);
  });
});
