import { has } from '@rrmq/contract/features';
import type { ClockStep } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import { TWO_32 } from '../bytes/byte-reader.ts';
import type { DeliveryHistory } from '../message/delivery-history.ts';
import {
  OUTPUT_STATUSES,
  type Popped,
  type Published,
  type QueueRefusal,
  type QueueResult,
  type Received,
  type SettleRefusal,
  type Settled,
} from './result.ts';

/** Odd multipliers from MurmurHash3 and xxHash, which spread small differences across all bits. */
const SPREAD_A = 0x9e3779b1;
const SPREAD_B = 0x85ebca77;

/**
 * An order-sensitive hash of a sequence of numbers, used to detect replicas that have diverged. It uses two 32-bit
 * lanes and is not cryptographically secure.
 */
export class RunningHash {
  #a: number;
  #b: number;

  constructor(value = 0) {
    this.#a = value | 0;
    this.#b = (value / TWO_32) | 0;
  }

  /** The hash as an integer below 2^53. Pass it to the constructor to resume hashing. */
  get value(): number {
    return (this.#a >>> 0) + (this.#b & 0x1f_ffff) * TWO_32;
  }

  add(number: number): void {
    const a = Math.imul(this.#a ^ number, SPREAD_A);
    const b = Math.imul((this.#b ^ (number / TWO_32)) + a, SPREAD_B);
    this.#a = a ^ (a >>> 15) ^ (b >>> 7);
    // Keep only the bits that `value` exposes, so that a resumed hash produces the same results.
    this.#b = (b ^ (b >>> 13)) & 0x1f_ffff;
  }
}

/** Number of hashes kept. A `compare-states` command that refers to an older entry is ignored. */
const ENTRIES = 16_384;

/** A 256 KiB ring buffer of the state hashes after recent entries, for comparison with other nodes. */
export class RecentHashes {
  readonly #indexes = new Float64Array(ENTRIES);
  readonly #hashes = new Float64Array(ENTRIES);

  note(index: number, hash: number): void {
    const at = index % ENTRIES;
    this.#indexes[at] = index;
    this.#hashes[at] = hash;
  }

  /** Returns the hash after an entry, or `undefined` if the entry is too old or was not applied by this process. */
  at(index: number): number | undefined {
    const at = index % ENTRIES;
    return this.#indexes[at] === index ? this.#hashes[at] : undefined;
  }
}

/** These numbers are hashed, and nodes of different releases compare hashes. Never change or reuse a number. */
const ResultCode = {
  topicCreated: 1,
  published: 2,
  duplicate: 3,
  popped: 4,
  termStart: 5,
  restoreBegun: 6,
  restoreChunkTaken: 7,
  restored: 8,
  topicUpdated: 9,
  topicDeleted: 10,
  topicPaused: 11,
  received: 12,
  settled: 13,
  redriven: 14,
  purged: 15,
  advanced: 34,
  statesCompared: 35,
  'token-created': 38,
  'token-deleted': 39,
  'tokens-required': 40,
  clocksSet: 44,
  changed: 45,
  flowPublished: 55,
  flowBatchPublished: 140,
  flowCancelled: 56,
  responseStored: 60,
  flowRepeated: 61,
  stepsRecorded: 62,
  jobResumed: 68,
  outputAppended: 80,
  childrenAdded: 120,
} as const;

const RefusalCode: Readonly<Record<QueueRefusal, number>> = {
  'malformed-command': 16,
  'topic-exists': 17,
  'unknown-topic': 18,
  'no-message': 19,
  'producer-gap': 20,
  'stale-producer': 21,
  restoring: 22,
  'not-empty': 23,
  'no-restore': 24,
  'restore-incomplete': 25,
  'backup-rejected': 26,
  'version-mismatch': 27,
  paused: 28,
  'topic-full': 29,
  'message-too-large': 30,
  'unknown-target': 31,
  'in-progress': 32,
  'key-reused': 33,
  'step-reused': 36,
  'no-redrive': 37,
  'token-exists': 41,
  'unknown-token': 42,
  'too-many-tokens': 43,
  'unknown-message': 46,
  'not-waiting': 47,
  'unknown-source': 48,
  'unknown-subscription': 49,
  'subscription-loop': 50,
  'too-many-subscriptions': 51,
  'unknown-schedule': 52,
  'too-many-schedules': 53,
  'too-many-copies': 54,
  'unknown-flow': 57,
  'no-move': 58,
  'dependents-pending': 59,
  'lease-lost': 63,
  cancelled: 64,
  'step-conflict': 65,
  'too-many-steps': 66,
  'signal-too-late': 67,
  'unknown-step': 69,
  'results-too-large': 72,
  'keyed-backlog': 81,
  'too-many-paused-keys': 95,
  'duplicate-of-dead-letter': 90,
  'invalid-rate-owner': 130,
  'rate-in-use': 131,
};

const SettledCode = { done: 1, already: 2, extended: 6, alreadyExtended: 7 } as const;
const SettleRefusalCode: Readonly<Record<SettleRefusal, number>> = {
  'invalid-token': 3,
  'lease-lost': 4,
  'settled-otherwise': 5,
  cancelled: 8,
  'unknown-target': 9,
  paused: 10,
  'topic-full': 11,
  'message-too-large': 12,
  'too-many-copies': 13,
  'duplicate-of-dead-letter': 14,
};

/**
 * Hashes the result of the entry at `index`. Message bodies contribute only their length, because the log's checksums
 * already protect the contents of the bodies.
 */
export function hashResult(hash: RunningHash, index: number, result: QueueResult): void {
  hash.add(index);
  if (!result.ok) {
    hash.add(RefusalCode[result.code]);
    return;
  }
  switch (result.kind) {
    case 'topic-created':
      return addAll(hash, [result.topicNumber, ResultCode.topicCreated]);
    case 'topic-updated':
      return addAll(hash, [result.topicNumber, ResultCode.topicUpdated, result.version]);
    case 'topic-deleted':
      return addAll(hash, [result.topicNumber, ResultCode.topicDeleted, result.messages]);
    case 'topic-paused':
      return addAll(hash, [result.topicNumber, ResultCode.topicPaused]);
    case 'received':
      return hashReceived(hash, result);
    case 'settled':
      hash.add(result.topicNumber);
      hash.add(ResultCode.settled);
      return hashSettled(hash, result.settled);
    case 'redriven':
      hash.add(result.topicNumber);
      return addAll(hash, [ResultCode.redriven, result.moved, result.remaining]);
    case 'purged':
      hash.add(result.topicNumber);
      return addAll(hash, [ResultCode.purged, result.purged, result.goesOn ? 1 : 0]);
    case 'changed':
      return addAll(hash, [ResultCode.changed, Number(result.created)]);
    case 'advanced':
      return addAll(hash, [ResultCode.advanced, result.steps]);
    case 'response-stored':
      return addAll(hash, [ResultCode.responseStored, result.response.length]);
    case 'published':
      return hashPublished(hash, result);
    case 'flow-published':
      return addAll(hash, [ResultCode.flowPublished, result.flow, result.messages.length]);
    case 'flow-repeated':
      return addAll(hash, [ResultCode.flowRepeated, result.flow]);
    case 'flow-batch-published':
      addAll(hash, [ResultCode.flowBatchPublished, result.flows.length]);
      for (const [position, each] of result.flows.entries())
        if (each !== undefined) hashResult(hash, position, each);
      return;
    case 'steps-recorded':
      return addAll(hash, [
        ResultCode.stepsRecorded,
        result.flow,
        Number(result.suspended),
        ...result.positions,
      ]);
    case 'children-added':
      return addAll(hash, [ResultCode.childrenAdded, result.published]);
    case 'job-resumed':
      return addAll(hash, [ResultCode.jobResumed, result.lease?.deliveries ?? 0]);
    case 'output-appended':
      hash.add(ResultCode.outputAppended);
      return addAll(
        hash,
        result.statuses.map((status) => OUTPUT_STATUSES.indexOf(status)),
      );
    case 'flow-cancelled':
      return addAll(hash, [ResultCode.flowCancelled, result.cancelled]);
    case 'popped':
      return hashPopped(hash, result);
    case 'states-compared':
      return hash.add(ResultCode.statesCompared);
    case 'token-created':
    case 'token-deleted':
    case 'tokens-required':
      return addAll(hash, [ResultCode[result.kind], result.tokens]);
    case 'restore-begun':
      return hash.add(ResultCode.restoreBegun);
    case 'restore-chunk-taken':
      return addAll(hash, [ResultCode.restoreChunkTaken, result.next]);
    case 'restored':
      return addAll(hash, [ResultCode.restored, result.topics, result.messages]);
    default:
      return result satisfies never;
  }
}

function hashPublished(hash: RunningHash, result: Published): void {
  hash.add(result.topicNumber);
  hash.add(result.duplicate ? ResultCode.duplicate : ResultCode.published);
  hash.add(result.firstSequence);
  hash.add(result.count);
  // An empty list must not affect the hash, so that all releases compute the same value.
  if (result.repeated.length > 0) hash.add(result.repeated.length);
  for (const { position, sequence, isDead } of result.repeated) {
    hash.add(position);
    hash.add(sequence);
    if (isDead) hash.add(RefusalCode['duplicate-of-dead-letter']);
  }
}

/**
 * Hashes the result of a receive command. The leased messages are left out, because `hashLease` has already hashed
 * them. This way, nodes do not have to build the deliveries just to compute the hash.
 */
function hashReceived(hash: RunningHash, { topicNumber, settled }: Received): void {
  hash.add(topicNumber);
  hash.add(ResultCode.received);
  hashSettled(hash, settled);
}

/** Hashes a message at the moment it is leased. */
export function hashLease(
  hash: RunningHash,
  sequence: number,
  /** Size of the message's body, in bytes. */
  bytes: number,
  { history, deadline }: { readonly history: DeliveryHistory; readonly deadline: number },
): void {
  hash.add(sequence);
  hash.add(history.deliveries);
  hash.add(history.failures);
  if (history.crashes !== undefined) hash.add(history.crashes);
  hash.add(deadline);
  hash.add(bytes);
}

/** The effects that results do not report. These numbers are hashed, so never change or reuse one. */
export const Effect = {
  added: 1,
  evicted: 2,
  expired: 3,
  deadLettered: 4,
  discarded: 5,
  changed: 6,
  completed: 7,
  forgotten: 8,
  progressed: 9,
  stepChanged: 10,
  moved: 11,
  outputChanged: 20,
  signalAppended: 21,
} as const;

/** Hashes an effect on a message, with `hashedEffects`. */
export function hashEffect(
  { hash, version }: { readonly hash: RunningHash; readonly version: number },
  effect: (typeof Effect)[keyof typeof Effect],
  topic: { readonly number: number },
  { sequence, bytes }: { readonly sequence: number; readonly bytes: number },
): void {
  if (!has(version, 'hashedEffects')) return;
  hash.add(effect);
  hash.add(topic.number);
  hash.add(sequence);
  hash.add(bytes);
}

function hashSettled(hash: RunningHash, settled: readonly Settled[]): void {
  hash.add(settled.length);
  for (const each of settled) {
    if (!each.ok) hash.add(SettleRefusalCode[each.code]);
    else if (each.leaseExpiresAt === undefined) {
      hash.add(each.already ? SettledCode.already : SettledCode.done);
      if (each.skipped === undefined) continue;
      for (const { position, deadLetter } of each.skipped)
        addAll(hash, [position, deadLetter.topicNumber, deadLetter.sequence]);
    } else {
      hash.add(each.already ? SettledCode.alreadyExtended : SettledCode.extended);
      hash.add(each.leaseExpiresAt);
    }
  }
}

function hashPopped(hash: RunningHash, popped: Popped): void {
  hash.add(popped.topicNumber);
  hash.add(ResultCode.popped);
  hash.add((popped.head ?? popped.message).sequence);
  hash.add(popped.head?.bytes ?? popped.message.body.length);
}

function addAll(hash: RunningHash, numbers: readonly number[]): void {
  for (const number of numbers) hash.add(number);
}

export function hashTermStart(hash: RunningHash, index: number, gapMs: number): void {
  assert(gapMs >= 0, 'the time without a leader must not be negative');
  hash.add(index);
  hash.add(ResultCode.termStart);
  hash.add(gapMs);
}

export function hashClocksSet(
  hash: RunningHash,
  index: number,
  { steppedMs, aheadMs }: ClockStep,
): void {
  addAll(hash, [index, ResultCode.clocksSet, steppedMs, aheadMs]);
}
