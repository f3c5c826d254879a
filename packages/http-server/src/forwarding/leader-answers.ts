import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { PROBLEM_MEDIA_TYPE, problemSchema } from '@rrmq/contract';
import type { Call } from '../call.ts';
import { parseJson } from '../json/parse-json.ts';
import { type Reply, wholeOf } from '../reply.ts';
import { endWhenIdle } from '../slow-clients/send-queues.ts';
import { headToHandBack } from './hop-headers.ts';
import type { Relay } from './relays.ts';

/** Answers up to here are taken whole and sent in one piece; a problem is far smaller. */
const SMALL_BYTES_MAX = 64 * 1024;

/** Streams say something every 15 s; a backup that is restored, or a client that reads, may need longer for a step. */
const STREAM_IDLE_MS = 60_000;

/** Refusals by a node that does not lead, or not yet: nothing was done, and the next try may find the one that does. */
const transient: ReadonlySet<string> = new Set([
  'not-leader',
  'no-leader',
  'leader-unreachable',
  'unconfirmed',
  'transferring',
  'shutting-down',
]);

/** What came of one try to have a call answered. */
export type Tried =
  /** The client has its answer, or what there is of it. */
  | { readonly kind: 'over' }
  | { readonly kind: 'final'; readonly reply: Reply }
  /** Nothing was done: this is the answer unless another try does better. */
  | { readonly kind: 'refused'; readonly reply: Reply };

export function isSmall({ statusCode, headers }: IncomingMessage, method: string): boolean {
  const isEmpty = method === 'HEAD' || statusCode === 204 || statusCode === 304;
  return isEmpty || Number(headers['content-length']) <= SMALL_BYTES_MAX;
}

/** A small answer as it came. Rejects when it breaks off. */
export async function takeWhole(answer: IncomingMessage): Promise<Reply> {
  const parts: Buffer[] = [];
  for await (const part of answer as AsyncIterable<Buffer>) parts.push(part);
  return {
    status: answer.statusCode ?? 0,
    head: headToHandBack(answer),
    body: Buffer.concat(parts),
  };
}

/** Sends the leader's answer unchanged. */
export function handBack(call: Call, reply: Reply, relay: Relay | undefined): void {
  if (call.isOver) return;
  dropOwnHead(call);
  call.relay(reply);
  relay?.sent(reply.body.length);
}

/** Hands an answer back as it comes. One that breaks off ends the client's connection: it must not look whole. */
export async function streamBack(
  answer: IncomingMessage,
  call: Call,
  relay: Relay | undefined,
): Promise<Tried> {
  const { request, response } = call;
  // From here on it may take as long as it needs, with a sign of life now and then.
  answer.setTimeout(STREAM_IDLE_MS);
  if (call.isOver) return { kind: 'over' };
  endWhenIdle(response, STREAM_IDLE_MS);
  dropOwnHead(call);
  if (!request.complete) response.shouldKeepAlive = false;
  response.writeHead(answer.statusCode ?? 0, headToHandBack(answer));
  if (relay !== undefined) {
    const { passed, end } = relay.sending(Number(answer.headers['content-length']));
    answer.on('data', passed);
    response.once('finish', end);
  }
  try {
    await pipeline(answer, response);
  } catch {
    // Both ends are closed by now: nobody is left to be told.
  }
  return { kind: 'over' };
}

/** Removes the headers that Express has set. Those for a web page stay: the leader does not know that one asks. */
function dropOwnHead({ response }: Call): void {
  for (const name of response.getHeaderNames()) {
    if (name !== 'vary' && !name.startsWith('access-control-')) response.removeHeader(name);
  }
}

/** Whether it is worth another try, since nothing was done. */
export function isTransient({ status, head, body }: Reply): boolean {
  if (status !== 307 && status !== 503) return false;
  if (!head.includes(PROBLEM_MEDIA_TYPE)) return false;
  const json = parseJson(Buffer.from(wholeOf(body)));
  const parsed = problemSchema.safeParse(json.kind === 'json' ? json.value : undefined);
  return parsed.success && parsed.data.outcome === 'none' && transient.has(parsed.data.code);
}
