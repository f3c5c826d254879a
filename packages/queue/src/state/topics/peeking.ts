import { MESSAGES_PER_COMMAND_MAX, RECEIVE_BYTES_MAX } from '../../limits.ts';
import { typedCostOf } from '../../message/job-fields.ts';
import { type Message, type MessageState, metaOf } from '../../message/message.ts';
import type { PeekPage, PeekRange, PeekedMessage } from '../../views/queue-view.ts';
import type { MessageRun } from '../../store/message-run.ts';
import type { CompletedMessage, PlacedMessage } from '../jobs/completed-page.ts';
import { pendingStepsOf } from '../jobs/flow-rows.ts';
import { Term } from '../jobs/job-index.ts';
import type { DeadLetter } from '../messages/dead-letter-table.ts';
import type { DeliveryHistory } from '../../message/delivery-history.ts';
import { leaseEnd } from '../leases/leases.ts';
import type { QueueState } from '../queue-state.ts';
import type { Topic } from './topic.ts';

/** Returns a page of a topic's messages, without changing them. */
export function peekTopic(topic: Topic, range: PeekRange, state: QueueState): PeekPage {
  if (range.state === 'completed') return peekCompleted(topic, range, state);
  const messages: PeekedMessage[] = [];
  const limit = Math.min(range.limit, MESSAGES_PER_COMMAND_MAX);
  const find = finderOf(topic, { ...range, state: range.state }, state);
  const { until = Infinity, bytesMax = RECEIVE_BYTES_MAX } = range;
  let { after } = range;
  let bytes = 0;
  for (let examined = 0; examined < MESSAGES_PER_COMMAND_MAX; examined += 1) {
    if (messages.length >= limit || bytes >= bytesMax) return { messages, next: after };
    const peeked = find(after);
    // Sequences increase with publish time, and no message dies before it is published.
    if (peeked === undefined || peeked.message.publishedAt >= until)
      return { messages, next: undefined };
    after = peeked.message.sequence;
    bytes += peeked.message.body.length + typedCostOf(peeked.message.job);
    if (range.state === 'all' || peeked.state === range.state)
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
  return {
    ...peeked,
    ...(ownFlow !== undefined && { ownFlow }),
    ...(flow?.job?.isSuspended === true && { waitingFor: pendingStepsOf(flow) }),
    ...(progress && { progress }),
    ...(firstDeliveredAt !== undefined && { firstDeliveredAt }),
  };
}

/** A cursor is this value minus a place in the order of completion, so that cursors ascend like sequences. */
const CURSOR_END = 2 ** 49 - 1;

function peekCompleted(topic: Topic, range: PeekRange, state: QueueState): PeekPage {
  const messages: PeekedMessage[] = [];
  let [next, examined, bytes] = [range.after, 0, 0];
  const { since = -Infinity, until, key, bytesMax = RECEIVE_BYTES_MAX } = range;
  const end =
    range.after === 0 && until !== undefined
      ? state.completed.placeFrom(topic, until)
      : Math.max(CURSOR_END - range.after, 0);
  for (const found of key === undefined
    ? state.completed.before(topic, end)
    : findByKey(topic, key, end, state)) {
    if (typeof found !== 'number' && found.completion.at < since) break;
    const isFull = messages.length >= range.limit || bytes >= bytesMax;
    if (isFull || examined === MESSAGES_PER_COMMAND_MAX) return { messages, next };
    examined += 1;
    next = CURSOR_END - (typeof found === 'number' ? found : found.place);
    if (typeof found === 'number') continue;
    messages.push({ ...describeCompleted(found), cursor: next });
    bytes += found.message.body.length + (found.completion.result?.length ?? 0);
    bytes += typedCostOf(found.message.job);
  }
  return { messages, next: undefined };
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

/** Returns the next candidate message after the sequence `after`. Must be called with ascending sequences. */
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

function finderOf(topic: Topic, range: SequenceRange, state: QueueState): Finder {
  const { dead, delayed, leases, live, lastSequence } = topic;
  const start = findLiveStart(topic, range);
  const at = (sequence?: number) =>
    sequence === undefined ? undefined : peekMessage(topic, sequence, state);
  const findLive: Finder = (after) =>
    peekLive(topic, live.first(Math.max(after, start) + 1, lastSequence), state);
  const findDead: Finder = (after) => peekDead(dead.after(after));
  switch (range.state) {
    case 'all':
      return mergedFinder(findLive, findDead, range.after);
    case 'ready':
      return findLive;
    case 'delayed':
    case 'waiting':
      return (after) => at(delayed.after(Math.max(after, start)));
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
