/*
 * Lets the topics that share rates take turns. The state machine enforces the limits, but it cannot know which topics have
 * a waiting worker, so the order is the leader's and is not replicated.
 *
 * The topics of one owner wait in a line. The first one keeps its turn until its next job fits, so that small jobs cannot
 * starve a large one. A line has one receive command in flight at a time, because only its result shows what is left.
 *
 * A worker that waits with a watch may be too busy to take its turn. Meanwhile, later topics use what that job leaves. If
 * the worker asks for the job too late, its next turn stays open for twice as long as it has needed.
 */
import type { BatchChoice, NextStart, QueueView, RateTurnsView } from '../views/queue-view.ts';
import { DueTimers, type DueTimersOptions } from './due-timers.ts';
import { type BatchTerms, type FillingBatches, NEXT_BATCH } from './filling-batches.ts';

/**
 * How long a topic keeps its place without a request that can take its job. This covers the gap between two long polls,
 * and the one between the report of a watch and the receive request that follows it.
 */
export const TURN_GRACE_MS = 500;

/** The longest extension of a turn for a late worker. This bounds how long the others wait if that worker has stopped. */
export const TURN_EXTENSION_MS_MAX = 60_000;

/** The longest wait of a timer. A forward jump of log time is noticed after this time. */
const RECHECK_MS = 1000;

/** How long later topics wait for a worker to take its turn. A default burst makes up for a delay of this length. */
const PASS_AFTER_MS = 100;

/** How often a line whose turn waits for a worker checks whether the rates have room for a later topic too. */
const PASS_CHECK_MS = 10;

/** A topic's turn at a time when its job fits. */
export interface Turn {
  readonly topic: string;
  readonly choice: BatchChoice;
  /** An estimate of how many jobs the topic can start. */
  readonly count: number;
  /** The topic's share of the jobs that the rates allow now, or `Infinity` if no other topic waits. */
  readonly share: number;
}

export interface RateTurnsOptions extends DueTimersOptions {
  readonly queue: Pick<QueueView, 'isPurging'> & Partial<RateTurnsView>;
  readonly filling: FillingBatches;
  /** Returns the terms of the receive request or the watch that would get the topic's next job. */
  readonly findRequest: (topic: string) => BatchTerms | undefined;
  /** Proposes a receive command if a request can take the turn, and returns whether it did. */
  readonly propose: (turn: Turn) => boolean;
  /** Reports that the results of `mayServe` or `countOffered` may have changed for a topic. */
  readonly onChange: (topic: string) => void;
}

type Start = NextStart & Pick<Turn, 'choice'>;

interface Place {
  readonly line: Line;
  /** The terms of the topic's latest request. */
  terms: BatchTerms & { readonly byKey?: boolean | undefined };
  cancelGrace: (() => void) | undefined;
  /** The turn that waits for a receive request. */
  offer: Turn | undefined;
  /** Log time of the first offer of the current grace period. */
  offeredAt?: number | undefined;
}

/** A turn that ended before a receive request took it. */
interface Miss {
  readonly offeredAt: number;
  /** How much longer the topic's next turn stays open. This is 0 until a worker with shared slots asks for a job. */
  extensionMs: number;
}

interface Line {
  readonly owner: string;
  /** The places by topic, starting with the topic whose turn it is. */
  readonly places: Map<string, Place>;
  /** The topic whose receive command is in flight. */
  proposing: string | undefined;
  /** When the job that the line waits for will fit, or 0 if it waits for none. */
  blockedUntil: number;
}

export class RateTurns {
  readonly #options: RateTurnsOptions;
  readonly #timers: DueTimers;
  readonly #lines = new Map<string, Line>();
  readonly #places = new Map<string, Place>();
  readonly #proposing = new Map<string, Line>();
  /** The latest miss of each topic that has not taken a turn since. */
  readonly #misses = new Map<string, Miss>();
  /** The lines that the next `run` examines. */
  readonly #marked = new Set<Line>();
  /** The topics that wait for a purge or a cancellation, which can end in an entry that does not change them. */
  readonly #purging = new Set<string>();

  constructor(options: RateTurnsOptions) {
    this.#options = options;
    this.#timers = new DueTimers(options, (owner) => {
      const line = this.#lines.get(owner);
      if (line !== undefined) this.#marked.add(line);
      this.run();
    });
  }

  /** Lists the topics that wait in a line. */
  listTopics(): string[] {
    return [...this.#places.keys()];
  }

  /** Returns whether a topic's receive commands must wait for their turn. */
  includes(topic: string): boolean {
    return this.#options.queue.findTurnOwner?.(topic) !== undefined;
  }

  /**
   * Records that a topic or its requests have changed, and puts the topic in line if it has a request and a job. `arriving` is a
   * watch that has not joined yet. Call `run` afterward.
   */
  update(topic: string, arriving?: BatchTerms): void {
    const owner = this.#options.queue.findTurnOwner?.(topic);
    const before = this.#places.get(topic);
    if (before !== undefined && before.line.owner !== owner) this.#remove(topic);
    if (owner === undefined) return void this.#misses.delete(topic);
    const terms = this.#options.findRequest(topic) ?? arriving;
    const place = this.#places.get(topic) ?? (terms && this.#join(owner, terms));
    if (place === undefined) return;
    this.#marked.add(place.line);
    place.terms = terms ?? place.terms;
    // Renewed watches must not let a worker hold a turn that it does not take.
    if (terms !== undefined && place.offer === undefined) endGrace(place);
    this.noteLeft(topic);
  }

  /** Records that a worker with shared slots has asked for a job, which shows how late it is for the turn that it has missed. */
  noteAsked(topic: string): void {
    const miss = this.#misses.get(topic);
    const now = this.#options.group.logTime();
    if (miss !== undefined && now !== undefined)
      miss.extensionMs = Math.min(2 * (now - miss.offeredAt), TURN_EXTENSION_MS_MAX);
  }

  /** Records that a request of a topic has ended. */
  noteLeft(topic: string): void {
    const place = this.#places.get(topic);
    if (place !== undefined && this.#options.findRequest(topic) === undefined)
      this.#startGrace(topic, place);
  }

  /** Records that a topic's command has ended, and returns whether that ends a turn. Call `runAll` to retry a refused one. */
  noteEnded(topic: string): boolean {
    const line = this.#proposing.get(topic);
    if (line === undefined) return false;
    this.#proposing.delete(topic);
    line.proposing = undefined;
    this.#marked.add(line);
    return true;
  }

  /** Gives out the turns of the lines that have changed. */
  run(): void {
    for (const topic of this.#purging) {
      if (this.#options.queue.isPurging(topic)) continue;
      this.#purging.delete(topic);
      this.update(topic);
    }
    for (const line of this.#marked) {
      const topics = [...line.places.keys()];
      if (line.proposing === undefined) this.#serve(line);
      // Serving marks the line again. After a refused proposal, the caller decides when to retry.
      this.#marked.delete(line);
      const isIdle = line.places.size === 0 && line.proposing === undefined;
      if (isIdle && this.#lines.get(line.owner) === line) this.#lines.delete(line.owner);
      for (const topic of topics) this.#options.onChange(topic);
    }
  }

  /** Works like `run` for every line. */
  runAll(): void {
    for (const line of this.#lines.values()) this.#marked.add(line);
    this.run();
  }

  /** Returns whether a request would get a job without waiting for a rate. */
  mayServe(terms: BatchTerms): boolean {
    const now = this.#options.group.logTime();
    if (now === undefined || this.isBlocked(terms.topic)) return false;
    return (this.#findStart(terms, now)?.at ?? Infinity) <= now;
  }

  /** Returns whether a topic waits in a line that will move within `TURN_GRACE_MS`. */
  isTurnNear(topic: string): boolean {
    const { line } = this.#places.get(topic) ?? {};
    const now = this.#options.group.logTime() ?? 0;
    return line !== undefined && line.blockedUntil <= now + TURN_GRACE_MS;
  }

  /** Returns whether a topic that shares rates with this one, or the topic itself, waits for its job to fit. */
  isBlocked(topic: string): boolean {
    const owner = this.#options.queue.findTurnOwner?.(topic);
    return owner !== undefined && (this.#lines.get(owner)?.blockedUntil ?? 0) > 0;
  }

  /** Returns whether a topic that takes turns for its rates needs a request, either to join the line or to take its turn. */
  needsRequest(topic: string): boolean {
    const place = this.#places.get(topic);
    if (place !== undefined) return place.offer !== undefined;
    if (!this.includes(topic)) return false;
    const { findRequest, group } = this.#options;
    const terms = findRequest(topic) ?? { topic, max: 1 };
    return this.#findStart(terms, group.logTime() ?? 0) !== undefined;
  }

  /** Returns how many jobs a topic may start in a turn that waits for a receive request. */
  countOffered(topic: string): number {
    const { offer } = this.#places.get(topic) ?? {};
    return offer === undefined ? 0 : Math.min(offer.count, offer.share);
  }

  /** Works like `DueTimers.catchUp`. A turn is due now while other topics wait for its worker to take it. */
  catchUp(): number {
    const firstAt = this.#timers.catchUp();
    for (const { places } of this.#lines.values()) {
      const [first] = places.values();
      if (places.size > 1 && first?.cancelGrace !== undefined)
        return this.#options.group.logTime() ?? 0;
    }
    return firstAt;
  }

  clear(): void {
    for (const place of this.#places.values()) endGrace(place);
    this.#timers.stop();
    this.#misses.clear();
    for (const all of [this.#lines, this.#places, this.#proposing, this.#marked, this.#purging])
      all.clear();
  }

  #join(owner: string, terms: BatchTerms): Place | undefined {
    if (this.#findJob(terms, this.#options.group.logTime() ?? 0) === undefined) return undefined;
    const line = this.#lines.get(owner) ?? {
      owner,
      places: new Map<string, Place>(),
      proposing: undefined,
      blockedUntil: 0,
    };
    const place = { line, terms, cancelGrace: undefined, offer: undefined };
    this.#lines.set(owner, line);
    line.places.set(terms.topic, place);
    this.#places.set(terms.topic, place);
    return place;
  }

  #remove(topic: string): void {
    const place = this.#places.get(topic);
    if (place === undefined) return;
    endGrace(place);
    this.#places.delete(topic);
    place.line.places.delete(topic);
    this.#marked.add(place.line);
  }

  #startGrace(topic: string, place: Place): void {
    const { timers } = this.#options;
    const end = (): void => {
      const { offeredAt } = place;
      if (offeredAt !== undefined) this.#misses.set(topic, { offeredAt, extensionMs: 0 });
      this.#remove(topic);
      this.update(topic);
      this.run();
    };
    place.cancelGrace ??= timers.after(TURN_GRACE_MS, () => {
      const { extensionMs = 0 } = this.#misses.get(topic) ?? {};
      if (place.offeredAt === undefined || extensionMs === 0) end();
      else place.cancelGrace = timers.after(extensionMs, end);
    });
  }

  /** Gives the turn to the first topic that has a job. The topics before it leave the line. */
  #serve(line: Line): void {
    const now = this.#options.group.logTime();
    line.blockedUntil = 0;
    for (const place of line.places.values()) place.offer = undefined;
    this.#timers.cancel(line.owner);
    if (now === undefined) return;
    let hasOffer = false;
    for (const [topic, place] of line.places) {
      const start = this.#findJob(place.terms, now);
      if (start === undefined) {
        this.#remove(topic);
        continue;
      }
      if (start.at > now) {
        line.blockedUntil = start.at;
        return this.#timers.set(line.owner, start.at, Math.min(start.at - now, RECHECK_MS));
      }
      // Two jobs fit together if each of them fits twice. A batch by key can take the whole quota.
      const leavesRoom = start.allowed > 1;
      if (hasOffer && (!leavesRoom || place.terms.byKey === true)) break;
      if (this.#grant(topic, place, start)) return;
      hasOffer = true;
      place.offeredAt ??= now;
      if (!leavesRoom || now < place.offeredAt + PASS_AFTER_MS) break;
    }
    if (line.places.size > 1) this.#timers.set(line.owner, now + PASS_CHECK_MS, PASS_CHECK_MS);
  }

  /** Returns whether a receive request has taken the turn. Otherwise, the turn is offered to the topic's watches. */
  #grant(topic: string, place: Place, { choice, count, allowed }: Start): boolean {
    const { line } = place;
    const share = line.places.size === 1 ? Infinity : Math.ceil(allowed / line.places.size);
    const turn = { topic, choice, count, share };
    // The command can end before `propose` returns.
    line.proposing = topic;
    this.#proposing.set(topic, line);
    if (this.#options.propose(turn)) {
      this.#misses.delete(topic);
      this.#remove(topic);
      return true;
    }
    this.noteEnded(topic);
    place.offer = turn;
    this.#startGrace(topic, place);
    return false;
  }

  /** Works like `#findStart`, but postpones a topic whose jobs a purge may discard. */
  #findJob(terms: BatchTerms, now: number): Start | undefined {
    if (!this.#options.queue.isPurging(terms.topic)) return this.#findStart(terms, now);
    this.#purging.add(terms.topic);
    return undefined;
  }

  #findStart(terms: BatchTerms, now: number): Start | undefined {
    const { queue, filling } = this.#options;
    const choice = (terms.fillMs ?? 0) === 0 ? NEXT_BATCH : filling.find(terms);
    const start = choice && queue.findNextStart?.(terms.topic, choice, now);
    return choice && start && { ...start, choice };
  }
}

function endGrace(place: Place): void {
  place.cancelGrace?.();
  place.cancelGrace = undefined;
  place.offeredAt = undefined;
}
