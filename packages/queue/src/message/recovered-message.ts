// Turns a recovered job into the messages that its topic and the topic's subscribers store.
import type { IncomingMessage } from './incoming-message.ts';
import { hasJobFields } from './job-fields.ts';

/** Returns a recovered message as its topic stores it. */
export function restoreFields(message: IncomingMessage): IncomingMessage {
  const { origin, deadCopy, sharesDedupId } = message.recovery ?? {};
  const job = { ...message.job, ...(origin && { origin }), ...(deadCopy && { deadCopy }) };
  // Only one message can reserve an ID, whereas several unique jobs can have the same one.
  const losesId = sharesDedupId === true && job.dedupUntil === undefined;
  return { ...message, ...(hasJobFields(job) && { job }), ...(losesId && { dedupId: undefined }) };
}

/** Returns a recovered message as a subscriber gets it. A copy has no origin, so that only one job can return there. */
export function withoutRecovery(recovered: IncomingMessage): IncomingMessage {
  const { recovery: _recovery, ...message } = recovered;
  const { origin: _origin, deadCopy: _deadCopy, ...job } = message.job ?? {};
  return { ...message, job: hasJobFields(job) ? job : undefined };
}
