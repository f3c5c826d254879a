import type { IncomingMessage, ServerResponse } from 'node:http';
import { headers } from '@rrmq/contract';
import { ErrorReply } from '../replies/reply.ts';
import { FastHttpRequest } from './fast-http/request.ts';

/** The total size of the partially received request bodies on all of a node's connections, and the limit on that total. */
export interface BodyBudget {
  bytes: number;
  readonly bytesMax: number;
}

export const BODY_BUDGET_EXCEEDED = new ErrorReply(
  'overloaded',
  'This node is receiving too many request bodies at the same time. Retry shortly.',
  [],
  'upload',
);

export const tooLarge = (bytesMax: number): ErrorReply =>
  new ErrorReply(
    'body-too-large',
    `The request body exceeds the limit of ${bytesMax} bytes. Send a smaller body.`,
    [],
    'upload',
  );

/** A body can have `encodedBytesMax` as it arrives. Errors name `bodyBytesMax`, which applies once it is decoded. */
interface BodyLimit {
  readonly bodyBytesMax: number;
  readonly encodedBytesMax?: number;
}

export const limited = (
  body: Buffer,
  { bodyBytesMax, encodedBytesMax = bodyBytesMax }: BodyLimit,
): Buffer | ErrorReply => (body.length > encodedBytesMax ? tooLarge(bodyBytesMax) : body);

/**
 * Reads a request body and calls `done` once, unless the client disconnects first. Stops with an error if the body
 * exceeds `limit`, or if all bodies together exceed `budget`.
 */
export function readBody(
  request: IncomingMessage,
  budget: BodyBudget,
  limit: BodyLimit,
  done: (body: Buffer | ErrorReply) => void,
): void {
  const { bodyBytesMax: bytesMax, encodedBytesMax = bytesMax } = limit;
  if (request instanceof FastHttpRequest) return done(limited(request.whole, limit));
  const announced = Number(request.headers['content-length']);
  if (announced > encodedBytesMax) return done(tooLarge(bytesMax));
  if (announced === 0) return done(Buffer.alloc(0));
  const chunks: Buffer[] = [];
  let bytes = 0;
  // Drop the reference to the callback once reading has finished. An idle connection holds on to its last request, so
  // the callback would otherwise keep the body in memory.
  let pending: typeof done | undefined = done;
  const finish = (body?: Buffer | ErrorReply): void => {
    const callback = pending;
    if (callback === undefined) return;
    pending = undefined;
    chunks.length = 0;
    budget.bytes -= bytes;
    if (body !== undefined) callback(body);
  };
  if (Number.isNaN(announced)) request.on('end', () => finish(Buffer.concat(chunks)));
  request.on('data', (chunk: Buffer) => {
    if (pending === undefined) return;
    // Most bodies arrive in a single chunk.
    if (chunk.length === announced) return finish(chunk);
    if (chunks.length === 0) request.on('close', () => finish());
    chunks.push(chunk);
    bytes += chunk.length;
    budget.bytes += chunk.length;
    if (bytes > encodedBytesMax) finish(tooLarge(bytesMax));
    else if (budget.bytes > budget.bytesMax) finish(BODY_BUDGET_EXCEEDED);
    else if (bytes === announced) finish(Buffer.concat(chunks));
  });
  // A `data` listener does not resume a request that was paused while it waited for its turn.
  request.resume();
}

export const isArriving = (request: IncomingMessage): boolean =>
  !request.complete && hasBody(request);

/** Returns whether the request headers announce a body. The body may not have arrived yet. */
export function hasBody({ headers: given }: IncomingMessage): boolean {
  return given['transfer-encoding'] !== undefined || Number(given['content-length'] ?? 0) > 0;
}

/**
 * Interval between `102 Processing` responses during an upload. The interval must be shorter than the SDK's response
 * timeout, which is 1.5 s by default.
 */
const PROGRESS_INTERVAL_MS = 500;

const PROGRESS = headers.progress.toLowerCase();

const REQUEST_TIMEOUT = 'HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n';

/**
 * Aborts an upload when no data arrives for `idleMs`. There is no limit on the total duration of an upload. If the
 * client asks for progress reports, the node sends `102 Processing` responses while data is arriving. The client cannot
 * observe progress itself, because sent data may sit in network buffers for a long time.
 */
export function watchUpload(
  request: IncomingMessage,
  response: ServerResponse,
  idleMs: number,
): void {
  const { socket } = request;
  request.setTimeout(idleMs, () => {
    if (response.headersSent) socket.destroy();
    else socket.end(REQUEST_TIMEOUT, () => socket.destroy());
  });
  const progressTimer =
    request.headers[PROGRESS] === undefined
      ? undefined
      : setInterval(reportProgress, PROGRESS_INTERVAL_MS).unref();
  let { bytesRead } = socket;
  function reportProgress(): void {
    // A paused upload waits for this node, so its client must not give up.
    const isStalled = socket.bytesRead === bytesRead && !request.isPaused();
    if (isStalled || response.headersSent) return;
    ({ bytesRead } = socket);
    response.writeProcessing();
  }
  request.once('end', () => {
    clearInterval(progressTimer);
    // If the response has already been sent, leave the keep-alive timeout in place.
    if (!response.writableFinished) socket.setTimeout(0);
  });
  request.once('close', () => clearInterval(progressTimer));
}
