import type { Group, GroupGauges, GroupStatus, Ports } from '@rrmq/raft';
import { isQuorum } from '@rrmq/raft/internal';
import { encodeCommand } from '../commands/command.ts';
import { OUTPUT_LINGER_MS } from '../limits.ts';
import type { QueueResult } from '../results/result.ts';
import type { PeekPage, QueueView } from '../views/queue-view.ts';

/** Interval between checks of the disk space. */
const CHECK_MS = 250;

/**
 * Space to keep usable in addition to the reserve. It covers a new log segment, and the data that is written until a
 * purge has been flushed.
 */
export const MARGIN_BYTES = 134_217_728;

/** Size to purge beyond the missing space, so that steady traffic does not need a purge at every check. */
const EXTRA_BYTES = 16_777_216;

/**
 * History is purged only if it amounts to this fraction of the missing space, and to `USEFUL_BYTES_MIN`. Less would
 * hardly postpone a full disk.
 */
const USEFUL_FRACTION = 1 / 8;
const USEFUL_BYTES_MIN = 1_048_576;

/** Time after which the output of a purged job has been deleted and flushed. */
const LINGER_MS = OUTPUT_LINGER_MS + 10_000;

/** Size to purge when followers are full. They report only that they lack space, not how much. */
const FOLLOWER_BYTES = 33_554_432;

/** Time after which a follower has flushed a purge and reported its disk space again. */
const FOLLOWER_MS = 6000;

/** Estimated disk space of a completed message, excluding its body and result. */
const RECORD_BYTES = 80;

/** Maximum number of topics to purge at a time. */
const TOPICS_MAX = 1000;

/** An upper bound on the cursors of completed messages. */
const CURSOR_END = 2 ** 49;

interface HistoryPurgerOptions {
  readonly group: Pick<Group<QueueResult>, 'propose' | 'logTime'> & {
    status(): Pick<GroupStatus, 'configuration'>;
  };
  readonly admin: { gauges(): Pick<GroupGauges, 'freeBytes' | 'flushed' | 'peers'> };
  readonly queue: QueueView & {
    readonly reusableBytes: number;
    estimateUncountedBytes(topic: string): number;
  };
  readonly timers: Pick<Ports['timers'], 'after'>;
  /** A node rejects publishes when it has less usable space than this. */
  readonly reserveBytes: number;
  /** Called after a purge was proposed, with its topics and their estimated total size. */
  readonly onPurge: (topics: readonly string[], bytes: number) => void;
}

interface HistorySize {
  readonly bytes: number;
  /** The part of `bytes` that no statistic includes. */
  readonly uncountedBytes: number;
}

type History = readonly [topic: string, size: HistorySize];

/** Purges whose effect on the disk space is not visible yet. */
interface Round {
  readonly topics: readonly string[];
  /** The value of `#lingeringBytes` before the purges, less the purged bytes that no statistic includes. */
  lingeredBytes: number;
  /** Number of purge commands without an outcome. */
  proposing: number;
  /** The applied index at which all purges had finished. */
  finishedIndex: number | undefined;
  /** Log time before which no further purge may start. */
  readonly pauseUntil: number;
}

/**
 * Runs on the leader and purges the oldest completed messages when the disk is about to fill up, so that retention never
 * causes a publish to be rejected. The topic with the largest history is purged first, and histories that are too small
 * to help are kept.
 */
export class HistoryPurger {
  readonly #options: HistoryPurgerOptions;
  /** Estimated size of each topic's history, by name. This is only kept current while disk space is low. */
  readonly #sizes = new Map<string, HistorySize>();
  /** The space that earlier purges have yet to free, because output outlives its job. */
  #pending: { readonly bytes: number; readonly until: number }[] = [];
  #round: Round | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(options: HistoryPurgerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#cancelTimer ??= this.#options.timers.after(CHECK_MS, () => {
      this.#cancelTimer = undefined;
      this.start();
      this.#check();
    });
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  #check(): void {
    const { group, admin, queue, reserveBytes } = this.#options;
    const now = group.logTime();
    if (now === undefined) return;
    const { freeBytes = Infinity, flushed, peers } = admin.gauges();
    if (this.#isAwaitingEffect(now, flushed)) return;
    // A purge adds to the store's reusable space instead of the free space.
    const neededBytes = reserveBytes + MARGIN_BYTES - freeBytes;
    const missingBytes = neededBytes > 0 ? neededBytes - queue.reusableBytes : 0;
    this.#pending = this.#pending.filter(({ until }) => until > now);
    const pendingBytes = this.#pending.reduce((sum, { bytes }) => sum + bytes, 0);
    if (missingBytes > pendingBytes) {
      const bytes = missingBytes - pendingBytes;
      // A purge that leaves the node below its reserve would not make it accept a single publish.
      const histories = this.#selectHistories(bytes, bytes - MARGIN_BYTES);
      return this.#purge(histories, bytes + EXTRA_BYTES, now, 0);
    }
    if (pendingBytes >= FOLLOWER_BYTES) return;
    const full = new Set(peers.filter(({ live, room }) => live && !room).map(({ id }) => id));
    if (full.size === 0 || isQuorum(group.status().configuration, (id) => !full.has(id))) return;
    this.#purge(this.#selectHistories(FOLLOWER_BYTES, 0), FOLLOWER_BYTES, now, FOLLOWER_MS);
  }

  #isAwaitingEffect(now: number, flushed: number): boolean {
    const [round, { queue }] = [this.#round, this.#options];
    if (round === undefined) return false;
    const isRunning = (topic: string) => queue.ongoing(topic)?.purge?.state === 'completed';
    if (round.finishedIndex === undefined) {
      if (round.proposing > 0 || round.topics.some(isRunning)) return true;
      round.finishedIndex = queue.appliedIndex;
      const bytes = this.#lingeringBytes(round.topics) - round.lingeredBytes;
      if (bytes > 0) this.#pending.push({ bytes, until: now + LINGER_MS });
    }
    if (flushed < round.finishedIndex || now < round.pauseUntil) return true;
    this.#round = undefined;
    return false;
  }

  #lingeringBytes(topics: readonly string[]): number {
    const { queue } = this.#options;
    return topics.reduce((sum, topic) => sum + (queue.stats(topic)?.jobData?.lingering ?? 0), 0);
  }

  /** Returns the histories that are worth purging, largest first, or none if all of them have less than `leastBytes`. */
  #selectHistories(missingBytes: number, leastBytes: number): History[] {
    const histories = this.#largestFirst();
    let restBytes = histories.reduce((sum, [, { bytes }]) => sum + bytes, 0);
    if (restBytes < leastBytes) return [];
    const usefulBytes = Math.max(missingBytes * USEFUL_FRACTION, USEFUL_BYTES_MIN);
    // Many small histories can be useful together, so each one is judged with those that follow it.
    return histories.filter(([, { bytes }]) => {
      restBytes -= bytes;
      return restBytes + bytes >= usefulBytes;
    });
  }

  #purge(histories: readonly History[], wantedBytes: number, now: number, pauseMs: number): void {
    const { group, queue, onPurge } = this.#options;
    const topics: string[] = [];
    const round: Round = {
      topics,
      lingeredBytes: 0,
      proposing: 0,
      finishedIndex: undefined,
      pauseUntil: now + pauseMs,
    };
    let bytes = 0;
    for (const [topic, { bytes: size, uncountedBytes }] of histories) {
      if (bytes >= wantedBytes || topics.length === TOPICS_MAX) break;
      // A topic can run only one purge at a time. If it is purging its history, that may free enough.
      if (queue.ongoing(topic)?.purge?.state === 'completed') break;
      if (queue.ongoing(topic)?.purge !== undefined) continue;
      const share = Math.min(size, wantedBytes - bytes);
      round.lingeredBytes += this.#lingeringBytes([topic]) - (uncountedBytes * share) / size;
      const through = share === size ? now : this.#completionTimeAt(topic, share / size);
      const olderThanMs = Math.max(now - through, 0);
      topics.push(topic);
      bytes += share;
      round.proposing += 1;
      // If the proposal fails, the space is still missing at a later check.
      const command = encodeCommand({ kind: 'purge', topic, state: 'completed', olderThanMs });
      group.propose(command, () => void (round.proposing -= 1), 'shrinks');
    }
    if (topics.length === 0) return;
    this.#round = round;
    onPurge(topics, bytes);
  }

  /** Returns the topics that have completed messages, with their sizes. Reads only the topics that have changed. */
  #largestFirst(): History[] {
    const { queue } = this.#options;
    const changed = queue.takeChangedTopics(this);
    if (changed === undefined) this.#sizes.clear();
    for (const topic of changed?.values() ?? queue.topics()) {
      const { completed = 0, completedBytes = 0, jobData } = queue.stats(topic) ?? {};
      this.#sizes.delete(topic);
      if (completed === 0) continue;
      const uncountedBytes = queue.estimateUncountedBytes(topic);
      const dataBytes = (jobData?.completed ?? 0) + uncountedBytes;
      const bytes = completedBytes + completed * RECORD_BYTES + dataBytes;
      this.#sizes.set(topic, { bytes, uncountedBytes });
    }
    return [...this.#sizes].toSorted(([, a], [, b]) => b.bytes - a.bytes);
  }

  /**
   * Estimates the time by which the oldest `fraction` of a topic's history had completed. Cursors grow with age, roughly
   * in proportion to the stored size, so this reads about 50 pages however long the history is.
   */
  #completionTimeAt(topic: string, fraction: number): number {
    const pageAfter = (after: number): PeekPage | undefined =>
      this.#options.queue.peek(topic, { state: 'completed', after, limit: 1 });
    const newest = (pageAfter(0)?.messages[0]?.cursor ?? 1) - 1;
    // Search for the last cursor that still has a message after it.
    let [oldest, beyond] = [newest, CURSOR_END];
    while (beyond - oldest > 1) {
      const middle = Math.floor((oldest + beyond) / 2);
      const page = pageAfter(middle);
      if (page?.next !== undefined || page?.messages.length === 1) oldest = middle;
      else beyond = middle;
    }
    const [found] = pageAfter(Math.floor(oldest - (oldest - newest) * fraction))?.messages ?? [];
    const [first] = pageAfter(oldest)?.messages ?? [];
    return (found ?? first)?.completion?.at ?? 0;
  }
}
