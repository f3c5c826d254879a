import { headers } from '@rrmq/contract';
import {
  COPIES_MAX,
  type QueueRefusal,
  type Refused,
  SCHEDULES_MAX,
  SUBSCRIPTIONS_MAX,
} from '@rrmq/queue';
import type { RefusalReason } from '@rrmq/raft';
import type { Call } from './call.ts';
import { Refusal } from './reply.ts';
import { type ServingNode, baseUrl } from './serving-node.ts';

export const NOT_COMMITTED_IN_TIME = new Refusal(
  'not-committed-in-time',
  'no quorum confirmed it in time: it may have been executed, or may still be',
);
export const NODE_FAILED = new Refusal('internal-error', 'the node failed; its log says how');
export const MALFORMED_PATH = new Refusal(
  'malformed-path',
  'the path is not percent-encoded UTF-8',
);
export const NO_LEADER = new Refusal(
  'no-leader',
  'this node does not lead and knows of no leader',
  [],
  'leadership',
);
export const WRONG_RESULT = new Refusal(
  'internal-error',
  'the queue took the command for another one',
);

/** The answer to a command that the queue refused. */
export const queueRefusals: Readonly<Record<QueueRefusal, Refusal>> = {
  'topic-exists': new Refusal('topic-exists', 'a topic of this name exists already'),
  'unknown-topic': new Refusal('unknown-topic', 'no topic has this name'),
  'version-mismatch': new Refusal(
    'version-mismatch',
    'the topic is not as If-Match or If-None-Match wants it: GET it',
  ),
  paused: new Refusal('paused', 'this is paused for the topic until somebody resumes it'),
  'topic-full': new Refusal(
    'topic-full',
    'the limits leave no room: no message of this publish was added; overflow may have removed older ones',
  ),
  'message-too-large': new Refusal(
    'message-too-large',
    'a body is larger than maxMessageBytes of the topic; nothing was added',
  ),
  'unknown-target': new Refusal('unknown-target', 'the topic named by "to" does not exist'),
  'in-progress': new Refusal('in-progress', 'an earlier one goes on: wait until it is over'),
  'no-redrive': new Refusal(
    'no-redrive',
    'no redrive of the topic goes on: it is over, or never was',
  ),
  'key-reused': new Refusal('key-reused', 'take a new key for another command'),
  'producer-gap': new Refusal(
    'producer-sequence-gap',
    'steps before this one are missing, or this producer is unknown and does not begin with 1',
  ),
  'stale-producer': new Refusal(
    'producer-fenced',
    'a higher epoch of this producer has published, or this step was published long ago',
  ),
  'step-reused': new Refusal(
    'producer-step-reused',
    'this step of the producer was a publish of another number of messages: take the next step',
  ),
  restoring: new Refusal(
    'restoring',
    'a backup is being restored: nothing else is done until its end',
  ),
  'unknown-token': new Refusal(
    'unknown-token',
    'no token has this id: it was deleted, or never was',
  ),
  'too-many-tokens': new Refusal('too-many-tokens', 'delete some of them first'),
  'unknown-message': new Refusal('unknown-message', 'the topic does not hold a message of this id'),
  'not-waiting': new Refusal(
    'not-waiting',
    'the message is leased or dead, or has expired: it can be cancelled, and not changed',
  ),
  'unknown-source': new Refusal('unknown-source', 'create the topic to subscribe to first'),
  'unknown-subscription': new Refusal(
    'unknown-subscription',
    'the topic does not subscribe to this source',
  ),
  'subscription-loop': new Refusal(
    'subscription-loop',
    'the source is this topic, or gets copies from it',
  ),
  'too-many-subscriptions': new Refusal(
    'too-many-subscriptions',
    `a topic gives to at most ${SUBSCRIPTIONS_MAX} others, and gets from as many, also through others`,
  ),
  'too-many-copies': new Refusal(
    'too-many-copies',
    `a publish makes at most ${COPIES_MAX} for all subscribers together, and each KiB of attributes counts as one more; nothing was added: send fewer messages at a time`,
  ),
  'unknown-schedule': new Refusal('unknown-schedule', 'no schedule has this name'),
  'too-many-schedules': new Refusal(
    'too-many-schedules',
    `there are ${SCHEDULES_MAX}: delete some first`,
  ),
  'token-exists': WRONG_RESULT,
  'malformed-command': new Refusal('internal-error', 'the queue did not understand the command'),
  'no-message': WRONG_RESULT,
  'not-empty': WRONG_RESULT,
  'no-restore': WRONG_RESULT,
  'restore-incomplete': WRONG_RESULT,
  'backup-rejected': WRONG_RESULT,
};

const SUBSCRIBER_WORDS: Partial<Record<QueueRefusal, string>> = {
  paused: 'is paused',
  'topic-full': 'is full',
  'message-too-large': 'takes no body so large',
};

/** The answer to a refused command that may have been a publish: the refusal may be that of a subscriber. */
export function queueRefusal({ code, subscriber }: Refused): Refusal {
  if (subscriber === undefined) return queueRefusals[code];
  const detail = `nothing was added, as a subscriber of the topic ${SUBSCRIBER_WORDS[code]}: ${JSON.stringify(subscriber)}`;
  return new Refusal(queueRefusals[code].code, detail);
}

/** The answer to a command or read that the group refused, unless another node leads. */
export const groupRefusals: Readonly<Record<Exclude<RefusalReason, 'not-leader'>, Refusal>> = {
  unconfirmed: new Refusal('unconfirmed', 'this node leads, but no quorum has confirmed it yet'),
  transferring: new Refusal('transferring', 'this node is handing its leadership over'),
  overloaded: new Refusal('overloaded', 'too much is waiting to be committed'),
  'disk-full': new Refusal('disk-full', 'a quorum lacks disk space: pop messages, or add disk'),
  'too-large': new Refusal('body-too-large', 'the command is larger than a log entry may be'),
  stopping: new Refusal('shutting-down', 'this node is stopping'),
};

export const groupRefusal = (call: Call, reason: RefusalReason): Refusal =>
  reason === 'not-leader' ? notLeader(call) : groupRefusals[reason];

/** The answer of a node that does not lead: 307 to the leader's same path and query, or 503 when it knows none. */
export function notLeader({ node, target }: Call): Refusal {
  const url = otherLeaderUrl(node);
  if (url === undefined) return NO_LEADER;
  const head = ['Location', url + target, headers.leader, url];
  return new Refusal('not-leader', `this node follows ${url}`, head, 'leadership');
}

/** The answer to a call whose wait ended because this node lost the lead. With a `cause` the next leader is asked. */
export function leadershipMoved(node: ServingNode, cause?: 'leadership'): Refusal {
  const url = otherLeaderUrl(node);
  return url === undefined
    ? new Refusal('leadership-moved', 'this node has lost the lead: ask again', [], cause)
    : new Refusal('leadership-moved', `${url} leads now: ask there`, [headers.leader, url], cause);
}

function otherLeaderUrl({ group, scheme }: ServingNode): string | undefined {
  const { id, leader } = group.status();
  return leader === undefined || leader.id === id ? undefined : baseUrl(scheme, leader.address);
}
