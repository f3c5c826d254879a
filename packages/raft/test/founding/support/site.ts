// A model of supervised machines. The decisions about founding, admission, second clusters and
// exclusion are the real ones. Raft is abstract: a majority that admits each other elects its newest
// log. Nodes come to rest after each event, so the model covers no races between messages.
import {
  type Configuration,
  type Member,
  type NodeAddress,
  allVoters,
} from '../../../src/core/configuration.ts';
import { type NodeId, incarnation, nodeId } from '../../../src/core/numbers.ts';
import {
  type Exclusion,
  findExclusion,
  findExclusionInRefusal,
} from '../../../src/founding/exclusion.ts';
import {
  type PeerProbe,
  clusterIdOf,
  hasHadLeader,
  membersOf,
  nextStep,
} from '../../../src/founding/next-step.ts';
import { findOlderCluster } from '../../../src/founding/rivals.ts';
import type { DirectoryIdentity } from '../../../src/log/segment-header.ts';
import { type Self, greeting } from '../../../src/transport/greeting.ts';
import type { Refusal } from '../../../src/transport/handshake.ts';
import { validateCluster, validatePeer } from '../../../src/transport/peer-admission.ts';
import type { OlderCluster, Standing } from '../../../src/transport/standing.ts';

export const DECISIONS = { nextStep, findOlderCluster, findExclusion, findExclusionInRefusal };
export type Decisions = typeof DECISIONS;

interface Disk {
  readonly identity: DirectoryIdentity;
  readonly configuration: Configuration;
  /** Orders the logs of one cluster. It is at most 1 until a leader has written to the log. */
  readonly last: number;
  /** The founding ID of the cluster that the node has joined. Only the checks may read it. */
  readonly joined?: string | undefined;
  /** A listed machine that had data when this founder started. Only the checks may read it. */
  readonly startedBeside?: string | undefined;
  /** The instance IDs that the node has learned from handshakes. */
  readonly met: Readonly<Record<number, string>>;
}

/** The state that a restart erases. */
interface Process {
  proposal?: readonly NodeAddress[] | undefined;
  hasMetCluster?: boolean;
  hasHadLeader?: boolean;
  isFounder?: boolean;
  leader?: string | undefined;
}

export interface Machine {
  readonly ip: string;
  /** A standby uses `--join`, so it never discovers peers or rejoins by itself. */
  readonly isStandby: boolean;
  process: Process | undefined;
  disk: Disk | undefined;
  disksUsed: number;
  isRejected: boolean;
  /** The only cluster that the node may join, after that cluster has superseded the node's own. */
  rejoin: OlderCluster | undefined;
  hasWrongSecret: boolean;
  isCutOff: boolean;
}

type Node = Machine & { process: Process; disk: Disk };

export interface Setup {
  readonly founders: number;
  /** Whether `--peers` is one DNS name for all machines, instead of a list of the founders. */
  readonly usesExpect: boolean;
}

/** Receives the moments at which a safety rule can break. */
export interface Observer {
  /** Called when an empty node starts as an initial member. */
  startsAsFounder(machine: Machine, id: NodeId): void;
  /** Called with the nodes that have elected a cluster's first leader. */
  founds(nodes: readonly Node[]): void;
  /** Called when a node stops using its data because of `peer`. */
  givesUp(node: Node, peer: Node): void;
}

/** Allows several rounds for each machine to be rejected, to join and to be promoted. */
const ROUNDS_MAX = 40;
const NONCE = Buffer.alloc(32);

export const addressOf = (ip: string): NodeAddress => ({ ip, port: 1, internalPort: 2 });

export const isNode = (machine: Machine): machine is Node =>
  machine.process !== undefined && machine.disk !== undefined && !machine.isRejected;

export class Site {
  readonly machines: Machine[];
  readonly #setup: Setup;
  readonly #decide: Decisions;
  readonly #observer: Observer;
  #hasChanged = false;

  constructor(machines: Machine[], setup: Setup, decide: Decisions, observer: Observer) {
    this.machines = machines;
    this.#setup = setup;
    this.#decide = decide;
    this.#observer = observer;
  }

  /** The machines that `--peers` names. */
  get listed(): Machine[] {
    const { founders, usesExpect } = this.#setup;
    return usesExpect
      ? this.machines.filter((each) => !each.isStandby)
      : this.machines.slice(0, founders);
  }

  get leaders(): Node[] {
    return this.machines.filter(isNode).filter(({ ip, process }) => process.leader === ip);
  }

  addMachine(isStandby = false): Machine {
    const machine = {
      ip: 'abcdefgh'.charAt(this.machines.length),
      isStandby,
      process: {},
      disk: undefined,
      disksUsed: 0,
      isRejected: false,
      rejoin: undefined,
      hasWrongSecret: false,
      isCutOff: false,
    };
    this.machines.push(machine);
    return machine;
  }

  /** Runs all nodes until nothing changes. */
  settle(): void {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      this.#hasChanged = false;
      // A restarted node can be refused before it hears of a leader.
      for (const machine of this.machines) this.#dialMembers(machine, false);
      this.#elect();
      for (const machine of this.machines) this.#dialMembers(machine, true);
      if (!this.#hasChanged) for (const machine of this.machines) this.#discover(machine);
      if (!this.#hasChanged) return;
    }
    throw new Error('the nodes never come to rest');
  }

  /** Commits a configuration, unless it would leave the leader without a majority. */
  commit(leader: Node, next: Configuration): boolean {
    const followers = this.#followersOf(leader);
    if (!isMajority(followers, next)) return false;
    const configuration = { ...next, members: withInstances(leader.disk, next.members) };
    const last = leader.disk.last + 1;
    for (const node of followers) {
      // A removed follower does not learn of its removal.
      const isTold = node === leader || next.members.some(({ id }) => id === idOf(node));
      if (isTold) node.disk = { ...node.disk, configuration, last };
    }
    this.#hasChanged = true;
    return true;
  }

  startAsFounder(machine: Machine, first: readonly NodeAddress[]): void {
    const members = membersOf(first);
    const id = nodeId(first.findIndex(({ ip }) => ip === machine.ip) + 1);
    this.#observer.startsAsFounder(machine, id);
    const identity = {
      clusterId: clusterIdOf(members),
      clusterEpoch: 1,
      nodeId: id,
      instanceId: newInstance(machine),
    };
    const startedBeside = this.listed.find(({ disk }) => disk?.configuration.founding)?.ip;
    machine.disk = { identity, configuration: allVoters(members), last: 1, met: {}, startedBeside };
    machine.process = {};
    this.#hasChanged = true;
  }

  /** Adds the machine as a learner, unless another member blocks its address. */
  join(machine: Machine, leader: Node, replaces?: NodeId): void {
    let old = leader.disk.configuration;
    const blocker = old.members.find(
      ({ id, address }) => address.ip === machine.ip && id !== replaces,
    );
    if (blocker !== undefined) {
      const promotion = old.promoting.find(({ id }) => id === blocker.id);
      if (replaces === undefined || promotion?.replaces !== replaces) return;
      old = without(old, blocker.id);
    }
    const id = old.nextId;
    const instanceId = newInstance(machine);
    const isAdded = this.commit(leader, {
      ...old,
      members: [...old.members, { id, address: addressOf(machine.ip), instanceId }],
      learners: [...old.learners, id],
      promoting: machine.isStandby ? old.promoting : [...old.promoting, { id, replaces }],
      nextId: nodeId(id + 1),
    });
    if (!isAdded) return;
    const identity = { ...leader.disk.identity, nodeId: id, instanceId };
    const configuration = { ...leader.disk.configuration, founding: undefined };
    machine.disk = { identity, configuration, last: 0, met: {}, joined: old.founding?.id };
    machine.isRejected = false;
    machine.process = {};
  }

  #elect(): void {
    const nodes = this.machines.filter(isNode);
    for (const node of nodes) node.process.leader = undefined;
    for (const node of nodes.toSorted((a, b) => b.disk.last - a.disk.last)) {
      const { configuration, last } = node.disk;
      if (node.process.leader !== undefined || !configuration.voters.includes(idOf(node))) continue;
      const followers = this.#followersOf(node);
      if (!isMajority(followers, configuration)) continue;
      for (const follower of followers) {
        follower.process.leader = node.ip;
        follower.process.hasHadLeader = true;
        follower.disk = { ...follower.disk, configuration, last };
      }
      if (configuration.founding === undefined) this.#found(node);
      else this.#promote(node, followers);
    }
  }

  #found(leader: Node): void {
    this.#observer.founds(this.#followersOf(leader));
    const times = this.machines.map(({ disk }) => disk?.configuration.founding?.atMs ?? 0);
    const founding = {
      id: leader.disk.identity.instanceId,
      atMs: Math.max(...times) + 1,
      isConfirmed: true,
    };
    leader.process.isFounder = true;
    this.commit(leader, { ...leader.disk.configuration, founding });
  }

  #promote(leader: Node, followers: readonly Node[]): void {
    const { configuration } = leader.disk;
    const promotion = configuration.promoting.find(({ id }) => followers.map(idOf).includes(id));
    if (promotion === undefined) return;
    const rest = without(configuration, promotion.replaces);
    this.commit(leader, {
      ...without(rest, promotion.id),
      members: rest.members,
      voters: [...rest.voters, promotion.id],
    });
  }

  /** Returns the nodes that would accept entries from `leader`, including the leader itself. */
  #followersOf(leader: Node): Node[] {
    return leader.disk.configuration.members.flatMap(({ id, address }) => {
      if (id === idOf(leader)) return [leader];
      const peer = this.#reach(leader, address.ip);
      if (peer === undefined || !isNode(peer) || peer.disk.last > leader.disk.last) return [];
      const isFree = (peer.process.leader ?? leader.ip) === leader.ip;
      return isFree && shakeHands(leader, peer, id) === 'open' ? [peer] : [];
    });
  }

  #reach(from: Machine, ip: string | undefined): Machine | undefined {
    const to = this.machines.find((each) => each.ip === ip);
    return to?.process !== undefined && to.isCutOff === from.isCutOff ? to : undefined;
  }

  #dialMembers(node: Machine, inquires: boolean): void {
    if (!inquires && node.process?.hasHadLeader === true) return;
    for (const { id, address } of node.disk?.configuration.members ?? []) {
      const peer = this.#reach(node, address.ip);
      if (!isNode(node) || peer === undefined || peer === node || !isNode(peer)) continue;
      const result = shakeHands(node, peer, id);
      if (result === 'open' || node.hasWrongSecret !== peer.hasWrongSecret) continue;
      const ours = standingOf(node);
      if (result !== 'failed')
        this.#exclude(node, peer, this.#decide.findExclusionInRefusal(ours, result));
      if (!inquires) continue;
      this.#meet(node, peer, standingOf(peer));
      this.#meet(peer, node, ours);
    }
  }

  #meet(node: Node, peer: Node, theirs: Standing): void {
    if (node.isRejected) return;
    const ours = standingOf(node);
    const older = this.#decide.findOlderCluster(ours, theirs);
    if (older === undefined)
      return this.#exclude(node, peer, this.#decide.findExclusion(ours, theirs));
    this.#reject(node, peer);
    node.rejoin = older;
    for (const { address } of ours.members) {
      const member = this.#reach(node, address.ip);
      if (member?.hasWrongSecret === node.hasWrongSecret && isNode(member))
        this.#meet(member, peer, { ...ours, supersededBy: older });
    }
  }

  #exclude(node: Node, peer: Node, exclusion: Exclusion | undefined): void {
    if (exclusion === undefined || node.isStandby) return;
    if (!node.process.hasHadLeader || exclusion.code === 'dropped') this.#reject(node, peer);
  }

  #reject(node: Node, peer: Node): void {
    this.#observer.givesUp(node, peer);
    node.isRejected = true;
    node.process = {};
    this.#hasChanged = true;
  }

  #discover(machine: Machine): void {
    const { process, rejoin } = machine;
    if (process === undefined || machine.isStandby) return;
    if (machine.disk !== undefined && !machine.isRejected) return;
    const listed = this.listed.map(({ ip }) => addressOf(ip));
    const probes = [...listed, ...(rejoin?.members ?? [])].map(({ ip }) =>
      this.#probe(machine, ip),
    );
    process.hasMetCluster ||= probes.some(hasHadLeader);
    if (process.hasMetCluster) process.proposal = undefined;
    const newcomer = {
      address: addressOf(machine.ip),
      first: this.#setup.usesExpect ? this.#setup.founders : listed,
      proposal: process.proposal,
      wasRejected: machine.isRejected,
      hasRequestedJoin: false,
      hasMetCluster: process.hasMetCluster,
      bootstrap: rejoin === undefined ? 'unanimous' : 'never',
    } as const;
    const step = this.#decide.nextStep(newcomer, probes);
    if (step.kind === 'found') this.startAsFounder(machine, step.first);
    else if (step.kind === 'propose') {
      process.proposal = step.first;
      this.#hasChanged = true;
    } else if (step.kind === 'join') {
      const leader = this.#reach(machine, this.#reach(machine, step.url)?.process?.leader);
      const replaces = step.replaces === undefined ? undefined : nodeId(step.replaces);
      if (leader !== undefined && isNode(leader)) this.join(machine, leader, replaces);
    }
  }

  #probe(from: Machine, url: string): PeerProbe {
    const peer = this.#reach(from, url);
    const silent = { kind: 'silent', url, why: 'timeout' } as const;
    if (peer === undefined) return silent;
    if (!isNode(peer))
      return { kind: 'waiting', url, address: addressOf(url), proposal: peer.process?.proposal };
    const { clusterId, founding, members } = standingOf(peer);
    if (from.rejoin !== undefined && from.rejoin.founding?.id !== founding?.id) return silent;
    const view = {
      clusterId,
      node: idOf(peer),
      ready: peer.process.leader !== undefined,
      indexes: { last: peer.disk.last },
      members: members.map(({ id, address, instanceId }) => ({
        id,
        address,
        role: peer.disk.configuration.voters.includes(id) ? 'voter' : 'learner',
        hasRun: instanceId !== undefined,
      })),
    };
    return { kind: 'member', url, view };
  }
}

/** Returns the configuration without one member. */
export function without(old: Configuration, gone: NodeId | undefined): Configuration {
  return {
    ...old,
    members: old.members.filter(({ id }) => id !== gone),
    voters: old.voters.filter((id) => id !== gone),
    learners: old.learners.filter((id) => id !== gone),
    promoting: old.promoting
      .filter(({ id }) => id !== gone)
      .map(({ id, replaces }) => ({ id, replaces: replaces === gone ? undefined : replaces })),
  };
}

const idOf = ({ disk }: Node): NodeId => disk.identity.nodeId;

const isMajority = (nodes: readonly Node[], { voters }: Configuration): boolean =>
  2 * nodes.filter((node) => voters.includes(idOf(node))).length > voters.length;

function newInstance(machine: Machine): string {
  machine.disksUsed += 1;
  return `${machine.ip}${machine.disksUsed}`;
}

const withInstances = ({ identity, met }: Disk, members: readonly Member[]): Member[] =>
  members.map(({ id, address, instanceId }) => ({
    id,
    address,
    instanceId: id === identity.nodeId ? identity.instanceId : (instanceId ?? met[id]),
  }));

function standingOf({ ip, disk, process }: Node): Standing {
  const { members, voters, founding, nextId, dropped } = disk.configuration;
  return {
    address: { ip, port: 2 },
    members: withInstances(disk, members),
    founding,
    nextId,
    dropped,
    isFounder: process.isFounder === true,
    isBlank: disk.last <= 1,
    isServing: process.leader !== undefined && voters.includes(disk.identity.nodeId),
    ...disk.identity,
  };
}

const selfOf = ({ ip, disk }: Node): Self => ({
  identity: disk.identity,
  incarnation: incarnation(1),
  address: { ip, port: 2 },
});

const greet = (node: Node, to: NodeId) => greeting(selfOf(node), { to, channel: 'control' }, NONCE);

/** Runs a handshake in the transport's order. A result with a code is an authenticated refusal. */
function shakeHands(dialer: Node, acceptor: Node, to: NodeId): 'open' | 'failed' | Refusal {
  if (dialer.hasWrongSecret !== acceptor.hasWrongSecret) return 'failed';
  if (validateCluster(selfOf(acceptor), greet(dialer, to)) ?? admit(dialer, acceptor))
    return 'failed';
  const refusal = admit(acceptor, dialer);
  if (refusal !== undefined) return refusal;
  remember(acceptor, dialer);
  const ours = dialer.disk.configuration.founding;
  const theirs = acceptor.disk.configuration.founding;
  if (ours !== undefined && theirs !== undefined && ours.id !== theirs.id) return 'failed';
  remember(dialer, acceptor);
  return 'open';
}

function admit(node: Node, peer: Node): Refusal | undefined {
  const { configuration, met } = node.disk;
  const member = configuration.members.find(({ id }) => id === idOf(peer));
  const unlisted = idOf(peer) < configuration.nextId ? 'removed' : 'newcomer';
  return validatePeer(selfOf(node), greet(peer, idOf(node)), {
    membership: member === undefined ? unlisted : 'member',
    instanceId: member?.instanceId ?? met[idOf(peer)],
    incarnation: incarnation(0),
  });
}

function remember(node: Node, peer: Node): void {
  const { met } = node.disk;
  if (met[idOf(peer)] !== undefined) return;
  node.disk = { ...node.disk, met: { ...met, [idOf(peer)]: peer.disk.identity.instanceId } };
}
