// Measures what an automatic backup of a large backlog costs a small server and its publishers.
import { rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@rrmq/client';
import { S3Server, hasSeaweed } from '@rrmq/test-support/s3-server';
import { Cluster, parseEvents } from './cluster/cluster.ts';
import { MIB, type Row, median, percentile, sum } from './figures.ts';
import { flag, type OptionsOf } from './flags.ts';
import { assertNoErrors } from './load/measurement.ts';
import { REAL_JOB } from './load/queue-client.ts';
import { Worker } from './load/worker.ts';
import { privateMib, readFamilyUsage } from './machine/usage.ts';
import type { Run } from './run.ts';
import { poll, stopwatch } from './waiting.ts';

export const BACKUP_FLAGS = {
  jobs: flag.count('Number of real jobs in the backlog', 1e8).or(1_000_000),
  rounds: flag.count('Number of backups in each location', 100).or(3),
  seconds: flag.duration('Duration of each measurement without a backup', 600).or(20),
  warmUpSeconds: flag.duration('Duration of the warm-up after each start', 60).or(3),
};

const BUDGET_MIB = 256;
/** Light traffic has 50 jobs per second. */
const PUBLISH_MS = 20;
const WAIT_SECONDS_MAX = 3600;
const BODY = { order: 'x'.repeat(700) };

export async function runBackup(run: Run, options: OptionsOf<typeof BACKUP_FLAGS>): Promise<void> {
  const s3 = hasSeaweed() ? await S3Server.start() : undefined;
  run.defer(() => s3?.[Symbol.asyncDispose]());
  if (s3 === undefined)
    run.print('S3 is not measured, because SeaweedFS (weed) is not on the PATH.');
  let backupFlags: string[] = [];
  const flags = (): string[] => [`--memory-bytes=${BUDGET_MIB * MIB}`, ...backupFlags];
  const cluster = await Cluster.start(run, { nodes: 1, flags, env: s3?.env() }, [
    'backlog',
    'light',
  ]);
  run.progress(`Publishing ${options.jobs} jobs`);
  assertNoErrors(
    await new Worker(run).measureClient(await cluster.members(), {
      ...REAL_JOB,
      client: 'rrmq',
      messages: 'orders',
      work: 'bulk',
      topic: 'backlog',
      seconds: WAIT_SECONDS_MAX,
      messagesMax: options.jobs,
    }),
  );

  const rows: Row[] = [];
  for (let round = 1; round <= options.rounds; round++) {
    const directory = run.folder('backups');
    const locations = { directory, ...(s3 && { S3: `s3://backups/${round}` }) };
    for (const [backup, location] of Object.entries(locations)) {
      run.progress(`Round ${round}: ${backup}`);
      // The location is empty, so the server starts a backup at once.
      backupFlags = ['--backup-to', location];
      await cluster.stop();
      const startedAtMs = Date.now();
      await cluster.start();
      await measure(cluster, delay(options.warmUpSeconds * 1000));
      rows.push({ backup, ...(await measure(cluster, untilSaved(cluster, startedAtMs))) });
    }
    rows.push({ backup: 'none', ...(await measure(cluster, delay(options.seconds * 1000))) });
    rmSync(directory, { recursive: true });
  }
  run.table(rows);
}

function untilSaved({ nodes }: Cluster, sinceMs: number): Promise<boolean> {
  const isSaved = (): boolean => {
    const events = nodes.flatMap((node) => parseEvents(node.readLog(), sinceMs));
    if (events.some(({ event }) => event === 'backup-failed')) throw new Error('A backup failed.');
    return events.some(({ event }) => event === 'backup-saved');
  };
  return poll('the backup', isSaved, { everyMs: 200, timeoutMs: WAIT_SECONDS_MAX * 1000 });
}

/** Runs light traffic until `work` ends. A slow response does not hold back the later publishes. */
async function measure(cluster: Cluster, work: Promise<unknown>): Promise<Row> {
  await using client = connect(cluster.urls);
  const topic = client.topic('light');
  await using _ = topic.consume(() => undefined);
  const pids = cluster.pids();
  const readCpuMs = (): number => sum(pids.map((pid) => readFamilyUsage(pid).cpuMs));
  const cpuBeforeMs = readCpuMs();
  const elapsedMs = stopwatch();
  const publishes: Promise<number>[] = [];
  let peakMib = 0;
  const tick = (): void => {
    peakMib = Math.max(peakMib, ...pids.map((pid) => privateMib(readFamilyUsage(pid))));
    publishes.push(topic.publish(BODY).then(stopwatch(), () => NaN));
  };
  tick();
  const timer = setInterval(tick, PUBLISH_MS);
  await work.finally(() => clearInterval(timer));
  const latencies = await Promise.all(publishes);
  if (latencies.includes(NaN)) throw new Error('A publish has failed.');
  return {
    seconds: elapsedMs() / 1000,
    'CPU seconds': (readCpuMs() - cpuBeforeMs) / 1000,
    'peak private MiB': peakMib,
    'p50 ms': median(latencies),
    'p99 ms': percentile(latencies, 99),
    'max ms': percentile(latencies, 100),
  };
}
