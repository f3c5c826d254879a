// Decides whether a node's own cluster has excluded it, so that it can only join as a new member.
import type { Refusal } from '../transport/handshake.ts';
import type { Standing } from '../transport/standing.ts';

/** Why a cluster no longer accepts a data directory. */
export interface Exclusion {
  /**
   * `instance` means that the member has used another data directory. `dropped` means that the
   * member was removed only because it was unreachable.
   */
  readonly code: 'instance' | 'removed' | 'dropped';
  readonly text: string;
}

/** Returns the exclusion that an authenticated peer's refusal proves, if any. */
export function findExclusionInRefusal(
  self: Standing,
  { code, text }: Refusal,
): Exclusion | undefined {
  // A refusal has no founding ID, so it may come from another cluster. The standing will tell.
  if (self.founding?.isConfirmed === true) return undefined;
  return code === 'instance' || code === 'removed' ? { code, text } : undefined;
}

/**
 * Returns the exclusion that a peer's standing proves, if any. This works even if every peer that
 * the node knows has been replaced, in which case no handshake gets far enough to reject the node.
 * `refusal` is the peer's latest refusal, which is the only proof of a removal during a membership change.
 */
export function findExclusion(
  self: Standing,
  peer: Standing,
  refusal?: Refusal,
): Exclusion | undefined {
  if (!speaksForCluster(self, peer)) return undefined;
  const id = self.nodeId;
  const listed = peer.members.find((member) => member.id === id);
  if (listed !== undefined) {
    if (listed.instanceId === undefined || listed.instanceId === self.instanceId) return undefined;
    return { code: 'instance', text: `node ${id} is using a different data directory than before` };
  }
  const isRemoved = peer.nextId === undefined ? refusal?.code === 'removed' : id < peer.nextId;
  if (!isRemoved) return undefined;
  return peer.dropped?.includes(id) === true
    ? { code: 'dropped', text: `node ${id} was removed because it was unreachable` }
    : { code: 'removed', text: `node ${id} is no longer a member of this cluster` };
}

/** Checks whether the peer's cluster has a leader, and continues any history that this node has. */
function speaksForCluster(self: Standing, peer: Standing): boolean {
  if (!peer.isServing || peer.supersededBy !== undefined) return false;
  if (peer.clusterId !== self.clusterId) return false;
  if (self.isBlank) return peer.clusterEpoch >= self.clusterEpoch;
  if (peer.clusterEpoch !== self.clusterEpoch) return false;
  return peer.founding?.id === self.founding?.id;
}
