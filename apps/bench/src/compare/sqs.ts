import { Cluster } from '../cluster/cluster.ts';
import { CPU_PROF_FLAG, showProfile } from '../cluster/profile.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import type { LoadResult } from '../load/load-loop.ts';
import { checkRounds, contender, type Contender, runRounds } from '../load/measurement.ts';
import { messagesOf } from '../load/messages.ts';
import { SqsQueue } from '../load/sqs-load.ts';
import { watchUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { comparisonRows } from './tables.ts';
import { startElasticMq } from './elasticmq.ts';
import { startPeer } from './peers.ts';
import type { System } from './system.ts';

export const SQS_FLAGS = {
  nodes: NODES_FLAG,
  batches: flag.counts('Numbers of messages per request', 10).or([1, 10]),
  connections: flag.count('Number of connections', 1000).or(64),
  rounds: flag.count('Number of rounds, each of which measures both systems', 100).or(5),
  seconds: flag.duration('Time to send in each round, in seconds', 60).or(3),
  warmUpSeconds: flag.duration('Time to send in each warm-up, in seconds', 60).or(20),
  spread: flag.switch('Spread the connections over all nodes instead of connecting to the leader'),
  alone: flag.switch('Measure RRMQ without ElasticMQ'),
  cpuProf: CPU_PROF_FLAG,
};
type SqsOptions = OptionsOf<typeof SQS_FLAGS>;

interface Server extends Pick<System, 'members'> {
  readonly title: string;
}

const ELASTICMQ = {
  title: 'ElasticMQ',
  durability: 'keeps messages in the memory of a single server',
  start: startElasticMq,
};

export async function runSqs(run: Run, options: SqsOptions): Promise<void> {
  const { nodes, cpuProf } = options;
  const [cluster, elasticMq] = await Promise.all([
    Cluster.start(run, { nodes, cpuProf }),
    options.alone ? undefined : startPeer(run, ELASTICMQ),
  ]);
  const members = () => cluster.untilCaughtUp().then(() => cluster.members());
  const servers: Server[] = [{ title: 'RRMQ', members }];
  if (elasticMq) servers.push({ ...ELASTICMQ, ...elasticMq });

  const tables = new Map<string, Contender[]>();
  for (const batch of options.batches) {
    const pairs = await Promise.all(servers.map((each) => contendersOf(each, batch, options)));
    const size = batch === 1 ? 'single messages' : `batches of ${batch}`;
    for (const work of ['send', 'receive and delete'] as const) {
      const contenders = pairs.map((pair) => pair[work]);
      tables.set(`${work}, ${size}`, contenders);
    }
  }

  const groups = [...tables.values()];
  await runRounds(run, groups, { rounds: 1, seconds: options.warmUpSeconds });
  await runRounds(run, groups, options);
  const { meanBytes } = messagesOf('orders');
  for (const [title, rows] of tables) run.table(comparisonRows(title, rows, meanBytes));
  checkRounds(run, groups.flat());
  if (cpuProf !== undefined) await showProfile(run, cluster, cpuProf);
}

async function contendersOf(server: Server, batch: number, { connections, spread }: SqsOptions) {
  const [{ port }] = await server.members('');
  const queue = await SqsQueue.create(port, { batch, connections });
  const measured = (work: (ports: number[], seconds: number) => Promise<LoadResult>) =>
    contender(server.title, async (seconds) => {
      const members = await server.members('');
      const ports = members.slice(0, spread ? undefined : 1).map((member) => member.port);
      const readUsage = watchUsage(members.map(({ pid }) => pid));
      return { load: await work(ports, seconds), ...readUsage() };
    });
  return {
    send: measured((ports, seconds) => queue.send(ports, seconds)),
    'receive and delete': measured((ports) => queue.drain(ports)),
  };
}
