import type { IncomingMessage, RequestListener } from 'node:http';
import type { LookupFunction } from 'node:net';
import type { ProblemCode, Restored } from '@rrmq/contract';
import type { QueueResult, QueueView } from '@rrmq/queue';
import type { Group, GroupAdmin } from '@rrmq/raft';
import type { Logger } from 'pino';
import { AccessGuard, REMOTE_PEER } from './access/guard.ts';
import { WebPages } from './access/web-pages.ts';
import { AwsApi } from './aws/aws-api.ts';
import type { AwsDialect } from './aws/dialect.ts';
import { createBackup } from './calls/backups/backup-stream.ts';
import { restorePaused } from './calls/backups/restore.ts';
import { ClusterEvents } from './calls/cluster/cluster-events.ts';
import { ClusterWatch } from './calls/cluster/cluster-watch.ts';
import { NodeHistory } from './calls/cluster/node-history.ts';
import { v1Calls } from './calls/handlers.ts';
import { rootCalls } from './calls/root.ts';
import { Forwarder } from './forwarding/forwarder.ts';
import { TopicSums } from './metrics/topic-sums.ts';
import {
  type NodeInfo,
  type ServingNode,
  memberUrls,
  newServingNode,
} from './node/serving-node.ts';
import { Notifier, type PostNotice } from './notices/notifier.ts';
import { ProblemHistory } from './problems/problem-history.ts';
import { Problems } from './problems/problems.ts';
import { type HttpLimits, defaultHttpLimits } from './replies/limits.ts';
import { jsonReply } from './replies/reply.ts';
import { releaseCall } from './request/call.ts';
import { Metrics } from './routing/metrics-page.ts';
import { RequestPipeline } from './routing/request-pipeline.ts';
import { rootRoutes } from './routing/root-api.ts';
import { Router } from './routing/router.ts';
import { v1Routes } from './routing/v1-api.ts';
import { HttpPort, type PortTls } from './wire/port.ts';
import { send } from './wire/send.ts';

/** The TLS credentials for both ports, and the certificate authorities used to verify other nodes. */
export interface NodeTls extends PortTls {
  /** Certificate authorities that sign the other nodes' certificates, in PEM format. Defaults to the ones Node.js trusts. */
  readonly ca?: string | Buffer;
}

export interface HttpServerOptions {
  readonly group: Group<QueueResult>;
  /** Administrative operations on this node, such as membership changes and backups. */
  readonly admin: GroupAdmin;
  /** The state machine to which `group` applies its commands. */
  readonly queue: QueueView;
  readonly node: NodeInfo;
  /**
   * The admin token, which must not be empty. If it is omitted, clients on this machine can make
   * admin requests without a token, unless every client needs one.
   */
  readonly adminToken?: string | undefined;
  /**
   * With `true`, every client needs a token. With `false`, only admin requests are protected. By
   * default, every client needs a token if there is an admin token or `queue` has stored that rule.
   * Otherwise, only clients on other machines or behind a proxy need one.
   */
  readonly requireTokens?: boolean | undefined;
  /**
   * The secret that all nodes share. Access keys for SQS and SNS are derived from it. Without it,
   * only peers on this machine are accepted.
   */
  readonly clusterSecret?: string | undefined;
  /** Enables HTTPS on both ports. All nodes of a cluster must agree on whether TLS is used. */
  readonly tls?: NodeTls | undefined;
  /**
   * Origins of web pages that may use the API, such as `https://app.example.com`, or `*` for all. Pages from other
   * origins need a token to change anything or to read messages.
   */
  readonly allowOrigins?: readonly string[] | undefined;
  /** Host names that browsers use for this node, in addition to the machine's own names and the member addresses. */
  readonly hostNames?: readonly string[] | undefined;
  /**
   * A path prefix such as `/queue`. If a prefix is set, the client port serves every path both with and without the
   * prefix.
   */
  readonly pathPrefix?: string | undefined;
  /** The folder that contains the build output of `apps/dashboard`. If it is omitted, `/ui/` is not served. */
  readonly dashboardFolder?: string | undefined;
  /** Loads `awsDialect` from `@rrmq/sqs` when the first SQS or SNS request arrives. By default, neither is served. */
  readonly loadAws?: (() => Promise<AwsDialect>) | undefined;
  /** Resolves the host names of other nodes. Defaults to `dns.lookup`. */
  readonly lookup?: LookupFunction | undefined;
  /** Delivers notices about problems while this node is the leader. By default, none are sent. */
  readonly postNotice?: PostNotice | undefined;
  /** Overrides for `defaultHttpLimits`. */
  readonly limits?: Partial<HttpLimits>;
  readonly log: Logger;
}

/** The HTTP interface of a node. Call `listen` on a port to start serving. */
export interface HttpServer {
  /** The port for clients. */
  readonly external: HttpPort;
  /** The port for peers and supervisors. This port is unused if the node has only one port. */
  readonly internal: HttpPort;
  /** Serves the batches that a jump of the clock has made due. Returns when the first batch was or will be due. */
  serveDueBatches(): number;
  /** Returns whether a topic that takes turns for its rates needs a request, either to join the line or to take its turn. */
  needsRequest(topic: string): boolean;
  /** Number of receive requests waiting for messages. */
  readonly waitingReceives: number;
  /** Number of requests waiting for a message or a flow to finish. */
  readonly outcomeWaits: number;
  /** Number of open message streams. */
  readonly openStreams: number;
  /** Loads Express ahead of time, so that the first request that needs it does not have to wait. */
  warmUp(): Promise<void>;
  /**
   * Rotates the admin token, the cluster secret and the TLS certificates. Only credentials that were set at startup can
   * be rotated. Long polls and streams that use the old credentials are ended, but connections stay open. Throws if the
   * certificates cannot be used.
   */
  renew(credentials: Pick<HttpServerOptions, 'adminToken' | 'clusterSecret' | 'tls'>): void;
  /**
   * Streams a backup of this node. The snapshot opens at the first read, and closes as soon as
   * `signal` aborts, even if the reader has stalled.
   */
  createBackup(signal: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * Restores a backup with its deliveries paused, on a single server whose `NodeInfo.isRestoring`
   * keeps clients out. Resolves to the result or the refusal, and rejects if reading fails.
   */
  restoreBackup(
    backup: AsyncIterable<Buffer>,
  ): Promise<Restored | { readonly code: ProblemCode; readonly detail: string }>;
  /** Stops both ports. See `HttpPort.stop`. */
  stop(): Promise<void>;
}

export function createHttpServer(options: HttpServerOptions): HttpServer {
  const { group, admin, queue, node: info, adminToken, clusterSecret, tls, lookup, log } = options;
  const limits = { ...defaultHttpLimits, ...options.limits };
  const scheme = tls === undefined ? 'http' : 'https';
  const pages = new WebPages(
    options.allowOrigins ?? [],
    () => memberUrls({ group, scheme }),
    options.hostNames,
  );
  const { requireTokens } = options;
  const guard = new AccessGuard({ group, queue, adminToken, clusterSecret, requireTokens, pages });
  const node = newServingNode({ group, admin, queue, info, scheme, limits, guard, log });
  let ca = tls?.ca;
  const links = { scheme, lookup, ca: () => ca } as const;
  const forwarder = new Forwarder(node, links);
  const [events, history, topics] = [
    new ClusterEvents(),
    new NodeHistory(node),
    new TopicSums(queue),
  ];
  const watch = new ClusterWatch({ node, history, topics, links });
  const problemHistory = new ProblemHistory(log);
  const notifier = new Notifier(node, options.postNotice);
  const problems = new Problems(node, (check) => {
    problemHistory.observe(check);
    notifier.observe(check);
  });
  const metrics = new Metrics(node, topics, problems);
  const routes = [
    ...rootRoutes(rootCalls, limits),
    ...v1Routes(v1Calls({ events, history, watch, problems, problemHistory, notifier }), limits),
  ];
  const pipeline = new RequestPipeline(node, forwarder);
  const router = new Router({
    node,
    routes,
    metrics,
    pipeline,
    dashboardFolder: options.dashboardFolder,
  });
  const external = externalPort({ node, router, pages, pipeline }, options);
  const internal = new HttpPort(
    (request, response) => {
      group.catchUp?.();
      router.serve('internal', request, response);
    },
    { ...limits, connectionsMax: limits.internalConnectionsMax },
    tls,
  );
  for (const port of [external, internal])
    port.checkPeer = (request) => (guard.admitsPeer(request) ? undefined : REMOTE_PEER);
  return {
    external,
    internal,
    serveDueBatches: () => node.receives.serveDueBatches(),
    needsRequest: (topic) => node.receives.needsRequest(topic),
    get waitingReceives() {
      return node.receives.count;
    },
    get outcomeWaits() {
      return node.outcomeWaits.count;
    },
    get openStreams() {
      return node.streams.count;
    },
    warmUp: async () => {
      await router.loadExpress();
    },
    renew: (credentials) => {
      guard.renew(credentials);
      node.openCalls.recheckAll();
      if (credentials.tls === undefined) return;
      for (const port of [external, internal]) port.renewTls(credentials.tls);
      ({ ca } = credentials.tls);
    },
    createBackup: (signal) => createBackup(node, signal),
    restoreBackup: (backup) => restorePaused(node, backup),
    stop: async () => {
      const { streams, receives, openCalls } = node;
      for (const part of [streams, events, watch, receives, openCalls, metrics, forwarder])
        part.stop();
      for (const part of [node.history, node.reports, node.outcomeWaits, problems, notifier])
        part.stop();
      await Promise.all([external.stop(), internal.stop()]);
      for (const part of [node.leaseRenewer.lanes, ...node.deadlines.values()]) part.stop();
    },
  };
}

interface PortParts {
  readonly node: ServingNode;
  readonly router: Router;
  readonly pages: WebPages;
  readonly pipeline: RequestPipeline;
}

function externalPort(
  { node, router, pages, pipeline }: PortParts,
  { tls, pathPrefix, loadAws: load }: HttpServerOptions,
): HttpPort {
  const aws = load && new AwsApi({ node, pipeline, pages, pathPrefix, load });
  const start = pathPrefix === undefined ? undefined : `${pathPrefix}/`;
  const unprefixed = (request: IncomingMessage): IncomingMessage => {
    if (start !== undefined && request.url?.startsWith(start) === true) {
      request.url = request.url.slice(start.length - 1);
    }
    return request;
  };
  const listener: RequestListener = (request, response) => {
    // Even the check of a token uses the local state, so a follower catches up first.
    node.group.catchUp?.();
    if (aws?.recognizes(request) === true && node.info.isRestoring?.() !== true) {
      pages.handleCors(request, response, () => aws.serve(response));
      return;
    }
    if (start !== undefined && request.url === pathPrefix) {
      send(response, jsonReply(308, { location: start }, ['Location', start]));
      return;
    }
    pages.handleCors(unprefixed(request), response, () =>
      router.serve('external', request, response),
    );
  };
  const port = new HttpPort(listener, node.limits, tls);
  port.onSettled = (response) => {
    node.counts.end(response);
    releaseCall(response);
  };
  port.connections.onSurplus = warnOnce(node.log, node.limits);
  if (tls !== undefined) return port;
  port.openFastHttp({
    serve: (request, response) => {
      node.group.catchUp?.();
      if (pages.needsCors(request.headers) || node.info.isRestoring?.() === true) return false;
      if (aws?.recognizes(request) !== true)
        return isFast(unprefixed(request)) && router.serveDirect(request, response);
      aws.serve(response);
      return true;
    },
    end: (socket) => node.responses.endWhenArrived(socket),
  });
  return port;
}

/** Returns a function that logs a warning the first time the connection limit is exceeded. */
function warnOnce(log: Logger, { connectionsMax }: HttpLimits): () => void {
  const hint =
    connectionsMax < defaultHttpLimits.connectionsMax
      ? 'Raise the open file limit (`ulimit -n`, or `LimitNOFILE=` in systemd) and restart the node'
      : 'Have clients reuse connections, or spread them across more nodes';
  const text = `Reached the limit of ${connectionsMax} client connections, so new connections are rejected. ${hint}`;
  let hasWarned = false;
  return () => {
    if (hasWarned) return;
    hasWarned = true;
    log.warn({ event: 'too-many-connections', connections: connectionsMax }, text);
  };
}

/** Returns whether `fast-http` may serve a request. A stream of messages is left to `node:http`. */
const isFast = ({ method, url = '' }: IncomingMessage): boolean =>
  method !== 'GET' || !/^\/v1\/topics\/[^/?]+\/stream/.test(url);
