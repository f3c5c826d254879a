import type { Delivery } from '@rrmq/client';
import { type TopicSettingsBody, inheritBackoffCap } from '@rrmq/contract/internal';

/** After this many doublings, any nonzero delay exceeds the longest backoff. */
const DOUBLINGS_MAX = 64;

/** Computes the delay that the cluster would apply if this delivery failed, including random jitter. */
export function computeBackoffMs(
  { backoff }: TopicSettingsBody,
  { backoff: own = {}, failures }: Delivery,
): number {
  const { initialMs = backoff.initialMs, jitter = backoff.jitter ?? 0 } = own;
  const maxMs =
    own.maxMs ??
    (own.initialMs === undefined ? backoff.maxMs : inheritBackoffCap(initialMs, backoff.maxMs));
  const delayMs = Math.min(initialMs * 2 ** Math.min(failures, DOUBLINGS_MAX), maxMs);
  return delayMs - Math.round(delayMs * jitter * Math.random());
}
