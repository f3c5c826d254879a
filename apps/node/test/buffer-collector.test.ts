import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { describe, expect, it, jest } from '@jest/globals';
import { collectBuffersIfNeeded, startCollectingBuffers } from '../src/process/buffer-collector.ts';

const BODY_BYTES = 8 * 2 ** 20;

describe('the buffer collector', () => {
  it('bounds the garbage of a loop that never yields', () => {
    setFlagsFromString('--expose-gc');
    jest.useFakeTimers();
    startCollectingBuffers(BODY_BYTES);
    jest.useRealTimers();
    const before = getHeapStatistics().external_memory;
    const sizes = Array.from({ length: 16 }, () => {
      collectBuffersIfNeeded();
      Buffer.allocUnsafeSlow(BODY_BYTES);
      return getHeapStatistics().external_memory;
    });
    expect(Math.max(...sizes) - before).toBeLessThan(3.5 * BODY_BYTES);
  });
});
