import { describe, expect, it } from '@jest/globals';
import { JobCalls, type Json } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';

/** Lets log time pass, with a check for problems after each second. */
async function passSeconds(t: JobCalls, seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 1) {
    await t.advance(1000);
    await t.get('problems');
  }
}

describe('two problems', () => {
  it.each([
    ['share a notice', 4, [['mails', 'orders']]],
    ['get separate notices', 6, [['orders'], ['mails']]],
  ])('%s if they start %i seconds apart', async (_, gapSeconds, expected) => {
    const noticedTopics: string[][] = [];
    const postNotice = async (notice: object): Promise<undefined> => {
      const { problems } = notice as { problems: Json[] };
      noticedTopics.push(problems.map(({ topic }) => String(topic)).toSorted());
    };
    await using t = new JobCalls(await startNode({}, { postNotice }));
    for (const topic of ['orders', 'mails']) await t.ok('PUT', `topics/${topic}`, {});
    // A problem that the leader's first check finds has no grace period.
    await passSeconds(t, 1);

    await t.ok('POST', 'topics/orders/pause', { publishing: true, receiving: true });
    await passSeconds(t, gapSeconds);
    await t.ok('POST', 'topics/mails/pause', { publishing: true, receiving: true });
    await passSeconds(t, 1);

    // A pause is listed after 30 seconds and reported a minute later. Only those moments need checks.
    await t.advance(20_000);
    await passSeconds(t, 15);
    await t.advance(45_000);
    await passSeconds(t, 20);
    expect(noticedTopics).toEqual(expected);
  });
});
