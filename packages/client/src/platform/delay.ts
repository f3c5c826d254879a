import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.ts';

interface DelayOptions {
  /** Ends the delay early. */
  readonly signal?: AbortSignal;
  /** Whether the delay keeps the process alive. Default: `true`. */
  readonly ref?: boolean;
}

/** Resolves after `ms` milliseconds of real time, or as soon as `signal` is aborted. Never rejects. */
export function delay(ms: number, { signal, ref = true }: DelayOptions = {}): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    if (!ref) timer.unref();
    signal?.addEventListener('abort', end);
  });
}

/** Any long interval would do, because its callback does nothing. */
const KEEP_ALIVE_MS = 86_400_000;

/** Keeps the process from exiting until the returned function is called. */
export function keepProcessAlive(): () => void {
  const timer = setInterval(() => undefined, KEEP_ALIVE_MS);
  return () => clearInterval(timer);
}

/** Returns a function that runs `task` at the end of the event loop iteration, once for any number of calls. */
export function coalesce(task: () => void): () => void {
  let isScheduled = false;
  const run = (): void => {
    isScheduled = false;
    task();
  };
  return () => {
    if (!isScheduled) setImmediate(run);
    isScheduled = true;
  };
}
