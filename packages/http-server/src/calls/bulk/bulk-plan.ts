// Selects the messages for one command of a bulk operation, and predicts what the command does to them.
import type { QueueView, TopicView } from '@rrmq/queue';
import {
  ACCEPTED_JOBS_MAX,
  MESSAGES_PER_COMMAND_MAX,
  type Remove,
  chargeMaxOf,
} from '@rrmq/queue/internal';
import type { Call } from '../../request/call.ts';
import { narrow } from '../../selecting/filters.ts';
import { parkedFilter } from '../../selecting/parked-jobs.ts';
import { type Scan, stillExists } from '../../selecting/scanning.ts';
import { Selection } from '../../selecting/selection.ts';
import { Admission, NOTHING_ADMITTED } from './admission.ts';
import type { BulkCursor } from './bulk-cursor.ts';
import { type Forecast, Forecaster } from './bulk-forecast.ts';
import { type BulkRequest, BulkScope, findHolders, nextHolderCursor } from './bulk-scope.ts';
import { resolveIds, sortDistinct } from './id-lists.ts';

export interface BulkPlan extends Forecast {
  readonly topic: TopicView;
  /** The topic that holds the messages, which is either `topic` or one of its dead-letter topics. */
  readonly holder: TopicView;
  /** The state that the messages must still have when the command is applied. */
  readonly state: Remove['state'];
  readonly progress: number;
  /** The position after these messages, or `undefined` at the end of the topic and its dead-letter topics. */
  readonly next: BulkCursor | undefined;
}

/** Plans one command. The caller must check afterward that the topic still exists. */
export function* planCommand(
  call: Call,
  request: BulkRequest,
  topic: TopicView,
  cursor: BulkCursor,
): Scan<BulkPlan> {
  const { queue, limits } = call.node;
  const { body, isDryRun } = request;
  const { scope, holder, selection } = yield* select(call, request, topic, cursor);
  const { messages } = selection;
  const admission = createAdmission(queue, request, topic, cursor);
  const forecaster = new Forecaster(call, request, {
    scope,
    source: topic,
    holder,
    messages,
    admission,
    cursor,
  });
  // The last job of the page must have time left for its own cascade.
  const endsMs = performance.now() + Math.min(request.countMs / 2, limits.scanMsMax);
  for (const peeked of messages) {
    yield* forecaster.add(peeked);
    yield;
    if (performance.now() < endsMs) continue;
    // The cascades are large, so the rest of the page is left to the next step.
    selection.next = peeked.cursor ?? peeked.message.sequence;
    break;
  }
  const forecast = yield* forecaster.finish();
  if (holder !== topic && !stillExists(queue, holder))
    return yield* planCommand(call, request, topic, cursor);
  const reached = isDryRun
    ? { ...cursor, admitted: admission.admitted, ledger: forecast.ledger }
    : { ...cursor, admitted: NOTHING_ADMITTED };
  const next =
    selection.next === undefined
      ? nextHolderCursor(call, body, topic, reached)
      : { ...reached, after: selection.next };
  if (forecast.matched === 0 && next !== undefined && next.holder !== cursor.holder)
    return yield* planCommand(call, request, topic, next);
  const progress = estimateProgress(queue, holder.name, selection, cursor.through);
  const named = body.state === 'step-retrying' ? 'waiting' : body.state;
  const wanted = named === 'retrying' || named === 'scheduled' ? 'delayed' : named;
  const ownState = messages.every((each) => each.state === wanted) ? wanted : 'all';
  return {
    ...forecast,
    topic,
    holder,
    state: holder === topic ? ownState : 'ready',
    progress,
    next,
  };
}

function createAdmission(
  queue: QueueView,
  { body, isDryRun }: BulkRequest,
  source: TopicView,
  { admitted, ledger }: BulkCursor,
): Admission {
  const target = queue.topic(body.to ?? source.name) ?? source;
  return isDryRun
    ? new Admission(queue, target, admitted, ledger.growth.get(target.number))
    : new Admission(queue, target);
}

/** Redriving 1,000 keyed messages in one entry, or proposing 1,000 entries at once, would delay other requests by more than 100 ms on a slow machine. */
const PACED_STEP_MAX = 100;

/** Returns the maximum number of messages in a step. */
function stepLimit({ body, isDryRun, coversAllTopics }: BulkRequest, admission: Admission): number {
  const { action, filter, limit = MESSAGES_PER_COMMAND_MAX } = body;
  // The pages decide whether a parent takes its child along, so a dry run has the same ones.
  if (action === 'accept') return Math.min(limit, ACCEPTED_JOBS_MAX);
  const isPaced =
    action === 'run-now' || (action === 'redrive' && (coversAllTopics || filter !== undefined));
  // The pages also decide which messages get the room in a topic. Small pages are slower, because
  // each one reads all steps of the parents of its jobs.
  const hasRealPages = !isDryRun || (action === 'redrive' && admission.hasLimitedRoom);
  return isPaced && hasRealPages ? Math.min(limit, PACED_STEP_MAX) : limit;
}

function* select(
  call: Call,
  request: BulkRequest,
  topic: TopicView,
  cursor: BulkCursor,
): Scan<{ scope: BulkScope; holder: TopicView; selection: Selection }> {
  const { queue } = call.node;
  const { body, endsMs } = request;
  const { after, through } = cursor;
  function* resolve({ name }: TopicView): Scan<number[] | undefined> {
    return body.ids && sortDistinct(yield* resolveIds(queue, topic.name, body.ids, name));
  }
  const only = yield* resolve(topic);
  const scope = new BulkScope(call, request, cursor, only);
  // The cursor moves past the selected messages, so one entry must be able to change all of them.
  const budget = { bytesMax: queue.budgetBytes, sizeOf: chargeMaxOf };
  const holder = findHolders(call, body, topic).find(({ number }) => number === cursor.holder);
  const state = holder === undefined ? body.state : 'ready';
  const hasWoken = scope.woken?.isEmpty === false;
  const range = {
    state: hasWoken && state === 'waiting' ? 'all' : state,
    after,
    through,
    only,
    limit: stepLimit(request, createAdmission(queue, request, topic, cursor)),
    budget,
  };
  // A cursor in a topic that is no longer a dead-letter topic of this one selects nothing.
  if (cursor.holder !== 0) range.only = holder === undefined ? [] : yield* resolve(holder);
  else if (body.parkedIn !== undefined) range.only = [];
  let { filter } = scope;
  if (body.action === 'accept') {
    if (!queue.relations.hasSteps((holder ?? topic).name)) range.only = [];
    filter = narrow(filter, (peeked) => scope.findConflict(peeked, topic, holder) !== undefined);
  }
  if (holder !== undefined) filter = parkedFilter(filter, (name) => name === topic.name);
  if (hasWoken) filter = narrow(filter, (peeked, number) => scope.hasState(peeked, number, state));
  const selection = new Selection(call.node, holder ?? topic, range, filter);
  yield* selection.scan(() => performance.now() >= endsMs);
  return { scope, holder: holder ?? topic, selection };
}

/** Estimates the fraction of the messages that has been scanned. */
function estimateProgress(
  queue: QueueView,
  topic: string,
  { next, completedAt }: Selection,
  through: number,
): number {
  if (next === undefined) return 1;
  // A recovery skips sequences. Positions before the gap count from the start, and later ones count from the end.
  const span = Math.max(Math.min(queue.stats(topic)?.published ?? through, through), 1);
  if (next <= span) return next / span;
  if (next <= through) return Math.max(span - (through - next), 0) / span;
  // The cursor of completed messages is not a sequence. They are scanned backward in time.
  const { time } = queue;
  const { oldestCompletedAt = time } = queue.activity(topic, time) ?? {};
  return Math.min((time - (completedAt ?? time)) / Math.max(time - oldestCompletedAt, 1), 1);
}
