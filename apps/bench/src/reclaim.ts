import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type RrmqClient } from '@rrmq/client';
import { Cluster, NODE_PROGRAM, parseEvents } from './cluster/cluster.ts';
import { outputOf, type ServerProcess } from './cluster/server-process.ts';
import { MIB, percentile, type Row, sum, times } from './figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from './flags.ts';
import { CallTracker } from './load/call-tracker.ts';
import { listFiles, measureData } from './machine/disk.ts';
import type { Run } from './run.ts';
import { poll, stopwatch } from './waiting.ts';

export const RECLAIM_FLAGS = {
  nodes: NODES_FLAG,
  backlogMib: flag.count('Size of the backlog to publish and drain, in MiB', 1_048_576).or(1024),
  keptMib: flag.count('Size of the messages that stay queued throughout, in MiB', 1_048_576).or(0),
  rate: flag.count('Messages per second to publish and consume throughout', 10_000).or(200),
  kills: flag
    .count(
      'Repeat with a small log until this many nodes were killed with SIGKILL while reclaiming',
      10_000,
    )
    .or(0),
};
type ReclaimOptions = OptionsOf<typeof RECLAIM_FLAGS>;

const MESSAGE_BYTES = 10_240;
const BATCH = 50;
const CONNECTIONS = 4;

/** The default of `--keep-log-bytes`. */
const LOG_MIB = 256;
/** Disk space that a node may use in addition to its log size and its queued messages. */
const OVERHEAD_MIB_MAX = 200;
/** Stored messages take up to this multiple of their size, because they fill whole pages. */
const STORED_FACTOR = 1.25;
/** A node does not reclaim less unused space than this. */
const UNUSED_MIB_MAX = 16;

/** Makes a small backlog reach the state file, and makes the nodes reclaim it quickly. */
const KILL_ARGS = ['--keep-log-bytes', '0', '--reclaim-after-ms', '600'];
/** Maximum time from the start of a copy to the kill. The longest delays hit a node that frees its original file. */
const KILL_MS = { base: 200, perMib: 100 };

interface Trial {
  readonly run: Run;
  readonly options: ReclaimOptions;
  readonly cluster: Cluster;
  readonly client: RrmqClient;
  readonly calls: CallTracker;
}

/**
 * Publishes and drains a backlog under a steady load, and waits for every node to reclaim the space. Fails if a node
 * uses too much space, an SDK call fails or a message is lost.
 */
export async function runReclaim(run: Run, options: ReclaimOptions): Promise<void> {
  const settings = { nodes: options.nodes, nodeArgs: options.kills > 0 ? KILL_ARGS : [] };
  const cluster = await Cluster.start(run, settings, ['backlog', 'kept', 'steady']);
  await using client = connect(cluster.urls);
  const trial = { run, options, cluster, client, calls: new CallTracker() };
  const phase = watchPhases(trial);
  const stopLoad = startLoad(trial);
  await fill(trial, 'kept', options.keptMib);
  const rows: Row[] = [];
  const kills = { 'during the copy': 0, 'after the rename': 0 };
  const killCount = () => sum(Object.values(kills));
  do {
    await fill(trial, 'backlog', options.backlogMib);
    rows.push(phase('publish'));
    await drain(trial, 'backlog', options.backlogMib);
    rows.push(phase('drain'));
    while (killCount() < options.kills && !hasReclaimed(trial))
      await killDuringReclaim(trial, kills);
    run.progress('Waiting for the nodes to reclaim the space');
    await poll('all nodes to reclaim the space', () => hasReclaimed(trial), { everyMs: 250 });
    rows.push(phase('reclaim'));
  } while (killCount() < options.kills);
  run.table(rows);
  if (options.kills > 0) run.table([{ kills: killCount(), ...kills }]);
  const limitMib =
    (options.kills > 0 ? 0 : LOG_MIB) + OVERHEAD_MIB_MAX + STORED_FACTOR * options.keptMib;
  if (diskMib(cluster).some((mib) => mib > limitMib))
    run.fail(`A node uses more than ${limitMib} MiB.`);
  await stopLoad();
  await drain(trial, 'kept', options.keptMib);
  phase('finish');
  await cluster.stop();
  for (const node of cluster.nodes)
    await outputOf(process.execPath, [NODE_PROGRAM, 'verify', cluster.dataDirectory(node)]);
  run.print('Every message was delivered, and every data directory passed verification.');
}

/** Returns the allocated size of each node's data directory, as `du` reports it. */
const diskMib = (cluster: Cluster): number[] =>
  cluster.nodes.map(
    (node) =>
      sum(listFiles(cluster.dataDirectory(node)).map(({ stats }) => stats.blocks * 512)) / MIB,
  );

const storeMib = (cluster: Cluster): number[] =>
  cluster.nodes.map((node) => measureData(cluster.dataDirectory(node)).storeBytes / MIB);

function hasReclaimed({ cluster, options }: Trial): boolean {
  const mibMax = STORED_FACTOR * options.keptMib + UNUSED_MIB_MAX;
  // A killed node logs nothing. Otherwise, the log line shows that the original file has been freed as well.
  const hasLogged = (node: ServerProcess) => node.readLog().includes('"space-reclaimed"');
  return (
    storeMib(cluster).every((mib) => mib <= mibMax) &&
    (options.kills > 0 || cluster.nodes.every(hasLogged))
  );
}

/** Returns a function that ends a phase and describes it. */
function watchPhases({ run, cluster, calls }: Trial): (phase: string) => Row {
  let sinceMs = Date.now();
  return (phase) => {
    const { tookMs, failures } = calls.take();
    const events = cluster.nodes.flatMap((node) => parseEvents(node.readLog(), sinceMs));
    const seconds = (Date.now() - sinceMs) / 1000;
    sinceMs = Date.now();
    if (failures.length > 0) run.fail(`${failures.length} SDK calls failed: ${failures[0]}`);
    return {
      phase,
      seconds,
      'disk MiB afterward': diskMib(cluster),
      'state file MiB': storeMib(cluster),
      'longest request, ms': percentile([...tookMs.publish, ...tookMs.pop], 100),
      elections: events.filter(({ event, role }) => event === 'role-changed' && role === 'leader')
        .length,
      'failed SDK calls': failures.length,
    };
  };
}

const bodyOf = (number: number): string => `${number}`.padEnd(MESSAGE_BYTES - 2, ` ${number}`);
const batchesIn = (mib: number): number => Math.ceil((mib * MIB) / MESSAGE_BYTES / BATCH);

async function fill({ run, client, calls }: Trial, topic: string, mib: number): Promise<void> {
  run.progress(`Publishing ${mib} MiB to "${topic}"`);
  let next = 0;
  const publish = async () => {
    while (next < batchesIn(mib) * BATCH) {
      const messages = times(BATCH, () => ({ body: bodyOf(next++) }));
      await calls.track('publish', () => client.topic(topic).publishMany(messages));
    }
  };
  await Promise.all(times(CONNECTIONS, publish));
}

/** Receives and acks the messages that `fill` published, and checks their bodies. */
async function drain({ run, client, calls }: Trial, topic: string, mib: number): Promise<void> {
  run.progress(`Draining "${topic}"`);
  const missing = new Set(times(batchesIn(mib) * BATCH, (number) => number));
  const consume = async () => {
    for (;;) {
      const receive = () => client.topic<string>(topic).receive({ max: BATCH, waitMs: 0 });
      const deliveries = await calls.track('pop', receive);
      if (deliveries.length === 0) return;
      for (const { body } of deliveries) {
        const number = Number.parseInt(body, 10);
        if (body === bodyOf(number)) missing.delete(number);
      }
      await calls.track('pop', () => Promise.all(deliveries.map((delivery) => delivery.ack())));
    }
  };
  await Promise.all(times(CONNECTIONS, consume));
  if (missing.size > 0) throw new Error(`Topic "${topic}" lost ${missing.size} messages.`);
}

/** Publishes and consumes small messages at a steady rate. Returns a function that stops once all are consumed. */
function startLoad({ run, client, calls, options }: Trial): () => Promise<void> {
  const topic = client.topic<number>('steady');
  const missing = new Set<number>();
  const consumer = topic.consume(({ body }) => void missing.delete(body), {
    concurrency: CONNECTIONS,
    onError: (error) => calls.failed('consume', error),
    onReceiveError: (error) => calls.failed('receive', error),
  });
  const elapsedMs = stopwatch();
  let next = 0;
  const timer = setInterval(() => {
    for (; next < (elapsedMs() / 1000) * options.rate; next += 1) {
      const number = next;
      missing.add(number);
      calls.track('publish', () => topic.publish(number)).catch(() => missing.delete(number));
    }
  }, 10);
  run.defer(() => clearInterval(timer));
  return async () => {
    clearInterval(timer);
    await poll('the steady load to be consumed', () => missing.size === 0);
    await consumer.stop();
  };
}

/** Waits until a node starts to copy its state file, and kills and restarts that node after a random delay. */
async function killDuringReclaim(
  trial: Trial,
  kills: Record<'during the copy' | 'after the rename', number>,
): Promise<void> {
  const { cluster, options } = trial;
  const isCopying = (node: ServerProcess) =>
    existsSync(join(cluster.dataDirectory(node), 'state-1.receiving.mdb'));
  const find = () => cluster.nodes.find(isCopying) ?? hasReclaimed(trial);
  const node = await poll('a node to start a copy', find, { everyMs: 5 });
  if (node === true) return;
  await delay(randomInt(KILL_MS.base + KILL_MS.perMib * options.keptMib));
  await node.kill();
  kills[isCopying(node) ? 'during the copy' : 'after the rename'] += 1;
  await node.start();
  await cluster.untilCaughtUp();
}
