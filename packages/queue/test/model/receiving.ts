import { has } from '@rrmq/contract/features';
import type { Receive } from '../../src/commands/receive.ts';
import { type Settlement, deliveriesIn } from '../../src/commands/settlement.ts';
import { RECEIVE_BYTES_MAX } from '../../src/limits.ts';
import { TokenSigner } from '../../src/message/lease-token.ts';
import {
  type Delivery,
  type QueueResult,
  type Settled,
  refused,
} from '../../src/results/result.ts';
import type { LaneReport } from '../../src/views/queue-view.ts';
import { endDueLeases } from './advance.ts';
import { sizeOf } from './budget.ts';
import { complete, trimCompleted } from './completing.ts';
import { trimDead } from './dead-letters.ts';
import { firstAlive, nextOfBatch, startSearch } from './delivery-order.ts';
import { runFlowTasks } from './flow-turns.ts';
import { stepOfReview } from './key-review.ts';
import { type Lease, type ModelMessage, leaseEnd } from './model-message.ts';
import { findReturned, settle } from './settling.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

export function receive(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: Receive,
): QueueResult {
  if (topic.paused.receiving && command.settle.length === 0) return refused('paused');
  if (command.secret !== undefined) state.secret ??= Buffer.from(command.secret);
  const settled = settleAll(state, topic, command.settle);
  const isWhole = settled.length === deliveriesIn(command.settle);
  const deliveries = topic.paused.receiving || !isWhole ? [] : lease(state, topic, command);
  if (command.leaseMs === 0 && isWhole) endDueLeases(state);
  const retains =
    has(state, 'repeatedResponses') && topic.settings.retention && ({ retains: true } as const);
  return { ok: true, kind: 'received', topicNumber: topic.number, settled, deliveries, ...retains };
}

function lease(state: ReferenceState, topic: ReferenceTopic, command: Receive): Delivery[] {
  const { max, leaseMs = topic.settings.leaseMs, prefetch, sameKey, retryInBatch, lane } = command;
  const { byKey } = command;
  const { at, gaps, secret } = state;
  if (secret === undefined) return [];
  if (state.topics.every((each) => each.leased().length === 0)) state.steppedMs = 0;
  const leased: ModelMessage[] = [];
  const left = startSearch(state.limits.bytes);
  const batch = byKey && new Array<ModelMessage>();
  while (leased.length < max && topic.leasable(at) > 0) {
    const last = sameKey && !byKey ? leased.at(-1)?.message : undefined;
    const held = byKey
      ? nextOfBatch(state, topic, left, leased.at(-1)?.message ?? byKey)
      : firstAlive(state, topic, left, last);
    if (held === undefined || !topic.mayStart(held, batch)) break;
    const { key } = held.message;
    const isSibling = key !== undefined && key === last?.key && !topic.heldKeys.isHeld(key);
    const mayBatch = retryInBatch && !topic.settings.keys?.byPriority;
    if (mayBatch && isSibling && topic.holders(key).length === 1) topic.batchKeys.add(key);
    left.bytes -= sizeOf(state, held);
    grant(state, topic, held, { leaseMs, prefetched: prefetch === true, lane }, batch);
    leased.push(held);
  }
  if (leased.length > 0) stepOfReview(topic, at, leased.length);
  const signer = new TokenSigner(secret);
  return leased.map(({ message, deliveries, failures, crashes, status }) => {
    const { sequence } = message;
    const token = signer.sign({ topicNumber: topic.number, sequence, delivery: deliveries });
    const leaseExpiresAt = status.state === 'leased' ? leaseEnd(status.lease, gaps) : 0;
    return { message, token, deliveries, failures, ...(crashes && { crashes }), leaseExpiresAt };
  });
}

/** Returns the tokens of the current leases whose responses the client of a lane has not received. */
export function findLostLeases(
  { at, gaps, secret }: ReferenceState,
  topic: ReferenceTopic,
  report: LaneReport,
): Buffer[] {
  return topic.leased().flatMap(({ message: { sequence }, deliveries, status }) => {
    if (status.state !== 'leased' || secret === undefined) return [];
    const { id, request = 0 } = status.lease.lane ?? {};
    const isSuperseded = id === report.id && request < report.request;
    if (!isSuperseded || request <= report.received || leaseEnd(status.lease, gaps) <= at)
      return [];
    return new TokenSigner(secret).sign({
      topicNumber: topic.number,
      sequence,
      delivery: deliveries,
    });
  });
}

/** Delivers a ready message. */
export function grant(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  terms: Pick<Lease, 'leaseMs' | 'prefetched' | 'lane'>,
  batch?: ModelMessage[],
): void {
  const { at, gaps } = state;
  if (topic.owner.quota.pay(topic.describeStart(held, batch), at)) {
    batch?.push(held);
    topic.usesJobs = true;
  }
  topic.owner.use(at, 1);
  topic.useKeyOf(held, at);
  topic.serve(held);
  held.deliveries += 1;
  held.startedAt = undefined;
  topic.hasHadConsumer = true;
  topic.counts.delivered += 1;
  const endsAt = at + terms.leaseMs;
  const granted = { ...terms, endsAt, gapsBefore: gaps, registeredAt: endsAt };
  topic.move(held, { state: 'leased', lease: granted });
  const next = findReturned(state, { topic, held });
  const hasExpired = held.history.at(-1)?.kind === 'lease-expired';
  if (next === undefined || !hasExpired || next.message.sequence < held.message.sequence) return;
  next.revokedThrough = next.deliveries;
  topic.usesJobs = true;
}

export function pop(state: ReferenceState, topic: ReferenceTopic): QueueResult {
  const { at } = state;
  if (topic.paused.receiving) return refused('paused');
  if (topic.deliverable(at) <= 0) return refused('no-message');
  const left = startSearch(RECEIVE_BYTES_MAX);
  const held = firstAlive(state, topic, left);
  if (held === undefined || !topic.mayStart(held)) return refused('no-message');
  const { key } = held.message;
  topic.owner.quota.pay(topic.describeStart(held), at);
  topic.owner.use(at, 1);
  topic.useKeyOf(held, at);
  topic.serve(held);
  held.deliveries += 1;
  complete(state, topic, held, { startedAt: at, worker: undefined, result: undefined });
  topic.updateBlocked(key);
  topic.hasHadConsumer = true;
  topic.counts.delivered += 1;
  stepOfReview(topic, at, 1);
  afterSettling(state, topic);
  return { ok: true, kind: 'popped', topicNumber: topic.number, message: held.message };
}

/** Applies the settlements of a command and returns the outcome for each delivery. */
export function settleAll(
  state: ReferenceState,
  topic: ReferenceTopic,
  settlements: readonly Settlement[],
  late = false,
): Settled[] {
  const settled = settlements.flatMap((settlement) => settle(state, topic, settlement, late));
  if (settlements.length > 0) afterSettling(state, topic);
  return settled;
}

function afterSettling(state: ReferenceState, topic: ReferenceTopic): void {
  if (topic.hasSteps) runFlowTasks(state);
  trimCompleted(state, topic);
  trimDead(state, topic);
}
