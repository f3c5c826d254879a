/**
 * The services that shared code needs from Node.js. The web build uses `runtime.web.ts` instead of this file. Only a
 * file that has such a `.web.ts` counterpart may use Node.js modules, `Buffer` or `process`.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { randomUUID as uuid } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import * as v8 from 'node:v8';
import { type Timer, clearTimeout, setTimeout } from './timers.ts';

/** The part of `AsyncLocalStorage` that the SDK uses. */
export interface AsyncContext<Store> {
  run<Args extends unknown[], Result>(
    store: Store,
    callback: (...args: Args) => Result,
    ...args: Args
  ): Result;
  getStore(): Store | undefined;
  disable(): void;
}

/** Whether `createAsyncContext` works, which tells the code of a step function from that of its handler. */
export const HAS_ASYNC_CONTEXT: boolean = true;

/** Creates storage for a value that follows the calling code across `await`. */
export const createAsyncContext = <Store>(): AsyncContext<Store> => new AsyncLocalStorage<Store>();

/** Calls a function in an async context that was captured earlier. */
export type RunInContext = <Args extends unknown[], Result>(
  callback: (...args: Args) => Result,
  ...args: Args
) => Result;

/** Captures the caller's async context. Each callback gets a copy, because `enterWith` changes a context in place before Node.js 24. */
export function captureContext(): RunInContext {
  const captured = new AsyncResource('RrmqConsumer');
  return (callback, ...args) =>
    captured.runInAsyncScope(copyContext).runInAsyncScope(callback, undefined, ...args);
}

const copyContext = (): AsyncResource => new AsyncResource('RrmqJob');

/**
 * Reports each promise that is pending now and settles before the returned function is called.
 * Reports nothing in Bun and Deno, which lack promise hooks.
 */
export function watchPromises(onSettled: (promise: Promise<unknown>) => void): () => void {
  if ('Bun' in globalThis || 'Deno' in globalThis) return () => undefined;
  const created = new WeakSet<Promise<unknown>>();
  return v8.promiseHooks.createHook({
    init: (promise) => void created.add(promise),
    settled: (promise) => {
      if (!created.has(promise)) onSettled(promise);
    },
  }) as () => void;
}

/** Maximum number of concurrent requests that wait for a job. Each takes one of the node's connections. */
export const LONG_POLLS_MAX: number = 128;

/** Returns `hostname:pid`, except in Deno, where reading the host name needs a permission. */
export const defaultWorker = (): string | undefined =>
  'Deno' in globalThis ? undefined : `${hostname()}:${process.pid}`;

export const randomUUID = (): string => uuid();

/** Emits a process warning of the type `RrmqWarning`. `detail` is printed on the lines below `text`. */
export function emitWarning(text: string, code: string, detail?: string): void {
  process.emitWarning(text, { type: 'RrmqWarning', code, detail });
}

/** Disables the leak warning that Node.js prints when a signal has more than ten listeners. */
export function allowManyListeners(signal: AbortSignal): void {
  setMaxListeners(0, signal);
}

/** How long Bun and Deno ignore a rejection, which may travel through `finally` blocks to the end of its promise chain. */
const EXCUSED_MS = 5000;

const excused = new WeakSet<object>();
let excuseTimer: Timer | undefined;
let filteredEmit: unknown;

/** An aborted operation of Node.js has the signal's reason as its `cause`. */
const isExcused = (reason: unknown): boolean =>
  typeof reason === 'object' &&
  reason !== null &&
  (excused.has(reason) || excused.has((reason as Error).cause as object));

function endExcuse(): void {
  clearTimeout(excuseTimer);
  process.off('unhandledRejection', onUnhandledRejection);
}

function onUnhandledRejection(reason: unknown): void {
  if (isExcused(reason) || process.listenerCount('unhandledRejection') > 1) return;
  // This listener has replaced the runtime's default behavior, which the application's own errors must still get.
  endExcuse();
  void Promise.reject(reason);
}

/**
 * Keeps `error` from counting as an unhandled rejection. The SDK rejects the calls of a run that has ended, and its handler
 * may have left branches that nothing awaits. The SDK cannot reach the promise of such an async function, and a listener
 * cannot hide an event from other listeners, so this wraps `process.emit`. Every other event passes unchanged.
 */
export function excuseRejection(error: object): void {
  excused.add(error);
  const emit: unknown = Reflect.get(process, 'emit');
  if (typeof emit === 'function' && emit !== filteredEmit) {
    filteredEmit = function (this: unknown, ...args: unknown[]): unknown {
      const isHidden = args[0] === 'unhandledRejection' && isExcused(args[1]);
      return isHidden || (Reflect.apply(emit, this, args) as unknown);
    };
    Reflect.set(process, 'emit', filteredEmit);
  }
  // These runtimes end the process unless it has a listener.
  if (!('Bun' in globalThis || 'Deno' in globalThis)) return;
  endExcuse();
  process.on('unhandledRejection', onUnhandledRejection);
  excuseTimer = setTimeout(endExcuse, EXCUSED_MS).unref();
}
