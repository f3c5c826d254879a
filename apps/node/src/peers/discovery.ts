import { isIP } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { nodeAddressSchema } from '@rrmq/contract/internal';
import type { NodeAddress } from '@rrmq/raft';
import {
  type Newcomer,
  type PeerProbe,
  type StartupStep,
  hasHadLeader,
  isSameAddress,
  nextStep,
} from '@rrmq/raft/internal';
import type { Logger } from 'pino';
import * as z from 'zod';
import { type Endpoint, withDefaultPorts, listenAddresses } from '../network/endpoints.ts';
import { listenForRemotePeers } from '../network/loopback-name.ts';
import { addressesOf, advertised, isOfThisMachine, ownEntry } from '../network/own-address.ts';
import { warnOperator } from '../process/logger.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { requireSecrets } from '../settings/required-secrets.ts';
import type { Secrets } from '../settings/secrets.ts';
import type { Settings } from '../settings/settings.ts';
import { holdsLog } from '../storage/data-directory.ts';
import { type Founded, readFounded, writeFounded } from '../storage/founded-file.ts';
import { readJoined } from '../storage/joined-file.ts';
import { WAITING_PATH, DiscoveryServer, waitingSchema } from './discovery-server.ts';
import { type PeerTarget, queryPeer, urlOf } from './peer-query.ts';
import { isMarkedRejected, markRejected, setAside } from './rejected-member.ts';
import { readRejoin, readSuperseded, writeRejoin } from './superseded.ts';

const POLL_MS = 250;

/** The fields of `GET /v1/cluster` that discovery needs. The response may come from an older or newer release. */
const viewSchema = z.object({
  clusterId: z.string(),
  foundingId: z.string().optional(),
  node: z.int(),
  ready: z.boolean(),
  members: z.array(
    z.object({
      id: z.int(),
      address: nodeAddressSchema,
      role: z.string(),
      url: z.string(),
      hasRun: z.boolean().optional(),
    }),
  ),
  indexes: z.object({ last: z.int() }),
});

export interface DiscoveryOptions {
  readonly peers: readonly [Endpoint, ...Endpoint[]];
  readonly directory: string;
  readonly settings: Settings;
  readonly secrets: Secrets;
  readonly logger: Logger;
  /** Called with a status line whenever the reason to wait changes. */
  readonly onWaiting: (status: string) => void;
}

export type Discovery =
  | ({ readonly kind: 'first' } & Founded)
  | (Extract<StartupStep, { kind: 'join' }> & { readonly address: NodeAddress })
  /** The node has already joined, and the membership is stored in its data directory. */
  | { readonly kind: 'joined' };

/**
 * Determines whether a node started with `--peers` is an initial member, needs to join, or has already joined. It
 * queries peers only if the data directory doesn't have the answer, and may then wait indefinitely.
 */
export async function discoverCluster(options: DiscoveryOptions): Promise<Discovery> {
  const { directory, settings } = options;
  const older = readSuperseded(directory);
  if (older !== undefined) {
    await writeRejoin(directory, older);
    await markRejected(directory, { code: 'cluster', text: 'an older cluster exists' });
  }
  const wasRejected = isMarkedRejected(directory);
  const joined = readJoined(directory);
  const founded = readFounded(directory);
  const hasLog = holdsLog(directory);
  if (settings.forceBootstrap && hasLog) warnOfForcedBootstrap(options.logger);
  const hasJoined = joined !== undefined && joined.membership !== null;
  if (hasJoined && !wasRejected) return { kind: 'joined' };
  if (founded !== undefined && hasLog && !wasRejected) return { kind: 'first', ...founded };
  const list = listPeers(options);
  const address = await ownAddress(options, list);
  if (hasLog && !wasRejected) return ofConfigFile(directory, list, address);
  const first = list ?? settings.expect ?? 0;
  const hasRequestedJoin = joined !== undefined && !hasJoined;
  const step = await waitForStep(options, {
    address,
    first,
    wasRejected,
    hasRequestedJoin,
    bootstrap: readRejoin(directory) === undefined ? bootstrapOf(settings) : 'never',
  });
  if (step.kind === 'join') {
    if (wasRejected) await setAside(directory, options.logger);
    return { ...step, address };
  }
  const place = { first: [...step.first], index: indexIn(step.first, address) };
  await writeFounded(directory, place);
  return { kind: 'first', ...place };
}

function bootstrapOf({ forceBootstrap, joinOnly }: Settings): Newcomer['bootstrap'] {
  if (joinOnly) return 'never';
  return forceBootstrap ? 'forced' : 'unanimous';
}

function warnOfForcedBootstrap(logger: Logger): void {
  const text =
    'This node already has data, so --force-bootstrap has no effect. Remove the setting, because the node could start a second cluster if it loses its disk.';
  warnOperator(logger, { event: 'force-bootstrap-left-on' }, text);
}

const indexIn = (list: readonly NodeAddress[], address: NodeAddress): number =>
  list.findIndex((each) => isSameAddress(each, address));

/**
 * Lets a node that was first started with a config file restart with `--peers`, provided the addresses are the same.
 */
function ofConfigFile(
  directory: string,
  first: NodeAddress[] = [],
  address: NodeAddress,
): Discovery {
  const index = indexIn(first, address);
  if (index !== -1) return { kind: 'first', first, index };
  const message = `${directory} belongs to a node that was started with a config file.`;
  const hint =
    'Set --peers to the addresses from the config file, in the same order, or start the node with the config file.';
  throw new NodeFailure(message, ExitCode.dataDirectory, hint);
}

async function ownAddress(
  options: DiscoveryOptions,
  list?: readonly NodeAddress[],
): Promise<NodeAddress> {
  const { advertise } = options.settings;
  const template = withDefaultPorts(options.peers[0]);
  const entry = list && (await ownEntry(list, advertise));
  if (entry !== undefined) return entry;
  if (advertise !== undefined) return advertised(advertise, template);
  const ips = list === undefined ? (await addressesOf(template.ip)).filter(isOfThisMachine) : [];
  const [ip] = ips;
  if (ip !== undefined && ips.length === 1) return { ...template, ip };
  const message = 'Cannot determine which address in --peers belongs to this machine.';
  const hint = 'Set --advertise to the host name or IP address that peers use to reach this node.';
  throw new NodeFailure(message, ExitCode.usage, hint);
}

const listPeers = ({ peers, settings }: DiscoveryOptions): NodeAddress[] | undefined =>
  settings.expect === undefined ? peers.map(withDefaultPorts) : undefined;

/** Serves health probes at this node's address until the caller closes the server. */
export async function serveProbes(
  options: DiscoveryOptions,
): Promise<{ server: DiscoveryServer; address: NodeAddress }> {
  const address = await ownAddress(options, listPeers(options));
  return { server: await openServer(options, address), address };
}

async function openServer(
  options: DiscoveryOptions,
  address: NodeAddress,
): Promise<DiscoveryServer> {
  const { settings, secrets } = options;
  const server = new DiscoveryServer(address, secrets);
  const [where = address] = listenAddresses(address, settings.listen);
  await server.open(where, settings.listen === undefined ? 'peers' : 'listen');
  if (settings.listen === undefined) {
    void listenForRemotePeers({
      host: where.ip,
      peers: options.peers.map(({ ip }) => ip),
      listenAlso: (ip) => server.listenAlso(where.port, ip),
      logger: options.logger,
      signal: server.signal,
    });
  }
  return server;
}

async function waitForStep(
  options: DiscoveryOptions,
  node: Omit<Newcomer, 'proposal' | 'hasMetCluster'>,
): Promise<Extract<StartupStep, { kind: 'found' | 'join' }>> {
  const { directory, secrets, settings } = options;
  const rejoin = readRejoin(directory);
  const server = await openServer(options, node.address);
  // A node that has seen an existing cluster must never bootstrap a new cluster, even if the existing cluster
  // disappears. The last member may only be down for repair.
  let hasMetCluster = false;
  try {
    for (;;) {
      const targets: PeerTarget[] = [...(await probeTargets(options)), ...(rejoin?.members ?? [])];
      await requireSecrets({
        hosts: targets.map(({ ip, at }) => at ?? ip),
        ownHost: node.address.ip,
        secrets,
        // Only an open node shows its cluster to a newcomer on another machine without a token.
        needsAdminToken: settings.requireTokens !== false,
      });
      server.ownIps = targets.flatMap(({ at }) => at ?? []).filter(isOfThisMachine);
      const responses = await Promise.all(targets.map((one) => probe(one, secrets, rejoin)));
      const probes = withoutSilentAliases(targets, responses);
      hasMetCluster ||= probes.some(hasHadLeader);
      server.isAnyMemberReady = probes.some((each) => each.kind === 'member' && each.view.ready);
      const step = nextStep({ ...node, proposal: server.proposal, hasMetCluster }, probes);
      if (step.kind === 'found' || step.kind === 'join') return step;
      if (step.kind === 'propose') server.proposal = step.first;
      else {
        if (hasMetCluster) server.proposal = undefined;
        if (step.why !== server.why) reportWaiting(options, step);
        server.why = step.why;
        await setTimeout(POLL_MS);
      }
    }
  } finally {
    await server.close();
  }
}

function reportWaiting(
  { logger, settings, onWaiting }: DiscoveryOptions,
  { why, isShortOfFounders }: Extract<StartupStep, { kind: 'wait' }>,
): void {
  const status = `Waiting for the cluster: ${why}`;
  const hints = [
    settings.expect === undefined &&
      isShortOfFounders &&
      'Start the missing members. If this cluster has never run, you can instead restart a majority of the members once with --force-bootstrap.',
    settings.joinOnly && 'This node never starts a new cluster, because --join-only is set.',
    settings.expect !== undefined &&
      isShortOfFounders &&
      'If this cluster has never run, you can start it with fewer nodes by lowering --expect.',
  ];
  logger.info({ event: 'waiting' }, [`${status}.`, ...hints.filter(Boolean)].join(' '));
  onWaiting(status);
}

export async function probeTargets({ peers, settings }: DiscoveryOptions): Promise<PeerTarget[]> {
  if (settings.expect === undefined) return peers.map(withDefaultPorts);
  const name = withDefaultPorts(peers[0]);
  const addresses = await addressesOf(name.ip);
  // If the name does not resolve, probe the name itself so that the DNS error is reported.
  return addresses.length === 0 ? [name] : addresses.map((at) => ({ ...name, at }));
}

type Probe = PeerProbe & { readonly ownIps?: readonly string[] | undefined };

/**
 * Leaves out the silent addresses of machines that have responded over the other IP version. A name
 * can have both an IPv4 and an IPv6 address for a node that listens on only one of them.
 */
function withoutSilentAliases(targets: readonly PeerTarget[], probes: readonly Probe[]): Probe[] {
  const ipAt = (index: number): string => targets[index]?.at ?? '';
  const aliases = new Set(
    probes.flatMap(({ ownIps = [] }, index) =>
      ownIps.filter((ip) => isIP(ip) !== isIP(ipAt(index))),
    ),
  );
  return probes.filter(({ kind }, index) => kind !== 'silent' || !aliases.has(ipAt(index)));
}

/** Queries one peer. With `only`, the members of any other cluster count as silent. */
async function probe(
  target: PeerTarget,
  secrets: Secrets,
  only: ReturnType<typeof readRejoin>,
): Promise<Probe> {
  const url = urlOf(target, secrets);
  // All addresses of a DNS name share one URL, so the reason names the address.
  const silent = (why: string): PeerProbe => ({
    kind: 'silent',
    url,
    why: target.at === undefined ? why : `${target.at}: ${why}`,
  });
  const { status, body } = await queryPeer(target, '/v1/cluster', secrets);
  const view = viewSchema.safeParse(body).data;
  if (view !== undefined && only !== undefined && view.foundingId !== only.founding?.id)
    return silent(`${url} does not belong to the older cluster`);
  if (view !== undefined) {
    const own = view.members.find(({ id }) => id === view.node);
    return { kind: 'member', url: own?.url ?? url, view };
  }
  if (status === 401 || status === 403) {
    if (only === undefined) return { kind: 'locked', url };
    return silent(`${url} requires the admin token`);
  }
  if (status === 0) return silent(String(body));
  const response = await queryPeer(target, WAITING_PATH, { tls: secrets.tls });
  const waiting = waitingSchema.safeParse(response.body).data;
  if (waiting !== undefined) return { kind: 'waiting', url, ...waiting };
  return silent(`${url} responded with status ${status}`);
}
