import type { Group, GroupStatus, Term } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import { MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { Delivery } from '../results/result.ts';
import type { LeaseWatcher, QueueView } from '../views/queue-view.ts';
import type { ReceiveOutcome, ReceiveRequest } from './waiter-queue.ts';
import type { WaitingReceives } from './waiting-receives.ts';

/**
 * Approximate size of each batch of messages that is leased to a stream, in bytes. If a thousand clients stall, the
 * leader buffers about 64 MB of messages.
 */
const BATCH_BYTES = 65_536;

export interface StreamRequest {
  /** The name of an existing topic. */
  readonly topic: string;
  /** Maximum number of messages leased to the stream at the same time, from 1 to `MESSAGES_PER_COMMAND_MAX`. */
  readonly credit: number;
  /** See `Receive.leaseMs`. */
  readonly leaseMs?: number;
}

/** The reason why a stream ended. */
export type StreamEnd =
  | Exclude<ReceiveOutcome, { readonly kind: 'received' | 'empty' }>
  /** The client appears to be gone, because `credit` leases in a row have expired. */
  | { readonly kind: 'unattended' };

/** Receives the messages of a stream. */
export interface StreamSink {
  /** Delivers leased messages to the sink. Not called again until the sink calls `MessageStream.next`. */
  deliver(topicNumber: number, deliveries: readonly Delivery[]): void;
  /** Called once when the stream ends, possibly synchronously. Not called if the sink closed the stream. */
  end(why: StreamEnd): void;
}

/** The handle that a sink uses to control its stream. */
export interface MessageStream {
  /** Signals that the sink is ready for more messages. */
  next(): void;
  /** Closes the stream after the client disconnects. The messages in `unsent` are released, and all others stay leased. */
  close(unsent?: readonly Delivery[]): void;
}

interface MessageStreamsOptions {
  readonly group: Pick<Group<unknown>, 'watchProgress'> & {
    status(): Pick<GroupStatus, 'role' | 'term'>;
  };
  readonly queue: Pick<QueueView, 'stats' | 'watchLeases'>;
  readonly receives: Pick<WaitingReceives, 'receive' | 'release'>;
}

interface Stream {
  readonly request: StreamRequest;
  readonly sink: StreamSink;
  readonly topicStreams: TopicStreams;
  /** Number of messages currently leased to the stream. */
  held: number;
  /** Number of consecutive leases that have expired. */
  expired: number;
  /** Maximum number of messages to ask for in one receive request. */
  batch: number;
  /** `waiting` means that a receive request is pending, and `busy` means that the sink is still handling a delivery. */
  state: 'waiting' | 'busy' | 'idle' | 'over';
  leave: () => void;
}

/**
 * Manages message streams on the leader. A stream receives messages continuously. Each leased message uses one of the
 * stream's credits until the message's lease ends. Leases are watched only in topics that have streams, so streams add
 * no overhead to other topics. All streams end when leadership changes.
 */
export class MessageStreams {
  readonly #options: MessageStreamsOptions;
  readonly #topics = new Map<string, TopicStreams>();
  /** The topics that have had lease events since the last check. */
  readonly #changedTopics = new Set<TopicStreams>();
  readonly #endWatch: () => void;
  #term: Term | undefined;
  #count = 0;

  constructor(options: MessageStreamsOptions) {
    this.#options = options;
    this.#endWatch = options.group.watchProgress(() => this.#processEvents());
  }

  /** Number of open streams. */
  get count(): number {
    return this.#count;
  }

  open(request: StreamRequest, sink: StreamSink): MessageStream {
    this.#watchTerm();
    const topicStreams = this.#streamsOf(request.topic);
    const stream: Stream = {
      request,
      sink,
      topicStreams,
      held: 0,
      expired: 0,
      batch: 1,
      state: 'idle',
      leave: () => undefined,
    };
    topicStreams.open.add(stream);
    this.#count += 1;
    this.#requestMessages(stream);
    return {
      next: () => {
        if (stream.state === 'busy') stream.state = 'idle';
        this.#requestMessages(stream);
      },
      close: (unsent = []) => {
        this.#leave(stream);
        if (unsent.length > 0) this.#options.receives.release(request.topic, unsent);
      },
    };
  }

  /** Ends all streams. */
  stop(): void {
    this.#endWatch();
    this.#endAll({ kind: 'group-refused', reason: 'stopping' });
  }

  #streamsOf(topic: string): TopicStreams {
    const known = this.#topics.get(topic);
    if (known?.isGone === false) return known;
    if (known !== undefined) this.#endTopic(known, DELETED);
    const topicStreams = new TopicStreams(topic, (each) => this.#changedTopics.add(each));
    this.#topics.set(topic, topicStreams);
    this.#options.queue.watchLeases(topic, topicStreams);
    return topicStreams;
  }

  /** Processes lease events. Called after entries are applied or leadership changes. */
  #processEvents(): void {
    if (this.#count === 0) return;
    this.#watchTerm();
    const changedTopics = [...this.#changedTopics];
    this.#changedTopics.clear();
    for (const topicStreams of changedTopics) {
      if (topicStreams.isGone) this.#endTopic(topicStreams, DELETED);
      for (const stream of topicStreams.takeFreed()) this.#resume(stream);
    }
  }

  /**
   * Ends all streams if the term has changed. Another node may have been the leader in the meantime, so this node
   * cannot be sure which leases each stream still holds.
   */
  #watchTerm(): void {
    const { role, term } = this.#options.group.status();
    const now = role === 'leader' ? term : undefined;
    if (now === this.#term) return;
    this.#term = now;
    this.#endAll({ kind: 'moved' });
  }

  #resume(stream: Stream): void {
    if (stream.expired >= stream.request.credit) this.#end(stream, { kind: 'unattended' });
    else this.#requestMessages(stream);
  }

  #requestMessages(stream: Stream): void {
    const { request, state, held } = stream;
    if (state !== 'idle' || held >= request.credit) return;
    const { topic, credit, leaseMs } = request;
    stream.state = 'waiting';
    stream.batch = this.#batchIn(topic);
    const receive: ReceiveRequest = {
      topic,
      settle: [],
      waitMs: Infinity,
      ...(leaseMs === undefined ? {} : { leaseMs }),
      // Computed on access, because the stream can regain credit while this request is waiting.
      get max() {
        return Math.min(credit - stream.held, stream.batch);
      },
    };
    const leave = this.#options.receives.receive(receive, (outcome) =>
      this.#onReceived(stream, outcome),
    );
    if (stream.state === 'waiting') stream.leave = leave;
  }

  /** Returns how many of the topic's average-sized messages fit into `BATCH_BYTES`. */
  #batchIn(topic: string): number {
    const {
      ready = 0,
      leased = 0,
      delayed = 0,
      bytes = 0,
    } = this.#options.queue.stats(topic) ?? {};
    const count = Math.floor((BATCH_BYTES * (ready + leased + delayed)) / Math.max(bytes, 1));
    return bytes === 0 ? MESSAGES_PER_COMMAND_MAX : Math.max(count, 1);
  }

  #onReceived(stream: Stream, outcome: ReceiveOutcome): void {
    assert(outcome.kind !== 'empty', 'a receive without a timeout must not return empty');
    if (outcome.kind !== 'received') return this.#end(stream, outcome);
    const { topicNumber, deliveries } = outcome;
    stream.state = 'busy';
    stream.held += deliveries.length;
    for (const { message } of deliveries) stream.topicStreams.holders.set(message.sequence, stream);
    return stream.sink.deliver(topicNumber, deliveries);
  }

  #endAll(why: StreamEnd): void {
    for (const topicStreams of this.#topics.values()) this.#endTopic(topicStreams, why);
  }

  #endTopic(topicStreams: TopicStreams, why: StreamEnd): void {
    for (const stream of topicStreams.open) this.#end(stream, why);
  }

  #end(stream: Stream, why: StreamEnd): void {
    if (stream.state === 'over') return;
    this.#leave(stream);
    stream.sink.end(why);
  }

  #leave(stream: Stream): void {
    if (stream.state === 'over') return;
    const { topicStreams } = stream;
    stream.state = 'over';
    stream.leave();
    topicStreams.open.delete(stream);
    this.#count -= 1;
    if (topicStreams.open.size > 0 || this.#topics.get(topicStreams.topic) !== topicStreams) return;
    this.#topics.delete(topicStreams.topic);
    if (!topicStreams.isGone) this.#options.queue.watchLeases(topicStreams.topic, undefined);
  }
}

const DELETED: StreamEnd = { kind: 'refused', code: 'unknown-topic' };

/** Tracks the streams of one topic, and which stream holds each lease. */
class TopicStreams implements LeaseWatcher {
  readonly topic: string;
  readonly open = new Set<Stream>();
  /** The stream that holds each lease, keyed by sequence. The entry for a closed stream remains until the lease ends. */
  readonly holders = new Map<number, Stream>();
  isGone = false;
  readonly #onChange: (streams: TopicStreams) => void;
  /** The streams that have regained credit since the last check. */
  #freed = new Set<Stream>();

  constructor(topic: string, onChange: (streams: TopicStreams) => void) {
    this.topic = topic;
    this.#onChange = onChange;
  }

  over(sequence: number, hasExpired: boolean): void {
    const stream = this.holders.get(sequence);
    if (stream === undefined) return;
    this.holders.delete(sequence);
    stream.held -= 1;
    stream.expired = hasExpired ? stream.expired + 1 : 0;
    if (this.#freed.size === 0) this.#onChange(this);
    this.#freed.add(stream);
  }

  gone(): void {
    this.isGone = true;
    this.#onChange(this);
  }

  takeFreed(): Iterable<Stream> {
    const freed = this.#freed;
    this.#freed = new Set();
    return freed;
  }
}
