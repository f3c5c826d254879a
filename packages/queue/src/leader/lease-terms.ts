import { has } from '@rrmq/contract/features';
import { PREFETCH_RESERVE_MS, formerLeaseTerms } from '../compat/odd-leases.ts';

/** Returns the fields of a `receive` command or an `extend` settlement that ask for a lease at a cluster version. */
export function leaseTerms(
  version: number,
  leaseMs: number | undefined,
  isPrefetch: boolean,
): { readonly leaseMs?: number; readonly prefetch?: true } {
  if (!has(version, 'prefetchFlag')) return formerLeaseTerms(leaseMs, isPrefetch);
  return {
    ...(leaseMs === undefined ? {} : { leaseMs }),
    ...(isPrefetch ? { prefetch: true } : {}),
  };
}

/** Returns how much longer than requested the lease on a prefetched message lasts at a cluster version. */
export const prefetchReserveMs = (version: number): number =>
  has(version, 'prefetchFlag') ? 0 : PREFETCH_RESERVE_MS;
