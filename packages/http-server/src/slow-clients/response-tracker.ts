import type { Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { TLSSocket } from 'node:tls';
import { type Connection, SendQueues, connectionOf } from './send-queues.ts';

/** An answer counts as slow after so long, in ms. */
export const SLOW_MS = 1000;

/** Between two looks, in ms. */
const LOOK_MS = 250;

/** To ask the system costs it some ms: it shall not spend more than a part in so many on that. */
const REST_TIMES = 20;
const REST_MS_MAX = 500;

/** Relays and proxies on the way, and the client's own system, may hold so much of what has left this machine. */
export const BEYOND_BYTES = 512 * 1024;

/** A client that has acknowledged nothing for so long, in ms, is dead: a sender has tried six times in vain by then. */
const DEAD_MS = 15_000;

/** Hears how far something is that was written for a client. */
export interface ArrivalListener {
  /** The answer counts as slow after so long, in ms. */
  readonly slowMs: number;
  /** Called now and then while it is slow: its last `leftBytes` have not arrived. */
  underWay(leftBytes: number): void;
  /** Called at the end, if anything had been told: all has arrived. */
  arrived?(): void;
  /** The last `leftBytes` never will arrive. */
  lost(leftBytes: number): void;
}

interface TrackedResponse {
  readonly listener: ArrivalListener;
  /** What the connection has carried when the last byte has arrived; `undefined`: there is more to come. */
  endsAt: number | undefined;
  /** How many bytes the client had sent by then. */
  heardBytes: number;
  bytes: number;
  readonly sinceMs: number;
  /** All has left this machine, and should be there by then. */
  thereMs: number;
}

/** A connection with something on its way. */
interface TrackedConnection {
  readonly socket: Socket;
  readonly connection: Connection;
  responses: TrackedResponse[];
  arrivedBytes: number;
  /** What had arrived by the last look; `arrivedBytes` is the most that any look has found. */
  seenBytes: number;
  movedMs: number;
  /** When the client ended its side. */
  leftMs: number | undefined;
  readonly forget: () => void;
}

/**
 * Follows what was written to sockets until the other end has it, or never will: the system takes megabytes at once. What
 * arrives soon costs next to nothing.
 */
export class ResponseTracker {
  readonly #idleMs: number;
  readonly #connections = new Map<Socket, TrackedConnection>();
  #isWatching = false;

  /**
   * A client that lives and takes nothing for `idleMs` is given up, too, but not earlier: a proxy reads in strides, and may need
   * long for one on a slow line.
   */
  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  /** Follows what was just written to the socket, as the last of `bytes`. */
  sent(socket: Socket, bytes: number, listener: ArrivalListener): void {
    this.sending(socket, listener)(bytes);
  }

  /** Follows what is being written. What is returned is to be called when all of it is, with its length. */
  sending(socket: Socket, listener: ArrivalListener): (bytes: number) => void {
    const now = performance.now();
    const response: TrackedResponse = {
      listener,
      endsAt: undefined,
      heardBytes: 0,
      bytes: 0,
      sinceMs: now,
      thereMs: Infinity,
    };
    this.#trackedOf(socket, now).responses.push(response);
    if (!this.#isWatching) void this.#watch();
    return (bytes) => {
      response.endsAt = socket.bytesWritten;
      response.heardBytes = socket.bytesRead;
      response.bytes = bytes;
    };
  }

  /**
   * The client has ended its side. When something may still be on its way ours stays open for a moment: what comes to
   * somebody who has gone is answered by a reset, and we would not hear of it.
   */
  endWhenArrived(socket: Socket): void {
    const tracked = this.#connections.get(socket);
    if (tracked === undefined) return void socket.end();
    const now = performance.now();
    tracked.leftMs = now;
    // A client that had to wait for its answer has only just got it.
    for (const response of tracked.responses) {
      if (now - response.sinceMs > SLOW_MS) response.listener.underWay(leftOf(response, tracked));
    }
    return undefined;
  }

  #trackedOf(socket: Socket, now: number): TrackedConnection {
    const known = this.#connections.get(socket);
    if (known !== undefined) return known;
    const closed = (hasFailed: boolean): void => this.#closed(tracked, hasFailed);
    const tracked: TrackedConnection = {
      socket,
      connection: connectionOf(socket),
      responses: [],
      arrivedBytes: 0,
      seenBytes: 0,
      movedMs: now,
      leftMs: undefined,
      forget: () => socket.off('close', closed),
    };
    socket.on('close', closed);
    this.#connections.set(socket, tracked);
    return tracked;
  }

  async #watch(): Promise<void> {
    this.#isWatching = true;
    let restMs = 0;
    while (this.#connections.size > 0) {
      await pause(LOOK_MS + restMs, undefined, { ref: false });
      const now = performance.now();
      const slow = [...this.#connections.values()].filter((tracked) => this.#isSlow(tracked, now));
      if (slow.length === 0) continue;
      const queues = await SendQueues.read();
      restMs = Math.min((performance.now() - now) * REST_TIMES, REST_MS_MAX);
      for (const tracked of slow) this.#look(tracked, queues);
    }
    this.#isWatching = false;
  }

  /** A client that has said something since has read what came before. */
  #isSlow(tracked: TrackedConnection, now: number): boolean {
    const { leftMs, socket } = tracked;
    const hasRead = leftMs !== undefined && now - leftMs > SLOW_MS;
    this.#keep(
      tracked,
      ({ endsAt, heardBytes }) =>
        endsAt === undefined || (!hasRead && socket.bytesRead === heardBytes),
    );
    const [first] = tracked.responses;
    if (first === undefined || leftMs !== undefined) return false;
    // A stream may rest for long when its client has all.
    const rests = first.endsAt === undefined && tracked.arrivedBytes === socket.bytesWritten;
    if (rests) tracked.movedMs = now;
    return !rests && now - first.sinceMs > first.listener.slowMs;
  }

  #look(tracked: TrackedConnection, queues: SendQueues): void {
    if (this.#connections.get(tracked.socket) !== tracked) return;
    const { socket } = tracked;
    const queue = queues.of(tracked.connection);
    // The system lists a connection that we have closed until all has arrived, and for a while after.
    if (queue === undefined && socket.destroyed && queues.areKnown) return this.#lost(tracked);
    const arrived = socket.bytesWritten - socket.writableLength - (queue?.unsentBytes ?? 0);
    const now = performance.now();
    // Node.js does not say how much of a pending write is left: the estimate is too small then, but still changes.
    if (arrived !== tracked.seenBytes) {
      tracked.movedMs = now;
      // Node.js takes the connection for an idle one.
      socket.setTimeout(socket.timeout ?? 0);
    } else if (now - tracked.movedMs > (queue?.isUnanswered === true ? DEAD_MS : this.#idleMs)) {
      this.#lost(tracked);
      // A reset drops what is given to others by now; over TLS Node.js has none.
      if (socket instanceof TLSSocket) socket.destroy();
      else socket.resetAndDestroy();
      return;
    }
    tracked.seenBytes = arrived;
    tracked.arrivedBytes = Math.max(arrived, tracked.arrivedBytes);
    for (const response of tracked.responses) {
      if (response.endsAt !== undefined && response.endsAt <= arrived)
        response.thereMs = Math.min(response.thereMs, thereAt(response, now));
    }
    this.#keep(tracked, ({ thereMs }) => thereMs > now);
    for (const response of tracked.responses) response.listener.underWay(leftOf(response, tracked));
  }

  /** Keeps the responses that are on their way; the others have arrived. */
  #keep(tracked: TrackedConnection, isOnItsWay: (response: TrackedResponse) => boolean): void {
    const there = tracked.responses.filter((response) => !isOnItsWay(response));
    if (there.length > 0) tracked.responses = tracked.responses.filter(isOnItsWay);
    if (tracked.responses.length === 0) this.#forget(tracked);
    for (const { listener } of there) listener.arrived?.();
  }

  #forget(tracked: TrackedConnection): void {
    this.#connections.delete(tracked.socket);
    tracked.forget();
    if (tracked.leftMs !== undefined) tracked.socket.end();
  }

  /** When we have closed it, the system goes on to send what it has. */
  #closed(tracked: TrackedConnection, hasFailed: boolean): void {
    const { readableEnded, writableFinished } = tracked.socket;
    const isCut = tracked.responses.some(({ endsAt }) => endsAt === undefined);
    if (hasFailed || isCut || !(readableEnded || writableFinished)) this.#lost(tracked);
    // A client that ended its side first, and was not reset, has read all.
    else if (readableEnded) this.#keep(tracked, () => false);
  }

  /** What did not arrive never will. */
  #lost(tracked: TrackedConnection): void {
    const { responses } = tracked;
    tracked.responses = [];
    this.#forget(tracked);
    for (const response of responses) response.listener.lost(leftOf(response, tracked));
  }
}

const leftOf = ({ endsAt }: TrackedResponse, { socket, arrivedBytes }: TrackedConnection): number =>
  (endsAt ?? socket.bytesWritten) - arrivedBytes;

/** The last bytes need as long as so many did before. */
function thereAt({ bytes, sinceMs }: TrackedResponse, now: number): number {
  return now + (now - sinceMs) * Math.min(1, BEYOND_BYTES / bytes);
}
