import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, RrmqError } from '@rrmq/client';
import { parseEvents } from '../../cluster/cluster.ts';
import type { ServerProcess } from '../../cluster/server-process.ts';
import { fillTopic, readStats } from '../../load/leader-connection.ts';
import { poll, stopwatch } from '../../waiting.ts';
import {
  ADMIN,
  msUntilAck,
  probeMs,
  RECOVERY_MS_MAX,
  restart,
  terminate,
  type Trial,
} from '../trial.ts';

/** Injects a fault into the leader synchronously, and returns a function that undoes the fault. */
type InjectFault = (leader: ServerProcess) => () => unknown;

/** Disables the leader, waits until the other nodes serve requests without it, and then restores it. */
async function failOver(trial: Trial, name: string, inject: InjectFault): Promise<void> {
  const [leader, ...others] = await trial.cluster.members();
  const injectedAtMs = Date.now();
  const acked = msUntilAck(trial);
  const undo = inject(leader);
  trial.samples.add(`${name}: ms until an ack`, await acked);
  const findElection = () =>
    others
      .flatMap((node) => parseEvents(node.readLog(), injectedAtMs))
      .find(({ event, role }) => event === 'role-changed' && role === 'leader');
  const { atMs } = await poll('another node to become the leader', findElection, {
    timeoutMs: RECOVERY_MS_MAX,
  });
  trial.samples.add(`${name}: ms until a new leader`, atMs - injectedAtMs);
  await undo();
}

export const killLeader = (trial: Trial) =>
  failOver(trial, 'kill', (leader) => {
    const ended = leader.kill();
    return () => ended.then(() => restart(trial, leader));
  });

/** Suspends the leader's process. The leader's connections stay open. */
export const stopLeader = (trial: Trial) =>
  failOver(trial, 'stop', (leader) => {
    leader.signal('SIGSTOP');
    return () => leader.signal('SIGCONT');
  });

export const terminateLeader = (trial: Trial) =>
  failOver(trial, 'term', (leader) => {
    const ended = terminate(trial.ledger, leader);
    return () => ended.then(() => restart(trial, leader));
  });

/** Partitions the leader from the other nodes. Clients can still reach every node. */
export const isolateLeader = (trial: Trial) =>
  failOver(trial, 'partition', (leader) => {
    trial.links?.isolate(leader.name);
    return () => trial.links?.heal();
  });

/** Kills the leader and restarts it immediately, as a process supervisor would. */
export async function bounceLeader(trial: Trial): Promise<void> {
  const leader = await trial.cluster.leader();
  await leader.kill();
  await restart(trial, leader);
}

const DOWN_MS = [200, 3000] as const;

/** Kills either the leader or a random node, with equal probability, and restarts it after a random delay. */
export async function killAny(trial: Trial): Promise<void> {
  const { nodes } = trial.cluster;
  const { members } = await trial.cluster.leaderView();
  const leader = nodes.find(({ url }) => members.some((each) => each.isLeader && each.url === url));
  const victim = randomInt(2) === 0 ? leader : nodes[randomInt(nodes.length)];
  if (victim === undefined)
    throw new Error('The leader is not among the nodes that the benchmark manages.');
  if (victim === leader) trial.count('fault kill-any hit the leader');
  await victim.kill();
  await delay(randomInt(...DOWN_MS));
  await restart(trial, victim);
}

/** For each size in `--stored`, fills a topic to that size, kills all nodes simultaneously and restarts them. */
export async function killAll(trial: Trial): Promise<void> {
  const { cluster, ledger, samples, options } = trial;
  const topic = 'stored';
  const countStored = async () => (await readStats(cluster, topic)).ready;
  await cluster.createTopics([topic]);
  for (const size of options.stored.toSorted((a, b) => a - b)) {
    const messages = size - (await countStored());
    await fillTopic(cluster, { ...options, topic, messages, connections: 4 });
    const stored = Math.max(size, await countStored());

    const elapsedMs = stopwatch();
    const sample = (what: string) => samples.add(`kill-all, ${size} stored: ${what}`, elapsedMs());
    await cluster.kill();
    const starting = restart(trial, ...cluster.nodes);
    await probeMs(cluster);
    sample('ms until an ack');
    await starting;
    await cluster.untilCaughtUp();
    sample('ms until caught up');
    const found = await countStored();
    const detail = `the topic had ${stored} messages before all nodes were killed and ${found} afterward`;
    if (found !== stored) ledger.note(found < stored ? 'lost' : 'unexpected message', detail);
  }
}

/** Pause between restarts. The pause lets delayed calls finish before the next node stops. */
const PAUSE_MS = 300;

/** Performs a rolling restart with SIGTERM. Each node stops only after the previous one has caught up. */
export async function restartEach(trial: Trial): Promise<void> {
  const { cluster, ledger, samples } = trial;
  for (const node of cluster.nodes) {
    if (node === (await cluster.leader())) trial.count('fault rolling hit the leader');
    await samples.time('rolling: ms until a node exited', () => terminate(ledger, node));
    await samples.time('rolling: ms to restart and catch up', () => restartAndCatchUp(trial, node));
    await delay(PAUSE_MS);
  }
}

/** Adds two nodes, kills and restarts the leader and a follower, and then removes the current leader and a follower. */
export async function changeMembers(trial: Trial): Promise<void> {
  const { cluster, ledger, samples } = trial;
  for (let joined = 0; joined < 2; joined++) {
    await samples.time('members: ms until a new node listened', () => cluster.join());
    await samples.time('members: additional ms until it was a voter', () =>
      cluster.untilCaughtUp(),
    );
  }

  const [leader, ...followers] = await cluster.members();
  const killed = [leader, ...followers.slice(-1)];
  const [ackMs] = await Promise.all([msUntilAck(trial), ...killed.map((node) => node.kill())]);
  samples.add('members: ms from two kills until an ack', ackMs);
  await samples.time('members: ms to restart both and catch up', () =>
    restartAndCatchUp(trial, ...killed),
  );

  const members = await cluster.members();
  const removed = members.slice(0, 2);
  await samples.time('members: ms to remove two', () => remove(trial, removed));
  await cluster.setMembers(members.slice(2));
  await samples.time('members: additional ms until a new leader', () => cluster.leader());
  await cluster.untilCaughtUp();
  await Promise.all(removed.map((node) => terminate(ledger, node)));
}

async function restartAndCatchUp(trial: Trial, ...nodes: ServerProcess[]): Promise<void> {
  await restart(trial, ...nodes);
  await trial.cluster.untilCaughtUp();
}

/** Timeout for a membership change, which may wait for joining nodes and for a new leader. */
const CHANGE_MS_MAX = 60_000;

/** Maximum number of times to retry removing members when the outcome is unknown. */
const UNKNOWN_MAX = 5;

async function remove({ cluster, count }: Trial, nodes: readonly ServerProcess[]) {
  const ids = await Promise.all(nodes.map((node) => cluster.idOf(node)));
  await using client = connect(cluster.urls, ADMIN);
  for (let unknown = 0; ; unknown++) {
    try {
      return await client.cluster.removeMembers(ids, { timeoutMs: CHANGE_MS_MAX });
    } catch (error) {
      const isUnknown = error instanceof RrmqError && error.outcome === 'unknown';
      if (!isUnknown || unknown >= UNKNOWN_MAX) throw error;
      count('members: removal of unknown outcome');
    }
  }
}
