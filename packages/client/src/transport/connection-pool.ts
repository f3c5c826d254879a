import { Connection, type ConnectionOwner, type Exchange, type Origin } from './connection.ts';

/**
 * Maximum number of concurrent requests per node. Further requests queue in the client instead of in the node. Long
 * polls neither count nor queue, because each idle consumer has one, and they would leave no room for other requests.
 */
export const REQUESTS_MAX = 256;

/** The keep-alive connections to one node. */
export class ConnectionPool implements ConnectionOwner {
  readonly #origin: Origin;
  readonly #connections = new Set<Connection>();
  /** The most recently used connection is last. It is reused first, because it is the least likely to be stale. */
  readonly #idle: Connection[] = [];
  /** The connections that carry a long poll. */
  readonly #polling = new Set<Connection>();
  /** Requests that wait for a connection, oldest first. `maxPendingCalls` bounds their number. */
  readonly #waiting = new Set<Exchange>();

  constructor(origin: Origin) {
    this.#origin = origin;
  }

  /** Whether the pool has no connections, and therefore no requests. */
  get isEmpty(): boolean {
    return this.#connections.size === 0;
  }

  send(exchange: Exchange): void {
    if (!exchange.isLongPoll && this.#isFull) return void this.#waiting.add(exchange);
    const connection = this.#idle.pop() ?? this.#connect(exchange);
    if (connection !== undefined && exchange.isLongPoll) this.#polling.add(connection);
    return connection?.send(exchange);
  }

  /** Fails a request that has no response yet. Closing its connection tells the node to stop serving the request. */
  cancel(exchange: Exchange): void {
    const cause = new Error('The request was canceled');
    if (this.#waiting.delete(exchange)) exchange.onEnd({ cause, isSent: false, isTimeout: false });
    else [...this.#connections].find((each) => each.exchange === exchange)?.close(cause);
  }

  discardIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.close(undefined);
  }

  /** Closes all connections and fails their requests. */
  destroy(): void {
    for (const exchange of this.#waiting) this.cancel(exchange);
    for (const connection of this.#connections) connection.close(new Error('The client is closed'));
  }

  onIdle(connection: Connection): void {
    this.#polling.delete(connection);
    this.#idle.push(connection);
    this.#sendWaiting();
  }

  onClosed(connection: Connection): void {
    this.#connections.delete(connection);
    this.#polling.delete(connection);
    const index = this.#idle.indexOf(connection);
    if (index !== -1) this.#idle.splice(index, 1);
    this.#sendWaiting();
  }

  get #isFull(): boolean {
    return this.#connections.size - this.#idle.length - this.#polling.size >= REQUESTS_MAX;
  }

  /** Opens a connection for a request, or fails the request. */
  #connect(exchange: Exchange): Connection | undefined {
    let connection: Connection;
    try {
      connection = new Connection(this.#origin, this);
    } catch (cause) {
      // Invalid socket or TLS settings throw instead of emitting an error.
      exchange.onEnd({ cause, isSent: false, isTimeout: false });
      return undefined;
    }
    this.#connections.add(connection);
    return connection;
  }

  #sendWaiting(): void {
    if (this.#waiting.size === 0 || this.#isFull) return;
    const [oldest] = this.#waiting;
    if (oldest === undefined) return;
    this.#waiting.delete(oldest);
    this.send(oldest);
  }
}
