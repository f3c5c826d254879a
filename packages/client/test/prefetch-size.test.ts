import { describe, expect, it } from '@jest/globals';
import { PrefetchSize } from '../src/consuming/prefetch-size.ts';

describe('Of messages a consumer', () => {
  it('asks at first for as many as it begins at once, and for so many again when they did not last', () => {
    const prefetch = new PrefetchSize(undefined, 3000, 400);
    expect(prefetch.size).toBe(400);
    prefetch.filled(false, 0, 400);
    prefetch.starve();
    expect(prefetch.size).toBe(400);
  });

  it('asks for one, and no more than that beside the one at work, when it handles them one by one', () => {
    const prefetch = new PrefetchSize(undefined, 1000, 1);
    expect(prefetch.size).toBe(1);
    prefetch.filled(false, 0, 1);
    expect(prefetch.size).toBe(1);
  });

  it('asks for as many as somebody has said', () => {
    const prefetch = new PrefetchSize(7, 1000, 400);
    expect(prefetch.size).toBe(7);
    prefetch.filled(true, 0, 7);
    prefetch.starve();
    expect(prefetch.size).toBe(7);
  });
});
