import type { Group, GrowingCommand, Outcome } from '@rrmq/raft';
import { encodeCommand } from '../commands/command.ts';
import type { Publish } from '../commands/publish.ts';
import type { NewMessage } from '../message/message.ts';
import type { QueueResult } from '../results/result.ts';
import type { QueueView } from '../views/queue-view.ts';

type Done = (outcome: Outcome<QueueResult>) => void;

/** Maximum number of messages per batch. This is more than usually arrive in one event loop iteration. */
const MESSAGES_MAX = 256;
const BYTES_MAX = 65_536;
/** Maximum number of fan-out copies per batch. The slowest copies take about 10 µs each. */
const COPIES_MAX = 2000;

/** Maximum number of `advance` commands that a publish waits for. They cover one eviction for every possible copy. */
const AWAITED_ADVANCES_MAX = 11;

/** Errors that a single message can cause. The other messages in the batch may still succeed on their own. */
const PER_MESSAGE_ERRORS: ReadonlySet<string> = new Set([
  'topic-full',
  'message-too-large',
  'too-many-copies',
]);

/** A pending batch of messages for one topic, with a callback for each message. */
class PendingBatch implements GrowingCommand {
  readonly topic: string;
  readonly messages: NewMessage[] = [];
  readonly callbacks: Done[] = [];
  length = 0;
  /** Closes the batch, so that later messages for the topic start a new command. */
  readonly close: () => void;

  readonly #partsMax: number;

  constructor(topic: string, partsMax: number, close: () => void) {
    this.topic = topic;
    this.#partsMax = partsMax;
    this.close = close;
  }

  get parts(): number {
    return this.messages.length;
  }

  add(message: NewMessage, done: Done): void {
    this.messages.push(message);
    this.callbacks.push(done);
    this.length += message.body.length;
    if (this.parts >= this.#partsMax || this.length >= BYTES_MAX) this.close();
  }

  encode(): Buffer {
    this.close();
    return encode(this.topic, this.messages);
  }
}

/**
 * Combines concurrent publishes to the same topic into one command. A batch accepts messages until Raft appends the
 * batch to the log. Encoding, replicating and applying a separate command costs much more than adding a message to a
 * batch.
 */
export class PublishBatcher {
  readonly #group: Pick<Group<QueueResult>, 'propose'>;
  readonly #queue: Pick<QueueView, 'topic' | 'subscriberCount'>;
  /** The batches that are not in the log yet and still accept messages, keyed by topic. */
  readonly #open = new Map<string, PendingBatch>();

  constructor(
    group: Pick<Group<QueueResult>, 'propose'>,
    queue: Pick<QueueView, 'topic' | 'subscriberCount'>,
  ) {
    this.#group = group;
    this.#queue = queue;
  }

  /**
   * Proposes a publish command and calls `done` with that command's own outcome, even if the command was batched. A
   * command is batched only if it has a single message and neither a `producer` nor a dedup ID.
   */
  publish(command: Publish, done: Done): void {
    const { topic, producer, messages } = command;
    const [message] = messages;
    const open = this.#open.get(topic);
    const isPlain =
      producer === undefined && messages.length === 1 && message?.dedupId === undefined;
    if (isPlain && message !== undefined && (open !== undefined || this.#canBatch(topic))) {
      return (open ?? this.#begin(topic)).add(message, done);
    }
    // Close the open batch, so that later messages cannot overtake this publish.
    open?.close();
    return this.#group.propose(encodeCommand(command), this.afterEvictions(done));
  }

  /**
   * Wraps the callback of a command. If the command is a publish that deferred evictions, the wrapper proposes the
   * `advance` commands for them before it calls `done`. Producers therefore cannot outrun the evictions that they cause.
   */
  afterEvictions(done: Done): Done {
    return (outcome) => {
      const result = outcome.kind === 'committed' ? outcome.result : undefined;
      const advances =
        result?.ok === true && result.kind === 'published' ? result.advances : undefined;
      if (advances === undefined) return done(outcome);
      const command = encodeCommand({ kind: 'advance' });
      const awaited = Math.min(advances, AWAITED_ADVANCES_MAX);
      for (let count = 1; count <= advances; count += 1) {
        // The publish has committed, so its outcome does not depend on these commands.
        this.#group.propose(
          command,
          () => (count === awaited ? done(outcome) : undefined),
          'shrinks',
        );
      }
      return undefined;
    };
  }

  /**
   * Returns whether publishes to the topic can be batched. Batching would change the effect of an overflow policy that
   * drops messages, because a command never drops its own messages.
   */
  #canBatch(topic: string): boolean {
    return this.#queue.topic(topic)?.settings.limits.overflow === 'reject';
  }

  #begin(topic: string): PendingBatch {
    const partsMax = Math.min(MESSAGES_MAX, COPIES_MAX / this.#queue.subscriberCount(topic));
    const batch = new PendingBatch(topic, partsMax, () => {
      if (this.#open.get(topic) === batch) this.#open.delete(topic);
    });
    this.#open.set(topic, batch);
    const end = this.afterEvictions((outcome) => this.#ended(batch, outcome));
    this.#group.propose(batch, (outcome) => {
      batch.close();
      end(outcome);
    });
    return batch;
  }

  #ended({ topic, messages, callbacks }: PendingBatch, outcome: Outcome<QueueResult>): void {
    if (callbacks.length === 1) return callbacks[0]?.(outcome);
    const result = outcome.kind === 'committed' ? outcome.result : undefined;
    if (outcome.kind === 'committed' && result?.ok === true && result.kind === 'published') {
      const { firstSequence } = result;
      callbacks.forEach((done, i) =>
        done({ ...outcome, result: { ...result, firstSequence: firstSequence + i, count: 1 } }),
      );
    } else if (result?.ok === false && PER_MESSAGE_ERRORS.has(result.code)) {
      callbacks.forEach((done, i) => {
        this.#group.propose(encode(topic, messages.slice(i, i + 1)), this.afterEvictions(done));
      });
    } else {
      for (const done of callbacks) done(outcome);
    }
    return undefined;
  }
}

const encode = (topic: string, messages: readonly NewMessage[]): Buffer =>
  encodeCommand({ kind: 'publish', topic, producer: undefined, messages });
