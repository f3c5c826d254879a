import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import promises from 'node:timers/promises';
import { Simulation, Timer, roundDelay } from './simulation.ts';

/** The Unix time at which every simulation starts. */
const EPOCH_MS = Date.UTC(2030, 0, 1);

type Callback = (...args: unknown[]) => void;

const start = (callback: () => void, ms: number, repeats = false): Timer =>
  new Timer(Simulation.active.running, callback, ms, repeats);

const clear = (timer?: Timer): void => timer?.clear();

function randomBytes(length: number): Buffer {
  const { random } = Simulation.active;
  return Buffer.from(Array.from({ length }, () => random.between(0, 255)));
}

const randomUUID = (): string =>
  randomBytes(16)
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

/**
 * Gives this Node.js process the timers, the clocks and the random numbers of the active simulation, for good. Call it
 * before the SDK loads and captures them. A timer belongs to the simulated process that starts it.
 */
export function replaceGlobals(): void {
  const simulated = {
    setTimeout: (callback: Callback, ms?: number, ...args: unknown[]) =>
      start(() => callback(...args), roundDelay(ms)),
    setInterval: (callback: Callback, ms?: number) => start(callback, roundDelay(ms), true),
    setImmediate: (callback: Callback, ...args: unknown[]) => start(() => callback(...args), 0),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  };
  Object.assign(globalThis, simulated);
  Object.assign(timers, simulated);
  Object.assign(promises, {
    setTimeout: (ms?: number, value?: unknown) =>
      new Promise((resolve) => void simulated.setTimeout(resolve, ms, value)),
    setImmediate: (value?: unknown) =>
      new Promise((resolve) => void simulated.setImmediate(resolve, value)),
  });
  Object.assign(crypto, { randomBytes, randomUUID });
  performance.now = () => Simulation.active.nowMs;
  performance.eventLoopUtilization = () => ({ idle: 1, active: 0, utilization: 0 });
  Date.now = () => EPOCH_MS + Simulation.active.nowMs;
  Math.random = () => Simulation.active.random.next();
  // Workers send the stacks of errors, whose lower frames belong to the real event loop. The bundle's path also varies.
  Error.stackTraceLimit = 1;
  Error.prepareStackTrace = (error, frames) =>
    [String(error), ...frames.map((frame) => frame.getFunctionName())].join('\n    at ');
  syncBuiltinESMExports();
}
