// Keeps a receive request open past its `waitMs`. See `docs/decisions/0050-held-receives.md`.
import type { Socket } from 'node:net';
import { RECEIVE_WAIT_MS_MAX } from '@rrmq/contract';
import { HOLD, hasDeliveryLimits } from '@rrmq/contract/internal';
import type { TopicSettings } from '@rrmq/queue';
import type { Call } from '../../request/call.ts';
import { FastHttpResponse } from '../../wire/fast-http/response.ts';

/** Interim responses are due at multiples of this time, so that one wake-up of the process serves many consumers. */
const ALIGNMENT_MS = 250;

/** Longer settlement results could exceed a client's limit on headers, so they end the request instead. */
const SETTLED_CHARS_MAX = 4096;

const PROXY_HEADERS = ['x-forwarded-for', 'x-real-ip', 'forwarded', 'via'];

const STATUS_LINE = 'HTTP/1.1 102 Processing\r\n';

/** The connections whose first long poll has had an immediate interim response. */
const greeted = new WeakSet<Socket>();

interface HeldRequest {
  readonly topic: string;
  readonly socket: Socket;
  /** The topic's settings when the request arrived. */
  readonly settings: TopicSettings;
  readonly waitMs: number;
}

/**
 * A receive request that gets an interim response wherever it would have ended without messages. The interim response
 * confirms the request's settlements, and shows the client that the connection is alive.
 */
export class HeldReceive {
  readonly #call: Call;
  readonly #topic: string;
  readonly #socket: Socket;
  readonly #settings: TopicSettings;
  readonly #endsMs = performance.now() + RECEIVE_WAIT_MS_MAX - HOLD.intervalMs;
  /** Whether the next interim response is a ping. A request that has only just arrived needs none. */
  #needsAnswer: boolean;
  /** The number of bytes that the client had sent when it was last asked for an answer. */
  #askedAtBytes = -1;
  #hasReported = false;

  /** Returns `undefined` unless the client is connected directly and has asked the node to hold its request. */
  static open(call: Call, topic: string, waitMs: number): HeldReceive | undefined {
    const { request, response, node } = call;
    if (request.headers.connection !== HOLD.option || request.httpVersion !== '1.1')
      return undefined;
    // Some proxies mistake an interim response for the final one. Most remove the `Connection` header, but not all.
    if (PROXY_HEADERS.some((name) => name in request.headers)) return undefined;
    // A pipelined response has no socket until the earlier responses are complete.
    const socket = response instanceof FastHttpResponse ? request.socket : response.socket;
    const settings = node.queue.topic(topic)?.settings;
    // A consumer of a topic with limits cannot cancel its request safely, so it could not stop while the request is held.
    if (socket === null || settings === undefined || hasDeliveryLimits(settings)) return undefined;
    // A client lets the node hold its settlements only after it has seen that interim responses reach it.
    if (waitMs > 0 && !greeted.has(socket)) {
      greeted.add(socket);
      socket.write(`${STATUS_LINE}\r\n`);
    }
    return new HeldReceive(call, { topic, socket, settings, waitMs });
  }

  private constructor(call: Call, { topic, socket, settings, waitMs }: HeldRequest) {
    this.#call = call;
    this.#topic = topic;
    this.#socket = socket;
    this.#settings = settings;
    this.#needsAnswer = waitMs > 0;
  }

  /**
   * Sends an interim response, and returns how much longer the request may wait. Returns `undefined` if the request must
   * end instead. A client that has stopped answering may be dead, and must not be given messages.
   */
  renew(settledText: () => string): number | undefined {
    const { bytesRead, writable } = this.#socket;
    const nowMs = performance.now();
    if (this.#call.isDone || !writable || bytesRead === this.#askedAtBytes) return undefined;
    // Consumers learn about new settings from final responses.
    const hasChanged = this.#call.node.queue.topic(this.#topic)?.settings !== this.#settings;
    if (hasChanged || nowMs >= this.#endsMs) return undefined;
    const settled = this.#hasReported ? '[]' : settledText();
    if (settled.length > SETTLED_CHARS_MAX) return undefined;
    const report = settled === '[]' ? '' : `${HOLD.settledHeader}: ${settled}\r\n`;
    const question = this.#needsAnswer ? `${HOLD.pingHeader}: yes\r\n` : '';
    this.#socket.write(`${STATUS_LINE}${report}${question}\r\n`, 'latin1');
    if (this.#needsAnswer) this.#askedAtBytes = bytesRead;
    this.#hasReported = true;
    this.#needsAnswer = true;
    return Math.ceil(HOLD.intervalMs - (nowMs % ALIGNMENT_MS));
  }
}
