// Resolves the ID in a request to the job's current message, which a redrive or a move may have put in another topic.
import { KEY_BYTES_MAX } from '@rrmq/contract';
import { DEDUP_PREFIX } from '@rrmq/contract/internal';
import type { QueueResult, QueueView } from '@rrmq/queue';
import { type FoundJob, type JobId, type PlainCommand, isParked } from '@rrmq/queue/internal';
import { forbidden } from '../access/guard.ts';
import { ErrorReply } from '../replies/reply.ts';
import type { Call, MaybeReply } from '../request/call.ts';
import { findFirstReply, refuseOnce } from '../request/first-responses.ts';
import { confirm, propose, withIdempotencyKey } from '../request/proposals.ts';
import { unknownMessage, unknownTopic } from '../request/queue-errors.ts';
import { findResult } from '../request/repeats.ts';
import { findStoredRequest } from '../request/request-hash.ts';

/** Parses an ID of the form `<topic number>-<sequence>`. Returns `undefined` if the ID is malformed. */
export function parseMessageId(text: string): JobId | undefined {
  const parts = /^(\d{1,15})-(\d{1,15})$/.exec(text);
  return parts === null ? undefined : { topicNumber: Number(parts[1]), sequence: Number(parts[2]) };
}

/** Returns the dedup ID in a reference such as `dedup:order-7`, or `undefined` for any other text. */
export function parseDedupId(text: string): string | undefined {
  const dedupId = text.startsWith(DEDUP_PREFIX) ? text.slice(DEDUP_PREFIX.length) : '';
  return dedupId === '' || Buffer.byteLength(dedupId) > KEY_BYTES_MAX ? undefined : dedupId;
}

export function isJobReference(text: string): boolean {
  const { topicNumber = 0, sequence = 0 } = parseMessageId(text) ?? {};
  return (topicNumber > 0 && sequence > 0) || parseDedupId(text) !== undefined;
}

export const currentIdOf = ({ topicNumber, peeked }: FoundJob): JobId => ({
  topicNumber,
  sequence: peeked.message.sequence,
});

export const originalIdOf = (found: FoundJob): JobId =>
  found.peeked.message.job?.links?.original ?? currentIdOf(found);

/**
 * Finds a job that was published to `topic`, that is in `topic` now, or that `topic` has moved to a dead-letter topic.
 * With `withRecent`, the job may have just been removed.
 */
export function lookUpJob(
  queue: QueueView,
  topic: string,
  reference: string,
  withRecent = false,
): FoundJob | undefined {
  const { jobs } = queue;
  const dedupId = parseDedupId(reference);
  const id = dedupId === undefined ? parseMessageId(reference) : jobs.idOf(topic, dedupId);
  const found = id && (jobs.find(id, topic) ?? (withRecent ? jobs.recent(id) : undefined));
  const number = queue.topic(topic)?.number;
  if (found === undefined || id?.topicNumber === number || found.topicNumber === number)
    return found;
  const { job } = found.peeked.message;
  return isParked(found.topicNumber, job) && job?.origin?.topic === topic ? found : undefined;
}

/** Looks up the job in the request's path for reading. */
export function findJob(
  { node: { queue }, grant, params: { id = '' } }: Call,
  topic: string,
): FoundJob | ErrorReply {
  if (!queue.has(topic)) return unknownTopic(topic);
  const found = lookUpJob(queue, topic, id);
  if (found === undefined) return unknownMessage(topic, id);
  return grant.may('read', found.topic) ? found : forbidden('read', found.topic);
}

/** The message that a command addresses. */
export interface JobLocation extends JobId {
  readonly topic: string;
}

interface JobChange {
  readonly topic: string;
  /** The scope that the client needs on the topic that holds the job. */
  readonly scope: 'control' | 'publish';
  /** Validates what only the leader can validate. Invalid input is reported even if the job does not exist. */
  checkInput?(): ErrorReply | undefined;
  commandFor(location: JobLocation): PlainCommand | ErrorReply;
  /** Builds the response. `location` is where the job was when the command was proposed. */
  replyTo(result: QueueResult, location: JobLocation): MaybeReply;
}

/** Proposes a command for the job in the request's path, and starts again if the job moves before the command is applied. */
export function changeJob(call: Call, change: JobChange): MaybeReply {
  const { queue } = call.node;
  const { topic, scope } = change;
  const { id = '' } = call.params;
  if (!isJobReference(id)) return unknownMessage(topic, id);
  const attempt = (): MaybeReply => {
    // A result stored before `repeatedResponses` is recognized only by its command, even if the topic has been deleted.
    const mayRepeat = findStoredRequest(call) !== undefined;
    const early = change.checkInput?.() ?? (mayRepeat ? findFirstReply(call) : undefined);
    if (early !== undefined) return early;
    const found = lookUpJob(queue, topic, id);
    const location = found
      ? { topic: found.topic, ...currentIdOf(found) }
      : { topic, ...(parseMessageId(id) ?? NO_JOB) };
    const repeated = mayRepeat ? findResult(call) : undefined;
    if (repeated !== undefined) return change.replyTo(repeated, location);
    if (found === undefined && !mayRepeat && queue.restoring() === undefined) {
      const missing = queue.has(topic) ? unknownMessage(topic, id) : unknownTopic(topic);
      // Unlike an ID, a dedup ID can name a newer job by the time that the request is repeated.
      // A signal or a replay only adds work, so its sender may try again until the job exists.
      const mayHitNewer = call.route.row.method !== 'POST' && parseDedupId(id) !== undefined;
      return mayHitNewer
        ? refuseOnce(call, missing, (result) => change.replyTo(result, location))
        : missing;
    }
    const command = call.grant.may(scope, location.topic)
      ? change.commandFor(location)
      : forbidden(scope, location.topic);
    if (command instanceof ErrorReply) return command;
    return propose(call, withIdempotencyKey(call, command), (result) => {
      const mayHaveMoved = found !== undefined && !result.ok && result.code === 'unknown-message';
      const hasLeft =
        mayHaveMoved && queue.message(location.topic, location.sequence) === undefined;
      if (hasLeft && !call.isDone) return attempt();
      return findFirstReply(call) ?? change.replyTo(result, location);
    });
  };
  return confirm(call, attempt);
}

/** An ID that no job has. */
const NO_JOB: JobId = { topicNumber: Number.MAX_SAFE_INTEGER, sequence: 1 };
