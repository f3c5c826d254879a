import { setTimeout } from 'node:timers/promises';
import type { NodeId } from '@rrmq/raft';
import type { ServingNode } from '../../node/serving-node.ts';
import { ErrorReply } from '../../replies/reply.ts';

/**
 * How long to wait for a member that is connected but has not responded recently. A healthy member is briefly in that
 * state after an election or a pause, whereas the connection to a dead machine can stay open.
 */
const RESPONSE_WAIT_MS_MAX = 1_500;

/** Returns an error if the member that a new node would replace is responding, which suggests a wrong ID. */
export async function checkReplaceable(
  node: ServingNode,
  id: NodeId,
): Promise<ErrorReply | undefined> {
  const { role, id: ownId, configuration } = node.group.status();
  // A request that repeats an accepted one must still succeed if the old member has returned in the meantime.
  const isRepeated = configuration.promoting.some(({ replaces }) => replaces === id);
  if (role !== 'leader' || isRepeated) return undefined;
  if (id !== ownId && !(await isResponding(node, id))) return undefined;
  const state = id === ownId ? 'is the leader' : 'is responding';
  return new ErrorReply(
    'invalid-change',
    `Cannot replace node ${id}, because it ${state}. Only a member that is down can be replaced, so check the ID. A running member can be retired by adding the new node without --replaces and then running "rrmq cluster remove ${id}".`,
  );
}

async function isResponding({ admin, limits }: ServingNode, id: NodeId): Promise<boolean> {
  const giveUpAtMs = performance.now() + RESPONSE_WAIT_MS_MAX;
  for (;;) {
    const peer = admin.gauges().peers.find((each) => each.id === id);
    if (peer?.connected !== true) return false;
    if (peer.live) return true;
    if (performance.now() >= giveUpAtMs) return false;
    await setTimeout(limits.retryMs);
  }
}
