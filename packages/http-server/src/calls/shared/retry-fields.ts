// Converts retry settings between their JSON form and the form that the queue stores.
import type { NewMessageBody, PeekedBody } from '@rrmq/contract';
import type { NewMessage, RetryOverrides } from '@rrmq/queue';

export const maxFailuresOf = (given: number | 'unlimited' | null): number =>
  typeof given === 'number' ? given : Infinity;

export const maxFailuresBody = (maxFailures: number): number | null =>
  maxFailures === Infinity ? null : maxFailures;

/** Returns the `job` field of a new message. Without an override it is omitted, so that older nodes can read the message. */
export function overridesOf(
  maxFailures: NewMessageBody['maxFailures'],
  backoff: NewMessageBody['backoff'],
): Pick<NewMessage, 'job'> {
  if (maxFailures !== undefined)
    return { job: { ...backoff, maxFailures: maxFailuresOf(maxFailures) } };
  return backoff === undefined || Object.keys(backoff).length === 0 ? {} : { job: backoff };
}

export function overridesBody(
  job: RetryOverrides = {},
): Pick<PeekedBody, 'maxFailures' | 'backoff'> {
  const { maxFailures, initialMs, maxMs, jitter } = job;
  const backoff = {
    ...(initialMs !== undefined && { initialMs }),
    ...(maxMs !== undefined && { maxMs }),
    ...(jitter !== undefined && { jitter }),
  };
  return {
    ...(maxFailures !== undefined && { maxFailures: maxFailuresBody(maxFailures) }),
    ...((initialMs ?? maxMs ?? jitter) !== undefined && { backoff }),
  };
}

/** Returns whether the initial delay does not exceed the maximum. */
export const isOrdered = ({ initialMs = 0, maxMs = Infinity }: RetryOverrides = {}): boolean =>
  initialMs <= maxMs;
