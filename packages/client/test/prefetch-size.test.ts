import { describe, expect, it } from '@jest/globals';
import { PrefetchSize } from '../src/consuming/receiving/prefetch-size.ts';

describe('The prefetch size', () => {
  it('starts at the concurrency and stays there if those messages are taken quickly', () => {
    const prefetch = new PrefetchSize(undefined, 3000, 400);
    expect(prefetch.size).toBe(400);
    prefetch.filled(false, 0, 400);
    prefetch.starve();
    expect(prefetch.size).toBe(400);
  });

  it('is 1 when messages are handled one at a time', () => {
    const prefetch = new PrefetchSize(undefined, 1000, 1);
    expect(prefetch.size).toBe(1);
    prefetch.filled(false, 0, 1);
    expect(prefetch.size).toBe(1);
  });

  it('is fixed when the user sets it', () => {
    const prefetch = new PrefetchSize(7, 1000, 400);
    expect(prefetch.size).toBe(7);
    prefetch.filled(true, 0, 7);
    prefetch.starve();
    expect(prefetch.size).toBe(7);
  });
});
