// Tallies the deaths of a topic by their cause. The counts of the queue keep only a few examples,
// but a redrive needs every error of its outage, also of the jobs that have been redriven since.
import type { QueueView, TopicView } from '@rrmq/queue';
import type { DeathPeriod, PeekedMessage } from '@rrmq/queue/internal';
import { findCause } from '../reasons/reason-groups.ts';
import { filterTime } from '../selecting/filters.ts';
import { asParked, findDeadLetterTopics, parkedFrom } from '../selecting/parked-jobs.ts';
import { type Scan, stillExists } from '../selecting/scanning.ts';
import { SCAN_BATCH } from '../selecting/selection.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/** An ended problem is listed for this long, and needs the deaths since its end. */
const KEPT_MS = 86_400_000;

/**
 * Bounds the memory of a log. At half as many tallies, the older ones are joined by hour. At this
 * many, new ones are no longer split by minute, and at twice as many they lose their causes too.
 */
const TALLIES_MAX = 2500;

/** The deaths of one minute that have the same cause and job name. Times are log times. */
export interface DeathTally {
  /** The pattern of their error, or `undefined` if there was no room for it. */
  readonly cause: string | undefined;
  readonly name: string | undefined;
  /** The topic that stores the jobs. */
  readonly holder: string;
  readonly count: number;
  readonly firstAt: number;
  readonly lastAt: number;
  /** The range of the sequences that the jobs were published with, which a redrive keeps. */
  readonly lowestJob: number;
  readonly highestJob: number;
}

/** A scan of one topic for the deaths from `since` through `through`. */
interface Pass {
  readonly holder: TopicView;
  readonly since: number;
  readonly through: number;
  /** The jobs that an earlier pass has tallied at the time `since`. */
  readonly known: ReadonlySet<string>;
  after: number;
}

export class DeathLog {
  readonly #tallies = new Map<string, DeathTally>();
  readonly #passes: Pass[] = [];
  /** The log times that the passes have covered. */
  #covered: { since: number; through: number } | undefined;
  /** The jobs that died at the end of that range. A later entry can add deaths with the same time. */
  #edge = new Set<string>();
  #periods: readonly DeathPeriod[] = [];
  #state = '';
  #neededSince = Infinity;
  /** The log time at which an outage of the topic last ended. */
  #endedAt = Infinity;
  /** Changes whenever the results of this log may have changed. */
  version = 0;

  get tallies(): DeathTally[] {
    return [...this.#tallies.values()];
  }

  /** Whether every death until the latest `read` has been tallied. */
  get isComplete(): boolean {
    return this.#passes.length === 0;
  }

  /** Keeps the deaths after the end of an outage out of the tallies of its last minute. */
  noteEnd(at: number): void {
    this.#endedAt = at;
  }

  /** Returns the start of the streak of deaths that was under way at `at`, or else `at`. */
  findStreakStart(at: number): number {
    const period = this.#periods.find(({ firstAt, lastAt }) => firstAt <= at && at <= lastAt);
    return Math.min(period?.streakAt ?? at, at);
  }

  /**
   * Tallies the new deaths, and any earlier ones from `since` on. Once `performance.now()` has
   * passed `endsMs`, it leaves the rest to the next call.
   */
  *read(queue: QueueView, topic: TopicView, since: number | undefined, endsMs: number): Scan<void> {
    this.#neededSince = since ?? this.#neededSince;
    if (!this.isComplete) yield* this.#runPasses(queue, topic, endsMs);
    if (!this.isComplete) return;
    this.#plan(queue, topic);
    yield* this.#runPasses(queue, topic, endsMs);
  }

  #plan(queue: QueueView, topic: TopicView): void {
    const periods = queue.obstacles.deathPeriods(topic.name);
    const holders = [topic, ...findDeadLetterTopics(queue, topic)];
    const state = JSON.stringify([
      periods.at(-1),
      holders.map(({ name }) => queue.stats(name)?.[name === topic.name ? 'dead' : 'published']),
    ]);
    const known = this.#edge;
    const addPasses = (since: number, through: number): void => {
      const reached = periods.filter(({ lastAt }) => lastAt >= since);
      if (reached.length === 0) return;
      const lowest = Math.min(...reached.map(({ lowestSequence }) => lowestSequence));
      // A dead-letter topic is in the order of the deaths, so `since` skips its older jobs.
      for (const holder of holders)
        this.#passes.push({
          holder,
          since,
          through,
          known,
          after: holder === topic ? lowest - 1 : 0,
        });
    };
    const covered = (this.#covered ??= { since: this.#neededSince, through: this.#neededSince });
    if (this.#neededSince < covered.since) addPasses(this.#neededSince, covered.since - 1);
    covered.since = Math.min(covered.since, this.#neededSince);
    if (state === this.#state) return;
    this.#state = state;
    this.#periods = periods;
    addPasses(covered.through, queue.time);
    if (queue.time > covered.through) this.#edge = new Set();
    covered.through = Math.max(covered.through, queue.time);
    const keptSince = Math.min(this.#neededSince, queue.time - KEPT_MS);
    const isCrowded = this.#tallies.size >= TALLIES_MAX / 2;
    for (const [key, tally] of Array.from(this.#tallies)) {
      const isJoined = isCrowded && tally.lastAt < queue.time - HOUR_MS;
      if (isJoined || tally.lastAt < keptSince) this.#tallies.delete(key);
      if (isJoined && tally.lastAt >= keptSince)
        this.#merge(toKey(tally, `hour ${Math.floor(tally.firstAt / HOUR_MS)}`), tally);
    }
  }

  *#runPasses(queue: QueueView, topic: TopicView, endsMs: number): Scan<void> {
    for (let [pass] = this.#passes; pass !== undefined; [pass] = this.#passes) {
      const { holder, since, through, known, after } = pass;
      const isOwn = holder.number === topic.number;
      const range = { state: isOwn ? 'dead' : 'ready', after, since, ...SCAN_BATCH } as const;
      const page = stillExists(queue, holder) ? queue.peek(holder.name, range) : undefined;
      for (const peeked of page?.messages ?? []) {
        const at = filterTime(peeked);
        const isOfTopic = isOwn || parkedFrom(peeked, holder.number) === topic.name;
        const job = `${holder.number} ${peeked.message.sequence}`;
        if (!isOfTopic || at < since || at > through || known.has(job)) continue;
        if (at === this.#covered?.through) this.#edge.add(job);
        this.#add(queue, isOwn ? peeked : asParked(peeked), holder.name, at);
      }
      this.version += 1;
      if (page?.next === undefined) this.#passes.shift();
      else pass.after = page.next;
      yield;
      if (page?.next !== undefined && performance.now() >= endsMs) return;
    }
  }

  #add(queue: QueueView, peeked: PeekedMessage, holder: string, at: number): void {
    const { attributes, job, sequence } = peeked.message;
    const name = attributes.find(([attribute]) => attribute === 'name')?.[1];
    const minute = this.#tallies.size < TALLIES_MAX ? Math.floor(at / MINUTE_MS) : undefined;
    const time = `${minute} ${at >= this.#endedAt ? this.#endedAt : ''}`;
    const described = { cause: findCause(peeked, queue).pattern, name, holder };
    const hasRoom =
      this.#tallies.size < 2 * TALLIES_MAX || this.#tallies.has(toKey(described, time));
    const group = hasRoom ? described : { cause: undefined, name: undefined, holder };
    const original = job?.links?.original?.sequence ?? sequence;
    const jobs = { lowestJob: original, highestJob: original };
    this.#merge(toKey(group, time), { ...group, ...jobs, count: 1, firstAt: at, lastAt: at });
  }

  #merge(key: string, added: DeathTally): void {
    const known = this.#tallies.get(key);
    if (known === undefined) this.#tallies.set(key, added);
    else
      this.#tallies.set(key, {
        ...known,
        count: known.count + added.count,
        firstAt: Math.min(known.firstAt, added.firstAt),
        lastAt: Math.max(known.lastAt, added.lastAt),
        lowestJob: Math.min(known.lowestJob, added.lowestJob),
        highestJob: Math.max(known.highestJob, added.highestJob),
      });
  }
}

const toKey = (
  { cause, name, holder }: Pick<DeathTally, 'cause' | 'name' | 'holder'>,
  time: string,
): string => JSON.stringify([time, holder, name, cause]);
