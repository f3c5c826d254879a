import { LEASE_MS_MIN } from '@rrmq/queue';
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
 * What the leases of one group of messages allow, as far as clients can know: `docs/SEMANTICS.md` as a nondeterministic
 * sequential specification. A message is added, in the order of sequences; handed out when it is ready, or when its lease
 * may be over; and settled by the token of its last delivery, while the lease may last.
 *
 * Of the log's time only bounds are known. The specification keeps the earliest time at which it may be, which is never
 * the worse choice: later it may be at any time. What clients do not see happens where it explains something: a lease
 * ends, a delay, a time to live; a purge, an overflow or the failures take a message away; receives without an answer
 * lease it.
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
    // What has no answer and changes nothing need not have happened.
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
      return handedOut(state, part, step).map((each) => updated(each, part.sequence, { status }));
    }
    case 'pop':
      return handedOut(state, part, step).map((each) =>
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

/** The message was ready, or its lease was over, and its key was free. */
function handedOut(state: GroupState, part: Lease | Pop, step: Step): States {
  const { sequence } = part;
  const message = state.messages.get(sequence);
  const ready = message && comeBack(message);
  if (ready === undefined) return [];
  const next = part.kind === 'pop' ? ready : delivered(ready, part, step.operation.unseen);
  if (next === undefined) return [];
  // A delivery that nobody saw came before, and lasted as long as its lease.
  const missedMs = (next.missed - ready.missed) * LEASE_MS_MIN;
  const now = Math.max(state.now, ready.from + missedMs);
  const expiresAt = step.group.lifetimes.get(sequence)?.expiresAt ?? Infinity;
  return releasedKey({ ...updated(state, sequence, next), now }, sequence, step).filter(
    (each) => each.now < expiresAt,
  );
}

interface Ready extends MessageState {
  readonly from: number;
}

/** The message as it is once it is ready, and from when on that may be. */
function comeBack(message: MessageState): Ready | undefined {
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

/** The message with its next delivery, and those before it that nobody saw: each was given up by an expired lease. */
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

/** An operation, and the group of messages that it is done to. */
interface Step {
  readonly group: Group;
  readonly operation: GroupOperation;
}

/**
 * All ways in which the others of its key let a message pass: nobody holds one of them, none rests after a nack, and none
 * that is ready comes before it; or they are gone.
 */
function releasedKey(state: GroupState, sequence: number, step: Step): States {
  let states: States = [state];
  for (const [other, { status }] of state.messages) {
    if (other === sequence || status.kind === 'gone') continue;
    states = states.flatMap((each) => passes(each, other, other < sequence, step));
  }
  return states;
}

function passes(state: GroupState, other: number, isBefore: boolean, step: Step): States {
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

/** The state without this message, if something may have taken it away already, whatever it did. */
function purged(state: GroupState, sequence: number, { group, operation }: Step): States {
  const { purgedFrom = Infinity } = group.lifetimes.get(sequence) ?? {};
  if (purgedFrom > operation.endedAt) return [];
  return [updated(state, sequence, { status: { kind: 'gone' } })];
}

/**
 * The state without this message, which is ready or rests, if something may have taken it away: by the time at which it may
 * have gone at the earliest.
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
  const isTaken = Math.min(lifetime.purgedFrom, lifetime.droppedFrom) <= operation.endedAt;
  if (isTaken || failuresLeft <= 0) return now;
  // Receives that nobody saw the answers of may have leased it until its failures ran out.
  const mayFail = failuresLeft <= operation.unseen - message.missed;
  const readyAt = message.status.kind === 'ready' ? message.status.from : Infinity;
  const failedAt = mayFail ? readyAt + failuresLeft * LEASE_MS_MIN : Infinity;
  return Math.min(lifetime.livesUntil, failedAt);
}

/** All states in which a settlement that was answered like this may leave the group. */
function settledStates(state: GroupState, settling: Settling, step: Step): States {
  const { sequence, delivery, action, answer } = settling;
  const message = state.messages.get(sequence);
  if (message === undefined || delivery > message.deliveries) return [];
  const before = message.settled.get(delivery);
  if (answer === undefined || (answer.ok && !answer.already)) {
    const { status, deliveries } = message;
    const isHeld =
      status.kind === 'leased' && deliveries === delivery && state.now < status.mustEndAt;
    if (isHeld) return [settled(state, settling, message, step)];
    return answer === undefined ? [state] : [];
  }
  if (answer.ok) return before === action ? [state] : [];
  switch (answer.code) {
    case 'settled-otherwise':
      return before !== undefined && before !== action ? [state] : [];
    case 'lease-lost':
      return before === undefined ? lost(state, settling, message, step) : [];
    case 'cancelled':
      return before === undefined ? purged(state, sequence, step) : [];
    case 'invalid-token':
      return [];
    default:
      return answer.code satisfies never;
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

/** Without an answer it is not known until when. */
function extended(
  state: GroupState,
  settling: Settling,
  message: MessageState,
  step: Step,
): GroupState {
  const { status } = message;
  if (status.kind !== 'leased') return state;
  const { sequence, answer, leaseMs } = settling;
  const [least, most] = leaseMs;
  const expiresAt = answer?.ok === true ? answer.leaseExpiresAt : undefined;
  const mayEndAt = expiresAt ?? Math.min(status.mayEndAt, state.now + least);
  const mustEndAt = expiresAt === undefined ? Infinity : expiresAt + most + step.group.steppedMs;
  // The same once more: nothing that must be remembered.
  if (mayEndAt === status.mayEndAt && mustEndAt === status.mustEndAt) return state;
  return updated(state, sequence, { status: { kind: 'leased', mayEndAt, mustEndAt } });
}

/** The lease was over, and stays so; or the message is gone, or was delivered again. */
function lost(state: GroupState, settling: Settling, message: MessageState, step: Step): States {
  const { sequence, delivery } = settling;
  const { status, deliveries } = message;
  if (status.kind !== 'leased' || deliveries !== delivery) return [state];
  const now = Math.max(state.now, status.mayEndAt);
  const over: Status = { ...status, mustEndAt: Math.min(status.mustEndAt, now) };
  return [updated({ ...state, now }, sequence, { status: over }), ...purged(state, sequence, step)];
}
