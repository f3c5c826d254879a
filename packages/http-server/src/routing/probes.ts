import type { IncomingMessage, ServerResponse } from 'node:http';
import type { GroupGauges, GroupStatus } from '@rrmq/raft';
import { isQuorum } from '@rrmq/raft/internal';
import { roleOnTheWire } from '../calls/root.ts';
import { describeUnservedVersion } from '../node/cluster-version.ts';
import type { NodeInfo, ServingNode } from '../node/serving-node.ts';
import { findExpiry } from '../observations/certificates.ts';
import { describeDamage } from '../observations/data-reports.ts';
import { DISK_HUNG_MS } from '../observations/disks.ts';
import { ErrorReply, type Reply, jsonReply } from '../replies/reply.ts';
import { send } from '../wire/send.ts';

export const PROBE_PATHS = ['/', '/livez', '/health', '/readyz'];

export const RESTORING = new ErrorReply(
  'restoring',
  'The server is restoring a backup, and accepts requests once that has finished.',
);

/**
 * Serves `/` and the liveness and readiness probes. Returns `false` for any other request. This function does not
 * depend on Express, because supervisors send probes before Express has loaded.
 */
export function serveProbe(
  node: ServingNode,
  { method, url = '' }: IncomingMessage,
  response: ServerResponse,
): boolean {
  const [path = '', query] = url.split('?');
  if ((method !== 'GET' && method !== 'HEAD') || !PROBE_PATHS.includes(path)) return false;
  if (path === '/') send(response, greeting(node));
  else if (path === '/readyz') serveReadiness(node, new URLSearchParams(query), response);
  else send(response, jsonReply(200, { live: true }));
  return true;
}

function greeting({ group, info: { version } }: ServingNode): Reply {
  const { id, role, term } = group.status();
  return jsonReply(200, { name: 'RRMQ', version, node: id, role: roleOnTheWire[role], term });
}

function serveReadiness(node: ServingNode, query: URLSearchParams, response: ServerResponse): void {
  const purpose = query.get('for');
  if (purpose === null) send(response, readiness(node, readinessChecks(node), query));
  else if (purpose !== 'rollout' && purpose !== 'ordered') send(response, UNKNOWN_PURPOSE);
  else {
    void rolloutChecks(node, purpose).then((checks) =>
      send(response, readiness(node, checks, query)),
    );
  }
}

const UNKNOWN_PURPOSE = jsonReply(400, {
  ready: false,
  reason: 'Query parameter "for" must be "rollout" or "ordered".',
});

/**
 * Timeout for the linearizable read that checks whether this node has caught up with the leader. On a node that has
 * caught up, the read takes one round trip.
 */
const CAUGHT_UP_MS_MAX = 500;

/**
 * Returns the readiness checks for a rolling restart. The supervisor stops the next node as soon as this node is ready,
 * so this node must have caught up with the leader. With `ordered`, the supervisor also waits for this node to be ready
 * before it starts the next one. In that mode, this node reports ready without a leader if no other member is ready, so
 * that the other nodes can start.
 */
async function rolloutChecks(node: ServingNode, purpose: 'rollout' | 'ordered'): Promise<Check[]> {
  const { group, info } = node;
  if (!group.status().ready) {
    const isAlone = purpose === 'ordered' && (await isAnotherMemberReady(info)) === false;
    const checks = readinessChecks(node).map((each) => ({
      ...each,
      blocks: each.blocks && !isAlone,
    }));
    return [
      ...checks,
      check('caught-up', !isAlone, 'This node has not caught up with the leader.'),
    ];
  }
  const isCaughtUp = await new Promise<boolean>((resolve) => {
    const timer = setTimeout(resolve, CAUGHT_UP_MS_MAX, false);
    group.read(({ kind }) => {
      clearTimeout(timer);
      resolve(kind === 'ready');
    });
  });
  return [
    ...readinessChecks(node),
    check(
      'caught-up',
      true,
      isCaughtUp ? undefined : 'This node has not caught up with the leader.',
    ),
  ];
}

/**
 * Concurrent probes share one query to the other members. Otherwise, anyone could send probes to multiply the load on
 * the cluster, because probes need no token.
 */
const pendingQueries = new WeakMap<NodeInfo, Promise<boolean>>();

async function isAnotherMemberReady(info: NodeInfo): Promise<boolean | undefined> {
  const query =
    pendingQueries.get(info) ?? info.doOthersServe?.().finally(() => pendingQueries.delete(info));
  if (query !== undefined) pendingQueries.set(info, query);
  return query;
}

function readiness(
  { info, reports, guard }: ServingNode,
  checks: readonly Check[],
  query: URLSearchParams,
): Reply {
  const reason = checks.find(({ ok, blocks }) => !ok && blocks)?.detail;
  const body = { ready: reason === undefined, reason };
  const certificates = info.certificates?.() ?? [];
  const details = query.has('verbose') && {
    checks,
    disk: reports.ofOwnDisk(),
    ...guard.uses.report(),
    data: info.data?.(),
    restoreFrom: info.restoreFrom,
    ...(certificates.length > 0 && { certificates }),
    ...(info.hasInvalidSecret?.() === true && { hasInvalidSecret: true }),
  };
  return jsonReply(body.ready ? 200 : 503, { ...body, ...details });
}

/** One check in the output of `/readyz?verbose`. */
interface Check {
  readonly name: string;
  readonly ok: boolean;
  /**
   * Whether the node is reported as not ready when this check fails. If not, a failure is only a warning for operators.
   */
  readonly blocks: boolean;
  readonly detail: string | undefined;
}

/**
 * The `log` check fails if syncing the log takes longer than this, because a slow sync delays every response. The
 * `slow-disk` warning has a lower threshold of 500 ms.
 */
const SYNC_MS_MAX = 1_000;

/** A member counts as lagging if it is behind by more than this many log entries. */
const LAG_ENTRIES_MAX = 1_000;

/**
 * Returns the readiness checks in order of importance. The first blocking check that fails is reported as the reason
 * why the node is not ready. A full or slow disk is only a warning, because the other nodes probably have the same
 * problem, and requests that free up space must still get through. No write gets through a disk that hangs.
 */
function readinessChecks(node: ServingNode): Check[] {
  const { info } = node;
  const status = node.group.status();
  const gauges = node.admin.gauges();
  const expiry = findExpiry(status.id, info.certificates?.() ?? [], Date.now());
  const damage = describeDamage(status.id, info.data?.());
  return [
    ...(info.isRestoring?.() === true ? [check('restore', true, RESTORING.detail)] : []),
    checkPeers(status, info),
    check('leader', true, leaderProblem(node, status)),
    check('quorum', false, quorumProblem(status, gauges)),
    check('log', (gauges.unfinishedSyncMs ?? 0) >= DISK_HUNG_MS, logProblem(gauges)),
    check('disk', false, diskProblem(gauges)),
    check('lag', false, lagProblem(status, gauges)),
    // Most nodes cannot evaluate the clock check, so that check is listed only when it fails.
    ...(gauges.differingClocks.length === 0 ? [] : [check('clocks', false, clockProblem(gauges))]),
    ...(expiry === undefined ? [] : [check('certificate', false, expiry.summary)]),
    ...(damage === undefined ? [] : [check('data', false, `${damage.summary} ${damage.advice}`)]),
  ];
}

function check(name: string, blocks: boolean, problem: string | undefined): Check {
  return { name, ok: problem === undefined, blocks, detail: problem };
}

/** A refusal may be the peer's fault, so it blocks only as the reason for having no leader. */
function checkPeers({ ready }: GroupStatus, info: NodeInfo): Check {
  const problem = info.health?.();
  const refusal = info.refusal?.();
  if (problem === undefined && refusal !== undefined) return check('peers', !ready, refusal);
  return check('peers', true, problem);
}

function leaderProblem(
  node: ServingNode,
  { ready, role, leader, applied }: GroupStatus,
): string | undefined {
  if (ready) return undefined;
  if (role === 'leader')
    return 'This node is the leader, but a majority of nodes have not confirmed its leadership.';
  if (leader === undefined) return 'No leader is known.';
  const versionProblem = applied > 0 ? describeUnservedVersion(node) : undefined;
  return (
    versionProblem ??
    `This node is not receiving the log from its last known leader, node ${leader.id}.`
  );
}

/** Only the leader can detect this problem. */
function quorumProblem(
  { id, role, configuration }: GroupStatus,
  { peers }: GroupGauges,
): string | undefined {
  const silent = peers.filter(({ id: peer, live }) => !live && configuration.voters.includes(peer));
  if (role !== 'leader' || silent.length === 0) return undefined;
  const names = silent.map((peer) => peer.id).join(', ');
  const reachable = new Set([id, ...peers.filter(({ live }) => live).map((peer) => peer.id)]);
  const toleratesFailure = [...reachable].every((lost) =>
    isQuorum(configuration, (voter) => voter !== lost && reachable.has(voter)),
  );
  const more = toleratesFailure
    ? 'The cluster can tolerate one more failure.'
    : 'One more failure will stop all writes.';
  return `${silent.length === 1 ? `Node ${names} is` : `Nodes ${names} are`} not responding. ${more}`;
}

function logProblem({ syncMsMax, unfinishedSyncMs = 0 }: GroupGauges): string | undefined {
  if (unfinishedSyncMs > SYNC_MS_MAX)
    return `A write to the disk has not finished after ${Math.round(unfinishedSyncMs)} ms.`;
  if (syncMsMax <= SYNC_MS_MAX) return undefined;
  return `The slowest log sync in the last minute took ${Math.round(syncMsMax)} ms.`;
}

function diskProblem({ hasRoom, freeBytes }: GroupGauges): string | undefined {
  if (hasRoom) return undefined;
  const free = freeBytes === undefined ? '' : ` (${freeBytes} bytes free)`;
  return `There is not enough disk space for more messages${free}.`;
}

/** Only the leader can detect this problem. */
function clockProblem({ differingClocks }: GroupGauges): string {
  const each = differingClocks.map(
    ({ id, aheadMs }) => `node ${id} by ${Math.round(aheadMs / 1000)} s`,
  );
  return `Some clocks differ from the rest of the cluster: ${each.join(', ')}.`;
}

/**
 * Describes any replication lag. The leader can see which peers are behind, but a follower sees only its own backlog of
 * unapplied entries. Learners do not count, because a healthy standby at another site is always a round trip behind.
 */
function lagProblem(
  { configuration }: GroupStatus,
  { committed, applied, peers }: GroupGauges,
): string | undefined {
  const own = committed - applied;
  if (own > LAG_ENTRIES_MAX) return `This node has ${own} committed entries left to apply.`;
  const last = peers.find(
    ({ id, live, lagEntries }) =>
      live && lagEntries > LAG_ENTRIES_MAX && !configuration.learners.includes(id),
  );
  return last && `Node ${last.id} is ${last.lagEntries} entries behind the leader.`;
}
