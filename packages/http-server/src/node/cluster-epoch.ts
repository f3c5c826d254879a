// Keeps clients from returning to a cluster that `force-new-cluster` has replaced. See docs/decisions/0045-disaster-recovery.md.
import type { IncomingMessage } from 'node:http';
import { headers } from '@rrmq/contract';
import { ErrorReply, type Reply } from '../replies/reply.ts';
import type { ServingNode } from './serving-node.ts';

const CLUSTER = headers.cluster.toLowerCase();

/** Prefers the founding ID, because a cluster that is recreated at the same addresses has the same cluster ID. */
const idOf = ({ group, info }: ServingNode): string =>
  group.status().configuration.founding?.id ?? info.clusterId;

/** Returns an error if the client has seen a later epoch of this node's cluster. Ignores a malformed header. */
export function checkEpoch(node: ServingNode, request: IncomingMessage): ErrorReply | undefined {
  const seen = request.headers[CLUSTER];
  if (typeof seen !== 'string') return undefined;
  const [, id, epoch] = /^(\w+)\/(\d{1,15})$/.exec(seen) ?? [];
  const { clusterEpoch } = node.info;
  if (Number(epoch) <= clusterEpoch || id !== idOf(node)) return undefined;
  const detail = `This node is at cluster epoch ${clusterEpoch}, but the client has seen epoch ${epoch}, so force-new-cluster has replaced this node's cluster. Stop this node, and use the nodes of the new cluster.`;
  return new ErrorReply('no-leader', detail, [], 'access');
}

/** Adds the cluster's epoch to a successful response after a takeover, unless the client already knows that epoch. */
export function withEpoch(node: ServingNode, request: IncomingMessage, reply: Reply): Reply {
  const { clusterEpoch } = node.info;
  if (clusterEpoch <= 1 || reply instanceof ErrorReply) return reply;
  const own = `${idOf(node)}/${clusterEpoch}`;
  if (request.headers[CLUSTER] === own) return reply;
  return { status: reply.status, head: [...reply.head, headers.cluster, own], body: reply.body };
}
