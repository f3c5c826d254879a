import { type Feature, UNRECORDED_VERSION_MAX, has, newerFeature } from '@rrmq/contract/features';
import type { Sliced } from '../lifecycle/slices.ts';
import { canHoldTimers } from '../lifecycle/steps/step-timers.ts';
import { LEASE_MS_MAX, MESSAGES_PER_COMMAND_MAX, PRODUCERS_MAX } from '../limits.ts';
import type { DeliveryHistory } from '../message/delivery-history.ts';
import { incomingOf } from '../message/incoming-message.ts';
import { messagesFeature, typedCostOf } from '../message/job-fields.ts';
import { type Message, type MessageMeta, reservedIdOf } from '../message/message.ts';
import { isBodySizedResult, isDroppedResult, isTypedResult } from '../message/stored-result.ts';
import { TokenPart } from '../state/client-tokens.ts';
import type { DedupRecord } from '../state/dedup/dedup.ts';
import type { ProducerRecord } from '../state/dedup/producers.ts';
import { ROW_ADDITIONS, hasExtras } from '../state/jobs/durable-rows.ts';
import { SEARCH_FLOW } from '../state/jobs/search-rows.ts';
import { type StoredLeases, leaseEnd } from '../state/leases/leases.ts';
import { isOrdered } from '../state/messages/dead-order.ts';
import { type StoreMeta, snapshotMeta } from '../state/persistence/meta-record.ts';
import { type ContentRecord, type StoreRecord, readRecord } from '../state/persistence/records.ts';
import type { QueueState, Restore, RestoredTopic } from '../state/queue-state.ts';
import { type ScheduleRow, usesJobs } from '../state/schedules.ts';
import { type DueItem, type DueItems, DueKind } from '../state/timers.ts';
import { type TopicRecord, topicRecordFeature } from '../state/topics/topic-record.ts';
import { type Topic, topicOf } from '../state/topics/topic.ts';
import { type KindName, SLOT_KEY_BYTES, u64Text } from '../store/keys.ts';
import { openRow } from '../store/sealing.ts';
import { StoreCorrupt, type StoreEntry, ensure } from '../store/store-map.ts';
import {
  COUNTED_AS,
  areResultsValid,
  areFailuresValid,
  findRecordProblem,
  findTopicProblem,
} from '../verify/rules.ts';
import { canDecode, recordUse } from '../versions.ts';
import { JobRestorer } from './restore-jobs.ts';
import { KeyRestorer, checkHolders } from './restore-keys.ts';
import { Balance, COUNTER_MAX, RestoreLedger } from './restore-ledger.ts';

/**
 * Adds backup records to the hidden topics of a restore. Returns false if a record violates a rule in `verify/rules.ts`
 * or contradicts an earlier record. With `isPaused`, the topics and schedules among the records are paused.
 *
 * Records are checked as they arrive. Running `walkStore` at the end of the restore could not replace these checks:
 *
 * - The verdict is not in the log. Each node computes the verdict, which affects the state hash, so every release must
 *   reject the same backups at the same chunk.
 * - Entries are applied synchronously, so walking a large store would delay heartbeats.
 * - A snapshot taken during a restore includes the `RestoreLedger`, and any release must be able to continue from that
 *   ledger.
 * - The walk compares sums of hashes, which detects corruption but not a backup that was crafted to match.
 */
export function* restoreRecords(
  state: QueueState,
  restore: Restore,
  entries: readonly StoreEntry[],
  isPaused: boolean,
): Sliced<boolean> {
  const restorer = new RecordRestorer(state, restore, isPaused);
  try {
    for (const entry of entries) {
      if (state.reads.endsSlice()) yield;
      yield* restorer.take(entry);
    }
    return true;
  } catch (error) {
    if (error instanceof StoreCorrupt) return false;
    throw error;
  }
}

class RecordRestorer {
  readonly #state: QueueState;
  readonly #restore: Restore;
  readonly #isPaused: boolean;
  readonly #ledger: RestoreLedger;
  readonly #keys: KeyRestorer;
  readonly #jobs: JobRestorer;

  constructor(state: QueueState, restore: Restore, isPaused: boolean) {
    this.#isPaused = isPaused;
    this.#state = state;
    this.#restore = restore;
    this.#ledger = new RestoreLedger(state.rows, restore);
    this.#keys = new KeyRestorer(this.#ledger, state);
    this.#jobs = new JobRestorer(state, this.#ledger, restore);
  }

  *take(entry: StoreEntry): Sliced<void> {
    this.#ledger.next(entry.key);
    const record = readRecord(entry);
    ensure(canDecode(this.#state, recordFeature(record)), 'a record is too new');
    ensure(has(this.#state, 'crashLimits') || !hasCrashes(record), 'a record is too new');
    const restored = this.#restore.topics.get(this.#restore.progress.base + record.key.slot);
    if (record.kind === 'key' && restored !== undefined)
      yield* checkHolders(restored.topic, record, this.#state.reads);
    this.#take(record, entry, restored);
    ensure(
      this.#restore.progress.pendingRecords >= 0,
      'there are more records than the counters allow',
    );
  }

  #take(record: StoreRecord, entry: StoreEntry, restored: RestoredTopic | undefined): void {
    switch (record.kind) {
      case 'meta':
        ensure(
          snapshotMeta(entry.value).value.equals(entry.value),
          'the meta record has the wrong version',
        );
        return this.#meta(record.value);
      case 'topic':
        return this.#topic(record.value);
      case 'clientToken':
        ensure(
          record.key.part === TokenPart.active,
          'the backup contains an inactive client token',
        );
        ensure(this.#state.tokens.restore(record.value), 'there are too many client tokens');
        return this.#ledger.expect(-1);
      case 'flow':
      case 'flowStep':
      case 'flowTask':
      case 'flowBacklog':
      case 'flowTurn':
        return this.#jobs.flowRow(record, (slot) => this.#copy(entry, slot));
      case 'jobIndex':
        return this.#jobs.indexRow(record, (slot) => this.#copy(entry, slot));
      case 'schedule':
        return this.#schedule(record.value);
      case 'request':
      case 'requestOrder':
        return; // idempotency keys of the old cluster do not apply to this one
      case 'restore':
      case 'deletedTopic':
        throw new StoreCorrupt('the backup contains a deleted topic or an unfinished restore');
      case 'dedupMessages':
      case 'dedupTimers':
      case 'dedupPage':
      case 'dedupHashes':
        throw new StoreCorrupt('the backup contains packed dedup IDs');
      case 'due':
      case 'dueByClock':
        // Skip the timer entries of deleted topics. Also skip the entries for dedup IDs and key rate limits, because
        // those entries are rebuilt from the dedup and rate limit records.
        if (restored === undefined || record.value.item.kind >= DueKind.dedup) return;
        break;
      default:
    }
    ensure(restored !== undefined, 'a record belongs to no topic');
    if (record.kind === 'producer') return this.#producer(restored.topic, record.value);
    ensure(
      findRecordProblem(restored.record, record) === undefined,
      'a record contradicts its topic',
    );
    if (record.kind in COUNTED_AS) this.#ledger.expect(-1);
    this.#content(restored, record);
    if (COPIED.has(record.kind)) this.#copy(entry, restored.topic.slot);
    if (record.kind === 'completed')
      this.#jobs.checker.takePage(restored.record, record.key.number, record.value);
  }

  #copy(entry: StoreEntry, slot: number): void {
    const key = entry.key.toString('latin1');
    const moved = key.charAt(0) + u64Text(slot) + key.slice(SLOT_KEY_BYTES);
    this.#state.rows.put(moved, Buffer.from(openRow(entry.key, entry.value)), true);
  }

  #content(restored: RestoredTopic, { kind, key, value }: ContentRecord): void {
    const { topic } = restored;
    switch (kind) {
      case 'message':
        return this.#message(restored, value);
      case 'fresh':
        return this.#range(restored, key.priority, value.from, value.to);
      case 'returned':
        ensure(topic.live.find(key.sequence) !== undefined, 'a returned message is missing');
        return this.#ledger.assignState(topic, key.priority, key.sequence);
      case 'delayed': {
        const meta = this.#markLeasedOrDelayed(topic, key.sequence, value.history);
        if (value.waits) this.#jobs.waiting(topic, key.sequence);
        return value.blocks ? this.#keys.block(restored, meta, 0) : undefined;
      }
      case 'lease':
        return this.#lease(restored, key.sequence, value);
      case 'key':
        return this.#keys.key(restored, key.name, value);
      case 'keyed':
        return this.#keys.keyed(topic, key, value);
      case 'turn':
        return this.#keys.turn(topic, key, value);
      case 'dead':
        ensure(topic.live.find(key.sequence) === undefined, 'a message is both dead and live');
        if (isOrdered(topic.deadOrdering, key.sequence))
          topic.dead.order.add({ at: value.death.at, sequence: key.sequence });
        return this.#countMessage(restored.record, value.message, 'dead');
      case 'dedup':
        return this.#dedup(topic, key.name, value);
      case 'keyRate':
        return this.#keys.keyRate(topic, key.name, value);
      case 'deadOrder': // The order is rebuilt from the dead letters.
      case 'settlements':
        return;
      case 'attempt':
        return this.#jobs.checker.takeAttempt(topic.slot, key.sequence, value);
      case 'completed':
        return this.#jobs.page(topic, key.number, value);
      case 'completedIndex':
        return this.#jobs.indexBlock(topic, key.number, value);
      case 'due':
      case 'dueByClock':
        return this.#due(topic, this.#state[kind], value.item);
      default:
        return kind satisfies never;
    }
  }

  #meta(meta: StoreMeta): void {
    const { topicsCreated, slotsUsed, publishes, gapMs, secret, access, clocks, version } = meta;
    const { progress } = this.#restore;
    ensure(
      version <= Math.max(this.#state.version, UNRECORDED_VERSION_MAX),
      'the backup is too new',
    );
    ensureBounded(topicsCreated, progress.base + slotsUsed, publishes);
    this.#state.slotsUsed = progress.base + slotsUsed;
    // With `secretRenewal`, the backup's secret is never used. See `endRestore`.
    if (secret !== undefined && !has(this.#state, 'secretRenewal')) this.#state.secret = secret;
    this.#state.steppedMs = clocks.steppedMs;
    this.#state.pastOffsets = clocks.pastOffsets;
    const tokensRequired = access?.required ?? false;
    progress.source = { topicsCreated, slotsUsed, publishes, gapMs, tokensRequired };
    if (has(meta, 'schedules')) recordUse(this.#state, 'schedules');
    this.#ledger.expect((access?.tokens ?? 0) + meta.schedules);
    this.#jobs.flows(meta);
  }

  #topic(given: TopicRecord): void {
    const { progress, topics, names } = this.#restore;
    const { source, base, lastNumber } = progress;
    const { number, name, ready, lastSequence, bytes, dead, settlements } = given;
    ensure(given.slot >= 1 && given.slot <= source.slotsUsed, "a topic's slot is out of range");
    ensure(
      number > lastNumber && number <= source.topicsCreated,
      'topics are not in creation order',
    );
    ensure(
      !names.has(name) && findTopicProblem(given) === undefined,
      'a topic is duplicated or invalid',
    );
    ensureBounded(...Object.values(given.jobs ?? {}).map(Number));
    ensureBounded(lastSequence, bytes, dead.bytes, settlements, ready.turns);
    ensureBounded(...Object.values({ ...given.counters, ...given.tallies, ...ready.keys }));
    // Reserve extra key numbers, because `KeyRestorer.block` may allocate a key number for each leased or delayed message.
    const keys = {
      ...ready.keys,
      keyNumbers: ready.keys.keyNumbers + given.leases + given.delayed,
    };
    const paused = this.#pausedOf(given);
    const record = { ...given, paused, slot: base + given.slot, ready: { ...ready, keys } };
    this.#jobs.checker.takeTopic(record);
    this.#ledger.open(record);
    const topic = topicOf(record, this.#state, 0);
    topics.set(record.slot, { topic, record });
    names.add(name);
    progress.lastNumber = number;
    this.#state.dirty.touched(topic);
  }

  #pausedOf(record: TopicRecord): TopicRecord['paused'] {
    const { paused } = record;
    const { publishing, receiving } = paused;
    // Older releases ignore the stored bit of `byRestore`.
    if (!has(this.#state, 'pausedRestores')) return { publishing, receiving };
    if (!this.#isPaused || paused.byRestore) return paused;
    if (!receiving) return { publishing, receiving: true, byRestore: true };
    // A topic that was already paused can have lost signals too.
    return canHoldTimers(this.#state, record) ? { ...paused, holdsTimers: true } : paused;
  }

  #schedule({ schedule, message }: ScheduleRow): void {
    const paused = { ...schedule, paused: true, pausedByRestore: true } as const;
    this.#state.schedules.put(this.#isPaused && !schedule.paused ? paused : schedule, message);
    this.#ledger.expect(-1);
  }

  #producer({ slot, lastSequence }: Topic, producer: ProducerRecord): void {
    const { producers } = this.#state;
    ensure(areResultsValid(producer, lastSequence), "a producer's results contradict its topic");
    ensure(
      producer.order <= this.#restore.progress.source.publishes,
      "a producer's order is out of range",
    );
    ensure(producers.size < PRODUCERS_MAX, 'there are too many producers');
    producers.restore({ ...producer, slot });
  }

  #message({ topic, record }: RestoredTopic, message: Message): void {
    const { progress } = this.#restore;
    const { slot } = topic;
    const { sequence, key, priority, body } = message;
    // The topic record holds the first and last sequence range of each priority, so messages in those ranges need no
    // separate row.
    const queues = record.ready.queues.filter(({ head, tail }) =>
      [head, tail].some(({ from, to }) => from <= sequence && sequence <= to),
    );
    const fits = queues.every((queue) => key === undefined && queue.priority === priority);
    ensure(fits, 'a range contains a message with a key or with a different priority');
    if (key === undefined) {
      const last = progress.filled.slot === slot ? progress.filled.sequence : 0;
      this.#ledger.addToBalance(slot, Balance.ready + priority, 1);
      if (queues.length === 0) this.#ledger.expectState(slot, message, last);
    }
    if (message.expiresAt !== undefined) this.#ledger.expect(1); // expect a timer entry or a lease
    this.#countMessage(record, message, 'live');
    const incoming = incomingOf(message);
    topic.live.add(sequence, { message: incoming, lifetime: message }, this.#state);
    this.#state.dirty.added(topic, 1, body.length);
    this.#state.dirty.cost.addAttributes(incoming.attributes.length + typedCostOf(message.job));
    progress.filled = { slot, sequence };
  }

  #countMessage(topic: TopicRecord, message: Message, phase: 'live' | 'dead'): void {
    const { body, job } = message;
    if (job !== undefined) this.#jobs.checker.takeMessage(topic, message, phase);
    this.#ledger.section.bytes += body.length;
    if (reservedIdOf(message) !== undefined) this.#ledger.expect(1);
  }

  #range({ topic, record }: RestoredTopic, priority: number, from: number, to: number): void {
    const { section } = this.#ledger;
    const queue = record.ready.queues.find((each) => each.priority === priority);
    ensure(queue !== undefined, 'a range belongs to no priority queue');
    const isBetween = from > Math.max(section.bytes, queue.head.to) && to < queue.tail.from;
    ensure(isBetween && from <= to, 'ranges are out of order');
    this.#ledger.assignState(topic, priority, from, to);
    section.bytes = to;
  }

  /** Accounts for a leased or delayed message. */
  #markLeasedOrDelayed(topic: Topic, sequence: number, history: DeliveryHistory): MessageMeta {
    const meta = topic.live.get(sequence).readHead();
    ensure(areFailuresValid(topic, history), 'a live message has too many failures');
    this.#ledger.addToBalance(topic.slot, Balance.unreadyBytes, meta.bytes);
    if (meta.key !== undefined) return meta;
    this.#ledger.assignState(topic, meta.priority, sequence);
    this.#ledger.addToBalance(topic.slot, Balance.ready + meta.priority, -1);
    return meta;
  }

  /**
   * Restores a lease with its original expiry time. The lease is extended further only if the cluster has no leader at
   * some point after the restore.
   */
  #lease(restored: RestoredTopic, sequence: number, lease: StoredLeases): void {
    const { topic, record } = restored;
    const { gapMs } = this.#restore.progress.source;
    ensure(lease.count === 1, 'a lease row covers more than one lease');
    ensure(lease.gapMsBefore <= gapMs && lease.lengthMs <= LEASE_MS_MAX, 'a lease is invalid');
    ensure(topic.delayed.find(sequence) === undefined, 'a message is not in exactly one state');
    ensureBounded(lease.deadline);
    const meta = this.#markLeasedOrDelayed(topic, sequence, lease.history);
    this.#keys.block(restored, meta, record.delayed);
    if (meta.expiresAt !== undefined) this.#ledger.expect(-1);
    const deadline = leaseEnd(lease, gapMs);
    const lengthMs = lease.lengthMs - (deadline - lease.deadline);
    const { history, prefetched, lane } = lease;
    const held = { slot: topic.slot, sequence, meta, history, prefetched, lane };
    topic.leases.set({ ...held, deadline, lengthMs, gapMsBefore: this.#state.gapMs });
    this.#state.dirty.touched(topic);
  }

  #dedup({ slot, live, dead }: Topic, id: string, record: DedupRecord): void {
    const { sequence, until, hasMessage } = record;
    const message = live.find(sequence)?.readHead() ?? dead.find(sequence)?.message;
    ensure((message?.dedupId === id) === hasMessage, 'a dedup ID contradicts its message');
    ensureBounded(until);
    this.#state.due.add({ at: until, slot, sequence, kind: DueKind.dedup }, id);
    if (hasMessage) this.#ledger.expect(-1);
  }

  #due({ slot, live, delayed, leases }: Topic, items: DueItems, item: DueItem): void {
    const { at, sequence, kind } = item;
    const isDue =
      kind === DueKind.delay
        ? delayed.find(sequence)?.until === at && delayed.find(sequence)?.waits !== true
        : live.get(sequence).readHead().expiresAt === at && leases.get(sequence) === undefined;
    ensure(isDue, 'a timer entry does not match its message');
    items.add({ ...item, slot });
    this.#ledger.expect(-1);
  }
}

/** Row kinds that are copied into the store unchanged, except for the topic's new slot. */
const COPIED = new Set<KindName>([
  'fresh',
  'returned',
  'delayed',
  'keyed',
  'turn',
  'dead',
  'dedup',
  'settlements',
  'keyRate',
  'attempt',
  'completed',
]);

function ensureBounded(...counts: readonly number[]): void {
  ensure(Math.max(...counts) <= COUNTER_MAX, 'a counter is out of range');
}

/**
 * Returns the newest feature that a node needs to decode a record. A restore must reject a newer record, even if
 * its backup claims an older version, because the nodes that run an older release reject it too.
 */
function recordFeature({ kind, key, value }: StoreRecord): Feature {
  switch (kind) {
    case 'topic':
      return topicRecordFeature(value);
    case 'schedule': {
      if (value.schedule.managed) return 'managedDefinitions';
      if (value.schedule.reached !== undefined) return 'jobIdentity';
      const own = usesJobs(value) ? 'scheduleOverlap' : 'schedules';
      return newerFeature(
        value.schedule.pausedByRestore ? 'pausedRestores' : own,
        messagesFeature([value.message]),
      );
    }
    case 'message':
      return messagesFeature([value]);
    case 'dead':
      return newerFeature(value.timing ? 'jobIdentity' : 'base', messagesFeature([value.message]));
    case 'completed':
      if (value.some(({ completion }) => isBodySizedResult(completion.result)))
        return 'bodySizedResults';
      if (value.some(({ completion }) => isTypedResult(completion.result))) return 'typedResults';
      return newerFeature(
        value.some(({ completion }) => isDroppedResult(completion.result))
          ? 'droppedResults'
          : 'base',
        messagesFeature(value.map(({ message }) => message)),
      );
    case 'attempt':
      if (isTypedResult(value.ack?.result)) return 'typedResults';
      if (value.resumesFree) return 'freeResumes';
      if (isDroppedResult(value.ack?.result)) return 'droppedResults';
      if (value.revokedThrough !== undefined) return 'uniqueJobs';
      if (value.ownFlow !== undefined) return 'durableSteps';
      return value.firstDeliveredAt === undefined ? 'jobs' : 'firstDeliveryTimes';
    case 'delayed':
      if (value.startsTtl) return 'dueTtls';
      return value.waits && value.blocks ? 'orderedKeys' : 'base';
    case 'key':
      if (value.holds !== undefined) return 'heldKeys';
      return value.batch ? 'batchRetries' : 'base';
    case 'jobIndex':
      return 'jobIndex';
    case 'deadOrder':
      return 'deadRetention';
    case 'flowBacklog':
    case 'flowTurn':
      return 'flowTurns';
    case 'flow':
      if ((value.searchedIn ?? value.suspectIn ?? value.unsearchedFrom) !== undefined)
        return 'completeSearches';
      if (value.awaitedRoom !== undefined) return 'awaitedRoom';
      if (value.leftOutChildren !== undefined) return 'closedCalls';
      if (value.calledIn !== undefined) return 'callingTopics';
      if (value.cancelsChildren) return 'flowTurns';
      if ((value.children ?? value.countsAllChildren) !== undefined) return 'wideCalls';
      if (value.home !== undefined) return 'portableSteps';
      if (value.generation !== undefined) return 'stepGenerations';
      if (value.claims !== undefined) return 'heldKeys';
      if (value.largeResultBytes !== undefined) return 'largeResults';
      if (value.hasOutput) return 'jobOutput';
      if (value.hasInbox) return 'repeatedSignals';
      if (value.rerunFrom !== undefined) return 'stepReruns';
      if ((value.revisions ?? value.resumedDelivery) !== undefined) return 'stepProtocol';
      if (value.job !== undefined || value.size > MESSAGES_PER_COMMAND_MAX) return 'durableSteps';
      if (value.reservedUntil !== undefined) return 'flowIdentity';
      return value.failures ? 'flowOutcomes' : 'base';
    case 'flowStep':
      if (key.number === SEARCH_FLOW) return 'completeSearches';
      // All features of one version are equivalent here.
      if (value?.durable && ROW_ADDITIONS.isUsedBy(value.durable)) return 'thrownErrors';
      if (value?.digests !== undefined) return 'childDigests';
      if (isBodySizedResult({ length: value?.largeResultBytes ?? 0 })) return 'bodySizedResults';
      if ((value?.durable?.strict ?? value?.durable?.guarded) !== undefined) return 'strictSteps';
      if (value?.durable?.closedAfter !== undefined) return 'closedWaits';
      if (value?.durable?.rank !== undefined) return 'stepRanks';
      if (value?.durable !== undefined && hasExtras(value.durable)) return 'stepDifferences';
      if ((value?.largeResultBytes ?? value?.resultDropped) !== undefined) return 'largeResults';
      if (value?.output !== undefined) return 'jobOutput';
      if (value?.queue !== undefined) return 'repeatedSignals';
      if (value?.durable?.revision !== undefined) return 'stepProtocol';
      if ((value?.durable ?? value?.timer) !== undefined) return 'durableSteps';
      return value?.original ? 'jobIdentity' : 'base';
    case 'flowTask':
      if (value.kind === 'notify' || value.kind === 'delete' || value.kind === 'scan')
        return 'base';
      if (value.kind === 'search') return 'completeSearches';
      if (value.kind === 'room') return 'awaitedRoom';
      if (value.kind === 'forget') return 'stepReruns';
      return value.kind === 'release' ? 'flowOutcomes' : 'durableSteps';
    default:
      return 'base';
  }
}

/** Returns whether a record has a delivery history with a crash count. */
function hasCrashes({ kind, value }: StoreRecord): boolean {
  if (kind === 'returned') return value.crashes !== undefined;
  if (kind === 'delayed' || kind === 'lease' || kind === 'dead')
    return value.history.crashes !== undefined;
  const entries =
    kind === 'key' ? value.ends.entries : kind === 'keyed' || kind === 'completed' ? value : [];
  return entries.some(({ history }) => history.crashes !== undefined);
}
