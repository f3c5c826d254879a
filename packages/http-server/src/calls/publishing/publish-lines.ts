import { PassThrough } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { MESSAGES_PER_CALL_MAX, PROBLEM_MEDIA_TYPE, headers } from '@rrmq/contract';
import { newerFeature } from '@rrmq/contract/features';
import {
  type PartlyPublished,
  type PublishedLines,
  problemOf,
  reducedBatchSize,
} from '@rrmq/contract/internal';
import { type NewMessage, type QueueResult, encodeCommand, messageId } from '@rrmq/queue';
import { type Publish, messagesFeature } from '@rrmq/queue/internal';
import type { Outcome, ReadOutcome } from '@rrmq/raft';
import { explainLine } from '../../json/json-reader.ts';
import { parsePublish, stripBom } from '../../json/parse-json.ts';
import { SPACES } from '../../json/value-end.ts';
import { checkFeature } from '../../node/cluster-version.ts';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import {
  ErrorReply,
  type Reply,
  headOf,
  invalidBody,
  invalidParameter,
  jsonReply,
} from '../../replies/reply.ts';
import type { MaybeReply, Call } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { groupError } from '../../request/leader-errors.ts';
import { PRODUCER_HEADERS } from '../../request/parameters.ts';
import { undelayedCount } from '../../request/proposals.ts';
import { commandError, unknownTopic } from '../../request/queue-errors.ts';
import { BODY_BUDGET_EXCEEDED } from '../../wire/request-body.ts';
import { checkCosts } from './cost-limits.ts';
import { skipsDeadDuplicates } from './dead-duplicates.ts';
import { checkUniqueJobs } from './fan-out.ts';
import {
  type HeaderFields,
  SHARED_DEDUP_ID,
  parseHeaderFields,
  withHeaderFields,
} from './header-fields.ts';
import { checkTiming } from './message-timing.ts';
import { parseMessage, withDebounceKey, withTraceContext } from './new-messages.ts';
import { isRecovered, withRecovery } from './recovered-jobs.ts';

/** Number of bytes read ahead while a batch is being committed. This also bounds the size of the next batch. */
const READ_AHEAD_BYTES = 1_048_576;

const IDEMPOTENCY_UNSUPPORTED = invalidParameter(
  `An NDJSON publish does not support ${headers.idempotencyKey} or Producer-* headers. Set a dedupId on each line instead.`,
);

const IDEMPOTENCY_HEADERS = [headers.idempotencyKey.toLowerCase(), ...PRODUCER_HEADERS];

/**
 * Publishes an NDJSON upload of any length, one message per line. If the client disconnects, lines that have already
 * arrived may still be published.
 */
export async function publishLines(
  call: Call,
  input: Input<'publishMessages'>,
): Promise<MaybeReply> {
  const { request, node } = call;
  call.clearDeadline(); // each batch has its own deadline
  if (IDEMPOTENCY_HEADERS.some((name) => call.headers[name] !== undefined))
    return IDEMPOTENCY_UNSUPPORTED;
  // Report an unknown topic before reading the body.
  if (!node.queue.has(input.topic)) {
    const outcome = await new Promise<ReadOutcome>((resolve) => node.group.read(resolve));
    if (outcome.kind === 'refused') return groupError(call, outcome.reason);
    if (!node.queue.has(input.topic)) return unknownTopic(input.topic);
  }
  const fields = parseHeaderFields(call, input.topic);
  if (fields instanceof ErrorReply) return fields;
  if (fields?.dedupId !== undefined) return SHARED_DEDUP_ID;
  const upload = new LineUpload(call, input, fields);
  const unwatch = node.openCalls.add(request, (why) => (upload.revoked = why));
  const readAhead = new PassThrough({ highWaterMark: READ_AHEAD_BYTES });
  call.onDone(() => readAhead.destroy());
  try {
    return await upload.run(request.pipe(readAhead));
  } catch (error) {
    if (!request.destroyed) throw error;
    return undefined;
  } finally {
    request.unpipe(readAhead);
    unwatch();
  }
}

interface Batch {
  readonly messages: readonly NewMessage[];
  /** Number of lines in the batch, including blank ones. */
  readonly lines: number;
  /** If the line that follows the batch is invalid, the error for that line. */
  readonly lineError: ErrorReply | undefined;
}

/**
 * Publishes lines in order as they arrive. Each batch consists of the lines received since the previous batch. Only one
 * chunk and one partial line are held in memory.
 */
class LineUpload {
  readonly #call: Call;
  readonly #input: Input<'publishMessages'>;
  readonly #fields: HeaderFields | undefined;
  readonly #done: PublishedLines = { lines: 0, published: 0, duplicates: 0 };
  /** Number of lines whose outcome is unknown. These lines directly follow the completed lines. */
  #uncertain = 0;
  /** Set when the client loses access. No further batches are published. */
  revoked: ErrorReply | undefined;
  /** Size of the partial line that is currently counted in `BodyBudget`. */
  #heldBytes = 0;
  /** Maximum number of lines per batch. It is reduced when a batch exceeds the fan-out limit. */
  #linesMax = MESSAGES_PER_CALL_MAX;

  constructor(call: Call, input: Input<'publishMessages'>, fields: HeaderFields | undefined) {
    this.#fields = fields;
    this.#call = call;
    this.#input = input;
  }

  /** Resolves to the reply when all lines are published or an error occurs. Rejects if the upload is interrupted. */
  async run(upload: AsyncIterable<Buffer>): Promise<Reply> {
    const splitter = new LineSplitter();
    try {
      for await (const chunk of upload) {
        const failure =
          (await this.#publishAll(splitter.push(chunk))) ?? this.#hold(splitter.partialBytes);
        if (failure !== undefined) return this.#stoppedBy(failure);
      }
      const failure = await this.#publishAll(splitter.finish());
      if (failure !== undefined) return this.#stoppedBy(failure);
      return jsonReply(this.#done.published > 0 ? 201 : 200, this.#done);
    } finally {
      this.#hold(0);
    }
  }

  /**
   * Counts a partially received line against the node's memory limit for request bodies. Returns an error if the line
   * is too large or that limit is exceeded.
   */
  #hold(bytes: number): ErrorReply | undefined {
    const { bodyBudget, limits } = this.#call.node;
    const bytesMax = limits.bodyBytesMax;
    bodyBudget.bytes += bytes - this.#heldBytes;
    this.#heldBytes = bytes;
    if (bytes > bytesMax) {
      const line = this.#done.lines + 1;
      return new ErrorReply(
        'body-too-large',
        `Line ${line} exceeds the limit of ${bytesMax} bytes.`,
      );
    }
    return bytes > 0 && bodyBudget.bytes > bodyBudget.bytesMax ? BODY_BUDGET_EXCEEDED : undefined;
  }

  async #publishAll(lines: readonly Buffer[]): Promise<ErrorReply | undefined> {
    for (let from = 0; from < lines.length;) {
      if (this.revoked !== undefined) return this.revoked;
      const batch = this.#nextBatch(lines, from);
      const failure = batch.messages.length === 0 ? undefined : await this.#publish(batch);
      if (failure?.code === 'too-many-copies' && batch.lines > 1) {
        this.#linesMax = reducedBatchSize(batch.lines);
        continue;
      }
      if (failure !== undefined) return failure;
      from += batch.lines;
      this.#done.lines += batch.lines;
      if (batch.lineError !== undefined) return batch.lineError;
    }
    return undefined;
  }

  /** Collects as many lines as fit in one command, stopping at the first invalid line. */
  #nextBatch(lines: readonly Buffer[], from: number): Batch {
    const messages: NewMessage[] = [];
    let count = 0;
    for (const bytes of lines.slice(from, from + this.#linesMax)) {
      const line = stripBom(bytes);
      if (!isEmpty(line)) {
        const parsed = this.#parse(line);
        if (parsed instanceof ErrorReply) {
          const number = this.#done.lines + count + 1;
          const lineError = new ErrorReply(parsed.code, `Line ${number}: ${parsed.detail}`);
          return { messages, lines: count, lineError };
        }
        messages.push(parsed);
      }
      count += 1;
    }
    return { messages: withTraceContext(this.#call, messages), lines: count, lineError: undefined };
  }

  #parse(line: Buffer): NewMessage | ErrorReply {
    const json = parsePublish(line);
    if (json.kind === 'malformed') return new ErrorReply('malformed-json', explainLine(line));
    if (json.kind === 'over-limit') return invalidBody(json.text);
    let message = parseMessage(json.value);
    if (!(message instanceof ErrorReply) && isRecovered(message))
      message = withRecovery(this.#call, this.#input.topic, message);
    if (this.#fields !== undefined && !(message instanceof ErrorReply))
      message = withHeaderFields(message, this.#fields);
    if (message instanceof ErrorReply) return message;
    const { node } = this.#call;
    // Batches are not sent through `propose`, which checks the version of other commands.
    const refusal =
      (message.job ?? message.recovery) &&
      (checkFeature(
        node,
        newerFeature(message.recovery ? 'recoveredJobs' : 'base', messagesFeature([message])),
      ) ??
        checkUniqueJobs(node, this.#input.topic, [message]) ??
        checkCosts(this.#call, this.#input.topic, [message]));
    return (
      refusal ?? checkTiming(node, [message], () => this.#input.topic) ?? withDebounceKey(message)
    );
  }

  /** Publishes a batch. Retries transient errors, including backpressure when the store cannot keep up. */
  async #publish({ messages, lines }: Batch): Promise<ErrorReply | undefined> {
    const { topic, waitMs } = this.#input;
    const { leaderChanges, limits } = this.#call.node;
    const skipsDead = skipsDeadDuplicates(this.#call, messages) || undefined;
    const command: Publish = { kind: 'publish', topic, producer: undefined, messages, skipsDead };
    const bytes = encodeCommand(command);
    const giveUpAtMs = performance.now() + waitMs;
    for (;;) {
      const outcome = await this.#propose(command, bytes);
      if (outcome.kind === 'committed') return this.#count(outcome.result);
      if (outcome.kind === 'unknown') {
        this.#uncertain = lines;
        return NOT_COMMITTED_IN_TIME;
      }
      const { reason } = outcome;
      const needsLeaderChange = leaderChanges.isRetryable(reason);
      const shouldGiveUp = performance.now() > giveUpAtMs || this.#call.isDone;
      if (shouldGiveUp || !(needsLeaderChange || reason === 'overloaded'))
        return groupError(this.#call, reason);
      if (needsLeaderChange) await new Promise<void>((resolve) => leaderChanges.next(resolve));
      else await pause(limits.retryMs);
    }
  }

  #propose(command: Publish, bytes: Buffer): Promise<Outcome<QueueResult>> {
    const { group, receives } = this.#call.node;
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve({ kind: 'unknown' }), this.#input.waitMs);
      group.propose(bytes, (outcome) => {
        clearTimeout(timer);
        resolve(outcome);
      });
      receives.publishing(command.topic, undelayedCount(command));
    });
  }

  #count(result: QueueResult): ErrorReply | undefined {
    if (!result.ok) return commandError(result, { kind: 'publish', topic: this.#input.topic });
    if (result.kind !== 'published')
      throw new TypeError(`Unexpected result "${result.kind}" for a publish.`);
    this.#done.published += result.count;
    this.#done.duplicates += result.repeated.length;
    const replaced = result.repeated.filter((each) => each.replaced).length;
    if (replaced > 0) this.#done.replaced = (this.#done.replaced ?? 0) + replaced;
    for (const { sequence } of result.repeated.filter(({ isDead }) => isDead)) {
      this.#done.deadDuplicates = (this.#done.deadDuplicates ?? 0) + 1;
      // An upload can have any length, so the list is bounded.
      const listed = (this.#done.deadLetters ??= []);
      if (listed.length < MESSAGES_PER_CALL_MAX)
        listed.push(messageId(result.topicNumber, sequence));
    }
    return undefined;
  }

  /**
   * Builds the reply for an upload that stopped early. If any lines may have been published, the reply is a
   * `partly-published` error, so that the client does not resend those lines.
   */
  #stoppedBy(error: ErrorReply): Reply {
    const uncertain = this.#uncertain;
    const { published, duplicates } = this.#done;
    if (published + duplicates + uncertain === 0) return error;
    const { code: reason, outcome, detail } = problemOf(error.code, error.detail);
    const { lines: count } = this.#done;
    const done = count === 1 ? '1 line' : `${count} lines`;
    const next = uncertain === 0 ? ` To continue, resend from line ${count + 1}.` : '';
    const body: PartlyPublished = {
      ...problemOf(
        'partly-published',
        `Publishing stopped after ${done} (${reason}).${next} ${detail}`,
      ),
      outcome,
      ...this.#done,
      uncertain,
      reason,
    };
    const text = JSON.stringify(body);
    return { status: body.status, head: headOf(PROBLEM_MEDIA_TYPE, text), body: text };
  }
}

/** Returns whether a line contains only whitespace, such as a carriage return. */
const isEmpty = (line: Buffer): boolean => line.every((byte) => SPACES.includes(byte));

const LINE_END = 0x0a;

/** Splits a byte stream into lines. */
class LineSplitter {
  #partialLine: Buffer[] = [];
  #partialBytes = 0;

  /** Size of the incomplete last line. */
  get partialBytes(): number {
    return this.#partialBytes;
  }

  /** Returns the lines completed by this chunk, without their line feeds. */
  push(chunk: Buffer): Buffer[] {
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = chunk.indexOf(LINE_END); end !== -1; end = chunk.indexOf(LINE_END, start)) {
      lines.push(this.#completeLine(chunk.subarray(start, end)));
      start = end + 1;
    }
    if (start < chunk.length) this.#keep(chunk.subarray(start));
    return lines;
  }

  /** Returns the last line if it has no trailing line feed. */
  finish(): Buffer[] {
    return this.#partialBytes === 0 ? [] : [this.#completeLine(Buffer.alloc(0))];
  }

  #keep(part: Buffer): void {
    this.#partialLine.push(part);
    this.#partialBytes += part.length;
  }

  #completeLine(end: Buffer): Buffer {
    if (this.#partialBytes === 0) return end;
    const line = Buffer.concat([...this.#partialLine, end]);
    this.#partialLine = [];
    this.#partialBytes = 0;
    return line;
  }
}
