import type { IncomingMessage } from 'node:http';
import { headers } from '@rrmq/contract';

/** So often is a call sent on: to the leader, and once more when that has just lost the lead. */
export const HOPS_MAX = 2;

const HOPS = headers.hops.toLowerCase();

/** What belongs to one connection, not to the message (RFC 9110, 7.6.1), and what each connection says anew. */
const ofConnection = [
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
];

/** `Expect` is fulfilled by the node that was asked: it said "100 Continue" itself. */
const ofRequest = ['host', 'content-length', 'expect', HOPS, headers.relay.toLowerCase()];

/** What browsers say of the page that asks: the node that was asked has let it in. */
const ofPage = [
  'origin',
  'referer',
  'sec-fetch-dest',
  'sec-fetch-mode',
  'sec-fetch-site',
  'sec-fetch-user',
  'user-agent',
];

const FORWARD = headers.forward.toLowerCase();

/** Clients that find the leader themselves want no other node to be asked for them. */
export const mayAskOthers = (request: IncomingMessage): boolean =>
  request.headers[FORWARD] !== 'never';

/** How often a call was sent on already; 0 when a client sent it. */
export function hopsOf(request: IncomingMessage): number {
  const hops = request.headers[HOPS];
  if (hops === undefined) return 0;
  return typeof hops === 'string' && /^\d{1,3}$/.test(hops) ? Number(hops) : HOPS_MAX;
}

/** Names and values in turn of a request that is sent on, without those about its body and its address. */
export function headToSendOn(request: IncomingMessage): string[] {
  const dropped = new Set([
    ...ofConnection,
    ...ofRequest,
    ...ofPage,
    ...namedByConnection(request),
  ]);
  return [...without(dropped, request.rawHeaders), headers.hops, String(hopsOf(request) + 1)];
}

/** Names and values in turn of an answer that is handed back, without those about its connection. */
export function headToHandBack(answer: IncomingMessage): string[] {
  return without(new Set([...ofConnection, ...namedByConnection(answer)]), answer.rawHeaders);
}

/** A `Connection` header may name others that are meant for one hop only. */
function namedByConnection({ headers: { connection = '' } }: IncomingMessage): string[] {
  return connection.split(',').map((name) => name.trim().toLowerCase());
}

function without(dropped: ReadonlySet<string>, head: readonly string[]): string[] {
  return head.filter((_, index) => {
    const name = head[index - (index % 2)] ?? '';
    return !dropped.has(name.toLowerCase());
  });
}
