import { STREAM_CREDIT_DEFAULT } from '@rrmq/contract';
import type { Delivery } from '@rrmq/queue';
import type { MessageStream, StreamEnd, StreamRequest, StreamSink } from '@rrmq/queue/internal';
import { JsonText } from '../../json/message-text.ts';
import { quote } from '../../replies/error-text.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { MaybeReply, Call } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { leadershipMoved } from '../../request/leader-errors.ts';
import { withTopic } from '../../request/proposals.ts';
import { EventStream, encodeEvent } from '../../wire/event-stream.ts';
import { receiveError } from './receive.ts';
import { findJobsWithSteps, stepHintText } from './step-hints.ts';

const nothingSettled = ({ topic, credit }: StreamRequest): ErrorReply =>
  new ErrorReply(
    'nothing-settled',
    `The stream for topic ${quote(topic)} was closed because the number of consecutive expired leases reached the stream's credit of ${credit}. Ack or nack messages before their leases expire, or extend the leases.`,
  );

export function streamMessages(call: Call, { topic, query }: Input<'streamMessages'>): MaybeReply {
  const request = { topic, credit: STREAM_CREDIT_DEFAULT, ...query };
  return withTopic(call, topic, () => new MessageFeed(call, request).open());
}

/**
 * Streams messages to one client. No more messages are leased while the client is not reading, which limits the amount
 * of buffered data.
 */
class MessageFeed implements StreamSink {
  readonly #call: Call;
  readonly #request: StreamRequest;
  #stream: MessageStream | undefined;
  #events: EventStream | undefined;
  /** Whether leased messages are still being written to the client. */
  #isBusy = false;
  #end: StreamEnd | undefined;

  constructor(call: Call, request: StreamRequest) {
    this.#call = call;
    this.#request = request;
  }

  open(): MaybeReply {
    const { streams, openCalls } = this.#call.node;
    if (this.#call.isDone) return undefined;
    const stream = streams.open(this.#request, this);
    if (this.#end !== undefined) return this.#reasonOf(this.#end);
    this.#stream = stream;
    this.#call.node.workers.opened(this.#call, this.#request.topic);
    this.#events = new EventStream(this.#call.response, this.#call.node);
    const unwatch = openCalls.add(this.#call.request, (why) => this.#revoke(why));
    this.#call.onDone(() => {
      unwatch();
      stream.close();
    });
    return undefined;
  }

  deliver(topicNumber: number, deliveries: readonly Delivery[]): void {
    const { queue } = this.#call.node;
    const { topic, leaseMs } = this.#request;
    const withSteps = findJobsWithSteps(queue, topic, topicNumber, deliveries);
    const events = deliveries.map((delivery) => {
      const steps = stepHintText(withSteps?.get(delivery.message.sequence));
      const json = new JsonText(queue).addDelivery(topicNumber, delivery, steps).finish();
      return encodeEvent('message', json);
    });
    const text = Buffer.concat(events);
    this.#isBusy = true;
    this.#events?.write(text, () => this.#sent(), topic);
    this.#call.node.workers.delivered(this.#call, topic, deliveries);
    const ends = endsOf(events, text.length);
    const writtenBytes = this.#events?.writtenBytes ?? 0;
    const endsAt = () => writtenBytes;
    const handles = deliveries.map(({ message: { sequence }, deliveries: times, token }) => ({
      message: { sequence },
      deliveries: times,
      token,
    }));
    const leased = { topic, leaseMs, handles: () => handles, endsAt, ends };
    const { node, request } = this.#call;
    // A full send budget closes the connection instead of writing the events.
    if (request.socket.destroyed) return node.leaseRenewer.unsent(topic, handles);
    // Node.js passes the events to the socket in the next tick, and only then is their position known.
    process.nextTick(() => node.leaseRenewer.sent(request, text.length, leased));
  }

  end(why: StreamEnd): void {
    this.#end = why;
    if (!this.#isBusy) this.#events?.end(this.#reasonOf(why));
  }

  /** Ends the stream because the client lost access. Messages that are still being written are discarded. */
  #revoke(why: ErrorReply): void {
    const { response } = this.#call;
    this.#stream?.close();
    if (response.writableEnded) return;
    if (this.#isBusy) response.destroy();
    else this.#events?.end(why);
  }

  /**
   * Called when a write completes. If the stream ended during the write, the response was kept open so that the client
   * would get its leased messages. This method then closes the response.
   */
  #sent(): void {
    this.#isBusy = false;
    if (this.#end === undefined) this.#stream?.next();
    else this.#events?.end(this.#reasonOf(this.#end));
  }

  #reasonOf(end: StreamEnd): ErrorReply {
    if (end.kind === 'unattended') return nothingSettled(this.#request);
    // Any messages that were leased are redelivered when their leases expire.
    if (end.kind === 'unknown') return leadershipMoved(this.#call.node);
    return receiveError(this.#call, this.#request.topic, end);
  }
}

/** Returns, for each event, the number of bytes that follow the event. `bytes` is the total size of the events. */
function endsOf(events: readonly Buffer[], bytes: number): number[] {
  let left = bytes;
  return events.map((event) => (left -= event.length));
}
