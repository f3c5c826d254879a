import { setTimeout as delay } from 'node:timers/promises';
import { CLEANUP_SLACK_MS } from '../background/leader-tasks.ts';
import type { RunningNode } from '../compose.ts';
import {
  type Activity,
  type AdvanceRequest,
  type ClientQuery,
  EmbeddedError,
  type IdleRequest,
  TIME_MS_MAX,
} from './protocol.ts';
import type { QueueClock } from './queue-clock.ts';

/**
 * Number of times that the caller's event loop must run without taking a topic's ready messages before `advance`
 * concludes that the topic has no consumer. This leaves time for the first requests of a new consumer. Counting iterations instead
 * of milliseconds keeps the result the same on an overloaded machine.
 */
const UNCONSUMED_TURNS = 80;

/** Interval for checking the timeout while the queue does not change. */
const RECHECK_MS = 20;

/** Maximum number of topics that an error names. */
const NAMED_MAX = 10;

/** The messages of a topic that consumers could finish without any time passing. */
interface Unfinished {
  readonly topic: string;
  readonly ready: number;
  readonly leased: number;
  readonly delivered: number;
}

/** Maps each topic that seems to have no consumer to its delivery count at that time. */
type Unconsumed = Map<string, number>;

/** Queries the clients in the caller's thread, and resolves after that thread's event loop has run. */
type Ping = (query: ClientQuery) => Promise<readonly Activity[]>;

/** Implements `advance` and `idle`. Timeouts use real time. */
export class TimeTravel {
  readonly #running: RunningNode;
  readonly #clock: QueueClock;
  readonly #ping: Ping;
  #advancing: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(running: RunningNode, clock: QueueClock, ping: Ping) {
    this.#running = running;
    this.#clock = clock;
    this.#ping = ping;
  }

  /** Moves the clock. Concurrent calls run one after another. */
  async advance(request: AdvanceRequest): Promise<void> {
    const done = this.#advancing.then(() => this.#advance(request));
    this.#advancing = done.catch(() => undefined);
    await done;
  }

  async idle({ topics, timeoutMs }: IdleRequest): Promise<void> {
    this.#requireRunning();
    const unknown = topics?.find((topic) => !this.#running.queue.has(topic));
    if (unknown !== undefined) {
      const message = `Cannot wait for topic "${unknown}" because it does not exist.`;
      throw new EmbeddedError({ code: 'invalid-parameter', message });
    }
    const giveUpAtMs = performance.now() + timeoutMs;
    for (;;) {
      const { isQuiet } = await this.#inspect(Infinity);
      const unfinished = this.#unfinished(topics);
      if (unfinished.length === 0 && isQuiet) return;
      if (performance.now() >= giveUpAtMs) {
        // The requests that are still under way may belong to the topics that the caller ignores.
        if (topics !== undefined && unfinished.length === 0) return;
        const what = `The queue did not become idle within ${timeoutMs} ms.`;
        const next = 'To ignore some topics, list the others in the "topics" option.';
        throw timeoutError(what, unfinished, next);
      }
      await (isQuiet ? this.#change() : this.#catchUp());
    }
  }

  /** Makes pending and later calls reject. */
  stop(): void {
    this.#isStopped = true;
  }

  async #advance(request: AdvanceRequest): Promise<void> {
    if (this.#clock.wallMs() + request.ms > TIME_MS_MAX) {
      const message = `Cannot advance by ${request.ms} ms because the clock would pass the year 9999.`;
      throw new EmbeddedError({ code: 'invalid-parameter', message });
    }
    const unconsumed: Unconsumed = new Map();
    for (let leftMs = request.ms; ;) {
      const activities = await this.#settle(request, unconsumed);
      if (leftMs === 0) return;
      const timeoutInMs = Math.min(...activities.map((each) => each.timeoutInMs ?? Infinity));
      const keepsLeases = request.waitForConsumers;
      const hasRunningJobs = timeoutInMs < Infinity;
      if (hasRunningJobs) await this.#ping({ kind: 'prepare-jump', keepsLeases });
      this.#requireRunning();
      // A hung handler keeps its lease, as it would in real time, so the clock stops for each extension.
      const extensionsInMs = activities.flatMap(({ hung }) =>
        keepsLeases && hung !== undefined && hung.leases > 0 ? Math.floor(hung.leaseMs / 2) : [],
      );
      // A running clock may have reached the next event by itself, in which case the step is 0.
      const stepMs = Math.max(
        0,
        Math.min(leftMs, this.#nextEventInMs(), timeoutInMs, ...extensionsInMs),
      );
      this.#clock.jump(stepMs);
      leftMs -= stepMs;
      if (hasRunningJobs) await this.#ping({ kind: 'jumped', ms: stepMs });
      // A job timeout frees its consumer to take the messages that it has left so far.
      if (stepMs === timeoutInMs) unconsumed.clear();
    }
  }

  /** Waits until nothing more happens without time passing, and returns the state of the clients at that point. */
  async #settle(request: AdvanceRequest, unconsumed: Unconsumed): Promise<readonly Activity[]> {
    const { waitForConsumers, timeoutMs } = request;
    const giveUpAtMs = performance.now() + timeoutMs;
    for (let turns = 0; ;) {
      const { activities, isQuiet } = await this.#inspect(request.hangMs);
      const unfinished = (waitForConsumers ? this.#unfinished(undefined, activities) : []).filter(
        ({ topic, leased, delivered }) => leased > 0 || unconsumed.get(topic) !== delivered,
      );
      if (isQuiet && unfinished.length === 0) return activities;
      if (isQuiet && unfinished.every(({ leased }) => leased === 0)) {
        if (++turns > UNCONSUMED_TURNS) {
          for (const { topic, delivered } of unfinished) unconsumed.set(topic, delivered);
          return activities;
        }
        await delay(1);
      } else if (performance.now() < giveUpAtMs) {
        turns = 0;
        await (isQuiet ? this.#change() : this.#catchUp());
      } else {
        const at = new Date(this.#clock.wallMs()).toISOString();
        const what = `The clock stopped at ${at} because work was still unfinished after ${timeoutMs} ms.`;
        throw timeoutError(
          what,
          unfinished,
          'To let leases expire, pass { waitForConsumers: false }.',
        );
      }
    }
  }

  /** Asks the clients what they are doing. `isQuiet` means that no request is under way in a client or the node. */
  async #inspect(hangMs: number): Promise<{ activities: readonly Activity[]; isQuiet: boolean }> {
    this.#requireRunning();
    const { admin } = this.#running.node;
    const { applied } = admin.gauges();
    const activities = await this.#ping({ kind: 'inspect', hangMs });
    this.#requireRunning();
    // A command that was applied in the meantime may have made the response obsolete.
    const isCurrent = admin.gauges().applied === applied;
    const isSending = activities.some((each) => each.isSending);
    return { activities, isQuiet: isCurrent && !isSending && this.#isCaughtUp() };
  }

  /** Gives the requests that are under way time to finish. Progress in a client causes no event in the node. */
  async #catchUp(): Promise<void> {
    await (this.#isCaughtUp() ? delay(1) : this.#change());
  }

  #unfinished(
    topics: readonly string[] | undefined,
    activities?: readonly Activity[],
  ): Unfinished[] {
    const { queue } = this.#running;
    return (topics ?? queue.topics()).flatMap((topic) => {
      const { leased: held = 0, delivered = 0, ready: all = 0 } = queue.stats(topic) ?? {};
      const stuck = (activities ?? []).reduce(
        (sum, { hung }) => sum + (hung?.topic === topic ? hung.leases : 0),
        0,
      );
      const leased = Math.max(0, held - stuck);
      // The clock stops at a topic's turn only if a request waits for it, so `advance` must wait for that request.
      const awaitsRequest =
        activities !== undefined && all > 0 && this.#running.needsRequest(topic);
      const ready = awaitsRequest ? all : queue.available(topic);
      return ready + leased === 0 ? [] : [{ topic, ready, leased, delivered }];
    });
  }

  /** Returns whether the node has applied every command and performed all work that is due. */
  #isCaughtUp(): boolean {
    const { node } = this.#running;
    const { applied, last, proposalsWaiting } = node.admin.gauges();
    return applied === last && proposalsWaiting === 0 && this.#nextEventInMs() > 0;
  }

  /** Returns the time until the node next has work to do. The result is 0 or less if work is due. */
  #nextEventInMs(): number {
    const { node, queue } = this.#running;
    const now = node.logTime();
    if (now === undefined || queue.restoring() !== undefined) return 0;
    const scheduledAt = (queue.schedules.nextAt ?? Infinity) + queue.aheadMs;
    const batchAt = this.#running.serveDueBatches();
    return Math.min(queue.nextDue(false, CLEANUP_SLACK_MS) ?? Infinity, scheduledAt, batchAt) - now;
  }

  /** Starts any work that is due, and resolves when the queue may have changed. */
  async #change(): Promise<void> {
    if (this.#nextEventInMs() <= 0) this.#clock.wake();
    await new Promise<void>((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        unwatch();
        resolve();
      };
      const timer = setTimeout(end, RECHECK_MS);
      const unwatch = this.#running.node.watchProgress(end);
    });
    this.#requireRunning();
  }

  #requireRunning(): void {
    if (this.#isStopped)
      throw new EmbeddedError({ code: 'closed', message: 'The embedded queue is closed.' });
  }
}

function timeoutError(
  what: string,
  unfinished: readonly Unfinished[],
  next: string,
): EmbeddedError {
  const lines = unfinished.slice(0, NAMED_MAX).map(({ topic, ready, leased }) => {
    const advice =
      leased === 0
        ? 'Check that the topic has a running consumer.'
        : 'Check that each job is settled, that no handler is waiting for a fake timer, and that no follow-up job goes to a paused or full topic.';
    return `- Topic "${topic}" has ${ready} ready and ${leased} in flight. ${advice}`;
  });
  if (unfinished.length > NAMED_MAX) lines.push(`- ${unfinished.length - NAMED_MAX} more topics.`);
  const end =
    lines.length === 0
      ? [
          'Requests are still under way. Check that no publish is waiting for a paused or full topic.',
        ]
      : [...lines, next];
  const message = [what, ...end, 'To wait longer, raise timeoutMs.'].join('\n');
  return new EmbeddedError({ code: 'timeout', message });
}
