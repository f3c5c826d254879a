import { REASON_BYTES_MAX } from '@rrmq/contract';
import { has } from '../../common/features.ts';
import type { SettlementOf } from '../../handlers/settlements.ts';
import type { StoredMessage } from '../../messages/stored-message.ts';
import type { ApiCaller } from '../../transport/api-caller.ts';
import { fetchVersion } from '../../transport/feature-support.ts';

/** JSON can need six bytes for a character, and the other text is shorter than the reason's limit. */
const BYTES_MAX = 7 * REASON_BYTES_MAX;

/** Adds the reason for a missing result to an ack, unless the cluster might refuse the ack because of that. */
export function withDroppedResult<Owner>(
  ack: SettlementOf<Owner>,
  api: ApiCaller,
  dropped: StoredMessage['droppedResult'],
): SettlementOf<Owner> {
  if (ack.kind !== 'ack' || dropped === undefined) return ack;
  const { members = '', bytes = 0, topics = [], validation } = ack.payload ?? {};
  const json = JSON.stringify({ ...dropped, reason: dropped.reason.slice(0, REASON_BYTES_MAX) });
  const explain = async (): Promise<unknown> => {
    // A failed ack would repeat the job, which is worse than a missing explanation.
    const version = await fetchVersion(api, 'droppedResults').catch(() => 0);
    if (has(version, 'droppedResults')) payload.members += `,"droppedResult":${json}`;
    return validation;
  };
  const payload = {
    members,
    bytes: bytes + BYTES_MAX,
    hasLargeResult: false,
    topics,
    validation: explain(),
  };
  payload.validation.catch(() => undefined);
  return { ...ack, payload };
}
