import { type Delivery, RrmqError } from '@rrmq/client';
import { describeError } from './hints.ts';
import { type Io, pause, tryWrite } from './io.ts';
import type { Session } from './session.ts';
import { onOneLine } from './terminal/text.ts';

/** Long-poll timeout of each receive request. */
const WAIT_MS = 20_000;

/**
 * With `--until-empty`, the loop waits only while the topic has jobs that it cannot receive. Each wait is twice as long
 * as the previous one, within these limits.
 */
const POLL_MS = { min: 10, max: 500 };

/** Delay before retrying after a transient error. */
const RETRY_MS = 1000;

interface ReceiveLoop {
  readonly topic: string;
  /** Returns how many messages the caller can accept now, at least 1. */
  readonly capacity: () => number;
  /**
   * Whether to stop once the topic has no ready or leased messages. Leased messages matter because they may be
   * redelivered.
   */
  readonly untilEmpty: boolean;
  /**
   * Whether to mark the messages as prefetched. If the command crashes before processing a prefetched message, that
   * message's failure count does not increase.
   */
  readonly ahead?: boolean;
  /** Lease duration. Defaults to the topic's setting. */
  readonly leaseMs?: number;
  /** Returns how many milliseconds remain of a pause, during which the loop holds no messages. */
  readonly pausedMs?: () => number;
  /** Stops the loop immediately when aborted. */
  readonly signal: AbortSignal;
}

/** Yields batches of messages from a topic until stopped. Logs and retries transient errors, and throws all others. */
export async function* receiveBatches(
  session: Session,
  { topic: name, capacity, untilEmpty, ahead, leaseMs, pausedMs = () => 0, signal }: ReceiveLoop,
): AsyncGenerator<Delivery[]> {
  const { io, client } = session;
  const topic = client.topic(name);
  const waitMsMax = untilEmpty ? POLL_MS.max : WAIT_MS;
  let waitMs = untilEmpty ? 0 : WAIT_MS;
  while (!signal.aborted) {
    try {
      const leftMs = pausedMs();
      if (leftMs > 0) {
        await pause(Math.min(leftMs, waitMsMax), signal);
        if (untilEmpty && (await countJobs(session, name)).active === 0) return;
        continue;
      }
      const deliveries = await topic.receive({ max: capacity(), waitMs, ahead, leaseMs, signal });
      const hasWaitedLongest = waitMs === waitMsMax;
      if (untilEmpty)
        waitMs = deliveries.length > 0 ? 0 : Math.min(Math.max(2 * waitMs, POLL_MS.min), waitMsMax);
      // A pause does not abort a pending request, because messages in a lost response would stay leased.
      if (pausedMs() > 0) await Promise.allSettled(deliveries.map((each) => each.release()));
      else if (deliveries.length > 0) yield deliveries;
      else if (untilEmpty) {
        const { active, upcoming } = await countJobs(session, name);
        if (active === 0 && (upcoming === 0 || hasWaitedLongest)) return;
        // One full wait lets a retry with a short backoff, or the next job of a redrive, run.
        if (active === 0) waitMs = waitMsMax;
      }
    } catch (error) {
      if (signal.aborted) return;
      // A leader with no disk space at all refuses even receive requests.
      if (!(error instanceof RrmqError) || !(error.retryable || error.code === 'disk-full'))
        throw error;
      await log(io, `Cannot receive from "${name}", retrying. ${describeError(error)}`);
      await pause(RETRY_MS, signal);
    }
  }
}

/** Counts the jobs that are ready or leased, and those that may become ready later. */
async function countJobs(
  { client, call }: Session,
  topic: string,
): Promise<Record<'active' | 'upcoming', number>> {
  const { stats, redrive } = await client.topics.get(topic, call);
  const { ready, leased, delayed, waitingMessages = 0 } = stats;
  const returning = redrive?.to === topic ? redrive.remaining : 0;
  return { active: ready + leased, upcoming: delayed + waitingMessages + returning };
}

/** Writes a log line to standard error. */
export function log(io: Io, sentence: string): Promise<void> {
  return tryWrite(io.stderr, `rrmq: ${onOneLine(sentence)}\n`);
}

/**
 * Number of extensions per lease duration. Extending this often leaves time to retry a failed extension before the
 * lease expires.
 */
const EXTENSIONS = 3;

/** A lease that is being extended. */
interface Held {
  readonly onLost: (() => void) | undefined;
  /** Fires if the lease expires without a successful extension. */
  expiry: NodeJS.Timeout | undefined;
}

/** Periodically extends the leases of messages that are being processed. */
export class LeaseExtender {
  readonly #held = new Map<Delivery, Held>();
  readonly leaseMs: number;
  readonly #timer: NodeJS.Timeout;

  /** @param leaseMs The topic's lease duration. */
  constructor(leaseMs: number) {
    this.leaseMs = leaseMs;
    this.#timer = setInterval(() => this.#extend(), leaseMs / EXTENSIONS).unref();
  }

  /** Starts extending a lease. Calls `onLost` if the message is canceled, or if the lease is lost or runs out. */
  hold(delivery: Delivery, onLost?: () => void): void {
    this.#held.set(delivery, { onLost, expiry: undefined });
    this.#watch(delivery, performance.now());
  }

  remove(delivery: Delivery): void {
    clearTimeout(this.#held.get(delivery)?.expiry);
    this.#held.delete(delivery);
  }

  end(): void {
    clearInterval(this.#timer);
  }

  #extend(): void {
    const sentMs = performance.now();
    for (const delivery of this.#held.keys()) {
      delivery.extend(this.leaseMs).then(
        () => this.#watch(delivery, sentMs),
        (error: unknown) => {
          // After any other error, the next extension may still succeed.
          if (isLeaseLoss(error)) this.#lose(delivery);
        },
      );
    }
  }

  /** Restarts the expiry timer of a lease that was granted or extended at `sinceMs`. */
  #watch(delivery: Delivery, sinceMs: number): void {
    const held = this.#held.get(delivery);
    if (held?.onLost === undefined) return;
    clearTimeout(held.expiry);
    const leftMs = Math.max(0, sinceMs + this.leaseMs - performance.now());
    held.expiry = setTimeout(() => this.#lose(delivery), leftMs).unref();
  }

  #lose(delivery: Delivery): void {
    const onLost = this.#held.get(delivery)?.onLost;
    this.remove(delivery);
    onLost?.();
  }
}

const LOST_CODES: ReadonlySet<string> = new Set(['cancelled', 'lease-lost', 'settled-otherwise']);

export const isLeaseLoss = (error: unknown): boolean =>
  error instanceof RrmqError && LOST_CODES.has(error.code);

export const isCancel = (error: unknown): boolean =>
  error instanceof RrmqError && error.code === 'cancelled';
