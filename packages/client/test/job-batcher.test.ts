import { describe, expect, it } from '@jest/globals';
import { RrmqError } from '@rrmq/client';
import { JobBatcher } from '../src/transport/job-batcher.ts';

function failingWith(code: 'unknown-path' | 'disk-full') {
  const sent: string[][] = [];
  const batcher = new JobBatcher((_, items) => {
    sent.push(items);
    return Promise.reject(
      new RrmqError('The request failed.', {
        code,
        outcome: 'none',
        retryable: code === 'disk-full',
      }),
    );
  });
  return { sent, batcher };
}

describe('a batcher', () => {
  it('keeps topics apart', async () => {
    const batcher = new JobBatcher(async (topic, items) =>
      items.map((item) => `${topic}: ${item} of ${items.length}`),
    );
    const values = [batcher.add('a', 'x'), batcher.add('b', 'y'), batcher.add('a', 'z')];
    expect(await Promise.all(values)).toEqual(['a: x of 2', 'b: y of 1', 'a: z of 2']);
  });

  it('falls back to single requests if the node lacks the endpoint', async () => {
    const { sent, batcher } = failingWith('unknown-path');
    expect([await batcher.add('t', 'x'), await batcher.add('t', 'y')]).toEqual([
      undefined,
      undefined,
    ]);
    expect(sent).toEqual([['x']]);
  });

  it('reports a temporary error, and keeps batching', async () => {
    const { sent, batcher } = failingWith('disk-full');
    for (const item of ['x', 'y'])
      await expect(batcher.add('t', item)).rejects.toMatchObject({ code: 'disk-full' });
    expect(sent).toEqual([['x'], ['y']]);
  });
});
