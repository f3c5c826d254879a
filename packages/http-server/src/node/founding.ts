// Lets clients tell this cluster from another that has the same names or addresses.
import type { IncomingMessage } from 'node:http';
import { headers } from '@rrmq/contract';
import { ErrorReply, type Head, type Reply } from '../replies/reply.ts';
import type { ServingNode } from './serving-node.ts';

const FOUNDING = headers.founding.toLowerCase();

const readFounding = ({ group }: ServingNode): string =>
  group.status().configuration.founding?.id ?? 'none';

export const foundingHead = (node: ServingNode): Head => [headers.founding, readFounding(node)];

const REFUSALS: ReadonlySet<number> = new Set([401, 403, 404]);

/**
 * Adds the founding ID to the response of a receive request, and to a refusal of a token or a
 * topic. A worker compares them to tell a deleted topic from a server that lacks its data.
 */
export function withFounding(node: ServingNode, endpoint: string, reply: Reply): Reply {
  const { status, head, body } = reply;
  const isWanted =
    REFUSALS.has(status) || (endpoint === 'receive' && !head.includes(headers.founding));
  return isWanted ? { status, head: [...head, ...foundingHead(node)], body } : reply;
}

/** Returns an error if the request is meant for another cluster. */
export function checkFounding(node: ServingNode, request: IncomingMessage): ErrorReply | undefined {
  const expected = request.headers[FOUNDING];
  if (expected === undefined || expected === readFounding(node)) return undefined;
  const detail = `This node does not belong to the cluster that ${headers.founding} names. Send the request to a node of that cluster.`;
  return new ErrorReply('no-leader', detail, foundingHead(node), 'access');
}
