import { jest } from '@jest/globals';

/** Stops the clock of `steady-clock.ts` until the result is disposed of. Only `jest.advanceTimersByTime` then moves it. */
export function stopClock(): Disposable {
  jest.setTimerTickMode({ mode: 'manual' });
  return { [Symbol.dispose]: () => void jest.setTimerTickMode({ mode: 'interval', delta: 1 }) };
}
