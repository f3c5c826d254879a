import { headers } from '@rrmq/contract';
import type { RefusalReason } from '@rrmq/raft';
import { checkLeaderHold } from '../node/cluster-version.ts';
import { foundingHead } from '../node/founding.ts';
import { type ServingNode, baseUrl } from '../node/serving-node.ts';
import { NO_LEADER, groupErrors } from '../replies/errors.ts';
import { ErrorReply } from '../replies/reply.ts';
import type { Call } from './call.ts';

export const groupError = (call: Call, reason: RefusalReason): ErrorReply =>
  reason === 'not-leader' ? (checkLeaderHold(call.node) ?? notLeader(call)) : groupErrors[reason];

/** Returns a 307 redirect to the same path and query on the leader, or 503 if no leader is known. */
export function notLeader({ node, target }: Call): ErrorReply {
  const url = otherLeaderUrl(node);
  if (url === undefined) return NO_LEADER;
  const head = ['Location', url + target, headers.leader, url, ...foundingHead(node)];
  return new ErrorReply(
    'not-leader',
    `This node is not the leader. Send the request to ${url}.`,
    head,
    'leadership',
  );
}

/**
 * Returns the error for a request that was waiting when this node lost leadership. If `cause` is set, `Call.respond`
 * tries to forward the request to the next leader instead of sending the error.
 */
export function leadershipMoved(node: ServingNode, cause?: 'leadership'): ErrorReply {
  const url = otherLeaderUrl(node);
  return url === undefined
    ? new ErrorReply(
        'leadership-moved',
        'This node is no longer the leader. Retry the request.',
        [],
        cause,
      )
    : new ErrorReply(
        'leadership-moved',
        `Leadership moved to ${url}. Retry the request there.`,
        [headers.leader, url],
        cause,
      );
}

function otherLeaderUrl({ group, scheme }: ServingNode): string | undefined {
  const { id, leader } = group.status();
  return leader === undefined || leader.id === id ? undefined : baseUrl(scheme, leader.address);
}
