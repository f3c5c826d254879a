// Lets an unchanged server live through months in minutes.

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

interface ClockSettings {
  /** A request for `/<ms>` on this loopback port skips that much time. */
  readonly port: number;
  /** How far the wall clock is ahead when the process starts. */
  readonly aheadMs: number;
  /** A backup runs for as long as a timer of this length, which is its deadline, is pending. */
  readonly backupDeadlineMs: number;
}

/** Node.js has no public way to shorten a timer, or to ask whether it is pending. */
type Timer = NodeJS.Timeout & Record<'_idleTimeout', number> & Record<'_destroyed', boolean>;

/** Returns a script for `node --require`. */
export const buildClockScript = (settings: ClockSettings): string =>
  `(${installClock.toString()})(${JSON.stringify(settings)});`;

/**
 * Runs inside the server, from its source text, so it must not refer to anything else in this file.
 * `new Date()` keeps the real time, because it dates the signatures that the S3 server checks.
 */
function installClock({ port, aheadMs, backupDeadlineMs }: ClockSettings): void {
  if (!process.getBuiltinModule('node:worker_threads').isMainThread) return;
  const http = process.getBuiltinModule('node:http');
  const promises = process.getBuiltinModule('node:timers/promises');
  const realSleep = promises.setTimeout;
  const wallMs = Date.now;
  const monotonicMs = performance.now.bind(performance);
  let skippedMs = 0;
  Date.now = () => wallMs() + aheadMs + skippedMs;
  performance.now = () => monotonicMs() + skippedMs;

  const dueTimes = new Map<Timer, number>();
  const listTimers = (): [Timer, number][] => {
    for (const timer of dueTimes.keys()) if (timer['_destroyed']) dueTimes.delete(timer);
    return [...dueTimes];
  };
  setInterval(listTimers, 1000).unref();
  for (const name of ['setTimeout', 'setInterval'] as const) {
    const start = globalThis[name] as (...args: unknown[]) => Timer;
    Reflect.set(globalThis, name, (callback: unknown, ms = 1, ...rest: unknown[]) => {
      const timer = start(callback, ms, ...rest);
      dueTimes.set(timer, performance.now() + ms);
      return timer;
    });
  }
  promises.setTimeout = <Value>(...[ms, value, options]: Parameters<typeof realSleep<Value>>) =>
    new Promise<Value>((resolve, reject) => {
      const { signal, ref = true } = options ?? {};
      const timer = setTimeout(() => {
        signal?.removeEventListener('abort', abort);
        resolve(value as Value);
      }, ms);
      const abort = (): void => {
        clearTimeout(timer);
        realSleep(0, value, options).catch(reject);
      };
      if (!ref) timer.unref();
      if (signal?.aborted) abort();
      else signal?.addEventListener('abort', abort, { once: true });
    });

  let openRequests = 0;
  const { request } = http;
  Reflect.set(http, 'request', (...args: Parameters<typeof request>) => {
    openRequests++;
    return request(...args).once('close', () => openRequests--);
  });

  // A skip would look like a slow disk during a write, and like a stall during a notice or a backup.
  // A child process checks the backup directory before the backup's deadline is set.
  const work = /^(?:FSReq|CloseReq|Immediate|ProcessWrap)/;
  const isBusy = (): boolean =>
    openRequests > 0 ||
    process.getActiveResourcesInfo().some((kind) => work.test(kind)) ||
    listTimers().some(([timer]) => timer['_idleTimeout'] === backupDeadlineMs);

  const skip = async (ms: number): Promise<void> => {
    while (isBusy()) await realSleep(5);
    skippedMs += ms;
    for (const [timer, dueMs] of listTimers()) {
      const length = timer['_idleTimeout'];
      timer['_idleTimeout'] = Math.max(1, Math.ceil(dueMs - performance.now()));
      timer.refresh()['_idleTimeout'] = length;
    }
    do await realSleep(5);
    while (isBusy());
  };
  http
    .createServer({ keepAliveTimeout: 0 }, ({ url = '' }, response) => {
      void skip(Number(url.slice(1))).then(() => response.end());
    })
    .listen(port, '127.0.0.1')
    .unref();
}
