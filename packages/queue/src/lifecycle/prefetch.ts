import { LEASE_MS_MAX, LEASE_MS_MIN, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { UnbegunMessages } from '../queue-view.ts';
import { type Lease, LeaseRun } from '../state/lease-run.ts';
import { leaseEnd } from '../state/leases.ts';
import { type QueueState, leaseTime } from '../state/queue-state.ts';
import { TokenSigner } from './lease-token.ts';

/**
 * A message may be leased before anybody begins to handle it. When such a lease ends nothing has failed: the leader
 * releases the message then. The log needs no word for that, so that nodes of all releases agree on what they execute:
 * the length of such a lease is odd, that of any other one even, and it is longer by this reserve, in ms, in which the
 * release comes.
 */
export const AHEAD_RESERVE_MS = 5001;

/** Messages are released so much later than their holders know, in ms: what a holder says in time is executed before. */
const LATE_MS = 250;

/** From then on a message whose lease ends at `endsAt` is to be released, if it was fetched ahead. */
const releaseAt = (endsAt: number): number => endsAt - AHEAD_RESERVE_MS + LATE_MS;

/** What the log says of a lease of so many ms when its message is fetched ahead. */
export function aheadLeaseMs(leaseMs: number): number {
  const longer = Math.min(leaseMs + AHEAD_RESERVE_MS, LEASE_MS_MAX - 1);
  return longer + ((longer + 1) % 2);
}

/** What the log says of a lease of so many ms when its message is handled at once. */
export const handledLeaseMs = (leaseMs: number): number => leaseMs + (leaseMs % 2);

/**
 * Whether the message of a lease was fetched ahead. `leaseMs`: what the topic gives to those who ask for no time of their
 * own. An odd length that is too short comes from a leader of a release before, and is what somebody asked for.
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
 * The messages of one topic that were fetched ahead and that nobody has begun to handle in time; `undefined` when there are
 * none. `at`: the log's time.
 */
export function findUnbegunMessages(state: QueueState, at: number): UnbegunMessages | undefined {
  const { allLeases, places, secret, gapMs, steppedMs } = state;
  const now = leaseTime({ at, steppedMs });
  const signer = secret && new TokenSigner(secret);
  let found:
    | { readonly place: number; readonly topic: string; readonly tokens: Buffer[] }
    | undefined;
  for (const each of allLeases.order) {
    if (releaseAt(each.deadline) > now) break;
    const topic = places.get(each.place);
    const grant = each instanceof LeaseRun ? each.grant : each;
    const isOver = releaseAt(leaseEnd(grant, gapMs)) <= now;
    if (signer === undefined || topic === undefined || !isOver) continue;
    if (!isAheadLease(grant.lengthMs, topic.settings.leaseMs)) continue;
    found ??= { place: each.place, topic: topic.name, tokens: [] };
    if (found.place !== each.place) continue;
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
