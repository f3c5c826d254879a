import {
  ATTRIBUTES_BYTES_MAX,
  ATTRIBUTES_MAX,
  BODY_BYTES_MAX,
  MESSAGES_PER_CALL_MAX,
} from '@rrmq/contract';
import { amended, asSentence, RrmqError, plainCause, invalidCall } from '../common/error.ts';
import { parseExact } from '../common/exact-json.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { type CallOptions, type Settings, parseTimeoutMs } from '../common/options.ts';
import { type MessagesText, NO_DETACHED, charsOf } from '../messages/detached-bodies.ts';
import {
  type MessageFields,
  type NewMessage,
  type PublishReceipt,
  encodeBodies,
  encodeMessage,
  encodePublish,
} from '../messages/message-codec.ts';
import { utf8Length } from '../platform/bytes.ts';
import { randomUUID } from '../platform/runtime.ts';
import { performance } from '../platform/timers.ts';
import type { ApiCaller } from '../transport/api-caller.ts';
import { isPlain } from '../transport/body-json.ts';
import {
  DEAD_DUPLICATES,
  type DeadDuplicateOptions,
  findSkipError,
  warnOfSkipped,
} from './dead-duplicates.ts';
import type { Part, PendingPublish } from './pending-publish.ts';
import { Publisher, type PublisherOptions } from './publisher.ts';
import { ValidationQueue } from './validation-queue.ts';

/** Maximum size of the messages in one request, excluding the JSON wrapper. */
const MESSAGES_BYTES_MAX = BODY_BYTES_MAX - encodePublish('').length;

const NO_KEYS: readonly string[] = [];

export interface PublishOptions extends CallOptions, MessageFields {}

type Attributes = MessageFields['attributes'];

interface PublishingOptions {
  readonly api: ApiCaller;
  /** Maximum number of concurrent requests per topic. */
  readonly requestsMax: number;
  readonly traceContext: Settings['traceContext'];
}

type Content = Pick<
  PendingPublish,
  'text' | 'detached' | 'count' | 'keys' | 'hasDedupId' | 'cut' | 'resolve' | 'reject'
>;

/** A group of messages from `publishMany` that is published atomically. */
interface Bundle extends Omit<Content, 'cut' | 'resolve' | 'reject'> {
  /** Returns each message serialized separately, with the content it had when `publishMany` was called. */
  readonly each: () => readonly MessagesText[];
}

/** Encodes messages and passes them to the publisher for their topic. */
export class Publishing {
  readonly api: ApiCaller;
  readonly validations: ValidationQueue;
  readonly #options: PublishingOptions;
  readonly #publishers: PublisherCache;

  constructor(options: PublishingOptions) {
    this.api = options.api;
    this.#options = options;
    this.#publishers = new PublisherCache(options);
    this.validations = new ValidationQueue(options.api.pending);
  }

  publisherOf(topic: string): Publisher {
    return this.#publishers.of(topic);
  }

  /** Publishes one message. `carrier` holds the attributes that propagate the current span, if there is one. */
  publish(
    publisher: Publisher,
    body: unknown,
    options: PublishOptions,
    carrier: Attributes,
  ): Promise<PublishReceipt> {
    return new Promise((resolve, reject) => {
      checkOptions('publish()', options, OPTIONS.publish);
      const { text, detached } = encodeMessage(body, this.traced(options, carrier));
      checkSize(detached);
      const keys = orderingKeysOf(options);
      const hasDedupId = options.dedupId !== undefined;
      const take: PendingPublish['resolve'] = (receipts, first) => {
        const receipt = receiptAt(receipts, first);
        if (receipt.deadLetter === undefined) resolve(receipt);
        else reject(findSkipError('message', [receipt]));
      };
      this.#add(publisher, options, {
        text,
        detached,
        count: 1,
        keys,
        hasDedupId,
        cut: undefined,
        resolve: take,
        reject,
      });
    });
  }

  async publishMany(
    publisher: Publisher,
    messages: readonly NewMessage[],
    options: CallOptions,
    carrier: Attributes,
  ): Promise<PublishReceipt[]> {
    checkOptions('publishMany()', options, OPTIONS.publishMany);
    const all: PublishReceipt[] = [];
    const isTraced = this.#options.traceContext !== undefined || carrier !== undefined;
    const traced = isTraced ? messages.map((each) => this.traced(each, carrier)) : messages;
    const keep: Part['onPublished'] = (receipts) => {
      for (const receipt of receipts) all.push(receipt);
    };
    try {
      for (const bundle of bundlesOf(traced))
        await this.#publishBundle(publisher, bundle, options, keep);
    } catch (error) {
      throw all.length === 0 ? error : withCount(error, all.length);
    } finally {
      const source = `A batch for topic ${JSON.stringify(publisher.topic)}`;
      warnOfSkipped(source, findSkipError('message', all), options);
    }
    return all;
  }

  /** Adds the trace context to the attributes. Attributes set by the caller take precedence. */
  traced<Fields extends MessageFields>(fields: Fields, carrier: Attributes): Fields {
    return withTraceContext(fields, carrier, this.#options.traceContext);
  }

  #publishBundle(
    publisher: Publisher,
    bundle: Bundle,
    options: CallOptions,
    onPublished: Part['onPublished'],
  ): Promise<void> {
    const { count } = bundle;
    let texts: readonly MessagesText[] | undefined;
    const cut = (from: number, max: number): Part => {
      texts ??= bundle.each();
      return { ...joined(texts.slice(from, from + max)), onPublished };
    };
    return new Promise((resolve, reject) => {
      const take: PendingPublish['resolve'] = (receipts, first) => {
        onPublished(receipts.length === count ? receipts : receipts.slice(first, first + count));
        resolve();
      };
      this.#add(publisher, options, { ...bundle, cut, resolve: take, reject });
    });
  }

  #add(publisher: Publisher, options: DeadDuplicateOptions, content: Content): void {
    const { timeoutMs, signal } = options;
    const { pending } = this.#options.api;
    const { text, detached, count, keys, hasDedupId, cut, resolve, reject } = content;
    const chars = charsOf(content);
    const limitMs = timeoutMs === undefined ? pending.timeoutMs : parseTimeoutMs(timeoutMs);
    pending.enter(chars);
    const publish: PendingPublish = {
      text,
      detached,
      chars,
      count,
      keys,
      hasDedupId,
      refusesDead: options[DEAD_DUPLICATES] === 'refuse',
      cut,
      timeoutMs: limitMs,
      deadlineMs: performance.now() + limitMs,
      isSoftDeadline: timeoutMs === undefined,
      resolve,
      reject,
      pending,
      order: 0,
      isSettled: false,
      blockedBy: undefined,
      onSettled: undefined,
    };
    publisher.add(publish, signal);
  }
}

/** Returns the keys by which a message keeps its place in the call order. The last replacement of a job must win. */
function orderingKeysOf({ key, dedupId, onDuplicate }: MessageFields): readonly string[] {
  if (onDuplicate === 'replace' && dedupId !== undefined) return [key ?? dedupId, `\0${dedupId}`];
  return key === undefined ? NO_KEYS : [key];
}

export function withTraceContext<Fields extends MessageFields>(
  fields: Fields,
  carrier: Attributes,
  traceContext?: Settings['traceContext'],
): Fields {
  if (traceContext === undefined && carrier === undefined) return fields;
  const { attributes } = fields;
  // Leave invalid attributes, such as a `Map`, for validation to reject. Spreading a `Map` would silently drop its
  // entries.
  if (!isPlain(attributes ?? null)) return fields;
  const own = { ...traceContext?.(), ...attributes };
  const all = { ...carrier, ...own };
  // A message that has its own context keeps it, and tracing must not make a valid message too large.
  const isKept = carrier === undefined || 'traceparent' in own || !fitsLimits(all);
  return { ...fields, attributes: isKept ? own : all };
}

function fitsLimits(attributes: NonNullable<Attributes>): boolean {
  const texts = Object.entries(attributes).flat();
  return texts.length <= 2 * ATTRIBUTES_MAX && utf8Length(texts.join('')) <= ATTRIBUTES_BYTES_MAX;
}

/** Encodes messages and splits them into request-sized bundles, in order. Throws if a message cannot be serialized. */
function bundlesOf(messages: readonly NewMessage[]): Bundle[] {
  const bundles: Bundle[] = [];
  for (let from = 0; from < messages.length; from += MESSAGES_PER_CALL_MAX) {
    const some = messages.slice(from, from + MESSAGES_PER_CALL_MAX);
    const encode = (message: NewMessage, index: number): MessagesText => {
      const encoded = encodeMessage(message.body, message, `messages[${from + index}].body`);
      checkOptions('A message', message, OPTIONS.message);
      checkSize(encoded.detached);
      return encoded;
    };
    const first = some.slice(0, 1).map(encode);
    // If the first message is large, the others probably are too, so skip the fast path.
    const areSmall = first.every(({ detached }) => detached.length === 0);
    const text = areSmall ? encodeBodies(some) : undefined;
    if (text !== undefined && text.length * 3 <= MESSAGES_BYTES_MAX) {
      bundles.push({
        text,
        detached: NO_DETACHED,
        count: some.length,
        keys: NO_KEYS,
        hasDedupId: false,
        each: () =>
          (parseExact(`[${text}]`) as NewMessage[]).map(({ body }) => encodeMessage(body, {})),
      });
    } else {
      const others = some.slice(1).map((message, index) => encode(message, index + 1));
      bundles.push(...bundlesOfAny(some, [...first, ...others]));
    }
  }
  return bundles;
}

/** Packs messages into as few bundles as possible. `texts` holds the encoded form of each message. */
function* bundlesOfAny(
  messages: readonly NewMessage[],
  texts: readonly MessagesText[],
): Generator<Bundle> {
  for (let from = 0; from < texts.length;) {
    const count = countFitting(texts.slice(from));
    const end = from + count;
    const bundled = messages.slice(from, end);
    const each = texts.slice(from, end);
    yield {
      ...joined(each),
      each: () => each,
      keys: bundled.flatMap(orderingKeysOf),
      hasDedupId: bundled.some(({ dedupId }) => dedupId !== undefined),
    };
    from = end;
  }
}

const joined = (texts: readonly MessagesText[]) => ({
  text: texts.map(({ text }) => text).join(','),
  detached: texts.flatMap(({ detached }) => detached),
  count: texts.length,
});

/** Returns how many of the leading messages fit in one request. The result is at least 1. */
function countFitting(texts: readonly MessagesText[]): number {
  const chars = texts.reduce((sum, each) => sum + charsOf(each) + 1, 0);
  // A UTF-16 code unit takes at most three bytes, so only large batches need to be measured.
  if (chars * 3 <= MESSAGES_BYTES_MAX) return texts.length;
  let bytes = 0;
  const end = texts.findIndex((each) => {
    bytes += utf8Length(each.text) + charsOf(each) - each.text.length + 1;
    return bytes > MESSAGES_BYTES_MAX;
  });
  return end === -1 ? texts.length : Math.max(end, 1);
}

/**
 * Checks the size of a message's body. A large body is always detached.
 * @throws {RrmqError} `body-too-large`
 */
function checkSize([body]: MessagesText['detached']): void {
  if (body === undefined || body.bytes.length <= BODY_BYTES_MAX) return;
  const what = `The body is ${body.bytes.length} bytes${body.isJson ? ' as JSON' : ''}, but the limit is ${BODY_BYTES_MAX}. Split the message, or store the data elsewhere and publish a reference.`;
  throw invalidCall('body-too-large', what);
}

/** Unlike `Array.isArray`, this does not widen the type of a readonly array. */
export const isList = (messages: unknown): boolean => Array.isArray(messages);

/** Creates the error for a non-array argument. Other iterables have no `length` and would silently publish nothing. */
export function notAnArray(): RrmqError {
  const text = 'publishMany expects an array of messages, such as [{ body }].';
  return invalidCall('invalid-body', text);
}

function receiptAt(receipts: readonly PublishReceipt[], index: number): PublishReceipt {
  const receipt = receipts[index];
  if (receipt === undefined) throw new TypeError('Expected one receipt per published message.');
  return receipt;
}

function withCount(error: unknown, published: number): unknown {
  if (!(error instanceof RrmqError)) return error;
  const reason = `${asSentence(error.reason)} Messages published before the failure: ${published}.`;
  return amended(error, reason, { published, cause: plainCause(error) });
}

/**
 * Maximum number of cached publishers. Evicting an idle publisher has two costs. The cluster must track new producer
 * IDs for the topic, and the client can no longer prevent an abandoned request from taking effect late. That risk has
 * passed by the time a thousand other topics have been used, because the request has either arrived or never will.
 */
const PUBLISHERS_MAX = 1000;

/** An LRU cache with one publisher per topic. */
class PublisherCache {
  readonly #options: Pick<PublisherOptions, 'api' | 'requestsMax'>;
  readonly #clientId = randomUUID();
  /** Publishers by topic, least recently used first. */
  readonly #publishers = new Map<string, Publisher>();
  #created = 0;

  constructor(options: Pick<PublisherOptions, 'api' | 'requestsMax'>) {
    this.#options = options;
  }

  of(topic: string): Publisher {
    let publisher = this.#publishers.get(topic);
    if (publisher === undefined) {
      const producerId = `${this.#clientId}.${++this.#created}`;
      publisher = new Publisher({ ...this.#options, topic, producerId });
      this.#forgetIdle();
    } else {
      this.#publishers.delete(topic);
    }
    this.#publishers.set(topic, publisher);
    return publisher;
  }

  #forgetIdle(): void {
    let excess = this.#publishers.size - PUBLISHERS_MAX + 1;
    for (const [topic, publisher] of this.#publishers) {
      if (excess-- <= 0) return;
      if (publisher.isIdle) this.#publishers.delete(topic);
    }
  }
}
