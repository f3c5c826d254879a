// Decides which messages are duplicates, and what they do to the job that has their dedup ID.
import { has } from '@rrmq/contract/features';
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import { type JobFields, type JobId, isParked } from '../../src/message/job-fields.ts';
import type { NewMessage } from '../../src/message/message.ts';
import type { CapacityRefusal, Repeated } from '../../src/results/result.ts';
import { charge, discard } from './budget.ts';
import { ttlOf } from './expiry.ts';
import { isFreedByRemoval } from './freed-dedup-ids.ts';
import { saveFirstDelivery } from './lease-starts.ts';
import { type ModelMessage, bytesOf, isDead, originalOf } from './model-message.ts';
import { contentOf, delayIn, statusOf } from './new-messages.ts';
import type { ReferenceState } from './state.ts';
import { subscriptionsOf } from './subscriptions.ts';
import type { ReferenceTopic } from './topic.ts';

/** What the duplicates of one publish ask of a stored job. */
interface Request {
  readonly mustRunAgain: boolean;
  readonly replacement: NewMessage | undefined;
}

export interface Deduplicated {
  readonly topic: ReferenceTopic;
  readonly fresh: NewMessage[];
  readonly repeated: Repeated[];
  readonly requests: Map<ModelMessage, Request>;
  /** The jobs that lose their reserved IDs to new messages, because they are being acked or purged. */
  readonly displaced: Map<ModelMessage, 'acked' | 'purged'>;
  /** The sequences of the dead letters that have the IDs of some messages. */
  readonly deadHolders: Set<number>;
}

/** Where the messages of a publish or an ack come from. */
interface Origin {
  readonly acked?: ModelMessage;
  readonly predecessor?: JobId | undefined;
  readonly trustsWindow?: true | undefined;
}

/**
 * Separates new messages from the duplicates of stored jobs and of earlier messages in the publish. Child jobs have no
 * `origin`.
 */
export function deduplicate(
  state: ReferenceState,
  topic: ReferenceTopic,
  messages: readonly NewMessage[],
  origin?: Origin,
): Deduplicated {
  const found: Deduplicated = {
    topic,
    fresh: [],
    repeated: [],
    requests: new Map(),
    displaced: new Map(),
    deadHolders: new Set(),
  };
  const acked = origin?.acked;
  const { fresh, repeated, requests } = found;
  const hasSubscribers = state.subscriptions.some(({ source }) => source === topic.name);
  for (const [position, message] of messages.entries()) {
    const { dedupId, job } = message;
    const replaced = job?.onDuplicate === 'replace' ? ({ replaced: true } as const) : undefined;
    if (dedupId === undefined || message.recovery?.sharesDedupId || (replaced && hasSubscribers)) {
      fresh.push(message);
      continue;
    }
    const earlier = fresh.findLastIndex((each) => each.dedupId === dedupId);
    const { sequence, holder } =
      earlier === -1
        ? findHolder(state, topic, message, origin)
        : { sequence: topic.lastSequence + 1 + earlier };
    if (acked && job?.dedupUntil && holder && !mayDropFollowUp(state, topic, holder)) {
      fresh.push(message);
      continue;
    }
    const isReserved = sequence !== undefined && earlier === -1 && holder === undefined;
    if (origin && isReserved && takesReservedId(state, found, { dedupId, sequence }, origin)) {
      fresh.push(message);
      continue;
    }
    if (sequence === undefined) fresh.push(message);
    else {
      const isDeadHolder = isReserved && found.deadHolders.has(sequence);
      repeated.push({ position, sequence, ...replaced, ...(isDeadHolder && { isDead: true }) });
    }
    const first = fresh[earlier];
    if (first && replaced) fresh[earlier] = { ...message, job: replacedFields(first, message) };
    if (holder === undefined) continue;
    const before = requests.get(holder);
    requests.set(holder, {
      mustRunAgain: before?.mustRunAgain === true || endsAtStart(holder, message),
      replacement: replaced ? message : before?.replacement,
    });
  }
  return found;
}

/** Returns every stored job that is not completed, with the ID and the dedup ID that it was published with. */
const listJobs = ({ topics }: ReferenceState) =>
  topics.flatMap((location) =>
    location.held.map((held) => ({ location, held, ...originalOf(location.number, held.message) })),
  );

/** Returns whether a plain message takes a reserved ID. Notes the job that loses the ID, or that refuses the message. */
function takesReservedId(
  state: ReferenceState,
  found: Deduplicated,
  { dedupId, sequence }: { dedupId: string; sequence: number },
  { acked, trustsWindow }: Origin,
): boolean {
  const { topic } = found;
  const job = listJobs(state).find(
    (each) => each.topicNumber === topic.number && each.sequence === sequence,
  );
  if (job === undefined || topic.settings.dedupStrict) return false;
  const { held, location } = job;
  if (held === acked && job.dedupId === dedupId && has(state, 'successorJobs')) {
    found.displaced.set(held, 'acked');
    return true;
  }
  if (!has(state, 'freedDedupIds')) return false;
  if (location === topic && isFreedByRemoval(state, topic, dedupId) && awaitsPurge(topic, held)) {
    found.displaced.set(held, 'purged');
    return true;
  }
  const isInWindow = topic.remembered.some(
    ({ id, isDropped, until }) => id === dedupId && !isDropped && state.at < until,
  );
  const isAtHome = location === topic;
  const hasFailed = isAtHome
    ? isDead(held)
    : location.name === topic.settings.deadLetterTo?.topic &&
      isParked(location.number, held.message.job);
  const countsInWindow =
    has(state, 'deadDuplicates') && !trustsWindow && !dedupId.startsWith('rrmq-outbox-');
  if (hasFailed && (isInWindow ? countsInWindow : isAtHome)) found.deadHolders.add(sequence);
  return false;
}

/**
 * Returns whether a follow-up message may be dropped as a duplicate of `holder`, as "Unique jobs" in
 * `docs/internals/queue-rules.md` describes. It uses the model's own record of events instead of the statistics.
 */
function mayDropFollowUp(
  state: ReferenceState,
  source: ReferenceTopic,
  holder: ModelMessage,
): boolean {
  if (!has(state, 'uniqueFanOut')) return true;
  if (holder.status.state !== 'ready' || source.hasHadConsumer) return true;
  if (has(state, 'filteredFollowUps') && mayLackCopy(state, source)) return false;
  const { subscribers } = subscriptionsOf(state, source.name);
  return state.topics
    .filter(({ name }) => subscribers.some(({ topic }) => topic === name))
    .every(({ name, hasHadConsumer }) => source.servedSubscribers.has(name) && !hasHadConsumer);
}

/** Returns whether a subscriber may lack a copy of some message, or passes its copies on. */
function mayLackCopy(state: ReferenceState, source: ReferenceTopic): boolean {
  return subscriptionsOf(state, source.name).subscribers.some(({ topic: name, copied }) => {
    const subscriber = state.topics.find((each) => each.name === name);
    if (subscriber === undefined) return false;
    if (state.subscriptions.some((each) => each.source === name)) return true;
    const sent = source.counts.published;
    return copied < sent || subscriber.live().length < Math.max(sent, subscriber.counts.published);
  });
}

/** Returns the original sequence of the job that reserves a dedup ID without `dedupUntil`. */
function findDuplicate(
  { at, version }: ReferenceState,
  topic: ReferenceTopic,
  dedupId: string | undefined,
): number | undefined {
  if (dedupId === undefined) return undefined;
  const known = topic.remembered.findLast(({ id }) => id === dedupId);
  if (known && !known.isDropped) {
    if (topic.find(known.sequence)?.message.dedupId !== undefined) return known.sequence;
    if (at < known.until)
      return known.sequence > topic.forgottenThrough ? known.sequence : undefined;
  }
  const [newest] = [...topic.held, ...(has(version, 'reservedReruns') ? [] : topic.completed)]
    .filter(({ message }) => {
      if (message.job?.dedupUntil !== undefined) return false;
      const original = originalOf(topic.number, message);
      return original.topicNumber === topic.number && original.dedupId === dedupId;
    })
    .toSorted((a, b) => b.message.sequence - a.message.sequence);
  return newest && 'status' in newest ? newest.message.job?.links?.original?.sequence : undefined;
}

const endsAtStart = (held: ModelMessage, message: NewMessage): boolean =>
  [held.message, message].some(({ job }) => job?.dedupUntil === 'started');

/** Returns the original sequence of the job that makes a message a duplicate, and that job if its state decides. */
export function findHolder(
  state: ReferenceState,
  topic: ReferenceTopic,
  message: NewMessage,
  { acked, predecessor }: Origin = {},
): { sequence: number | undefined; holder?: ModelMessage } {
  const own = listJobs(state).find(
    ({ held, dedupId }) => held === acked && dedupId === message.dedupId,
  );
  const publisher = has(state, 'successorJobs') ? (own ?? predecessor) : undefined;
  const succeeded = publisher?.topicNumber === topic.number ? publisher.sequence : 0;
  const reserved = findDuplicate(state, topic, message.dedupId);
  const isPlain = message.job?.dedupUntil === undefined;
  const [newest] = topic
    .live()
    .map((held) => ({ held, ...originalOf(topic.number, held.message) }))
    .filter(
      ({ held, topicNumber, dedupId, sequence }) =>
        held !== acked &&
        sequence > succeeded &&
        topicNumber === topic.number &&
        (held.message.job?.dedupUntil === undefined
          ? !isPlain && sequence === reserved
          : dedupId === message.dedupId && (!isPlain || sequence > (reserved ?? 0))),
    )
    .toSorted((a, b) => b.sequence - a.sequence);
  const absorbs =
    newest !== undefined &&
    !willBeRemoved(state, topic, newest.held) &&
    !leavesRatedKey(topic, newest.held, message) &&
    !(endsAtStart(newest.held, message) && hasStarted(newest.held));
  if (absorbs) return { sequence: newest.sequence, holder: newest.held };
  return { sequence: isPlain ? reserved : undefined };
}

/** Returns whether a replacement would change the key of the job whose delivery the key's rate limit still tracks. */
const leavesRatedKey = (
  { keyUses }: ReferenceTopic,
  { message: { key, sequence } }: ModelMessage,
  by: NewMessage,
): boolean =>
  by.job?.onDuplicate === 'replace' &&
  key !== undefined &&
  key !== by.key &&
  keyUses.get(key)?.sequence === sequence;

const isRunning = ({ status }: ModelMessage): boolean =>
  status.state === 'leased' && !status.lease.prefetched;

const hasStarted = (held: ModelMessage): boolean =>
  isRunning(held) ||
  held.failures + (held.crashes ?? 0) > 0 ||
  (held.ownFlow ?? held.message.job?.step) !== undefined;

/** Returns whether an elapsed TTL or a running purge is about to remove a job. */
function willBeRemoved({ at }: ReferenceState, topic: ReferenceTopic, held: ModelMessage): boolean {
  const { expiresAt = Infinity } = held.message;
  return (expiresAt <= at && !isRunning(held)) || awaitsPurge(topic, held);
}

function awaitsPurge({ purging }: ReferenceTopic, held: ModelMessage): boolean {
  if (purging === undefined) return false;
  const { sequence } = held.message;
  const examined = purging.examined[isDead(held) ? 'dead' : 'live'];
  return sequence > examined && sequence <= purging.through && purging.matches(held);
}

interface Fields {
  readonly job?: JobFields | undefined;
}

/** Returns the options of a replacement, together with the fields that identify the replaced job. */
function replacedFields(old: Fields, { job }: Fields): JobFields {
  const { dedupUntil: _rule, onDuplicate: _action, ...options } = job ?? {};
  const { dedupUntil, links, origin } = old.job ?? {};
  return {
    ...options,
    ...(dedupUntil && { dedupUntil }),
    ...(links && { links }),
    ...(origin && { origin }),
  };
}

const lengthOf = ({ body }: Pick<NewMessage, 'body'>): number => bufferOf(body).length;

/** Returns why a topic cannot accept the replacements of a publish, if it cannot. */
export function checkReplacements({
  topic,
  fresh,
  requests,
}: Deduplicated): CapacityRefusal | undefined {
  const { maxMessageBytes = Infinity, maxBytes = Infinity } = topic.settings.limits;
  let growth = 0;
  for (const [{ message }, { replacement }] of requests) {
    if (replacement === undefined) continue;
    if (topic.paused.publishing) return 'paused';
    if (lengthOf(replacement) > maxMessageBytes) return 'message-too-large';
    growth += lengthOf(replacement) - lengthOf(message);
  }
  const bytes = fresh.reduce((sum, each) => sum + lengthOf(each), bytesOf(topic.live()));
  return growth > 0 && bytes + growth > maxBytes ? 'topic-full' : undefined;
}

/** Counts the duplicates of an accepted publish, and applies them to the stored jobs. */
export function applyDuplicates(state: ReferenceState, found: Deduplicated): void {
  const { topic, repeated, requests } = found;
  for (const [held, why] of found.displaced) {
    topic.usesJobs = true;
    if (why === 'acked' || !topic.held.includes(held)) continue;
    charge(state, topic, held);
    discard(state, topic, held, 'purged');
  }
  if (!has(state, 'uniqueJobs')) return;
  for (const { replaced } of repeated) topic.count(replaced ? 'replaced' : 'deduplicated');
  for (const [held, { mustRunAgain, replacement }] of requests) {
    if (!mustRunAgain || !topic.live().includes(held)) continue;
    if (held.status.state === 'leased') {
      saveFirstDelivery(state, { topic, held, lease: held.status.lease });
      topic.move(held, { state: 'ready' });
    }
    held.revokedThrough = held.deliveries;
    if (replacement !== undefined) replace(state, topic, held, replacement);
  }
}

function replace(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  by: NewMessage,
): void {
  const { sequence, publishedAt, dedupId } = held.message;
  const ttlMs = ttlOf(state, topic, by);
  const job = replacedFields(held.message, by);
  const content = contentOf(by, { publishedAt: state.at, ttlMs });
  // Take the message out of the round-robin order, and unblock its key.
  topic.move(held, {
    state: 'delayed',
    until: Infinity,
    byClock: false,
    waits: false,
    blocks: false,
  });
  held.message = {
    ...content,
    sequence,
    publishedAt,
    dedupId,
    job: Object.keys(job).length > 0 ? job : undefined,
  };
  topic.move(held, statusOf(state, delayIn(topic, by)));
}
