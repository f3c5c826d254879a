import { ActivityMeter } from '../cluster/activity.ts';
import { Cluster } from '../cluster/cluster.ts';
import type { ClientName } from '../load/client-load.ts';
import { GUIDE_SETTINGS } from '../load/queue-client.ts';
import { type Run, versionOf } from '../run.ts';
import { MEMBERS, NotInstalled, type System, TOPICS } from './system.ts';

/** A system that takes part in the comparison. */
export interface Peer {
  readonly title: string;
  /** Describes how durable a message is when its publish is confirmed. */
  readonly durability: string;
  readonly start: (run: Run) => Promise<System>;
  readonly client: ClientName;
  /** Path to the built checkout that provides RRMQ's nodes and SDK, if that is not the current build. */
  readonly from?: string | undefined;
  /** Explains why the system cannot run a workload, keyed by the workload's name. */
  readonly lacks?: Readonly<Record<string, string>>;
}

const SYNCED_ALONE = 'confirms a message after its single server has synced it to disk';

/** The workloads that do not apply to a message broker. */
const BROKER_LACKS = {
  workers: 'its client has no worker with a concurrency limit',
  real: 'it does not keep the results of jobs',
  light: 'it does not keep the results of jobs',
  'light-new': 'it does not keep the results of jobs',
  'round-trip': 'it does not keep the results of jobs',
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
    durability:
      nodes === 1
        ? SYNCED_ALONE
        : `confirms a message after a majority of its ${nodes} nodes have synced it to disk`,
    start: (run) => startRrmq(run, options),
    client: 'rrmq',
    from,
  };
}

/** The systems to compare with. Client libraries are imported only for the systems that are selected. */
export const PEERS = {
  nats: {
    title: 'NATS JetStream',
    durability:
      'confirms a message after a majority of its 3 nodes have written it, and syncs to disk later',
    start: async (run) => (await import('./nats.ts')).startNats(run),
    client: 'nats',
    lacks: BROKER_LACKS,
  },
  bullmq: bullmqPeer('BullMQ', SYNCED_ALONE, 0),
  'bullmq-replicas': bullmqPeer(
    'BullMQ with replicas',
    'confirms a message after the primary has synced it to disk, and its 2 replicas sync it later',
    MEMBERS - 1,
  ),
} satisfies Record<string, Peer>;

/**
 * Starts a system and prints its version and durability guarantee. If the system is not installed, prints a notice and
 * returns `undefined`.
 */
export async function startPeer(run: Run, peer: Peer): Promise<System | undefined> {
  run.progress(`Starting ${peer.title}`);
  try {
    const system = await peer.start(run);
    run.print(`${peer.title} ${system.version}: ${peer.durability}`);
    return system;
  } catch (error) {
    if (!(error instanceof NotInstalled)) throw error;
    run.print(
      `Skipping ${peer.title}. ${error.message} See docs/internals/benchmarks.md to install it.`,
    );
    return undefined;
  }
}

async function startRrmq(run: Run, { nodes, from, dedupMs }: RrmqOptions): Promise<System> {
  const { real, guide, ...plainTopics } = TOPICS;
  const activity = new ActivityMeter(run);
  const cluster = await Cluster.start(run, { nodes, from, preload: activity.preload });
  await cluster.createTopics([real], { dedupMs });
  await cluster.createTopics([guide], GUIDE_SETTINGS);
  await cluster.createTopics(Object.values(plainTopics));
  const members = () => cluster.untilCaughtUp().then(() => cluster.members());
  return {
    version: from === undefined ? versionOf('rrmq-node') : `from ${from}`,
    members,
    watchActivity: async () => activity.watch(await cluster.members()),
  };
}

function bullmqPeer(title: string, durability: string, replicas: number): Peer {
  const start = async (run: Run) => {
    const redis = await (await import('./redis.ts')).startRedis(run, replicas);
    return { ...redis, version: `${versionOf('bullmq')} on Redis ${redis.version}` };
  };
  return { title, durability, start, client: 'bullmq' };
}
