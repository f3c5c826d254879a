import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Number of extra connections that are accepted briefly after the connection limit is reached. This lets peers and
 * health probes get through, and lets clients receive an error response instead of a connection reset.
 */
const SURPLUS_MAX = 16;
const SURPLUS_MS = 1_000;

/** Delay before searching for idle connections again after a search found none. Each search can take a millisecond. */
const RESCAN_MS = 100;

/** Identifies a connection by its remote address and port, because a TLS connection has two socket objects. */
const keyOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

const ACTIVITY = Symbol('activity');

/** Activity on one client connection. */
interface Activity {
  readonly socket: Socket;
  /** Number of requests in progress. */
  calls: number;
  /** When the last request finished, or when the connection opened if there has been none. */
  idleSinceMs: number;
}

type TrackedSocket = Socket & { [ACTIVITY]?: Activity };

/**
 * Closes a client's connection with a TCP reset. Returns whether that has discarded the data that the kernel had not
 * sent yet. After an ordinary close, the kernel still delivers that data.
 */
export function resetConnection(socket: TrackedSocket): boolean {
  // Only the TCP socket below a TLS socket can be reset.
  const tcp = socket[ACTIVITY]?.socket ?? socket;
  const canReset = !socket.destroyed && !socket.writableEnded && !('encrypted' in tcp);
  if (canReset) tcp.resetAndDestroy();
  socket.destroy();
  return canReset;
}

/** Tracks and limits the client connections of a port, so that enough file descriptors remain for the log and the store. */
export class Connections {
  /** Called when a new connection exceeds the limit. */
  onSurplus: () => void = () => undefined;
  /** Called when a connection closes. */
  onClosed: () => void = () => undefined;
  readonly #limit: number;
  readonly #evictAfterMs: number;
  readonly #open = new Map<string, Activity>();
  readonly #surplus = new Map<string, NodeJS.Timeout>();
  /** Idle connections found by the last scan. The one that has been idle the longest comes last. */
  #idle: Activity[] = [];
  #nextScanMs = 0;

  /** Once `limit` connections are open, a new connection can replace one that has been idle for `evictAfterMs`. */
  constructor(limit: number, evictAfterMs: number) {
    this.#limit = limit;
    this.#evictAfterMs = evictAfterMs;
  }

  get size(): number {
    return this.#open.size + this.#surplus.size;
  }

  /** Registers a new connection, or destroys the connection if the port is at its connection limit. */
  add(socket: TrackedSocket): void {
    const key = keyOf(socket);
    if (this.#open.size >= this.#limit) this.#evictIdle();
    if (this.#open.size < this.#limit) {
      const activity: Activity = { socket, calls: 0, idleSinceMs: performance.now() };
      socket[ACTIVITY] = activity;
      this.#open.set(key, activity);
    } else if (this.#surplus.size < SURPLUS_MAX) this.#admitBriefly(socket, key);
    else socket.destroy();
    if (!this.#open.has(key)) this.onSurplus();
    socket.on('close', () => this.#forget(key));
  }

  /** Registers the TLS socket of a connection after the handshake. Requests arrive on that socket. */
  secured(socket: TrackedSocket): void {
    const activity = this.#open.get(keyOf(socket));
    if (activity !== undefined) socket[ACTIVITY] = activity;
  }

  /** Records the start of a request. */
  begin({ [ACTIVITY]: activity }: TrackedSocket): void {
    if (activity !== undefined) activity.calls += 1;
  }

  /** Records the end of a request. */
  end({ [ACTIVITY]: activity }: TrackedSocket): void {
    if (activity === undefined) return;
    activity.calls -= 1;
    activity.idleSinceMs = performance.now();
  }

  /** Stops tracking a connection that has been upgraded to the peer protocol. */
  release(socket: Socket): void {
    this.#forget(keyOf(socket));
  }

  /** Returns whether a connection exceeds the limit and must close after its first request. */
  isSurplus(socket: Socket): boolean {
    return this.#surplus.size > 0 && this.#surplus.has(keyOf(socket));
  }

  /**
   * Closes the connection that has been idle the longest, if it has been idle long enough. The client reconnects when
   * necessary.
   */
  #evictIdle(): void {
    const now = performance.now();
    const isIdle = ({ socket, calls, idleSinceMs }: Activity): boolean =>
      calls === 0 && now - idleSinceMs >= this.#evictAfterMs && !socket.destroyed;
    if (this.#idle.length === 0 && now >= this.#nextScanMs) {
      this.#idle = [...this.#open.values()]
        .filter(isIdle)
        .toSorted((one, other) => other.idleSinceMs - one.idleSinceMs);
    }
    if (this.#idle.length === 0) this.#nextScanMs = now + RESCAN_MS;
    let activity = this.#idle.pop();
    while (activity !== undefined && !isIdle(activity)) activity = this.#idle.pop();
    if (activity === undefined) return;
    this.#open.delete(keyOf(activity.socket));
    activity.socket.destroy();
  }

  #admitBriefly(socket: Socket, key: string): void {
    const timer = setTimeout(() => socket.destroy(), SURPLUS_MS);
    this.#surplus.set(key, timer);
  }

  #forget(key: string): void {
    clearTimeout(this.#surplus.get(key));
    this.#surplus.delete(key);
    this.#open.delete(key);
    this.onClosed();
  }
}

const INDEX = Symbol('index');

type Indexed = ServerResponse & { [INDEX]?: number | undefined };

/**
 * The responses in progress. They are stored in an array because a `Set` would keep finished responses in memory. When
 * a `Set` rehashes, its old table points to the new table. Once one table reaches V8's old generation, all later tables
 * and their responses stay alive until the next full garbage collection.
 */
export class OpenResponses {
  readonly #all: Indexed[] = [];

  get size(): number {
    return this.#all.length;
  }

  /** Adds a response, which must not already be in the list. */
  add(response: Indexed): void {
    response[INDEX] = this.#all.length;
    this.#all.push(response);
  }

  /** Removes a response and moves the last response into the freed slot. */
  delete(response: Indexed): void {
    const index = response[INDEX];
    if (index === undefined) return;
    response[INDEX] = undefined;
    const last = this.#all.pop();
    if (last === undefined || last === response) return;
    last[INDEX] = index;
    this.#all[index] = last;
  }

  /** Disables keep-alive for all responses in progress, so that their connections close afterward. */
  endConnections(): void {
    for (const response of this.#all) response.shouldKeepAlive = false;
  }
}
