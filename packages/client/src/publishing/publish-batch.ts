import { randomUUID } from 'node:crypto';
import { formatProducerHeaders, headers as names } from '@rrmq/contract';
import { type ApiCaller, type DataRequest, READS_BYTES } from '../calls/api-caller.ts';
import { CallScope } from '../calls/call-scope.ts';
import type { PendingCalls } from '../calls/pending-calls.ts';
import { RrmqError, type RrmqErrorCode } from '../error.ts';
import {
  type BodyApart,
  type MessagesText,
  encodeApart,
  encodeInside,
} from '../messages/bodies-apart.ts';
import { type PublishReceipt, decodePublished, encodePublish } from '../messages/message-codec.ts';

/**
 * Messages that are published together or not at all: one, or those of a `publishMany`. There is one for each `publish`,
 * so it is a plain object, made once and changed as it goes.
 */
export interface PendingPublish {
  /** Its messages, with commas between them. */
  readonly text: string;
  /** See `MessagesText`. */
  readonly apart: readonly BodyApart[];
  /** See `charsOf`. */
  readonly chars: number;
  /** How many they are, from 1. */
  readonly count: number;
  readonly hasKey: boolean;
  readonly hasDedupId: boolean;
  /** Up to `count` of its messages, for when all make too many copies. A single message has no parts. */
  readonly cut: ((from: number, count: number) => Part) | undefined;
  readonly timeoutMs: number;
  /** By `performance.now()`. */
  deadlineMs: number;
  /** The deadline is only the default: it restarts while the topic's requests move. */
  readonly isSoftDeadline: boolean;
  /** Gets all receipts of a batch; those of this publish begin at `first`. */
  resolve(receipts: readonly PublishReceipt[], first: number): void;
  reject(error: unknown): void;
  /** Counts it until it is settled. */
  readonly pending: PendingCalls;
  /** Its position among all publishes of the topic; given by the publisher. */
  order: number;
  isSettled: boolean;
  /** Called once, when it is settled. */
  onSettled: (() => void) | undefined;
}

/** Some messages of a publish that cannot go as one. */
export interface Part extends MessagesText {
  readonly count: number;
  readonly onPublished: (receipts: readonly PublishReceipt[]) => void;
}

export const countOf = (some: readonly { readonly count: number }[]): number =>
  some.reduce((sum, { count }) => sum + count, 0);

export function resolvePublish(
  publish: PendingPublish,
  receipts: readonly PublishReceipt[],
  first: number,
): void {
  if (publish.isSettled) return;
  settle(publish);
  publish.resolve(receipts, first);
}

export function rejectPublish(publish: PendingPublish, error: unknown): void {
  if (publish.isSettled) return;
  settle(publish);
  publish.reject(error);
}

function settle(publish: PendingPublish): void {
  publish.isSettled = true;
  publish.pending.leave(publish.chars);
  publish.onSettled?.();
}

/**
 * So much earlier than its batch a publish may have to be settled, in ms, and is settled with it all the same: then it is
 * known for sure what became of it.
 */
export const SLACK_MS = 250;

/** What a batch may be refused with for the sake of one publish in it. */
const FAULTS_OF_ONE: ReadonlySet<string> = new Set<RrmqErrorCode>([
  'invalid-body',
  'malformed-json',
  'message-too-large',
  'topic-full',
]);

/** Refused by their bytes alone: no earlier try of the same bytes can have been taken. */
const FAULTS_OF_BYTES: ReadonlySet<string> = new Set<RrmqErrorCode>([
  'invalid-body',
  'malformed-json',
]);

/** Where a batch goes, and how. */
interface PublishRoute {
  readonly topic: string;
  readonly api: ApiCaller;
  readonly session: ProducerSession;
}

/** What came of a batch. */
export type BatchEnd =
  | { readonly kind: 'published' | 'fault-of-one' | 'too-many-copies' }
  | { readonly kind: 'failed'; readonly error: unknown };

/** Publishes that go to a node in one request. */
export class PublishBatch {
  readonly publishes: readonly PendingPublish[];
  readonly #part: Part | undefined;
  readonly #scope: CallScope;
  readonly #deadlineMs: number;

  /** At least one; or a single one, of which only `part` is sent. */
  constructor(publishes: readonly PendingPublish[], part?: Part) {
    this.publishes = publishes;
    this.#part = part;
    const last = publishes.reduce((a, b) => (b.deadlineMs > a.deadlineMs ? b : a));
    this.#deadlineMs = last.deadlineMs;
    const leftMs = Math.max(1, Math.ceil(last.deadlineMs - performance.now()));
    const isSoftDeadline = publishes.some((publish) => publish.isSoftDeadline);
    this.#scope = new CallScope({ timeoutMs: leftMs, toldMs: last.timeoutMs, isSoftDeadline });
  }

  /** Settles all publishes, unless a part was published, or fewer messages may not be refused. */
  async send(route: PublishRoute): Promise<BatchEnd> {
    try {
      const receipts = await this.#publish(route);
      if (this.#part === undefined) this.#resolve(receipts);
      else this.#part.onPublished(receipts);
    } catch (error) {
      if (this.count > 1 && madeTooManyCopies(error)) return { kind: 'too-many-copies' };
      if (this.publishes.length > 1 && isFaultOfOne(error)) return { kind: 'fault-of-one' };
      for (const publish of this.publishes) rejectPublish(publish, error);
      return { kind: 'failed', error };
    } finally {
      this.#scope.dispose();
    }
    return { kind: 'published' };
  }

  /** Whether its time may be over, and its request goes on. */
  get isMoving(): boolean {
    return this.#scope.isMoving;
  }

  /** When the publish has to be told that its time is over; `Infinity`: the end of the batch does so. */
  alarmOf({ deadlineMs, isSoftDeadline, isSettled }: PendingPublish): number {
    if (isSettled) return Infinity;
    if (deadlineMs + SLACK_MS < this.#deadlineMs) return deadlineMs;
    // The batch may take longer for the sake of others.
    return isSoftDeadline ? Infinity : deadlineMs + SLACK_MS;
  }

  /** Ends the request when nobody waits for it any more. */
  abandonIfIdle(): void {
    if (this.publishes.every(({ isSettled }) => isSettled)) this.#scope.abort();
  }

  /** How many messages it sends. */
  get count(): number {
    return countOf(this.#contents);
  }

  get #contents(): readonly (Part | PendingPublish)[] {
    return this.#part === undefined ? this.publishes : [this.#part];
  }

  #resolve(receipts: readonly PublishReceipt[]): void {
    let first = 0;
    for (const publish of this.publishes) {
      resolvePublish(publish, receipts, first);
      first += publish.count;
    }
  }

  async #publish({ topic, api, session }: PublishRoute): Promise<readonly PublishReceipt[]> {
    const contents = this.#contents;
    const text = encodePublish(contents.map((content) => content.text).join(','));
    const apart = contents.flatMap((content) => content.apart);
    const readsBytes = apart.length === 0 ? {} : READS_BYTES;
    const { count } = this;
    let mayBeThere = false;
    const send = (headers: DataRequest<unknown>['headers'] = {}) =>
      api.send(
        {
          name: 'publishMessages',
          topic,
          headers: { ...headers, ...readsBytes, [names.prefer]: 'return=minimal' },
          encode: (takesBytes) => {
            const messages = { text, apart };
            const isApart = takesBytes && apart.length > 0;
            return { text: isApart ? encodeApart(messages) : encodeInside(messages), waitMs: 0 };
          },
          decode: ({ body }) => decodePublished(body, count),
          mayRepeat: ({ code, outcome, retryable }) => {
            mayBeThere ||= outcome === 'unknown';
            // Some of them may have room, unless an earlier try has brought all.
            const isShared = code === 'topic-full' && this.publishes.length > 1;
            return retryable && (mayBeThere || !isShared);
          },
        },
        this.#scope,
      );
    // A node refuses dedup ids together with the steps of a producer.
    if (this.publishes.some(({ hasDedupId }) => hasDedupId)) {
      return send({ [names.idempotencyKey]: randomUUID() });
    }
    const receipts = await session.publish(send);
    // A message that an earlier try of this same publish added is not a duplicate to the caller.
    return receipts[0]?.duplicate === true
      ? receipts.map((receipt) => ({ ...receipt, duplicate: false }))
      : receipts;
  }
}

const madeTooManyCopies = (error: unknown): boolean =>
  error instanceof RrmqError && error.code === 'too-many-copies' && error.outcome === 'none';

function isFaultOfOne(error: unknown): boolean {
  if (!(error instanceof RrmqError)) return false;
  if (FAULTS_OF_BYTES.has(error.code)) return true;
  return error.outcome === 'none' && FAULTS_OF_ONE.has(error.code);
}

/** Sends a publish with these headers, with all the tries it takes. */
type SendStep<Value> = (headers: Readonly<Record<string, string>>) => Promise<Value>;

/**
 * One producer as the cluster sees it: an id, an epoch, and a sequence that goes up by one with every
 * publish. It serves one topic, and one publish at a time: the next sequence is used only when the fate of
 * the one before is known. When that cannot be learnt, the epoch is left for good, so that a late arrival
 * of the abandoned publish is refused once the cluster has seen the new epoch, and never mistaken for another.
 */
export class ProducerSession {
  readonly #producerId: string;
  #epoch = 0;
  #sequence = 1;

  constructor(producerId: string) {
    this.#producerId = producerId;
  }

  /** Publishes once, whatever is lost on the way. Rejects as `send` does. */
  async publish<Value>(send: SendStep<Value>): Promise<Value> {
    try {
      return await this.#send(send);
    } catch (error) {
      const isForgotten = this.#sequence > 1 && refusesProducer(error);
      this.#leaveEpoch();
      if (!isForgotten) throw error;
    }
    // The cluster remembers this producer no more, and no try was applied: start again as a new one.
    try {
      return await this.#send(send);
    } catch (error) {
      this.#leaveEpoch();
      throw error;
    }
  }

  async #send<Value>(send: SendStep<Value>): Promise<Value> {
    const producerId = this.#producerId;
    const step = { producerId, epoch: this.#epoch, sequence: this.#sequence };
    const sent = await send(formatProducerHeaders(step));
    this.#sequence++;
    return sent;
  }

  #leaveEpoch(): void {
    this.#epoch++;
    this.#sequence = 1;
  }
}

function refusesProducer(error: unknown): boolean {
  return (
    error instanceof RrmqError &&
    error.outcome === 'none' &&
    (error.code === 'producer-sequence-gap' || error.code === 'producer-fenced')
  );
}
