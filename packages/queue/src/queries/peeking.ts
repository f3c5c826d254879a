import { MESSAGES_PER_COMMAND_MAX, RECEIVE_BYTES_MAX } from '../limits.ts';
import { type DeliveryHistory, hasFailed } from '../message/delivery-history.ts';
import { typedCostOf } from '../message/job-fields.ts';
import { type Message, type MessageState, metaOf } from '../message/message.ts';
import { readable } from '../observations/write-only.ts';
import type { CompletedMessage, PlacedMessage } from '../state/jobs/completed-page.ts';
import { findCurrentDeadChild } from '../state/jobs/dead-children.ts';
import { pendingStepsOf } from '../state/jobs/flow-rows.ts';
import { POSITION_END, Term } from '../state/jobs/job-index.ts';
import { findRetryingStep } from '../state/jobs/open-steps.ts';
import { leaseEnd } from '../state/leases/leases.ts';
import type { DeadLetter } from '../state/messages/dead-letter-table.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, hasKeyedReady, liveCount } from '../state/topics/topic.ts';
import type { MessageRun } from '../store/message-run.ts';
import type { FlowStep } from '../views/job-view.ts';
import type { ObstaclesView, PeekPage, PeekRange, PeekedMessage } from '../views/queue-view.ts';
import {
  type NextSequence,
  findLast,
  mergeSearches,
  searchAllDelayed,
  searchDelayed,
  searchKey,
  searchLive,
  searchReady,
  searchSorted,
} from './sequence-search.ts';

/** Returns whether a message waits for a retry, unlike one that was published with a delay. */
export const isRetrying = (peeked: PeekedMessage): boolean =>
  peeked.state === 'delayed' && hasFailed(peeked);

export function isInState(
  peeked: PeekedMessage,
  state: PeekRange['state'],
  obstacles: Pick<ObstaclesView, 'retryingStep'>,
): boolean {
  if (state === 'step-retrying') return obstacles.retryingStep(peeked) !== undefined;
  if (state === 'retrying' || state === 'scheduled')
    return peeked.state === 'delayed' && isRetrying(peeked) === (state === 'retrying');
  return state === 'all' ? peeked.state !== 'completed' : peeked.state === state;
}

/** A page ends after this many probes of a backward search, which only large gaps between messages need. */
const PROBES_MAX = 4 * MESSAGES_PER_COMMAND_MAX;

/** Returns a page of a topic's messages, without changing them. */
export function peekTopic(topic: Topic, range: PeekRange, state: QueueState): PeekPage {
  if (range.state === 'completed') return peekCompleted(topic, range, state);
  const messages: PeekedMessage[] = [];
  const limit = Math.min(range.limit, MESSAGES_PER_COMMAND_MAX);
  const isBackward = range.order === 'newest';
  const work = { probes: 0 };
  const find = isBackward
    ? createBackwardFinder(topic, { ...range, state: range.state }, state, work)
    : finderOf(topic, { ...range, state: range.state }, state);
  const { until = Infinity, bytesMax = RECEIVE_BYTES_MAX } = range;
  let { after } = range;
  let bytes = 0;
  function retryingStep(peeked: PeekedMessage): FlowStep | undefined {
    const step = findRetryingStep(state, peeked);
    work.probes += peeked.waitingFor ?? 0;
    if (step === undefined) readable(topic.delayed.index).lists['step-retrying'].delete(after);
    return step;
  }
  for (let examined = 0; examined < MESSAGES_PER_COMMAND_MAX; examined += 1) {
    if (messages.length >= limit || bytes >= bytesMax || work.probes >= PROBES_MAX)
      return { messages, next: after };
    const peeked = find(after);
    // Sequences increase with publish time, and no message dies before it is published.
    if (peeked === undefined || (!isBackward && peeked.message.publishedAt >= until))
      return { messages, next: undefined };
    after = peeked.message.sequence;
    bytes += peeked.message.body.length + typedCostOf(peeked.message.job);
    if (isInState(peeked, range.state, { retryingStep }))
      messages.push(withAttempt(topic, peeked, state));
  }
  return { messages, next: after };
}

export function peekMessage(
  topic: Topic,
  sequence: number,
  state: QueueState,
): PeekedMessage | undefined {
  const peeked =
    peekLive(topic, topic.live.find(sequence), state) ?? peekDead(topic.dead.find(sequence));
  if (peeked !== undefined) return withAttempt(topic, peeked, state);
  const completed = state.completed.find(topic, sequence);
  return completed && describeCompleted(completed);
}

function withAttempt(topic: Topic, peeked: PeekedMessage, state: QueueState): PeekedMessage {
  const attempt = state.attempts.find(topic, peeked.message.sequence);
  if (attempt === undefined) return peeked;
  const { progress, firstDeliveredAt, ownFlow } = attempt;
  const flow =
    ownFlow !== undefined && peeked.state === 'waiting' ? state.flows.find(ownFlow) : undefined;
  const deadChild =
    ownFlow !== undefined && peeked.state === 'dead' && findCurrentDeadChild(state, ownFlow);
  return {
    ...peeked,
    ...(deadChild && { deadChild }),
    ...(ownFlow !== undefined && { ownFlow }),
    ...(flow?.job?.isSuspended === true && {
      // A refused child may have no step yet.
      waitingFor: Math.max(pendingStepsOf(flow), flow.awaitedRoom ? 1 : 0),
    }),
    ...(progress && { progress }),
    ...(firstDeliveredAt !== undefined && { firstDeliveredAt }),
  };
}

/** Newest first, a cursor is this value minus a place in the order of completion, so that cursors ascend like sequences. */
const CURSOR_END = 2 ** 49 - 1;

function peekCompleted(topic: Topic, range: PeekRange, state: QueueState): PeekPage {
  const messages: PeekedMessage[] = [];
  let [next, examined, bytes] = [range.after, 0, 0];
  const { since = -Infinity, until = Infinity, bytesMax = RECEIVE_BYTES_MAX } = range;
  const isForward = range.order === 'oldest';
  const isPastEnd = (at: number): boolean => (isForward ? at >= until : at < since);
  for (const found of isForward
    ? findOldestCompleted(topic, range, state)
    : findNewestCompleted(topic, range, state)) {
    if (typeof found !== 'number' && isPastEnd(found.completion.at)) break;
    const isFull = messages.length >= range.limit || bytes >= bytesMax;
    if (isFull || examined === MESSAGES_PER_COMMAND_MAX) return { messages, next };
    examined += 1;
    const place = typeof found === 'number' ? found : found.place;
    next = isForward ? place : CURSOR_END - place;
    if (typeof found === 'number') continue;
    messages.push({ ...describeCompleted(found), cursor: next });
    bytes += found.message.body.length + (found.completion.result?.length ?? 0);
    bytes += typedCostOf(found.message.job);
  }
  return { messages, next: undefined };
}

/** Yields the completed messages after a place that may have the range's key. Works like `findByKey`, but oldest first. */
function* findOldestCompleted(
  topic: Topic,
  { after, key }: PeekRange,
  { completed, jobIndex }: QueueState,
): Generator<PlacedMessage | number> {
  const { completedFrom = Infinity } = topic.index ?? {};
  for (const found of completed.after(topic, after)) {
    const place = typeof found === 'number' ? found : found.place;
    if (key !== undefined && place >= completedFrom) break;
    yield found;
  }
  if (key === undefined || completedFrom === Infinity) return;
  // The index is sorted newest first, so the oldest entry is the last one of the mirrored positions.
  const next: NextSequence = (mirrored) => {
    const [place] = jobIndex.find(topic.slot, Term.key(key), POSITION_END - mirrored);
    return place === undefined ? undefined : POSITION_END - place;
  };
  let mirrored = findLast(next, 0, POSITION_END - Math.max(after + 1, completedFrom));
  for (; mirrored !== undefined; mirrored = findLast(next, 0, mirrored - 1))
    yield completed.at(topic, POSITION_END - mirrored) ?? POSITION_END - mirrored;
}

function findNewestCompleted(topic: Topic, { after, until, key }: PeekRange, state: QueueState) {
  const end =
    after === 0 && until !== undefined
      ? state.completed.placeFrom(topic, until)
      : Math.max(CURSOR_END - after, 0);
  return key === undefined ? state.completed.before(topic, end) : findByKey(topic, key, end, state);
}

/** Yields the completed messages before a place that may have a key. Only those from before the index are scanned. */
function* findByKey(
  topic: Topic,
  key: string,
  end: number,
  { completed, jobIndex }: QueueState,
): Generator<PlacedMessage | number> {
  const { completedFrom = Infinity } = topic.index ?? {};
  if (end > completedFrom) {
    for (const place of jobIndex.find(topic.slot, Term.key(key), end)) {
      // After a hash collision, the entry can hold a sequence instead of a place.
      if (place >= completedFrom) yield completed.at(topic, place) ?? place;
    }
  }
  yield* completed.before(topic, Math.min(end, completedFrom));
}

export function describeCompleted(completed: CompletedMessage): PeekedMessage {
  const { message, history, completion, progress } = completed;
  const { ownFlow } = message.job?.links ?? {};
  return {
    completion,
    progress,
    ...describe(message, 'completed', history),
    ...(ownFlow !== undefined && { ownFlow }),
  };
}

/** Returns the next candidate message after the sequence `after`, which must be that of the previous candidate. */
type Finder = (after: number) => PeekedMessage | undefined;

interface SequenceRange extends PeekRange {
  readonly state: Exclude<PeekRange['state'], 'completed'>;
}

/** Returns the sequence after which the live messages of a range start. Dead letters are not ordered by their death. */
function findLiveStart(
  { live, lastSequence }: Topic,
  { after, since, state }: SequenceRange,
): number {
  if (since === undefined || state === 'dead') return after;
  let [low, high] = [after, lastSequence];
  // The first probe ends the search for every page that is already within the range.
  for (let probe = low + 1; low < high; probe = Math.ceil((low + high) / 2)) {
    const run = live.find(probe) ?? live.first(probe, high);
    if (run !== undefined && run.publishedAt < since) low = run.sequence;
    else high = probe - 1;
  }
  return low;
}

/**
 * Returns the key whose own list should find the ready messages of a range. A scan reads ahead, which is several times
 * cheaper per message, so it is better if the list would not skip most messages. Only ready messages are listed by key.
 */
function findUsefulKey(topic: Topic, { key, state }: SequenceRange): string | undefined {
  if (key === undefined || (state !== 'ready' && state !== 'all')) return undefined;
  const others = state === 'all' ? topic.leases.size + topic.delayed.count : 0;
  return 2 * (topic.ready.keys.countOf(key) + others) <= liveCount(topic) ? key : undefined;
}

function finderOf(topic: Topic, range: SequenceRange, state: QueueState): Finder {
  const { dead, leases, live, lastSequence } = topic;
  const start = findLiveStart(topic, range);
  const at = (sequence?: number) =>
    sequence === undefined ? undefined : peekMessage(topic, sequence, state);
  const findLive: Finder = (after) =>
    peekLive(topic, live.first(Math.max(after, start) + 1, lastSequence), state);
  const findDead: Finder = (after) => peekDead(dead.after(after));
  const findBy =
    (next: NextSequence): Finder =>
    (after) => {
      const sequence = next(Math.max(after, start), lastSequence);
      return sequence === undefined ? undefined : peekLive(topic, live.find(sequence), state);
    };
  const key = findUsefulKey(topic, range);
  switch (range.state) {
    case 'all': {
      if (key === undefined) return mergedFinder(findLive, findDead, range.after);
      // A page examines fewer leases than these, and the merge looks one ahead.
      const leased = leases.above(start, MESSAGES_PER_COMMAND_MAX + 1);
      const searches = [searchKey(topic, key), searchSorted(leased), searchAllDelayed(topic)];
      return mergedFinder(findBy(mergeSearches(searches)), findDead, range.after);
    }
    case 'ready': {
      if (key !== undefined) return findBy(searchKey(topic, key));
      const next = searchReady(topic, (from, through) => live.first(from + 1, through)?.sequence);
      return (after) => {
        const found = findLive(after);
        if (found === undefined || found.state === 'ready' || hasKeyedReady(topic)) return found;
        return at(next(found.message.sequence, lastSequence));
      };
    }
    case 'delayed':
    case 'retrying':
    case 'scheduled':
    case 'step-retrying':
    case 'waiting': {
      const next = searchDelayed(topic, range.state);
      return (after) => at(next(Math.max(after, start), lastSequence));
    }
    case 'dead':
      return findDead;
    case 'leased': {
      // Leases are not kept in sequence order, so sort them once per page.
      const sequences = leases.above(start, MESSAGES_PER_COMMAND_MAX).values();
      return () => at(sequences.next().value);
    }
    default:
      return range.state satisfies never;
  }
}

/** Works like `finderOf` in descending order, where an `after` of 0 means the end of the topic. */
function createBackwardFinder(
  topic: Topic,
  range: SequenceRange,
  state: QueueState,
  work: { probes: number },
): Finder {
  const { lastSequence } = topic;
  const end = range.after === 0 ? lastSequence : Math.min(range.after - 1, lastSequence);
  const liveStart = findLiveStart(topic, { ...range, after: 0 });
  const liveEnd =
    range.until === undefined
      ? end
      : Math.min(findLiveStart(topic, { ...range, after: 0, since: range.until }), end);
  const at = (sequence?: number) =>
    sequence === undefined ? undefined : peekMessage(topic, sequence, state);
  if (range.state === 'leased') {
    const sequences = topic.leases.below(liveEnd + 1, MESSAGES_PER_COMMAND_MAX).values();
    return () => at(sequences.next().value);
  }
  /** Returns a function that finds the last sequence up to its argument, or 0. It repeats no search. */
  const descend = (next: NextSequence, start: number, first: number) => {
    const counted: NextSequence = (after, through) => {
      work.probes += 1;
      return next(after, through);
    };
    let last = Infinity;
    return (through: number): number => {
      if (last > through) last = findLast(counted, start, Math.min(through, first)) ?? 0;
      return last;
    };
  };
  const searches: ReturnType<typeof descend>[] = [];
  if (range.state === 'dead' || range.state === 'all')
    searches.push(descend((after) => topic.dead.sequenceAfter(after), 0, end));
  const key = findUsefulKey(topic, range);
  if (key !== undefined) {
    searches.push(descend(searchKey(topic, key), liveStart, liveEnd));
    if (range.state === 'all') {
      const leased = topic.leases.below(liveEnd + 1, MESSAGES_PER_COMMAND_MAX).toReversed();
      for (const next of [searchSorted(leased), searchAllDelayed(topic)])
        searches.push(descend(next, liveStart, liveEnd));
    }
  } else if (range.state !== 'dead') {
    let next = searchLive(topic);
    if (range.state === 'ready') next = searchReady(topic, next);
    else if (range.state !== 'all') next = searchDelayed(topic, range.state);
    searches.push(descend(next, liveStart, liveEnd));
  }
  return (after) => {
    const through = after === 0 ? end : after - 1;
    return at(Math.max(...searches.map((search) => search(through))) || undefined);
  };
}

/** Merges live messages and dead letters in sequence order. */
function mergedFinder(findLive: Finder, findDead: Finder, start: number): Finder {
  let [live, dead] = [findLive(start), findDead(start)];
  const sequenceOf = (peeked?: PeekedMessage): number => peeked?.message.sequence ?? Infinity;
  return (after) => {
    if (sequenceOf(live) <= after) live = findLive(after);
    if (sequenceOf(dead) <= after) dead = findDead(after);
    return sequenceOf(live) < sequenceOf(dead) ? live : dead;
  };
}

function peekLive(
  topic: Topic,
  run: MessageRun | undefined,
  state: QueueState,
): PeekedMessage | undefined {
  if (run === undefined) return undefined;
  const message = run.read();
  const lease = topic.leases.get(run.sequence);
  if (lease !== undefined) {
    const until = leaseEnd(lease, state.gapMs) + state.steppedMs;
    return describe(message, 'leased', lease.history, until);
  }
  const row = topic.delayed.find(run.sequence);
  if (row === undefined) return describe(message, 'ready', topic.ready.historyOf(metaOf(message)));
  if (row.waits) {
    const step = message.job?.step;
    const { waitingFor = 0 } = (step && state.flows.step(step)) ?? {};
    return { ...describe(message, 'waiting', row.history), waitingFor };
  }
  return describe(message, 'delayed', row.history, row.until + (row.byClock ? state.aheadMs : 0));
}

const peekDead = (letter: DeadLetter | undefined): PeekedMessage | undefined =>
  letter && { ...describe(letter.message, 'dead', letter.history), death: letter.death };

function describe(message: Message, state: MessageState, history: DeliveryHistory, until?: number) {
  const { deliveries, failures, events, crashes } = history;
  const counts = { deliveries, failures, ...(crashes !== undefined && { crashes }) };
  return { message, state, ...counts, history: events, until, death: undefined };
}
