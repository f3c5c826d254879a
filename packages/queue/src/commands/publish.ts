import type { Feature } from '@rrmq/contract/features';
import { assert } from '@rrmq/raft/internal';
import type { ByteReader } from '../bytes/byte-reader.ts';
import { BytePiece } from '../bytes/byte-writer.ts';
import { loadOf } from '../lifecycle/capacity.ts';
import {
  NO_MESSAGES,
  applyDuplicates,
  checkReplacements,
  deduplicate,
  listDeadDuplicates,
} from '../lifecycle/duplicates.ts';
import { freeCapacity } from '../lifecycle/eviction.ts';
import { addWithCopies, makesTooManyCopies, routesOf } from '../lifecycle/fan-out.ts';
import type { Sliced } from '../lifecycle/slices.ts';
import { addMessage, addRun } from '../lifecycle/transitions.ts';
import { MESSAGES_PER_COMMAND_MAX, PRODUCER_ID_BYTES_MAX } from '../limits.ts';
import { type IncomingMessage, decodedOf, plainMessage } from '../message/incoming-message.ts';
import { type JobId, messagesFeature } from '../message/job-fields.ts';
import { readNewMessage, writeNewMessage } from '../message/message-encoding.ts';
import type { DecodedMessage, NewMessage } from '../message/message.ts';
import { type NewRun, endsOfRun, readRun, writeRun } from '../message/new-run.ts';
import { restoreFields } from '../message/recovered-message.ts';
import { RECOVERY, type Recovery } from '../message/recovery.ts';
import { type QueueResult, type Refused, heldByDeadLetter, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import type { ProducerStep } from '../state/dedup/producers.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, liveCount } from '../state/topics/topic.ts';
import { type CommandDefinition, encodeAs, onTopic } from './definition.ts';

export interface Publish {
  readonly kind: 'publish';
  readonly topic: string;
  /**
   * Identifies this publish so that retries can be detected. If this field is set, the messages must not have a
   * `dedupId`.
   */
  readonly producer: ProducerStep | undefined;
  /** 1 to `MESSAGES_PER_COMMAND_MAX` messages, which are published atomically in this order. */
  readonly messages: readonly NewMessage[];
  /** The unique job whose handler publishes the messages. Neither it nor an older job makes them duplicates. */
  readonly predecessor?: JobId | undefined;
  /** Skips each message whose dedup ID belongs to a dead letter. Otherwise, such a message fails the whole command. */
  readonly skipsDead?: true | undefined;
  /** Drops every duplicate within its window, even that of a dead letter, for a client that retries by dedup ID alone. */
  readonly trustsWindow?: true | undefined;
}

type DedupOptions = Pick<Publish, 'predecessor' | 'skipsDead' | 'trustsWindow'>;

export interface DecodedPublish extends DedupOptions {
  readonly kind: 'publish';
  readonly topic: string;
  readonly producer: ProducerStep | undefined;
  /** Number of messages. */
  readonly count: number;
  readonly messages: readonly DecodedMessage[];
  /** The messages as a single batch, if they were encoded as one. */
  readonly run: NewRun | undefined;
  /** An alias of `run`. */
  readonly alike: NewRun | undefined;
}

export const PUBLISH: CommandDefinition<Publish, DecodedPublish> = {
  kind: 'publish',
  number: 2,
  effect: 'grows',
  feature: publishFeature,
  encode: encodePublish,
  read: readPublish,
  apply: onTopic(publish),
};

function publishFeature(command: Publish | DecodedPublish): Feature {
  if (command.skipsDead ?? command.trustsWindow) return 'deadDuplicates';
  const isRun = 'run' in command && command.run !== undefined;
  const messages = isRun
    ? []
    : command instanceof ReadPublish
      ? command.incoming
      : command.messages;
  if (messages.some(isRecovered)) return 'recoveredJobs';
  return command.predecessor === undefined ? messagesFeature(messages) : 'successorJobs';
}

const isRecovered = (message: object): boolean => 'recovery' in message;

function* publish(state: QueueState, topic: Topic, command: DecodedPublish): Sliced<QueueResult> {
  assert(command instanceof ReadPublish, 'a publish command must come from `readPublish`');
  const { producer } = command;
  const { number: topicNumber } = topic;
  if (producer !== undefined) {
    const decision = state.producers.check(topic.slot, producer);
    if (decision.kind === 'refused') return refused(decision.code);
    if (decision.kind === 'duplicate') {
      const { first: firstSequence, count } = decision.result;
      if (count !== command.count) return refused('step-reused');
      const before = { topicNumber, firstSequence, count, duplicate: true, repeated: [] };
      return { ok: true, kind: 'published', ...before };
    }
  }
  // Fast path: adding a batch in one step is ten times faster than adding its messages individually.
  const { ttlMs, delayMs, onCopied } = topic.settings;
  const forwards = topic.subscribers.length > 0 || onCopied === 'remove-all';
  const isPlain = ttlMs === undefined && delayMs === undefined && !forwards;
  const run = isPlain ? command.run : undefined;
  const given = run === undefined ? command.incoming : [];
  const messages = given.some(isRecovered) ? given.map(restoreFields) : given;
  const found =
    run === undefined ? yield* deduplicate(state, topic, messages, command) : NO_MESSAGES;
  const { added, repeated } = found;
  const hasDuplicates = repeated.length > 0;
  const dead =
    hasDuplicates && !command.skipsDead ? listDeadDuplicates(topic, found)[0] : undefined;
  if (dead !== undefined) return heldByDeadLetter(dead.deadLetter);
  const code = hasDuplicates ? yield* checkReplacements(state, topic, found) : undefined;
  if (code !== undefined) return refused(code);
  const count = run?.bodies.count ?? added.length;
  const firstSequence = topic.lastSequence + 1;
  if (count > 0) {
    const refusal = forwards
      ? yield* addWithFanOut(state, topic, added, command.run)
      : yield* addToTopic(state, topic, added, run);
    if (refusal !== undefined) return refusal;
  }
  if (hasDuplicates || found.purged.length > 0) yield* applyDuplicates(state, topic, found);
  if (producer !== undefined) {
    state.producers.remember(topic.slot, producer, { first: firstSequence, count });
  }
  const now = { topicNumber, firstSequence, count, duplicate: false, repeated };
  const result = { ok: true, kind: 'published', ...now } as const;
  const advances = Math.ceil(state.budget.deferred);
  return advances === 0 ? result : { ...result, advances };
}

/**
 * Adds messages to a topic that has no subscribers. Pass the messages either individually in `messages` or as a batch
 * in `run`.
 */
function* addToTopic(
  state: QueueState,
  topic: Topic,
  messages: readonly IncomingMessage[],
  run: NewRun | undefined,
): Sliced<Refused | undefined> {
  noteIfEmpty(topic);
  const refusal = yield* freeCapacity(state, topic, run?.bodies ?? loadOf(messages));
  if (refusal !== undefined) return refused(refusal);
  if (run !== undefined) addRun(state, topic, run);
  for (const message of messages) addMessage(state, topic, message);
  return undefined;
}

/** Adds the messages to a topic and its subscribers. If the messages were published as a batch, `run` is that batch. */
function* addWithFanOut(
  state: QueueState,
  topic: Topic,
  messages: readonly IncomingMessage[],
  run: NewRun | undefined,
): Sliced<Refused | undefined> {
  const routes = routesOf(state, topic, messages);
  if (makesTooManyCopies(routes)) return refused('too-many-copies');
  for (const share of routes.shares) noteIfEmpty(share.topic);
  return yield* addWithCopies(state, routes, run);
}

/** Lets an empty topic skip the lookups for new keys. No message may be between two states, because it would not be counted. */
function noteIfEmpty(topic: Topic): void {
  if (liveCount(topic) === 0) topic.ready.keys.noteNoKeys();
}

/** These numbers are stored on disk, so never reuse one. */
const PublishFlag = {
  producer: 1,
  run: 2,
  predecessor: 4,
  recoveries: 8,
  skipsDead: 16,
  trustsWindow: 32,
} as const;

const ALL_FLAGS = 63;

/**
 * Encodes a publish. See `message-encoding.ts` and `new-run.ts` for the format of messages and batches.
 *
 *     | field topic | [flag 1: field producer ID | u64 epoch | u64 sequence]
 *     | [flag 4: u64 topic number | u64 sequence of the predecessor] | u32 count | messages, or flag 2: batch |
 *
 * With flag 8, each message is followed by its `Recovery`, which can be empty. Flags 16 and 32 have no field.
 */
function encodePublish(command: Publish): Buffer {
  const { topic, producer, messages, predecessor, skipsDead, trustsWindow } = command;
  const hasRecoveries = messages.some(isRecovered);
  const ends = hasRecoveries ? undefined : endsOfRun(messages);
  const isRun = ends !== undefined;
  const flags =
    (producer === undefined ? 0 : PublishFlag.producer) |
    (isRun ? PublishFlag.run : 0) |
    (predecessor === undefined ? 0 : PublishFlag.predecessor) |
    (hasRecoveries ? PublishFlag.recoveries : 0) |
    (skipsDead ? PublishFlag.skipsDead : 0) |
    (trustsWindow ? PublishFlag.trustsWindow : 0);
  return encodeAs(PUBLISH.number, flags, (to) => {
    to.field(topic);
    if (producer !== undefined) to.field(producer.id).u64(producer.epoch).u64(producer.sequence);
    if (predecessor !== undefined) to.u64(predecessor.topicNumber).u64(predecessor.sequence);
    to.u32(messages.length);
    if (isRun) return writeRun(to, messages, ends);
    for (const message of messages) {
      writeNewMessage(to, message);
      if (hasRecoveries) RECOVERY.write(to, message.recovery ?? {});
    }
  });
}

function readPublish(reader: ByteReader, flags: number): DecodedPublish {
  const topic = TOPIC_NAME.read(reader);
  if ((flags & ~ALL_FLAGS) !== 0) reader.fail();
  const producer = (flags & PublishFlag.producer) === 0 ? undefined : readStep(reader);
  const predecessor =
    (flags & PublishFlag.predecessor) === 0
      ? undefined
      : { topicNumber: reader.u64(), sequence: reader.u64() };
  const options: DedupOptions = {
    predecessor,
    skipsDead: (flags & PublishFlag.skipsDead) === 0 ? undefined : true,
    trustsWindow: (flags & PublishFlag.trustsWindow) === 0 ? undefined : true,
  };
  const count = reader.u32Within(1, MESSAGES_PER_COMMAND_MAX);
  const hasRecoveries = (flags & PublishFlag.recoveries) !== 0;
  if ((flags & PublishFlag.run) !== 0) {
    if (hasRecoveries) reader.fail();
    return new ReadPublish(topic, producer, readRun(reader, count), options);
  }
  const messages: IncomingMessage[] = [];
  while (messages.length < count && !reader.failed) {
    const message = readNewMessage(reader, producer !== undefined);
    messages.push(hasRecoveries ? withRecovery(message, RECOVERY.read(reader)) : message);
  }
  if (hasRecoveries && !messages.some(isRecovered)) reader.fail();
  return new ReadPublish(topic, producer, messages, options);
}

const withRecovery = (message: IncomingMessage, recovery: Recovery): IncomingMessage =>
  Object.keys(recovery).length === 0 ? message : { ...message, recovery };

function readStep(reader: ByteReader): ProducerStep {
  const id = reader.textWithin(1, PRODUCER_ID_BYTES_MAX);
  return { id, epoch: reader.u64(), sequence: reader.u64From(1) };
}

/** A decoded publish command. Objects and strings that applying the command does not need are created on demand. */
class ReadPublish implements DecodedPublish {
  readonly kind = 'publish';
  readonly topic: string;
  readonly producer: ProducerStep | undefined;
  readonly predecessor: JobId | undefined;
  readonly skipsDead: true | undefined;
  readonly trustsWindow: true | undefined;
  readonly count: number;
  readonly run: NewRun | undefined;
  #incoming: readonly IncomingMessage[] | undefined;
  #messages: readonly DecodedMessage[] | undefined;

  constructor(
    topic: string,
    producer: ProducerStep | undefined,
    content: NewRun | IncomingMessage[],
    options: DedupOptions,
  ) {
    const isList = Array.isArray(content);
    this.topic = topic;
    this.producer = producer;
    this.predecessor = options.predecessor;
    this.skipsDead = options.skipsDead;
    this.trustsWindow = options.trustsWindow;
    this.count = isList ? content.length : content.bodies.count;
    this.run = isList ? undefined : content;
    this.#incoming = isList ? content : undefined;
  }

  get alike(): NewRun | undefined {
    return this.run;
  }

  get incoming(): readonly IncomingMessage[] {
    return (this.#incoming ??= this.run === undefined ? [] : messagesOf(this.run));
  }

  get messages(): readonly DecodedMessage[] {
    return (this.#messages ??= this.incoming.map(decodedOf));
  }
}

const messagesOf = ({ contentType, bodies }: NewRun): IncomingMessage[] =>
  Array.from({ length: bodies.count }, (_, index) => {
    const { bytes, start, end } = bodies.get(index);
    return plainMessage(contentType, new BytePiece(bytes, start, end));
  });
