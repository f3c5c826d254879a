/**
 * The SDK's timers and clock, which keep running while a test uses fake timers. Import them in place of the globals
 * with the same names. This file is the SDK's clock port: a simulator installs its own clock before the SDK loads, and
 * lint rules keep every other clock out of the consumer and the step engine.
 *
 * Jest replaces only the globals, so the functions come from `node:timers`. Vitest and `node:test` also patch that
 * module, so the functions are captured when the SDK loads. The web build uses `timers.web.ts` instead of this file.
 */
import { performance as clock } from 'node:perf_hooks';
import timers from 'node:timers';

/** A running timeout or interval. */
export interface Timer {
  /** Lets the process exit while the timer is running. */
  unref(): Timer;
}

type StartTimer = (callback: () => void, ms: number) => Timer;
type StopTimer = (timer: Timer | undefined) => void;

export const setTimeout: StartTimer = timers.setTimeout;
export const clearTimeout = timers.clearTimeout as StopTimer;
export const setInterval: StartTimer = timers.setInterval;
export const clearInterval = timers.clearInterval as StopTimer;
export const setImmediate: (callback: () => void) => void = timers.setImmediate;
export const performance: { now(): number } = { now: clock.now.bind(clock) };
