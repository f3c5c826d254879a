// Decides whether a node must stop because an older cluster exists at its addresses. The rules are explained in
// docs/internals/cluster-protocol.md#detecting-a-second-cluster.
import type { Founding, Member } from '../core/configuration.ts';
import type { PeerAddress } from '../ports.ts';
import type { OlderCluster, Standing } from '../transport/standing.ts';

/** Returns the older cluster that `self` must give way to, or `undefined` if `peer` gives no reason to stop. */
export function findOlderCluster(self: Standing, peer: Standing): OlderCluster | undefined {
  const { founding } = self;
  if (founding === undefined) return undefined;
  // A moved copy shares its founding and instance IDs with its original, but not its epoch.
  if (peer.founding?.id === founding.id && peer.clusterEpoch !== self.clusterEpoch)
    return undefined;
  // Within one cluster, only a current member can pass on the news.
  if (peer.founding?.id === founding.id) return lists(self, peer) ? peer.supersededBy : undefined;
  if (!isRival(self, peer) || !isYounger(self, founding, peer)) return undefined;
  if (isExplainedByRestore(self, founding, peer)) return undefined;
  const members = peer.members.map(({ address }) => address);
  return { founding: peer.founding, seenAt: peer.address, members };
}

/** Checks whether the peer speaks for a different cluster that competes for this cluster's addresses. */
function isRival(self: Standing, peer: Standing): boolean {
  if (peer.supersededBy !== undefined || !lists(peer, peer)) return false;
  // The operator has declared the members of earlier epochs lost.
  if (peer.clusterEpoch < self.clusterEpoch) return false;
  // A cluster with other initial members may be a leftover or a typo, unless it is running and claims this address.
  const isSameList = peer.clusterId === self.clusterId;
  if (!isSameList && !(peer.isServing && displaces(self, peer))) return false;
  // An unconfirmed identity can still be overwritten by the leader of this very cluster.
  if (peer.founding !== undefined) return peer.founding.isConfirmed;
  // The peer's cluster was founded without an identity, so only the data directories can tell the clusters apart.
  if (peer.isBlank || lists(peer, self) || lists(self, peer)) return false;
  return (
    peer.clusterEpoch > self.clusterEpoch ||
    self.members.some((member) => knowsPredecessor(peer, member))
  );
}

/** Checks whether a restore, and not an accident, has brought the two clusters together. */
function isExplainedByRestore(self: Standing, founding: Founding, peer: Standing): boolean {
  // The operator has declared the older cluster lost. Only a working majority disproves that.
  if (founding.isRestored && !peer.isServing) return true;
  if (peer.founding?.isRestored !== true) return false;
  // The peer may be a copy of this cluster, unless both the disks and the clocks say otherwise.
  return displaces(peer, self) || peer.founding.atMs >= founding.atMs;
}

/** Orders two rival clusters. Evidence from data directories comes first, because clocks can be wrong. */
function isYounger(self: Standing, founding: Founding, peer: Standing): boolean {
  const [selfDisplaces, peerDisplaces] = [displaces(self, peer), displaces(peer, self)];
  // A founder has held its address since before its cluster existed, so the directory that it displaced is older.
  const [isSelfNewer, isPeerNewer] = [
    selfDisplaces && self.isFounder,
    peerDisplaces && peer.isFounder,
  ];
  if (isSelfNewer !== isPeerNewer) return isSelfNewer;
  if (!founding.isConfirmed || (peerDisplaces && !selfDisplaces)) return false;
  if (peer.founding === undefined) return true;
  const { atMs, id } = peer.founding;
  return founding.atMs === atMs ? founding.id > id : founding.atMs > atMs;
}

/** Checks whether the data directory of `node` belongs to a member of `cluster`. */
const lists = (cluster: Standing, node: Standing): boolean =>
  cluster.members.some(({ instanceId }) => instanceId === node.instanceId);

/** Checks whether `node` runs at an address where `cluster` expects a different data directory. */
function displaces(node: Standing, cluster: Standing): boolean {
  const { nodeId: id, instanceId, address } = node;
  return knowsPredecessor(cluster, {
    id,
    instanceId,
    address: { ...address, internalPort: address.port },
  });
}

/**
 * Checks whether `cluster` expects a different data directory at the member's address. A member with a higher ID does
 * not count, because it may be a regular replacement.
 */
function knowsPredecessor(cluster: Standing, { id, address, instanceId }: Member): boolean {
  return cluster.members.some(
    (known) =>
      isAt(known, { ip: address.ip, port: address.internalPort }) &&
      known.id >= id &&
      known.instanceId !== undefined &&
      instanceId !== undefined &&
      known.instanceId !== instanceId,
  );
}

const isAt = ({ address }: Member, { ip, port }: PeerAddress): boolean =>
  address.ip === ip && address.internalPort === port;
