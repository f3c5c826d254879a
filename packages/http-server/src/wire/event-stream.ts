import type { IncomingMessage, ServerResponse } from 'node:http';
import { PROBLEM_MEDIA_TYPE, type Problem } from '@rrmq/contract';
import type { HttpLimits } from '../replies/limits.ts';
import { BodyPieces, type ErrorReply, type Reply, type ReplyBody } from '../replies/reply.ts';
import { hopsOf } from './hop-headers.ts';
import type { SendBudget } from './slow-clients/send-budget.ts';
import { endWhenIdle } from './slow-clients/send-queues.ts';

/** How long an `EventSource` waits before reconnecting. An election normally takes less time. */
const RETRY_MS = 1000;

const RETRY = `retry: ${RETRY_MS}\n\n`;

export const EVENTS_TYPE = 'text/event-stream';

const HEAD = {
  'Content-Type': EVENTS_TYPE,
  'Cache-Control': 'no-store',
  // Without this header, nginx buffers events until 4 KiB have accumulated.
  'X-Accel-Buffering': 'no',
};

interface NodeParts {
  readonly keepAlives: KeepAlives;
  readonly limits: HttpLimits;
  readonly sendBudget: SendBudget;
}

/** A response that streams server-sent events. */
export class EventStream {
  readonly #response: ServerResponse;
  readonly #sendBudget: SendBudget;
  readonly #stopKeepAlives: () => void;
  /** Number of body bytes written so far. */
  writtenBytes = 0;

  /** Sends the headers immediately. A client that reads nothing for `streamIdleMs` is disconnected. */
  constructor(response: ServerResponse, { keepAlives, limits, sendBudget }: NodeParts) {
    this.#sendBudget = sendBudget;
    this.#response = response;
    response.shouldKeepAlive = false; // the connection is not reused after the stream ends
    response.writeHead(200, HEAD);
    this.write(RETRY);
    endWhenIdle(response, limits.streamIdleMs);
    this.#stopKeepAlives = keepAlives.join(this);
    response.once('close', this.#stopKeepAlives);
  }

  /**
   * Writes formatted events, each ending in a blank line. Calls `done` once the operating system has accepted the data.
   * `topic` is given if the events deliver its messages.
   */
  write(events: Buffer | string, done?: () => void, topic?: string): void {
    const { socket } = this.#response;
    this.writtenBytes += Buffer.byteLength(events);
    const release = this.#sendBudget.hold(this.#response.req.socket, events, topic);
    this.#response.write(events, () => {
      release?.();
      // Node.js calls this callback without an error even if the connection broke while the data was still pending.
      if (socket?.destroyed === false) done?.();
    });
  }

  /** Sends an event. `data` must be a single line. */
  send(event: string, data: string, done?: () => void): void {
    this.write(eventText(event, data), done);
  }

  /** Sends a comment as a keep-alive, unless other data is already pending. */
  keepAlive(): void {
    if (this.#response.writableLength === 0) this.write(':\n\n');
  }

  /** Number of bytes buffered because the client has not read them yet. */
  get backlogBytes(): number {
    return this.#response.writableLength;
  }

  /** Closes the connection and discards pending data. */
  abort(): void {
    this.#response.destroy();
  }

  /** Ends the stream. Any `reason` is sent as the last event. */
  end(reason?: ErrorReply): void {
    if (reason !== undefined) this.send('end', reason.body);
    this.#stopKeepAlives();
    this.#response.end();
  }
}

const eventText = (event: string, data: string): string => `event: ${event}\ndata: ${data}\n\n`;

const EVENT_END = Buffer.from('\n\n');

/**
 * Encodes the parts of a JSON text as an event. Line breaks are replaced by spaces, because a line break would end the
 * `data` field. That is safe because a raw line break in JSON is always whitespace between tokens.
 */
export function encodeEvent(name: string, ...json: readonly ReplyBody[]): Buffer {
  const start = Buffer.from(`event: ${name}\ndata: `);
  const pieces: Buffer[] = [start];
  for (const part of json) {
    if (part instanceof BodyPieces) pieces.push(...part.pieces);
    else pieces.push(typeof part === 'string' ? Buffer.from(part) : part);
  }
  const event = Buffer.concat([...pieces, EVENT_END]);
  const data = event.subarray(start.length, -EVENT_END.length);
  for (const end of ['\r', '\n']) {
    for (let at = data.indexOf(end); at !== -1; at = data.indexOf(end, at + 1)) data.write(' ', at);
  }
  return event;
}

/**
 * Converts a retryable error into an event stream that ends with that error, if the client is an `EventSource`. An
 * `EventSource` reconnects when a stream ends, but never after an error status. Forwarded requests are excluded,
 * because the forwarding node needs the status.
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

/**
 * Number of timer ticks between two keep-alives on the same stream. Most proxies close a silent stream after a minute,
 * and some after 15 s.
 */
const TICKS = 10;
const TICK_MS = 1000;

/**
 * Sends keep-alives to idle streams. A single timer serves one group of streams per tick, so that thousands of
 * keep-alives are not all written at the same moment.
 */
export class KeepAlives {
  readonly #groups = Array.from({ length: TICKS }, () => new Set<EventStream>());
  #timer: NodeJS.Timeout | undefined;
  #count = 0;
  #joined = 0;
  #tick = 0;

  /** Starts sending keep-alives to a stream. Returns a function that stops the keep-alives. */
  join(stream: EventStream): () => void {
    const group = this.#groups[this.#joined % TICKS];
    this.#joined += 1;
    group?.add(stream);
    this.#count += 1;
    this.#timer ??= setInterval(() => this.#next(), TICK_MS).unref();
    return () => {
      if (group?.delete(stream) !== true) return;
      this.#count -= 1;
      if (this.#count > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    };
  }

  #next(): void {
    this.#tick += 1;
    for (const stream of this.#groups[this.#tick % TICKS] ?? []) stream.keepAlive();
  }
}
