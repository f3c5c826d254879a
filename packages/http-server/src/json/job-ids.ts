// Decides which ID a response shows. A redrive or a move puts a job into a new message, but the job keeps its ID.
import { type Versioned, has } from '@rrmq/contract/features';
import { type Message, type QueueView, messageId } from '@rrmq/queue';
import type { JobId } from '@rrmq/queue/internal';

export const idText = ({ topicNumber, sequence }: JobId): string =>
  messageId(topicNumber, sequence);

/** Returns the ID of the job in the message `current`. Below version 25, that is the ID of the message. */
export const selectJobId = (
  cluster: Versioned,
  current: JobId,
  original: JobId | undefined,
): JobId => (original !== undefined && has(cluster, 'stableIds') ? original : current);

export const toJobId = (cluster: Versioned, current: JobId, original: JobId | undefined): string =>
  idText(selectJobId(cluster, current, original));

export const getJobId = (
  cluster: Versioned,
  topicNumber: number,
  { sequence, job }: Pick<Message, 'sequence' | 'job'>,
): string => toJobId(cluster, { topicNumber, sequence }, job?.links?.original);

/** Works like `getJobId` for a message that the caller has not read. */
export function findJobId(queue: QueueView, topicNumber: number, sequence: number): string {
  const current = { topicNumber, sequence };
  return toJobId(queue, current, queue.jobs.linksOf(current)?.original);
}
