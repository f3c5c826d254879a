import type { ClusterView, MemberView } from '@rrmq/contract';
import {
  type ConfigurationBody,
  MEMBER_IDS_MAX,
  type NodeAddressBody,
} from '@rrmq/contract/internal';
import {
  type Configuration,
  type Member,
  type MembershipChange,
  type MembershipOutcome,
  type MembershipRefusal,
  type NodeId,
  type PeerGauges,
  type TransferRefusal,
  nodeId,
} from '@rrmq/raft';
import type { VersionOffer } from '@rrmq/raft/internal';
import { REMOTE_PEER } from '../../access/guard.ts';
import { isOwnAddress } from '../../access/local-client.ts';
import { versionView } from '../../node/cluster-version.ts';
import { type ServingNode, baseUrl } from '../../node/serving-node.ts';
import { asSentence } from '../../replies/error-text.ts';
import { ErrorReply, type Reply, invalidParameter, jsonReply } from '../../replies/reply.ts';
import type { MaybeReply, Call } from '../../request/call.ts';
import type { Handlers, Input } from '../../request/handler-types.ts';
import { notLeader } from '../../request/leader-errors.ts';
import { finalizeUpgrade } from './finalize-upgrade.ts';
import { checkReplaceable } from './replaced-member.ts';

const OUTCOME_UNKNOWN = new ErrorReply(
  'not-committed-in-time',
  'Leadership was lost before the membership change finished. Check GET /v1/cluster for the current members. The request is safe to retry.',
);
const STILL_IN_PROGRESS = new ErrorReply(
  'not-committed-in-time',
  'The membership change is still in progress. Check its progress with GET /v1/cluster. The request is safe to retry.',
);
const transferTimedOut = (target: number | undefined): ErrorReply =>
  new ErrorReply(
    'transfer-timeout',
    `${target === undefined ? 'No other node took' : `Node ${target} did not take`} over as leader in time. Check GET /v1/cluster to see which node is the leader now.`,
  );

/** Handlers for cluster status, membership changes and leadership transfer. */
export const clusterCalls = {
  getCluster: ({ node }) => jsonReply(200, clusterView(node)),
  addMember,
  finalizeUpgrade,
  removeMembers: (call, { waitMs }) => changeByIds(call, 'remove', waitMs),
  promoteMembers: (call, { waitMs }) => changeByIds(call, 'promote', waitMs),

  async transferLeadership(call, { body: { target }, waitMs }) {
    const { admin } = call.node;
    const timedOut = transferTimedOut(target);
    call.setDeadline(waitMs, timedOut);
    const outcome = await admin.transfer(target === undefined ? undefined : nodeId(target));
    if (outcome.kind === 'done') return jsonReply(200, { leader: outcome.leader });
    return outcome.kind === 'timeout' ? timedOut : errorOf(call, outcome.reason, outcome.text);
  },
} satisfies Partial<Handlers>;

async function addMember(call: Call, { body, waitMs }: Input<'addMember'>): Promise<MaybeReply> {
  const { node } = call;
  const { instanceId, as = 'voter' } = body;
  const { ip, port, internalPort = port } = body.address;
  const address = { ip, port, internalPort };
  // An operator on another machine may still add a node of this machine.
  const isAdmitted = node.guard.admitsPeer(call.request) || ip === 'localhost' || isOwnAddress(ip);
  if (!isAdmitted) return new ErrorReply('invalid-change', REMOTE_PEER.detail);
  const replaces = body.replaces === undefined ? undefined : nodeId(body.replaces);
  const refusal = replaces === undefined ? undefined : await checkReplaceable(node, replaces);
  if (refusal !== undefined || call.isDone) return refusal;
  const known = memberAt(address, node.group.status().configuration);
  return changeMembers(call, { kind: 'add', address, instanceId, as, replaces }, waitMs, (done) => {
    const id = done.id ?? memberAt(address, done.configuration);
    if (id === undefined)
      return new ErrorReply(
        'internal-error',
        'The membership change finished without an ID for the new member. Check GET /v1/cluster.',
      );
    return jsonReply(id === known ? 200 : 201, {
      id,
      clusterId: node.info.clusterId,
      clusterEpoch: node.info.clusterEpoch,
      members: memberViews(node),
      configuration: configurationBody(done.configuration),
    });
  });
}

/** Removes or promotes the members listed in the path, such as `3` or `3,4`. */
function changeByIds(call: Call, kind: 'remove' | 'promote', waitMs: number): MaybeReply {
  const parts = (call.params.ids ?? '').split(',');
  if (parts.length > MEMBER_IDS_MAX || !parts.every((part) => /^[1-9]\d{0,14}$/.test(part))) {
    const detail = `The path must contain 1 to ${MEMBER_IDS_MAX} member IDs separated by commas, such as "3" or "3,4".`;
    return invalidParameter(detail);
  }
  const ids = [...new Set(parts.map((part) => nodeId(Number(part))))];
  return changeMembers(call, { kind, ids }, waitMs, () => jsonReply(200, clusterView(call.node)));
}

function changeMembers(
  call: Call,
  change: MembershipChange,
  waitMs: number,
  then: (done: Extract<MembershipOutcome, { kind: 'done' }>) => Reply,
): undefined {
  call.setDeadline(waitMs, STILL_IN_PROGRESS);
  call.node.admin.changeMembers(change, (outcome) => {
    if (outcome.kind === 'done') call.respond(then(outcome));
    else if (outcome.kind === 'unknown') call.respond(OUTCOME_UNKNOWN);
    else call.respond(errorOf(call, outcome.reason, outcome.text));
  });
}

/**
 * Converts a rejection from the Raft library into an error response. Most rejection reasons are used unchanged as error
 * codes.
 */
function errorOf(
  call: Call,
  reason: MembershipRefusal | TransferRefusal,
  text: string,
): ErrorReply {
  if (reason === 'not-leader') return notLeader(call);
  if (reason === 'stopping') return new ErrorReply('shutting-down', asSentence(text));
  return new ErrorReply(reason === 'unreachable' ? 'member-unreachable' : reason, asSentence(text));
}

function memberAt(address: NodeAddressBody, { members }: Configuration): NodeId | undefined {
  const { ip, port, internalPort } = address;
  return members.find(
    ({ address: its }) => its.ip === ip && its.port === port && its.internalPort === internalPort,
  )?.id;
}

/** Returns this node's local view of the cluster, without contacting other nodes. */
export function clusterView(node: ServingNode): ClusterView {
  const status = node.group.status();
  const gauges = node.admin.gauges();
  const { committed, applied, last, durable, compacted, flushed } = gauges;
  const { founding } = status.configuration;
  const { freeBytes = null, logBytes, dirtyBytes, syncMs } = gauges;
  return {
    clusterId: node.info.clusterId,
    clusterEpoch: node.info.clusterEpoch,
    ...(founding && { foundingId: founding.id }),
    node: status.id,
    role: status.role,
    term: status.term,
    leader: status.leader?.id ?? null,
    ready: status.ready,
    members: memberViews(node),
    isSettled: status.configuration.outgoing.length === 0,
    clusterVersion: versionView(gauges.versions),
    indexes: { committed, applied, last, durable, compacted, flushed },
    disk: { freeBytes, logBytes, dirtyBytes },
    syncMs,
  };
}

/** Returns the members sorted by ID. */
export function memberViews({ group, admin, scheme }: ServingNode): MemberView[] {
  const { configuration, leader } = group.status();
  const gauges = admin.gauges();
  const peers = new Map(gauges.peers.map((peer) => [peer.id, peer]));
  const offers = new Map(gauges.versions.members.map(({ id, offer }) => [id, offer]));
  return configuration.members
    .toSorted((a, b) => a.id - b.id)
    .map((member) => ({
      id: member.id,
      url: baseUrl(scheme, member.address),
      address: addressOf(member),
      role: roleOf(member, configuration),
      isLeader: member.id === leader?.id,
      hasRun: gauges.startedMembers?.includes(member.id) === true,
      ...promotionOf(member, configuration),
      ...versionsOf(offers.get(member.id), gauges.versions.current),
      ...progressOf(peers.get(member.id)),
    }));
}

/** Serializes the configuration, which a new node needs in order to join. */
function configurationBody(configuration: Configuration): ConfigurationBody {
  const { members, voters, outgoing, learners, promoting, nextId } = configuration;
  return {
    members: members.map((member) => ({
      id: member.id,
      address: addressOf(member),
      ...(member.instanceId === undefined ? {} : { instanceId: member.instanceId }),
    })),
    voters: [...voters],
    outgoing: [...outgoing],
    learners: [...learners],
    promoting: promoting.map(({ id, replaces }) =>
      replaces === undefined ? { id } : { id, replaces },
    ),
    nextId,
  };
}

function addressOf({ address: { ip, port, internalPort } }: Member): MemberView['address'] {
  return { ip, port, internalPort };
}

/**
 * Returns a member's role. A member that is neither a voter nor a learner is being removed by the current membership
 * change.
 */
function roleOf({ id }: Member, { voters, learners }: Configuration): MemberView['role'] {
  if (voters.includes(id)) return 'voter';
  return learners.includes(id) ? 'learner' : 'leaving';
}

function promotionOf({ id }: Member, { promoting }: Configuration): Partial<MemberView> {
  const promotion = promoting.find((each) => each.id === id);
  if (promotion === undefined) return {};
  const { replaces } = promotion;
  return replaces === undefined ? { promoting: true } : { promoting: true, replaces };
}

/** Describes a member's offer. The version never decreases, so a hold below `current` holds the cluster at `current`. */
function versionsOf(offer: VersionOffer | undefined, current: number): Partial<MemberView> {
  if (offer === undefined) return {};
  const { supported: supportedVersion, held } = offer;
  if (held === undefined) return { supportedVersion };
  return { supportedVersion, heldVersion: Math.max(held, current) };
}

function progressOf(peer: PeerGauges | undefined): Partial<MemberView> {
  if (peer === undefined) return {};
  const { state, match, lagEntries, lagMs, live, room } = peer;
  return { state, match, lagEntries, ...(lagMs === undefined ? {} : { lagMs }), live, room };
}
