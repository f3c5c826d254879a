// The fields of a publish that brings back a job from an export or a backup. They are never stored as such.
import { flagged, oneOf, optional } from '../bytes/layout.ts';
import type { IncomingMessage } from './incoming-message.ts';
import { DEAD_COPY, type JobFields, ORIGIN, hasJobFields } from './job-fields.ts';

export interface Recovery extends Pick<JobFields, 'origin' | 'deadCopy'> {
  /** The job has been in this topic before, so its subscribers already got their copies. */
  readonly isOwnTopic?: true;
  /** An earlier job of the same list was added with this dedup ID, and must not make this job a duplicate. */
  readonly sharesDedupId?: true;
}

const YES = oneOf([true]);

export const RECOVERY = flagged<Recovery>({
  isOwnTopic: optional(1, YES),
  sharesDedupId: optional(2, YES),
  origin: optional(4, ORIGIN),
  deadCopy: optional(8, DEAD_COPY),
});

/** Returns a recovered message as its topic stores it. */
export function restoreFields(message: IncomingMessage): IncomingMessage {
  const { origin, deadCopy, sharesDedupId } = message.recovery ?? {};
  const job = { ...message.job, ...(origin && { origin }), ...(deadCopy && { deadCopy }) };
  // Only one message can reserve an ID, whereas several unique jobs can have the same one.
  const losesId = sharesDedupId === true && job.dedupUntil === undefined;
  return { ...message, ...(hasJobFields(job) && { job }), ...(losesId && { dedupId: undefined }) };
}

/** Returns a recovered message as a subscriber gets it. A copy has no origin, so that only one job can return there. */
export function withoutRecovery({ recovery: _, ...message }: IncomingMessage): IncomingMessage {
  const { origin: _origin, deadCopy: _deadCopy, ...job } = message.job ?? {};
  return { ...message, job: hasJobFields(job) ? job : undefined };
}

/** Returns whether a topic treats a message as a new publish, which its subscriptions copy. */
export const isForwarded = ({ recovery }: Pick<IncomingMessage, 'recovery'>): boolean =>
  recovery?.isOwnTopic !== true;
