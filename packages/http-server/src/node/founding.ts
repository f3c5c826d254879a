// Keeps clients from following an advertised address to another cluster with the same names.
import type { IncomingMessage } from 'node:http';
import { headers } from '@rrmq/contract';
import { ErrorReply, type Head } from '../replies/reply.ts';
import type { ServingNode } from './serving-node.ts';

const FOUNDING = headers.founding.toLowerCase();

const readFounding = ({ group }: ServingNode): string =>
  group.status().configuration.founding?.id ?? 'none';

export const foundingHead = (node: ServingNode): Head => [headers.founding, readFounding(node)];

/** Returns an error if the request is meant for another cluster. */
export function checkFounding(node: ServingNode, request: IncomingMessage): ErrorReply | undefined {
  const expected = request.headers[FOUNDING];
  if (expected === undefined || expected === readFounding(node)) return undefined;
  const detail = `This node does not belong to the cluster that ${headers.founding} names. Send the request to a node of that cluster.`;
  return new ErrorReply('no-leader', detail, foundingHead(node), 'access');
}
