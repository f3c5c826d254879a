// The receive, extend and settle loop that `rrmq work` and `rrmq forward` share.
import { type Delivery, RawJson, RrmqError } from '@rrmq/client';
import { WORKER_BYTES_MAX } from '@rrmq/contract';
import type { TopicSettingsBody } from '@rrmq/contract/internal';
import { InvalidArgumentError } from 'commander';
import { computeBackoffMs } from './backoff.ts';
import type { RrmqCommand } from './command.ts';
import { toFailure } from './failure.ts';
import type { Io } from './io.ts';
import { LeaseExtender, isCancel, log, receiveBatches } from './receive-loop.ts';
import { type Session, WORKER_VARIABLE, hostName } from './session.ts';
import { Progress } from './terminal/progress.ts';
import {
  formatCount,
  formatInteger,
  formatQuantity,
  parseDuration,
  parseInteger,
} from './units.ts';

/** Command-line options of a worker. Durations are in milliseconds. */
export interface WorkerOptions {
  readonly concurrency: number;
  readonly grace: number;
  readonly untilEmpty?: true;
  readonly name?: string;
}

/** How an attempt ended, which determines how its message is settled. */
export type Outcome =
  /** `result` is JSON text within the size limit of a result. */
  | { readonly kind: 'done'; readonly result?: string | undefined }
  /** The work is done, but its result cannot be stored. `reason` is a sentence. */
  | { readonly kind: 'dropped'; readonly reason: string }
  /** The attempt did not start, or a stop has interrupted it, so the message is released without counting a failure. */
  | { readonly kind: 'skipped' }
  | { readonly kind: 'postponed'; readonly reason: string; readonly delayMs: number }
  | {
      readonly kind: 'failed' | 'rejected';
      /** A short phrase for the log. */
      readonly summary: string;
      readonly reason: string;
      /** Minimum delay before the retry. A longer backoff still applies. */
      readonly delayMsMin?: number | undefined;
    };

/** The processing of one delivery, such as a child process or an HTTP request. */
export interface Attempt {
  readonly outcome: Promise<Outcome>;
  /** Whether the work has ended, even if `outcome` has not resolved yet. */
  readonly hasEnded: () => boolean;
  /** Asks the attempt to end early. */
  readonly stop: () => void;
  /** Ends the attempt immediately. */
  readonly kill: () => void;
}

/** The functions that a worker offers to its attempts. */
export interface WorkerControl {
  /** Aborted once the worker stops receiving messages. */
  readonly ending: AbortSignal;
  /** Stops receiving messages. The command ends once the running attempts finish, and fails with `error` if given. */
  readonly end: (error?: unknown) => void;
  /** Starts no attempts for `ms` milliseconds, and leaves the messages to other workers. */
  readonly pause: (ms: number) => void;
  readonly log: (sentence: string) => void;
  /** Erases the progress line, so that other output starts on an empty line. */
  readonly clearProgress: () => void;
}

interface Work extends WorkerOptions {
  readonly topic: string;
  /** The word for an attempt in log lines, such as "handler". */
  readonly noun: string;
  /** The longest time that an attempt can take to end after `stop`. */
  readonly stopMs: number;
  /** Returns whether attempts are expected to fail. Only one then runs at a time. */
  readonly isProbing?: () => boolean;
  readonly start: (delivery: Delivery, control: WorkerControl) => Attempt;
}

/**
 * Default for `--grace`. This value keeps the whole shutdown within the 30 s that Kubernetes allows before killing a
 * pod.
 */
const GRACE_MS = 20_000;

/** How often the progress line is redrawn. Regular redraws keep the line current while slow attempts are running. */
const PROGRESS_MS = 500;

/** Time allowed for releasing messages after their attempts are stopped. A healthy cluster needs far less. */
const RELEASE_MS = 2000;

/** Adds the options of `WorkerOptions`. `nouns` is the plural word for an attempt. */
export function addWorkerOptions(command: RrmqCommand, nouns: string): RrmqCommand {
  return command
    .option(
      '-c, --concurrency <n>',
      `Number of ${nouns} to run concurrently`,
      parseInteger(1, 1000),
      1,
    )
    .option(
      '--grace <duration>',
      `Time that running ${nouns} get to finish after Ctrl-C or SIGTERM (default: 20s)`,
      parseDuration,
      GRACE_MS,
    )
    .option(
      '--name <name>',
      'Worker name for `rrmq workers` and completed jobs (default: RRMQ_WORKER, or hostname:pid)',
      parseName,
    )
    .option('--until-empty', 'Exit when the topic has no ready or leased jobs');
}

export function workerNameOf(io: Io, { name }: WorkerOptions): string {
  return name ?? (io.env[WORKER_VARIABLE] || `${hostName()}:${process.pid}`);
}

function parseName(name: string): string {
  if (name !== '' && Buffer.byteLength(name) <= WORKER_BYTES_MAX) return name;
  throw new InvalidArgumentError(`It must be 1 to ${WORKER_BYTES_MAX} bytes long.`);
}

/** Starts an attempt for each message until the command is stopped. */
export async function runWorker(session: Session, work: Work): Promise<void> {
  const { io, client, output, call } = session;
  const { settings } = await client.topics.get(work.topic, call);
  const worker = new Worker(session, work, settings);
  const stop = (): void => worker.stop();
  const kill = (): void => worker.kill();
  io.stop.addEventListener('abort', stop);
  io.stopNow.addEventListener('abort', kill);
  try {
    await worker.run();
  } finally {
    io.stop.removeEventListener('abort', stop);
    io.stopNow.removeEventListener('abort', kill);
  }
  await output.note(worker.summary);
}

/** A message whose attempt is running. */
interface Running {
  /** Resolves once the message is settled, or once the worker gives up on it during shutdown. */
  readonly done: Promise<void>;
  readonly abandon: () => void;
}

/** Runs attempts and settles each message according to the outcome of its attempt. */
class Worker {
  readonly #session: Session;
  readonly #work: Work;
  readonly #leases: LeaseExtender;
  readonly #running = new Map<Attempt, Running>();
  /** Attempts that were stopped because their lease was lost. Such an attempt has not finished, whatever it reports. */
  readonly #unleased = new WeakSet<Attempt>();
  readonly #counts = { done: 0, failed: 0, later: 0, cancelled: 0 };
  readonly #progress: Progress;
  /** Aborting this controller stops the receive loop. */
  readonly #end = new AbortController();
  readonly #control: WorkerControl;
  /** The topic's settings when they were last read. */
  #settings: TopicSettingsBody;
  /** The end of the current pause on the monotonic clock. */
  #pausedUntilMs = 0;
  #grace: NodeJS.Timeout | undefined;
  /** Set once attempts are being killed. From then on, a failed attempt releases its message. */
  #isKilling = false;
  /** The fatal error that stopped the worker, if any. */
  #failure: unknown;

  constructor(session: Session, work: Work, settings: TopicSettingsBody) {
    this.#session = session;
    this.#work = work;
    this.#settings = settings;
    this.#leases = new LeaseExtender(settings.leaseMs);
    this.#progress = new Progress(
      session.io,
      ({ seconds }) =>
        `${this.summary}, ${this.#running.size} running  ${formatCount(this.#counts.done / seconds)}/s`,
    );
    this.#control = {
      ending: this.#end.signal,
      end: (error) => {
        this.#failure ??= error;
        this.#end.abort();
      },
      pause: (ms) => {
        this.#pausedUntilMs = Math.max(this.#pausedUntilMs, performance.now() + ms);
      },
      log: (sentence) => this.#log(sentence),
      clearProgress: () => this.#progress.end(),
    };
  }

  get summary(): string {
    const { done, failed, later, cancelled } = this.#counts;
    return [
      `${formatInteger(done)} done`,
      `${formatInteger(failed)} failed`,
      ...(later === 0 ? [] : [`${formatInteger(later)} postponed`]),
      ...(cancelled === 0 ? [] : [`${formatInteger(cancelled)} canceled`]),
    ].join(', ');
  }

  /**
   * Runs the receive loop. This worker requests only as many messages as it can start handling, so that other workers
   * get the rest.
   */
  async run(): Promise<void> {
    const { topic, concurrency, untilEmpty = false, isProbing } = this.#work;
    const freeSlots = (): number => (isProbing?.() ? 1 : concurrency) - this.#running.size;
    const { signal } = this.#end;
    const ticker = setInterval(() => this.#progress.step(0), PROGRESS_MS);
    try {
      for await (const batch of receiveBatches(this.#session, {
        topic,
        // Probing can start while the loop waits.
        capacity: () => Math.max(1, freeSlots()),
        untilEmpty,
        leaseMs: this.#leases.leaseMs,
        pausedMs: () => this.#pausedUntilMs - performance.now(),
        signal,
      })) {
        for (const delivery of batch) this.#start(delivery);
        while (freeSlots() <= 0) await Promise.race(this.#pending());
      }
    } finally {
      await Promise.all(this.#pending());
      clearTimeout(this.#grace);
      clearInterval(ticker);
      this.#leases.end();
      this.#progress.end();
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Stops receiving messages and gives running attempts the grace period to finish. */
  stop(): void {
    const { grace, stopMs, noun } = this.#work;
    this.#end.abort();
    this.#grace ??= setTimeout(() => {
      this.#isKilling = true;
      for (const attempt of this.#running.keys()) attempt.stop();
      this.#grace = setTimeout(() => {
        for (const { abandon } of this.#running.values()) abandon();
      }, stopMs + RELEASE_MS);
    }, grace);
    if (this.#running.size > 0) {
      this.#log(
        `Waiting for ${formatQuantity(this.#running.size, noun)} to finish. Press Ctrl-C again to stop immediately.`,
      );
    }
  }

  /** Kills the attempts and releases their messages. */
  kill(): void {
    this.#isKilling = true;
    for (const attempt of this.#running.keys()) attempt.kill();
    this.#session.io.delayExit(Promise.all(this.#pending()).then(() => this.#progress.end()));
  }

  #start(delivery: Delivery): void {
    const attempt = this.#work.start(delivery, this.#control);
    this.#leases.hold(delivery, () => {
      if (attempt.hasEnded()) return;
      this.#unleased.add(attempt);
      attempt.stop();
    });
    let abandon = (): void => undefined;
    const settled = new Promise<void>((resolve) => {
      abandon = resolve;
      void this.#conclude(delivery, attempt).finally(resolve);
    });
    const done = settled.finally(() => {
      this.#leases.remove(delivery);
      this.#running.delete(attempt);
      this.#progress.step();
    });
    this.#running.set(attempt, { done, abandon });
  }

  #pending(): Promise<void>[] {
    return [...this.#running.values()].map(({ done }) => done);
  }

  /** Waits for the attempt to end and settles its message. Never rejects. */
  async #conclude(delivery: Delivery, attempt: Attempt): Promise<void> {
    try {
      const outcome = await attempt.outcome;
      if (!this.#unleased.has(attempt)) return await this.#settle(delivery, outcome);
      // If the message was canceled or redelivered, the release fails with an error that says so.
      await delivery.release();
      this.#log(
        `The ${this.#work.noun} for job ${delivery.id} was stopped because its lease could not be extended.`,
      );
    } catch (error) {
      if (isCancel(error)) {
        this.#counts.cancelled += 1;
        this.#log(`Job ${delivery.id} was canceled.`);
      }
      // The message is redelivered when its lease expires, so the worker can continue.
      else
        this.#log(
          `Cannot report the result of job ${delivery.id} to the cluster. ${toFailure(error).message}`,
        );
    }
  }

  async #settle(delivery: Delivery, outcome: Outcome): Promise<void> {
    if (outcome.kind === 'done') return this.#complete(delivery, outcome.result);
    if (outcome.kind === 'dropped') return this.#dropResult(delivery, outcome.reason);
    if (outcome.kind === 'skipped' || this.#isKilling) return delivery.release();
    const { reason } = outcome;
    const delayMs =
      outcome.kind === 'postponed'
        ? outcome.delayMs
        : await this.#lengthenBackoff(delivery, outcome.delayMsMin);
    await (outcome.kind === 'rejected'
      ? delivery.reject(reason)
      : delivery.nack({ delayMs, reason }));
    if (outcome.kind === 'postponed') {
      this.#counts.later += 1;
      return;
    }
    this.#counts.failed += 1;
    const what = outcome.kind === 'rejected' ? 'was rejected' : 'failed';
    this.#log(`Job ${delivery.id} ${what} (${outcome.summary}).`);
  }

  /** Returns a retry delay of at least `delayMsMin`. Without a minimum, the cluster chooses the delay. */
  async #lengthenBackoff(delivery: Delivery, delayMsMin?: number): Promise<number | undefined> {
    if (delayMsMin === undefined) return undefined;
    const { client, call } = this.#session;
    // Operators often raise the backoff during an outage, while this worker is running.
    const topic = await client.topics.get(this.#work.topic, call).catch(() => undefined);
    this.#settings = topic?.settings ?? this.#settings;
    return Math.max(delayMsMin, computeBackoffMs(this.#settings, delivery));
  }

  async #complete(delivery: Delivery, result: string | undefined): Promise<void> {
    const isStored = result !== undefined && delivery.keepsResult;
    try {
      await delivery.ack(isStored ? { result: new RawJson(result) } : undefined);
      this.#counts.done += 1;
    } catch (error) {
      if (!isStored || !(error instanceof RrmqError) || error.code !== 'invalid-body') throw error;
      await this.#dropResult(delivery, error.reason);
    }
  }

  /** Acks a message with the reason why it has no result. As in the SDK, only a flow step fails because of that. */
  async #dropResult(delivery: Delivery, reason: string): Promise<void> {
    if (delivery.flow !== undefined) {
      const text = `${reason} The handler has finished its work, which a redrive would repeat.`;
      return this.#settle(delivery, { kind: 'rejected', summary: 'invalid result', reason: text });
    }
    this.#log(`Job ${delivery.id} is acked without a result. ${reason}`);
    await delivery.ack({ droppedResult: { reason } });
    this.#counts.done += 1;
  }

  #log(sentence: string): void {
    this.#progress.end();
    void log(this.#session.io, sentence);
  }
}
