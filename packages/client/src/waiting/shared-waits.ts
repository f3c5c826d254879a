import { WAITS_PER_CALL_MAX } from '@rrmq/contract';
import type { WaitOutcomeBody } from '@rrmq/contract/internal';
import { LONG_POLLS_MAX } from '../platform/runtime.ts';
import { performance, setTimeout } from '../platform/timers.ts';
import type { CallScope } from '../transport/call-scope.ts';
import { type EventStreams, toProblemError } from './event-streams.ts';
import { type WaitTarget, type Outcome, isShareable } from './wait-target.ts';

/** How long new waits are collected for one stream. This bounds the rate of new connections. */
const COLLECT_MS = 5;

/** How long to use only the fallback after a node or a proxy has refused a stream. */
const REFUSED_MS = 60_000;

/** Above this number, streams are merged whatever their sizes, because a browser has few connections. */
const STREAMS_MAX = Math.floor(LONG_POLLS_MAX / 2);

interface Waiter {
  readonly params: WaitTarget;
  readonly resolve: (outcome: Outcome | undefined) => void;
  readonly reject: (error: unknown) => void;
  stream: Stream | undefined;
}

interface Stream {
  readonly waiters: Set<Waiter>;
  readonly controller: AbortController;
}

/**
 * Waits for many jobs and flows on a few connections. A stream cannot take more waits once it is open, so a new stream
 * replaces those that are no larger, like a carry in a binary counter. Each wait is therefore sent O(log n) times.
 */
export class SharedWaits {
  readonly #events: EventStreams;
  readonly #collected = new Set<Waiter>();
  readonly #streams = new Set<Stream>();
  #isCollecting = false;
  #refusedUntilMs = 0;

  constructor(events: EventStreams) {
    this.#events = events;
  }

  /** Resolves to the finished job or flow, or to `undefined` if the caller must use the fallback. */
  async wait(params: WaitTarget, scope: CallScope): Promise<Outcome | undefined> {
    if (performance.now() < this.#refusedUntilMs || !isShareable(params)) return undefined;
    let waiter: Waiter;
    const outcome = new Promise<Outcome | undefined>((resolve, reject) => {
      waiter = { params, resolve, reject, stream: undefined };
      this.#collected.add(waiter);
    });
    if (!this.#isCollecting) setTimeout(() => this.#flush(), COLLECT_MS);
    this.#isCollecting = true;
    return scope.race(outcome).finally(() => {
      this.#collected.delete(waiter);
      waiter.stream?.waiters.delete(waiter);
      if (waiter.stream?.waiters.size === 0) this.#close(waiter.stream);
    });
  }

  #flush(): void {
    const collected = [...this.#collected];
    this.#collected.clear();
    this.#isCollecting = false;
    while (collected.length > 0) {
      const waiters = collected.splice(0, WAITS_PER_CALL_MAX);
      for (const other of [...this.#streams].toSorted((a, b) => a.waiters.size - b.waiters.size)) {
        const { size } = other.waiters;
        if (size + waiters.length > WAITS_PER_CALL_MAX) break;
        if (size > waiters.length && this.#streams.size < STREAMS_MAX) break;
        waiters.push(...other.waiters);
        this.#close(other);
      }
      const stream = { waiters: new Set(waiters), controller: new AbortController() };
      for (const waiter of waiters) waiter.stream = stream;
      this.#streams.add(stream);
      void this.#read(stream);
    }
  }

  async #read(stream: Stream): Promise<void> {
    let sent: Waiter[] = [];
    const describe = (): { name: 'waitForMany'; text: string } => {
      sent = [...stream.waiters];
      return {
        name: 'waitForMany',
        text: JSON.stringify({ waits: sent.map(({ params }) => params) }),
      };
    };
    const { signal } = stream.controller;
    try {
      for await (const { data, url } of this.#events.read(describe, signal)) {
        const outcome = this.#events.parse(data) as WaitOutcomeBody;
        const waiter = sent[outcome.index];
        if (!('error' in outcome)) waiter?.resolve('job' in outcome ? outcome.job : outcome.flow);
        else if (outcome.error.retryable) waiter?.resolve(undefined);
        else waiter?.reject(toProblemError(outcome.error, url));
      }
    } catch {
      if (signal.aborted) return;
      this.#refusedUntilMs = performance.now() + REFUSED_MS;
    }
    for (const waiter of stream.waiters) waiter.resolve(undefined);
  }

  #close(stream: Stream): void {
    this.#streams.delete(stream);
    stream.waiters.clear();
    stream.controller.abort();
  }
}
