import type { SettleBody } from '@rrmq/contract';
import type { ReplyBody } from '../calls/reply.ts';
import { reasonOf } from '../error.ts';
import type { ReceivedMessage, RunPosition } from '../messages/bodies-apart.ts';
import { bodyOf, decodeReceived } from '../messages/message-codec.ts';

/** Makes a delivery again, by its token. */
export type Recall = (token: string) => Delivery | undefined;

/** How a delivery ends, or goes on: a field of the settle call, and its value. */
export type SettleItem = {
  readonly [Kind in keyof SettleBody]-?: {
    readonly kind: Kind;
    readonly item: NonNullable<SettleBody[Kind]>[number];
    /** Position of an acked delivery in its run: deliveries that are acked side by side need one token. */
    readonly at?: RunPosition | undefined;
    /** The delivery, for the listener that gets the outcome. */
    readonly delivery?: Delivery | undefined;
    /** Makes the delivery again; an ack has this instead of `delivery`. */
    readonly recall?: Recall | undefined;
  };
}[keyof SettleBody];

/** What deliveries have that came, or were extended, together. Times by `performance.now()`. */
export interface Lease {
  readonly sinceMs: number;
  readonly endsMs: number;
  /**
   * The deliveries that have this lease, at the indexes that they had from the start: bodies of what was settled do not
   * stay in memory.
   */
  readonly deliveries: (Delivery | undefined)[];
  /** How many deliveries still have this lease. */
  held: number;
  /** Makes the deliveries again; only there as long as they are many. */
  recall: Recall | undefined;
}

/** Settles deliveries: resolves when the cluster has it on disk. */
export interface DeliverySettler {
  settle(item: SettleItem, delivery: Delivery): Promise<void>;
}

export interface NackOptions {
  /** When it comes back, in ms from now. Default: the topic's backoff, which grows with each failure. */
  readonly delayMs?: number | undefined;
  /** For people: kept in the history of the message. */
  readonly reason?: string | undefined;
}

/**
 * A message that is leased to you: until the lease ends nobody else gets it. Settle it by `ack`, `nack`, `release` or
 * `reject`; each resolves when the cluster has it on disk, and need not be awaited. They reject with the code
 * `lease-lost` when the lease was over before, and with `cancelled` when the message was.
 */
export class Delivery<Body = unknown> {
  /** Unique in the cluster. */
  readonly id: string;
  /** The position of the message in its topic, from 1. */
  readonly sequence: number;
  /** What was published; bytes come as a `Buffer`. */
  readonly body: Body;
  readonly contentType: string;
  readonly key: string | undefined;
  readonly priority: number;
  readonly attributes: Readonly<Record<string, string>>;
  /** RFC 3339, as all times here. */
  readonly publishedAt: string;
  readonly expiresAt: string | undefined;
  readonly dedupId: string | undefined;
  /** How often the message was delivered, from 1. */
  readonly deliveries: number;
  /** How often it has failed before. */
  readonly failures: number;
  readonly leaseExpiresAt: string;
  /** Proves the lease, also to the HTTP API. */
  readonly token: string;
  readonly #at: RunPosition | undefined;
  readonly #settler: DeliverySettler;
  /** What it is made of, if the body came apart. */
  readonly #apart: ReceivedMessage | undefined;
  /** The lease, as long as it is being extended. */
  #lease: Lease | undefined;
  #leaseIndex = -1;
  /** Index in the `SharedLeaseTable`; `undefined` before the delivery is in it. */
  #tableIndex: number | undefined;
  #lost: AbortController | undefined;

  /** What its `ack` sends. To be called while it has its lease: then its body need not stay until the ack is answered. */
  static ackOf(delivery: Delivery): SettleItem {
    const { token: item } = delivery;
    const at = delivery.#at;
    // A signal that was asked for must still be reachable, to be aborted.
    if (delivery.#lost !== undefined) return { kind: 'ack', item, at, delivery, recall: undefined };
    const recall = delivery.#lease?.recall;
    const kept = recall === undefined ? delivery.#unopened() : undefined;
    return { kind: 'ack', item, at, delivery: kept, recall };
  }

  /**
   * The delivery for whoever gets it: only then is a large body read. Many of them wait as bytes, and each is gone before the
   * next one is made – unless something old holds it, such as a delivery that has waited: so this is a new one.
   */
  static open<Body>(delivery: Delivery<Body>): Delivery<Body> {
    const message = delivery.#apart;
    if (message?.bytes === undefined || delivery.body !== undefined) return delivery;
    // A copy, so that keeping one message does not keep the whole reply in memory.
    const apart = { ...message, bytes: Buffer.from(message.bytes) };
    const opened = new Delivery<Body>(apart, delivery.#settler);
    opened.#lost = delivery.#lost;
    const lease = delivery.#lease;
    if (lease !== undefined) {
      lease.deliveries[delivery.#leaseIndex] = opened;
      Delivery.setLease(opened, lease, delivery.#leaseIndex);
      Delivery.setLease(delivery, undefined);
    }
    return Object.assign(opened, { body: bodyOf(apart) as Body });
  }

  /** For `LeaseExtender`. */
  static runOf(delivery: Delivery): RunPosition | undefined {
    return delivery.#at;
  }

  /** For `LeaseExtender`. */
  static tableIndexOf(delivery: Delivery): number | undefined {
    return delivery.#tableIndex;
  }

  /** For `LeaseExtender`. */
  static setTableIndex(delivery: Delivery, index: number): void {
    delivery.#tableIndex = index;
  }

  /** Tells the delivery's handler that its lease is over. */
  static lose(delivery: Delivery, error: unknown): void {
    delivery.#lost ??= new AbortController();
    delivery.#lost.abort(error);
  }

  /** For `LeaseExtender`. */
  static leaseOf(delivery: Delivery): Lease | undefined {
    return delivery.#lease;
  }

  /** For `LeaseExtender`. */
  static setLease(delivery: Delivery, lease: Lease | undefined, index = -1): void {
    delivery.#lease = lease;
    delivery.#leaseIndex = index;
  }

  /** For `LeaseExtender`: where the delivery stands among those of its lease. */
  static leaseIndexOf(delivery: Delivery): number {
    return delivery.#leaseIndex;
  }

  constructor(message: ReceivedMessage, settler: DeliverySettler) {
    this.id = message.id;
    this.sequence = message.sequence;
    this.#apart = message.bytes === undefined ? undefined : message;
    // The caller named the type, and vouches for it.
    this.body = (this.#apart === undefined ? bodyOf(message) : undefined) as Body;
    this.contentType = message.contentType;
    this.key = message.key;
    this.priority = message.priority;
    this.attributes = message.attributes;
    this.publishedAt = message.publishedAt;
    this.expiresAt = message.expiresAt;
    this.dedupId = message.dedupId;
    this.deliveries = message.deliveries;
    this.failures = message.failures;
    this.leaseExpiresAt = message.leaseExpiresAt;
    this.token = message.token;
    this.#at = message.at;
    this.#settler = settler;
  }

  /** This delivery without its body, when that is a large one that came apart. */
  #unopened(): Delivery<Body> {
    return this.#apart === undefined ? this : new Delivery<Body>(this.#apart, this.#settler);
  }

  /**
   * Aborted when a consumer finds that the lease is over before you have settled it: somebody else gets the message, and
   * your work does not count. Also when it finds that the message was cancelled. Its reason is an `RrmqError`.
   */
  get signal(): AbortSignal {
    this.#lost ??= new AbortController();
    return this.#lost.signal;
  }

  /** Done: the message is gone. */
  ack(): Promise<void> {
    return this.#settler.settle(Delivery.ackOf(this), this);
  }

  /** Failed: it is delivered again later; with the failure that is one too many it becomes a dead letter. */
  nack({ delayMs, reason }: NackOptions = {}): Promise<void> {
    const item = {
      token: this.token,
      ...(delayMs === undefined ? {} : { delayMs }),
      ...(reason === undefined ? {} : { reason: reasonOf(reason) }),
    };
    return this.#settler.settle({ kind: 'nack', item }, this);
  }

  /** Not done, and no failure: anybody can have it at once. */
  release(): Promise<void> {
    return this.#settler.settle({ kind: 'release', item: this.token }, this);
  }

  /** It can never be done: a dead letter, at once. */
  reject(reason?: string): Promise<void> {
    const item = {
      token: this.token,
      ...(reason === undefined ? {} : { reason: reasonOf(reason) }),
    };
    return this.#settler.settle({ kind: 'reject', item }, this);
  }

  /** The lease ends `leaseMs` from now; default: the topic's. */
  extend(leaseMs?: number): Promise<void> {
    const item = { token: this.token, ...(leaseMs === undefined ? {} : { leaseMs }) };
    return this.#settler.settle({ kind: 'extend', item }, this);
  }
}

/** Makes deliveries again from the `reply` that brought them, and told of so many settlements. */
export function recallFrom(reply: ReplyBody, settled: number, settler: DeliverySettler): Recall {
  let messages: ReadonlyMap<string, ReceivedMessage> | undefined;
  return (token) => {
    const again = messages === undefined ? decodeReceived(reply, settled)?.messages : undefined;
    messages ??= new Map(again?.map((each) => [each.token, each]));
    const message = messages.get(token);
    return message && Delivery.open(new Delivery(message, settler));
  };
}
