import { LEASE_MS_MAX, LEASE_MS_MIN, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { UnbegunMessages } from '../queue-view.ts';
import { type Lease, LeaseRun } from '../state/lease-run.ts';
import { leaseEnd } from '../state/leases.ts';
import { type QueueState, leaseTime } from '../state/queue-state.ts';
import { TokenSigner } from './lease-token.ts';

/**
 * A prefetched message is leased before anybody begins to handle it. When that lease runs out nothing has failed, so the
 * leader releases the message. The log has no flag for this, so that all releases apply it alike: such a lease has an
 * odd length and all others an even one. It is longer by this reserve, within which the release arrives.
 */
export const AHEAD_RESERVE_MS = 5001;

/** The release comes this long after the holder's deadline, so that a timely settlement is applied first. */
const LATE_MS = 250;

/** From then on a message whose lease ends at `endsAt` is to be released, if it was prefetched. */
const releaseAt = (endsAt: number): number => endsAt - AHEAD_RESERVE_MS + LATE_MS;

/** The lease length to put in the log for a prefetched message. */
export function aheadLeaseMs(leaseMs: number): number {
  const longer = Math.min(leaseMs + AHEAD_RESERVE_MS, LEASE_MS_MAX - 1);
  return longer + ((longer + 1) % 2);
}

/** The lease length to put in the log for a message that is handled at once. */
export const handledLeaseMs = (leaseMs: number): number => leaseMs + (leaseMs % 2);

/**
 * Whether a lease is for a prefetched message. `leaseMs` is the topic's default. An odd length below the reserve was
 * asked for through a leader of an earlier release.
 */
const isAheadLease = (lengthMs: number, leaseMs: number): boolean =>
  lengthMs % 2 === 1 && lengthMs >= AHEAD_RESERVE_MS + LEASE_MS_MIN && lengthMs !== leaseMs;

/** When the first of all leases may have to be released; see `releaseAt`. */
export function nextRelease({ allLeases, restore, steppedMs }: QueueState): number | undefined {
  const { first } = allLeases.order;
  if (first === undefined || restore !== undefined) return undefined;
  return releaseAt(first.deadline + steppedMs);
}

/**
 * The messages of one topic that were prefetched and that nobody has begun to handle in time; `undefined` when there are
 * none. `at`: the log's time.
 */
export function findUnbegunMessages(state: QueueState, at: number): UnbegunMessages | undefined {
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
    const isOver = releaseAt(leaseEnd(grant, gapMs)) <= now;
    if (signer === undefined || topic === undefined || !isOver) continue;
    if (!isAheadLease(grant.lengthMs, topic.settings.leaseMs)) continue;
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
