import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Cluster } from '../cluster/cluster.ts';
import { MIB, percentile, type Row, sum } from '../figures.ts';
import { flag, NODES_MAX, type OptionsOf, parseCount } from '../flags.ts';
import { drainTopic, fillTopic, readStats } from '../load/leader-connection.ts';
import { type LoadResult, perSecond } from '../load/load-loop.ts';
import { costCells, measureInProcess, rateOf } from '../load/measurement.ts';
import { KEEP_ALL, randomKeys } from '../load/queue-client.ts';
import { measureData } from '../machine/disk.ts';
import { privateMib, readUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { stopwatch } from '../waiting.ts';

export const BACKLOG_FLAGS = {
  backlog: flag.count(
    'Only measure throughput, memory, disk usage and restart time with a backlog of this many messages',
    1e8,
  ),
  drain: flag.count(
    'Only measure how fast a backlog of this many messages can be received and acked',
    1e8,
  ),
  completed: flag.count(
    'Only measure memory, disk usage and restart time with a history of this many completed messages',
    1e8,
  ),
  consumers: flag.counts('With --drain: consumer connection counts to test', 1000).or([1, 4, 16]),
  connections: flag
    .count(
      'With --backlog or --drain: number of connections for publishing, and for consuming with --backlog',
      100,
    )
    .or(4),
  messageBytes: flag.count('With --backlog or --drain: message size, in bytes', 64 * 1024).or(100),
  keys: flag.custom(
    'With --backlog: number of keys to spread the messages across, or "unique" for a new key in every message',
    '<n>',
    (text) => (text === 'unique' ? text : parseCount(text, 1e8)),
  ),
  nodes: flag.counts(
    'Cluster sizes to test (default: 1,3 with --backlog or --drain, and 1 with --completed)',
    NODES_MAX,
  ),
};
type BacklogOptions = OptionsOf<typeof BACKLOG_FLAGS>;

/**
 * Number of equal parts in which the backlog is published. The report compares the throughput of the first and last
 * part.
 */
const PARTS = 10;
const CONSUMED_MAX = 100_000;
const SAMPLE_MS = 100;
const SETTLE_MS = 2000;

export async function runBacklog(run: Run, options: BacklogOptions): Promise<void> {
  // Every node stores the same history, so one node is enough to measure it.
  const defaultNodes = (options.backlog ?? options.drain) === undefined ? [1] : [1, 3];
  for (const nodes of options.nodes ?? defaultNodes) {
    const cluster = await Cluster.start(run, { nodes }, ['backlog', 'few']);
    run.print(`${nodes} node${nodes === 1 ? '' : 's'}`);
    if (options.drain) await measureDrain(run, cluster, options.drain, options);
    if (options.completed) await measureHistory(run, cluster, options.completed, options);
    if (options.backlog) await measureBacklog(run, cluster, options.backlog, options);
    await cluster.kill();
  }
}

async function measureDrain(run: Run, cluster: Cluster, messages: number, options: BacklogOptions) {
  const rows: Row[] = [];
  for (const connections of options.consumers) {
    run.progress(`Draining with ${connections} consumers`);
    const bulk = { ...options, topic: `drain-${connections}`, messages };
    await cluster.createTopics([bulk.topic]);
    const published = await fillTopic(cluster, bulk);
    const drained = await measureInProcess(cluster, () =>
      drainTopic(cluster, { ...bulk, connections }),
    );
    rows.push({
      consumers: connections,
      'received and acked/s': rateOf(drained),
      'published/s before': perSecond(published),
      'not received': messages - drained.load.requests,
      ...costCells([drained]),
    });
  }
  run.table(rows);
}

async function measureBacklog(run: Run, cluster: Cluster, size: number, options: BacklogOptions) {
  const { keys } = options;
  const nextKey = keys === 'unique' ? randomUUID : keys ? randomKeys(keys) : undefined;
  const part = { ...options, nextKey, topic: 'backlog', messages: Math.ceil(size / PARTS) };
  const few = { ...part, topic: 'few', messages: Math.min(CONSUMED_MAX, part.messages) };
  const footprint = watchFootprint(run, cluster);
  const rows: Row[] = [];
  const note = (step: string, load?: LoadResult, base?: LoadResult) => {
    const ratio = load && base && perSecond(load) / perSecond(base);
    rows.push({ step, 'messages/s': load && perSecond(load), ratio, ...footprint() });
  };
  await delay(SETTLE_MS);
  note('idle');

  const consumeFew = () => fillTopic(cluster, few).then(() => drainTopic(cluster, few));
  await consumeFew(); // Warm up first, or the baseline would be unfairly slow.
  const fromFew = await consumeFew();
  note('consumed from a small topic', fromFew);

  const parts = [await fillTopic(cluster, part)];
  note('first tenth published', parts[0]);
  while (parts.length < PARTS) {
    run.progress(`Published ${parts.length * part.messages} messages`);
    parts.push(await fillTopic(cluster, part));
  }
  await delay(SETTLE_MS);
  note('last tenth published', parts.at(-1), parts[0]);
  const bytesEach = footprint()['store MiB'].map((mib) => (mib * MIB) / size);
  const consumed = await drainTopic(cluster, { ...few, topic: part.topic });
  note('consumed from the backlog', consumed, fromFew);

  const counts = [(await readStats(cluster, part.topic)).ready];
  // SIGKILL comes first, while the nodes still have unflushed entries to replay.
  for (const signal of ['SIGKILL', 'SIGTERM']) {
    await (signal === 'SIGTERM' ? cluster.stop() : cluster.kill());
    const elapsedMs = stopwatch();
    await cluster.start();
    counts.push((await readStats(cluster, part.topic)).ready);
    rows.push({ step: `restarted after ${signal}`, 'restart ms': elapsedMs(), ...footprint() });
  }
  const retries = sum([...parts, consumed].map(({ errors }) => errors));
  run.table(rows);
  run.table([{ backlog: size, 'store bytes/message': bytesEach, retries }]);
  // A retried request may have taken effect twice, so the exact count is known only if there were no retries.
  const expected = retries === 0 ? PARTS * part.messages - consumed.requests : counts[0];
  if (counts.some((count) => count < (expected ?? 0) || (retries === 0 && count !== expected))) {
    run.fail(
      `Expected ${expected} messages before and after each restart, but counted ${counts.join(', ')}.`,
    );
  }
}

/** Publishes and acks messages in a topic that keeps them all. */
async function measureHistory(
  run: Run,
  cluster: Cluster,
  size: number,
  options: BacklogOptions,
): Promise<void> {
  const part = { ...options, topic: 'history', messages: Math.ceil(size / PARTS) };
  await cluster.createTopics([part.topic], KEEP_ALL);
  const footprint = watchFootprint(run, cluster);
  const rows: Row[] = [];
  for (let count = 0; count < PARTS; count += 1) {
    run.progress(`Completed ${count * part.messages} messages`);
    await fillTopic(cluster, part);
    const acked = await drainTopic(cluster, part);
    const { completed } = await readStats(cluster, part.topic);
    rows.push({ step: `${completed} completed`, 'acked/s': perSecond(acked), ...footprint() });
  }
  const before = await readStats(cluster, part.topic);
  await cluster.kill();
  const elapsedMs = stopwatch();
  await cluster.start();
  const { completed } = await readStats(cluster, part.topic);
  run.table([
    ...rows,
    { step: 'restarted after SIGKILL', 'restart ms': elapsedMs(), ...footprint() },
  ]);
  if (completed !== before.acked)
    run.fail(
      `Expected ${before.acked} completed messages after the restart, but counted ${completed}.`,
    );
}

/** Starts sampling the nodes' peak memory. Returns a function that reports each node's memory and disk usage. */
function watchFootprint(run: Run, cluster: Cluster) {
  const peaks = { own: [] as number[], resident: [] as number[] };
  const raise = (before: number[], now: number[]) =>
    now.map((mib, node) => percentile([mib, before[node] ?? NaN], 100));
  const sample = () => {
    const usages = cluster.nodes.map((node) => (node.isRunning ? readUsage(node.pid) : undefined));
    const own = usages.map((usage) => (usage ? privateMib(usage) : NaN));
    peaks.own = raise(peaks.own, own);
    peaks.resident = raise(
      peaks.resident,
      usages.map((usage) => (usage?.residentBytes ?? NaN) / MIB),
    );
    return own;
  };
  const timer = setInterval(sample, SAMPLE_MS);
  run.defer(() => clearInterval(timer));
  return () => {
    const data = cluster.nodes.map((node) => measureData(cluster.dataDirectory(node)));
    return {
      'own MiB': sample(),
      'peak so far': peaks.own,
      'peak with mapped files': peaks.resident,
      'store MiB': data.map(({ storeAllocatedBytes }) => storeAllocatedBytes / MIB),
      'log MiB': data.map(({ logBytes }) => logBytes / MIB),
    };
  };
}
