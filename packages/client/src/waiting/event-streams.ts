import { type EventSourceMessage, createParser } from 'eventsource-parser';
import { routes } from '../common/api-schemas.ts';
import { RrmqError, asSentence, plainCause, reasonOf } from '../common/error.ts';
import { untraced } from '../common/tracing.ts';
import { clearTimeout, performance, setTimeout } from '../platform/timers.ts';
import { type ApiCaller, type V1Request, fillPath, queryOf } from '../transport/api-caller.ts';
import type { CallScope } from '../transport/call-scope.ts';
import { quoteEventValues } from '../transport/raw-json.ts';
import { type AttemptResult, failed, readText, unexpected, v1Failure } from '../transport/reply.ts';
import type { RetryingCaller } from '../transport/retrying-caller.ts';
import type { TransportPort } from '../transport/transport.ts';
import { untilAborted } from './wait-target.ts';

/** A stream is broken if it misses this many keep-alives. */
const MISSED_MAX = 3;

/** The interval between keep-alives that is assumed until the stream has announced its own. */
const KEEP_ALIVE_MS = 2000;

/** Time limit for opening a stream. It grows up to the maximum while attempts time out, because the node may be slow. */
const OPEN_MS = 1500;
const OPEN_MS_MAX = 6000;

export type StreamName = 'watchJob' | 'watchFlow' | 'waitForMany' | 'readOutput';

const LINE_FEED = 0x0a;

/** The events that carry data. Others are ignored, because a later release may add some. */
const DATA_EVENTS = new Set(['change', 'outcome', 'job', 'output', 'superseded', 'truncated']);

export interface StreamEvent {
  readonly type: string;
  readonly id: string | undefined;
  /** The event's JSON text. */
  readonly data: string;
  /** URL of the node that sent the event. */
  readonly url: string;
}

interface OpenStream {
  readonly url: string;
  readonly body: AsyncIterable<Uint8Array>;
  readonly close: () => void;
}

/** Reads server-sent events, and reconnects after a failover. */
export class EventStreams {
  readonly #api: ApiCaller;
  readonly #caller: RetryingCaller;
  readonly #transport: TransportPort;

  constructor(api: ApiCaller, caller: RetryingCaller, transport: TransportPort) {
    this.#api = api;
    this.#caller = caller;
    this.#transport = transport;
  }

  /** Parses the data of an event. */
  parse(data: string): unknown {
    return this.#api.values.parse(data);
  }

  /**
   * Yields events until the stream is done. `describe` returns the request for each connection. Throws only after a
   * permanent error or an abort.
   */
  async *read(
    describe: () => V1Request<StreamName>,
    signal: AbortSignal,
  ): AsyncGenerator<StreamEvent, void, undefined> {
    for (let tries = 1; ; tries++) {
      const request = describe();
      const { name } = request;
      const limit = { ms: OPEN_MS };
      const stream = await this.#api.pending.runUncounted(untilAborted(signal), (scope) =>
        this.#caller.run(
          { name, needsLeader: false, attempt: (url) => this.#open(url, request, scope, limit) },
          scope,
        ),
      );
      const openedMs = performance.now();
      signal.addEventListener('abort', stream.close);
      try {
        signal.throwIfAborted();
        for await (const { event: type = '', id, data } of parseEvents(stream)) {
          // Only a reader of output needs to know why its stream is done.
          if (type === 'done' && name !== 'readOutput') return;
          yield {
            type,
            id,
            url: stream.url,
            data: this.#api.isRawJson ? quoteEventValues(name, data) : data,
          };
        }
        return;
      } catch (cause) {
        const error = toStreamError(cause, stream.url);
        if (!error.retryable || signal.aborted) throw error;
        if (performance.now() - openedMs > OPEN_MS) tries = 1;
        await this.#caller.backOff({ call: name, tries, error }, signal);
      } finally {
        signal.removeEventListener('abort', stream.close);
        stream.close();
      }
    }
  }

  async #open(
    url: string,
    { name, params = {}, query, text }: V1Request<StreamName>,
    scope: CallScope,
    limit: { ms: number },
  ): Promise<AttemptResult<OpenStream>> {
    const controller = new AbortController();
    const close = (): void => controller.abort();
    const request = {
      method: routes[name].method,
      path: fillPath(routes[name].path, params) + queryOf(query),
      headers: this.#caller.withIdentity(url, {
        ...this.#api.credentialsFor(name),
        ...(text !== undefined && { 'content-type': 'application/json' }),
      }),
      body: text,
      signal: controller.signal,
    };
    const timer = setTimeout(() => {
      limit.ms = Math.min(limit.ms * 1.25, OPEN_MS_MAX);
      close();
    }, limit.ms);
    const forget = scope.onEnd(close);
    try {
      const { status, headers, body } = await untraced(() =>
        this.#transport.download(url, request),
      );
      if (status === 200 && String(headers['content-type']).startsWith('text/event-stream'))
        return { kind: 'success', value: { url, body, close } };
      const reply = { status, headers, url, body: await readText(body) };
      return status === 200 ? failed(unexpected(reply, 'none')) : v1Failure(reply);
    } catch (error) {
      return failed(toStreamError(error, url));
    } finally {
      clearTimeout(timer);
      forget();
    }
  }
}

/** Yields the events that carry data, and then the `done` event. Throws if the stream ends without it. */
async function* parseEvents({
  url,
  body,
  close,
}: OpenStream): AsyncGenerator<EventSourceMessage, void, undefined> {
  const events: EventSourceMessage[] = [];
  let keepAliveMs = KEEP_ALIVE_MS;
  const parser = createParser({
    onEvent: (event) => void events.push(event),
    onComment: (text) =>
      (keepAliveMs = Number(/^keep-alive (\d+)$/.exec(text)?.[1] ?? keepAliveMs)),
  });
  const decoder = new TextDecoder();
  let unfed = '';
  // If the application has blocked the event loop, data may be waiting in the socket.
  const closeSoon = (): void => void (timer = setTimeout(close, 10));
  // A node writes its first bytes together with the headers.
  let timer = setTimeout(closeSoon, KEEP_ALIVE_MS);
  try {
    for await (const chunk of body) {
      // The time that the application spends on an event is not silence.
      clearTimeout(timer);
      // The parser copies an unfinished line for every chunk, and a line with a result can have hundreds.
      unfed += decoder.decode(chunk, { stream: true });
      if (chunk.includes(LINE_FEED)) {
        parser.feed(unfed);
        unfed = '';
      }
      for (const message of events.splice(0)) {
        const { event = '', data } = message;
        if (event === 'done') return yield message;
        if (event === 'end') throw toProblemError(JSON.parse(data) as { status: number }, url);
        if (DATA_EVENTS.has(event)) yield message;
      }
      timer = setTimeout(closeSoon, MISSED_MAX * keepAliveMs);
    }
  } finally {
    clearTimeout(timer);
  }
  throw new Error('the response ended early');
}

/** Converts an error object that arrived in an event. */
export const toProblemError = (problem: { readonly status: number }, url: string): RrmqError =>
  v1Failure({ status: problem.status, headers: {}, url, body: JSON.stringify(problem) }).error;

function toStreamError(error: unknown, url: string): RrmqError {
  if (error instanceof RrmqError) return error;
  const text = `The event stream from ${url} failed: ${asSentence(reasonOf(error))}`;
  return new RrmqError(text, {
    code: 'connection-lost',
    outcome: 'none',
    retryable: true,
    url,
    cause: plainCause(error),
  });
}
