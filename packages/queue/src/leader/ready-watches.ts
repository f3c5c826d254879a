/*
 * Tells a worker which of its topics have a message, without leasing one. A worker whose topics share a few slots cannot
 * wait with receive requests, because each of them could lease a message for the same slot.
 *
 * A report is only a hint, which the worker's receive request confirms. It therefore needs no quorum and no log entry.
 */
import type { Ports } from '@rrmq/raft';
import type { QueueView } from '../views/queue-view.ts';
import type { BatchTerms, FillingBatches } from './filling-batches.ts';
import type { ReceiveFailure } from './waiter-queue.ts';

/** Maximum number of topics in all requests together. Each takes about 200 bytes. */
export const WATCHED_TOPICS_MAX = 100_000;

/**
 * At first, only one request per message hears about it, or else every worker would spend a slot and a round trip on it.
 * Those workers may be busy, so twice as many are told after each such interval.
 */
const ROUND_MS = 10;

/** A topic, and the terms of the receive request that would follow its report. */
export type WatchedTopic = BatchTerms;

export interface ReadyTopic {
  /** The position of the topic in the request. */
  readonly index: number;
  /** The number of messages that could be leased. It is 0 if the topic is reported for another reason. */
  readonly available: number;
}

export type WatchOutcome =
  | { readonly kind: 'ready'; readonly topics: readonly ReadyTopic[] }
  | ReceiveFailure;

interface ReadyWatchesOptions {
  readonly queue: Pick<QueueView, 'has' | 'restoring' | 'topic'>;
  readonly timers: Pick<Ports['timers'], 'after'>;
  readonly filling: FillingBatches;
  /** Counts the messages that a receive request could lease now. */
  readonly countAvailable: (topic: string) => number;
  /** Reports that a request no longer waits for a topic. */
  readonly onLeft: (topic: string) => void;
  /** Counts the available messages that no receive command has requested yet. */
  readonly countUnrequested: (topic: string) => number;
}

interface Watch {
  readonly entries: Entry[];
  readonly done: (outcome: WatchOutcome) => void;
  cancelTimer: () => void;
}

interface Entry {
  readonly watch: Watch;
  readonly terms: WatchedTopic;
  /** Whether the topic was already paused when the request arrived. */
  readonly wasPaused: boolean;
}

export class ReadyWatches {
  readonly #options: ReadyWatchesOptions;
  readonly #watches = new Set<Watch>();
  /** The entries of each topic, oldest first. */
  readonly #byTopic = new Map<string, Set<Entry>>();
  /** For each topic whose messages are still there, how many requests its next round tells. */
  readonly #rounds = new Map<string, number>();
  #cancelRound: (() => void) | undefined;
  #entries = 0;

  constructor(options: ReadyWatchesOptions) {
    this.#options = options;
  }

  /** Number of waiting requests. */
  get count(): number {
    return this.#watches.size;
  }

  countFor(topic: string): number {
    return this.#byTopic.get(topic)?.size ?? 0;
  }

  /** Returns the terms of the oldest request for a topic. */
  findTerms(topic: string): WatchedTopic | undefined {
    const [first] = this.#byTopic.get(topic) ?? [];
    return first?.terms;
  }

  listTopics(): Iterable<string> {
    return this.#byTopic.keys();
  }

  /** Starts a request and returns a function that cancels it. Calls `done` once, possibly synchronously. */
  add(topics: readonly WatchedTopic[], waitMs: number, done: Watch['done']): () => void {
    const watch: Watch = { entries: [], done, cancelTimer: () => undefined };
    for (const terms of topics)
      watch.entries.push({ watch, terms, wasPaused: this.#isPaused(terms.topic) });
    const ready = this.#listReady(watch);
    if (ready.length > 0 || waitMs === 0) done({ kind: 'ready', topics: ready });
    else if (this.#entries + topics.length > WATCHED_TOPICS_MAX) done({ kind: 'too-many' });
    else this.#join(watch, waitMs);
    return () => this.#leave(watch);
  }

  /** Reports the topics that have become ready. Without `changed`, any topic may have changed. */
  poll(changed: Iterable<string> | undefined): void {
    if (this.count === 0) return;
    for (const topic of changed ?? this.#byTopic.keys()) this.#tell(topic, 0);
  }

  endAll(outcome: WatchOutcome): void {
    for (const watch of Array.from(this.#watches)) this.#finish(watch, outcome);
  }

  #join(watch: Watch, waitMs: number): void {
    this.#watches.add(watch);
    this.#entries += watch.entries.length;
    watch.cancelTimer = this.#options.timers.after(waitMs, () => this.#report(watch));
    for (const entry of watch.entries) {
      const { topic } = entry.terms;
      this.#byTopic.set(topic, (this.#byTopic.get(topic) ?? new Set()).add(entry));
      this.#planRound(topic, 1);
    }
  }

  #leave(watch: Watch): void {
    if (!this.#watches.delete(watch)) return;
    watch.cancelTimer();
    this.#entries -= watch.entries.length;
    for (const entry of watch.entries) {
      const entries = this.#byTopic.get(entry.terms.topic);
      entries?.delete(entry);
      if (entries?.size === 0) this.#byTopic.delete(entry.terms.topic);
      this.#options.onLeft(entry.terms.topic);
    }
    if (this.count > 0) return;
    this.#rounds.clear();
    this.#cancelRound?.();
    this.#cancelRound = undefined;
  }

  /** Ends the oldest requests for which a topic is ready: one for each message, but at least `atLeast`. */
  #tell(topic: string, atLeast: number): void {
    const entries = this.#byTopic.get(topic);
    if (entries === undefined) return;
    const isRefused = !this.#options.queue.has(topic) || this.#isPaused(topic);
    const unrequested = this.#options.countUnrequested(topic);
    const limit = isRefused ? Infinity : Math.max(unrequested, atLeast);
    // Searching for a due batch is expensive, and the workers of a topic usually have the same terms.
    const notDue = new Set<string>();
    let told = 0;
    for (const entry of isRefused || unrequested > 0 ? entries : []) {
      if (told === limit) break;
      const batch = `${entry.terms.max} ${entry.terms.fillMs}`;
      if (!isRefused && notDue.has(batch)) continue;
      if (this.#countAvailable(entry) === undefined) notDue.add(batch);
      else {
        told += 1;
        this.#report(entry.watch);
      }
    }
    // `FillingBatches` has a timer for the batches that are not due.
    if (told > 0 || notDue.size === 0) this.#planRound(topic, Math.max(2 * told, 1));
  }

  /** A purge or a receive command can end without changing the topic, so this also covers the messages that they hide. */
  #planRound(topic: string, count: number): void {
    if (!this.#byTopic.has(topic) || this.#options.countAvailable(topic) === 0) return;
    this.#rounds.set(topic, Math.max(count, this.#rounds.get(topic) ?? 0));
    this.#cancelRound ??= this.#options.timers.after(ROUND_MS, () => {
      this.#cancelRound = undefined;
      const rounds = [...this.#rounds];
      this.#rounds.clear();
      for (const [each, atLeast] of rounds) this.#tell(each, atLeast);
    });
  }

  #report(watch: Watch): void {
    this.#finish(watch, { kind: 'ready', topics: this.#listReady(watch) });
  }

  #finish(watch: Watch, outcome: WatchOutcome): void {
    this.#leave(watch);
    watch.done(outcome);
  }

  #listReady({ entries }: Watch): ReadyTopic[] {
    return entries.flatMap((entry, index) => {
      const available = this.#countAvailable(entry);
      return available === undefined ? [] : { index, available };
    });
  }

  /** Returns `undefined` if the topic is not to be reported. */
  #countAvailable({ terms, wasPaused }: Entry): number | undefined {
    const { queue, filling, countUnrequested } = this.#options;
    const { topic, fillMs = 0 } = terms;
    if (queue.restoring() !== undefined) return undefined;
    if (!queue.has(topic)) return 0;
    const count = countUnrequested(topic);
    // A consumer gives up its partial batch when it learns of a pause.
    if (count <= 0) return !wasPaused && this.#isPaused(topic) ? 0 : undefined;
    return fillMs === 0 || filling.find(terms) !== undefined ? count : undefined;
  }

  #isPaused(topic: string): boolean {
    return this.#options.queue.topic(topic)?.paused.receiving === true;
  }
}
