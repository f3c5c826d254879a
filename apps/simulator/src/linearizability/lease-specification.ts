import { LEASE_MS_MIN } from '@rrmq/queue/internal';
import {
  type Addition,
  type Group,
  type GroupOperation,
  type GroupState,
  type Lease,
  type MessageState,
  type Part,
  type Pop,
  type Settling,
  type States,
  type Status,
  keyOf,
  updated,
} from './lease-state.ts';
import type { Specification } from './search.ts';

/**
 * Returns a nondeterministic sequential specification for one group of messages, based on
 * `docs/reference/semantics.md`. Messages are added in order of their sequence numbers. A message can be delivered when
 * it is ready or its lease may have expired. A message can be settled with its latest token while the lease may still
 * be valid, and can be acked with it until its next delivery.
 *
 * Clients do not know the exact log time, so the specification tracks the earliest possible time. This never rejects a
 * valid history, because a later step can always advance the time. Clients also cannot observe the following events, so
 * the specification assumes that such an event happened whenever that would explain a result:
 *
 * - A lease, delay or TTL expires.
 * - A purge, an overflow or repeated failures remove a message.
 * - A receive request that got no response leases a message.
 */
export const specificationOf = (group: Group): Specification<GroupState, GroupOperation> => ({
  initial: { now: 0, last: 0, messages: new Map() },
  keyOf,
  steps: (state, operation) => {
    const now = Math.max(state.now, operation.at.from);
    const steps = operation.parts.reduce<States>(
      (states, part) => states.flatMap((each) => partSteps(each, part, { group, operation })),
      [{ ...state, now }],
    );
    const isAnswered = operation.endedAt < Infinity;
    // Skip an unanswered operation that changes nothing, because the operation may never have happened.
    return steps.filter(
      (each) => each.now <= operation.at.to && (isAnswered || each.messages !== state.messages),
    );
  },
});

function partSteps(state: GroupState, part: Part, step: Step): States {
  switch (part.kind) {
    case 'add':
      return added(state, part);
    case 'lease': {
      const status: Status = {
        kind: 'leased',
        mayEndAt: part.expiresAt,
        mustEndAt: part.expiresAt + part.leaseMs + step.group.steppedMs,
      };
      return deliveryStates(state, part, step).map((each) =>
        updated(each, part.sequence, { status }),
      );
    }
    case 'pop':
      return deliveryStates(state, part, step).map((each) =>
        updated(each, part.sequence, { status: { kind: 'gone' } }),
      );
    case 'settle':
      return settledStates(state, part, step);
    default:
      return part satisfies never;
  }
}

function added(state: GroupState, { sequence, delayMs, mayBeDelayed }: Addition): States {
  if (sequence <= state.last) return [];
  const from = state.now + delayMs;
  const status: Status = { kind: 'ready', from, blocks: false, isInOrder: !mayBeDelayed };
  const message = { status, deliveries: 0, missed: 0, failures: 0, settled: new Map() };
  const messages = new Map(state.messages).set(sequence, message);
  return [{ ...state, last: sequence, messages }];
}

/**
 * Returns the possible states after a delivery. The message must be ready or have an expired lease, and no other
 * message may be blocking this message's key.
 */
function deliveryStates(state: GroupState, part: Lease | Pop, step: Step): States {
  const { sequence } = part;
  const message = state.messages.get(sequence);
  const ready = message && whenReady(message);
  if (ready === undefined) return [];
  const next = part.kind === 'pop' ? ready : delivered(ready, part, step.operation.unseen);
  if (next === undefined) return [];
  // Each earlier delivery that no client observed lasted at least the minimum lease duration.
  const missedMs = (next.missed - ready.missed) * LEASE_MS_MIN;
  const now = Math.max(state.now, ready.from + missedMs);
  const expiresAt = step.group.lifetimes.get(sequence)?.expiresAt ?? Infinity;
  return unblockedStates({ ...updated(state, sequence, next), now }, sequence, step).filter(
    (each) => each.now < expiresAt,
  );
}

interface Ready extends MessageState {
  readonly from: number;
}

/**
 * Returns the state that the message will have when it next becomes ready, and the earliest time at which that can
 * happen.
 */
function whenReady(message: MessageState): Ready | undefined {
  const { status, failures } = message;
  switch (status.kind) {
    case 'gone':
      return undefined;
    case 'ready':
      return { ...message, from: status.from };
    case 'leased':
      return { ...message, from: status.mayEndAt, failures: failures + 1 };
    default:
      return status satisfies never;
  }
}

/**
 * Applies a delivery to a message, or returns `undefined` if the reported delivery and failure counts are impossible.
 * Each earlier delivery that no client observed counts as a failure, because its lease expired.
 */
function delivered(
  message: MessageState,
  { delivery, failures }: Lease,
  unseen: number,
): MessageState | undefined {
  const missed = delivery - 1 - message.deliveries;
  const isCounted = failures === message.failures + missed;
  if (missed < 0 || message.missed + missed > unseen || !isCounted) return undefined;
  return { ...message, deliveries: delivery, failures, missed: message.missed + missed };
}

/** An operation and the group of messages that it applies to. */
interface Step {
  readonly group: Group;
  readonly operation: GroupOperation;
}

/**
 * Returns all states in which this message is not blocked by another message with the same key. While a message is
 * leased or waiting to be retried after a nack, it blocks its key. A ready message also blocks the messages behind it.
 */
function unblockedStates(state: GroupState, sequence: number, step: Step): States {
  let states: States = [state];
  for (const [other, { status }] of state.messages) {
    if (other === sequence || status.kind === 'gone') continue;
    states = states.flatMap((each) => unblockedBy(each, other, other < sequence, step));
  }
  return states;
}

function unblockedBy(state: GroupState, other: number, isBefore: boolean, step: Step): States {
  const message = state.messages.get(other);
  if (message === undefined || message.status.kind === 'gone') return [state];
  const { status } = message;
  if (status.kind === 'ready') {
    const waits = isBefore && status.isInOrder;
    const isFree = !status.blocks || status.from <= state.now;
    if (!waits && isFree) return [state];
    const stays = waits ? [] : [{ ...state, now: Math.max(state.now, status.from) }];
    return [...stays, ...withoutReady(state, other, step)];
  }
  const expired = updated({ ...state, now: Math.max(state.now, status.mayEndAt) }, other, {
    status: { kind: 'ready', from: status.mayEndAt, blocks: false, isInOrder: true },
    failures: message.failures + 1,
  });
  return [
    ...(isBefore ? withoutReady(expired, other, step) : [expired]),
    ...purged(state, other, step),
  ];
}

/** If a purge or deletion may have removed the message by now, returns the state in which the message is gone. */
function purged(state: GroupState, sequence: number, { group, operation }: Step): States {
  const { purgedFrom = Infinity } = group.lifetimes.get(sequence) ?? {};
  if (purgedFrom > operation.endedAt) return [];
  return [updated(state, sequence, { status: { kind: 'gone' } })];
}

/**
 * If a waiting message may have been removed, returns a state in which the message is gone. That state's clock is
 * advanced to the earliest time at which the removal could have happened.
 */
function withoutReady(state: GroupState, sequence: number, step: Step): States {
  const goneAt = goneFrom(state, sequence, step);
  if (goneAt === Infinity) return [];
  const now = Math.max(state.now, goneAt);
  return [updated({ ...state, now }, sequence, { status: { kind: 'gone' } })];
}

function goneFrom({ now, messages }: GroupState, sequence: number, step: Step): number {
  const { group, operation } = step;
  const message = messages.get(sequence);
  const lifetime = group.lifetimes.get(sequence);
  if (message === undefined || lifetime === undefined) return Infinity;
  const failuresLeft = group.failuresMin - message.failures;
  const mayBeRemoved = Math.min(lifetime.purgedFrom, lifetime.droppedFrom) <= operation.endedAt;
  if (mayBeRemoved || failuresLeft <= 0) return now;
  // Unanswered receive requests may have leased the message again and again, using up all of its attempts.
  const mayFail = failuresLeft <= operation.unseen - message.missed;
  const readyAt = message.status.kind === 'ready' ? message.status.from : Infinity;
  const failedAt = mayFail ? readyAt + failuresLeft * LEASE_MS_MIN : Infinity;
  return Math.min(lifetime.livesUntil, failedAt);
}

/** Returns all possible states after a settlement with the observed result. */
function settledStates(state: GroupState, settling: Settling, step: Step): States {
  const { sequence, delivery, action, result } = settling;
  const message = state.messages.get(sequence);
  if (message === undefined || delivery > message.deliveries) return [];
  const before = message.settled.get(delivery);
  if (result === undefined || (result.ok && !result.already)) {
    const { status, deliveries } = message;
    const isHeld =
      status.kind === 'leased' && deliveries === delivery && state.now < status.mustEndAt;
    if (isHeld) return [settled(state, settling, message, step)];
    // Clients cannot tell whether the cluster version accepts late acks, so only the audit checks that.
    const isLateAck =
      action === 'ack' && status.kind !== 'gone' && deliveries === delivery && before === undefined;
    const acked = isLateAck ? [settled(state, settling, message, step)] : [];
    return result === undefined ? [state, ...acked] : acked;
  }
  if (result.ok) return before === action ? [state] : [];
  switch (result.code) {
    case 'settled-otherwise':
      return before !== undefined && before !== action ? [state] : [];
    case 'lease-lost':
      return before === undefined ? lost(state, settling, message, step) : [];
    case 'cancelled':
      return before === undefined ? purged(state, sequence, step) : [];
    default:
      // The token is valid, and the clients whose history is checked send no follow-ups.
      return [];
  }
}

function settled(
  state: GroupState,
  settling: Settling,
  message: MessageState,
  step: Step,
): GroupState {
  const { sequence, delivery, action } = settling;
  if (action === 'extend') return extended(state, settling, message, step);
  const failures = message.failures + (action === 'nack' ? 1 : 0);
  const backoffMs = action === 'nack' ? step.group.backoffMs(failures) : 0;
  const delayMs = settling.delayMs ?? backoffMs;
  const status: Status =
    action === 'ack' || action === 'reject'
      ? { kind: 'gone' }
      : { kind: 'ready', from: state.now + delayMs, blocks: delayMs > 0, isInOrder: true };
  const settlements = new Map(message.settled).set(delivery, action);
  return updated(state, sequence, { status, failures, settled: settlements });
}

/** Applies a lease extension. If the request got no response, the new deadline is unknown. */
function extended(
  state: GroupState,
  settling: Settling,
  message: MessageState,
  step: Step,
): GroupState {
  const { status } = message;
  if (status.kind !== 'leased') return state;
  const { sequence, result, leaseMs } = settling;
  const [min, max] = leaseMs;
  const expiresAt = result?.ok === true ? result.leaseExpiresAt : undefined;
  const mayEndAt = expiresAt ?? Math.min(status.mayEndAt, state.now + min);
  const mustEndAt = expiresAt === undefined ? Infinity : expiresAt + max + step.group.steppedMs;
  // Return the same object if nothing changed, so that the search has no new state to track.
  if (mayEndAt === status.mayEndAt && mustEndAt === status.mustEndAt) return state;
  return updated(state, sequence, { status: { kind: 'leased', mayEndAt, mustEndAt } });
}

/** Returns the states that explain a `lease-lost` error: the lease expired, or the message was removed or redelivered. */
function lost(state: GroupState, settling: Settling, message: MessageState, step: Step): States {
  const { sequence, delivery } = settling;
  const { status, deliveries } = message;
  if (status.kind !== 'leased' || deliveries !== delivery) return [state];
  const now = Math.max(state.now, status.mayEndAt);
  const expired: Status = { ...status, mustEndAt: Math.min(status.mustEndAt, now) };
  return [
    updated({ ...state, now }, sequence, { status: expired }),
    ...purged(state, sequence, step),
  ];
}
