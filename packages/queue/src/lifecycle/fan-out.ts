// Publishes messages to a topic and its subscribers. See `docs/reference/semantics/publishing.md#subscriptions`.
import { has } from '@rrmq/contract/features';
import {
  ATTRIBUTE_BYTES_PER_COPY,
  COPIES_MAX,
  DEAD_COPIES_BYTES_MAX,
  MATCH_WORK_MAX,
} from '../limits.ts';
import { withCopySource } from '../message/copy-source.ts';
import type { IncomingMessage } from '../message/incoming-message.ts';
import { typedCostOf, withoutUniqueness } from '../message/job-fields.ts';
import type { NewRun } from '../message/new-run.ts';
import { PatternMatcher } from '../message/pattern-matcher.ts';
import { withoutRecovery } from '../message/recovered-message.ts';
import { isForwarded } from '../message/recovery.ts';
import type { Refused, CapacityRefusal } from '../results/result.ts';
import { MessageFilter, type Subscriber } from '../settings/subscribers.ts';
import { type QueueState, wallTime } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { capacityLeftAfter, fitsWithin, loadOf, refusalOf } from './capacity.ts';
import { addAsDeadLetter } from './dead-letter.ts';
import { freeCapacity } from './eviction.ts';
import { type Sliced, endsSlice } from './slices.ts';
import { addMessage, addRun, leaveState, removeMessage } from './transitions.ts';
import { type UndeliverableCopy, divertCopy } from './undeliverable-copies.ts';

/** A subscription and its source topic. */
interface Link {
  readonly source: Topic;
  readonly subscriber: Subscriber;
}

/** The messages of a publish that go to one topic. */
interface Share {
  readonly topic: Topic;
  messages: readonly IncomingMessage[];
  /** Whether the whole publish fails if this topic cannot accept its share of the messages. */
  isRequired: boolean;
  /** The messages that this topic forwards, as one list per subscriber. */
  readonly forwarded: (readonly IncomingMessage[])[];
  /** The subscription that brought each message, if that subscription records sources or has a dead-letter topic. */
  links?: Map<IncomingMessage, Link>;
}

/** Describes which topics receive which messages of a publish. */
interface Routes {
  readonly source: Topic;
  /** The messages for each topic. Topics are in breadth-first order, starting with the source. */
  readonly shares: readonly Share[];
  /** The number of copies that each subscription creates. */
  readonly copies: readonly (Link & { readonly count: number })[];
  /** The messages for subscriptions that have a dead-letter topic, and whose subscribing topic does not exist. */
  readonly orphans: readonly (Link & { readonly messages: readonly IncomingMessage[] })[];
  /** Whether the patterns needed more than `MATCH_WORK_MAX`. Such a publish must fail. */
  readonly isIncomplete: boolean;
  /** What the topic names that copies store add to the weight of those copies. See `weighNames`. */
  readonly nameSteps: number;
}

/**
 * Atomically adds the messages to the source topic, and adds copies to that topic's subscribers. If the messages were
 * published as a batch, `run` is that batch.
 */
export function* addWithCopies(
  state: QueueState,
  routes: Routes,
  run?: NewRun,
): Sliced<(Refused & { readonly code: CapacityRefusal }) | undefined> {
  const { source, shares } = routes;
  if (routes.isIncomplete) return { ok: false, code: 'message-too-large' };
  let refusal = firstRefusal(shares);
  if (refusal === undefined) {
    // Copies cannot be deferred, so they come first, and evictions get the rest of the budget.
    state.budget.left -= copyStepsOf(routes);
    refusal = yield* freeRequiredCapacity(state, shares);
  }
  if (refusal !== undefined) {
    const { code, topic } = refusal;
    return topic === source ? { ok: false, code } : { ok: false, code, subscriber: topic.name };
  }
  const undeliverable = yield* addShares(state, routes, run);
  yield* divertCopies(state, undeliverable);
  return undefined;
}

/** Atomically adds messages to several topics and their subscribers. Returns an error code if it added nothing. */
export function* addAllWithCopies(
  state: QueueState,
  all: readonly Routes[],
): Sliced<CapacityRefusal | undefined> {
  // Several publishes can reach the same topic, so check each topic against its total.
  const totals = new Map<Topic, Share & { messages: IncomingMessage[] }>();
  for (const { topic, messages, isRequired } of all.flatMap(({ shares }) => shares)) {
    const total = totals.get(topic) ?? { topic, messages: [], isRequired, forwarded: [] };
    totals.set(topic, total);
    total.messages.push(...messages);
    total.isRequired ||= isRequired;
  }
  const refusal = firstRefusal([...totals.values()]);
  if (refusal !== undefined) return refusal.code;
  // These messages fit by themselves, but not after the earlier acks of the command. Both codes ask for a retry.
  const { overflowBytes = 0 } = state.budget;
  const crowded = overflowBytes > 0 ? firstRefusal([...totals.values()], overflowBytes) : undefined;
  if (crowded !== undefined) return crowded.code === 'paused' ? 'paused' : 'topic-full';
  for (const routes of all) state.budget.left -= copyStepsOf(routes);
  yield* freeRequiredCapacity(state, [...totals.values()]);
  const undeliverable: UndeliverableCopy[][] = [];
  for (const routes of all) undeliverable.push(yield* addShares(state, routes));
  yield* divertCopies(state, undeliverable.flat());
  return undefined;
}

function* divertCopies(state: QueueState, copies: readonly UndeliverableCopy[]): Sliced<void> {
  for (const copy of copies) {
    divertCopy(state, copy);
    if (endsSlice(state)) yield;
  }
}

/** A publish whose messages are being added. */
interface Publication {
  readonly source: Topic;
  readonly run: NewRun | undefined;
  readonly undeliverable: UndeliverableCopy[];
  copy(original: IncomingMessage, link: Link | undefined): IncomingMessage;
}

function startPublication(
  state: QueueState,
  { source, shares }: Routes,
  run?: NewRun,
): Publication {
  const first = source.lastSequence + 1;
  let positions: Map<IncomingMessage, number> | undefined;
  const copy: Publication['copy'] = (original, link) => {
    if (!link?.subscriber.recordSource) return copyOf(original);
    positions ??= new Map(shares[0]?.messages.map((message, position) => [message, position]));
    const copied = copyOf(original);
    const job = withCopySource(copied.job, {
      source: link.source.name,
      topicNumber: source.number,
      sequence: first + (positions.get(original) ?? 0),
      publishedAt: wallTime(state),
    });
    return { ...copied, job };
  };
  return { source, run, undeliverable: [], copy };
}

/** Adds the messages, and returns the copies to divert. Those come last, so that they take no capacity from a share. */
function* addShares(state: QueueState, routes: Routes, run?: NewRun): Sliced<UndeliverableCopy[]> {
  const { source, shares, copies, orphans } = routes;
  const publication = startPublication(state, routes, run);
  const { undeliverable } = publication;
  for (const share of shares) yield* addShare(state, share, publication);
  for (const link of orphans) {
    for (const original of link.messages) {
      const message = publication.copy(original, link);
      undeliverable.push({ source, subscriber: link.subscriber, message, reason: 'unknown-topic' });
      if (endsSlice(state)) yield;
    }
  }
  for (const { source: from, subscriber, count } of copies) {
    subscriber.copied += count;
    from.localCounts.countCopies(count);
    state.dirty.touched(from);
  }
  return undeliverable;
}

/** Returns whether the entry may start another publish, given the work that it has spent on patterns beyond `since`. */
export const mayMatchPatterns = ({ budget }: QueueState, since = 0): boolean =>
  (budget.matchWork ?? 0) - since <= MATCH_WORK_MAX;

export const makesTooManyCopies = (routes: Routes): boolean =>
  routes.isIncomplete || copyStepsOf(routes) > COPIES_MAX;

/** Returns the number of copies, weighted by the size of their attributes. */
export function copyStepsOf({ shares: [own, ...others], orphans, nameSteps }: Routes): number {
  const isWeighted = own?.messages.some((message) => weightOf(message) > 1) === true;
  let copies = nameSteps;
  for (const { messages } of [...others, ...orphans]) {
    if (isWeighted) for (const message of messages) copies += weightOf(message);
    else copies += messages.length;
  }
  return copies;
}

/** Returns how much one copy of the message counts toward `COPIES_MAX`. */
const weightOf = ({ attributes, job }: IncomingMessage, nameBytes = 0): number =>
  1 + Math.floor((attributes.textBytes + typedCostOf(job) + nameBytes) / ATTRIBUTE_BYTES_PER_COPY);

/**
 * Returns the weight that topic names add to the copies of a subscription. A recorded source is stored as JSON, and a
 * copy in a dead-letter topic stores the name of its subscriber.
 */
function weighNames(
  state: QueueState,
  { source, subscriber: { recordSource, deadLetterTo, topic } }: Link,
  messages: readonly IncomingMessage[],
): number {
  if (!has(state, 'countedCopies') || (!recordSource && deadLetterTo === undefined)) return 0;
  const nameBytes =
    (recordSource ? Buffer.byteLength(JSON.stringify(source.name)) : 0) +
    (deadLetterTo === undefined ? 0 : Buffer.byteLength(topic));
  return messages.reduce((sum, each) => sum + weightOf(each, nameBytes) - weightOf(each), 0);
}

/** Computes the fan-out of a publish. Each topic receives a message at most once, along the shortest path. */
export function routesOf(
  state: QueueState,
  source: Topic,
  all: readonly IncomingMessage[],
): Routes {
  const first: Share = { topic: source, messages: all, isRequired: true, forwarded: [] };
  const shares = new Map([[source, first]]);
  const copies: Routes['copies'][number][] = [];
  const arrivals = [
    { share: first, messages: all.every(isForwarded) ? all : all.filter(isForwarded) },
  ];
  const matcher = new MessageFilter(all);
  const patterns = new PatternMatcher(state);
  const orphans: Routes['orphans'][number][] = [];
  let nameSteps = 0;
  for (const { share: from, messages } of arrivals) {
    for (const subscriber of from.topic.subscribers) {
      const { filter, match, whenFull, deadLetterTo, recordSource } = subscriber;
      const topic = state.topics.get(subscriber.topic);
      const passing = patterns.select(matcher.select(messages, filter), match);
      const link = { source: from.topic, subscriber };
      if (topic === undefined && deadLetterTo !== undefined) {
        orphans.push({ ...link, messages: passing });
        nameSteps += weighNames(state, link, passing);
      }
      if (topic === undefined || passing.length === 0) continue;
      from.forwarded.push(passing);
      const share = shares.get(topic) ?? { topic, messages: [], isRequired: false, forwarded: [] };
      shares.set(topic, share);
      const added = addTo(share, passing, all);
      if (added.length === 0) continue;
      share.isRequired ||= whenFull === 'refuse';
      if (recordSource || deadLetterTo !== undefined)
        for (const message of added) (share.links ??= new Map()).set(message, link);
      copies.push({ source: from.topic, subscriber, count: added.length });
      nameSteps += weighNames(state, link, added);
      arrivals.push({ share, messages: added });
    }
  }
  if (patterns.work > 0) state.budget.matchWork = (state.budget.matchWork ?? 0) + patterns.work;
  return {
    source,
    shares: [...shares.values()],
    copies,
    orphans,
    isIncomplete: patterns.isExhausted,
    nameSteps,
  };
}

/**
 * Adds messages to a topic's share of a publish, keeping them in the same order as `all`. Skips messages that the share
 * already has, and returns the ones that were added.
 */
function addTo(share: Share, given: readonly IncomingMessage[], all: readonly IncomingMessage[]) {
  if (share.messages.length === all.length) return [];
  if (share.messages.length === 0) return (share.messages = given);
  const had = new Set(share.messages);
  const added = given.filter((message) => !had.has(message));
  for (const message of added) had.add(message);
  share.messages = all.filter((message) => had.has(message));
  return added;
}

interface TopicRefusal {
  readonly code: CapacityRefusal;
  readonly topic: Topic;
}

function firstRefusal(shares: readonly Share[], deadBytesBefore = 0): TopicRefusal | undefined {
  let deadBytes = deadBytesBefore;
  for (const { topic, messages, isRequired } of shares) {
    const load = loadOf(messages);
    const code = refusalOf(topic, load);
    if (code === undefined) continue;
    deadBytes += load.bytes;
    if (isRequired || deadBytes > DEAD_COPIES_BYTES_MAX) return { code, topic };
  }
  return undefined;
}

function* freeRequiredCapacity(
  state: QueueState,
  shares: readonly Share[],
): Sliced<TopicRefusal | undefined> {
  for (const { topic, messages, isRequired } of shares) {
    const code = isRequired ? yield* freeCapacity(state, topic, loadOf(messages)) : undefined;
    if (code !== undefined) return { code, topic };
  }
  return undefined;
}

function* addShare(state: QueueState, share: Share, publication: Publication): Sliced<void> {
  const { topic, messages, isRequired, links } = share;
  const { source, run, undeliverable } = publication;
  const { ttlMs, delayMs, onCopied } = topic.settings;
  topic.rates.note(state.at, topic.counters);
  const fits = isRequired || (yield* freeCapacity(state, topic, loadOf(messages))) === undefined;
  const copied = onCopied === 'remove' ? [...new Set(share.forwarded)].flat() : [];
  const toRemove = new Set(onCopied === 'remove-all' ? messages.filter(isForwarded) : copied);
  const isWholeRun = run?.bodies.count === messages.length && links === undefined;
  if (isWholeRun && fits && (ttlMs ?? delayMs) === undefined && toRemove.size === 0) {
    addRun(state, topic, run);
    return;
  }
  for (const original of messages) {
    const link = links?.get(original);
    const message = topic === source ? original : publication.copy(original, link);
    const isRemoved = toRemove.has(original);
    const refusal = fits || isRemoved ? undefined : refusalWithoutDropping(topic, message);
    if (refusal === undefined) addMessage(state, topic, message);
    else if (link?.subscriber.deadLetterTo === undefined)
      addAsDeadLetter(state, topic, message, refusal);
    else undeliverable.push({ source, subscriber: link.subscriber, message, reason: refusal });
    if (isRemoved) ackNewest(state, topic);
    if (endsSlice(state)) yield;
  }
}

function copyOf(original: IncomingMessage): IncomingMessage {
  const copy = original.recovery === undefined ? original : withoutRecovery(original);
  return copy.dedupId === undefined
    ? copy
    : { ...copy, dedupId: undefined, job: withoutUniqueness(copy.job) };
}

/**
 * Returns why the topic cannot accept the message without dropping another message, or `undefined` if the topic can
 * accept the message.
 */
function refusalWithoutDropping(
  topic: Topic,
  message: IncomingMessage,
): CapacityRefusal | undefined {
  const load = loadOf([message]);
  return (
    refusalOf(topic, load) ??
    (fitsWithin(topic, capacityLeftAfter(topic, load)) ? undefined : 'topic-full')
  );
}

/** Removes the newest message and counts it as acked. Used for topics that only forward messages to subscribers. */
function ackNewest(state: QueueState, topic: Topic): void {
  const meta = topic.live.get(topic.lastSequence).readHead();
  leaveState(state, topic, meta);
  removeMessage(state, topic, meta, 'acked');
  topic.counters.delivered += 1;
  topic.counters.acked += 1;
  topic.deathCounts.succeed(state.at, meta.sequence, 1);
}
