import type { Remove } from '@rrmq/queue';
import type { Answer, Call } from '../call.ts';
import { queueRefusals } from '../refusals.ts';
import { Refusal, jsonReply } from '../reply.ts';
import type { Handlers } from '../v1-dialect.ts';
import { UNKNOWN_MESSAGE, parseMessageId } from './peek.ts';
import { commit, confirm } from './steps.ts';

/** Nodes that speak an earlier protocol do not know the command `remove`, and would come to another state. */
const PROTOCOL_OF_REMOVE = 4;

export const cancelMessage: Handlers['cancelMessage'] = (call, { topic }) => {
  const { queue } = call.node;
  const { id = '' } = call.params;
  const named = parseMessageId(id);
  if (named === undefined || named.topicNumber === 0 || named.sequence === 0)
    return UNKNOWN_MESSAGE;
  const { topicNumber, sequence } = named;
  return confirm(call, () => {
    // Under a key the log may remember that it was cancelled.
    if (call.key === undefined && !queue.has(topic)) return queueRefusals['unknown-topic'];
    if ((queue.topic(topic)?.number ?? topicNumber) !== topicNumber) return UNKNOWN_MESSAGE;
    const command = {
      kind: 'remove',
      topic,
      topicNumber,
      sequences: [sequence],
      state: 'all',
    } as const;
    return commitRemoval(call, command, (count) =>
      count === 0 ? UNKNOWN_MESSAGE : jsonReply(200, { id }),
    );
  });
};

/** Proposes it if every member knows the command. `then` gets the number of messages that it has changed. */
export function commitRemoval(
  call: Call,
  command: Remove,
  then: (count: number) => Answer,
): Answer {
  const { peers } = call.node.admin.gauges();
  const peer = peers.find(({ protocol = 0 }) => protocol < PROTOCOL_OF_REMOVE);
  if (peer === undefined) return commit(call, command, 'purged', ({ purged }) => then(purged));
  const detail =
    peer.protocol === undefined
      ? `node ${peer.id} has not answered since the leader started, and may run an older release: start it, or remove it`
      : `node ${peer.id} runs an older release: upgrade it first`;
  return new Refusal('member-outdated', detail);
}
