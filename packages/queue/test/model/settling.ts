import { has } from '@rrmq/contract/features';
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import type { FollowUp, Settlement } from '../../src/commands/settlement.ts';
import { drawOf } from '../../src/lifecycle/retry.ts';
import { DELAY_MS_MAX, HISTORY_MAX, SETTLEMENTS_MAX } from '../../src/limits.ts';
import type { FailureEvent } from '../../src/message/delivery-history.ts';
import { TOKEN_BYTES, TokenSigner, tokenWords } from '../../src/message/lease-token.ts';
import type { Settled } from '../../src/results/result.ts';
import { charge, deadLetter, expire, mayCopyMessage, mustStop } from './budget.ts';
import { complete } from './completing.ts';
import { hasBegun } from './expiry.ts';
import { ownStepOf } from './flow-steps.ts';
import { pauseKey } from './key-pauses.ts';
import { reviewInUse } from './key-review.ts';
import {
  type HeldInTopic,
  type Leased,
  saveFirstDelivery,
  saveStart,
  startOf,
} from './lease-starts.ts';
import {
  type Ack,
  type Lease,
  type MessageStatus,
  type ModelMessage,
  fitsShortReason,
  leaseEnd,
  shortened,
} from './model-message.ts';
import { moveToDeadLetterTopic } from './moving.ts';
import { delayedUntil } from './new-messages.ts';
import { publishFollowUps } from './publishing.ts';
import { limitsOf } from './rate-limits.ts';
import { inheritSchedule } from './scheduled-jobs.ts';
import { hasPaid } from './shared-rates.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Applies a settlement and returns the outcome for each delivery that fits the budget. */
export function settle(
  state: ReferenceState,
  topic: ReferenceTopic,
  settlement: Settlement,
  late = false,
): Settled[] {
  return oneByOne(state, settlement).flatMap((one) =>
    mustStop(state, state.spent.overflowBytes) ? [] : settleOne(state, topic, { ...one, late }),
  );
}

/** Converts a settlement that uses a batch token into equivalent settlements with one token per message. */
export function oneByOne({ secret }: ReferenceState, settlement: Settlement): Settlement[] {
  const { part, ...rest } = settlement;
  const signer = secret && new TokenSigner(secret);
  const parts = signer?.open(tokenWords(Buffer.from(settlement.token)));
  if (part === undefined) return [parts?.count === undefined ? rest : { ...rest, token: FORGED }];
  return Array.from({ length: part.last - part.first + 1 }, (_, index) => {
    const isOfRun = parts?.count !== undefined && part.last < parts.count;
    if (!isOfRun || signer === undefined) return { ...rest, token: FORGED };
    const { topicNumber, sequence, delivery } = parts;
    const name = { topicNumber, sequence: sequence + part.first + index, delivery };
    return { ...rest, token: signer.sign(name) };
  });
}

const FORGED = Buffer.alloc(TOKEN_BYTES);

/** A settlement with the `late` flag of its command. */
type Requested = Settlement & { readonly late: boolean };

function settleOne(state: ReferenceState, topic: ReferenceTopic, settlement: Requested): Settled {
  const { action, token } = settlement;
  const words = tokenWords(Buffer.from(token));
  const parts = state.secret && new TokenSigner(state.secret).open(words);
  if (parts?.topicNumber !== topic.number) return { ok: false, code: 'invalid-token' };
  const { sequence, delivery } = parts;
  const held = topic.find(sequence);
  const before = topic.settlements.get(`${sequence}/${delivery}`);
  const isRevoked = delivery <= (held?.revokedThrough ?? 0);
  const isLate = held !== undefined && mayBeLate(state, { topic, held }, settlement, before);
  if (isLate && !isRevoked && held.status.state !== 'leased') charge(state, topic, held);
  const isAnyDelivery = isLate && settlement.late && action === 'ack';
  const isLatest = held !== undefined && (isAnyDelivery || held.deliveries === delivery);
  const wasLeased = held?.status.state === 'leased';
  // A late ack must not skip the remaining steps of a durable job.
  const isUnfinished =
    held?.status.state === 'waiting' ||
    (held?.ownFlow !== undefined && held.status.state !== 'leased' && before === 'release');
  const lease =
    isLatest &&
    !isUnfinished &&
    !isRevoked &&
    (leaseOf(state, held) ?? (isLate && lateLease(state, { topic, held }, settlement)));
  if (held && lease) {
    const outcome = settleLeased(state, { topic, held, lease }, settlement);
    if (!outcome.ok && !wasLeased) requeue(state, { topic, held }, { state: 'ready' });
    return outcome;
  }

  if (before === undefined) return { ok: false, code: 'lease-lost' };
  if (before === 'cancelled') return { ok: false, code: before };
  return before === action ? { ok: true, already: true } : { ok: false, code: 'settled-otherwise' };
}

/** Returns the lease of a message, unless the lease has ended. */
export const leaseOf = (
  { at, gaps }: ReferenceState,
  { status }: ModelMessage,
): Lease | undefined =>
  status.state === 'leased' && leaseEnd(status.lease, gaps) > at ? status.lease : undefined;

function mayBeLate(
  state: ReferenceState,
  { topic, held }: HeldInTopic,
  settlement: Requested,
  earlier: string | undefined,
): boolean {
  if (held.status.state === 'dead') return false;
  const { action } = settlement;
  if (has(state, 'expiredAcks') && action === 'ack' && earlier === undefined) return true;
  const isAllowed = settlement.late || topic.settings.lateAcks === true;
  return isAllowed && !('publish' in settlement) && (action === 'ack' || action === 'extend');
}

/** Returns the next job of a key whose jobs run one at a time, if that job has been delivered before. */
export function findReturned(
  state: ReferenceState,
  { topic, held }: HeldInTopic,
): ModelMessage | undefined {
  const { key } = held.message;
  if (key === undefined || !has(state, 'expiredAcks')) return undefined;
  const [next] = limitsOf(topic.settings, key).concurrency === 1 ? topic.readyOf(key) : [];
  return next !== undefined && next.deliveries > 0 ? next : undefined;
}

/** Returns the lease that a late ack or extension settles, if the topic accepts the settlement. */
function lateLease(
  state: ReferenceState,
  { topic, held }: HeldInTopic,
  settlement: Requested,
): Lease | undefined {
  const [{ action }, { status }, { key }] = [settlement, held, held.message];
  if (status.state === 'leased') return status.lease.isDeferred ? undefined : status.lease;
  const next = findReturned(state, { topic, held });
  const mustRunAgain = next !== undefined && next.revokedThrough === next.deliveries;
  if (mustRunAgain && next.message.sequence < held.message.sequence) return undefined;
  const { at, gaps: gapsBefore } = state;
  if (action === 'extend') {
    if (status.state !== 'ready' || topic.leasable(at) <= 0) return undefined;
    reviewInUse(state, topic, key);
    if (topic.isBlocked(key)) return undefined;
    if (topic.heldKeys.isHeld(key) && topic.nextOfKey(key) !== held) return undefined;
    held.failures = Math.min(held.failures, held.deliveries - 1);
    held.crashes = Math.min(held.crashes ?? 0, held.deliveries - 1 - held.failures);
    if (held.crashes === 0) delete held.crashes;
  }
  const lease = { endsAt: at, leaseMs: 0, gapsBefore, registeredAt: at, prefetched: false };
  if (key !== undefined) topic.serve(held);
  topic.move(held, { state: 'leased', lease });
  topic.updateBlocked(key);
  return lease;
}

function settleLeased(state: ReferenceState, target: Leased, settlement: Settlement): Settled {
  const { topic, held } = target;
  if (settlement.action === 'extend') return extend(state, target, settlement);
  if (settlement.action === 'progress') {
    held.progress = bufferOf(settlement.progress);
    topic.usesJobs = true;
    return { ok: true, already: false };
  }
  if (settlement.action === 'cost') {
    if (topic.owner.quota.report(held, settlement.cost, state.at)) topic.usesJobs = true;
    return { ok: true, already: false };
  }
  const inherit = (each: FollowUp): FollowUp => ({
    ...each,
    message: inheritSchedule(state, topic, held, each.message),
  });
  const skipped =
    'publish' in settlement
      ? publishFollowUps(
          state,
          settlement.publish.map(inherit),
          held,
          settlement.skipsDead === true,
        )
      : [];
  if (typeof skipped === 'string') return { ok: false, code: skipped };
  if (!Array.isArray(skipped)) return skipped;
  if (settlement.action !== 'ack') saveFirstDelivery(state, target);
  rememberSettlement(topic, held, settlement.action);
  end(state, target, settlement);
  return { ok: true, already: false, ...(skipped.length > 0 && { skipped }) };
}

function extend(
  state: ReferenceState,
  { topic, held, lease }: Leased,
  { leaseMs = topic.settings.leaseMs, prefetch }: Extract<Settlement, { action: 'extend' }>,
): Settled {
  const { at, gaps } = state;
  const leaseExpiresAt = at + leaseMs;
  saveFirstDelivery(state, { topic, held, lease });
  if (!prefetch) saveStart(state, { topic, held, lease });
  const granted: Lease = {
    endsAt: leaseExpiresAt,
    leaseMs,
    gapsBefore: gaps,
    registeredAt: leaseExpiresAt,
    prefetched: prefetch === true,
    lane: lease.lane,
  };
  topic.move(held, { state: 'leased', lease: granted });
  return { ok: true, already: false, leaseExpiresAt };
}

export function rememberSettlement(
  { settlements }: ReferenceTopic,
  { message, deliveries }: ModelMessage,
  action: Settlement['action'] | 'cancelled',
): void {
  const delivery = `${message.sequence}/${deliveries}`;
  // A late ack replaces the earlier settlement, and counts as the newest one.
  settlements.delete(delivery);
  settlements.set(delivery, action);
  const [oldest] = settlements.keys();
  if (settlements.size > SETTLEMENTS_MAX && oldest !== undefined) settlements.delete(oldest);
}

function end(
  state: ReferenceState,
  target: Leased,
  settlement: Exclude<Settlement, { action: 'extend' | 'progress' | 'cost' }>,
): void {
  const { at } = state;
  const { held } = target;
  const isLong = 'reason' in settlement && !fitsShortReason(settlement.reason ?? '');
  if (isLong && has(state, 'oneLongReason')) {
    held.history = held.history.map((event) => ({ ...event, reason: shortened(event.reason) }));
  }
  switch (settlement.action) {
    case 'ack': {
      const { worker, result, runMs } = settlement;
      const startedAt = runMs === undefined ? startOf(state, target) : Math.max(at - runMs, 0);
      const text = result === undefined ? undefined : bufferOf(result);
      completeOrDefer(state, target, { startedAt, worker, result: text });
      break;
    }
    case 'release': {
      const [{ key }, { delayMs = 0, pausesKey, pausesTopic }] = [held.message, settlement];
      const { quota } = target.topic.owner;
      if (pausesTopic && delayMs > 0) quota.pausedUntil = Math.max(quota.pausedUntil, at + delayMs);
      const isPaused =
        pausesTopic ??
        (pausesKey && key && delayMs > 0 && pauseKey(state, target.topic, key, at + delayMs));
      const { resumed } = ownStepOf(state, held)?.flow.job ?? {};
      const isTakenBack = resumed?.held === held && resumed.delivery === held.deliveries;
      if (delayMs === 0 && target.topic.owner.settings.rates && isTakenBack && !hasPaid(held))
        target.topic.freeResumes.add(held);
      requeue(state, target, retryStatus(state, target, isPaused ? 0 : delayMs));
      break;
    }
    case 'reject':
      note(held, { at, kind: 'rejected', reason: settlement.reason ?? '' });
      deadLetterOrDefer(state, target);
      break;
    case 'nack': {
      const status = retryStatus(state, target, settlement.delayMs ?? backoffMs(state, target));
      fail(state, target, { at, kind: 'nack', reason: settlement.reason ?? '' }, status);
      break;
    }
    default:
      settlement satisfies never;
  }
}

/** Returns the status of a message that is retried after a delay. The message keeps its key's order by blocking it. */
function retryStatus(
  { at }: ReferenceState,
  { topic, held }: HeldInTopic,
  delayMs: number,
): MessageStatus {
  const { key } = held.message;
  const blocks = key !== undefined && limitsOf(topic.settings, key).concurrency === 1;
  return delayedUntil(at + delayMs, at, blocks);
}

/** Returns the delay after the failure that is being counted. */
function backoffMs({ at, version }: ReferenceState, { topic, held }: HeldInTopic): number {
  const { backoff } = topic.settings;
  const { job, sequence } = held.message;
  const { initialMs, jitter = 0 } = { ...backoff, ...job };
  const wouldNotDouble = job?.initialMs !== undefined && backoff.maxMs <= initialMs;
  const isUncapped = wouldNotDouble && has(version, 'doublingBackoff');
  const maxMs = job?.maxMs ?? (isUncapped ? DELAY_MS_MAX : Math.max(backoff.maxMs, initialMs));
  const delayMs = initialMs === 0 ? 0 : Math.min(initialMs * 2 ** held.failures, maxMs);
  const draw = drawOf([topic.number, sequence, held.failures + 1, at]);
  return delayMs - Math.round(delayMs * jitter * draw);
}

export function expireLease(state: ReferenceState, target: HeldInTopic): void {
  const { status } = target.held;
  if (status.state !== 'leased') return;
  if (status.lease.ack !== undefined) completeOrDefer(state, target, status.lease.ack);
  else if (status.lease.isDeferred) deadLetterOrDefer(state, target);
  else if (status.lease.prefetched) expirePrefetched(state, target);
  else fail(state, target, { at: state.at, kind: 'lease-expired', reason: '' }, { state: 'ready' });
}

/** A job's own options come first, then what its topic sets, and then the defaults. */
function retryRulesOf({ topic: { settings }, held }: HeldInTopic) {
  const { maxFailures: _unset, ...chosen } = settings;
  const usesTaskDefaults = settings.runsTasks && settings.maxFailuresSource === 'default';
  const ofTopic = usesTaskDefaults ? { maxFailures: 1, maxCrashes: 3, ...chosen } : settings;
  return { ...ofTopic, ...held.message.job };
}

/** Counts a first crash if the job then has at least two left, unless its worker must report every start. */
function expirePrefetched(state: ReferenceState, target: HeldInTopic): void {
  const { topic, held } = target;
  if (has(state, 'unreportedCrashes') && !held.crashes) {
    if (topic.usesJobs) charge(state, topic, held);
    const { maxCrashes = 0, dedupUntil } = retryRulesOf(target);
    if (maxCrashes - 1 >= 2 && dedupUntil !== 'started') {
      const reason =
        'The lease expired before the worker reported a start, so the job may not have run.';
      note(held, { at: state.at, kind: 'lease-expired', reason });
      held.crashes = 1;
    }
  }
  requeue(state, target, { state: 'ready' });
}

function fail(
  state: ReferenceState,
  target: HeldInTopic,
  event: FailureEvent,
  status: MessageStatus,
): void {
  const { topic, held } = target;
  if (topic.usesJobs) charge(state, topic, held);
  topic.counts.failed += 1;
  note(held, event);
  const { maxFailures, maxCrashes } = retryRulesOf(target);
  const isCrash = event.kind === 'lease-expired' && maxCrashes !== undefined;
  if (isCrash) held.crashes = (held.crashes ?? 0) + 1;
  else held.failures += 1;
  if (isCrash ? (held.crashes ?? 0) >= maxCrashes : held.failures >= maxFailures)
    deadLetterOrDefer(state, target);
  else requeue(state, target, status);
}

function completeOrDefer(state: ReferenceState, { topic, held }: HeldInTopic, ack: Ack): void {
  if (topic.settings.retention === undefined || !defers(state)) complete(state, topic, held, ack);
  else defer(state, { topic, held }, ack);
}

function deadLetterOrDefer(state: ReferenceState, { topic, held }: HeldInTopic): void {
  const reason = held.history.at(-1)?.kind === 'rejected' ? 'rejected' : 'failures';
  if (defers(state)) defer(state, { topic, held }, undefined);
  else if (!moveToDeadLetterTopic(state, topic, held)) deadLetter(state, topic, held, reason);
}

const defers = (state: ReferenceState): boolean =>
  !has(state, 'finalOutcomes') && !mayCopyMessage(state);

/** Gives a settled message a lease that has already ended, because the budget does not allow another copy. */
function defer(state: ReferenceState, { topic, held }: HeldInTopic, ack: Ack | undefined): void {
  const { steppedMs: endsAt, gaps: gapsBefore } = state;
  const ended = { endsAt, leaseMs: 0, gapsBefore, registeredAt: endsAt, prefetched: false };
  topic.move(held, { state: 'leased', lease: { ...ended, isDeferred: true, ack } });
}

export function note(held: ModelMessage, event: FailureEvent): void {
  held.history = [...held.history, event].slice(-HISTORY_MAX);
}

function requeue(state: ReferenceState, { topic, held }: HeldInTopic, status: MessageStatus): void {
  if ((held.message.expiresAt ?? Infinity) > state.at || hasBegun(state, held))
    topic.move(held, status);
  else if (mayCopyMessage(state)) expire(state, topic, held);
  else topic.move(held, { state: 'ready' });
  if (held.status.state === 'delayed' && held.status.blocks)
    reviewInUse(state, topic, held.message.key);
}
