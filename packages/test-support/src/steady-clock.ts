/**
 * Replaces the clock with one that stops while the process stalls. It advances by at most 1 ms per event loop iteration,
 * so a busy machine cannot change the order of timers and in-process requests.
 *
 * The test environment loads this file before each in-process test file of the SDK and the HTTP server.
 */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import perfHooks from 'node:perf_hooks';
import timers from 'node:timers';
import timerPromises from 'node:timers/promises';
import threads from 'node:worker_threads';
import { jest } from '@jest/globals';

jest.useFakeTimers({
  advanceTimers: 1,
  doNotFake: ['setImmediate', 'clearImmediate', 'nextTick', 'queueMicrotask'],
});

/** Replaces some exports of a built-in module, because Jest replaces only the globals. */
function replaceExports<T extends object>(
  name: string,
  real: T,
  exports: Partial<Record<keyof T, unknown>>,
): void {
  const replaced = { ...real, ...exports };
  jest.unstable_mockModule(name, () => ({ ...replaced, default: replaced }));
}

replaceExports('node:timers', timers, { setTimeout, clearTimeout, setInterval, clearInterval });

replaceExports('node:timers/promises', timerPromises, {
  setTimeout: (ms = 1, value?: unknown, options: { signal?: AbortSignal } = {}) =>
    new Promise((resolve) => {
      const { signal } = options;
      // The real function creates the rejection that callers expect after an abort.
      const abort = (): void => resolve(timerPromises.setTimeout(ms, value, options));
      if (signal?.aborted === true) return abort();
      signal?.addEventListener('abort', abort, { once: true });
      setTimeout(() => {
        signal?.removeEventListener('abort', abort);
        resolve(value);
      }, ms);
    }),
});

replaceExports('node:perf_hooks', perfHooks, {
  performance: {
    now: () => performance.now(),
    eventLoopUtilization: perfHooks.performance.eventLoopUtilization,
  },
});

/** A thread that exits without running its code. */
function createEndedThread(): EventEmitter {
  const thread = Object.assign(new EventEmitter(), { postMessage() {}, terminate() {} });
  queueMicrotask(() => thread.emit('exit', 0));
  return thread;
}

// The SDK's lease thread would mistake this clock for a blocked handler. The SDK also works without
// that thread, but warns if it is refused. Only the lease thread passes its code as a string.
replaceExports('node:worker_threads', threads, {
  Worker: function replaceThread(_: unknown, options?: threads.WorkerOptions): EventEmitter {
    if (options?.eval === true) return createEndedThread();
    throw new Error('A worker thread has the real clock. Add "@real-clock" to this test file.');
  },
});

// The SDK's sources bundle that code with esbuild, which would start a thread of its own.
process.env['ESBUILD_WORKER_THREADS'] = '0';

/** The private key under which a socket keeps the timer that each read and write refreshes. */
const IDLE_TIMER = Object.getOwnPropertySymbols(new Socket()).find(
  ({ description }) => description === 'timeout',
);
assert(IDLE_TIMER, 'This version of Node.js keeps the idle timer of a socket elsewhere.');

const clearIdleTimer = function (this: Socket): void {
  const timer = Reflect.get(this, IDLE_TIMER) as NodeJS.Timeout | null;
  clearTimeout(timer ?? undefined);
};

// With real idle timeouts, a request would time out while a scripted node waits on this clock. Node.js offers no other
// way to replace them. The test environment restores the method.
Socket.prototype.setTimeout = function setIdleTimeout(this: Socket, ms, callback) {
  if (this.destroyed) return this;
  clearIdleTimer.call(this);
  this.off('close', clearIdleTimer).on('close', clearIdleTimer);
  if (callback !== undefined) this[ms === 0 ? 'off' : 'once']('timeout', callback);
  const expire = (): void => {
    const onTimeout = Reflect.get(this, '_onTimeout') as () => void;
    if (!this.destroyed) onTimeout.call(this);
  };
  return Object.assign(this, {
    timeout: ms,
    [IDLE_TIMER]: ms === 0 ? null : setTimeout(expire, ms),
  });
};
