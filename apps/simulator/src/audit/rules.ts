import { isDeepStrictEqual } from 'node:util';
import type {
  Attributes,
  Message,
  MessageState,
  QueueView,
  Settlement,
  TopicSettings,
  TopicStats,
} from '@rrmq/queue';
import type { DecodedSettlement, PeekedMessage, Settled } from '@rrmq/queue/internal';

type Action = Settlement['action'];

/** The state of a message, as derived from the log. */
export interface Tracked {
  readonly sequence: number;
  body: Buffer;
  attributes: Attributes;
  readonly key: string | undefined;
  priority: number;
  /** When the message's TTL expires, in milliseconds since the Unix epoch. */
  expiresAt: number | undefined;
  readonly dedupId: string | undefined;
  /** Time until which the queue must remember the message's deduplication ID. */
  readonly rememberedUntil: number;
  /** Earliest allowed delivery time after a delay or nack, in milliseconds since the Unix epoch. */
  notBefore: number;
  /** Whether the message blocks other messages with the same key while it waits to be retried after a nack. */
  blocksKey: boolean;
  /** Whether the message was changed after it was published. */
  isChanged: boolean;
  deliveries: number;
  /** Number of failures. The latest delivery is not counted if it was never settled. */
  failures: number;
  /** The most recent lease. */
  lease: Lease | undefined;
  /** The message's final state, if known. `moved` means that a redrive republished it. */
  end: 'acked' | 'rejected' | 'failed' | 'moved' | 'cancelled' | undefined;
}

/** A leased delivery of a message. */
export interface Lease {
  readonly topicNumber: number;
  readonly tracked: Tracked;
  /** The delivery number, starting at 1. */
  readonly delivery: number;
  deadline: number;
  lengthMs: number;
  /** Total time that the cluster had spent without a leader when the lease was granted or last extended. */
  gapMsBefore: number;
  prefetched: boolean;
  /** Whether the message was changed after this delivery. */
  isOutdated?: true;
  /** How the lease was settled. `cancelled` means that the message was removed while it was leased. */
  settledAs: Action | 'cancelled' | undefined;
}

/**
 * Returns the time at which a lease expires. Periods without a leader postpone the deadline, but by no more than the
 * lease duration. See `docs/reference/semantics/delivery.md#leases-during-failover`.
 */
function endOf({ deadline, lengthMs, gapMsBefore }: Lease, gapMs: number): number {
  return deadline + Math.min(gapMs - gapMsBefore, lengthMs);
}

/** Checks whether a lease can still be settled at the given log position. */
export function isValid(lease: Lease, { at, gapMs }: LogPosition): boolean {
  return lease.settledAs === undefined && lease.tracked.lease === lease && endOf(lease, gapMs) > at;
}

/** A position in the log. */
export interface LogPosition {
  readonly index: number;
  /** Log time, in milliseconds since the Unix epoch. */
  readonly at: number;
  /** Total time that the cluster has spent without a leader. */
  readonly gapMs: number;
}

/** The position of an applied entry and the queue state after it. */
export interface Step extends LogPosition {
  readonly view: QueueView;
}

/** Returns why the message must not be changed now, or `undefined` if the change is allowed. */
export function changeViolation(
  { end, lease, expiresAt }: Tracked,
  now: LogPosition,
): string | undefined {
  if (end !== undefined) return `after reaching a final state (${end})`;
  if (lease !== undefined && isValid(lease, now)) return 'while it was leased';
  return (expiresAt ?? Infinity) <= now.at ? 'after its TTL expired' : undefined;
}

/** Returns why a delivery is invalid, or `undefined` if it is valid. */
export function deliveryViolation(
  tracked: Tracked,
  message: Message,
  now: LogPosition,
): string | undefined {
  const { end, lease, notBefore, expiresAt } = tracked;
  const { at, gapMs } = now;
  const given = tracked.isChanged ? 'the last change' : 'the original publish';
  if (!message.body.equals(tracked.body)) return `with a body that does not match ${given}`;
  if (!isDeepStrictEqual(message.attributes, tracked.attributes)) {
    return `with attributes that do not match ${given}`;
  }
  if (message.key !== tracked.key || message.priority !== tracked.priority) {
    return `with a key or priority that does not match ${given}`;
  }
  if (end === 'acked') return 'again after it was acked';
  if (end === 'cancelled') return 'after it was canceled';
  if (end !== undefined) return `again after it was dead-lettered (${end})`;
  if (lease !== undefined && isValid(lease, now)) {
    return `again while its lease had ${endOf(lease, gapMs) - at} ms left, so it has two valid tokens`;
  }
  if (notBefore > at) return `${notBefore - at} ms too early`;
  if (expiresAt !== undefined && expiresAt <= at) {
    return `${at - expiresAt} ms after its TTL expired`;
  }
  return undefined;
}

/** Maximum number of ready messages to inspect. The audited topics never hold this many. */
const READY_MAX = 100;

/** The parts of a topic that the ordering checks need. */
interface OrderedTopic {
  readonly name: string;
  /** Messages grouped by key. */
  readonly byKey: ReadonlyMap<string, readonly Tracked[]>;
  readonly view: QueueView;
  /** Whether the topic has `keys.byPriority`. */
  readonly isByPriority: boolean;
  concurrencyOf(key: string): number;
}

/**
 * Returns the ordering rule that these deliveries violate, or `undefined` if they violate no rule. The rules are:
 *
 * - A message with a key must not overtake an older ready message with the same key. With `keys.byPriority`, it must
 *   not overtake one with a higher priority, or an older one with the same priority.
 * - A message without a key must not overtake an older ready message with no key and the same priority.
 * - No key may exceed its concurrency limit.
 */
export function orderViolation(
  topic: OrderedTopic,
  messages: readonly Message[],
  now: LogPosition,
): string | undefined {
  if (messages.length === 0) return undefined;
  const { view, name } = topic;
  const page = view.peek(name, { state: 'ready', after: 0, limit: READY_MAX });
  for (const message of messages) {
    const { sequence, key } = message;
    const overtaken = page?.messages.find((ready) => isBefore(ready, message, topic));
    const keyText = key === undefined ? '' : ` with key ${key}`;
    if (overtaken !== undefined) {
      return `message ${sequence}${keyText} was delivered before message ${overtaken.message.sequence}`;
    }
    if (key === undefined) continue;
    const sameKey = (topic.byKey.get(key) ?? []).filter((each) => each.sequence !== sequence);
    const holders = sameKey.filter((each) => holdsKey(each, now) && isLive(view, name, each));
    if (holders.length >= topic.concurrencyOf(key)) {
      const others = holders.map((each) => `message ${each.sequence}`).join(' and ');
      return `message ${sequence}${keyText} was delivered while ${others} blocked that key with a lease or a nack backoff`;
    }
  }
  return undefined;
}

function isBefore(
  { message: ready }: PeekedMessage,
  message: Message,
  { isByPriority }: OrderedTopic,
): boolean {
  const { sequence, key, priority } = message;
  if (isByPriority && key !== undefined && ready.key === key && ready.priority !== priority)
    return ready.priority > priority;
  if (ready.sequence >= sequence || ready.key !== key) return false;
  return key !== undefined || ready.priority === priority;
}

/**
 * Checks that a message exists and is not a dead letter. This requires a lookup, because the audit does not see which
 * messages are purged or dead-lettered.
 */
export function isLive(view: QueueView, topic: string, { sequence }: Tracked): boolean {
  const peeked = view.message(topic, sequence);
  return peeked !== undefined && peeked.death === undefined;
}

export function holdsKey({ end, lease, blocksKey, notBefore }: Tracked, now: LogPosition): boolean {
  if (end !== undefined) return false;
  if (lease !== undefined && isValid(lease, now)) return true;
  return blocksKey && notBefore > now.at;
}

/** A settlement and its result. */
interface Settling {
  readonly item: DecodedSettlement;
  readonly result: Settled;
  /** The lease that the token refers to, if this topic issued the token. */
  readonly lease: Lease | undefined;
  /** Whether a purge may have removed the message. */
  readonly mayBeGone: boolean;
}

/** Returns why a settlement's result is invalid, or `undefined` if it is valid. */
export function settlementViolation(settling: Settling, now: Step): string | undefined {
  const { result, lease } = settling;
  if (lease === undefined) {
    if (!result.ok && result.code === 'invalid-token') return undefined;
    return 'did not fail with invalid-token although the token does not belong to this topic';
  }
  if (result.ok) return successViolation(settling, lease, now);
  return errorViolation(settling, lease, result.code, now);
}

function successViolation(
  { item, result }: Settling,
  lease: Lease,
  { at, gapMs }: Step,
): string | undefined {
  const { tracked, settledAs } = lease;
  if (result.ok && result.already) {
    if (settledAs === item.action) return undefined;
    return `was reported as already settled, but the earlier settlement was ${settledAs ?? 'none'}`;
  }
  if (settledAs !== undefined)
    return `succeeded after the delivery was already settled (${settledAs})`;
  if (tracked.lease !== lease) return 'succeeded after the message was redelivered';
  const end = endOf(lease, gapMs);
  if (end > at) return undefined;
  if (item.action !== 'ack') return `succeeded ${at - end} ms after the lease expired`;
  if (lease.isOutdated) return 'succeeded after the message was changed';
  return tracked.end && `succeeded after the message had ended (${tracked.end})`;
}

function errorViolation(
  { item, mayBeGone }: Settling,
  lease: Lease,
  code: string,
  now: LogPosition,
): string | undefined {
  const { settledAs } = lease;
  if (code === 'invalid-token')
    return 'failed with invalid-token although this topic issued the token';
  if (code === 'cancelled')
    return settledAs === code ? undefined : 'reported a cancellation that never happened';
  if (settledAs === 'cancelled' && code === 'lease-lost' && mayBeGone) return undefined;
  if (code === 'settled-otherwise') {
    if (settledAs === 'cancelled')
      return 'failed with settled-otherwise although the message was canceled';
    if (settledAs !== undefined && settledAs !== item.action) return undefined;
    return `failed with settled-otherwise, but the earlier settlement was ${settledAs ?? 'none'}`;
  }
  if (settledAs !== undefined)
    return `failed with ${code} although the delivery was already settled (${settledAs})`;
  if (mayBeGone || !isValid(lease, now)) return undefined;
  return `failed with ${code} while the lease had ${endOf(lease, now.gapMs) - now.at} ms left`;
}

/** A topic's counters, as derived from the log. */
interface Counted {
  readonly published: number;
  readonly acked: number;
  readonly delivered: number;
  readonly nacked: number;
}

/** Returns a description of the first inconsistency in a topic's counters, or `undefined` if there is none. */
export function counterViolation(stats: TopicStats, counted: Counted): string | undefined {
  const { published, acked, delivered, failed } = stats;
  if (acked !== counted.acked)
    return `the acked counter is ${acked}, but the log has ${counted.acked} acks`;
  if (delivered !== counted.delivered) {
    return `the delivered counter is ${delivered}, but the log has ${counted.delivered} deliveries`;
  }
  if (published < counted.published) {
    return `the published counter is ${published}, but the log has ${counted.published} messages`;
  }
  if (failed < counted.nacked) {
    return `the failed counter is ${failed}, but the log has ${counted.nacked} nacks`;
  }
  return balanceViolation(stats);
}

/** Checks that a topic's counters account for every published message. Returns a description of any mismatch. */
export function balanceViolation(stats: TopicStats): string | undefined {
  const { published, acked, dead, deadLettered, redriven, waiting = 0 } = stats;
  const { expired, overflow, purged } = stats.discarded;
  const live = stats.ready + stats.leased + stats.delayed + waiting;
  const gone = acked + expired + overflow + purged + redriven;
  const deadLettersRemoved = deadLettered - dead - redriven;
  if (published !== live + dead + gone) {
    return `the counters do not add up: ${published} published, but ${live} live, ${dead} dead and ${gone} removed`;
  }
  if (deadLettersRemoved >= 0 && deadLettersRemoved <= purged) return undefined;
  return `the counters do not add up: ${deadLettered} dead-lettered, but ${dead} dead, ${redriven} redriven and at most ${purged} purged`;
}

/** Returns the size limit that a topic exceeds right after a publish, or `undefined` if the topic is within its limits. */
export function sizeViolation(stats: TopicStats, { limits }: TopicSettings): string | undefined {
  const { maxMessages = Infinity, maxBytes = Infinity } = limits;
  const live = stats.ready + stats.leased + stats.delayed;
  if (live > maxMessages)
    return `the topic holds ${live} messages after a publish, but the limit is ${maxMessages}`;
  if (stats.bytes > maxBytes)
    return `the topic holds ${stats.bytes} bytes after a publish, but the limit is ${maxBytes}`;
  return undefined;
}

/** Counts a topic's messages by peeking in small pages. Returns a description of any mismatch with the topic's counters. */
export function contentViolation(view: QueueView, topic: string): string | undefined {
  const stats = view.stats(topic);
  if (stats === undefined) return 'the topic does not exist';
  for (const state of ['ready', 'leased', 'delayed', 'dead'] as const) {
    const count = peekAll(view, topic, state, 7).length;
    if (count !== stats[state])
      return `the ${state} counter is ${stats[state]}, but peeking returns ${count} messages`;
  }
  return undefined;
}

/** Returns all of a topic's messages in the given state. */
export function peekAll(
  view: QueueView,
  topic: string,
  state: MessageState | 'all',
  limit: number,
) {
  const all: PeekedMessage[] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = view.peek(topic, { state, after, limit });
    all.push(...(page?.messages ?? []));
    after = page?.next;
  }
  return all;
}
