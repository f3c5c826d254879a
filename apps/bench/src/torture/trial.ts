import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@rrmq/client';
import type { Cluster } from '../cluster/cluster.ts';
import type { Links } from '../cluster/links.ts';
import type { ServerProcess } from '../cluster/server-process.ts';
import { MIB, type Samples } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import type { CallTracker } from '../load/call-tracker.ts';
import { readStats } from '../load/leader-connection.ts';
import type { Run } from '../run.ts';
import { stopwatch, WAIT_MS_MAX, within } from '../waiting.ts';
import type { Ledger } from './ledger.ts';

/** Flags for individual workloads and faults. Each description says where the flag applies. */
export const TRIAL_FLAGS = {
  nodes: NODES_FLAG,
  rate: flag
    .count('Publishes per second (ordered, popped and consumers workloads)', 100_000)
    .or(400),
  producers: flag.count('Number of producers (ordered, popped and mixed workloads)', 100).or(4),
  consumers: flag.count('Number of consumers (consumers and mixed workloads)', 100).or(4),
  callSeconds: flag
    .duration(
      'Timeout of each SDK call including retries, in seconds (consumers workload and client faults)',
      3600,
    )
    .or(10),
  stallSeconds: flag.duration('Longest allowed stall, in seconds (client faults)', 3600).or(3),
  messages: flag
    .count('Total number of messages, spread across the faults (mixed workload)', 10_000_000)
    .or(100_000),
  publishers: flag
    .count(
      'Number of publishing connections (flood workload and snapshot, backup, standby and soak faults)',
      1000,
    )
    .or(32),
  poppers: flag
    .count('Number of popping connections (flood workload and snapshot and soak faults)', 1000)
    .or(32),
  topics: flag
    .count('Number of topics (flood workload and snapshot, backup and soak faults)', 1000)
    .or(4),
  backlog: flag
    .count(
      'Number of messages to keep queued (flood workload and snapshot, backup and soak faults)',
      100_000_000,
    )
    .or(10_000),
  messageBytes: flag
    .count(
      'Message size, in bytes (flood workload and snapshot, backup, standby, soak and kill-all faults)',
      MIB,
    )
    .or(100),
  stored: flag
    .counts('Backlog sizes to test, in messages (kill-all fault)', 100_000_000)
    .or([1000]),
  missedMessages: flag
    .count('Number of messages to publish while the follower is down (snapshot fault)', 1e8)
    .or(1_000_000),
  steadySeconds: flag
    .duration('Time to measure baseline throughput, in seconds (snapshot and backup faults)', 600)
    .or(15),
  delayMs: flag
    .count("Delay of the standby's link in each direction, in milliseconds (standby fault)", 1000)
    .or(100),
  minutes: flag.duration('Duration, in minutes (soak fault)', 24 * 60).or(10),
  sampleSeconds: flag.duration('Interval between samples, in seconds (soak fault)', 600).or(15),
};

/** State shared by the workloads and faults of one `torture` run. */
export interface Trial {
  readonly run: Run;
  readonly options: OptionsOf<typeof TRIAL_FLAGS>;
  readonly cluster: Cluster;
  readonly ledger: Ledger;
  /** Tracks the SDK calls that the workloads make. */
  readonly calls: CallTracker;
  /** Whether any workload makes SDK calls continuously. */
  readonly hasCallers: boolean;
  /** Timings and rates for the report. They do not affect whether the run passes. */
  readonly samples: Samples;
  /** Counts an event for the report. */
  readonly count: (event: string) => void;
  /** Present only if the run includes the `partition` fault. */
  readonly links: Links | undefined;
  /** Path of the tmpfs. Present only if the run includes the `disk` fault. */
  readonly mountPoint: string | undefined;
}

/** A workload that uses the cluster during faults and records what it observes in the ledger. */
export interface Load {
  /**
   * Resolves once the workload has progressed far enough for the next fault. `fault` is the fault's number, starting at
   * 1, and `total` is the number of faults in the run.
   */
  readonly readyFor?: (fault: number, total: number) => Promise<unknown>;
  /** Stops publishing and drains the workload's topics. */
  readonly finish: () => Promise<unknown>;
}

/** A cluster with a majority of its nodes up must serve requests again within this time. */
export const RECOVERY_MS_MAX = 20_000;
/** Polling options for filling or draining a backlog of millions of messages. */
export const LONG_WAIT = { timeoutMs: 3_600_000, everyMs: 100 };
export const PROBE_TOPIC = 'probe';
/**
 * Admin token for the nodes and clients. With the `partition` fault, this process also acts as a proxy, and nodes
 * reject admin requests from a proxy unless they include a token.
 */
export const ADMIN = { adminToken: randomBytes(16).toString('hex') };

/** Waits until a publish that starts after this call succeeds, and returns the elapsed time in milliseconds. */
export function msUntilAck({ hasCallers, calls, cluster }: Trial): Promise<number> {
  const acked = hasCallers ? calls.msUntilAck() : probeMs(cluster);
  return within(RECOVERY_MS_MAX, 'a successful publish after the fault', acked);
}

/** Returns how long a new client takes to publish one message. */
export async function probeMs(cluster: Cluster): Promise<number> {
  const elapsedMs = stopwatch();
  await using client = connect(cluster.urls, { timeoutMs: WAIT_MS_MAX });
  await client.topic(PROBE_TOPIC).publish('probe');
  return elapsedMs();
}

/** Restarts stopped nodes. With `--from`, each node has a 50% chance of upgrading to the current build. */
export async function restart({ cluster }: Trial, ...nodes: ServerProcess[]): Promise<void> {
  for (const node of nodes) if (randomInt(2) === 0) cluster.upgrade(node);
  await Promise.all(nodes.map((node) => node.start()));
}

/** Sends SIGTERM, and records a violation unless the node exits with code 0. */
export async function terminate(ledger: Ledger, node: Pick<ServerProcess, 'name' | 'stop'>) {
  if (!(await node.stop())) ledger.note('unclean exit', `${node.name} after SIGTERM`);
}

/**
 * Consumers are considered stuck if they make no progress for this long. No lease or delay in the workloads lasts this
 * long.
 */
const STUCK_MS = 120_000;

/** Waits until consumers drain a topic or stop making progress. The ledger reports any remaining messages later. */
export async function untilConsumed(cluster: Cluster, topic: string): Promise<void> {
  let [least, stuckMs] = [Infinity, stopwatch()];
  while (least > 0 && stuckMs() < STUCK_MS) {
    await delay(LONG_WAIT.everyMs);
    const { ready, leased, delayed } = await readStats(cluster, topic);
    const left = ready + leased + delayed;
    if (left < least) [least, stuckMs] = [left, stopwatch()];
  }
}
