import type { Purge } from '../commands/purge.ts';
import type { Settlement } from '../commands/settle.ts';
import { IN_FLIGHT_MAX } from '../limits.ts';
import type { Message } from '../message/message.ts';
import type { DeathReason, PeekedMessage, TopicStats } from '../queue-view.ts';
import type { TopicSettings } from '../state/topic-settings.ts';
import { type KeyUse, type Used, freeOf, keyUseNow, limitsOf, usedNow } from './limiting.ts';
import { type Held, type MessageStatus, bytesOf, isDead, isLive, leaseEnd } from './held.ts';

/** A dedup id. It is due, once, at `until`; kept beyond that while its message is there. The last one of an id counts. */
interface Remembered {
  readonly id: string;
  readonly sequence: number;
  readonly until: number;
  isDue: boolean;
}

interface Purging {
  readonly state: Purge['state'];
  /** Whether a message, when it is met, is one of those to be discarded. */
  readonly takes: (held: Held) => boolean;
  readonly through: number;
  readonly looked: { live: number; dead: number };
  nextAt: number;
}

export interface Redriving {
  readonly target: ReferenceTopic;
  readonly perStep: number;
  readonly everyMs: number;
  readonly ratePerSecond: number | undefined;
  moved: number;
  /** How many it may still move at most, and how many of the dead letters there were it has not met. */
  left: number;
  unmet: number;
  /** It has passed over dead letters up to this sequence. */
  passed: number;
  nextAt: number;
  /** A body of so many bytes had no room. */
  waitsFor: number | undefined;
}

/** What is told of the log's time: see `ReferenceState`. */
interface Clocks {
  readonly gaps: number;
  readonly aheadMs: number;
}

/** Names who takes turns with a message: each key does, and so do all messages without a key of one priority, together. */
const whoIs = ({ key, priority }: Message): string =>
  key === undefined ? `priority ${priority}` : `key ${key}`;

/** One topic: all its messages in one array, by sequence. What is asked of it is computed again each time. */
export class ReferenceTopic {
  readonly name: string;
  readonly number: number;
  settings: TopicSettings;
  version = 1;
  paused = { publishing: false, receiving: false };
  held: Held[] = [];
  lastSequence = 0;
  remembered: Remembered[] = [];
  purging: Purging | undefined;
  redriving: Redriving | undefined;
  /** How the last deliveries were settled, by `<sequence>/<delivery>`, oldest first. */
  readonly settlements = new Map<string, Settlement['action'] | 'cancelled'>();
  readonly counts = {
    published: 0,
    acked: 0,
    delivered: 0,
    failed: 0,
    deadLettered: 0,
    redriven: 0,
    expired: 0,
    overflow: 0,
    purged: 0,
  };
  /** What is used of the topic's rate, and of those of its keys. */
  used: Used | undefined;
  readonly keyUses = new Map<string, KeyUse>();
  /** Keys are being judged by new limits: those of leases behind this sequence, then those in use behind this key. */
  reviewing: { sequence: number; key: string; nextAt: number } | undefined;
  /** Keys that were at a limit when they were last judged. */
  readonly #blocked = new Set<string>();
  readonly #turns = new Map<string, number>();
  #turn = 0;

  constructor(name: string, number: number, settings: TopicSettings) {
    this.name = name;
    this.number = number;
    this.settings = settings;
  }

  add(content: Omit<Message, 'sequence'>, status: MessageStatus): Held {
    this.lastSequence += 1;
    this.counts.published += 1;
    const message = { ...content, sequence: this.lastSequence };
    const held = { message, status, deliveries: 0, failures: 0, history: [] };
    this.held.push(held);
    this.#giveTurns();
    return held;
  }

  find(sequence: number): Held | undefined {
    return this.held.find(({ message }) => message.sequence === sequence);
  }

  move(held: Held, status: MessageStatus): void {
    const didBlock = blocksKey(held);
    held.status = status;
    if (didBlock !== blocksKey(held)) this.judge(held.message.key);
    this.#giveTurns();
  }

  remove(held: Held): void {
    this.held = this.held.filter((each) => each !== held);
    if (isDead(held) && this.redriving !== undefined) {
      this.redriving.waitsFor = undefined;
      this.redriving.unmet = Math.min(this.redriving.unmet, this.dead().length);
    }
    const { sequence } = held.message;
    this.remembered = this.remembered.filter((each) => each.isDue || each.sequence !== sequence);
    if (blocksKey(held)) this.judge(held.message.key);
    this.#giveTurns();
  }

  /** Decides whether a key is blocked: when it is served, gains or loses a holder, or its limits or their use change. */
  judge(key: string | undefined): void {
    if (key === undefined) return;
    const holders = this.held.filter((held) => held.message.key === key && blocksKey(held)).length;
    const isAtConcurrency = holders >= (limitsOf(this.settings, key).concurrency ?? Infinity);
    if (isAtConcurrency || this.keyUses.get(key)?.waits === true) this.#blocked.add(key);
    else this.#blocked.delete(key);
    this.#giveTurns();
  }

  /** Counts deliveries towards the rate of the topic. */
  use(at: number, deliveries: number): void {
    const { rate } = this.settings;
    this.used = rate && usedNow(this.used, rate, at, deliveries);
  }

  /** Brings what a key has used up to date. `delivered`: the sequence of a message of it that is delivered now. */
  useKey(key: string | undefined, at: number, delivered?: number): void {
    if (key === undefined) return;
    const { rate } = limitsOf(this.settings, key);
    const use = keyUseNow(this.keyUses.get(key), rate, at, delivered);
    if (use === undefined) this.keyUses.delete(key);
    else this.keyUses.set(key, use);
  }

  /** Deliveries that the rate of the topic allows now. */
  deliverable(at: number): number {
    const { rate } = this.settings;
    if (this.reviewing !== undefined) return 0;
    return rate === undefined ? Infinity : freeOf(usedNow(this.used, rate, at), rate);
  }

  /** Leases that the limits of the whole topic allow now. */
  leasable(at: number): number {
    const { limits, concurrency = Infinity } = this.settings;
    const room = Math.min(limits.maxInFlight, concurrency) - this.leased().length;
    return Math.min(room, this.deliverable(at));
  }

  kill(held: Held, at: number, reason: DeathReason): void {
    this.counts.deadLettered += 1;
    this.move(held, { state: 'dead', death: { at, reason } });
  }

  expire(held: Held, at: number): void {
    if (this.settings.onExpiry === 'dead-letter') {
      this.kill(held, at, 'expired');
    } else {
      this.counts.expired += 1;
      this.remove(held);
    }
  }

  /**
   * The key or priority whose message this is loses its turn; what becomes of the message comes next, and gives a new one.
   */
  serve({ message }: Held): void {
    this.#turns.delete(whoIs(message));
  }

  /** Ready messages that do not wait behind a blocked key, by who takes turns. */
  #waiting(): Map<string, Held[]> {
    const blocked = this.#blocked;
    const waiting = new Map<string, Held[]>();
    for (const held of this.held) {
      const { key } = held.message;
      if (held.status.state !== 'ready' || (key !== undefined && blocked.has(key))) continue;
      const who = whoIs(held.message);
      const line = waiting.get(who) ?? [];
      line.push(held);
      waiting.set(who, line);
    }
    return waiting;
  }

  /**
   * Gives a turn to each key or priority that has something to receive and had nothing before; one that has nothing more
   * loses it.
   */
  #giveTurns(): void {
    const waiting = this.#waiting();
    for (const who of this.#turns.keys()) if (!waiting.has(who)) this.#turns.delete(who);
    for (const who of waiting.keys()) {
      if (this.#turns.has(who)) continue;
      this.#turn += 1;
      this.#turns.set(who, this.#turn);
    }
  }

  /** The first message of each key or priority that has a turn, by ascending turn. */
  #heads(): Held[] {
    const waiting = [...this.#waiting()].map(([who, [head]]) => ({
      turn: this.#turns.get(who),
      head,
    }));
    waiting.sort((a, b) => (a.turn ?? 0) - (b.turn ?? 0));
    return waiting.flatMap(({ head }) => head ?? []);
  }

  /** What is received next. */
  first(): Held | undefined {
    return this.#heads().toSorted((a, b) => b.message.priority - a.message.priority)[0];
  }

  /** What an overflow drops next. */
  firstOfLowestPriority(): Held | undefined {
    return this.#heads().toSorted((a, b) => a.message.priority - b.message.priority)[0];
  }

  /** All that receives could get one after another. */
  waiting(): Held[] {
    return [...this.#waiting().values()].flat();
  }

  leased(): Held[] {
    return this.held.filter(({ status }) => status.state === 'leased');
  }

  live(): Held[] {
    return this.held.filter(isLive);
  }

  dead(): Held[] {
    return this.held.filter(isDead);
  }

  available(at: number): number {
    if (this.paused.receiving) return 0;
    const keyless = this.waiting().filter(({ message }) => message.key === undefined);
    const keys = new Set(this.waiting().map(({ message }) => message.key));
    keys.delete(undefined);
    const { concurrency = 1, rate } = this.settings.keys ?? {};
    const ofEachKey = Math.min(concurrency ?? IN_FLIGHT_MAX, rate?.burst ?? Infinity);
    const keyed = Math.min(keys.size * ofEachKey, this.waiting().length - keyless.length);
    return Math.max(0, Math.min(this.leasable(at), keyless.length + keyed));
  }

  stats(): TopicStats {
    const { expired, overflow, purged, ...counts } = this.counts;
    const count = (state: MessageStatus['state']): number =>
      this.held.filter(({ status }) => status.state === state).length;
    return {
      ...counts,
      discarded: { expired, overflow, purged },
      ready: count('ready'),
      leased: count('leased'),
      delayed: count('delayed'),
      dead: count('dead'),
      bytes: bytesOf(this.live()),
      deadBytes: bytesOf(this.dead()),
    };
  }

  messages({ gaps, aheadMs }: Clocks): PeekedMessage[] {
    return this.held.map(({ message, status, deliveries, failures, history }) => ({
      message,
      state: status.state,
      deliveries,
      failures,
      history,
      until: untilOf(status, gaps, aheadMs),
      death: status.state === 'dead' ? status.death : undefined,
    }));
  }
}

const blocksKey = ({ status }: Held): boolean =>
  status.state === 'leased' || (status.state === 'delayed' && status.blocks);

function untilOf(status: MessageStatus, gaps: number, aheadMs: number): number | undefined {
  if (status.state === 'leased') return leaseEnd(status.lease, gaps);
  if (status.state !== 'delayed') return undefined;
  return status.byClock ? status.until + aheadMs : status.until;
}
