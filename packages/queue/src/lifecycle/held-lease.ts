import { ByteReader } from '../bytes/byte-reader.ts';
import { FIELD, where } from '../bytes/layout.ts';
import { TOKEN_BYTES, TokenSigner, readToken } from '../message/lease-token.ts';
import type { Lease } from '../state/leases/lease-run.ts';
import { leaseEnd } from '../state/leases/leases.ts';
import type { DeliveryId } from '../state/leases/settlements.ts';
import { type QueueState, leaseTime } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';

export const LEASE_TOKEN = where(FIELD, ({ length }) => length === TOKEN_BYTES);

/** Returns the delivery that a token proves. `part` is the position of the delivery, if the token covers a batch. */
export function openToken(
  { secret }: QueueState,
  topic: Topic,
  { token, part }: { readonly token: Buffer; readonly part?: number },
): DeliveryId | undefined {
  const parts = secret && new TokenSigner(secret).open(readToken(new ByteReader(token)));
  if (parts?.topicNumber !== topic.number) return undefined;
  const { sequence, delivery, count } = parts;
  const fits = part === undefined ? count === undefined : part < (count ?? 0);
  return fits ? { sequence: sequence + (part ?? 0), delivery } : undefined;
}

/** Returns the lease of a delivery if the lease is still valid. */
export function heldLease(
  state: QueueState,
  topic: Topic,
  { sequence, delivery }: DeliveryId,
): Lease | undefined {
  const { gapMs } = state;
  const at = leaseTime(state);
  const lease = topic.leases.get(sequence);
  const isHeld = lease?.history.deliveries === delivery && leaseEnd(lease, gapMs) > at;
  return isHeld ? lease : undefined;
}
