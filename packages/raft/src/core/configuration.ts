// Cluster configurations: their structure, their history in the log, and their encoding.
import { assert } from './assert.ts';
import { type LogIndex, type NodeId, nodeId } from './numbers.ts';

/** The network address of a node. */
export interface NodeAddress {
  /** Host name or IP address, without a scheme. */
  readonly ip: string;
  /** Port for clients. */
  readonly port: number;
  /** Port for peers. Equals `port` if the node listens on a single port. */
  readonly internalPort: number;
}

export interface Member {
  readonly id: NodeId;
  readonly address: NodeAddress;
  /**
   * Random ID of the member's data directory, if known. A joining node sends the ID in its join request. For a founding
   * member, each peer learns the ID on the first connection and persists that ID.
   */
  readonly instanceId?: string | undefined;
}

/** A learner that is promoted to voter automatically when it has caught up. */
export interface Promotion {
  readonly id: NodeId;
  /** The member to remove in the same configuration change. */
  readonly replaces: NodeId | undefined;
}

/** The identity that a cluster gets from its first leader. Two clusters founded at the same addresses differ in it. */
export interface Founding {
  /** 32 random hex digits. */
  readonly id: string;
  /** Log time at which the cluster was founded. */
  readonly atMs: number;
  /**
   * Set by a second entry, which the leader appends once the identity is committed. A restarted node does not know its
   * commit index, but it can tell from this field that the identity is final.
   */
  readonly isConfirmed: boolean;
  /** Set once an operator has started to restore a backup, so the cluster is no accident. */
  readonly isRestored?: true;
}

/**
 * The members of the cluster and their roles. Learners receive entries but do not vote. During joint consensus (§6),
 * `outgoing` holds the old voters, and decisions need a majority of both sets. Otherwise `outgoing` is empty.
 */
export interface Configuration {
  readonly members: readonly Member[];
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Learners waiting for automatic promotion. */
  readonly promoting: readonly Promotion[];
  /** ID for the next new member. It is higher than every ID assigned so far, because IDs are never reused. */
  readonly nextId: NodeId;
  /** Missing before the first election, and in clusters that were founded without an identity. */
  readonly founding?: Founding | undefined;
  /** The latest members that were removed with `mayRejoin`. */
  readonly dropped?: readonly NodeId[];
}

/** Returns the initial configuration of a cluster, in which every member is a voter. */
export function allVoters(members: readonly Member[]): Configuration {
  const voters = members.map(({ id }) => id).toSorted((a, b) => a - b);
  const nextId = nodeId((voters.at(-1) ?? 0) + 1);
  return { members, voters, outgoing: [], learners: [], promoting: [], nextId };
}

/** Returns the union of the old and new voters. */
export function votersOf(configuration: Configuration): readonly NodeId[] {
  if (configuration.outgoing.length === 0) return configuration.voters;
  return [...new Set([...configuration.voters, ...configuration.outgoing])];
}

/** Returns all nodes that receive entries: voters and learners. */
export function receiversOf(configuration: Configuration): readonly NodeId[] {
  return [...new Set([...votersOf(configuration), ...configuration.learners])];
}

export function isVoter(configuration: Configuration, id: NodeId): boolean {
  return configuration.voters.includes(id) || configuration.outgoing.includes(id);
}

/** A configuration and the index of its entry. Index 0 denotes the configuration that a node was given when it joined. */
export interface IndexedConfiguration {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/**
 * The configuration in effect at the compacted index, followed by all later ones. The history is never empty. A
 * configuration takes effect as soon as it is appended (§6), and is rolled back if its entry is truncated.
 */
export class ConfigurationHistory {
  #indexed: IndexedConfiguration[];

  constructor(indexed: readonly IndexedConfiguration[]) {
    assert(indexed.length > 0, 'a node must start with at least one configuration');
    this.#indexed = [...indexed];
  }

  get newest(): IndexedConfiguration {
    const newest = this.#indexed.at(-1);
    assert(newest !== undefined, 'the first configuration must not be truncated');
    return newest;
  }

  /** Returns the configuration in effect at `index`. */
  at(index: LogIndex): IndexedConfiguration {
    const found = this.#indexed.findLast((indexed) => indexed.index <= index);
    assert(found !== undefined, 'the configuration at the compacted index must be known');
    return found;
  }

  /**
   * Returns the members of the configuration at `index` and of all later configurations. Configurations that are no
   * longer known are skipped.
   */
  membersSince(index: LogIndex): readonly Member[] {
    const first = this.#indexed.findLast((indexed) => indexed.index <= index)?.index ?? 0;
    const members = new Map<NodeId, Member>();
    for (const { index: entryIndex, configuration } of this.#indexed) {
      if (entryIndex < first) continue;
      for (const member of configuration.members) members.set(member.id, member);
    }
    return [...members.values()];
  }

  /** Checks whether a node is a voter in the configuration at `index` or in any later one. */
  wasVoterSince(index: LogIndex, id: NodeId): boolean {
    const first = this.#indexed.findLast((indexed) => indexed.index <= index)?.index ?? 0;
    return this.#indexed.some(
      (indexed) => indexed.index >= first && isVoter(indexed.configuration, id),
    );
  }

  add(indexed: IndexedConfiguration): void {
    assert(indexed.index > this.newest.index, 'configurations must be added in log order');
    this.#indexed.push(indexed);
  }

  truncateAfter(index: LogIndex): void {
    while (this.newest.index > index) this.#indexed.pop();
  }

  /** Drops the configurations that were superseded at or before `index`. */
  compactThrough(index: LogIndex): void {
    const first = this.#indexed.findLastIndex((indexed) => indexed.index <= index);
    if (first > 0) this.#indexed = this.#indexed.slice(first);
  }

  /**
   * Resets the history to the configuration in a snapshot. `through` is the snapshot's last index. Configurations after
   * that index are kept if `keepsSuffix` is set.
   */
  replace(indexed: IndexedConfiguration, through: LogIndex, keepsSuffix: boolean): void {
    assert(indexed.index <= through, 'a snapshot must include its configuration entry');
    const later = keepsSuffix ? this.#indexed.filter(({ index }) => index > through) : [];
    this.#indexed = [indexed, ...later];
  }
}

const VERSION = 2;

/** Caches encoded configurations, because every snapshot mark in the log includes the current configuration. */
const encodings = new WeakMap<Configuration, Buffer>();

/** Encodes a configuration. The result is cached and shared, so callers must not modify it. */
export function encodeConfiguration(configuration: Configuration): Buffer {
  const known = encodings.get(configuration);
  if (known !== undefined) return known;
  const bytes = encode(configuration);
  encodings.set(configuration, bytes);
  return bytes;
}

/** Writes a version byte followed by JSON. Members are sorted by ID so that equal configurations encode identically. */
function encode(configuration: Configuration): Buffer {
  const members = configuration.members
    .toSorted((a, b) => a.id - b.id)
    .map(({ id, address: { ip, port, internalPort }, instanceId }) => {
      return { id, ip, port, internalPort, instanceId };
    });
  const { voters, outgoing, learners, nextId, founding, dropped } = configuration;
  const promoting = configuration.promoting.map(({ id, replaces }) => ({ id, replaces }));
  const json = JSON.stringify({
    members,
    voters,
    outgoing,
    learners,
    promoting,
    nextId,
    founding,
    dropped,
  });
  return Buffer.concat([Buffer.of(VERSION), Buffer.from(json)]);
}

/** Decodes the output of `encodeConfiguration`. The payload is trusted because its checksum has been verified. */
export function decodeConfiguration(payload: Buffer): Configuration {
  assert(payload[0] === VERSION, 'a configuration entry must have version 2');
  const stored = JSON.parse(payload.toString('utf8', 1)) as StoredConfiguration;
  return {
    members: stored.members.map(({ id, ip, port, internalPort, instanceId }) => ({
      id: nodeId(id),
      address: { ip, port, internalPort },
      instanceId,
    })),
    voters: idsOf(stored.voters),
    outgoing: idsOf(stored.outgoing),
    learners: idsOf(stored.learners),
    promoting: stored.promoting.map(({ id, replaces }) => ({
      id: nodeId(id),
      replaces: replaces === undefined ? undefined : nodeId(replaces),
    })),
    nextId: nodeId(stored.nextId),
    ...(stored.founding && { founding: stored.founding }),
    ...(stored.dropped && { dropped: idsOf(stored.dropped) }),
  };
}

interface StoredConfiguration {
  members: { id: number; ip: string; port: number; internalPort: number; instanceId?: string }[];
  voters: number[];
  outgoing: number[];
  learners: number[];
  promoting: { id: number; replaces?: number }[];
  nextId: number;
  founding?: Founding;
  dropped?: number[];
}

const idsOf = (ids: readonly number[]): NodeId[] => ids.map((id) => nodeId(id));
