import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type RrmqClient } from '@rrmq/client';
import { Cluster } from './cluster/cluster.ts';
import type { ServerProcess } from './cluster/server-process.ts';
import { runEmbeddedStarts } from './embedded-start.ts';
import { median, MIB, type Row, Samples, sum, times } from './figures.ts';
import { flag, NODES_FLAG, NODES_MAX, type OptionsOf } from './flags.ts';
import { runImports } from './import-start.ts';
import { fillTopic, onConnections, topicRequest } from './load/leader-connection.ts';
import { listFiles } from './machine/disk.ts';
import { readUsage, watchUsage } from './machine/usage.ts';
import type { Run } from './run.ts';
import { stopwatch, WAIT_MS_MAX } from './waiting.ts';

export const IDLE_FLAGS = {
  seconds: flag.duration('Measurement duration, in seconds', 3600).or(30),
  settleSeconds: flag
    .duration('Time to let CPU usage settle before measuring, in seconds', 3600)
    .or(5),
  nodes: NODES_FLAG,
  waiting: flag.count('Number of long-polling receive requests to keep open', 10_000).or(0),
  delayed: flag.count('Number of messages to publish with a one-hour delay', 10_000_000).or(0),
  schedules: flag.count('Number of schedules to create, each due in six months', 20_000).or(0),
  limitedKeys: flag
    .count('Number of rate-limited keys to create, each with one waiting message', 1_000_000)
    .or(0),
  start: flag.counts('Only measure startup time, for these cluster sizes', NODES_MAX),
  embedded: flag.switch('Only measure the startup time of the embedded queue'),
  import: flag.switch('Only measure the startup time of a process that imports the SDK or BullMQ'),
  from: flag.path('With --import: path to a built checkout whose SDK is also measured'),
  runs: flag
    .count(
      'Number of startups to time with --embedded or --import, or with --start and the cluster size from --nodes',
      1000,
    )
    .or(10),
};
type IdleOptions = OptionsOf<typeof IDLE_FLAGS>;

/** Number of messages to publish first, so that the idle cluster is not empty. */
const MESSAGES = 200;

/** Topic that the long-polling receive requests wait on. It also holds the delayed messages. */
const LONG_POLL_TOPIC = 'waited-for';

const WAIT_MS = [20_000, 55_000] as const;
const HOUR_MS = 3_600_000;

/** Number of schedules to create concurrently. */
const SCHEDULE_CONCURRENCY = 100;

/** Measures an idle cluster. Fails if the log grows, or if a long-polling receive request fails or returns messages. */
export async function runIdle(run: Run, options: IdleOptions): Promise<void> {
  if (options.embedded) return runEmbeddedStarts(run, options.runs);
  if (options.import) return runImports(run, options.runs, options.from);
  if (options.start) return runStarts(run, options.start, options);
  const { seconds, waiting, delayed, schedules, limitedKeys } = options;
  const cluster = await Cluster.start(run, options, ['idle', LONG_POLL_TOPIC]);
  run.progress('Publishing messages and waiting for the cluster to become idle');
  const client = connect(cluster.urls, { ordered: false, timeoutMs: WAIT_MS_MAX });
  await Promise.all(times(MESSAGES, (index) => client.topic('idle').publish(`message ${index}`)));
  await addSchedules(client, schedules);
  await limitKeys(run, client, limitedKeys);
  await client.close();
  const later = { topic: LONG_POLL_TOPIC, messages: delayed, delayMs: HOUR_MS };
  await fillTopic(cluster, { ...later, messageBytes: 16, connections: 1 });

  const noWaits = { 'ended empty': 0, 'with messages': 0, failed: 0 };
  let waits = { ...noWaits };
  void onConnections(cluster, waiting, async (leader) => {
    while (!run.hasEnded) {
      const body = { max: 10, waitMs: randomInt(...WAIT_MS) };
      const request = topicRequest('POST', `${LONG_POLL_TOPIC}/receive`, body);
      const response = await leader.attempt<{ messages: unknown[] }>(request);
      if (response === undefined) waits.failed++;
      else waits[response.messages.length === 0 ? 'ended empty' : 'with messages']++;
    }
  });
  await cluster.untilFlushed();
  await delay(options.settleSeconds * 1000);

  run.progress(`Measuring the idle cluster for ${seconds} s`);
  waits = { ...noWaits };
  const rows = await watchNodes(cluster, seconds);
  const held = { delayed, schedules, 'limited keys': limitedKeys };
  run.table([{ 'idle seconds': seconds, ...held, 'waiting receives': waiting, ...waits }]);
  run.table(rows);
  if (rows.some(({ entries }) => entries !== 0))
    run.fail('The cluster appended log entries while idle.');
  if (waits.failed + waits['with messages'] > 0)
    run.fail(
      'A long-polling receive request failed or returned messages while the cluster was idle.',
    );
}

/** Creates schedules with varied times, spread across all time zones. */
async function addSchedules(client: RrmqClient, count: number): Promise<void> {
  const zones = Intl.supportedValuesOf('timeZone');
  const month = ((new Date().getUTCMonth() + 6) % 12) + 1;
  const put = (n: number) =>
    client.schedules.put(`report-${n}`, {
      topic: 'idle',
      cron: `${n % 60} ${n % 24} ${(n % 28) + 1} ${month} *`,
      timeZone: zones[n % zones.length] ?? 'UTC',
      message: { body: { report: n } },
    });
  for (let from = 0; from < count; from += SCHEDULE_CONCURRENCY) {
    await Promise.all(times(Math.min(SCHEDULE_CONCURRENCY, count - from), (n) => put(from + n)));
  }
}

/**
 * Creates keys that are limited to one message per day. Each key gets two messages: the first uses up the limit, and
 * the second stays in the queue.
 */
async function limitKeys(run: Run, client: RrmqClient, keys: number): Promise<void> {
  if (keys === 0) return;
  const rate = { limit: 1, periodMs: 24 * HOUR_MS };
  await client.topics.create('limited', { keys: { concurrency: 3, rate } });
  const topic = client.topic('limited');
  await topic.publishMany(times(2 * keys, (n) => ({ body: { n }, key: `customer-${n % keys}` })));
  let acked = 0;
  for (;;) {
    const deliveries = await topic.receive({ max: 1000, waitMs: 0 });
    if (deliveries.length === 0) break;
    await Promise.all(deliveries.map((delivery) => delivery.ack()));
    acked += deliveries.length;
  }
  if (acked !== keys)
    run.fail(`The rate limit allows ${keys} deliveries (one per key), but there were ${acked}.`);
}

async function watchNodes(cluster: Cluster, seconds: number) {
  const leader = await cluster.leader();
  const filesOf = (node: ServerProcess) => listFiles(cluster.dataDirectory(node));
  const bytesOf = (node: ServerProcess) => sum(filesOf(node).map(({ stats }) => stats.size));
  const [sinceMs, bytesBefore] = [Date.now(), cluster.nodes.map(bytesOf)];
  const before = await cluster.logIndexes();
  const read = watchUsage(cluster.pids());
  await delay(seconds * 1000);
  const { processes } = read();
  const after = await cluster.logIndexes();
  return cluster.nodes.map((node, index) => ({
    node: `${index} ${node === leader ? 'leader' : 'follower'}`,
    entries: (after[index]?.last ?? NaN) - (before[index]?.last ?? NaN),
    'CPU %': processes[index]?.cpuPercent,
    'resident MiB': (processes[index]?.residentBytes ?? NaN) / MIB,
    'bytes written': processes[index]?.diskWriteBytes,
    'data files changed': filesOf(node).filter(({ stats }) => stats.mtimeMs >= sinceMs).length,
    'bytes grown': bytesOf(node) - (bytesBefore[index] ?? NaN),
  }));
}

/** Runs `idle --start`. Fails if a cluster loses its first leader. */
async function runStarts(run: Run, sizes: readonly number[], { runs, nodes }: IdleOptions) {
  const bySize: Row[] = [];
  for (const size of sizes) bySize.push({ nodes: size, ...(await measureStart(run, size)) });
  run.table(bySize);

  const samples = new Samples();
  for (let done = 0; done < runs; done++) {
    const emptyMs = await measureEmptyProgram();
    const figures = await measureStart(run, nodes);
    for (const [name, ms] of Object.entries(figures)) samples.add(name, ms);
    samples.add('CPU ms of an empty Node.js program', emptyMs);
  }
  run.table(samples.rows(`starts of ${nodes} nodes`));
}

/**
 * How long to wait before checking that the first leader is still the leader. This is longer than the election timeout,
 * so an unstable leader would have been replaced by then.
 */
const WATCH_MS = 1000;

async function measureStart(run: Run, nodes: number): Promise<Record<string, number>> {
  run.progress(`Starting ${nodes} nodes`);
  const cluster = await Cluster.prepare(run, { nodes });
  const start = async (node: ServerProcess) => {
    const nodeMs = stopwatch();
    // Poll larger clusters less often, because polling competes with the nodes for CPU time.
    await node.start(Math.max(2, nodes));
    return { tookMs: nodeMs(), cpuMs: readUsage(node.pid).cpuMs };
  };
  const elapsedMs = stopwatch();
  const starts = await Promise.all(cluster.nodes.map(start));
  const listeningMs = elapsedMs();
  const leader = await cluster.leader();
  const leaderMs = elapsedMs();
  await delay(WATCH_MS);
  if ((await cluster.agreedLeader()) !== leader)
    run.fail(`The ${nodes}-node cluster lost its first leader within ${WATCH_MS} ms.`);
  await cluster.kill();
  return {
    'listening ms': median(starts.map(({ tookMs }) => tookMs)),
    'CPU ms': median(starts.map(({ cpuMs }) => cpuMs)),
    'last one ms': Math.max(...starts.map(({ tookMs }) => tookMs)),
    'last → leader ms': leaderMs - listeningMs,
    'start → leader ms': leaderMs,
  };
}

/**
 * Returns the CPU time of an empty Node.js program in milliseconds. This shows how much of an RRMQ node's startup cost
 * comes from Node.js itself.
 */
async function measureEmptyProgram(): Promise<number> {
  const child = spawn(process.execPath, [
    '--eval',
    "process.stdout.write('up'); process.stdin.resume()",
  ]);
  await once(child.stdout, 'data');
  const { cpuMs } = readUsage(child.pid ?? 0);
  child.kill('SIGKILL');
  await once(child, 'exit');
  return cpuMs;
}
