import { randomUUID } from 'node:crypto';
import {
  MESSAGES_PER_CALL_MAX,
  PAGE_LIMIT_DEFAULT,
  type PeekedBody,
  RECEIVE_WAIT_MS_DEFAULT,
  type V1BodyOf,
  type V1ReplyOf,
  headers,
} from '@rrmq/contract';
import { type ApiCaller, READS_BYTES } from './calls/api-caller.ts';
import type { ReplyBody } from './calls/reply.ts';
import type { Consumer } from './consuming/consumer.ts';
import {
  type ConsumeOptions,
  type ConsumerParts,
  type HandleOptions,
  beginHandling,
  beginLoop,
} from './consuming/consuming.ts';
import { Delivery, type NackOptions } from './consuming/delivery.ts';
import type { Handler, HandlerConsumer } from './consuming/handler-consumer.ts';
import { FETCH_AHEAD, Settler, settleRequest } from './consuming/settler.ts';
import {
  type MessageFields,
  type NewMessage,
  type PublishReceipt,
  type Settlement,
  bodyOf,
  contentOf,
  decodeReceived,
  timeOf,
  withoutUndefined,
} from './messages/message-codec.ts';
import type { CallOptions } from './options.ts';
import type { Publisher } from './publishing/publisher.ts';
import type { Publishing } from './publishing/publishing.ts';
import { type TryOptions, trying } from './topics.ts';

/** What a topic's handle works with. */
export interface TopicParts extends Omit<ConsumerParts, 'topic'> {
  readonly publishing: Publishing;
}

export interface PublishOptions extends CallOptions, MessageFields {}

export interface ReceiveOptions extends CallOptions {
  /** How many messages at most, 1 to 1,000. Default 1. */
  readonly max?: number | undefined;
  /** How long to wait for a first message, in ms, 0 to 55,000. Default 20,000. */
  readonly waitMs?: number | undefined;
  /** How long they are yours, in ms, 1 s to 12 h. Default: the topic's `leaseMs`. */
  readonly leaseMs?: number | undefined;
  /** You do not handle them yet: when a lease ends, extended or not, nothing has failed. Default `false`. */
  readonly ahead?: boolean | undefined;
}

/** Tokens of deliveries, 1 to 1,000, and what becomes of each; see the methods of `Delivery`. */
export interface SettleRequest {
  readonly ack?: readonly string[];
  readonly nack?: readonly (NackOptions & { readonly token: string })[];
  readonly release?: readonly string[];
  readonly reject?: readonly { readonly token: string; readonly reason?: string | undefined }[];
  readonly extend?: readonly { readonly token: string; readonly leaseMs?: number | undefined }[];
}

export interface PeekOptions extends CallOptions {
  /** Default `ready`. */
  readonly state?: PeekedBody['state'] | 'all' | undefined;
  /** Only messages that have this text; a node reads through the topic for it. */
  readonly search?: string | undefined;
  /** Where `search` looks. Default `anywhere`. */
  readonly in?: V1BodyOf<'changeMessages'>['in'] | undefined;
  /** Begins behind the message of this sequence. Default 0: with the first one. */
  readonly after?: number | undefined;
}

/** What to change of a message; what is left out stays. `delayMs` and `ttlMs` count from now. */
export interface MessageChange<Body = unknown> extends Omit<
  MessageFields,
  'key' | 'dedupId' | 'ttlMs'
> {
  readonly body?: Body | undefined;
  /** `null`: it never expires. */
  readonly ttlMs?: number | null | undefined;
}

/** A message that is in a topic, and what has become of it. */
export interface StoredMessage<Body = unknown> extends Omit<PeekedBody, 'body' | 'bodyBase64'> {
  /** What was published; bytes come as a `Buffer`. */
  readonly body: Body;
}

/**
 * The messages of one topic: `client.topic<Order>('orders')`. The type is your promise: the cluster keeps what it is given.
 */
export class Topic<Body = unknown> {
  readonly name: string;
  /** Messages that failed too often, were rejected, or expired. */
  readonly deadLetters: DeadLetters;
  readonly #parts: TopicParts;
  readonly #settler: Settler;
  /** Settles messages that nobody handles yet. */
  readonly #aheadSettler: Settler;
  #publisher: Publisher | undefined;

  constructor(name: string, parts: TopicParts) {
    this.name = name;
    this.#parts = parts;
    this.deadLetters = new DeadLetters(name, parts.api);
    const { api } = parts;
    this.#settler = new Settler({ topic: name, api });
    this.#aheadSettler = new Settler({ topic: name, api, isAhead: true });
  }

  /**
   * Publishes one message; resolves when it is on disk on a majority of the nodes, once. Calls that are made at once go to
   * the cluster together. Messages with a `key`, and with `ordered` all, keep the order of the calls.
   */
  publish(body: Body, options: PublishOptions = {}): Promise<PublishReceipt> {
    this.#publisher ??= this.#parts.publishing.publisherOf(this.name);
    return this.#parts.publishing.publish(this.#publisher, body, options);
  }

  /**
   * Publishes messages in this order. Up to 1,000 of them, and 8 MiB, are published as one: all or none. More go one
   * thousand after the other; when one fails the error's `published` tells how many messages went before. When they would make
   * more than 10,000 copies for subscribers, and for a minute after that, they go a hundred or fewer at a time.
   */
  publishMany(
    messages: readonly NewMessage<Body>[],
    options: CallOptions = {},
  ): Promise<PublishReceipt[]> {
    this.#publisher ??= this.#parts.publishing.publisherOf(this.name);
    return this.#parts.publishing.publishMany(this.#publisher, messages, options);
  }

  /** Leases messages; `[]` when none came in time. */
  async receive(options: ReceiveOptions = {}): Promise<Delivery<Body>[]> {
    const { max = 1, waitMs = RECEIVE_WAIT_MS_DEFAULT, leaseMs, ahead = false, signal } = options;
    const untilMs = performance.now() + waitMs;
    const timeoutMs = waitMs + (options.timeoutMs ?? this.#parts.api.pending.timeoutMs);
    const request = {
      name: 'receive',
      topic: this.name,
      headers: { ...READS_BYTES, ...(ahead ? FETCH_AHEAD : {}) },
      encode: () => {
        const leftMs = Math.max(0, Math.ceil(untilMs - performance.now()));
        return { text: JSON.stringify({ max, waitMs: leftMs, leaseMs }), waitMs: leftMs };
      },
      decode: (reply: ReplyBody) => decodeReceived(reply, 0),
    } as const;
    const isSoftDeadline = options.timeoutMs === undefined;
    const { messages } = await this.#parts.api.pending.run(
      { signal, timeoutMs, isSoftDeadline },
      (scope) => this.#parts.api.send(request, scope),
    );
    const settler = ahead ? this.#aheadSettler : this.#settler;
    return messages.map((message) => Delivery.open(new Delivery<Body>(message, settler)));
  }

  /**
   * Settles by the tokens of deliveries, also of those that another process has received. Each succeeds or is refused by
   * itself; the results have the order `ack`, `nack`, `release`, `reject`, `extend`.
   */
  settle(settle: SettleRequest, options: CallOptions = {}): Promise<readonly Settlement[]> {
    const { ack = [], nack = [], release = [], reject = [], extend = [] } = settle;
    const count = ack.length + nack.length + release.length + reject.length + extend.length;
    const request = settleRequest(this.name, JSON.stringify(settle), count);
    return this.#parts.api.pending.run(options, (scope) => this.#parts.api.send(request, scope));
  }

  /** Messages as they come, for a `for await` loop. */
  consume(options?: ConsumeOptions<Body>): Consumer<Body>;
  /** Messages as they come, each given to the handler: acked when it resolves, tried again later when it throws. */
  consume(handler: Handler<Body>, options?: HandleOptions<Body>): HandlerConsumer<Body>;
  consume(
    first: Handler<Body> | ConsumeOptions<Body> = {},
    second: HandleOptions<Body> = {},
  ): Consumer<Body> | HandlerConsumer<Body> {
    const parts = { ...this.#parts, topic: this.name };
    return typeof first === 'function'
      ? beginHandling<Body>(parts, first, second)
      : beginLoop<Body>(parts, first);
  }

  /** Shows messages without taking them, by their order of publishing; asks for more as you go on. */
  async *peek(options: PeekOptions = {}): AsyncGenerator<StoredMessage<Body>, void, undefined> {
    const { state, search, after = 0 } = options;
    const params = { topic: this.name };
    let limit = PAGE_LIMIT_DEFAULT;
    for (let cursor: string | null = String(after); cursor !== null;) {
      const query = { state, search, in: options.in, cursor, limit };
      const page: V1ReplyOf<'peekMessages'> = await this.#parts.api.request(
        { name: 'peekMessages', params, query },
        options,
      );
      for (const message of page.messages) yield storedMessage<Body>(message);
      cursor = page.nextCursor;
      // A caller that reads past the first page probably wants all.
      limit = MESSAGES_PER_CALL_MAX;
    }
  }

  /** One message, in whatever state; rejects with `unknown-message` when it is not there (any more). */
  async message(id: string, options: CallOptions = {}): Promise<StoredMessage<Body>> {
    const request = { name: 'getMessage', params: { topic: this.name, id } } as const;
    const body = await this.#parts.api.request(request, options);
    return storedMessage<Body>(body);
  }

  /**
   * Changes a message that is ready or delayed; it keeps its id. Rejects with `not-waiting` when it is leased or dead, and
   * with `unknown-message` when it is gone.
   */
  async change(id: string, change: MessageChange<Body>, options: CallOptions = {}): Promise<void> {
    const { body, deliverAt, ...fields } = change;
    const request = {
      name: 'patchMessage',
      params: { topic: this.name, id },
      headers: { [headers.idempotencyKey]: randomUUID() },
      body: {
        ...withoutUndefined({ ...fields, deliverAt: deliverAt && timeOf(deliverAt) }),
        ...(body !== undefined && contentOf(body, fields.contentType)),
      },
    } as const;
    await this.#parts.api.request(request, options);
  }

  /**
   * Discards a message in whatever state; rejects with `unknown-message` when it is gone already. A consumer that holds it
   * hears `cancelled` when it next extends or settles it.
   */
  async cancel(id: string, options: CallOptions = {}): Promise<void> {
    const request = {
      name: 'cancelMessage',
      params: { topic: this.name, id },
      headers: { [headers.idempotencyKey]: randomUUID() },
    } as const;
    await this.#parts.api.request(request, options);
  }

  /**
   * Cancels all messages that the key has now, dead letters too. The leader reads through the topic for them, in steps that
   * each have `timeoutMs`. A step whose answer was lost is not counted.
   */
  async cancelKey(key: string, options: TryOptions = {}): Promise<{ cancelled: number }> {
    const which = { action: 'delete', state: 'all', search: key, in: 'key' } as const;
    const request = {
      name: 'changeMessages',
      params: { topic: this.name },
      query: trying(options),
    } as const;
    let cancelled = 0;
    for (let cursor: string | null | undefined; cursor !== null;) {
      const body = cursor === undefined ? which : { ...which, cursor };
      const step: V1ReplyOf<'changeMessages'> = await this.#parts.api.request(
        { ...request, body },
        options,
      );
      cancelled += options.dryRun === true ? step.matched : step.changed;
      cursor = step.nextCursor;
    }
    return { cancelled };
  }
}

function storedMessage<Body>(message: PeekedBody): StoredMessage<Body> {
  const { bodyBase64: _, ...fields } = message;
  // The caller named the type, and vouches for it.
  return { ...fields, body: bodyOf(message) as Body };
}

/** Which dead letters are published again, where, and how fast. */
export interface RedriveOptions extends TryOptions, V1BodyOf<'redrive'> {}

/** How far a redrive is: `moved` by now, and those that `remain`. */
export type Redriven = V1ReplyOf<'redrive'>;

/** What became of messages that failed too often, were rejected, or expired. `peek({ state: 'dead' })` shows them. */
export class DeadLetters {
  readonly #topic: string;
  readonly #api: ApiCaller;

  constructor(topic: string, api: ApiCaller) {
    this.#topic = topic;
    this.#api = api;
  }

  /** Publishes dead letters again, the oldest first; what does not go at once goes on by itself. */
  async redrive({ signal, timeoutMs, dryRun, ...which }: RedriveOptions = {}): Promise<Redriven> {
    const request = {
      name: 'redrive',
      params: { topic: this.#topic },
      query: trying({ dryRun }),
      headers: { [headers.idempotencyKey]: randomUUID() },
      body: which,
    } as const;
    return this.#api.request(request, { signal, timeoutMs });
  }

  /** Ends the redrive that goes on. */
  async cancel(options: CallOptions = {}): Promise<Redriven> {
    const request = { name: 'cancelRedrive', params: { topic: this.#topic } } as const;
    return this.#api.request(request, options);
  }
}
