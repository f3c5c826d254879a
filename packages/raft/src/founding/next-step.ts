// Decides whether a node without data should bootstrap a cluster, join an existing cluster or wait. The decision is
// based on the responses from peers. See docs/decisions/0032-nodes-find-their-peers.md for the reasoning.
import { createHash } from 'node:crypto';
import type { Member, NodeAddress } from '../core/configuration.ts';
import { nodeId } from '../core/numbers.ts';

/** What a member reports about its cluster. */
interface ProbedCluster {
  readonly clusterId: string;
  /** ID of the responding member. */
  readonly node: number;
  /** Whether the member has a leader. */
  readonly ready: boolean;
  readonly members: readonly {
    readonly id: number;
    readonly address: NodeAddress;
    readonly role: string;
    /** Whether the responding node knows a data directory of the member. Omitted if that is unknown. */
    readonly hasRun?: boolean | undefined;
  }[];
  readonly indexes: { readonly last: number };
}

/** The result of probing one peer. */
export type PeerProbe = { readonly url: string } & (
  | { readonly kind: 'member'; readonly view: ProbedCluster }
  /** A member that requires a token to show the cluster's state. */
  | { readonly kind: 'locked' }
  | {
      readonly kind: 'waiting';
      readonly address: NodeAddress;
      readonly proposal?: readonly NodeAddress[] | undefined;
    }
  | { readonly kind: 'silent'; readonly why: string }
);

type MemberProbe = Extract<PeerProbe, { kind: 'member' }>;

export interface Newcomer {
  readonly address: NodeAddress;
  /** The initial members, or the number of initial members if `--peers` is a single DNS name. */
  readonly first: readonly NodeAddress[] | number;
  /** The initial members that this node has proposed, if any. */
  readonly proposal: readonly NodeAddress[] | undefined;
  /** Whether a cluster has rejected this node's previous identity. */
  readonly wasRejected: boolean;
  /** Whether a previous run sent a join request but exited before the response arrived. */
  readonly hasRequestedJoin: boolean;
  /** Whether this process has seen an established cluster. A cluster is established once it has elected a leader. */
  readonly hasMetCluster: boolean;
  /**
   * When the node may bootstrap a cluster: once every initial member has confirmed that it is empty, without waiting
   * for silent peers, or never.
   */
  readonly bootstrap: 'unanimous' | 'forced' | 'never';
}

export type StartupStep =
  | { readonly kind: 'found'; readonly first: readonly NodeAddress[] }
  | { readonly kind: 'join'; readonly url: string; readonly replaces: number | undefined }
  | { readonly kind: 'propose'; readonly first: readonly NodeAddress[] }
  /** `isShortOfFounders` is set if the node has seen no cluster, and is waiting for other initial members. */
  | { readonly kind: 'wait'; readonly why: string; readonly isShortOfFounders?: boolean };

/**
 * Index of the log entry that lists the initial members. Only a leader appends further entries, so a longer log proves
 * that the cluster has had a leader.
 */
const FIRST_ENTRY = 1;

/** Converts an address list to members, with IDs starting at 1. */
export function membersOf(addresses: readonly NodeAddress[]): Member[] {
  return addresses.map((address, index) => ({ id: nodeId(index + 1), address }));
}

const addressText = ({ ip, port, internalPort }: NodeAddress): string =>
  `${ip.includes(':') ? `[${ip}]` : ip}:${port}:${internalPort}`;

export const isSameAddress = (a: NodeAddress, b: NodeAddress): boolean =>
  addressText(a) === addressText(b);

const NO_LEADER =
  'the cluster has lost its leader, and a node without data cannot vote. Start the other members, or see "Recover from a lost majority" in docs/operate/damaged-data.md';

/** Returns whether the peer belongs to a cluster that has had a leader. */
export const hasHadLeader = (seen: PeerProbe): boolean =>
  seen.kind === 'member' && seen.view.indexes.last > FIRST_ENTRY;

export function nextStep(node: Newcomer, probes: readonly PeerProbe[]): StartupStep {
  const { first } = node;
  const members = probes.filter((each) => each.kind === 'member');
  const ready = members.find(({ view }) => view.ready);
  if (ready !== undefined) return enter(node, ready, members);
  // A node without data must not vote, because the node may have lost the record of its earlier votes.
  if (node.hasMetCluster || members.some(hasHadLeader)) return wait(NO_LEADER);
  const list = typeof first === 'number' ? undefined : first;
  const isListed = list !== undefined && includes(list, node.address) && mayBootstrap(node);
  if (isListed && node.bootstrap === 'forced') return { kind: 'found', first: list };
  const locked = probes.find(({ kind }) => kind === 'locked');
  if (locked !== undefined) return { kind: 'join', url: locked.url, replaces: undefined };
  if (isListed) return agree(node, list, probes);
  const [started] = members;
  if (started !== undefined) {
    const own = ownFirstMembers(node, started.view);
    return own === undefined ? wait('the cluster has no leader') : agree(node, own, probes);
  }
  if (typeof first !== 'number' || !mayBootstrap(node))
    return wait(`no member is responding${unreachableReasons(probes)}`);
  return node.proposal === undefined
    ? propose(node, first, probes)
    : agree(node, node.proposal, probes);
}

function enter(
  node: Newcomer,
  { url, view }: MemberProbe,
  probes: readonly MemberProbe[],
): StartupStep {
  // This node replaces any member that has the same address. However, if this node has already asked to join, a learner
  // at that address is this node itself and must not be replaced.
  const predecessor = view.members.find(
    ({ address, role }) =>
      isSameAddress(address, node.address) && !(node.hasRequestedJoin && role === 'learner'),
  );
  const first = ownFirstMembers(node, view);
  const join = { kind: 'join', url, replaces: predecessor?.id } as const;
  if (first === undefined) return join;
  const id = listedId(node, first);
  const ofCluster = probes.filter((each) => each.view.clusterId === view.clusterId);
  // One witness is enough, because a member may have run without meeting all of its peers.
  if (ofCluster.some((each) => hasRun(each.view, id) === true)) return join;
  // A node that is not known to be late relies on being rejected if it has run before.
  const isLate = hasRun(view, id) === false && view.indexes.last > FIRST_ENTRY;
  return isLate || !hasOutgrown(first, view) ? { kind: 'found', first } : join;
}

const hasRun = ({ members }: ProbedCluster, id: number): boolean | undefined =>
  members.find((member) => member.id === id)?.hasRun;

/** Returns the node's ID as an initial member, or 0 if the node is not listed. */
const listedId = ({ address }: Newcomer, first: readonly NodeAddress[]): number =>
  first.findIndex((each) => isSameAddress(each, address)) + 1;

/**
 * Returns whether a cluster can keep its leader without a majority of its initial members. If that majority lost its disks
 * and started with the initial member list, it could elect a second leader.
 */
function hasOutgrown(first: readonly NodeAddress[], { members }: ProbedCluster): boolean {
  const voters = members.filter(({ role }) => role !== 'learner').length;
  const toleratedFailures = Math.floor((voters - 1) / 2);
  return toleratedFailures > first.length / 2;
}

/** Returns the initial members if this node is one of them and the cluster still lists its ID. */
function ownFirstMembers(node: Newcomer, view: ProbedCluster): readonly NodeAddress[] | undefined {
  const first =
    typeof node.first === 'number' ? view.members.map((each) => each.address) : node.first;
  const id = listedId(node, first);
  const isExpected =
    view.members.some((member) => member.id === id) &&
    view.clusterId === clusterIdOf(membersOf(first));
  return isExpected && mayBootstrap(node) ? first : undefined;
}

/** Chooses the initial members from the nodes behind a DNS name, once exactly `count` of them respond. */
function propose(node: Newcomer, count: number, probes: readonly PeerProbe[]): StartupStep {
  const waiting = probes.filter((each) => each.kind === 'waiting');
  const distinct = new Map(waiting.map((each) => [addressText(each.address), each.address]));
  if (distinct.size !== count) {
    const why = `expected ${count} initial members, but ${distinct.size} responded${unreachableReasons(probes)}`;
    return { kind: 'wait', why, isShortOfFounders: distinct.size < count };
  }
  if (!distinct.has(addressText(node.address)))
    return wait('the name in --peers does not resolve to this node');
  const sorted = [...distinct].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return waitForSilent(node, probes) ?? { kind: 'propose', first: sorted.map(([, each]) => each) };
}

/** Waits if an address behind the DNS name is silent, because a cluster may exist there. */
function waitForSilent(node: Newcomer, probes: readonly PeerProbe[]): StartupStep | undefined {
  if (typeof node.first !== 'number' || node.bootstrap === 'forced') return undefined;
  if (!probes.some(({ kind }) => kind === 'silent')) return undefined;
  return wait(
    `an address of the name in --peers is not responding, and may belong to an existing cluster${unreachableReasons(probes)}. Start the node at that address. If this cluster has never run, you can instead remove the address from DNS, or restart the new nodes once with --force-bootstrap`,
  );
}

/**
 * Proposes `first`, and bootstraps the cluster once every other node on that list has confirmed it. Silence never
 * counts, because the silent node may hold the only copy of an existing cluster.
 */
function agree(
  node: Newcomer,
  first: readonly NodeAddress[],
  probes: readonly PeerProbe[],
): StartupStep {
  if (listText(node.proposal) !== listText(first)) return { kind: 'propose', first };
  const confirmed = [node.address, ...probes.flatMap((each) => confirmerOf(first, each) ?? [])];
  const missing = first.filter((each) => !includes(confirmed, each));
  if (missing.length === 0) return waitForSilent(node, probes) ?? { kind: 'found', first };
  const why = `a new cluster starts only when every initial member is empty and has the same member list (${listText(first)}). No confirmation has come from ${listText(missing)}${unreachableReasons(probes)}`;
  return { kind: 'wait', why, isShortOfFounders: true };
}

/**
 * Returns the peer's address if the peer has proposed `first`, or has already bootstrapped with that list. The caller
 * has ruled out members that have had a leader.
 */
function confirmerOf(first: readonly NodeAddress[], probe: PeerProbe): NodeAddress | undefined {
  if (probe.kind === 'waiting')
    return listText(probe.proposal) === listText(first) ? probe.address : undefined;
  if (probe.kind !== 'member' || probe.view.clusterId !== clusterIdOf(membersOf(first)))
    return undefined;
  return first[probe.view.node - 1];
}

const listText = (list: readonly NodeAddress[] = []): string => list.map(addressText).join(', ');

const includes = (list: readonly NodeAddress[], address: NodeAddress): boolean =>
  list.some((each) => isSameAddress(each, address));

const mayBootstrap = ({ wasRejected, hasRequestedJoin, bootstrap }: Newcomer): boolean =>
  !wasRejected && !hasRequestedJoin && bootstrap !== 'never';

const wait = (why: string): StartupStep => ({ kind: 'wait', why });

function unreachableReasons(probes: readonly PeerProbe[]): string {
  const reasons = probes.flatMap((each) => (each.kind === 'silent' ? [each.why] : []));
  return reasons.length === 0 ? '' : ` (${reasons.join('; ')})`;
}

/** Derives a cluster ID of 32 hex digits from the member list, so that nodes with the same config file get the same ID. */
export function clusterIdOf(members: readonly Member[]): string {
  const addresses = members
    .toSorted((a, b) => a.id - b.id)
    .map(({ id, address: { ip, port, internalPort } }) => [id, ip, port, internalPort]);
  return createHash('sha256').update(JSON.stringify(addresses)).digest('hex').slice(0, 32);
}
