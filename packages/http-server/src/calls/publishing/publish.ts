import { BODY_BYTES_MAX, headers } from '@rrmq/contract';
import { BYTES_CODING, listsBytesCoding } from '@rrmq/contract/internal';
import { type QueueView, messageId } from '@rrmq/queue';
import type { ProducerStep, Published } from '@rrmq/queue/internal';
import type { LogTime } from '@rrmq/raft';
import { type Clocks, timeText } from '../../json/message-text.ts';
import { ErrorReply, type Reply, invalidParameter, jsonTextReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import type { Handlers } from '../../request/handler-types.ts';
import { MINIMAL_APPLIED, parseProducer, wantsMinimal } from '../../request/parameters.ts';
import { propose, withIdempotencyKey, withTopic } from '../../request/proposals.ts';
import { commandError } from '../../request/queue-errors.ts';
import { findResult, withFirstResponse } from '../../request/repeats.ts';
import { parseMessageId } from '../../selecting/job-lookup.ts';
import { checkCosts } from './cost-limits.ts';
import { skipsDeadDuplicates } from './dead-duplicates.ts';
import { checkUniqueJobs, withBlocked } from './fan-out.ts';
import { checkTiming } from './message-timing.ts';
import { isList, parseMessages, withTraceContext } from './new-messages.ts';
import { publishLines } from './publish-lines.ts';

const DEDUP_CONFLICT = invalidParameter(
  'dedupId cannot be combined with Producer-* headers, which already deduplicate retries. Use one or the other.',
);

const LINES_WITH_PREDECESSOR = invalidParameter(
  'An NDJSON upload cannot have a predecessor. Send the messages as JSON.',
);

/** Handles all publish formats: one message, a list of messages, raw bytes and NDJSON. */
export const publishMessages: Handlers['publishMessages'] = (call, input) => {
  const { topic, body, query } = input;
  if (body === undefined)
    return query.predecessor === undefined ? publishLines(call, input) : LINES_WITH_PREDECESSOR;
  const parsed = parseMessages(call, topic, body);
  if (parsed instanceof ErrorReply) return parsed;
  const producer = parseProducer(call);
  if (producer instanceof ErrorReply) return producer;
  const messages = withTraceContext(call, parsed);
  const list = body.kind === 'json' && isList(body.value) ? 'messages' : undefined;
  const timingError = checkTiming(call.node, messages, () => topic, list);
  // The topic's delay may have changed since the first attempt of a repeated request.
  if (timingError !== undefined && findResult(call) === undefined) return timingError;
  if (producer !== undefined && messages.some(({ dedupId }) => dedupId !== undefined))
    return DEDUP_CONFLICT;
  const { queue } = call.node;
  const uniqueError = checkUniqueJobs(call.node, topic, messages);
  if (uniqueError !== undefined && findResult(call) === undefined) return uniqueError;
  const costError = checkCosts(call, topic, messages, list);
  if (costError !== undefined && !wasAccepted(call, topic, producer)) return costError;
  const predecessor =
    query.predecessor === undefined ? undefined : parseMessageId(query.predecessor);
  const skipsDead = skipsDeadDuplicates(call, messages) || undefined;
  const command = { kind: 'publish', topic, producer, messages, predecessor, skipsDead } as const;
  const commit = (): undefined =>
    propose(call, withIdempotencyKey(call, command), (result, at) => {
      if (!result.ok) {
        const error = commandError(result, { ...command, idempotencyKey: call.idempotencyKey });
        const { subscriber } = result;
        return subscriber === undefined ? error : withBlocked(error, queue, command, subscriber);
      }
      if (result.kind !== 'published')
        throw new TypeError(`Unexpected result "${result.kind}" for a publish.`);
      const ranges = rangesOf(result, { topic, queue, count: messages.length, at });
      const reply = (first: readonly Range[]) => publishedReply(call, result.topicNumber, first);
      // The time of a duplicate comes from its original, which may be gone when the request is repeated.
      const hasDuplicates = ranges.some(({ duplicate }) => duplicate);
      return hasDuplicates ? withFirstResponse(call, ranges, reply) : reply(ranges);
    });
  return withTopic(call, topic, () => {
    if (producer === undefined) return commit();
    const waitingBytes = waitingBytesOf(call);
    call.node.producerOrder.add({ topic, step: producer, waitingBytes, propose: commit });
    return undefined;
  });
};

/** Returns whether an earlier attempt of this request has taken effect. */
const wasAccepted = (call: Call, topic: string, producer: ProducerStep | undefined): boolean =>
  findResult(call) !== undefined ||
  (producer !== undefined && call.node.queue.obstacles.isRepeatedStep(topic, producer));

const SEQUENCE_WAIT = /(?:^|,)\s*sequence\s*=\s*"?wait"?\s*(?:[,;]|$)/i;

/** Returns the size of a request that asks to wait for its producer's earlier requests, and otherwise `undefined`. */
function waitingBytesOf({
  headers: { prefer = '', 'content-length': length },
}: Call): number | undefined {
  return SEQUENCE_WAIT.test(String(prefer)) ? Number(length ?? BODY_BYTES_MAX) : undefined;
}

/** Details of a publish request that are needed to build its response. */
interface PublishDetails {
  readonly topic: string;
  readonly queue: QueueView;
  /** Number of messages in the command, including duplicates. */
  readonly count: number;
  /** When the command was first applied. */
  readonly at: LogTime;
}

/** Consecutive messages whose results differ only in their sequence numbers. */
interface Range {
  readonly sequence: number;
  count: number;
  readonly publishedAt: number | undefined;
  readonly duplicate: boolean;
  readonly replaced?: true;
  /** Set for the duplicate of a dead letter, which always has a range of its own. */
  readonly deadLetter?: string;
}

/**
 * Builds a response matching `publishedSchema` or `publishedRangesSchema`. The status is 201, or 200 if all messages
 * were duplicates.
 */
function publishedReply(call: Call, topicNumber: number, ranges: readonly Range[]): Reply {
  const { queue } = call.node;
  const status = ranges.every(({ duplicate }) => duplicate) ? 200 : 201;
  // If the client accepts `BYTES_CODING` in responses, tell the client that this node also accepts that encoding in
  // requests (RFC 9110, §12.5.3).
  const { 'accept-encoding': codings } = call.headers;
  const coding = listsBytesCoding(codings) ? [headers.acceptEncoding, BYTES_CODING] : [];
  if (!wantsMinimal(call)) {
    const texts = ranges.map((range) => messagesText(topicNumber, range, queue));
    return jsonTextReply(status, `{"messages":[${texts.join(',')}]}`, coding);
  }
  const texts = ranges.map((range) => rangeText(topicNumber, range, queue));
  return jsonTextReply(status, `{"ranges":[${texts.join(',')}]}`, [...MINIMAL_APPLIED, ...coding]);
}

function rangesOf(result: Published, { topic, queue, count, at }: PublishDetails): Range[] {
  const { firstSequence, duplicate: isRepeated } = result;
  if (!isRepeated && result.repeated.length === 0) {
    return [{ sequence: firstSequence, count, publishedAt: at, duplicate: false }];
  }
  const repeated = new Map(result.repeated.map((each) => [each.position, each]));
  const isSameTopic = queue.topic(topic)?.number === result.topicNumber;
  const findPublishTime = (sequence: number, isDead = false): number | undefined => {
    if (!isSameTopic) return undefined;
    if (!isDead) return queue.message(topic, sequence)?.message.publishedAt;
    // A dead letter may have been moved or redriven. The outbox needs its time to recognize the job of an earlier attempt.
    const message = queue.jobs.find({ topicNumber: result.topicNumber, sequence })?.peeked.message;
    return message?.job?.links?.publishedAt ?? message?.publishedAt;
  };
  const ranges: Range[] = [];
  let next = firstSequence;
  for (let position = 0; position < count; position += 1) {
    const first = repeated.get(position);
    const sequence = first?.sequence ?? next;
    if (first === undefined) next += 1;
    const duplicate = isRepeated || first !== undefined;
    const publishedAt = duplicate ? findPublishTime(sequence, first?.isDead) : at;
    const last = ranges.at(-1);
    if (
      last !== undefined &&
      last.sequence + last.count === sequence &&
      last.publishedAt === publishedAt &&
      last.duplicate === duplicate &&
      last.replaced === first?.replaced &&
      (last.deadLetter ?? first?.isDead) === undefined
    ) {
      last.count += 1;
    } else {
      ranges.push({
        sequence,
        count: 1,
        publishedAt,
        duplicate,
        ...(first?.replaced && { replaced: true }),
        ...(first?.isDead && { deadLetter: messageId(result.topicNumber, sequence) }),
      });
    }
  }
  return ranges;
}

function rangeText(topicNumber: number, range: Range, clocks: Clocks): string {
  const { sequence, count } = range;
  const id = messageId(topicNumber, sequence);
  return `{"id":"${id}","sequence":${sequence},"count":${count}${restText(range, clocks)}`;
}

function messagesText(topicNumber: number, range: Range, clocks: Clocks): string {
  const rest = restText(range, clocks);
  const end = range.sequence + range.count;
  let text = '';
  for (let { sequence } = range; sequence < end; sequence += 1) {
    const id = messageId(topicNumber, sequence);
    text += `${text === '' ? '' : ','}{"id":"${id}","sequence":${sequence}${rest}`;
  }
  return text;
}

function restText({ publishedAt, duplicate, replaced, deadLetter }: Range, clocks: Clocks): string {
  const time = publishedAt === undefined ? '' : `,"publishedAt":"${timeText(publishedAt, clocks)}"`;
  const holder = deadLetter === undefined ? '' : `,"deadLetter":"${deadLetter}"`;
  return `${time},"duplicate":${duplicate}${replaced ? ',"replaced":true' : ''}${holder}}`;
}
