import type { RefusalReason } from '@rrmq/raft';
import { ErrorReply } from './reply.ts';

export const NOT_COMMITTED_IN_TIME = new ErrorReply(
  'not-committed-in-time',
  'A majority of nodes did not confirm the request in time. The request may have been applied, or may still be applied later. Retry only if the request is safe to repeat.',
);
export const INTERNAL_ERROR = new ErrorReply(
  'internal-error',
  "The node hit an unexpected error. See the node's log for details.",
);
export const MALFORMED_PATH = new ErrorReply(
  'malformed-path',
  'The path is not valid percent-encoded UTF-8. Percent-encode each name in the path.',
);
export const NO_LEADER = new ErrorReply(
  'no-leader',
  'This node is not the leader and does not know of one. Retry shortly. If the error persists, check that a majority of nodes are running and can reach each other.',
  [],
  'leadership',
);
export const UNEXPECTED_RESULT = new ErrorReply(
  'internal-error',
  'The queue returned an unexpected result for this request. This is a bug in RRMQ.',
);

/**
 * Error responses for commands and reads that the Raft group rejected, by reason. The `not-leader` reason is handled by
 * `notLeader`.
 */
export const groupErrors: Readonly<Record<Exclude<RefusalReason, 'not-leader'>, ErrorReply>> = {
  unconfirmed: new ErrorReply(
    'unconfirmed',
    'This node is the leader, but a majority of nodes have not confirmed its leadership. Retry shortly. If the error persists, check that the other nodes are running.',
  ),
  transferring: new ErrorReply(
    'transferring',
    'This node is transferring leadership to another node. Retry shortly.',
  ),
  overloaded: new ErrorReply(
    'overloaded',
    'Too many requests are waiting to be committed. Retry shortly, or send requests more slowly.',
  ),
  'disk-full': new ErrorReply(
    'disk-full',
    'The cluster is low on disk space. Consume or purge jobs, or add disk space.',
  ),
  'too-large': new ErrorReply(
    'body-too-large',
    'The request is too large to fit in one log entry. Send fewer or smaller jobs.',
  ),
  stopping: new ErrorReply(
    'shutting-down',
    'This node is shutting down. Send the request to another node.',
  ),
};
