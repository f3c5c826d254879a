import { type JoiningNode, NodeRandom, newInstanceId, nodeId } from '@rrmq/raft';
import type { Logger } from 'pino';
import { warnOfAnyAddress } from '../network/ports.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { requireSecrets } from '../settings/required-secrets.ts';
import type { Secrets } from '../settings/secrets.ts';
import { holdsLog } from '../storage/data-directory.ts';
import {
  type Joined,
  type Membership,
  forgetJoined,
  readJoined,
  writeJoined,
} from '../storage/joined-file.ts';
import {
  type HeldAddress,
  type WantedAddress,
  chooseAddress,
  holdAddress,
  hostOf,
  releaseAddress,
} from './join-flags.ts';
import { AddressTaken, requestMembership } from './join-request.ts';

export interface JoinPlan {
  /** URL of any node in the cluster. Only needed on the first start. */
  readonly url: string | undefined;
  readonly wanted: WantedAddress;
  readonly as: 'voter' | 'learner';
  /** ID of the member to remove when this node becomes a voter. */
  readonly replaces: number | undefined;
  /** The join flags that were passed on the command line. */
  readonly typed: readonly string[];
  readonly directory: string;
  readonly secrets: Secrets;
  readonly logger: Logger;
  /** Called with a status line while the cluster cannot add the node yet. */
  readonly onWaiting: (status: string) => void;
  /** Saves the paths of the secret and TLS files. Without them, a restarted member could not connect to its peers. */
  readonly remember: () => Promise<void>;
}

/** A node that has joined a cluster, saved its membership and is ready to start. */
export interface JoinedNode {
  readonly address: Joined['address'];
  readonly create: JoiningNode;
  /** Ports reserved during the join request, which the node's servers take over. */
  readonly held: HeldAddress['ports'];
}

/**
 * Joins the cluster and saves the response in the data directory, so that the node can restart without joining again.
 * If a previous run exited before the response arrived, this repeats that run's request with the same identity.
 */
export async function joinNode(plan: JoinPlan): Promise<JoinedNode> {
  const { directory, url } = plan;
  const before = readJoined(directory);
  const membershipBefore = before?.membership ?? undefined;
  if (before !== undefined && membershipBefore !== undefined) {
    logIgnoredFlags(plan, membershipBefore);
    return joinedNode(before, membershipBefore, []);
  }
  if (url === undefined) throw nothingJoined(directory);
  const target = parseUrl(url);
  if (holdsLog(directory)) throw anotherNode(directory);
  const { secrets, wanted } = plan;
  const hosts = [hostOf(target)];
  await requireSecrets({ hosts, ownHost: wanted.ip, secrets, needsAdminToken: true });
  if (before === undefined) return joinAsNewMember(plan, target);
  const { ip, port } = before.address;
  const text = `Retrying the previous run's join request for ${ip}:${port}`;
  plan.logger.info({ event: 'joining-again', address: before.address }, text);
  return sendJoinRequest(
    plan,
    target,
    before,
    await holdAddress(before.address, 'joined', plan.wanted.listen),
  );
}

/**
 * Joins with a new identity. A port that appears free may belong to a member that is down. In that case, the cluster
 * rejects the address and this function tries the next ports.
 */
async function joinAsNewMember(plan: JoinPlan, url: URL): Promise<JoinedNode> {
  let after: number | undefined;
  if (plan.wanted.ip !== undefined) warnOfAnyAddress(plan.logger, [plan.wanted.ip], '--ip');
  for (;;) {
    const held = await chooseAddress(plan.wanted, url, after);
    const { address } = held;
    const instanceId = newInstanceId(new NodeRandom());
    try {
      return await sendJoinRequest(plan, url, { address, instanceId, membership: null }, held);
    } catch (error) {
      if (!(error instanceof AddressTaken) || plan.wanted.port !== undefined) throw error;
      after = address.port;
    }
  }
}

async function sendJoinRequest(
  plan: JoinPlan,
  url: URL,
  joined: Joined,
  held: HeldAddress,
): Promise<JoinedNode> {
  const { directory, logger } = plan;
  try {
    await writeJoined(directory, joined);
    await plan.remember();
    const { adminToken, tls } = plan.secrets;
    const membership = await requestMembership({ ...plan, adminToken, ca: tls?.ca, url, joined });
    await writeJoined(directory, { ...joined, membership });
    const { id } = membership;
    logger.info({ event: 'joined', id }, `Joined the cluster as node ${id}`);
    return joinedNode(joined, membership, held.ports);
  } catch (error) {
    // Discard the saved request so that the next attempt does not reuse an address that is taken.
    if (error instanceof AddressTaken) forgetJoined(directory);
    await releaseAddress(held);
    throw error;
  }
}

function joinedNode(
  { address, instanceId }: Joined,
  membership: Membership,
  held: HeldAddress['ports'],
): JoinedNode {
  const { id, clusterId, clusterEpoch, configuration } = membership;
  const ids = (values: readonly number[]) => values.map((value) => nodeId(value));
  return {
    address,
    held,
    create: {
      nodeId: nodeId(id),
      clusterId,
      clusterEpoch,
      instanceId,
      configuration: {
        members: configuration.members.map((member) => ({ ...member, id: nodeId(member.id) })),
        voters: ids(configuration.voters),
        outgoing: ids(configuration.outgoing),
        learners: ids(configuration.learners),
        promoting: configuration.promoting.map((each) => ({
          id: nodeId(each.id),
          replaces: each.replaces === undefined ? undefined : nodeId(each.replaces),
        })),
        nextId: nodeId(configuration.nextId),
      },
    },
  };
}

function parseUrl(text: string): URL {
  const full = /^(?:\[[\da-f:.]+\]|[\w.-]+):\d+$/i.test(text) ? `http://${text}` : text;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.pathname === '/') return url;
  const message = `Invalid value ${JSON.stringify(text)} for --join: expected the URL of a node, such as http://10.0.0.1:7001.`;
  throw new NodeFailure(message, ExitCode.usage, 'Run "rrmq-node --help" for usage.');
}

/** Logs that the join flags are ignored, in case the operator meant to add a node instead of restarting this node. */
function logIgnoredFlags({ typed, directory, logger }: JoinPlan, { id }: Membership): void {
  if (typed.length === 0) return;
  const have = typed.length === 1 ? 'has' : 'have';
  const text = `This data directory already belongs to node ${id}, so ${typed.join(', ')} ${have} no effect. To add another node, use a different --data-dir.`;
  logger.info({ event: 'joined-before', id, directory }, text);
}

/**
 * Builds the error for a directory that belongs to another node. The error is thrown before the join request is sent,
 * so the cluster never adds a member that cannot start.
 */
function anotherNode(directory: string): NodeFailure {
  const message = `${directory} belongs to a node that was not started with --join.`;
  const hint =
    'Start that node with its config file and index, or join with a different --data-dir.';
  return new NodeFailure(message, ExitCode.dataDirectory, hint);
}

function nothingJoined(directory: string): NodeFailure {
  const message = `${directory} does not contain a node that has joined a cluster.`;
  const hint =
    'To start a single server, set RRMQ_PEERS=localhost or pass --peers localhost. For a cluster, list all of its hosts there, or pass --join <url> or a config file and a node index.';
  return new NodeFailure(message, ExitCode.usage, hint);
}
