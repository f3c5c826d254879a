// Refuses a retry whose first attempt the cluster may have forgotten, because its handler would run
// it as a new request. See `docs/decisions/0054-one-rule-for-repeats.md`.
import { type V1EndpointName, headers } from '@rrmq/contract';
import { ErrorReply } from '../replies/reply.ts';
import type { Call, MaybeReply } from './call.ts';
import { readParameter } from './parameters.ts';
import { confirm, retryOrFail } from './proposals.ts';
import { isPublishing, toStoredKey } from './request-hash.ts';

const PRODUCER_ID = headers.producerId.toLowerCase();

/** Allows for the retry's time on the network, and for log time that runs slightly fast. */
const SLACK_MS = 5000;

/**
 * The calls that only set or end a pause. Scripts send them right after a restore, where the margin would refuse their
 * retries. They need no margin there, because a delayed retry does no more than a delayed first attempt would.
 */
const PAUSE_CALLS: ReadonlySet<string> = new Set<V1EndpointName>([
  'pauseTopic',
  'resumeTopic',
  'pauseSchedule',
  'resumeSchedule',
  'resumeRestored',
]);

export const FORGOTTEN = new ErrorReply(
  'request-forgotten',
  'The cluster no longer knows whether the first attempt of this request took effect, so it did not run the request again. Check the current state before you send a new request.',
);

/**
 * Calls the handler of a `keyed` endpoint, unless the request is a retry that could take effect
 * twice. `waitMs` is the request's timeout.
 */
export function unlessForgotten(
  call: Call,
  waitMs: number,
  handle: () => MaybeReply | Promise<MaybeReply>,
): MaybeReply | Promise<MaybeReply> {
  const { idempotencyKey: key, node } = call;
  if (key === undefined) return handle();
  const ageMs = readParameter(call, 'idempotencyAgeMs');
  if (ageMs instanceof ErrorReply) return ageMs;
  if (ageMs === undefined || isSafeToRepeat(call)) return handle();
  // The retry may have waited on a follower before it arrived, and its command may wait after the check.
  const marginMs = waitMs + SLACK_MS;
  const sentMs = performance.now() - ageMs - marginMs;
  const allowed = new Promise<void>((resolve) => {
    const check = (): MaybeReply => {
      const now = node.group.logTime();
      if (now === undefined) {
        const reason = node.group.status().role === 'leader' ? 'unconfirmed' : 'not-leader';
        retryOrFail(call, reason, () => confirm(call, check));
        return undefined;
      }
      const sentAt = now - (performance.now() - sentMs);
      const isForgotten = node.queue.mayHaveForgotten({
        key: toStoredKey(call, key),
        isTraffic: isPublishing(call),
        sentAt,
        ...(PAUSE_CALLS.has(call.route.name) && { statedAt: sentAt + marginMs }),
        now,
        appliedBy: now + marginMs,
      });
      if (isForgotten) return FORGOTTEN;
      resolve();
      return undefined;
    };
    confirm(call, check);
  });
  return allowed.then(handle);
}

/** A dry run changes nothing, and the cluster applies a producer's sequence number at most once. */
function isSafeToRepeat(call: Call): boolean {
  const { row } = call.route;
  const parameters = ('parameters' in row && row.parameters) || [];
  if (parameters.includes('producerId')) return call.headers[PRODUCER_ID] !== undefined;
  return parameters.includes('dryRun') && readParameter(call, 'dryRun') === 'true';
}
