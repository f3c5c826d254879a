// Finds the duplicates among new messages. See `docs/internals/queue-rules.md#deduplication` for the rules.
import { has } from '@rrmq/contract/features';
import type { IncomingMessage } from '../message/incoming-message.ts';
import type { JobId } from '../message/job-fields.ts';
import { headFieldsIn } from '../message/message-encoding.ts';
import type { CapacityRefusal, DeadDuplicate, Repeated } from '../results/result.ts';
import {
  type Holder,
  findDeadJob,
  findLiveJob,
  findRerunWith,
  findUnique,
  isInDeadLetterTopic,
} from '../state/jobs/dedup-holders.ts';
import { identityOf } from '../state/jobs/job-index.ts';
import type { QueueState } from '../state/queue-state.ts';
import { addTally } from '../state/topics/topic-record.ts';
import type { Topic } from '../state/topics/topic.ts';
import { awaitsPurge, discardPurged, findOpen } from './cancellation.ts';
import { loadOf } from './capacity.ts';
import { allowLeftoverTimers, keepsWindow } from './freed-dedup-ids.ts';
import type { Sliced } from './slices.ts';
import {
  absorbs,
  isStranded,
  mergeJobFields,
  needsUnstarted,
  replaceJob,
  revokeDeliveries,
} from './unique-jobs.ts';

export interface Deduplicated {
  /** The messages that are not duplicates. */
  readonly added: readonly IncomingMessage[];
  readonly repeated: readonly Repeated[];
  /** The jobs that must run after this publish, by current sequence, each with the message that replaces it, if any. */
  readonly requested: ReadonlyMap<number, IncomingMessage | undefined>;
  /** The current sequences of the jobs whose dedup IDs the new messages take, ahead of the purge that covers those jobs. */
  readonly purged: readonly number[];
  /** Whether a follow-up message takes the reserved dedup ID of its own job. */
  readonly hasSuccessor: boolean;
}

export const NO_MESSAGES: Deduplicated = {
  added: [],
  repeated: [],
  requested: new Map(),
  purged: [],
  hasSuccessor: false,
};

/** Where new messages come from. */
interface Origin {
  /** The job whose follow-ups the messages are. */
  readonly ack?: { readonly topic: Topic; readonly sequence: number };
  /** The unique job whose handler publishes the messages as its successors. */
  readonly predecessor?: JobId | undefined;
  /** See `Publish.trustsWindow`. */
  readonly trustsWindow?: true | undefined;
}

/**
 * Filters out duplicates, without changing the state. A message is a duplicate if its dedup ID is taken in the topic or
 * is used by an earlier message in the command. Child jobs have no `origin`, and never take the ID of another job.
 */
export function* deduplicate(
  state: QueueState,
  topic: Topic,
  messages: readonly IncomingMessage[],
  origin?: Origin,
): Sliced<Deduplicated> {
  if (messages.every(({ dedupId }) => dedupId === undefined))
    return { ...NO_MESSAGES, added: messages };
  const added: IncomingMessage[] = [];
  const repeated: Repeated[] = [];
  const requested = new Map<number, IncomingMessage | undefined>();
  const purged: number[] = [];
  let hasSuccessor = false;
  const ack = origin?.ack;
  const context: Context = {
    origin,
    earlier: new Map(),
    acked: ack?.topic === topic ? ack.sequence : undefined,
    // Refusing a follow-up would repeat the work of its job, so a stranded holder lets the message through instead.
    skipsStranded: ack !== undefined && has(state, 'uniqueFanOut'),
  };
  for (const [position, message] of messages.entries()) {
    if (state.reads.endsSlice()) yield;
    const { dedupId, job } = message;
    const replaces = job?.onDuplicate === 'replace';
    const verdict = classify(state, topic, message, context);
    switch (verdict.kind) {
      case 'new':
        if (verdict.purged !== undefined) purged.push(verdict.purged);
        hasSuccessor ||= verdict.isSuccessor === true;
        if (dedupId !== undefined) context.earlier.set(dedupId, added.length);
        added.push(replaces ? { ...message, job: mergeJobFields(job, job) } : message);
        break;
      case 'repeats-message': {
        const { index } = verdict;
        repeated.push(toRepeated(position, topic.lastSequence + index + 1, replaces));
        if (replaces) added[index] = { ...message, job: mergeJobFields(added[index]?.job, job) };
        break;
      }
      case 'repeats-job': {
        const { holder } = verdict;
        const duplicate = toRepeated(position, holder.original, replaces);
        repeated.push(verdict.isDead ? { ...duplicate, isDead: true } : duplicate);
        if (holder.run === undefined || !needsUnstarted(holder, message)) break;
        const { sequence } = holder.run;
        requested.set(sequence, replaces ? message : requested.get(sequence));
      }
    }
  }
  return { added, repeated, requested, purged, hasSuccessor };
}

/** Lists the messages whose dedup IDs belong to dead letters. A command must either report them or be refused. */
export const listDeadDuplicates = (topic: Topic, { repeated }: Deduplicated): DeadDuplicate[] =>
  repeated
    .filter(({ isDead }) => isDead)
    .map(({ position, sequence }) => ({
      position,
      deadLetter: { topicNumber: topic.number, sequence },
    }));

const toRepeated = (position: number, sequence: number, replaced: boolean): Repeated =>
  replaced ? { position, sequence, replaced } : { position, sequence };

interface Context {
  readonly origin: Origin | undefined;
  /** The index in `added` of the latest message with each dedup ID. */
  readonly earlier: Map<string, number>;
  /** The sequence of the job that is being acked, if it is in the same topic. */
  readonly acked: number | undefined;
  readonly skipsStranded: boolean;
}

/** The job that has a dedup ID. A job that is gone can still reserve its ID against plain messages. */
type Original = Holder | { readonly original: number; readonly run?: undefined };

type Verdict =
  /** See `Deduplicated` for the fields. */
  | { readonly kind: 'new'; readonly purged?: number; readonly isSuccessor?: true }
  /** An earlier message of the same command has the dedup ID. */
  | { readonly kind: 'repeats-message'; readonly index: number }
  /** A job of the topic has the dedup ID. */
  | { readonly kind: 'repeats-job'; readonly holder: Original; readonly isDead?: true };

const NEW: Verdict = { kind: 'new' };

/** Decides whether a message is new, or what it is a duplicate of. */
function classify(
  state: QueueState,
  topic: Topic,
  message: IncomingMessage,
  context: Context,
): Verdict {
  const { origin, earlier, skipsStranded } = context;
  const { dedupId, job } = message;
  if (dedupId === undefined || message.recovery?.sharesDedupId) return NEW;
  // A replacement would not reach the copies of the job, so subscribers get a new job instead.
  if (job?.onDuplicate === 'replace' && topic.subscribers.length > 0) return NEW;
  const index = earlier.get(dedupId);
  if (index !== undefined) return { kind: 'repeats-message', index };
  const holder = findOriginal(state, topic, { dedupId, message }, context);
  if (holder === undefined) return NEW;
  if (holder.run === undefined && origin !== undefined)
    return classifyReserved(state, topic, { dedupId, original: holder.original }, origin);
  const mayPass = skipsStranded && job?.dedupUntil !== undefined;
  if (mayPass && holder.run !== undefined && isStranded(state, topic, holder)) return NEW;
  return { kind: 'repeats-job', holder };
}

/** Decides about a plain message whose dedup ID is reserved for the job with the sequence `original`. */
function classifyReserved(
  state: QueueState,
  topic: Topic,
  { dedupId, original }: { readonly dedupId: string; readonly original: number },
  origin: Origin,
): Verdict {
  const duplicate = { kind: 'repeats-job', holder: { original } } as const;
  if (topic.settings.dedupStrict) return duplicate;
  // A job that stores an ID must keep its reservation, so only an ack can pass it on.
  if (origin.ack !== undefined && original === findPredecessor(state, topic, dedupId, origin))
    return { kind: 'new', isSuccessor: true };
  if (!has(state, 'freedDedupIds')) return duplicate;
  const mayBePurged = topic.purge !== undefined && !keepsWindow(topic, dedupId);
  const isInWindow = state.dedup.isInWindow(topic.slot, dedupId, state.at);
  // These callers repeat an ID only to retry a publish, which has succeeded even if its job has died since.
  const isRetry = keepsWindow(topic, dedupId) || origin.trustsWindow === true;
  const ignoresDeath = isInWindow && (isRetry || !has(state, 'deadDuplicates'));
  if (ignoresDeath && !mayBePurged) return duplicate;
  const dead = findDeadJob(state, topic, original);
  const holder = mayBePurged ? (dead ?? findLiveJob(state, topic, original)?.run) : undefined;
  if (holder !== undefined && awaitsPurge(topic, holder, dead !== undefined))
    return { kind: 'new', purged: holder.sequence };
  if (ignoresDeath) return duplicate;
  const isDead = dead !== undefined || (isInWindow && isInDeadLetterTopic(state, topic, original));
  return isDead ? { ...duplicate, isDead } : duplicate;
}

/** Returns the original sequence of the job that publishes a message with its own dedup ID, or else 0. */
function findPredecessor(
  state: QueueState,
  topic: Topic,
  dedupId: string,
  { ack, predecessor }: Origin,
): number {
  if (ack === undefined)
    return predecessor?.topicNumber === topic.number ? predecessor.sequence : 0;
  if (!has(state, 'successorJobs')) return 0;
  const fields = headFieldsIn(ack.topic.live.get(ack.sequence).head(), ack.sequence);
  const own = identityOf(ack.topic.number, fields);
  return own.topicNumber === topic.number && own.dedupId === dedupId ? own.sequence : 0;
}

interface Candidate {
  readonly dedupId: string;
  readonly message: IncomingMessage;
}

/** Returns the job that a message is a duplicate of. */
function findOriginal(
  state: QueueState,
  topic: Topic,
  { dedupId, message }: Candidate,
  { acked, origin = {} }: Context,
): Original | undefined {
  const reserved = knownSequenceOf(state, topic, dedupId);
  // The jobs before the predecessor do not count either, because one of them may have published it and still be running.
  const unlessSucceeded = (holder: Holder | undefined): Holder | undefined =>
    holder && holder.original > findPredecessor(state, topic, dedupId, origin) ? holder : undefined;
  const unique = unlessSucceeded(findUnique(state, topic, dedupId, acked));
  const isUniqueNewer = unique !== undefined && unique.original > (reserved ?? 0);
  if (message.job?.dedupUntil === undefined) {
    if (isUniqueNewer && absorbs(state, topic, unique, message)) return unique;
    return reserved === undefined ? undefined : { original: reserved };
  }
  const plain =
    reserved === undefined || isUniqueNewer
      ? undefined
      : unlessSucceeded(findLiveJob(state, topic, reserved));
  const holder = plain === undefined || plain.run.sequence === acked ? unique : plain;
  return holder !== undefined && absorbs(state, topic, holder, message) ? holder : undefined;
}

function knownSequenceOf(state: QueueState, topic: Topic, id: string): number | undefined {
  const sequence = state.dedup.find(topic.slot, id, state.at);
  if (sequence === undefined) return findRerunWith(state, topic, id);
  if (sequence > topic.dedupAfter) return sequence;
  // A message from before `dedupStrict` was set stores its ID, and reserves it until the purge reaches the message.
  const message = topic.live.find(sequence)?.readHead() ?? topic.dead.find(sequence)?.message;
  return message?.dedupId === undefined ? undefined : sequence;
}

/** Returns why a topic cannot accept the replacements of a publish. They never evict other messages. */
export function* checkReplacements(
  state: QueueState,
  topic: Topic,
  { added, requested }: Deduplicated,
): Sliced<CapacityRefusal | undefined> {
  if (requested.size === 0) return undefined;
  const { maxMessageBytes = Infinity, maxBytes = Infinity } = topic.settings.limits;
  let growth = 0;
  for (const [sequence, message] of requested) {
    if (message === undefined) continue;
    if (topic.paused.publishing) return 'paused';
    if (message.body.length > maxMessageBytes) return 'message-too-large';
    if (state.reads.endsSlice()) yield;
    growth += message.body.length - topic.live.get(sequence).bodyBytes;
  }
  return growth > 0 && topic.bytes + growth + loadOf(added).bytes > maxBytes
    ? 'topic-full'
    : undefined;
}

/** Counts the duplicates of a publish that has succeeded, and updates the jobs that had their dedup IDs. */
export function* applyDuplicates(
  state: QueueState,
  topic: Topic,
  { repeated, requested, purged, hasSuccessor }: Deduplicated,
): Sliced<void> {
  if (hasSuccessor) allowLeftoverTimers(state, topic);
  for (const sequence of purged) {
    if (state.reads.endsSlice()) yield;
    const found = findOpen(state, topic, sequence);
    if (found !== undefined) discardPurged(state, topic, found.meta, found.state === 'dead');
  }
  if (repeated.length === 0 || !has(state, 'uniqueJobs')) return;
  const replaced = repeated.filter((each) => each.replaced).length;
  addTally(topic, 'replaced', replaced);
  addTally(topic, 'deduplicated', repeated.length - replaced);
  state.dirty.touched(topic);
  for (const [sequence, message] of requested) {
    if (state.reads.endsSlice()) yield;
    // The new messages of the same publish may have evicted the job.
    const meta = topic.live.find(sequence)?.readHead();
    if (meta === undefined) continue;
    revokeDeliveries(state, topic, meta);
    if (message !== undefined) replaceJob(state, topic, meta, message);
  }
}
