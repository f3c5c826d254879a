import type { Purge } from '../commands/purge.ts';
import type { Settlement } from '../commands/settle.ts';
import type { Message } from '../message/message.ts';
import type {
  ClientToken,
  Death,
  DeathReason,
  FailureEvent,
  PeekedMessage,
  TopicStats,
} from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';
import type { TopicSettings } from '../state/topic-settings.ts';

/** All that the model knows. */
export interface ReferenceState {
  /** The log's time. */
  at: number;
  /** By how much it is ahead of the wall clocks. */
  aheadMs: number;
  /** Sum of all times without a leader. */
  gaps: number;
  topicsCreated: number;
  /** In creation order. */
  topics: ReferenceTopic[];
  /** The producer that published least recently comes first. */
  producers: KnownProducer[];
  readonly producersMax: number;
  /** The oldest request comes first. */
  requests: KnownRequest[];
  secret: Buffer | undefined;
  /** When things of deleted topics would have been due: an `advance` finds nothing to do for them then. */
  leftovers: Leftover[];
  /** In the order of their creation. */
  tokens: ClientToken[];
  /** The order of the last token; 0 when there is none. */
  lastOrder: number;
  tokensRequired: boolean;
}

export interface Leftover {
  readonly at: number;
  /** `at` is a time of the wall clocks. */
  readonly byClock: boolean;
}

export interface KnownProducer {
  readonly topicNumber: number;
  readonly id: string;
  readonly epoch: number;
  readonly sequence: number;
  /** The answers to the last steps; that to the step `sequence` comes last. */
  readonly answers: readonly Answer[];
}

export interface Answer {
  readonly firstSequence: number;
  readonly count: number;
}

/** What was applied under an idempotency key. */
interface KnownRequest {
  readonly key: string;
  readonly command: string;
  readonly result: QueueResult;
  readonly at: number;
}

/** A message as the model holds it. */
export interface Held {
  readonly message: Message;
  status: MessageStatus;
  deliveries: number;
  failures: number;
  history: readonly FailureEvent[];
}

export type MessageStatus =
  | { readonly state: 'ready' }
  | { readonly state: 'leased'; readonly lease: Lease }
  | Delayed
  | { readonly state: 'dead'; readonly death: Death };

interface Delayed {
  readonly state: 'delayed';
  readonly until: number;
  /** `until` is a time of the wall clocks. */
  readonly byClock: boolean;
  /** The log's time has passed `until`, and an `advance` has seen that that of the wall clocks has not. */
  readonly waits: boolean;
}

export interface Lease {
  /** When it would end without a gap. */
  readonly endsAt: number;
  readonly leaseMs: number;
  /** Sum of all gaps up to when it began. */
  readonly gapsBefore: number;
  /** When an `advance` looks at it. */
  readonly registeredAt: number;
}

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

/** When a lease is over. */
export const leaseEnd = (lease: Lease, gaps: number): number =>
  lease.endsAt + Math.min(gaps - lease.gapsBefore, lease.leaseMs);

const isDead = ({ status }: Held): boolean => status.state === 'dead';
export const isLive = (held: Held): boolean => !isDead(held);
export const bytesOf = (held: readonly Held[]): number =>
  held.reduce((sum, { message }) => sum + message.body.length, 0);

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
  readonly #turns = new Map<string, number>();
  #turn = 0;

  constructor(name: string, number: number, settings: TopicSettings) {
    this.name = name;
    this.number = number;
    this.settings = settings;
  }

  add(content: Omit<Message, 'sequence'>, status: MessageStatus): void {
    this.lastSequence += 1;
    this.counts.published += 1;
    const message = { ...content, sequence: this.lastSequence };
    this.held.push({ message, status, deliveries: 0, failures: 0, history: [] });
    this.#giveTurns();
  }

  find(sequence: number): Held | undefined {
    return this.held.find(({ message }) => message.sequence === sequence);
  }

  move(held: Held, status: MessageStatus): void {
    held.status = status;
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
    this.#giveTurns();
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
    const blocked = new Set(this.held.filter(blocksKey).map(({ message }) => message.key));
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

  available(): number {
    if (this.paused.receiving) return 0;
    const keyless = this.waiting().filter(({ message }) => message.key === undefined);
    const keys = new Set(this.waiting().map(({ message }) => message.key));
    keys.delete(undefined);
    const room = this.settings.limits.maxInFlight - this.leased().length;
    return Math.max(0, Math.min(room, keyless.length + keys.size));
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

/** Leased, or delayed by a nack: a message that was published with a delay has not been delivered. */
const blocksKey = ({ status, deliveries }: Held): boolean =>
  status.state === 'leased' || (status.state === 'delayed' && deliveries > 0);

function untilOf(status: MessageStatus, gaps: number, aheadMs: number): number | undefined {
  if (status.state === 'leased') return leaseEnd(status.lease, gaps);
  if (status.state !== 'delayed') return undefined;
  return status.byClock ? status.until + aheadMs : status.until;
}
