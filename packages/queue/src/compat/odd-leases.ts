/*
 * An expired lease on a prefetched message is not a failure. With `prefetchFlag`, commands and leases have a flag
 * for this. Older versions have no flag, so the leader uses the lease duration instead: it is odd for a prefetched
 * message and even for all others, and the leader releases the message shortly before such a lease expires.
 */
import { has } from '@rrmq/contract/features';
import { LEASE_MS_MAX, LEASE_MS_MIN, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import { TokenSigner } from '../message/lease-token.ts';
import { type Lease, LeaseRun } from '../state/leases/lease-run.ts';
import { leaseEnd } from '../state/leases/leases.ts';
import { type QueueState, leaseTime } from '../state/queue-state.ts';
import type { UnstartedMessages } from '../views/queue-view.ts';

/** Returns the fields that ask for a lease without `prefetchFlag`. */
export function formerLeaseTerms(
  leaseMs: number | undefined,
  isPrefetch: boolean,
): { readonly leaseMs?: number } {
  if (leaseMs === undefined) return {};
  return { leaseMs: isPrefetch ? prefetchLeaseMs(leaseMs) : regularLeaseMs(leaseMs) };
}

/** Extra lease time for a prefetched message without `prefetchFlag`, during which the leader releases the message. */
export const PREFETCH_RESERVE_MS = 5001;

/** Grace period before a prefetched message is released, so that a settlement sent just in time is applied first. */
const GRACE_MS = 250;

/** Returns when to release a prefetched message whose lease expires at `endsAt`. */
const releaseAt = (endsAt: number): number => endsAt - PREFETCH_RESERVE_MS + GRACE_MS;

/** Returns the lease duration to write to the log for a prefetched message. */
export function prefetchLeaseMs(leaseMs: number): number {
  const longer = Math.min(leaseMs + PREFETCH_RESERVE_MS, LEASE_MS_MAX - 1);
  return longer + ((longer + 1) % 2);
}

/** Returns the lease duration to write to the log for a message that is not prefetched. */
export const regularLeaseMs = (leaseMs: number): number => leaseMs + (leaseMs % 2);

/**
 * Returns whether a lease of `lengthMs` is for a prefetched message. `leaseMs` is the topic's default duration. Leaders
 * of earlier versions did not round durations, so an odd duration counts only if it is long enough to include
 * `PREFETCH_RESERVE_MS`.
 */
const isPrefetchLease = (lengthMs: number, leaseMs: number): boolean =>
  lengthMs % 2 === 1 && lengthMs >= PREFETCH_RESERVE_MS + LEASE_MS_MIN && lengthMs !== leaseMs;

/** Returns the earliest log time at which a prefetched message may need to be released. See `releaseAt`. */
export function nextFormerRelease(state: QueueState): number | undefined {
  const { allLeases, restore, steppedMs, version } = state;
  const { first } = allLeases.order;
  if (first === undefined || restore !== undefined || has(version, 'prefetchFlag'))
    return undefined;
  return releaseAt(first.deadline + steppedMs);
}

/**
 * Returns messages that consumers had prefetched but not started processing by log time `at`, or `undefined` if there
 * are none. All returned messages are from the same topic.
 */
export function findFormerPrefetches(state: QueueState, at: number): UnstartedMessages | undefined {
  const { allLeases, slots, secret, gapMs, steppedMs } = state;
  const now = leaseTime({ at, steppedMs });
  const signer = secret && new TokenSigner(secret);
  let found:
    | { readonly slot: number; readonly topic: string; readonly tokens: Buffer[] }
    | undefined;
  for (const each of allLeases.order) {
    if (releaseAt(each.deadline) > now) break;
    const topic = slots.get(each.slot);
    const grant = each instanceof LeaseRun ? each.grant : each;
    const isOverdue = releaseAt(leaseEnd(grant, gapMs)) <= now;
    if (signer === undefined || topic === undefined || !isOverdue) continue;
    if (!isPrefetchLease(grant.lengthMs, topic.settings.leaseMs)) continue;
    found ??= { slot: each.slot, topic: topic.name, tokens: [] };
    if (found.slot !== each.slot) continue;
    for (const lease of leasesOf(each)) {
      const { sequence, history } = lease;
      const name = { topicNumber: topic.number, sequence, delivery: history.deliveries };
      found.tokens.push(signer.sign(name));
      if (found.tokens.length === MESSAGES_PER_COMMAND_MAX) return found;
    }
  }
  return found;
}

const leasesOf = (each: Lease | LeaseRun): readonly Lease[] =>
  each instanceof LeaseRun ? each.leases() : [each];
