import { has } from '@rrmq/contract/features';
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import type { Publish } from '../../src/commands/publish.ts';
import type { FollowUp } from '../../src/commands/settlement.ts';
import {
  RESULTS_PER_PRODUCER_MAX,
  ATTRIBUTE_BYTES_PER_COPY,
  COPIES_MAX,
  DEAD_COPIES_BYTES_MAX,
  MESSAGES_PER_COMMAND_MAX,
} from '../../src/limits.ts';
import { withCopySource } from '../../src/message/copy-source.ts';
import type { JobFields, JobId } from '../../src/message/job-fields.ts';
import type { NewMessage } from '../../src/message/message.ts';
import {
  type CapacityRefusal,
  type DeadDuplicate,
  type FollowUpRefusal,
  type QueueResult,
  type Refused,
  type SettleRefused,
  heldByDeadLetter,
  refused,
} from '../../src/results/result.ts';
import type { ProducerStep } from '../../src/state/dedup/producers.ts';
import type { Subscription } from '../../src/views/queue-view.ts';
import { charge, deadLetter, discard, hasBudget, mayCopyMessage, typedSizeOf } from './budget.ts';
import { ttlOf } from './expiry.ts';
import { type ModelMessage, bytesOf } from './model-message.ts';
import { contentOf, delayIn, statusOf } from './new-messages.ts';
import { noteReached } from './scheduled-jobs.ts';
import type { PublishResult, KnownProducer, ReferenceState } from './state.ts';
import { type Arrival, arrivalsOf, exists, passes } from './subscriptions.ts';
import type { ReferenceTopic } from './topic.ts';
import {
  type Deduplicated,
  applyDuplicates,
  checkReplacements,
  deduplicate,
} from './unique-jobs.ts';

export function publish(
  state: ReferenceState,
  topic: ReferenceTopic,
  { producer, messages, skipsDead, ...origin }: Omit<Publish, 'kind' | 'topic'>,
): QueueResult {
  const published = { ok: true, kind: 'published', topicNumber: topic.number } as const;
  if (producer !== undefined) {
    const before = checkStep(findProducer(state, topic, producer), producer);
    if (typeof before === 'string') return refused(before);
    if (before !== undefined && before.count !== messages.length) return refused('step-reused');
    if (before) return { ...published, ...before, duplicate: true, repeated: [] };
  }
  const found = deduplicate(state, topic, messages.map(restore), origin);
  const { fresh, repeated } = found;
  const dead = repeated.find(({ isDead }) => isDead);
  if (dead && !skipsDead)
    return heldByDeadLetter({ topicNumber: topic.number, sequence: dead.sequence });
  const code = checkReplacements(found);
  if (code !== undefined) return refused(code);
  const result = { firstSequence: topic.lastSequence + 1, count: fresh.length };
  const refusal = addWithFanOut(state, topic, fresh);
  if (refusal !== undefined) return refusal;
  applyDuplicates(state, found);
  if (producer !== undefined) rememberProducer(state, topic, { step: producer, result });
  return { ...published, ...result, duplicate: false, repeated };
}

/** Gives a recovered message its origin. A plain job that shares its dedup ID does not reserve it. */
function restore(message: NewMessage): NewMessage {
  const { isOwnTopic: _, sharesDedupId, ...source } = message.recovery ?? {};
  const { dedupId: _dedupId, ...withoutId } = message;
  const kept = sharesDedupId && message.job?.dedupUntil === undefined ? withoutId : message;
  return Object.keys(source).length === 0 ? kept : { ...kept, job: { ...message.job, ...source } };
}

const findProducer = (
  { producers }: ReferenceState,
  topic: ReferenceTopic,
  { id }: ProducerStep,
): KnownProducer | undefined =>
  producers.find((each) => each.topicNumber === topic.number && each.id === id);

/** Returns the stored result for a retried publish, an error code for an invalid one, or `undefined` for a new one. */
function checkStep(
  known: KnownProducer | undefined,
  { epoch, sequence }: ProducerStep,
): PublishResult | 'producer-gap' | 'stale-producer' | undefined {
  if (known === undefined || epoch > known.epoch)
    return sequence === 1 ? undefined : 'producer-gap';
  if (epoch < known.epoch) return 'stale-producer';
  if (sequence > known.sequence)
    return sequence === known.sequence + 1 ? undefined : 'producer-gap';
  return known.results.toReversed()[known.sequence - sequence] ?? 'stale-producer';
}

function rememberProducer(
  state: ReferenceState,
  topic: ReferenceTopic,
  { step, result }: { step: ProducerStep; result: PublishResult },
): void {
  const known = findProducer(state, topic, step);
  const before = known?.epoch === step.epoch ? known.results : [];
  const results = [...before, result].slice(-RESULTS_PER_PRODUCER_MAX);
  const others = state.producers.filter((each) => each !== known);
  state.producers = [...others, { topicNumber: topic.number, ...step, results }].slice(
    -state.producersMax,
  );
}

/**
 * Adds messages to a topic and its subscribers. Fails if the topic cannot accept the messages, or if a subscriber with
 * `whenFull: 'refuse'` cannot accept its copies.
 */
function addWithFanOut(
  state: ReferenceState,
  source: ReferenceTopic,
  fresh: readonly NewMessage[],
): Refused | undefined {
  const fanOut = fanOutOf(state, source, fresh);
  if (fanOut.steps > COPIES_MAX) return refused('too-many-copies');
  const [code, topic] = makeRoom(state, fanOut.shares, fanOut.steps) ?? [];
  if (code === undefined) for (const copy of addFanOut(state, fanOut)) divert(state, copy);
  return code && { ...refused(code), ...(topic && topic !== source && { subscriber: topic.name }) };
}

/** Publishes the follow-ups of an ack and returns those that it has skipped, or returns why it published none. */
export function publishFollowUps(
  state: ReferenceState,
  followUps: readonly FollowUp[],
  acked: ModelMessage,
  skipsDead: boolean,
): FollowUpRefusal | SettleRefused | DeadDuplicate[] {
  const deadLetters = new Map<FollowUp | undefined, JobId>();
  const batches: Deduplicated[] = [];
  const fanOuts: FanOut[] = [];
  const names = [...new Set(followUps.map(({ topic }) => topic))];
  const sources = names.flatMap((name) => state.topics.filter((topic) => topic.name === name));
  if (sources.length < names.length) return 'unknown-target';
  for (const source of sources) {
    const own = followUps.filter(({ topic }) => topic === source.name);
    const messages = own.map((each) => each.message);
    const found = deduplicate(state, source, messages, { acked });
    for (const { position, sequence } of found.repeated.filter(({ isDead }) => isDead)) {
      const holder = { topicNumber: source.number, sequence };
      if (!skipsDead) return heldByDeadLetter(holder);
      deadLetters.set(own[position], holder);
    }
    const refusal = checkReplacements(found);
    if (refusal !== undefined) return refusal;
    batches.push(found);
    fanOuts.push(fanOutOf(state, source, found.fresh));
  }
  const steps = fanOuts.reduce((sum, fanOut) => sum + fanOut.steps, 0);
  if (state.spent.followUpCopies + steps > COPIES_MAX) return 'too-many-copies';
  const shares = fanOuts.flatMap((fanOut) => fanOut.shares);
  const totals = [...new Set(shares.map(({ topic }) => topic))].map((topic) => {
    const here = shares.filter((share) => share.topic === topic);
    const messages = here.flatMap((share) => share.messages);
    return { topic, messages, mayRefuse: here.some((share) => share.mayRefuse) };
  });
  const [code] = makeRoom(state, totals, steps, state.spent.overflowBytes) ?? [];
  if (code !== undefined) return code;
  state.spent.followUpCopies += steps;
  for (const copy of fanOuts.flatMap((fanOut) => addFanOut(state, fanOut))) divert(state, copy);
  for (const found of batches) applyDuplicates(state, found);
  return followUps.flatMap((each, position) => {
    const holder = deadLetters.get(each);
    return holder ? [{ position, deadLetter: holder }] : [];
  });
}

/** The messages that one topic receives. */
interface Share {
  readonly topic: ReferenceTopic;
  readonly messages: readonly NewMessage[];
  /** Whether the publish fails if the topic cannot accept the messages. */
  readonly mayRefuse: boolean;
}

interface FanOut {
  readonly source: ReferenceTopic;
  readonly fresh: readonly NewMessage[];
  readonly arrivals: readonly Arrival[];
  readonly shares: readonly Share[];
  /** The cost of the copies. */
  readonly steps: number;
}

function fanOutOf(
  state: ReferenceState,
  source: ReferenceTopic,
  fresh: readonly NewMessage[],
): FanOut {
  const arrivals = arrivalsOf(state, source.name, fresh);
  const steps = arrivals.reduce((sum, { position, by }) => {
    const message = fresh[position];
    return by && message ? sum + weightOf(state, message, by) : sum;
  }, 0);
  const shares = [...new Set(arrivals.map(({ topic }) => topic))]
    .flatMap((name) => state.topics.filter((topic) => topic.name === name))
    .map((topic) => {
      const here = arrivals.filter((each) => each.topic === topic.name);
      const isHere = (_: unknown, at: number) => here.some(({ position }) => position === at);
      return { topic, messages: fresh.filter(isHere), mayRefuse: here.some(mayRefuse) };
    });
  return { source, fresh, arrivals, shares, steps };
}

/** Checks all topics that may refuse their share, and then applies their overflow policies. Returns the first refusal. */
function makeRoom(
  state: ReferenceState,
  shares: readonly Share[],
  steps: number,
  earlierBytes = 0,
): [CapacityRefusal, ReferenceTopic] | undefined {
  const refusal = findRefusal(shares, 0);
  if (refusal !== undefined) return refusal;
  const [code, topic] = findRefusal(shares, earlierBytes) ?? [];
  if (topic !== undefined) return [code === 'paused' ? code : 'topic-full', topic];
  state.spent.steps += steps;
  for (const share of shares.filter((each) => each.mayRefuse)) {
    const failure = refusalOf(share.topic, share.messages, state);
    if (failure !== undefined) return [failure, share.topic];
  }
  return undefined;
}

/** Returns the first topic that refuses its share, or whose dead-lettered copies would exceed the limit on their size. */
function findRefusal(
  shares: readonly Share[],
  earlierBytes: number,
): [CapacityRefusal, ReferenceTopic] | undefined {
  let bytes = earlierBytes;
  for (const share of shares) {
    const code = refusalOf(share.topic, share.messages, undefined);
    if (code === undefined) continue;
    bytes += wantedFor(share.messages).bytes;
    if (share.mayRefuse || bytes > DEAD_COPIES_BYTES_MAX) return [code, share.topic];
  }
  return undefined;
}

/** A copy for the dead-letter topic of its subscription. */
interface Diverted {
  readonly source: ReferenceTopic;
  readonly by: Subscription;
  readonly message: NewMessage;
  readonly reason: CapacityRefusal | 'unknown-topic';
}

function divert(state: ReferenceState, { source, by, message, reason }: Diverted): void {
  const [target, topic] = [by.deadLetterTo, by.topic].map((name) =>
    state.topics.find((each) => each.name === name),
  );
  if (target === undefined || target === source || refusalOfOne(target, message) !== undefined) {
    if (topic !== undefined) addRejected(state, topic, message, reason);
    return;
  }
  const id = { topicNumber: target.number, sequence: target.lastSequence + 1 };
  const past = { publishedAt: state.at, deliveries: 0, firstDeliveredAt: undefined, reason };
  const job = { ...message.job, origin: { topic: by.topic, ...id, ...past } };
  addNew(state, target, { ...message, job });
  noteReached(state, target, scheduleIn(message));
}

function addFanOut(state: ReferenceState, { source, fresh, arrivals, shares }: FanOut): Diverted[] {
  const diverted: Diverted[] = [];
  const published = { topicNumber: source.number, publishedAt: state.at - state.aheadMs };
  const all = arrivals.flatMap((arrival) => {
    const { by, position } = arrival;
    const original = fresh[position];
    if (original === undefined) return [];
    const restored = original.recovery ? ['origin', 'deadCopy'] : [];
    const {
      dedupId: _dedupId,
      recovery: _,
      ...copy
    } = without(original, 'dedupUntil', 'onDuplicate', ...restored);
    const sequence = source.lastSequence + 1 + position;
    const job =
      by?.recordSource && withCopySource(copy.job, { ...published, source: by.source, sequence });
    return { ...arrival, message: by === undefined ? original : { ...copy, ...(job && { job }) } };
  });
  for (const { topic, messages, mayRefuse: hasRoom } of shares) {
    const fitsAll = hasRoom || refusalOf(topic, messages, state) === undefined;
    const here = all.filter((each) => each.topic === topic.name);
    for (const { by, message } of here.toSorted((a, b) => a.position - b.position)) {
      const reason = addArrived(state, topic, message, fitsAll);
      if (reason === undefined) continue;
      if (by?.deadLetterTo === undefined) addRejected(state, topic, message, reason);
      else diverted.push({ source, by, message, reason });
    }
  }
  for (const { topic, by, message } of all)
    if (by && !exists(state, topic))
      diverted.push({ source, by, message, reason: 'unknown-topic' });
  for (const { topic, by } of arrivals)
    if (by && exists(state, topic))
      state.topics.find(({ name }) => name === by.source)?.servedSubscribers.add(topic);
  const copiedBy = ({ source: from, topic }: Subscription): number =>
    arrivals.filter(({ by }) => by?.source === from && by.topic === topic).length;
  state.subscriptions = state.subscriptions.map((each) => ({
    ...each,
    copied: each.copied + (exists(state, each.topic) ? copiedBy(each) : 0),
  }));
  return diverted;
}

function without({ job = {}, ...message }: NewMessage, ...names: readonly string[]): NewMessage {
  const kept = Object.entries(job).filter(([name]) => !names.includes(name));
  return kept.length === 0 ? message : { ...message, job: Object.fromEntries(kept) };
}

function weightOf(
  state: ReferenceState,
  { attributes = [], job }: NewMessage,
  by: Subscription,
): number {
  const texts: string[] = attributes.flat();
  if (has(state, 'countedCopies') && by.recordSource) texts.push(JSON.stringify(by.source));
  if (has(state, 'countedCopies') && by.deadLetterTo !== undefined) texts.push(by.topic);
  const bytes = Buffer.byteLength(texts.join('')) + typedSizeOf({ job });
  return 1 + Math.floor(bytes / ATTRIBUTE_BYTES_PER_COPY);
}

const mayRefuse = ({ by }: Arrival): boolean => by?.whenFull !== 'dead-letter';

const refusalOfOne = (topic: ReferenceTopic, message: NewMessage): CapacityRefusal | undefined =>
  refusalOf(topic, [message], undefined) ??
  (hasCapacity(topic, wantedFor([message])) ? undefined : 'topic-full');

/** Adds a message to a topic, or returns why the topic cannot accept it. A topic that only forwards removes it again. */
function addArrived(
  state: ReferenceState,
  topic: ReferenceTopic,
  message: NewMessage,
  fitsAll: boolean,
): CapacityRefusal | undefined {
  const isCopied = state.subscriptions.some(
    (by) => by.source === topic.name && passes(state, by, message) && exists(state, by.topic),
  );
  const { onCopied } = topic.settings;
  const isRemoved =
    message.recovery?.isOwnTopic !== true &&
    (onCopied === 'remove-all' || (isCopied && onCopied === 'remove'));
  const reason = fitsAll || isRemoved ? undefined : refusalOfOne(topic, message);
  if (reason !== undefined) return reason;
  const held = addNew(state, topic, message);
  if (isRemoved) {
    topic.hasHadConsumer = true;
    topic.counts.delivered += 1;
    topic.counts.acked += 1;
    topic.remove(held);
  }
  noteReached(state, topic, scheduleIn(message));
  return undefined;
}

export const scheduleIn = ({ job }: { readonly job?: JobFields | undefined }): string | undefined =>
  job?.links?.schedule;

function addRejected(
  state: ReferenceState,
  topic: ReferenceTopic,
  message: NewMessage,
  reason: string,
): void {
  const held = addNew(state, topic, message, statusOf(state, message));
  held.history = [{ at: state.at, kind: 'rejected', reason }];
  const { spent } = state;
  const before = spent.chargedBytes;
  deadLetter(state, topic, held, 'overflow');
  if (has(state, 'countedCopies')) spent.overflowBytes += spent.chargedBytes - before;
}

const wantedFor = (messages: readonly NewMessage[]): Wanted => ({
  count: messages.length,
  bytes: messages.reduce((sum, { body }) => sum + bufferOf(body).length, 0),
});

/** Returns an error code if the topic cannot accept the messages. If `state` is passed, also applies the overflow policy. */
export function refusalOf(
  topic: ReferenceTopic,
  fresh: readonly NewMessage[],
  state: ReferenceState | undefined,
): CapacityRefusal | undefined {
  const { maxMessageBytes = Infinity } = topic.settings.limits;
  if (topic.paused.publishing) return 'paused';
  if (fresh.some(({ body }) => bufferOf(body).length > maxMessageBytes)) return 'message-too-large';
  return freeCapacity(topic, wantedFor(fresh), state) ? undefined : 'topic-full';
}

interface Wanted {
  readonly count: number;
  readonly bytes: number;
}

/** Returns whether the new messages and the existing messages together fit within the topic's limits. */
function fits({ settings }: ReferenceTopic, wanted: Wanted, existing: Wanted): boolean {
  const { maxMessages = Infinity, maxBytes = Infinity } = settings.limits;
  return existing.count + wanted.count <= maxMessages && existing.bytes + wanted.bytes <= maxBytes;
}

export function hasCapacity(topic: ReferenceTopic, wanted: Wanted): boolean {
  const live = topic.live();
  return fits(topic, wanted, { count: live.length, bytes: bytesOf(live) });
}

function freeCapacity(
  topic: ReferenceTopic,
  wanted: Wanted,
  state: ReferenceState | undefined,
): boolean {
  if (hasCapacity(topic, wanted)) return true;
  const evictable = topic.unblocked();
  const stays = topic.live().filter((held) => !evictable.includes(held));
  const enough = fits(topic, wanted, { count: stays.length, bytes: bytesOf(stays) });
  if (topic.settings.limits.overflow === 'reject' || !enough) return false;
  if (state === undefined) return true;
  if (has(state, 'deferredEviction')) {
    if (!evict(state, topic, wanted) && !state.evicting.has(topic))
      state.evicting.set(topic, state.at);
    return true;
  }
  for (let dropped = 0; dropped < MESSAGES_PER_COMMAND_MAX && mayCopyMessage(state); dropped += 1) {
    dropOne(state, topic);
    if (hasCapacity(topic, wanted)) return true;
  }
  return false;
}

/** Continues a topic's pending evictions, if it has any. */
export function stepOfEvictions(state: ReferenceState, topic: ReferenceTopic): void {
  if (!state.evicting.has(topic)) return;
  const rejects = topic.settings.limits.overflow === 'reject';
  if (rejects || evict(state, topic, wantedFor([]))) state.evicting.delete(topic);
}

/** Evicts messages to make room. Returns false if the budget ran out first. */
function evict(state: ReferenceState, topic: ReferenceTopic, wanted: Wanted): boolean {
  while (!hasCapacity(topic, wanted)) {
    if (!hasBudget(state)) return false;
    if (topic.unblocked().length === 0) break;
    dropOne(state, topic);
    state.spent.steps += 1;
  }
  return true;
}

function dropOne(state: ReferenceState, topic: ReferenceTopic): void {
  const held = topic.firstOfLowestPriority();
  if (held === undefined) return;
  charge(state, topic, held);
  topic.serve(held);
  if (topic.settings.limits.overflow === 'dead-letter') deadLetter(state, topic, held, 'overflow');
  else discard(state, topic, held, 'evicted');
  topic.updateBlocked(held.message.key);
}

export function addNew(
  state: ReferenceState,
  topic: ReferenceTopic,
  message: NewMessage,
  status = statusOf(state, delayIn(topic, message)),
): ModelMessage {
  const [{ at }, { dedupId }] = [state, message];
  const ttlMs = ttlOf(state, topic, message);
  const content = contentOf(without(message, 'onDuplicate'), { publishedAt: at, ttlMs });
  if (message.job?.dedupUntil !== undefined) return topic.add(content, status);
  const held = topic.add(
    topic.settings.dedupStrict ? { ...content, dedupId: undefined } : content,
    status,
  );
  if (dedupId === undefined) return held;
  const { lastSequence: sequence, settings } = topic;
  for (const each of topic.remembered) if (each.id === dedupId) each.isDropped = true;
  topic.remembered.push({ id: dedupId, sequence, until: at + settings.dedupMs, isDue: true });
  return held;
}

/** Makes room for the messages of new steps, and returns the steps with their topics. */
export function admitSteps<Step extends FollowUp>(
  state: ReferenceState,
  given: readonly Step[],
): (Step & { target: ReferenceTopic })[] | Refused {
  const steps = [];
  for (const step of given) {
    const target = state.topics.find(({ name }) => name === step.topic);
    if (target === undefined) return { ...refused('unknown-topic'), topic: step.topic };
    steps.push({ ...step, target });
  }
  for (const evicting of [undefined, state]) {
    for (const topic of new Set(steps.map(({ target }) => target))) {
      const messages = steps.filter((step) => step.target === topic).map((step) => step.message);
      const code = refusalOf(topic, messages, evicting);
      if (code !== undefined) return { ...refused(code), topic: topic.name };
    }
  }
  for (const { target } of steps) [target.usesJobs, target.hasSteps] = [true, true];
  return steps;
}
