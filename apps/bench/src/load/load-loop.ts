import { setTimeout as delay } from 'node:timers/promises';
import { poll, stopwatch } from '../waiting.ts';

/** Counts and latency percentiles from one period of load. */
export type LoadResult = ReturnType<Tally['result']>;

/** The latency histogram has logarithmic buckets that are 0.1% wide and cover 1 µs to 8 minutes. */
const BUCKETS_PER_E = 1000;
const BUCKETS = 20_000;

/**
 * Counts responses and records their latencies. This class has its own histogram, because the one built into Node.js
 * would distort the results at a million samples per second.
 */
export class Tally {
  /** Number of successful calls. A batch is counted once for each of its messages. */
  requests = 0;
  /** Number of failed calls. */
  errors = 0;
  #firstError: string | undefined;
  readonly #buckets = new Uint32Array(BUCKETS);
  readonly #elapsedMs = stopwatch();

  record(latencyMs: number, messages = 1): void {
    this.requests += messages;
    const exact = Math.log(Math.max(1, latencyMs * 1000)) * BUCKETS_PER_E;
    const bucket = Math.min(BUCKETS - 1, Math.round(exact));
    this.#buckets[bucket] = (this.#buckets[bucket] ?? 0) + 1;
  }

  fail(error: unknown): void {
    this.errors++;
    this.#firstError ??= String(error);
  }

  result() {
    const seconds = this.#elapsedMs() / 1000;
    const { requests, errors } = this;
    const total = this.#buckets.reduce((a, b) => a + b);
    const msAt = (percent: number) => {
      let rank = Math.ceil((percent / 100) * total);
      const bucket = this.#buckets.findIndex((count) => (rank -= count) <= 0);
      return total === 0 ? NaN : Math.exp(bucket / BUCKETS_PER_E) / 1000;
    };
    const latencies = { p50Ms: msAt(50), p99Ms: msAt(99), p999Ms: msAt(99.9), maxMs: msAt(100) };
    return {
      requests,
      seconds,
      errors,
      firstError: this.#firstError,
      ...latencies,
    };
  }
}

export const perSecond = ({ requests, seconds }: LoadResult): number => requests / seconds;

/**
 * A function that sends one request with the given number of messages. Calls to the same function never overlap. If a call rejects, the function is not
 * called again.
 */
export type Caller = (messages: number) => Promise<unknown>;

interface Limits {
  readonly seconds: number;
  /** The load ends early after this many messages. */
  readonly messagesMax?: number;
  readonly messagesPerCall?: number;
}

/** Generates closed-loop load: each caller sends its next request as soon as the previous one completes. */
export async function closedLoop(
  callers: readonly Caller[],
  { seconds, messagesMax = Infinity, messagesPerCall = 1 }: Limits,
): Promise<LoadResult> {
  const tally = new Tally();
  const endMs = performance.now() + seconds * 1000;
  let called = 0;
  const keepBusy = async (call: Caller) => {
    for (let calledMs = performance.now(); calledMs < endMs && called < messagesMax;) {
      const messages = Math.min(messagesPerCall, messagesMax - called);
      called += messages;
      await call(messages);
      const nowMs = performance.now();
      tally.record(nowMs - calledMs, messages);
      calledMs = nowMs;
    }
  };
  await Promise.all(callers.map((call) => keepBusy(call).catch((error) => tally.fail(error))));
  return tally.result();
}

/**
 * Expected lateness of Node.js timers, in milliseconds. A delay of up to this length is not counted as server latency,
 * unless the request also had to wait for a free connection.
 */
const TIMER_MS = 1;

/**
 * Generates open-loop load. Requests start on a schedule, and latency is measured from the scheduled time. This avoids
 * coordinated omission, which would hide server stalls. If all callers are busy, a request waits for the first free
 * one.
 */
export async function openLoop(
  callers: readonly Caller[],
  seconds: number,
  callsPerSecond: number,
): Promise<LoadResult> {
  const tally = new Tally();
  const free = [...callers];
  const gapMs = 1000 / callsPerSecond;
  const startMs = performance.now();
  const endMs = startMs + seconds * 1000;
  let dueMs = startMs + gapMs;

  const send = async (call: Caller, fromMs: number) => {
    await call(1);
    const nowMs = performance.now();
    tally.record(nowMs - fromMs);
    free.push(call);
    sendDue(nowMs, free.length > 1 ? TIMER_MS : 0);
  };
  const sendDue = (nowMs: number, toleranceMs: number) => {
    for (; dueMs <= nowMs && dueMs < endMs; dueMs += gapMs) {
      const call = free.shift();
      if (call === undefined) return;
      send(call, Math.min(nowMs, dueMs + toleranceMs)).catch((error) => tally.fail(error));
    }
  };

  while (performance.now() < endMs) {
    await delay(Math.max(TIMER_MS, Math.min(dueMs, endMs) - performance.now()));
    sendDue(performance.now(), TIMER_MS);
  }
  // For each request that was never sent, record the time from when it was due to the end of the load. This is a lower
  // bound on the request's latency.
  for (; dueMs < endMs; dueMs += gapMs) {
    tally.record(endMs - dueMs, 0);
  }
  await poll('the last response', () => free.length + tally.errors === callers.length, {
    everyMs: 1,
  });
  return tally.result();
}
