import { Connection, type ConnectionOwner, type Exchange, type Origin } from './connection.ts';

/** Maximum number of connections per node. Further requests queue in the client instead of in the node. */
export const SOCKETS_MAX = 256;

/** The keep-alive connections to one node. */
export class ConnectionPool implements ConnectionOwner {
  readonly #origin: Origin;
  readonly #connections = new Set<Connection>();
  /** The most recently used connection is last. It is reused first, because it is the least likely to be stale. */
  readonly #idle: Connection[] = [];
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
    const connection = this.#idle.pop();
    if (connection !== undefined) connection.send(exchange);
    else if (this.#connections.size < SOCKETS_MAX) this.#connect(exchange);
    else this.#waiting.add(exchange);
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
    this.#idle.push(connection);
    this.#sendWaiting();
  }

  onClosed(connection: Connection): void {
    this.#connections.delete(connection);
    const index = this.#idle.indexOf(connection);
    if (index !== -1) this.#idle.splice(index, 1);
    this.#sendWaiting();
  }

  #connect(exchange: Exchange): void {
    let connection: Connection;
    try {
      connection = new Connection(this.#origin, this);
    } catch (cause) {
      // Invalid socket or TLS settings throw instead of emitting an error.
      exchange.onEnd({ cause, isSent: false, isTimeout: false });
      return;
    }
    this.#connections.add(connection);
    connection.send(exchange);
  }

  #sendWaiting(): void {
    if (this.#waiting.size === 0) return;
    const [oldest] = this.#waiting;
    if (oldest === undefined) return;
    this.#waiting.delete(oldest);
    this.send(oldest);
  }
}
