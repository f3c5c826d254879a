// What a node tells an authenticated peer that it cannot work with, so that both can find out whose cluster is older.
import type { Founding, Member, NodeAddress } from '../core/configuration.ts';
import type { NodeId } from '../core/numbers.ts';
import type { DirectoryIdentity } from '../log/segment-header.ts';
import type { PeerAddress } from '../ports.ts';

/** Describes the cluster that made a node stop. */
export interface OlderCluster {
  /** Missing if the cluster was founded by a release that recorded no identity. */
  readonly founding?: Founding | undefined;
  /** The peer address of the member that revealed the cluster. */
  readonly seenAt: PeerAddress;
  /** The addresses of the cluster's members, as far as they are known. */
  readonly members: readonly NodeAddress[];
}

/** A node's view of itself and of its cluster. */
export interface Standing extends DirectoryIdentity {
  readonly address: PeerAddress;
  /** The latest configuration's members, with every instance ID that the node knows. */
  readonly members: readonly Member[];
  readonly founding?: Founding | undefined;
  /** The next member ID. Missing during a membership change. */
  readonly nextId?: NodeId | undefined;
  /** The members that were removed only because they were unreachable. */
  readonly dropped?: readonly NodeId[] | undefined;
  /** Whether this very process created `founding`. */
  readonly isFounder: boolean;
  /** Whether the node's log has no history. */
  readonly isBlank: boolean;
  /** Whether the node is a voter and has a leader. */
  readonly isServing: boolean;
  /** Set if the node has stopped because of an older cluster. */
  readonly supersededBy?: OlderCluster | undefined;
}

type Check = (value: unknown) => boolean;

const isText: Check = (value) => typeof value === 'string' && /^[\w.:-]{1,253}$/.test(value);
const isCount: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
const isSwitch: Check = (value) => typeof value === 'boolean';

const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);

const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);

/** Checks the listed fields and ignores all others, so that later releases can add fields. */
const shape =
  <Value>(fields: Record<keyof Value, Check>): Check =>
  (value) =>
    typeof value === 'object' &&
    value !== null &&
    Object.entries<Check>(fields).every(([name, check]) => check(Reflect.get(value, name)));

const isPeerAddress = shape<PeerAddress>({ ip: isText, port: isCount });
const isAddress = shape<NodeAddress>({ ip: isText, port: isCount, internalPort: isCount });
const isFounding = shape<Founding>({
  id: isText,
  atMs: Number.isFinite,
  isConfirmed: isSwitch,
  isRestored: optional(isSwitch),
});

const isOlderCluster = shape<OlderCluster>({
  founding: optional(isFounding),
  seenAt: isPeerAddress,
  members: listOf(isAddress),
});

const isStanding = shape<Standing>({
  clusterId: isText,
  clusterEpoch: isCount,
  instanceId: isText,
  nodeId: isCount,
  address: isPeerAddress,
  members: listOf(shape<Member>({ id: isCount, address: isAddress, instanceId: optional(isText) })),
  founding: optional(isFounding),
  nextId: optional(isCount),
  dropped: optional(listOf(isCount)),
  isFounder: isSwitch,
  isBlank: isSwitch,
  isServing: isSwitch,
  supersededBy: optional(isOlderCluster),
});

/** Parses a standing from JSON. Returns `undefined` if the text is not a valid standing. */
export function parseStanding(text: string): Standing | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isStanding(value) ? (value as Standing) : undefined;
  } catch {
    return undefined;
  }
}
