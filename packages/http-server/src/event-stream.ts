import type { IncomingMessage, ServerResponse } from 'node:http';
import { PROBLEM_MEDIA_TYPE, type Problem } from '@rrmq/contract';
import { hopsOf } from './forwarding/hop-headers.ts';
import type { Refusal, Reply } from './reply.ts';
import { endWhenIdle } from './slow-clients/send-queues.ts';

/** After so long an `EventSource` that was left comes back: elections take less. */
const RETRY_MS = 1000;

const RETRY = `retry: ${RETRY_MS}\n\n`;

export const EVENTS_TYPE = 'text/event-stream';

const HEAD = {
  'Content-Type': EVENTS_TYPE,
  'Cache-Control': 'no-store',
  // For nginx, which else keeps events until it has 4 KiB of them.
  'X-Accel-Buffering': 'no',
};

/** An answer that goes on: server-sent events, as browsers and `curl -N` read them. */
export class EventStream {
  readonly #response: ServerResponse;
  readonly #leave: () => void;
  /** Bytes of the body so far. */
  writtenBytes = 0;

  /** Sends the head at once. A client that takes nothing for `idleMs` is given up. */
  constructor(response: ServerResponse, keepAlives: KeepAlives, idleMs: number) {
    this.#response = response;
    response.shouldKeepAlive = false; // nobody waits for the next answer on this connection
    response.writeHead(200, HEAD);
    this.write(RETRY);
    endWhenIdle(response, idleMs);
    this.#leave = keepAlives.join(this);
    response.once('close', this.#leave);
  }

  /** Writes events in their text form, each ended by an empty line. `done` is called when the operating system has them. */
  write(events: Buffer | string, done?: () => void): void {
    const { socket } = this.#response;
    this.writtenBytes += Buffer.byteLength(events);
    this.#response.write(events, () => {
      // Node calls back without an error, too, for what was on its way when the connection broke.
      if (socket?.destroyed === false) done?.();
    });
  }

  /** Sends an event; `data` is one line. */
  send(event: string, data: string): void {
    this.write(eventText(event, data));
  }

  /** Sends a comment, unless something is on its way already. */
  keepAlive(): void {
    if (this.#response.writableLength === 0) this.write(':\n\n');
  }

  /** What the client has not taken yet. */
  get backlogBytes(): number {
    return this.#response.writableLength;
  }

  /** Ends the connection, whatever is on its way. */
  cutOff(): void {
    this.#response.destroy();
  }

  /** Ends the stream; its last event says why, if there is a reason. */
  end(reason?: Refusal): void {
    if (reason !== undefined) this.send('end', reason.body);
    this.#leave();
    this.#response.end();
  }
}

const eventText = (event: string, data: string): string => `event: ${event}\ndata: ${data}\n\n`;

/**
 * A refusal as a stream that ends with it, if it will pass and an `EventSource` asks: that comes back when a stream ends, and
 * never after any other answer. Nodes that ask for their clients need the status.
 */
export function forEventSource(request: IncomingMessage, reply: Reply): Reply {
  const isEventSource = request.headers.accept === EVENTS_TYPE && hopsOf(request) === 0;
  if (!isEventSource || !reply.head.includes(PROBLEM_MEDIA_TYPE)) return reply;
  const problem = String(reply.body);
  const { retryable } = JSON.parse(problem) as Problem;
  if (!retryable) return reply;
  const body = RETRY + eventText('end', problem);
  const head = Object.entries({ ...HEAD, 'Content-Length': String(Buffer.byteLength(body)) });
  return { status: 200, head: head.flat(), body };
}

/** Every stream has its turn once in so many ticks: proxies give a silent one up after a minute, some after 15 s. */
const TICKS = 10;
const TICK_MS = 1000;

/** Keeps streams alive on which nothing happens: by one timer for all, in turns, so that thousands are no burst. */
export class KeepAlives {
  readonly #turns = Array.from({ length: TICKS }, () => new Set<EventStream>());
  #timer: NodeJS.Timeout | undefined;
  #count = 0;
  #joined = 0;
  #tick = 0;

  /** Keeps a stream alive; returns a function that ends that. */
  join(stream: EventStream): () => void {
    const turn = this.#turns[this.#joined % TICKS];
    this.#joined += 1;
    turn?.add(stream);
    this.#count += 1;
    this.#timer ??= setInterval(() => this.#next(), TICK_MS).unref();
    return () => {
      if (turn?.delete(stream) !== true) return;
      this.#count -= 1;
      if (this.#count > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    };
  }

  #next(): void {
    this.#tick += 1;
    for (const stream of this.#turns[this.#tick % TICKS] ?? []) stream.keepAlive();
  }
}
