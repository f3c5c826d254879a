// The requests that nodes send to each other, and how the leader serves them.
import { type NodeAddress, isVoter } from '../core/configuration.ts';
import type { MembershipChange, MembershipRefusal } from '../core/membership.ts';
import { nodeId } from '../core/numbers.ts';
import type { AppliedState } from '../core/rpc.ts';
import type { MembershipOutcome, Outcome } from '../driver/group.ts';
import type { JoiningNode } from '../driver/options.ts';
import type { RaftNode } from '../driver/raft-node.ts';
import type { DivergedEvent } from './api.ts';
import type { Reason } from './raft-error.ts';

/** Every call is idempotent, so the caller can repeat a call whose reply was lost. */
export type Call =
  | ({ readonly kind: 'diverged'; readonly clusterId: string } & Divergence)
  | { readonly kind: 'propose'; readonly clusterId: string; readonly batch: string }
  | { readonly kind: 'remove'; readonly clusterId: string; readonly id: number }
  | { readonly kind: 'join'; readonly id: number; readonly address: string };

/** The leader's finding that replicas have diverged. */
export interface Divergence extends Omit<DivergedEvent, 'kind'> {
  /** The receiver's hash on which the finding is based. */
  readonly state: AppliedState;
}

export type Reply =
  | { readonly kind: 'done'; readonly joined?: Omit<JoiningNode, 'nodeId' | 'instanceId'> }
  /** The call had no effect, and may succeed later. */
  | { readonly kind: 'retry'; readonly text: string; readonly leader?: NodeAddress | undefined }
  /** The call may have taken effect. */
  | { readonly kind: 'unknown'; readonly text: string }
  /** The call had no effect, and repeating it will not help. */
  | ({ readonly kind: 'rejected' } & Reason);

/** Sends a call to another node. Never rejects. */
export type SendCall = (to: NodeAddress, call: Call) => Promise<Reply>;

/** Delay before a call is repeated. It is short compared with an election, which takes at least 300 ms. */
export const RETRY_MS = 20;

const ADDRESS = /^(?:\[([\da-f:.]{2,45})\]|([\w.-]{1,253})):(\d{1,5})$/i;

/** Parses `host:port`. Returns `undefined` if the address is invalid. */
export function parseAddress(text: unknown): NodeAddress | undefined {
  const [, ipv6, host, digits] = (typeof text === 'string' && ADDRESS.exec(text)) || [];
  const [ip, port] = [ipv6 ?? host, Number(digits)];
  if (ip === undefined || port < 1 || port > 65_535) return undefined;
  return { ip: ip.toLowerCase(), port, internalPort: port };
}

export const formatAddress = ({ ip, port }: NodeAddress): string =>
  `${ip.includes(':') ? `[${ip}]` : ip}:${port}`;

export function isCall(value: unknown): value is Call {
  const { kind, clusterId, batch, id, address } = Object(value) as Record<string, unknown>;
  if (kind === 'join') return Number.isInteger(id) && typeof address === 'string';
  if (typeof clusterId !== 'string') return false;
  if (kind === 'diverged') return isDivergence(value);
  return kind === 'propose' ? typeof batch === 'string' : kind === 'remove' && Number.isInteger(id);
}

function isDivergence(value: unknown): boolean {
  const { index, nodes, hasMajority, state } = Object(value) as Record<string, unknown>;
  const { index: stateIndex, hash } = Object(state) as Record<string, unknown>;
  if (!Array.isArray(nodes) || typeof hasMajority !== 'boolean') return false;
  return [index, stateIndex, hash, ...(nodes as unknown[])].every(Number.isInteger);
}

export function isReply(value: unknown): value is Reply {
  const { kind, text } = Object(value) as Record<string, unknown>;
  const isFailure = kind === 'retry' || kind === 'unknown' || kind === 'rejected';
  return kind === 'done' || (isFailure && typeof text === 'string');
}

/** The part of `ReplicaComparer` that calls need. */
interface Comparer {
  receive(divergence: Divergence): void;
  restartIfNeeded(): void;
}

export async function serve(node: RaftNode<void>, comparer: Comparer, call: Call): Promise<Reply> {
  const { id, role, leader } = node.status();
  if (call.kind !== 'join' && call.clusterId !== node.identity.clusterId)
    return { kind: 'retry', text: "The node at the leader's address belongs to another cluster." };
  if (call.kind === 'diverged') {
    comparer.receive(call);
    return { kind: 'done' };
  }
  if (role !== 'leader')
    return { kind: 'retry', text: `Node ${id} is not the leader.`, leader: leader?.address };
  if (call.kind === 'join') return admit(node, call);
  if (call.kind === 'remove')
    return changeMembers(node, { kind: 'remove', ids: [nodeId(call.id)] });
  comparer.restartIfNeeded();
  const outcome = await new Promise<Outcome<void>>((resolve) => {
    node.propose(Buffer.from(call.batch), resolve);
  });
  if (outcome.kind === 'committed') return { kind: 'done' };
  if (outcome.kind === 'unknown') return LOST_LEADERSHIP;
  if (outcome.reason !== 'disk-full')
    return { kind: 'retry', text: `The leader is not accepting commands (${outcome.reason}).` };
  const text = 'Too few nodes have enough free disk space. Free some space and try again.';
  return { kind: 'rejected', code: 'disk-full', text };
}

const LOST_LEADERSHIP: Reply = { kind: 'unknown', text: 'The leader lost its leadership.' };

const rejected = (text: string): Reply => ({ kind: 'rejected', code: 'change-rejected', text });

/**
 * Adds a node as a learner, which becomes a voter when it has caught up. As with founding members, peers record the
 * node's instance ID on first contact. A node that crashed before it created its log can therefore simply join again.
 */
async function admit(node: RaftNode<void>, call: Call & { kind: 'join' }): Promise<Reply> {
  const { configuration } = node.status();
  const { members, nextId } = configuration;
  const address = parseAddress(call.address);
  if (address === undefined) return rejected('The address of the joining node is invalid.');
  const owner = members.find((each) => formatAddress(each.address) === formatAddress(address));
  const isRepeat = owner?.id === call.id && !isVoter(configuration, owner.id);
  if (owner !== undefined && !isRepeat) {
    return rejected(
      `Node ${owner.id} is already a member at ${call.address}. Remove that member, and then join with ID ${nextId}.`,
    );
  }
  const text = `The next node must join with ID ${nextId}, because IDs are consecutive and never reused.`;
  if (!isRepeat && call.id < nextId) return rejected(text);
  // Nodes that start together may arrive out of order.
  if (call.id > nextId) return { kind: 'retry', text };
  const change = { address, instanceId: undefined, as: 'voter', replaces: undefined } as const;
  return changeMembers(node, { kind: 'add', ...change });
}

const PERMANENT: ReadonlySet<MembershipRefusal> = new Set([
  'unknown-member',
  'address-taken',
  'invalid-change',
]);

async function changeMembers(node: RaftNode<void>, change: MembershipChange): Promise<Reply> {
  const outcome = await new Promise<MembershipOutcome>((resolve) => {
    node.admin.changeMembers(change, resolve);
  });
  if (outcome.kind === 'unknown') return LOST_LEADERSHIP;
  if (outcome.kind === 'refused') {
    const { reason, text } = outcome;
    return PERMANENT.has(reason) ? rejected(text) : { kind: 'retry', text };
  }
  if (change.kind !== 'add') return { kind: 'done' };
  const { clusterId, clusterEpoch } = node.identity;
  return {
    kind: 'done',
    joined: { clusterId, clusterEpoch, configuration: outcome.configuration },
  };
}
