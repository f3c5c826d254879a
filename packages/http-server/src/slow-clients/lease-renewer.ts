// Renews leases while their messages travel to a slow client.
import type { IncomingMessage } from 'node:http';
import { headers } from '@rrmq/contract';
import {
  type LeaseHandle,
  type QueueResult,
  type QueueView,
  type Settlement,
  aheadLeaseMs,
  encodeCommand,
  handledLeaseMs,
} from '@rrmq/queue';
import type { Group } from '@rrmq/raft';
import { RelayedAnswers } from './relayed-answers.ts';
import {
  type ArrivalListener,
  BEYOND_BYTES,
  type ResponseTracker,
  SLOW_MS,
} from './response-tracker.ts';
import { LONG_BYTES_MIN } from './send-queues.ts';

/** A lease begins anew when so much of it went by on the way. */
const RENEWED_SHARE = 0.05;

const RELAY = headers.relay.toLowerCase();

export interface LeaseRenewerOptions {
  readonly group: Pick<Group<QueueResult>, 'propose' | 'logTime'>;
  readonly queue: Pick<QueueView, 'leaseEndsAt' | 'topic'>;
  readonly responses: ResponseTracker;
}

/** Messages that are leased to whoever reads an answer. */
export interface LeasedMessages {
  readonly topic: string;
  /** How long each message is leased; default: the topic's time. */
  readonly leaseMs: number | undefined;
  /** See `ReceiveRequest`. */
  readonly isAhead?: boolean | undefined;
  /** Made when they are needed, perhaps long after the answer: bodies may have left the log by then. */
  readonly handles: () => readonly LeaseHandle[];
  /** Where the last of them ends in the body of the answer, in bytes. */
  readonly endsAt: () => number;
  /** Where each of them ends, in bytes before the end of all; default: none has arrived before all have. */
  readonly ends?: readonly number[];
  /** The client can ask for the same answer again: then nothing is given back. */
  readonly isKept?: boolean;
}

/**
 * Makes a lease begin when its holder can have the message. While an answer is on its way its leases are renewed; when
 * the connection breaks or stalls before it has arrived, the messages go back at once, and no failure is counted. A node
 * that relays an answer reports how far it is.
 */
export class LeaseRenewer {
  readonly relayed = new RelayedAnswers();
  readonly #options: LeaseRenewerOptions;

  constructor(options: LeaseRenewerOptions) {
    this.#options = options;
  }

  /** Looks after messages that were just written in answer to the request, as the last of `bytes`. */
  sent(
    { socket, headers: { [RELAY]: relay } }: IncomingMessage,
    bytes: number,
    messages: LeasedMessages,
  ): void {
    if (bytes < LONG_BYTES_MIN && socket.writableLength === 0) return;
    const leaseMs = messages.leaseMs ?? this.#options.queue.topic(messages.topic)?.settings.leaseMs;
    if (leaseMs === undefined) return;
    const leases = new RenewedLeases(
      this.#options,
      messages,
      messages.isAhead === true ? aheadLeaseMs(leaseMs) : handledLeaseMs(leaseMs),
    );
    if (typeof relay === 'string') this.relayed.sent(relay, messages.endsAt(), leases);
    else this.#options.responses.sent(socket, bytes, leases);
  }
}

/** The leases of the messages in one answer, or in a piece of a stream. */
class RenewedLeases implements ArrivalListener {
  readonly slowMs: number;
  readonly #options: LeaseRenewerOptions;
  readonly #messages: LeasedMessages;
  readonly #leaseMs: number;
  #leased: readonly LeaseHandle[] | undefined;
  #renewedMs = performance.now();

  constructor(options: LeaseRenewerOptions, messages: LeasedMessages, leaseMs: number) {
    this.#options = options;
    this.#messages = messages;
    this.#leaseMs = leaseMs;
    this.slowMs = Math.min(SLOW_MS, leaseMs / 5);
  }

  /** Renews leases whose messages are on their way. A lease that its client has extended further stays as it is. */
  underWay(leftBytes: number): void {
    const now = performance.now();
    const leaseMs = this.#leaseMs;
    if (now - this.#renewedMs < leaseMs * RENEWED_SHARE) return;
    this.#renewedMs = now;
    const { group, queue } = this.#options;
    const until = (group.logTime() ?? 0) + leaseMs;
    const early = this.#left(leftBytes).filter(
      (leased) => (queue.leaseEndsAt(this.#messages.topic, leased) ?? Infinity) < until,
    );
    this.#settle(early.map(({ token }) => ({ action: 'extend', token, leaseMs })));
  }

  lost(leftBytes: number): void {
    if (this.#messages.isKept === true) return;
    this.#settle(this.#left(leftBytes).map(({ token }) => ({ action: 'release', token })));
  }

  /** When this fails the leases run on. */
  #settle(settle: readonly Settlement[]): void {
    if (settle.length === 0) return;
    const command = encodeCommand({ kind: 'settle', topic: this.#messages.topic, settle });
    this.#options.group.propose(command, () => undefined, 'shrinks');
  }

  /** The leases of messages of which something is on its way, or may be. */
  #left(leftBytes: number): readonly LeaseHandle[] {
    const { handles, ends } = this.#messages;
    this.#leased ??= handles();
    return ends === undefined
      ? this.#leased
      : this.#leased.filter((_, index) => (ends[index] ?? 0) < leftBytes + BEYOND_BYTES);
  }
}
