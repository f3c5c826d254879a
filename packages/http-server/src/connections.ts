import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * So many connections beyond the limit are heard for a moment: a peer gets through to a port that clients have filled, a
 * probe is answered, and a client is told why it must go.
 */
const HEARD_MAX = 16;
const HEARD_MS = 1_000;

/** After a look at all connections that found none at rest, in ms: it may take one. */
const LOOK_AGAIN_MS = 100;

/** A connection by its other end: with TLS one is two objects. */
const placeOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

const USE = Symbol('use');

/** What a client does with its connection. */
interface Use {
  readonly socket: Socket;
  /** Calls that are not over. */
  calls: number;
  /** When the last call was over, or the connection came. */
  restsSinceMs: number;
}

type Used = Socket & { [USE]?: Use };

/** What clients have open at a port: up to a limit, so that descriptors are left for what keeps their data. */
export class Connections {
  /** Called when a connection has to go, because there are too many. */
  onSurplus: () => void = () => undefined;
  /** Called when a connection is over. */
  onClosed: () => void = () => undefined;
  readonly #limit: number;
  readonly #restMs: number;
  readonly #open = new Map<string, Use>();
  readonly #heard = new Map<string, NodeJS.Timeout>();
  /** Found by the last look, the one that has rested longest at the end. */
  #resting: Use[] = [];
  #lookAgainMs = 0;

  /** A connection that has rested for `restMs` makes way when there are `limit`. */
  constructor(limit: number, restMs: number) {
    this.#limit = limit;
    this.#restMs = restMs;
  }

  get size(): number {
    return this.#open.size + this.#heard.size;
  }

  /** Takes in each new connection of the port, or destroys it. */
  add(socket: Used): void {
    const place = placeOf(socket);
    if (this.#open.size >= this.#limit) this.#makeRoom();
    if (this.#open.size < this.#limit) {
      const use: Use = { socket, calls: 0, restsSinceMs: performance.now() };
      socket[USE] = use;
      this.#open.set(place, use);
    } else if (this.#heard.size < HEARD_MAX) this.#hear(socket, place);
    else socket.destroy();
    if (!this.#open.has(place)) this.onSurplus();
    socket.on('close', () => this.#forget(place));
  }

  /** A TLS connection is set up: its calls come by this object from now on. */
  secured(socket: Used): void {
    const use = this.#open.get(placeOf(socket));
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
    use.restsSinceMs = performance.now();
  }

  /** Forgets a connection that is no client's, and has another owner from now on. */
  release(socket: Socket): void {
    this.#forget(placeOf(socket));
  }

  /** Whether a connection is one too many, and must go after its first call. */
  isSurplus(socket: Socket): boolean {
    return this.#heard.size > 0 && this.#heard.has(placeOf(socket));
  }

  /** Ends the connection that has rested longest, if any has for long enough: its client finds that out, and comes anew. */
  #makeRoom(): void {
    const now = performance.now();
    const rests = ({ socket, calls, restsSinceMs }: Use): boolean =>
      calls === 0 && now - restsSinceMs >= this.#restMs && !socket.destroyed;
    if (this.#resting.length === 0 && now >= this.#lookAgainMs) {
      this.#resting = [...this.#open.values()]
        .filter(rests)
        .toSorted((one, other) => other.restsSinceMs - one.restsSinceMs);
    }
    if (this.#resting.length === 0) this.#lookAgainMs = now + LOOK_AGAIN_MS;
    let use = this.#resting.pop();
    while (use !== undefined && !rests(use)) use = this.#resting.pop();
    if (use === undefined) return;
    this.#open.delete(placeOf(use.socket));
    use.socket.destroy();
  }

  #hear(socket: Socket, place: string): void {
    const timer = setTimeout(() => socket.destroy(), HEARD_MS);
    this.#heard.set(place, timer);
  }

  #forget(place: string): void {
    clearTimeout(this.#heard.get(place));
    this.#heard.delete(place);
    this.#open.delete(place);
    this.onClosed();
  }
}

const PLACE = Symbol('place');

type Placed = ServerResponse & { [PLACE]?: number | undefined };

/**
 * Responses that are not over. They are in no `Set`: whenever one makes room, its old table points to the new one. Once
 * one of them is old, V8 keeps all later ones until its next full collection, and copies the responses they hold.
 */
export class OpenResponses {
  readonly #all: Placed[] = [];

  get size(): number {
    return this.#all.length;
  }

  /** One that is not there. */
  add(response: Placed): void {
    response[PLACE] = this.#all.length;
    this.#all.push(response);
  }

  /** The last one takes its place. */
  delete(response: Placed): void {
    const place = response[PLACE];
    if (place === undefined) return;
    response[PLACE] = undefined;
    const last = this.#all.pop();
    if (last === undefined || last === response) return;
    last[PLACE] = place;
    this.#all[place] = last;
  }

  /** Answers in flight are the last ones of their connections. */
  endConnections(): void {
    for (const response of this.#all) response.shouldKeepAlive = false;
  }
}
