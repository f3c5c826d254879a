/** The web build's replacements for the services of Node.js. */
import type { AsyncContext, RunInContext } from './runtime.ts';

export const HAS_ASYNC_CONTEXT: boolean = false;

/** Creates storage that stays empty, because browsers cannot follow code across `await`. */
export const createAsyncContext = <Store>(): AsyncContext<Store> => ({
  run: (_store, callback, ...args) => callback(...args),
  getStore: () => undefined,
  disable: () => undefined,
});

export const captureContext =
  (): RunInContext =>
  (callback, ...args) =>
    callback(...args);

/** Reports nothing, because browsers have no promise hooks. */
export function watchPromises(_onSettled: (promise: Promise<unknown>) => void): () => void {
  return () => undefined;
}

/** Browsers open at most six HTTP/1.1 connections to a host, and other calls need some of them. */
export const LONG_POLLS_MAX: number = 3;

export const defaultWorker = (): string | undefined => undefined;

/** Returns 128 random bits in hexadecimal. Browsers offer `crypto.randomUUID` only to HTTPS pages. */
export function randomUUID(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

export function emitWarning(text: string, code: string, detail?: string): void {
  console.warn(`[${code}] RrmqWarning: ${text}${detail === undefined ? '' : `\n${detail}`}`);
}

/** Does nothing, because only Node.js limits the number of listeners. */
export function allowManyListeners(_signal: AbortSignal): void {}

/** Does nothing, because a browser only logs an unhandled rejection. */
export function excuseRejection(_error: object): void {}
