// Converts the options of a job between their JSON form and the form that the queue stores.
import type { NewMessageBody } from '@rrmq/contract/internal';
import type { NewMessage } from '@rrmq/queue';
import type { Cost, RetryOverrides } from '@rrmq/queue/internal';

export const maxFailuresOf = (given: number | 'unlimited' | null): number =>
  typeof given === 'number' ? given : Infinity;

export const maxFailuresBody = (maxFailures: number): number | null =>
  maxFailures === Infinity ? null : maxFailures;

type JobOption = 'maxFailures' | 'maxCrashes' | 'backoff' | 'cost' | 'dedupUntil' | 'onDuplicate';

export interface ParsedMessage extends NewMessage {
  /** Remembers an explicit `onDuplicate: "drop"`, which the queue does not need but which overrides a header. */
  readonly dropsDuplicate?: true;
  /** With `false`, the cost may exceed a limit of the topic. The queue does not store this field. */
  readonly checkCost?: boolean;
  /** The field of the request. `withRecovery` converts it. */
  readonly recovered?: NewMessageBody['recovered'];
}

/** Moves the options of a job into the `job` field. A message without options has no such field. */
export function groupJobOptions<Fields extends Pick<NewMessageBody, JobOption>>(
  fields: Fields,
): Omit<Fields, JobOption> & Pick<ParsedMessage, 'job' | 'dropsDuplicate'> {
  const { maxFailures, maxCrashes, backoff, cost, dedupUntil, onDuplicate, ...rest } = fields;
  const job = {
    ...backoff,
    ...(maxFailures !== undefined && { maxFailures: maxFailuresOf(maxFailures) }),
    ...(maxCrashes !== undefined && { maxCrashes }),
    ...(cost !== undefined && Object.keys(cost).length > 0 && { cost }),
    ...(dedupUntil !== undefined && { dedupUntil }),
    ...(onDuplicate === 'replace' && { onDuplicate }),
  };
  return {
    ...rest,
    ...(Object.keys(job).length > 0 && { job }),
    ...(onDuplicate === 'drop' && { dropsDuplicate: true }),
  };
}

/** Returns the retry fields and the cost in a response. Serializing them omits those that the message does not override. */
export function overridesBody(job: RetryOverrides & { readonly cost?: Cost } = {}) {
  const { maxFailures, maxCrashes, initialMs, maxMs, jitter, cost } = job;
  return {
    maxFailures: maxFailures && maxFailuresBody(maxFailures),
    maxCrashes,
    backoff:
      (initialMs ?? maxMs ?? jitter) === undefined ? undefined : { initialMs, maxMs, jitter },
    cost,
  };
}

/** Returns whether the initial delay does not exceed the maximum. */
export const isOrdered = ({ initialMs = 0, maxMs = Infinity }: RetryOverrides = {}): boolean =>
  initialMs <= maxMs;
