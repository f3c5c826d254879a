import type { V1ReplyOf } from '@rrmq/contract';
import type { QueueView } from '@rrmq/queue';
import type { MoveTask } from '@rrmq/queue/internal';
import { ANY_TOPIC, checkTransfer } from '../../access/transfers.ts';
import { timeText } from '../../json/message-text.ts';
import { type Reply, invalidField, jsonReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import {
  commitOnce,
  errorOf,
  refuseOnce,
  storeReply,
  unlessRepeated,
} from '../../request/first-responses.ts';
import type { Handlers } from '../../request/handler-types.ts';
import { afterPurge, propose, withIdempotencyKey, withTopic } from '../../request/proposals.ts';
import { queueError, unknownTopic } from '../../request/queue-errors.ts';
import { serveRead } from '../../request/reads.ts';
import { findFirstResponse, withFirstResponse } from '../../request/repeats.ts';

export const moveCalls = {
  startMove(call, { topic, body }) {
    if (body.to === topic)
      return invalidField('to', 'must not be the topic that the jobs are moved from.');
    const command = { kind: 'start-move', topic, ...body } as const;
    const start = () =>
      propose(call, withIdempotencyKey(call, command), (result, at) => {
        const respond = () => startedReply(call, topic, at);
        return result.ok ? respond() : refuseOnce(call, errorOf(call, result, command), respond);
      });
    const isPurging = () => call.node.queue.isPurging(topic);
    return (
      // Without a target, each message returns to its origin, which can be any topic.
      checkTransfer(call.grant, { from: topic, to: body.to ?? ANY_TOPIC }) ??
      withTopic(call, topic, () => afterPurge(call, isPurging, start))
    );
  },

  listMoves: (call, input) =>
    serveRead(call, input, () => {
      const { queue } = call.node;
      const moves = queue.moves(input.topic)?.map((task) => bodyOf(task, queue));
      return moves === undefined ? unknownTopic(input.topic) : jsonReply(200, { moves });
    }),

  cancelMove(call, { topic }) {
    const respond = () => storeReply(call, cancelledReply(call, topic));
    return unlessRepeated(call, respond, () => {
      const moves = call.node.queue.moves(topic);
      if (moves === undefined) return refuseOnce(call, unknownTopic(topic), respond);
      if (moves[0]?.state !== 'running')
        return refuseOnce(call, queueError('no-move', { topic }), respond);
      return commitOnce(call, { kind: 'cancel-move', topic, number: moves[0].number }, respond);
    });
  },
} satisfies Partial<Handlers>;

/** Describes the task that the request started at log time `at`, which is in the past for a repeated request. */
function startedReply(call: Call, topic: string, at: number): MaybeReply {
  const { queue } = call.node;
  const reply = (body: object): Reply => jsonReply(201, body);
  const first = findFirstResponse(call);
  if (first !== undefined) return reply(first);
  const task = queue.moves(topic)?.find(({ startedAt }) => startedAt === at);
  if (task !== undefined) return withFirstResponse(call, bodyOf(task, queue), reply);
  return queue.has(topic) ? queueError('no-move', { topic }) : unknownTopic(topic);
}

function cancelledReply({ node: { queue } }: Call, topic: string): Reply {
  const task = queue.moves(topic)?.find(({ state }) => state === 'cancelled');
  return task === undefined ? unknownTopic(topic) : jsonReply(200, bodyOf(task, queue));
}

function bodyOf(task: MoveTask, queue: QueueView): V1ReplyOf<'startMove'> {
  const { number, state, to, ratePerSecond, startedAt, total, moved, failure } = task;
  return {
    number,
    state,
    ...(to !== undefined && { to }),
    ...(ratePerSecond !== undefined && { ratePerSecond }),
    startedAt: timeText(startedAt, queue),
    total,
    moved,
    ...(failure !== undefined && { failure }),
  };
}
