import type { ByteReader } from '../bytes/byte-reader.ts';
import { viewOf } from '../bytes/byte-writer.ts';
import { addDeadLetter, mayDeadLetter } from '../lifecycle/dead-letter.ts';
import { addMessage, addRun, removeMessage, unwatchExpiry } from '../lifecycle/transitions.ts';
import { MESSAGES_PER_COMMAND_MAX, PRODUCER_ID_BYTES_MAX } from '../limits.ts';
import {
  type NewRun,
  endsOfRun,
  plainMessage,
  readNewMessage,
  readRun,
  writeNewMessage,
  writeRun,
} from '../message/message-encoding.ts';
import type { DecodedMessage, NewMessage } from '../message/message.ts';
import { type QueueRefusal, type QueueResult, type Repeated, refused } from '../results/result.ts';
import type { ProducerStep } from '../state/producers.ts';
import type { QueueState } from '../state/queue-state.ts';
import { TOPIC_NAME } from '../state/topic-settings.ts';
import { type Topic, liveCount } from '../state/topic.ts';
import { type CommandDefinition, encodeAs, onTopic } from './definition.ts';

export interface Publish {
  readonly kind: 'publish';
  readonly topic: string;
  /** The step of a producer, when a repetition of this command shall be found out. The messages have no `dedupId` then. */
  readonly producer: ProducerStep | undefined;
  /** 1 … `MESSAGES_PER_COMMAND_MAX`, published as one, in this order. */
  readonly messages: readonly NewMessage[];
}

export interface DecodedPublish {
  readonly kind: 'publish';
  readonly topic: string;
  readonly producer: ProducerStep | undefined;
  /** How many messages there are. */
  readonly count: number;
  readonly messages: readonly DecodedMessage[];
  /** All messages as a run, when they are one. */
  readonly run: NewRun | undefined;
  /** An alias of `run`. */
  readonly alike: NewRun | undefined;
}

export const PUBLISH: CommandDefinition<Publish, DecodedPublish> = {
  kind: 'publish',
  number: 2,
  effect: 'grows',
  encode: encodePublish,
  read: readPublish,
  apply: onTopic(publish),
};

function publish(state: QueueState, topic: Topic, command: DecodedPublish): QueueResult {
  const { producer } = command;
  const { number: topicNumber } = topic;
  if (producer !== undefined) {
    const decision = state.producers.judge(topic.slot, producer);
    if (decision.kind === 'refused') return refused(decision.code);
    if (decision.kind === 'duplicate') {
      const { first: firstSequence, count } = decision.answer;
      if (count !== command.count) return refused('step-reused');
      const before = { topicNumber, firstSequence, count, duplicate: true, repeated: [] };
      return { ok: true, kind: 'published', ...before };
    }
  }
  // A run is added all at once: that is ten times as fast.
  const run = topic.settings.ttlMs === undefined ? command.run : undefined;
  const { added, repeated } =
    run === undefined ? deduplicate(state, topic, command.messages) : { added: [], repeated: [] };
  const load = run?.bodies ?? loadOf(added);
  const { count } = load;
  const firstSequence = topic.lastSequence + 1;
  const refusal = count === 0 ? undefined : makeRoom(state, topic, load);
  if (refusal !== undefined) return refused(refusal);
  if (run !== undefined) addRun(state, topic, run);
  for (const message of added) addMessage(state, topic, message);
  if (producer !== undefined) {
    state.producers.remember(topic.slot, producer, { first: firstSequence, count });
  }
  const now = { topicNumber, firstSequence, count, duplicate: false, repeated };
  return { ok: true, kind: 'published', ...now };
}

/** The size of a publish. */
interface Load {
  readonly count: number;
  /** Total size of all message bodies, in bytes. */
  readonly bytes: number;
  /** Size of the largest message body, in bytes. */
  readonly largest: number;
}

function loadOf(messages: readonly DecodedMessage[]): Load {
  let [bytes, largest] = [0, 0];
  for (const { body } of messages) {
    bytes += body.length;
    largest = Math.max(largest, body.length);
  }
  return { count: messages.length, bytes, largest };
}

/** Makes room for new messages as the topic's settings say. Returns the refusal if it cannot. */
function makeRoom(state: QueueState, topic: Topic, load: Load): QueueRefusal | undefined {
  const { maxMessageBytes = Infinity, overflow } = topic.settings.limits;
  if (topic.paused.publishing) return 'paused';
  if (load.largest > maxMessageBytes) return 'message-too-large';
  const room = roomBeside(topic, load);
  if (hasRoom(topic, room)) return undefined;
  if (overflow === 'reject') return 'topic-full';
  return canMakeRoom(topic, room) && drop(state, topic, room) ? undefined : 'topic-full';
}

/** How much the topic may hold besides the new messages. */
interface Room {
  readonly messages: number;
  readonly bytes: number;
}

function roomBeside({ settings }: Topic, { count, bytes }: Load): Room {
  const { maxMessages = Infinity, maxBytes = Infinity } = settings.limits;
  return { messages: maxMessages - count, bytes: maxBytes - bytes };
}

export const hasRoom = (topic: Topic, { messages, bytes }: Room): boolean =>
  liveCount(topic) <= messages && topic.bytes <= bytes;

/** Whether there is room once all is gone that may be dropped: what is ready, but not behind a blocked key. */
function canMakeRoom(topic: Topic, room: Room): boolean {
  const { ready } = topic;
  const { blockedCount, blockedBytes } = ready.keys.counts;
  const messages = liveCount(topic) - (ready.count - blockedCount);
  const bytes = topic.bytes - (ready.bytes - blockedBytes);
  return messages <= room.messages && bytes <= room.bytes;
}

/** Drops messages until there is room; false when there is not after as many as a command may touch. */
function drop(state: QueueState, topic: Topic, room: Room): boolean {
  const { overflow } = topic.settings.limits;
  for (let dropped = 0; dropped < MESSAGES_PER_COMMAND_MAX; dropped += 1) {
    const found = mayDeadLetter(state) ? topic.ready.nextOfLowest() : undefined;
    if (found === undefined) return false;
    const meta = found.message.readHead();
    topic.ready.serve(meta, false);
    unwatchExpiry(state, topic, meta);
    if (overflow === 'dead-letter') {
      addDeadLetter(state, topic, { meta, history: found.history }, 'overflow');
    } else {
      topic.counters.discardedOverflow += 1;
      removeMessage(state, topic, meta);
    }
    if (hasRoom(topic, room)) return true;
  }
  return false;
}

interface Deduplicated {
  /** Messages that are new. */
  readonly added: readonly DecodedMessage[];
  readonly repeated: readonly Repeated[];
}

/** Finds messages whose dedup ids are remembered, or stand before in the same command. */
function deduplicate(
  state: QueueState,
  topic: Topic,
  messages: readonly DecodedMessage[],
): Deduplicated {
  if (messages.every(({ dedupId }) => dedupId === undefined)) {
    return { added: messages, repeated: NONE };
  }
  const added: DecodedMessage[] = [];
  const repeated: Repeated[] = [];
  const earlier = new Map<string, number>();
  for (const [position, message] of messages.entries()) {
    const { dedupId } = message;
    const sequence =
      dedupId === undefined
        ? undefined
        : (earlier.get(dedupId) ?? state.dedup.find(topic.slot, dedupId, state.at));
    if (sequence !== undefined) {
      repeated.push({ position, sequence });
      continue;
    }
    added.push(message);
    if (dedupId !== undefined) earlier.set(dedupId, topic.lastSequence + added.length);
  }
  return { added, repeated };
}

const NONE: readonly Repeated[] = [];

/** Numbers on disk: never reuse one. */
const PublishFlag = { producer: 1, run: 2 } as const;

const ALL_FLAGS = PublishFlag.producer | PublishFlag.run;

/**
 *     | field topic | [flag 1: field producer id | u64 epoch | u64 sequence] | u32 count | messages; flag 2: a run |
 *
 * Messages and runs: `message-encoding.ts`.
 */
function encodePublish({ topic, producer, messages }: Publish): Buffer {
  const ends = endsOfRun(messages);
  const isRun = ends !== undefined;
  const flags = (producer === undefined ? 0 : PublishFlag.producer) | (isRun ? PublishFlag.run : 0);
  return encodeAs(PUBLISH.number, flags, (to) => {
    to.field(topic);
    if (producer !== undefined) to.field(producer.id).u64(producer.epoch).u64(producer.sequence);
    to.u32(messages.length);
    if (isRun) writeRun(to, messages, ends);
    else for (const message of messages) writeNewMessage(to, message);
  });
}

function readPublish(reader: ByteReader, flags: number): DecodedPublish {
  const topic = TOPIC_NAME.read(reader);
  if ((flags & ~ALL_FLAGS) !== 0) reader.fail();
  const producer = (flags & PublishFlag.producer) === 0 ? undefined : readStep(reader);
  const count = reader.u32Within(1, MESSAGES_PER_COMMAND_MAX);
  if ((flags & PublishFlag.run) !== 0) {
    return new PublishedRun(topic, producer, readRun(reader, count));
  }
  const messages: DecodedMessage[] = [];
  while (messages.length < count && !reader.failed) {
    messages.push(readNewMessage(reader, producer !== undefined));
  }
  return { kind: 'publish', topic, producer, count, messages, run: undefined, alike: undefined };
}

function readStep(reader: ByteReader): ProducerStep {
  const id = reader.textWithin(1, PRODUCER_ID_BYTES_MAX);
  return { id, epoch: reader.u64(), sequence: reader.u64From(1) };
}

/** A publish of a run. It makes message objects only on demand. */
class PublishedRun implements DecodedPublish {
  readonly kind = 'publish';
  readonly topic: string;
  readonly producer: ProducerStep | undefined;
  readonly run: NewRun;
  #messages: readonly DecodedMessage[] | undefined;

  constructor(topic: string, producer: ProducerStep | undefined, run: NewRun) {
    this.topic = topic;
    this.producer = producer;
    this.run = run;
  }

  get count(): number {
    return this.run.bodies.count;
  }

  get alike(): NewRun {
    return this.run;
  }

  get messages(): readonly DecodedMessage[] {
    const { contentType, bodies } = this.run;
    return (this.#messages ??= Array.from({ length: bodies.count }, (_, index) =>
      plainMessage(contentType, viewOf(bodies.get(index))),
    ));
  }
}
