// Decides which ID a response shows. A redrive or a move puts a job into a new message, but the job keeps its ID.
import { type Message, type QueueView, messageId } from '@rrmq/queue';
import type { JobId } from '@rrmq/queue/internal';

export const idText = ({ topicNumber, sequence }: JobId): string =>
  messageId(topicNumber, sequence);

/** Returns the ID of the job in the message `current`. */
export const toJobId = (current: JobId, original: JobId | undefined): string =>
  idText(original ?? current);

export const getJobId = (
  topicNumber: number,
  { sequence, job }: Pick<Message, 'sequence' | 'job'>,
): string => toJobId({ topicNumber, sequence }, job?.links?.original);

/** Works like `getJobId` for a message that the caller has not read. */
export function findJobId(queue: QueueView, topicNumber: number, sequence: number): string {
  const current = { topicNumber, sequence };
  return toJobId(current, queue.jobs.linksOf(current)?.original);
}
