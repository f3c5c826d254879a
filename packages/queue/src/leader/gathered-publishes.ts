import type { Group, GrowingCommand, Outcome } from '@rrmq/raft';
import { encodeCommand } from '../commands/command.ts';
import type { Publish } from '../commands/publish.ts';
import type { NewMessage } from '../message/message.ts';
import type { QueueView } from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';

type Done = (outcome: Outcome<QueueResult>) => void;

/** More than one turn of the event loop usually brings; further messages begin the next command. */
const MESSAGES_MAX = 256;
const BYTES_MAX = 65_536;

/** Refusals that may be the fault of one message: there may be room for the others. */
const REFUSALS_OF_ONE: ReadonlySet<string> = new Set([
  'topic-full',
  'message-too-large',
  'too-many-copies',
]);

/** The messages for one topic, each with its callback. */
class Gathered implements GrowingCommand {
  readonly topic: string;
  readonly messages: NewMessage[] = [];
  readonly callbacks: Done[] = [];
  length = 0;
  /** From now on messages of this topic make another command. */
  readonly close: () => void;

  constructor(topic: string, close: () => void) {
    this.topic = topic;
    this.close = close;
  }

  get parts(): number {
    return this.messages.length;
  }

  add(message: NewMessage, done: Done): void {
    this.messages.push(message);
    this.callbacks.push(done);
    this.length += message.body.length;
    if (this.parts >= MESSAGES_MAX || this.length >= BYTES_MAX) this.close();
  }

  encode(): Buffer {
    this.close();
    return encode(this.topic, this.messages);
  }
}

/**
 * Makes one command of the messages that different calls publish to a topic until it is offered. Encoding, replicating and
 * applying a command costs much more than one more message in it.
 */
export class GatheredPublishes {
  readonly #group: Pick<Group<QueueResult>, 'propose'>;
  readonly #queue: Pick<QueueView, 'topic'>;
  /** Commands that are not offered yet, and so take more messages, by topic. */
  readonly #open = new Map<string, Gathered>();

  constructor(group: Pick<Group<QueueResult>, 'propose'>, queue: Pick<QueueView, 'topic'>) {
    this.#group = group;
    this.#queue = queue;
  }

  /** `done` gets the outcome as if this publish had its own command. It does have one unless it is a single plain message. */
  publish(command: Publish, done: Done): void {
    const { topic, producer, messages } = command;
    const [message] = messages;
    const open = this.#open.get(topic);
    const isPlain =
      producer === undefined && messages.length === 1 && message?.dedupId === undefined;
    if (isPlain && message !== undefined && (open !== undefined || this.#mayGather(topic))) {
      return (open ?? this.#begin(topic)).add(message, done);
    }
    // What comes later stays behind it.
    open?.close();
    return this.#group.propose(encodeCommand(command), done);
  }

  /** A topic that makes room for new messages would not drop those of the same command. */
  #mayGather(topic: string): boolean {
    return this.#queue.topic(topic)?.settings.limits.overflow === 'reject';
  }

  #begin(topic: string): Gathered {
    const gathered = new Gathered(topic, () => {
      if (this.#open.get(topic) === gathered) this.#open.delete(topic);
    });
    this.#open.set(topic, gathered);
    this.#group.propose(gathered, (outcome) => {
      gathered.close();
      this.#ended(gathered, outcome);
    });
    return gathered;
  }

  #ended({ topic, messages, callbacks }: Gathered, outcome: Outcome<QueueResult>): void {
    if (callbacks.length === 1) return callbacks[0]?.(outcome);
    const result = outcome.kind === 'committed' ? outcome.result : undefined;
    if (outcome.kind === 'committed' && result?.ok === true && result.kind === 'published') {
      const { firstSequence } = result;
      callbacks.forEach((done, i) =>
        done({ ...outcome, result: { ...result, firstSequence: firstSequence + i, count: 1 } }),
      );
    } else if (result?.ok === false && REFUSALS_OF_ONE.has(result.code)) {
      callbacks.forEach((done, i) => {
        this.#group.propose(encode(topic, messages.slice(i, i + 1)), done);
      });
    } else {
      for (const done of callbacks) done(outcome);
    }
    return undefined;
  }
}

const encode = (topic: string, messages: readonly NewMessage[]): Buffer =>
  encodeCommand({ kind: 'publish', topic, producer: undefined, messages });
