// The public API of the embedded queue. Its type declarations must not depend on any other file.
import { resolve } from 'node:path';
import { inspect, types } from 'node:util';
import { NodeThread } from './node-thread.ts';
import { type NodeOptions, TIME_MS_MAX } from './protocol.ts';
import { ResumeTest } from './resume-test.ts';

export interface EmbeddedOptions {
  /** The directory for the queue's data, which is created if it is missing. By default, the data is kept in memory. */
  readonly dataDir?: string | undefined;
  /** The port on 127.0.0.1. Defaults to a free port. */
  readonly port?: number | undefined;
  /** Stops the queue's clock at this time, so that only `advance` moves it. By default, the clock follows real time. */
  readonly frozenAt?: Date | number | undefined;
  /**
   * Makes a durable handler run again from the top after every step and wait, and once more after it has returned. It
   * continues in place only while a step function is running. If a handler does not repeat its recorded calls, its job
   * becomes a dead letter, and `idle`, `advance` or else `close` rejects with advice. The option is for tests, and
   * applies to the consumers in this thread, whatever their `strictSteps`. Defaults to false.
   */
  readonly resume?: boolean | undefined;
  /** Prints the node's log to standard output. Defaults to `silent`. */
  readonly logLevel?:
    | 'trace'
    | 'debug'
    | 'info'
    | 'warn'
    | 'error'
    | 'fatal'
    | 'silent'
    | undefined;
  /** Called if the queue stops because of a fatal error, such as a disk failure. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export interface AdvanceOptions {
  /**
   * Whether to let consumers finish their messages before each move of the clock. Defaults to true. If false, the
   * leases of unsettled messages expire.
   */
  readonly waitForConsumers?: boolean | undefined;
  /** Maximum real time to wait for consumers before each move of the clock, in milliseconds. Defaults to 3,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * Real time after which a handler with a `jobTimeoutMs` counts as hung, in milliseconds. The clock then moves on and
   * can trigger the job timeout, if the consumer runs in this thread. Defaults to half of `timeoutMs`. Pass 0 if the
   * handler hangs on purpose.
   */
  readonly hangMs?: number | undefined;
}

export interface IdleOptions {
  /** The topics to wait for, as names, definitions or handles. Defaults to all topics. */
  readonly topics?: readonly (string | { readonly name: string })[] | undefined;
  /** Maximum real time to wait, in milliseconds. Defaults to 3,000. */
  readonly timeoutMs?: number | undefined;
}

/**
 * A single RRMQ node that runs inside this process. After a fatal error, every method rejects with that error, including
 * `close`. Restart the process to open the data directory again.
 *
 * `advance` and `idle` first wait for the publishes that SDK clients in the same thread have started. Await other
 * publishes yourself.
 */
export interface EmbeddedQueue extends AsyncDisposable {
  /** The URL to pass to `connect` and `rrmq --url`. The dashboard is at `/ui/`. */
  readonly url: string;
  /** Returns the time on the queue's clock. */
  now(): Promise<Date>;
  /**
   * Moves the queue's clock forward. The clock stops at every delay, retry, TTL, rate limit refill and schedule run on
   * the way, and consumers handle the resulting messages before the clock moves on. The real time that this takes
   * depends on the number of stops, not on `ms`. After a timeout, the clock stays at the current stop. Do not await
   * `advance` inside a handler, because each would wait for the other.
   *
   * Ready messages that no consumer takes within about 100 ms stay in their topic. A consumer that is still starting
   * can miss this window if it runs in another process, or if its lease is shorter than five seconds. To be sure that
   * it is running, publish a message and await `idle` first.
   *
   * Use `advance` only with data that you can discard. After a restart, the clock returns to real time, but anything
   * that expired in the simulated time stays expired.
   */
  advance(ms: number, options?: AdvanceOptions): Promise<void>;
  /**
   * Resolves when no message is being handled and none can be delivered now. Rejects after `timeoutMs` with an error
   * that names the topics with unfinished messages. It does not wait for messages that are delayed, retrying,
   * rate-limited or in a paused topic. It waits until emitted output is stored, but not until readers have received it.
   */
  idle(options?: IdleOptions): Promise<void>;
  /** Stops the node and releases its port and data directory. Close your clients first. */
  close(): Promise<void>;
}

/** Shorter than the 5-second test timeout of Jest and Vitest, whose error would not say what is unfinished. */
const TIMEOUT_MS = 3_000;

const PORT_MAX = 65_535;

/**
 * Starts a single RRMQ node inside this process, and resolves when the node accepts requests. The node runs in a worker
 * thread and keeps the process alive until you close it. It never exits the process, installs no signal handlers and
 * ignores the `RRMQ_` environment variables. You can run several queues side by side.
 *
 * An invalid or unknown option causes a `RangeError`. Other errors, also those of the queue's methods, have the name
 * `EmbeddedError` and one of these codes:
 *
 * - `timeout`: Work was still unfinished after `timeoutMs`.
 * - `invalid-parameter`: A topic does not exist, or the clock would pass the year 9999.
 * - `port-unavailable`: The node cannot listen on `port`.
 * - `data-directory`: The directory is in use, was created by `rrmq-node`, or belongs to a larger cluster.
 * - `step-conflict`: With `resume`, a handler did not repeat its recorded calls.
 * - `closed`: The queue is closed.
 * - `failed`: The runtime is Bun or Deno, or the node could not start or has stopped after a fatal error.
 */
export async function startEmbedded(options: EmbeddedOptions = {}): Promise<EmbeddedQueue> {
  const nodeOptions = parseOptions(options);
  const thread = new NodeThread();
  const url = await thread.start(nodeOptions, options.onError);
  const resumeTest = options.resume === true ? new ResumeTest(url) : undefined;
  const check = (request: Promise<unknown>): Promise<unknown> =>
    resumeTest?.check(request) ?? request;
  const close = async (): Promise<void> => {
    resumeTest?.close();
    await check(thread.close());
  };
  return {
    url,
    now: async () => new Date(await thread.request({ kind: 'now' })),
    async advance(ms, given = {}) {
      requireKnown(given, ['waitForConsumers', 'timeoutMs', 'hangMs']);
      const { waitForConsumers = true, timeoutMs = TIMEOUT_MS } = given;
      requireInteger('The time to advance', ms, TIME_MS_MAX);
      requireInteger('timeoutMs', timeoutMs, TIME_MS_MAX);
      const { hangMs = Math.floor(timeoutMs / 2) } = given;
      requireInteger('hangMs', hangMs, timeoutMs);
      if (typeof waitForConsumers !== 'boolean')
        throw invalid('waitForConsumers', 'a boolean', waitForConsumers);
      await check(thread.request({ kind: 'advance', ms, waitForConsumers, timeoutMs, hangMs }));
    },
    async idle(given = {}) {
      requireKnown(given, ['topics', 'timeoutMs']);
      const { topics, timeoutMs = TIMEOUT_MS } = given;
      requireInteger('timeoutMs', timeoutMs, TIME_MS_MAX);
      if (topics !== undefined && !isNameList(topics))
        throw invalid('topics', 'an array of topic names', topics);
      const names = topics?.map((each) => (typeof each === 'string' ? each : each.name));
      await check(thread.request({ kind: 'idle', topics: names, timeoutMs }));
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'];

function parseOptions(options: EmbeddedOptions): NodeOptions {
  requireKnown(options, ['dataDir', 'port', 'frozenAt', 'resume', 'logLevel', 'onError']);
  const { dataDir, port = 0, frozenAt, resume = false, logLevel = 'silent', onError } = options;
  if (dataDir !== undefined && (typeof dataDir !== 'string' || dataDir === ''))
    throw invalid('dataDir', 'a path', dataDir);
  if (typeof resume !== 'boolean') throw invalid('resume', 'a boolean', resume);
  if (onError !== undefined && typeof onError !== 'function')
    throw invalid('onError', 'a function', onError);
  if (!LOG_LEVELS.includes(logLevel))
    throw invalid('logLevel', `one of ${LOG_LEVELS.join(', ')}`, logLevel);
  requireInteger('port', port, PORT_MAX);
  // `instanceof` would miss a date from another realm, or one that was created before fake timers were installed.
  const frozenAtMs = types.isDate(frozenAt) ? frozenAt.getTime() : frozenAt;
  if (frozenAtMs !== undefined && !isInRange(frozenAtMs, TIME_MS_MAX))
    throw invalid('frozenAt', 'a Date or a timestamp in the years 1970 to 9999', frozenAt);
  return { dataDir: dataDir && resolve(dataDir), port, frozenAtMs, logLevel };
}

/** Rejects unknown options. Otherwise, a misspelled `dataDir` would silently keep the data in memory. */
function requireKnown(options: unknown, known: readonly string[]): void {
  const list = known.join(', ');
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw invalid('The options', `an object with any of ${list}`, options);
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new RangeError(`Unknown option "${unknown}". The options are ${list}.`);
}

const isNameList = (value: unknown): boolean =>
  Array.isArray(value) &&
  value.every((each: { name?: unknown } | null) => typeof (each?.name ?? each) === 'string');

const isInRange = (value: number, max: number): boolean =>
  Number.isInteger(value) && value >= 0 && value <= max;

function requireInteger(name: string, value: number, max: number): void {
  if (!isInRange(value, max)) throw invalid(name, `an integer from 0 to ${max}`, value);
}

const invalid = (name: string, expected: string, value: unknown): RangeError =>
  new RangeError(`${name} must be ${expected}. Received ${inspect(value)}.`);
