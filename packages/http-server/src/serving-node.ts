import { randomBytes } from 'node:crypto';
import { V1_TIMEOUT_MS } from '@rrmq/contract';
import {
  GatheredPublishes,
  MessageStreams,
  type QueueResult,
  type QueueView,
  SECRET_BYTES,
  WaitingReceives,
} from '@rrmq/queue';
import { type Group, type GroupAdmin, type NodeAddress, NodeTimers } from '@rrmq/raft';
import type { Logger } from 'pino';
import { type AccessGuard, OpenCalls } from './access/guard.ts';
import { Deadlines } from './deadlines.ts';
import { KeepAlives } from './event-stream.ts';
import { LeaderChanges } from './leader-changes.ts';
import type { HttpLimits } from './limits.ts';
import { CallCounts } from './metrics/call-counts.ts';
import type { BodyBudget } from './request-body.ts';
import { LeaseRenewer } from './slow-clients/lease-renewer.ts';
import { ResponseTracker } from './slow-clients/response-tracker.ts';

/** What a node says of itself. */
export interface NodeInfo {
  /** Version of the program, e.g. `0.1.0`. */
  readonly version: string;
  readonly clusterId: string;
  /** Raised when a new cluster was forced from what was left of an old one. */
  readonly clusterEpoch: number;
  /** What keeps this node from serving, for people: its peers refuse it, for example. `undefined` when nothing does. */
  readonly health?: () => string | undefined;
  /** Whether another member says that it is ready. */
  readonly doOthersServe?: () => Promise<boolean>;
}

/** How clients reach the nodes, the same at all nodes of a cluster. */
export type Scheme = 'http' | 'https';

/** Where clients reach the node at this address. */
export function baseUrl(scheme: Scheme, { ip, port }: NodeAddress): string {
  return `${scheme}://${ip.includes(':') ? `[${ip}]` : ip}:${port}`;
}

/** Where clients reach the members of the cluster. */
export const memberUrls = ({ group, scheme }: Pick<NodeParts, 'group' | 'scheme'>): string[] =>
  group.status().members.map(({ address }) => baseUrl(scheme, address));

interface NodeParts {
  readonly group: Group<QueueResult>;
  readonly admin: GroupAdmin;
  readonly queue: QueueView;
  readonly info: NodeInfo;
  readonly scheme: Scheme;
  readonly limits: HttpLimits;
  readonly guard: AccessGuard;
  readonly log: Logger;
}

/** What all calls at one node share. */
export type ServingNode = Readonly<ReturnType<typeof newServingNode>>;

export function newServingNode(parts: NodeParts) {
  const { group, queue, limits, guard } = parts;
  const receives = new WaitingReceives({ group, queue, timers: new NodeTimers(), newSecret });
  const responses = new ResponseTracker(limits.streamIdleMs);
  const bodyBudget: BodyBudget = { bytes: 0, bytesMax: limits.arrivingBytesMax };
  const usualTimeouts = [limits.commitTimeoutMs, V1_TIMEOUT_MS];
  return {
    ...parts,
    receives,
    responses,
    bodyBudget,
    publishes: new GatheredPublishes(group, queue),
    leaderChanges: new LeaderChanges(group, limits.retryMs),
    openCalls: new OpenCalls({ guard, group, queue }),
    streams: new MessageStreams({ group, queue, receives }),
    leaseRenewer: new LeaseRenewer({ group, queue, responses }),
    keepAlives: new KeepAlives(),
    counts: new CallCounts(),
    /** Calls with a usual timeout share a timer. */
    deadlines: new Map(usualTimeouts.map((ms) => [ms, new Deadlines(ms)])),
  };
}

/** Bytes that nobody can guess: see `WaitingReceivesOptions`. */
export const newSecret = (): Buffer => randomBytes(SECRET_BYTES);
