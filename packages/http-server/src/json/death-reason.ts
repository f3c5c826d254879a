// Explains the deaths for which no consumer gave a reason. The text is derived when it is read, and is never stored.
import type { JobFields, PeekedMessage } from '@rrmq/queue/internal';

type Death = NonNullable<PeekedMessage['death']>['reason'];

const DEATHS: Readonly<Record<Death, string>> = {
  // A moved or copied job does not store the kind of its last failure.
  failures:
    'The last attempt reported no error. Its lease expired because the worker crashed or stalled, or it was nacked without a reason.',
  rejected: 'The message was rejected.',
  expired: 'The message expired.',
  overflow: 'The message was evicted because the topic was full.',
};

const MOVED =
  'The last attempt reported no error. Its lease expired because the worker crashed or stalled, or it was nacked or rejected without a reason.';

/** Why a subscriber could not accept a copy, by the code in the history of the dead letter. */
const REFUSALS: ReadonlyMap<string, string> = new Map([
  ['paused', 'publishing to it was paused'],
  ['topic-full', 'it was full'],
  ['message-too-large', 'the message was too large'],
]);

const isBlank = (reason: string): boolean => reason.trim() === '';

/** Returns why a dead letter died. The text is never empty. */
export function explainDeath({ death, history, deadChild }: PeekedMessage): string {
  if (deadChild !== undefined)
    return `Child ${JSON.stringify(deadChild.name)} in topic ${JSON.stringify(deadChild.topic)} failed: ${deadChild.reason ?? ''}`;
  const [last, cause = 'failures'] = [history.at(-1), death?.reason];
  const refusal = cause === 'overflow' && last?.kind === 'rejected' && REFUSALS.get(last.reason);
  if (refusal) return `The topic could not accept this copy, because ${refusal}.`;
  // If the message expired or was evicted, its last failure is not the cause.
  if (cause === 'expired' || cause === 'overflow' || last === undefined) return DEATHS[cause];
  if (last.kind === 'lease-expired')
    return history.at(-2)?.kind === 'lease-expired'
      ? 'The lease expired repeatedly, so the job probably crashes or freezes its worker. Check the worker for exits and out-of-memory errors.'
      : 'The lease of the last attempt expired.';
  if (!isBlank(last.reason)) return last.reason;
  return cause === 'failures'
    ? 'The message reached its maximum number of failures.'
    : DEATHS[cause];
}

/** Returns the reason to show for the last entry of a history, if that entry is the failure that the job died of. */
export function explainFatalFailure(peeked: PeekedMessage): string | undefined {
  const cause = peeked.death?.reason;
  return cause === 'failures' || cause === 'rejected' ? explainDeath(peeked) : undefined;
}

/** Returns why a job was moved to a dead-letter topic or, if it has not been moved, why the original of a copy died. */
export function explainOrigin({ origin, deadCopy }: JobFields): string | undefined {
  if (origin !== undefined) return isBlank(origin.reason) ? MOVED : origin.reason;
  return deadCopy && (isBlank(deadCopy.reason) ? DEATHS[deadCopy.death] : deadCopy.reason);
}
