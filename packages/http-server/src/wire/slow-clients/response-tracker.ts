import type { Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { TLSSocket } from 'node:tls';
import { resetConnection } from '../connections.ts';
import { type Connection, type SendQueue, SendQueues, connectionOf } from './send-queues.ts';

/** A response counts as slow after this long in transit. */
export const SLOW_MS = 1000;

/** Minimum interval between progress checks. */
const CHECK_INTERVAL_MS = 250;

/**
 * Reading the kernel's socket table takes a few ms. To limit the overhead, the tracker pauses after each read. The
 * length of the pause is the duration of the read multiplied by this factor.
 */
const PAUSE_FACTOR = 20;
const PAUSE_MS_MAX = 500;

/** Number of bytes that may have left this machine but still be buffered in a proxy or in the client's operating system. */
export const DOWNSTREAM_BUFFER_BYTES = 512 * 1024;

/**
 * A client that acknowledges no TCP packets for this long is considered dead. By then, the kernel has retransmitted six
 * times.
 */
const DEAD_MS = 15_000;

/** Receives delivery progress for data written to a client. */
export interface ArrivalListener {
  /** The response counts as slow after this long in transit. */
  readonly slowMs: number;
  /** Called periodically while the response is slow. `leftBytes` is the number of bytes not yet delivered. */
  inTransit(leftBytes: number): void;
  /** Called when the whole response has been delivered. */
  arrived?(): void;
  /**
   * Called when the connection has ended before the delivery was confirmed. The last `missingBytes` have certainly not
   * arrived. All other bytes may have, so `missingBytes` is 0 if nothing is known.
   */
  cutOff(missingBytes: number): void;
}

interface TrackedResponse {
  readonly listener: ArrivalListener;
  /**
   * The socket's `bytesWritten` at the end of the response, or `undefined` while the response is still being written.
   */
  endsAt: number | undefined;
  /** The socket's `bytesRead` when the response was fully written. */
  readBytes: number;
  bytes: number;
  readonly sinceMs: number;
  /** Estimated arrival time, set once the whole response has left this machine. */
  arrivalMs: number;
}

/** A connection with responses in transit. */
interface TrackedConnection {
  readonly socket: Socket;
  readonly connection: Connection;
  responses: TrackedResponse[];
  arrivedBytes: number;
  /** Number of bytes delivered according to the latest check. `arrivedBytes` holds the highest value from any check. */
  seenBytes: number;
  lastProgressMs: number;
  /** When the client closed its side of the connection. */
  clientClosedMs: number | undefined;
  /** Whether the operating system has not accepted the last written byte yet. */
  isBacklogged: boolean;
  readonly forget: () => void;
}

/**
 * Tracks written responses until they reach the client or their connection ends. A completed write does not prove
 * delivery, because the operating system buffers megabytes. Responses that arrive quickly cost almost nothing to track.
 *
 * A broken connection does not prove a loss either. Proxies such as HAProxy reset a connection after they have delivered
 * its response. Bytes therefore count as missing only if they never left this process, or if this node discarded them.
 */
export class ResponseTracker {
  readonly #idleMs: number;
  readonly #connections = new Map<Socket, TrackedConnection>();
  #isWatching = false;

  /**
   * A client that is reachable but reads nothing is disconnected after `idleMs`. The timeout must be generous, because
   * a proxy on a slow connection reads in bursts with long pauses.
   */
  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  /** Tracks a response of size `bytes` that has just been written to the socket. */
  sent(socket: Socket, bytes: number, listener: ArrivalListener): void {
    this.sending(socket, listener)(bytes);
  }

  /**
   * Tracks a response that is still being written. After the last byte is written, call the returned function with the
   * size of the response.
   */
  sending(socket: Socket, listener: ArrivalListener): (bytes: number) => void {
    const now = performance.now();
    const response: TrackedResponse = {
      listener,
      endsAt: undefined,
      readBytes: 0,
      bytes: 0,
      sinceMs: now,
      arrivalMs: Infinity,
    };
    const tracked = this.#trackedOf(socket, now);
    tracked.responses.push(response);
    if (!this.#isWatching) void this.#watch();
    return (bytes) => {
      response.endsAt = socket.bytesWritten;
      response.readBytes = socket.bytesRead;
      response.bytes = bytes;
      // A TLS socket learns only later in this iteration of the event loop that a write has completed.
      if (socket instanceof TLSSocket) setImmediate(noteBacklog, tracked);
      else noteBacklog(tracked);
    };
  }

  /**
   * Closes the server's side of a connection after the client has closed its side. If data may still be in transit, the
   * server waits briefly before closing. A client that has disconnected completely answers that data with a TCP reset,
   * and the wait lets the server notice the reset.
   */
  endWhenArrived(socket: Socket): void {
    const tracked = this.#connections.get(socket);
    if (tracked === undefined) return void socket.end();
    const now = performance.now();
    tracked.clientClosedMs = now;
    // Waiting for responses that the client has read would keep its abandoned long poll open to new messages.
    this.#dropRead(tracked, now);
    // A slow response has probably only just reached the client, so report its progress one more time to renew the
    // leases of the messages in that response.
    for (const response of tracked.responses) {
      if (now - response.sinceMs > SLOW_MS)
        response.listener.inTransit(undeliveredBytes(response, tracked));
    }
    return undefined;
  }

  /**
   * Closes a connection without waiting for its pending write. Closing it at once would leave no way to tell whether
   * that write has completed, because Node.js reports that only later in this iteration of the event loop.
   */
  abort(socket: Socket): void {
    setImmediate(() => {
      if (socket.destroyed) return;
      const tracked = this.#connections.get(socket);
      if (tracked !== undefined) tracked.isBacklogged = socket.writableLength > 0;
      socket.destroy();
    });
  }

  #trackedOf(socket: Socket, now: number): TrackedConnection {
    const known = this.#connections.get(socket);
    if (known !== undefined) return known;
    const closed = (hasFailed: boolean): void => this.#closed(tracked, hasFailed);
    const flushed = (): void => void (tracked.isBacklogged = false);
    const tracked: TrackedConnection = {
      socket,
      connection: connectionOf(socket),
      responses: [],
      arrivedBytes: 0,
      seenBytes: 0,
      lastProgressMs: now,
      clientClosedMs: undefined,
      isBacklogged: false,
      forget: () => socket.off('close', closed).off('drain', flushed).off('finish', flushed),
    };
    socket.on('close', closed).on('drain', flushed).on('finish', flushed);
    this.#connections.set(socket, tracked);
    return tracked;
  }

  async #watch(): Promise<void> {
    this.#isWatching = true;
    let pauseMs = 0;
    while (this.#connections.size > 0) {
      await pause(CHECK_INTERVAL_MS + pauseMs, undefined, { ref: false });
      const now = performance.now();
      const slow = [...this.#connections.values()].filter((tracked) => this.#isSlow(tracked, now));
      if (slow.length === 0) continue;
      const queues = await SendQueues.read();
      pauseMs = Math.min((performance.now() - now) * PAUSE_FACTOR, PAUSE_MS_MAX);
      for (const tracked of slow) this.#check(tracked, queues);
    }
    this.#isWatching = false;
  }

  /** Stops tracking the responses that the client has read. A client that sends more data has read the earlier responses. */
  #dropRead(tracked: TrackedConnection, now: number): void {
    const { clientClosedMs, socket } = tracked;
    const hasRead = clientClosedMs !== undefined && now - clientClosedMs > SLOW_MS;
    this.#keep(
      tracked,
      ({ endsAt, readBytes }) =>
        endsAt === undefined || (!hasRead && socket.bytesRead === readBytes),
    );
  }

  /** Stops tracking delivered responses and returns whether the oldest remaining response is slow. */
  #isSlow(tracked: TrackedConnection, now: number): boolean {
    const { clientClosedMs, socket } = tracked;
    this.#dropRead(tracked, now);
    const [first] = tracked.responses;
    if (first === undefined || clientClosedMs !== undefined) return false;
    // A stream is not slow if the client has received everything written so far.
    const isCaughtUp = first.endsAt === undefined && tracked.arrivedBytes === socket.bytesWritten;
    if (isCaughtUp) tracked.lastProgressMs = now;
    return !isCaughtUp && now - first.sinceMs > first.listener.slowMs;
  }

  #check(tracked: TrackedConnection, queues: SendQueues): void {
    if (this.#connections.get(tracked.socket) !== tracked) return;
    const { socket } = tracked;
    const queue = queues.of(tracked.connection);
    // The kernel lists a closed connection until all the connection's data is delivered, and for a while afterward. A
    // missing entry therefore means that the connection was reset.
    if (queue === undefined && socket.destroyed && queues.areKnown) return this.#cutOff(tracked);
    const arrived = socket.bytesWritten - socket.writableLength - (queue?.unackedBytes ?? 0);
    const now = performance.now();
    // Node.js does not report the progress of a pending write, so `arrived` is an underestimate during a write. Any
    // change in `arrived` still indicates progress.
    if (arrived !== tracked.seenBytes) {
      tracked.lastProgressMs = now;
      // Restart the socket timeout, because Node.js sees this connection as idle.
      socket.setTimeout(socket.timeout ?? 0);
    } else if (
      now - tracked.lastProgressMs >
      (queue?.isUnreachable === true ? DEAD_MS : this.#idleMs)
    )
      return this.#disconnect(tracked, queue);
    tracked.seenBytes = arrived;
    tracked.arrivedBytes = Math.max(arrived, tracked.arrivedBytes);
    for (const response of tracked.responses) {
      if (response.endsAt !== undefined && response.endsAt <= arrived)
        response.arrivalMs = Math.min(response.arrivalMs, estimateArrival(response, now));
    }
    this.#keep(tracked, ({ arrivalMs }) => arrivalMs > now);
    for (const response of tracked.responses)
      response.listener.inTransit(undeliveredBytes(response, tracked));
  }

  /** Keeps the responses that are still in transit, and reports the others as delivered. */
  #keep(tracked: TrackedConnection, isInTransit: (response: TrackedResponse) => boolean): void {
    const delivered = tracked.responses.filter((response) => !isInTransit(response));
    if (delivered.length > 0) tracked.responses = tracked.responses.filter(isInTransit);
    if (tracked.responses.length === 0) this.#forget(tracked);
    for (const { listener } of delivered) listener.arrived?.();
  }

  #forget(tracked: TrackedConnection): void {
    this.#connections.delete(tracked.socket);
    tracked.forget();
    if (tracked.clientClosedMs !== undefined) tracked.socket.end();
  }

  /**
   * Handles a closed socket. If the server closed the socket cleanly, tracking continues, because the kernel still
   * sends the buffered data.
   */
  #closed(tracked: TrackedConnection, hasFailed: boolean): void {
    const { readableEnded, writableFinished } = tracked.socket;
    const isTruncated = tracked.responses.some(({ endsAt }) => endsAt === undefined);
    const isClean = !hasFailed && (readableEnded || writableFinished);
    if (!isClean || isTruncated || tracked.isBacklogged) this.#cutOff(tracked);
    // A client that closed its side without a reset has read everything.
    else if (readableEnded) this.#keep(tracked, () => false);
  }

  /** Disconnects a client that has stalled or has become unreachable. */
  #disconnect(tracked: TrackedConnection, queue: SendQueue | undefined): void {
    noteBacklog(tracked);
    // A TLS socket emits `close` during the reset.
    tracked.forget();
    const isDiscarded = resetConnection(tracked.socket);
    // An unreachable client may have received the bytes whose acknowledgment is missing.
    const unsentBytes = isDiscarded && queue?.isUnreachable === false ? queue.unackedBytes : 0;
    // The kernel also counts TLS records and chunk headers, which take less than half of the bytes.
    this.#cutOff(tracked, Math.ceil(unsentBytes / 2));
  }

  /** Stops tracking a connection that has ended. `discardedBytes` had been accepted by the kernel, but never sent. */
  #cutOff(tracked: TrackedConnection, discardedBytes = 0): void {
    const { responses, socket, isBacklogged } = tracked;
    tracked.responses = [];
    this.#forget(tracked);
    // A closed socket no longer counts the writes that it had queued.
    const writtenBytes = Math.max(socket.bytesWritten, responses.at(-1)?.endsAt ?? 0);
    // Node.js does not report the progress of a pending write, so only its last byte is certainly missing.
    const arrivedBytesMax = writtenBytes - discardedBytes - (isBacklogged ? 1 : 0);
    for (const { listener, endsAt = writtenBytes } of responses)
      listener.cutOff(Math.max(0, endsAt - arrivedBytesMax));
  }
}

const undeliveredBytes = (
  { endsAt }: TrackedResponse,
  { socket, arrivedBytes }: TrackedConnection,
): number => (endsAt ?? socket.bytesWritten) - arrivedBytes;

/** Records a write that is still pending, but only if a `drain` or `finish` event will report its completion. */
function noteBacklog(tracked: TrackedConnection): void {
  const { destroyed, writableNeedDrain, writableEnded, writableLength } = tracked.socket;
  if (!destroyed && writableLength > 0 && (writableNeedDrain || writableEnded))
    tracked.isBacklogged = true;
}

/** Estimates when the last bytes will reach the client, based on the transfer rate so far. */
function estimateArrival({ bytes, sinceMs }: TrackedResponse, now: number): number {
  return now + (now - sinceMs) * Math.min(1, DOWNSTREAM_BUFFER_BYTES / bytes);
}
