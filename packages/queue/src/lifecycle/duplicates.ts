// Finds the duplicates among new messages. See `docs/internals/queue-rules.md#deduplication` for the rules.
import { has } from '@rrmq/contract/features';
import type { IncomingMessage } from '../message/incoming-message.ts';
import type { CapacityRefusal, Repeated } from '../results/result.ts';
import {
  type Holder,
  findLiveJob,
  findRerunWith,
  findUnique,
} from '../state/jobs/dedup-holders.ts';
import type { QueueState } from '../state/queue-state.ts';
import { addTally } from '../state/topics/topic-record.ts';
import type { Topic } from '../state/topics/topic.ts';
import { loadOf } from './capacity.ts';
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
}

export const NO_MESSAGES: Deduplicated = { added: [], repeated: [], requested: new Map() };

/**
 * Filters out duplicates, without changing the state. A message is a duplicate if its dedup ID is taken in the topic or
 * is used by an earlier message in the command. `ack` names the job whose follow-ups the messages are.
 */
export function* deduplicate(
  state: QueueState,
  topic: Topic,
  messages: readonly IncomingMessage[],
  ack?: { readonly topic: Topic; readonly sequence: number },
): Sliced<Deduplicated> {
  if (messages.every(({ dedupId }) => dedupId === undefined))
    return { ...NO_MESSAGES, added: messages };
  const added: IncomingMessage[] = [];
  const repeated: Repeated[] = [];
  const requested = new Map<number, IncomingMessage | undefined>();
  const context: Context = {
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
        repeated.push(toRepeated(position, holder.original, replaces));
        if (holder.run === undefined || !needsUnstarted(holder, message)) break;
        const { sequence } = holder.run;
        requested.set(sequence, replaces ? message : requested.get(sequence));
      }
    }
  }
  return { added, repeated, requested };
}

const toRepeated = (position: number, sequence: number, replaced: boolean): Repeated =>
  replaced ? { position, sequence, replaced } : { position, sequence };

interface Context {
  /** The index in `added` of the latest message with each dedup ID. */
  readonly earlier: Map<string, number>;
  /** The sequence of the job that is being acked, if it is in the same topic. */
  readonly acked: number | undefined;
  readonly skipsStranded: boolean;
}

/** The job that has a dedup ID. A job that is gone can still reserve its ID against plain messages. */
type Original = Holder | { readonly original: number; readonly run?: undefined };

type Verdict =
  | { readonly kind: 'new' }
  /** An earlier message of the same command has the dedup ID. */
  | { readonly kind: 'repeats-message'; readonly index: number }
  /** A job of the topic has the dedup ID. */
  | { readonly kind: 'repeats-job'; readonly holder: Original };

const NEW: Verdict = { kind: 'new' };

/** Decides whether a message is new, or what it is a duplicate of. */
function classify(
  state: QueueState,
  topic: Topic,
  message: IncomingMessage,
  { earlier, acked, skipsStranded }: Context,
): Verdict {
  const { dedupId, job } = message;
  if (dedupId === undefined) return NEW;
  // A replacement would not reach the copies of the job, so subscribers get a new job instead.
  if (job?.onDuplicate === 'replace' && topic.subscribers.length > 0) return NEW;
  const index = earlier.get(dedupId);
  if (index !== undefined) return { kind: 'repeats-message', index };
  const holder = findOriginal(state, topic, { dedupId, message, acked });
  if (holder === undefined) return NEW;
  const mayPass = skipsStranded && job?.dedupUntil !== undefined;
  if (mayPass && holder.run !== undefined && isStranded(state, topic, holder)) return NEW;
  return { kind: 'repeats-job', holder };
}

interface Candidate {
  readonly dedupId: string;
  readonly message: IncomingMessage;
  readonly acked: number | undefined;
}

/** Returns the job that a message is a duplicate of. */
function findOriginal(
  state: QueueState,
  topic: Topic,
  { dedupId, message, acked }: Candidate,
): Original | undefined {
  const reserved = knownSequenceOf(state, topic, dedupId);
  const unique = findUnique(state, topic, dedupId, acked);
  const isUniqueNewer = unique !== undefined && unique.original > (reserved ?? 0);
  if (message.job?.dedupUntil === undefined) {
    if (isUniqueNewer && absorbs(state, topic, unique, message)) return unique;
    return reserved === undefined ? undefined : { original: reserved };
  }
  const plain =
    reserved === undefined || isUniqueNewer ? undefined : findLiveJob(state, topic, reserved);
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

/** Counts the duplicates of a publish that has succeeded, and updates their originals. */
export function* applyDuplicates(
  state: QueueState,
  topic: Topic,
  { repeated, requested }: Deduplicated,
): Sliced<void> {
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
