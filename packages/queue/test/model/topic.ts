import { has } from '@rrmq/contract/features';
import type { Purge } from '../../src/commands/purge.ts';
import type { Settlement } from '../../src/commands/settlement.ts';
import { IN_FLIGHT_MAX } from '../../src/limits.ts';
import type { Message } from '../../src/message/message.ts';
import { type TopicSettings, hasJobSettings } from '../../src/settings/topic-settings.ts';
import type { MoveTask, PeekedMessage, TopicStats, TopicView } from '../../src/views/queue-view.ts';
import { type Flows, HeldKeys } from './held-keys.ts';
import {
  type CompletedMessage,
  type ModelMessage,
  type MessageStatus,
  blocksKey,
  bytesOf,
  completedBytesOf,
  isDead,
  isLive,
  leaseEnd,
} from './model-message.ts';
import {
  type KeyUse,
  type Used,
  freeOf,
  keyUseNow,
  limitsOf,
  usedNow,
  usedOnce,
} from './rate-limits.ts';
import { Quota, type Start } from './shared-rates.ts';

/**
 * A dedup ID. The ID expires at `until`, or later if a message in the topic still shows that ID. If an ID has
 * several entries, the newest entry applies.
 */
interface DedupEntry {
  readonly id: string;
  readonly sequence: number;
  readonly until: number;
  isDue: boolean;
  /** Whether only the timer entry remains, because the ID was freed, reused or removed with its message. */
  isDropped?: true;
}

interface Purging {
  readonly state: Purge['state'];
  /** Returns whether the purge should discard a message. */
  readonly matches: (held: ModelMessage) => boolean;
  readonly through: number;
  /** The latest completion time that a purge of completed messages covers. */
  readonly completedBy: number;
  readonly examined: { live: number; dead: number };
  nextAt: number;
}

export interface Redriving {
  readonly target: ReferenceTopic;
  readonly perStep: number;
  readonly everyMs: number;
  readonly ratePerSecond: number | undefined;
  moved: number;
  /** How many more dead letters the redrive may move before reaching its `max`. */
  left: number;
  /**
   * Number of dead letters that the redrive has not reached yet. Only those that existed when the redrive started are
   * counted.
   */
  unvisited: number;
  /** The last sequence that was skipped. */
  passed: number;
  readonly skipsAnswered: boolean;
  nextAt: number;
  /** If the target topic is paused or full, the body size of the dead letter that the redrive is waiting to move. */
  waitsFor: number | undefined;
}

/** The statistics that are absent while they are zero. */
type RareCount = 'deduplicated' | 'replaced' | 'deadRemoved' | 'deadCopiesLost';

interface Cluster extends Flows {
  readonly version: number;
  readonly at: number;
  readonly topics: readonly ReferenceTopic[];
}

/** The clock offsets from `ReferenceState`. */
interface Clocks {
  readonly gaps: number;
  readonly aheadMs: number;
}

/** Returns a message's round-robin group. Each key is a group, and keyless messages form one group per priority. */
const groupOf = ({ key, priority }: Message): string =>
  key === undefined ? `priority ${priority}` : `key ${key}`;

/** A topic in the reference model. All messages are in one array in sequence order, and every query scans that array. */
export class ReferenceTopic {
  readonly name: string;
  readonly number: number;
  readonly createdAt: number;
  settings: TopicSettings;
  version = 1;
  paused: TopicView['paused'] = { publishing: false, receiving: false };
  /** The paused keys, oldest first. The `end` of an operator's pause is infinite. */
  pausedKeys = new Map<string, { readonly since: number; readonly end: number }>();
  /** The messages whose next delivery a key's rate limit ignores. */
  readonly freeResumes = new Set<ModelMessage | undefined>();
  held: ModelMessage[] = [];
  /** The retained messages in the order of their completion. */
  completed: CompletedMessage[] = [];
  /** Whether the topic has ever used a job feature, and whether it has ever held a step of a flow. */
  usesJobs: boolean;
  hasSteps = false;
  /** Whether `retention.maxBytes` has been lowered since the data of jobs began to count. */
  limitsEarlier = false;
  lastSequence = 0;
  remembered: DedupEntry[] = [];
  /** The last sequence at the latest purge that made the topic forget its dedup IDs. */
  forgottenThrough = 0;
  /** The recent move tasks, newest first. */
  moves: MoveTask[] = [];
  purging: Purging | undefined;
  redriving: Redriving | undefined;
  /** The recent settlements, keyed by `<sequence>/<delivery>`, oldest first. */
  readonly settlements = new Map<string, Settlement['action'] | 'cancelled'>();
  /** Whether a receive, a pop or `onCopied` has ever taken a message. */
  hasHadConsumer = false;
  /** The names of the topics that this topic has sent a copy to since they last subscribed. */
  readonly servedSubscribers = new Set<string>();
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
  readonly #rareCounts: Partial<Record<RareCount, number>> = {};
  /** The progress of sorting the dead letters from before the topic's first `deadRetention`. */
  sorting: { readonly since: number; sequence: number } | 'done' | undefined;
  /** The usage of the topic's rate limit. */
  used: Used | undefined;
  readonly quota = new Quota();
  /** The rate limit usage of each key. */
  readonly keyUses = new Map<string, KeyUse>();
  /**
   * The progress of rechecking keys after their limits have changed. `sequence` is the last leased message that was
   * checked, and `key` is the last rate-limited key that was checked.
   */
  reviewing: { sequence: number; key: string; nextAt: number } | undefined;
  /** The keys that had reached a limit when they were last checked. */
  readonly #blocked = new Set<string>();
  /** The keys whose holders include a batch that was received with `retryInBatch`. */
  readonly batchKeys = new Set<string | undefined>();
  readonly heldKeys: HeldKeys = new HeldKeys(this);
  readonly #turns = new Map<string, number>();
  #turn = 0;
  readonly #cluster: Cluster;

  constructor(name: string, number: number, settings: TopicSettings, cluster: Cluster) {
    this.#cluster = cluster;
    this.createdAt = cluster.at;
    this.name = name;
    this.number = number;
    this.settings = settings;
    this.quota.configure(settings.rates, cluster.at);
    this.usesJobs = hasJobSettings(settings);
    this.sorting = settings.deadRetention && 'done';
  }

  count(name: RareCount): void {
    this.#rareCounts[name] = (this.#rareCounts[name] ?? 0) + 1;
  }

  add(content: Omit<Message, 'sequence'>, status: MessageStatus): ModelMessage {
    this.lastSequence += 1;
    this.counts.published += 1;
    this.usesJobs ||= Object.keys(content.job ?? {}).some(
      (name) => !['links', 'cost'].includes(name),
    );
    this.hasSteps ||= content.job?.step !== undefined;
    const message = { ...content, sequence: this.lastSequence };
    const held = { message, status, deliveries: 0, failures: 0, history: [] };
    this.heldKeys.add(this.#cluster, held);
    this.held.push(held);
    if (this.#affectsNext(held)) this.updateBlocked(message.key);
    this.#giveTurns();
    return held;
  }

  /** Adds a redriven, moved or replayed message that has already used `ageMs` of its time to live. */
  addAgain(
    message: Message,
    at: number,
    ageMs = 0,
    status: MessageStatus = { state: 'ready' },
  ): ModelMessage {
    const { ttlMs } = this.settings;
    const expiresAt = ttlMs === undefined ? undefined : at + Math.max(ttlMs - ageMs, 1);
    return this.add({ ...message, publishedAt: at, expiresAt, dedupId: undefined }, status);
  }

  findCompleted(sequence: number): CompletedMessage | undefined {
    return this.completed.find(({ message }) => message.sequence === sequence);
  }

  find(sequence: number): ModelMessage | undefined {
    return this.held.find(({ message }) => message.sequence === sequence);
  }

  move(held: ModelMessage, status: MessageStatus): void {
    const [didBlock, didAffect] = [blocksKey(held), this.#affectsNext(held)];
    held.status = status;
    if (isDead(held)) this.#untrack(held);
    if (didBlock !== blocksKey(held) || didAffect || this.#affectsNext(held))
      this.updateBlocked(held.message.key);
    this.#giveTurns();
  }

  remove(held: ModelMessage): void {
    this.held = this.held.filter((each) => each !== held);
    if (isDead(held) && this.redriving !== undefined) {
      this.redriving.waitsFor = undefined;
      this.redriving.unvisited = Math.min(this.redriving.unvisited, this.dead().length);
    }
    const { sequence, dedupId } = held.message;
    for (const each of this.remembered.filter(({ id }) => id === dedupId))
      if (each.sequence === sequence && each.until <= this.#cluster.at) each.isDropped = true;
    this.remembered = this.remembered.filter((each) => each.isDue || each.sequence !== sequence);
    this.#untrack(held);
    if (blocksKey(held) || this.#affectsNext(held)) this.updateBlocked(held.message.key);
    this.#giveTurns();
  }

  /** Returns whether a message can block or unblock its key without counting toward the key's concurrency. */
  #affectsNext({ message: { key }, status }: ModelMessage): boolean {
    if (this.batchKeys.has(key)) return true;
    if (status.state === 'ready' && this.keyUses.get(key ?? '')?.waits === true) return true;
    return status.state === 'ready' && this.heldKeys.tracked(key).length > 0;
  }

  #untrack(held: ModelMessage): void {
    if (!this.heldKeys.remove(held)) return;
    this.serve(held);
    this.updateBlocked(held.message.key);
  }

  /**
   * Blocks or unblocks a key. Called when one of the key's messages is delivered, or when the key's limits or rate
   * limit usage change. Also called when a message starts or stops counting toward the key's concurrency.
   */
  updateBlocked(key: string | undefined): void {
    if (key === undefined) return;
    if (this.holders(key).length === 0) this.batchKeys.delete(key);
    const [next] = this.readyOf(key);
    const isInBatch = this.batchKeys.has(key) && !this.settings.keys?.byPriority;
    const before = next && isInBatch ? next.message.sequence : Infinity;
    const holders = this.holders(key).filter((sequence) => sequence < before).length;
    const isAtConcurrency = holders >= (limitsOf(this.settings, key).concurrency ?? Infinity);
    const awaitsHold = next !== undefined && this.heldKeys.next(next) === undefined;
    const awaitsRate =
      this.keyUses.get(key)?.waits === true && !this.freeResumes.has(this.heldKeys.next(next));
    if (isAtConcurrency || awaitsHold || awaitsRate || this.pausedKeys.has(key))
      this.#blocked.add(key);
    else this.#blocked.delete(key);
    this.#giveTurns();
  }

  /** Returns the ready messages of a key in the order in which they start. */
  readyOf(key: string): ModelMessage[] {
    return this.#inKeyOrder(
      this.held.filter(({ message, status }) => message.key === key && status.state === 'ready'),
    );
  }

  /** Sorts messages that are in publish order. The sort is stable, so that order remains within a priority. */
  #inKeyOrder(messages: ModelMessage[]): ModelMessage[] {
    if (!this.settings.keys?.byPriority) return messages;
    return messages.toSorted((a, b) => b.message.priority - a.message.priority);
  }

  /** Returns the sequences of the messages that count toward a key's concurrency. */
  holders(key: string): number[] {
    return this.held.flatMap((held) =>
      held.message.key === key && blocksKey(held) ? held.message.sequence : [],
    );
  }

  isBlocked(key: string | undefined): boolean {
    return key !== undefined && this.#blocked.has(key);
  }

  /** The topic whose rates limit this one. */
  get owner(): ReferenceTopic {
    return this.#cluster.topics.find(({ name }) => name === this.settings.rateFrom) ?? this;
  }

  describeStart(held: ModelMessage, batch?: readonly ModelMessage[]): Start {
    return { held, isFree: this.freeResumes.has(held), batch };
  }

  /** Returns whether the `rates` of the owner let a job start now. */
  mayStart(held: ModelMessage, batch?: readonly ModelMessage[]): boolean {
    return this.owner.quota.allows(this.describeStart(held, batch), this.#cluster.at);
  }

  /** Counts deliveries toward the topic's rate limit. */
  use(at: number, deliveries: 0 | 1): void {
    const { rate } = this.settings;
    this.used = rate && usedNow(this.used, rate, at);
    if (rate && this.used && deliveries > 0)
      this.used = usedOnce(this.used, rate, this.#cluster.version);
  }

  /** Counts a delivery toward the rate limit of its key, unless it is a free resume. */
  useKeyOf(held: ModelMessage, at: number): void {
    if (!this.freeResumes.delete(held)) this.useKey(held.message.key, at, held.message.sequence);
  }

  /** Updates a key's rate limit usage. `delivered` is the sequence of the message being delivered, if any. */
  useKey(key: string | undefined, at: number, delivered?: number): void {
    if (key === undefined) return;
    const { rate } = limitsOf(this.settings, key);
    const delivery =
      delivered === undefined ? undefined : { sequence: delivered, version: this.#cluster.version };
    const use = keyUseNow(this.keyUses.get(key), rate, at, delivery);
    if (use === undefined) this.keyUses.delete(key);
    else this.keyUses.set(key, use);
  }

  /** Returns how many deliveries the topic's rate limit allows now. */
  deliverable(at: number): number {
    const { settings, used, quota } = this.owner;
    const { rate } = settings;
    if (quota.pausedUntil > at) return 0;
    if (this.reviewing !== undefined && !has(this.#cluster, 'deliveryDuringKeyReview')) return 0;
    return rate === undefined ? Infinity : freeOf(usedNow(used, rate, at), rate);
  }

  /** Returns how many more leases the topic-wide limits allow now. */
  leasable(at: number): number {
    const { limits, concurrency = Infinity } = this.settings;
    const freeLeases = Math.min(limits.maxInFlight, concurrency) - this.leased().length;
    return Math.min(freeLeases, this.deliverable(at));
  }

  /**
   * Takes the message's group out of the round-robin order. When the message changes state, the group rejoins at the
   * back.
   */
  serve({ message }: ModelMessage): void {
    this.#turns.delete(groupOf(message));
  }

  /** Returns the ready messages whose key is not blocked, by round-robin group. */
  #groups(): Map<string, ModelMessage[]> {
    const waiting = new Map<string, ModelMessage[]>();
    for (const held of this.#inKeyOrder(this.held)) {
      const { key } = held.message;
      if (held.status.state !== 'ready' || this.isBlocked(key)) continue;
      const group = groupOf(held.message);
      const messages = waiting.get(group) ?? [];
      messages.push(held);
      waiting.set(group, messages);
    }
    return waiting;
  }

  /**
   * Updates the round-robin order. Appends groups that now have a deliverable message, and removes groups that have
   * none.
   */
  #giveTurns(): void {
    const groups = this.#groups();
    for (const group of this.#turns.keys()) if (!groups.has(group)) this.#turns.delete(group);
    for (const group of groups.keys()) {
      if (this.#turns.has(group)) continue;
      this.#turn += 1;
      this.#turns.set(group, this.#turn);
    }
  }

  /** Returns the first message of each group, in round-robin order. */
  #heads(): ModelMessage[] {
    const waiting = [...this.#groups()].map(([group, [head]]) => ({
      turn: this.#turns.get(group),
      head,
    }));
    waiting.sort((a, b) => (a.turn ?? 0) - (b.turn ?? 0));
    return waiting.flatMap(({ head }) => head ?? []);
  }

  /** Returns the next message to deliver. */
  first(priorityMax = Infinity): ModelMessage | undefined {
    return this.heldKeys.next(
      this.#heads()
        .filter(({ message }) => message.priority <= priorityMax)
        .toSorted((a, b) => b.message.priority - a.message.priority)[0],
    );
  }

  /** Returns the message that a key delivers next, unless the key is blocked. */
  nextOfKey(key: string | undefined): ModelMessage | undefined {
    return this.heldKeys.next(this.unblocked().find(({ message }) => message.key === key));
  }

  /** Returns the next message that the overflow policy would drop. */
  firstOfLowestPriority(): ModelMessage | undefined {
    return this.heldKeys.next(
      this.#heads().toSorted((a, b) => a.message.priority - b.message.priority)[0],
    );
  }

  /** Returns all ready messages whose key is not blocked. */
  unblocked(): ModelMessage[] {
    return [...this.#groups().values()].flat();
  }

  leased(): ModelMessage[] {
    return this.held.filter(({ status }) => status.state === 'leased');
  }

  live(): ModelMessage[] {
    return this.held.filter(isLive);
  }

  dead(): ModelMessage[] {
    return this.held.filter(isDead);
  }

  available(at: number): number {
    if (this.paused.receiving) return 0;
    const keyless = this.unblocked().filter(({ message }) => message.key === undefined);
    const keys = new Set(this.unblocked().map(({ message }) => message.key));
    keys.delete(undefined);
    const { concurrency = 1, rate } = this.settings.keys ?? {};
    const perKey = Math.min(concurrency ?? IN_FLIGHT_MAX, rate?.burst ?? Infinity);
    const keyed = Math.min(keys.size * perKey, this.unblocked().length - keyless.length);
    const next = this.first();
    const allowed = next ? this.owner.quota.estimate(this.describeStart(next), at) : 0;
    return Math.max(0, Math.min(this.leasable(at), allowed, keyless.length + keyed));
  }

  stats(): TopicStats {
    const { expired, overflow, purged, ...counts } = this.counts;
    const count = (state: MessageStatus['state']): number =>
      this.held.filter(({ status }) => status.state === state).length;
    return {
      ...counts,
      ...this.#rareCounts,
      discarded: { expired, overflow, purged },
      ready: count('ready'),
      leased: count('leased'),
      delayed: count('delayed'),
      dead: count('dead'),
      bytes: bytesOf(this.live()),
      deadBytes: bytesOf(this.dead()),
      ...(this.usesJobs && {
        waiting: count('waiting'),
        completed: this.completed.length,
        completedBytes: completedBytesOf(this.completed),
      }),
    };
  }

  messages({ gaps, aheadMs }: Clocks): PeekedMessage[] {
    return this.held.map(
      ({ status, startedAt: _startedAt, revokedThrough: _revoked, ...held }) => ({
        ...held,
        state: status.state,
        until: untilOf(status, gaps, aheadMs),
        death: status.state === 'dead' ? status.death : undefined,
        ...(status.state === 'waiting' && { waitingFor: status.awaited.size }),
      }),
    );
  }

  /** Returns the completed messages, newest first. */
  history(): PeekedMessage[] {
    const state = { state: 'completed', until: undefined, death: undefined } as const;
    return this.completed.map((each) => ({ ...each, ...state })).toReversed();
  }
}

function untilOf(status: MessageStatus, gaps: number, aheadMs: number): number | undefined {
  if (status.state === 'leased') return leaseEnd(status.lease, gaps);
  if (status.state !== 'delayed') return undefined;
  return status.byClock ? status.until + aheadMs : status.until;
}
