import { ActivityMeter } from '../cluster/activity.ts';
import { Cluster } from '../cluster/cluster.ts';
import { displayLabel } from '../labels.ts';
import type { ClientName } from '../load/client-load.ts';
import { type HttpCall, putCall } from '../load/http-load.ts';
import type { Body } from '../load/messages.ts';
import { openRrmq } from '../load/queue-client.ts';
import { startEcho } from '../load/worker.ts';
import { type Run, versionOf } from '../run.ts';
import { etcdPutCall, startEtcd } from './etcd.ts';
import { MEMBERS, NotInstalled, type System, TOPICS } from './system.ts';

/** A system that takes part in the comparison. */
export interface Peer {
  readonly title: string;
  /** Describes how durable a message is when its publish is confirmed. */
  readonly durability: string;
  readonly start: (run: Run) => Promise<System>;
  /**
   * Functions that build an HTTP request to publish one message, keyed by table row title. If omitted, single messages
   * are published through the client library.
   */
  readonly http?: Record<string, (topic: string, body: Body) => HttpCall>;
  /** The client library to use. Absent for systems that have no way to consume messages. */
  readonly client?: ClientName;
  /** Path to the built checkout that provides RRMQ's nodes and SDK, if that is not the current build. */
  readonly from?: string | undefined;
  /** Explains why the system cannot run a workload, keyed by the workload's name. */
  readonly lacks?: Readonly<Record<string, string>>;
}

const syncedBy = (nodes: number): string =>
  `confirms a message after a majority of its ${nodes} nodes have synced it to disk`;

const SYNCED = syncedBy(MEMBERS);

const SYNCED_ALONE = 'confirms a message after its single server has synced it to disk';

/** The workloads that do not apply to a message broker. */
const BROKER_LACKS = {
  workers: 'its client has no worker with a concurrency limit',
  history: 'it does not keep the results of jobs',
  real: 'it does not keep the results of jobs',
  light: 'it does not keep the results of jobs',
  'light-new': 'it does not keep the results of jobs',
  'round-trip': 'it does not keep the results of jobs',
  keyed: 'it cannot limit deliveries to one message per key',
};

interface RrmqOptions {
  readonly nodes: number;
  readonly dedupMs: number;
  readonly from?: string | undefined;
}

/** Returns the comparison entry for RRMQ. If `from` is set, the nodes and the SDK come from the built checkout at that path. */
export function rrmqPeer(title: string, options: RrmqOptions): Peer {
  const { nodes, from } = options;
  return {
    title,
    durability: nodes === 1 ? SYNCED_ALONE : syncedBy(nodes),
    start: (run) => startRrmq(run, options),
    http: { [`${title} PUT /message`]: putCall, [`${title} POST /v1/…/messages`]: v1Call },
    client: 'rrmq',
    from,
  };
}

/** The systems to compare with. Client libraries are imported only for the systems that are selected. */
export const PEERS = {
  echo: echoPeer('node:http echo', 'node:http'),
  express: echoPeer('Express echo', 'express'),
  etcd: { title: 'etcd', durability: SYNCED, start: startEtcd, http: { etcd: etcdPutCall } },
  nats: {
    title: 'NATS JetStream',
    durability:
      'confirms a message after a majority of its 3 nodes have written it, and syncs to disk later',
    start: async (run) => (await import('./nats.ts')).startNats(run, { syncs: false }),
    client: 'nats',
    lacks: BROKER_LACKS,
  },
  'nats-sync': {
    title: 'NATS JetStream, syncing',
    durability: SYNCED,
    start: async (run) => (await import('./nats.ts')).startNats(run, { syncs: true }),
    client: 'nats',
    lacks: BROKER_LACKS,
  },
  rabbitmq: {
    title: 'RabbitMQ quorum queue',
    durability: SYNCED,
    start: async (run) => (await import('./rabbitmq.ts')).startRabbitmq(run),
    client: 'rabbitmq',
    lacks: BROKER_LACKS,
  },
  redis: {
    title: 'Redis stream, 1 server',
    durability: SYNCED_ALONE,
    start: async (run) => (await import('./redis.ts')).startRedis(run),
    client: 'redis',
    lacks: BROKER_LACKS,
  },
  bullmq: bullmqPeer('BullMQ', SYNCED_ALONE, 0),
  'bullmq-replicas': bullmqPeer(
    'BullMQ with replicas',
    'confirms a message after the primary has synced it to disk, and its 2 replicas sync it later',
    MEMBERS - 1,
  ),
  'pg-boss': {
    title: 'pg-boss',
    durability: SYNCED_ALONE,
    start: async (run) => (await import('./pg-boss.ts')).startPgBoss(run),
    client: 'pg-boss',
    lacks: {
      'round-trip': 'it has no call that waits for a result',
      real: 'it has no progress reports',
      light: 'its adapter does not run real jobs',
      'light-new': 'its adapter does not run real jobs',
    },
  },
} satisfies Record<string, Peer>;

/**
 * Starts a system and prints its version and durability guarantee. If the system is not installed, prints a notice and
 * returns `undefined`.
 */
export async function startPeer(run: Run, peer: Peer): Promise<System | undefined> {
  run.progress(`Starting ${displayLabel(peer.title)}`);
  try {
    const system = await peer.start(run);
    run.print(`${displayLabel(peer.title)} ${system.version}: ${peer.durability}`);
    return system;
  } catch (error) {
    if (!(error instanceof NotInstalled)) throw error;
    run.print(
      `Skipping ${displayLabel(peer.title)}. ${error.message} See docs/internals/benchmarks.md to install it.`,
    );
    return undefined;
  }
}

async function startRrmq(run: Run, { nodes, from, dedupMs }: RrmqOptions): Promise<System> {
  const activity = new ActivityMeter(run);
  const cluster = await Cluster.start(run, { nodes, from, preload: activity.preload });
  await cluster.createTopics([TOPICS.real], { dedupMs });
  await cluster.createTopics(Object.values(TOPICS).filter((topic) => topic !== TOPICS.real));
  const members = () => cluster.untilCaughtUp().then(() => cluster.members());
  return {
    version: from === undefined ? versionOf('rrmq-node') : `from ${from}`,
    members,
    watchActivity: async () => activity.watch(await cluster.members()),
    openPublisher: (target) => openRrmq({ ...target, from }),
  };
}

function bullmqPeer(title: string, durability: string, replicas: number): Peer {
  const start = async (run: Run) => {
    const redis = await (await import('./redis.ts')).startRedis(run, replicas);
    return { ...redis, version: `${versionOf('bullmq')} on Redis ${redis.version}` };
  };
  const lacks = { keyed: 'only the commercial BullMQ Pro has groups' };
  return { title, durability, start, client: 'bullmq', lacks };
}

function v1Call(topic: string, body: Body): HttpCall {
  const message = Buffer.isBuffer(body) ? { bodyBase64: body.toString('base64') } : { body };
  return [`POST /v1/topics/${topic}/messages`, JSON.stringify(message)];
}

function echoPeer(title: string, kind: 'node:http' | 'express'): Peer {
  const start = async (run: Run) => {
    const echo = await startEcho(run, kind);
    const version = kind === 'express' ? versionOf(kind) : process.version;
    return { version, members: async () => echo };
  };
  return { title, durability: 'stores nothing', start, http: { [title]: putCall } };
}
