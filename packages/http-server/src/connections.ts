import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * So many connections beyond the limit are served for a moment: a peer gets through to a port that clients have filled, a
 * probe is answered, and a client is told why it must go.
 */
const SURPLUS_MAX = 16;
const SURPLUS_MS = 1_000;

/** Pause after a search that found no idle connection, in ms: a search may take a millisecond. */
const LOOK_AGAIN_MS = 100;

/** Identifies a connection by its remote end: with TLS two socket objects stand for it. */
const keyOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

const USE = Symbol('use');

/** What a client does with its connection. */
interface Use {
  readonly socket: Socket;
  /** Calls that are not over. */
  calls: number;
  /** When the last call was over, or the connection came. */
  idleSinceMs: number;
}

type Used = Socket & { [USE]?: Use };

/** The connections of clients at a port. They are limited, so that file descriptors are left for the log and the store. */
export class Connections {
  /** Called when a connection has to go, because there are too many. */
  onSurplus: () => void = () => undefined;
  /** Called when a connection is over. */
  onClosed: () => void = () => undefined;
  readonly #limit: number;
  readonly #restMs: number;
  readonly #open = new Map<string, Use>();
  readonly #surplus = new Map<string, NodeJS.Timeout>();
  /** Found by the last look, the one that has been idle longest at the end. */
  #idle: Use[] = [];
  #lookAgainMs = 0;

  /** A connection that has been idle for `restMs` makes way when there are `limit`. */
  constructor(limit: number, restMs: number) {
    this.#limit = limit;
    this.#restMs = restMs;
  }

  get size(): number {
    return this.#open.size + this.#surplus.size;
  }

  /** Takes in each new connection of the port, or destroys it. */
  add(socket: Used): void {
    const key = keyOf(socket);
    if (this.#open.size >= this.#limit) this.#makeRoom();
    if (this.#open.size < this.#limit) {
      const use: Use = { socket, calls: 0, idleSinceMs: performance.now() };
      socket[USE] = use;
      this.#open.set(key, use);
    } else if (this.#surplus.size < SURPLUS_MAX) this.#tolerate(socket, key);
    else socket.destroy();
    if (!this.#open.has(key)) this.onSurplus();
    socket.on('close', () => this.#forget(key));
  }

  /** A TLS connection is set up: its calls come by this object from now on. */
  secured(socket: Used): void {
    const use = this.#open.get(keyOf(socket));
    if (use !== undefined) socket[USE] = use;
  }

  /** A call has begun. */
  begin({ [USE]: use }: Used): void {
    if (use !== undefined) use.calls += 1;
  }

  /** A call is over. */
  end({ [USE]: use }: Used): void {
    if (use === undefined) return;
    use.calls -= 1;
    use.idleSinceMs = performance.now();
  }

  /** Forgets a connection that is no client's, and has another owner from now on. */
  release(socket: Socket): void {
    this.#forget(keyOf(socket));
  }

  /** Whether a connection is one too many, and must go after its first call. */
  isSurplus(socket: Socket): boolean {
    return this.#surplus.size > 0 && this.#surplus.has(keyOf(socket));
  }

  /** Ends the connection that has been idle longest, if any has for long enough: its client finds that out, and comes anew. */
  #makeRoom(): void {
    const now = performance.now();
    const isIdle = ({ socket, calls, idleSinceMs }: Use): boolean =>
      calls === 0 && now - idleSinceMs >= this.#restMs && !socket.destroyed;
    if (this.#idle.length === 0 && now >= this.#lookAgainMs) {
      this.#idle = [...this.#open.values()]
        .filter(isIdle)
        .toSorted((one, other) => other.idleSinceMs - one.idleSinceMs);
    }
    if (this.#idle.length === 0) this.#lookAgainMs = now + LOOK_AGAIN_MS;
    let use = this.#idle.pop();
    while (use !== undefined && !isIdle(use)) use = this.#idle.pop();
    if (use === undefined) return;
    this.#open.delete(keyOf(use.socket));
    use.socket.destroy();
  }

  #tolerate(socket: Socket, key: string): void {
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
 * Responses that are not over. They are in no `Set`: whenever one makes room, its old table points to the new one. Once
 * one of them is old, V8 keeps all later ones until its next full collection, and copies the responses they hold.
 */
export class OpenResponses {
  readonly #all: Indexed[] = [];

  get size(): number {
    return this.#all.length;
  }

  /** The response must not be in the list yet. */
  add(response: Indexed): void {
    response[INDEX] = this.#all.length;
    this.#all.push(response);
  }

  /** The last one takes its place. */
  delete(response: Indexed): void {
    const index = response[INDEX];
    if (index === undefined) return;
    response[INDEX] = undefined;
    const last = this.#all.pop();
    if (last === undefined || last === response) return;
    last[INDEX] = index;
    this.#all[index] = last;
  }

  /** Answers in flight are the last ones of their connections. */
  endConnections(): void {
    for (const response of this.#all) response.shouldKeepAlive = false;
  }
}
