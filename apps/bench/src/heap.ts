// Looks for memory that grows without a bound, and separates live objects from the garbage in a node's heap.
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type Delivery } from '@rrmq/client';
import { Cluster } from './cluster/cluster.ts';
import type { ServerProcess } from './cluster/server-process.ts';
import { formatCell, MIB, type Row, times } from './figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from './flags.ts';
import { closedLoop } from './load/load-loop.ts';
import { assertNoErrors } from './load/measurement.ts';
import { type Body, messagesOf } from './load/messages.ts';
import { PROGRESS, resultOf } from './load/queue-client.ts';
import { mappedMib, privateMib, readUsage } from './machine/usage.ts';
import type { Run } from './run.ts';
import { poll } from './waiting.ts';

export const HEAP_FLAGS = {
  loneJobs: flag.count('Number of jobs that run one at a time at the start', 1e6).or(20_000),
  jobs: flag.count('Number of jobs that run at full speed afterward', 1e8).or(1_000_000),
  samples: flag.count('Number of samples during the jobs at full speed', 100).or(5),
  restSeconds: flag.count('Idle time before the last sample, in seconds', 7200, 0).or(360),
  snapshots: flag.path('Directory in which every node saves heap snapshots'),
  nodes: NODES_FLAG,
};

/** Number of jobs after which the client, its connections and its worker are replaced. */
const SESSION_JOBS = 500;
const CALLERS = 100;
/** One in this many jobs reports progress, runs a step, fails once and is awaited by its publisher. */
const ELABORATE_EVERY = 100;
const LASTING_TOPIC = 'lasting';
const SETTINGS = { retention: { maxMessages: 1000 }, backoff: { initialMs: 1, maxMs: 1 } };

type Heap = Record<'allocated' | 'young' | 'buffers' | 'live' | 'liveBuffers', number>;

/**
 * Runs inside a node, and saves the sizes of its heap before and after a full collection on SIGUSR2. It is loaded from its
 * source text, so it must not refer to anything else in this file.
 */
function reportHeap({ folder, snapshots }: { folder: string; snapshots?: string }): void {
  if (!process.getBuiltinModule('node:worker_threads').isMainThread) return;
  const fs = process.getBuiltinModule('node:fs');
  const v8 = process.getBuiltinModule('node:v8');
  let samples = 0;
  process.on('SIGUSR2', () => {
    const { heapTotal: allocated, arrayBuffers: buffers } = process.memoryUsage();
    const young = v8.getHeapSpaceStatistics().find((each) => each.space_name === 'new_space');
    v8.setFlagsFromString('--expose-gc');
    // The second collection waits until the first one has freed its buffers.
    process.getBuiltinModule('node:vm').runInNewContext('gc(); gc()');
    const { heapUsed: live, arrayBuffers: liveBuffers } = process.memoryUsage();
    // A snapshot raises the private memory of all later samples, so the sample at startup has none.
    if (snapshots && samples > 0)
      v8.writeHeapSnapshot(`${snapshots}/${process.pid}-${samples}.heapsnapshot`);
    samples++;
    const heap = { allocated, young: young?.space_size, buffers, live, liveBuffers };
    fs.writeFileSync(`${folder}/${process.pid}.new`, JSON.stringify(heap));
    fs.renameSync(`${folder}/${process.pid}.new`, `${folder}/${process.pid}`);
  });
}

export async function runHeap(run: Run, options: OptionsOf<typeof HEAP_FLAGS>): Promise<void> {
  const { nodes, loneJobs, jobs, samples, restSeconds, snapshots } = options;
  const folder = run.folder('heaps');
  const preload = join(folder, 'report-heap.cjs');
  writeFileSync(preload, `(${reportHeap.toString()})(${JSON.stringify({ folder, snapshots })});`);
  if (snapshots !== undefined) mkdirSync(snapshots, { recursive: true });
  const cluster = await Cluster.start(run, { nodes, preload });
  const members = await cluster.members();
  const rows: Row[] = [];
  const sample = async (after: string): Promise<void> => {
    const leader = members.indexOf(await cluster.leader()) + 1;
    rows.push({ 'MiB after': after, ...(await measureNodes(members, folder)), leader });
    run.progress(`Finished ${after}`);
  };

  await sample('startup');
  await runSession(cluster, LASTING_TOPIC, loneJobs, 1);
  await sample(`${formatCell(loneJobs)} lone jobs`);
  for (let [taken, sessions] = [1, 0]; taken <= samples; taken++) {
    for (; sessions * SESSION_JOBS < (jobs * taken) / samples; sessions++) {
      const topic = sessions % 2 === 0 ? LASTING_TOPIC : `topic-${sessions}`;
      await runSession(cluster, topic, SESSION_JOBS, CALLERS);
    }
    await sample(`${formatCell(sessions * SESSION_JOBS)} jobs`);
  }
  await delay(restSeconds * 1000);
  await sample(`${restSeconds} idle seconds`);
  run.table(rows);
}

/** Runs jobs with new keys and a new name on a new client, and then deletes the topic unless it is the lasting one. */
async function runSession(cluster: Cluster, name: string, count: number, callers: number) {
  await using client = connect(cluster.urls);
  await client.topics.create(name, SETTINGS, { ifNotExists: true });
  const topic = client.topic<Body>(name);
  const [messages, jobName, completed] = [messagesOf('orders'), randomUUID(), new Set<string>()];
  const handle = async (job: Delivery): Promise<object> => {
    if (job.name === 'elaborate') {
      await job.progress(PROGRESS);
      await job.step(job.id, () => resultOf(job.id));
      if (job.failures === 0) throw new Error(`The first attempt of ${job.id} fails.`);
    }
    completed.add(job.id);
    return resultOf(job.id);
  };
  const consumer = topic.consume(handle, { concurrency: CALLERS, onError: () => undefined });
  let published = 0;
  const publish = (): Promise<unknown> => {
    const fields = { key: randomUUID(), dedupId: randomUUID() };
    return published++ % ELABORATE_EVERY === 0
      ? topic.publishAndWait(messages.next(), { ...fields, name: 'elaborate' })
      : topic.publish(messages.next(), { ...fields, name: jobName });
  };
  const limits = { seconds: Infinity, messagesMax: count };
  assertNoErrors({
    load: await closedLoop(
      times(callers, () => publish),
      limits,
    ),
  });
  await poll('the last job', () => completed.size >= count);
  await consumer.stop();
  if (name !== LASTING_TOPIC) await client.topics.delete(name);
}

async function measureNodes(nodes: readonly ServerProcess[], folder: string): Promise<Row> {
  const usages = nodes.map(({ pid }) => readUsage(pid));
  const heaps = await Promise.all(
    nodes.map(async (node) => {
      const file = join(folder, String(node.pid));
      rmSync(file, { force: true });
      node.signal('SIGUSR2');
      await poll(`"${node.name}" to report its heap`, () => existsSync(file));
      return JSON.parse(readFileSync(file, 'utf8')) as Heap;
    }),
  );
  const toMib = (name: keyof Heap): number[] => heaps.map((heap) => heap[name] / MIB);
  return {
    private: usages.map(privateMib),
    mapped: usages.map(mappedMib),
    heap: toMib('allocated'),
    'young generation': toMib('young'),
    buffers: toMib('buffers'),
    'live heap': toMib('live'),
    'live buffers': toMib('liveBuffers'),
  };
}
