import { jest } from '@jest/globals';

/**
 * Replaces the clock with one that advances by 1 ms per event loop iteration, so that a stall of the machine cannot
 * change the order of timers and requests. Call this before starting a node. Socket timeouts keep the real clock.
 */
export function useLoopClock(): Disposable {
  jest.useFakeTimers({
    doNotFake: ['setImmediate', 'clearImmediate', 'nextTick', 'queueMicrotask'],
  });
  const tick = (): void => {
    next = setImmediate(tick);
    jest.advanceTimersByTime(1);
  };
  let next = setImmediate(tick);
  return {
    [Symbol.dispose]: () => {
      clearImmediate(next);
      jest.useRealTimers();
    },
  };
}
