// The fields of a publish that brings back a job from an export or a backup. They are never stored as such.
import { flagged, oneOf, optional } from '../bytes/layout.ts';
import { DEAD_COPY, type JobFields, ORIGIN } from './job-fields.ts';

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

/** Returns whether a topic treats a message as a new publish, which its subscriptions copy. */
export const isForwarded = ({ recovery }: { readonly recovery?: Recovery }): boolean =>
  recovery?.isOwnTopic !== true;
