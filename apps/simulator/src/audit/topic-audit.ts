import type { Delivery, Message, TopicSettings } from '@rrmq/queue';
import {
  type ChangeMessage,
  type DecodedMessage,
  type DecodedPublish,
  type DecodedSettlement,
  type Published,
  type Remove,
  type Settled,
  tokenWords,
} from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { InvariantViolated } from '../report.ts';
import { RateAudit, limitsOf } from './limit-audit.ts';
import {
  type LogPosition,
  type Lease,
  type Step,
  type Tracked,
  holdsKey,
  isLive,
  isValid,
  changeViolation,
  deliveryViolation,
  orderViolation,
  settlementViolation,
} from './rules.ts';

/** State shared by all topics in an audit. */
export interface Shared {
  /** Messages by body, used to recognize a message that a redrive has republished to any topic. */
  readonly byBody: Map<string, Tracked[]>;
  /** Leases by decoded token. */
  readonly leases: Map<string, Lease>;
  readonly coverage: Coverage;
}

/** A message that was added to a topic. */
export interface Added {
  readonly message: DecodedMessage;
  readonly tracked: Tracked;
}

/** The queue stores bodies larger than this separately from their messages. */
const LARGE_BYTES = 1_024;

const UNDELIVERED = {
  blocksKey: false,
  isChanged: false,
  deliveries: 0,
  failures: 0,
  lease: undefined,
  end: undefined,
};

/** Tracks one topic's messages from commands and their results, and throws if a rule is violated. */
export class TopicAudit {
  readonly number: number;
  readonly name: string;
  settings: TopicSettings;
  readonly messages = new Map<number, Tracked>();
  readonly #byKey = new Map<string, Tracked[]>();
  /** The latest message for each deduplication ID. */
  readonly #byDedupId = new Map<string, Tracked>();
  /** Result of the first publish for each combination of producer ID, epoch and sequence number. */
  readonly #producerResults = new Map<string, Published>();
  readonly #shared: Shared;
  readonly #rates: RateAudit;
  /** Sequence number of the newest message. */
  lastSequence = 0;
  /** The counters as derived from the log. Pops count as both deliveries and acks. */
  readonly counts = { published: 0, acked: 0, delivered: 0, nacked: 0 };
  /** Whether the topic has ever been purged, in which case tracked messages may be missing. */
  isPurged = false;
  /** Whether the topic's settings have changed since it was created. */
  isUpdated = false;

  constructor(
    { number, name, settings }: Pick<TopicAudit, 'number' | 'name' | 'settings'>,
    shared: Shared,
  ) {
    this.number = number;
    this.name = name;
    this.settings = settings;
    this.#shared = shared;
    this.#rates = new RateAudit(shared.coverage);
  }

  updated(settings: TopicSettings): void {
    this.#rates.updated(this.settings, settings);
    this.isUpdated = true;
    this.settings = settings;
  }

  published(command: DecodedPublish, result: Published, now: Step): Added[] {
    const { producer, messages } = command;
    const step =
      producer && `${producer.id}, epoch ${producer.epoch}, sequence ${producer.sequence}`;
    const before = step === undefined ? undefined : this.#producerResults.get(step);
    if (result.duplicate || before !== undefined) {
      const isSame =
        result.duplicate &&
        result.firstSequence === before?.firstSequence &&
        result.count === before.count;
      if (isSame) return [];
      this.#fail(
        now,
        `the publish from ${step} was executed twice, or its retry returned a different result`,
      );
    }
    if (step !== undefined) this.#producerResults.set(step, result);
    const repeated = new Map(result.repeated.map((each) => [each.position, each.sequence]));
    if (result.count !== messages.length - repeated.size) {
      this.#fail(
        now,
        `a publish of ${messages.length} messages added ${result.count} to the topic`,
      );
    }
    const added: Added[] = [];
    for (const [position, message] of messages.entries()) {
      const earlier = repeated.get(position);
      if (earlier === undefined) {
        added.push(this.#add(result.firstSequence + added.length, message, now));
      } else if (this.messages.get(earlier)?.dedupId !== message.dedupId) {
        this.#fail(
          now,
          `message ${earlier} was returned for dedup id ${message.dedupId}, but does not have that id`,
        );
      }
    }
    return added;
  }

  /** Adds a fan-out copy or a scheduled message under the topic's next sequence number. */
  addNext(message: DecodedMessage, now: Step): Added {
    return this.#add(this.lastSequence + 1, message, now);
  }

  /** Records that a message was removed after fan-out, which counts as a delivery and an ack. */
  removedAfterFanOut(tracked: Tracked): void {
    tracked.end = 'acked';
    this.counts.delivered += 1;
    this.counts.acked += 1;
  }

  changed(command: ChangeMessage, now: Step): void {
    const { sequence, content, delayMs, deliverAt, ttlMs } = command;
    const { coverage } = this.#shared;
    const tracked = this.messages.get(sequence);
    if (tracked === undefined) this.#fail(now, `message ${sequence} was never published`);
    const wrong = changeViolation(tracked, now);
    if (wrong !== undefined) this.#fail(now, `message ${sequence} was changed ${wrong}`);
    coverage.add('message-changed');
    if (content !== undefined && Math.max(content.body.length, tracked.body.length) > LARGE_BYTES) {
      coverage.add('large-body-changed');
    }
    tracked.blocksKey = holdsKey(tracked, now);
    if (tracked.blocksKey) coverage.add('changed-while-blocking-its-key');
    tracked.isChanged = true;
    if (tracked.lease !== undefined) tracked.lease.isOutdated = true;
    tracked.body = content?.body ?? tracked.body;
    tracked.priority = command.priority ?? tracked.priority;
    tracked.attributes = command.attributes ?? tracked.attributes;
    tracked.notBefore = delayMs === undefined ? (deliverAt ?? tracked.notBefore) : now.at + delayMs;
    if (ttlMs !== undefined) tracked.expiresAt = ttlMs === 0 ? undefined : now.at + ttlMs;
  }

  #add(sequence: number, message: DecodedMessage, now: Step): Added {
    const { at } = now;
    const { body, key, priority, dedupId, delayMs, ttlMs = this.settings.ttlMs } = message;
    if (this.messages.has(sequence)) this.#fail(now, `sequence ${sequence} was assigned twice`);
    const before = dedupId === undefined ? undefined : this.#byDedupId.get(dedupId);
    if (before !== undefined) this.#requireDedupExpired(before, now);
    const notBefore = delayMs === undefined ? (message.deliverAt ?? 0) : at + delayMs;
    const dueAt =
      message.deliverAt === undefined ? notBefore : message.deliverAt + now.view.aheadMs;
    const startsWhenDue = message.ttlMs === undefined;
    const expiresAt =
      ttlMs === undefined ? undefined : Math.max(at, startsWhenDue ? dueAt : at) + ttlMs;
    const rememberedUntil = at + this.settings.dedupMs;
    const fields = { sequence, body, key, priority, expiresAt, attributes: message.attributes };
    const tracked = this.#track({ ...fields, dedupId, rememberedUntil, notBefore });
    this.counts.published += 1;
    if (dedupId !== undefined) this.#byDedupId.set(dedupId, tracked);
    this.lastSequence = sequence;
    return { message, tracked };
  }

  #track(fields: Omit<Tracked, keyof typeof UNDELIVERED>): Tracked {
    const tracked: Tracked = { ...fields, ...UNDELIVERED };
    this.messages.set(tracked.sequence, tracked);
    append(this.#shared.byBody, tracked.body.toString('latin1'), tracked);
    if (tracked.key !== undefined) append(this.#byKey, tracked.key, tracked);
    return tracked;
  }

  #requireDedupExpired(before: Tracked, now: Step): void {
    const leftMs = before.rememberedUntil - now.at;
    const exists = now.view.message(this.name, before.sequence) !== undefined;
    const mayBeFreed = before.end !== 'acked';
    if ((leftMs <= 0 || mayBeFreed) && !exists) return;
    const why = exists
      ? 'is still in the topic'
      : `has ${leftMs} ms left in its deduplication window`;
    const { dedupId, sequence } = before;
    this.#fail(now, `dedup id ${dedupId} was accepted twice: message ${sequence} ${why}`);
  }

  received(deliveries: readonly Delivery[], now: Step, prefetched: boolean): void {
    for (const delivery of deliveries) this.#lease(delivery, now, prefetched);
    const messages = deliveries.map(({ message }) => message);
    this.#requireOrder(messages, now);
    if (messages.length > 0) this.#requireConcurrency(messages, now);
  }

  /** Checks the topic's concurrency limit after leasing these messages. `orderViolation` checks the per-key limits. */
  #requireConcurrency(messages: readonly Message[], now: Step): void {
    const { concurrency = Infinity, keys } = this.settings;
    if (concurrency === Infinity && keys === undefined) return;
    const held = [...this.messages.values()].filter(
      (each) => each.lease && isValid(each.lease, now) && isLive(now.view, this.name, each),
    );
    if (held.length > concurrency)
      this.#fail(now, `${held.length} messages are leased, but the limit is ${concurrency}`);
    const { coverage } = this.#shared;
    if (held.length === concurrency) coverage.add('topic-at-concurrency');
    for (const key of new Set(messages.flatMap((each) => each.key ?? []))) {
      const holders = held.filter((each) => each.key === key).length;
      if (holders > 1 && holders === this.#concurrencyOf(key)) coverage.add('key-at-concurrency');
    }
  }

  readonly #concurrencyOf = (key: string): number =>
    limitsOf(this.settings, key).concurrency ?? Infinity;

  #lease(
    { message, token, deliveries, failures, leaseExpiresAt }: Delivery,
    now: Step,
    prefetched: boolean,
  ): void {
    const tracked = this.#deliver(message, now);
    const isCounted = deliveries === tracked.deliveries && failures === tracked.failures;
    if (!isCounted) {
      const counted = `${tracked.deliveries} and ${tracked.failures}`;
      const text = `reports ${deliveries} deliveries and ${failures} failures, but the log has ${counted}`;
      this.#fail(now, `message ${tracked.sequence} ${text}`);
    }
    const lengthMs = leaseExpiresAt - now.at;
    const lease: Lease = {
      topicNumber: this.number,
      tracked,
      delivery: deliveries,
      deadline: leaseExpiresAt,
      lengthMs,
      gapMsBefore: now.gapMs,
      prefetched,
      settledAs: undefined,
    };
    tracked.lease = lease;
    this.#shared.leases.set(tokenWords(token).join(), lease);
  }

  popped(message: Message, now: Step): void {
    const tracked = this.#deliver(message, now);
    tracked.end = 'acked';
    this.counts.acked += 1;
    this.#requireOrder([message], now);
  }

  /** Checks that removed messages are gone or dead-lettered, and marks their active leases as canceled. */
  removed({ sequences, rejectedFor }: Remove, now: Step, mayStopEarly: boolean): void {
    for (const sequence of sequences) {
      const state = now.view.message(this.name, sequence)?.state;
      if (state !== undefined && (rejectedFor === undefined || state !== 'dead')) {
        if (mayStopEarly && sequence !== sequences[0]) return;
        this.#fail(now, `message ${sequence} was removed but is still ${state}`);
      }
      const tracked = this.messages.get(sequence);
      if (tracked === undefined) continue;
      tracked.end ??= 'cancelled';
      if (tracked.lease !== undefined && isValid(tracked.lease, now))
        tracked.lease.settledAs = 'cancelled';
    }
  }

  #requireOrder(messages: readonly Message[], now: Step): void {
    const topic = {
      name: this.name,
      byKey: this.#byKey,
      view: now.view,
      isByPriority: this.settings.keys?.byPriority === true,
      concurrencyOf: this.#concurrencyOf,
    };
    const wrong = orderViolation(topic, messages, now);
    if (wrong !== undefined) this.#fail(now, wrong);
    const passesBacklog = ({ key = '', sequence }: Message): boolean =>
      (this.#byKey.get(key) ?? []).some(
        (each) =>
          each.sequence < sequence && now.view.message(this.name, each.sequence)?.state === 'ready',
      );
    if (topic.isByPriority && messages.slice(0, 1).some(passesBacklog))
      this.#shared.coverage.add('urgent-passed-its-key');
  }

  /** Validates and records a delivery. */
  #deliver(message: Message, now: Step): Tracked {
    const tracked = this.messages.get(message.sequence) ?? this.#trackRedriven(message, now);
    const wrong = deliveryViolation(tracked, message, now);
    if (wrong !== undefined) this.#fail(now, `message ${tracked.sequence} was delivered ${wrong}`);
    const tooFast = this.#rates.delivered(this.settings, tracked.key, now);
    if (tooFast !== undefined) this.#fail(now, tooFast);
    if (tracked.isChanged) this.#shared.coverage.add('changed-message-delivered');
    const { lease } = tracked;
    // If the previous lease was never settled, it must have expired, which is a failure unless it was prefetched.
    const hasExpired = lease !== undefined && lease.settledAs === undefined;
    if (hasExpired && lease.prefetched) this.#shared.coverage.add('prefetch-expired');
    else if (hasExpired) tracked.failures += 1;
    if (!this.isUpdated && tracked.failures >= this.settings.maxFailures) {
      this.#fail(
        now,
        `message ${tracked.sequence} was delivered after ${tracked.failures} failures instead of being dead-lettered`,
      );
    }
    tracked.deliveries += 1;
    tracked.blocksKey = false;
    tracked.lease = undefined;
    this.counts.delivered += 1;
    return tracked;
  }

  /**
   * Starts tracking a redriven message when it is first delivered. The message cannot be tracked earlier, because the
   * result of a redrive reports only the number of messages.
   */
  #trackRedriven(message: Message, now: LogPosition): Tracked {
    const { sequence, body, key, priority, expiresAt, attributes } = message;
    const copies = this.#shared.byBody.get(body.toString('latin1'));
    if (copies === undefined) this.#fail(now, `message ${sequence} was never published`);
    const origin = copies.find(({ end }) => end !== 'acked' && end !== 'moved');
    if (origin === undefined) {
      this.#fail(now, `message ${sequence} reappeared although it was already acked or redriven`);
    }
    origin.end = 'moved';
    const fields = { sequence, body: Buffer.from(body), key, priority, expiresAt, attributes };
    return this.#track({ ...fields, dedupId: undefined, rememberedUntil: 0, notBefore: 0 });
  }

  settled(items: readonly DecodedSettlement[], results: readonly Settled[], now: Step): void {
    if (results.length > items.length) this.#fail(now, 'there are more results than settlements');
    for (const [index, item] of items.entries()) {
      const result = results[index];
      if (result !== undefined) this.#settle(item, result, now);
    }
  }

  #settle(item: DecodedSettlement, result: Settled, now: Step): void {
    const lease = this.#shared.leases.get(item.token.join());
    const own = lease?.topicNumber === this.number ? lease : undefined;
    const wrong = settlementViolation({ item, result, lease: own, mayBeGone: this.isPurged }, now);
    if (wrong !== undefined) {
      const which =
        own === undefined ? '' : ` of message ${own.tracked.sequence}, delivery ${own.delivery},`;
      this.#fail(now, `${item.action}${which} ${wrong}`);
    }
    if (!result.ok || result.already || own === undefined) return;
    if (item.action === 'extend') this.#extend(own, item, now);
    else this.#end(own, item, now);
  }

  #extend(lease: Lease, item: DecodedSettlement, now: LogPosition): void {
    const { leaseMs = this.settings.leaseMs } = item;
    lease.deadline = now.at + leaseMs;
    lease.lengthMs = leaseMs;
    lease.prefetched = item.prefetch === true;
    lease.gapMsBefore = now.gapMs;
  }

  #end(lease: Lease, { action, delayMs }: DecodedSettlement, { at }: LogPosition): void {
    const { tracked } = lease;
    lease.settledAs = action;
    if (action === 'ack') {
      tracked.end = 'acked';
      this.counts.acked += 1;
    }
    if (action === 'reject') tracked.end = 'rejected';
    if (action !== 'nack') return;
    tracked.failures += 1;
    this.counts.nacked += 1;
    if (tracked.failures >= this.settings.maxFailures) {
      tracked.end = 'failed';
      return;
    }
    const { initialMs, maxMs } = this.settings.backoff;
    const backoffMs = Math.min(initialMs * 2 ** (tracked.failures - 1), maxMs);
    tracked.notBefore = at + (delayMs ?? backoffMs);
    tracked.blocksKey = tracked.key !== undefined && this.#concurrencyOf(tracked.key) === 1;
  }

  #fail(now: LogPosition, what: string): never {
    throw new InvariantViolated(`entry ${now.index}, ${this.name}: ${what}`);
  }
}

function append(index: Map<string, Tracked[]>, key: string, tracked: Tracked): void {
  index.set(key, [...(index.get(key) ?? []), tracked]);
}
