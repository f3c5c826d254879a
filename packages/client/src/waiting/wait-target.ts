import { KEY_BYTES_MAX, type V1ReplyOf } from '@rrmq/contract';
import { topicNameProblem } from '../common/api-schemas.ts';
import { isDedupRef, isShortText } from '../common/job-ref.ts';
import { type CallOptions, TIMER_MS_MAX } from '../common/options.ts';
import type { ApiCaller } from '../transport/api-caller.ts';

/** The job or, without a topic, the flow that a call waits for. */
export type WaitTarget = { readonly topic?: string; id: string };

export type JobOutcome = V1ReplyOf<'getMessage'> | V1ReplyOf<'getResults'>['completed'][number];
export type Outcome = JobOutcome | V1ReplyOf<'getFlow'>;

/** Returns the limits for the requests of waits and watches, which are retried through any outage until the call ends. */
export const untilAborted = (signal: AbortSignal): CallOptions => ({
  signal,
  timeoutMs: TIMER_MS_MAX,
});

/** Replaces a dedup ID with the ID that it refers to, so that a later request cannot find a newer job. */
export function pinId(target: WaitTarget, found: { id: string; originalId?: string }): void {
  if (isDedupRef(target.id)) target.id = found.originalId ?? found.id;
}

/** Returns false for an invalid wait, which would make the node refuse a request that other waits share. */
export const isShareable = ({ topic, id }: WaitTarget): boolean =>
  isShortText(id, 2 * KEY_BYTES_MAX) &&
  (topic === undefined || topicNameProblem(topic) === undefined);

/** Reads one job or flow. Returns `undefined` if it has not finished within `waitMs`. */
export async function pollOne(
  api: ApiCaller,
  params: WaitTarget,
  waitMs: number,
  limits: CallOptions,
): Promise<Outcome | undefined> {
  const name = 'topic' in params ? 'getMessage' : 'getFlow';
  const { body } = await api.pending.runUncounted({ ...limits, isSoftDeadline: true }, (scope) =>
    api.call({ name, params, query: { waitMs }, waitMs }, scope),
  );
  pinId(params, body);
  return ['completed', 'dead', 'failed', 'cancelled'].includes(body.state) ? body : undefined;
}
