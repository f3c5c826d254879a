// Measures the peak private memory and the CPU time of nodes with different `--memory-bytes`.
import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { connect, type Delivery, RrmqError } from '@rrmq/client';
import { Cluster, parseEvents } from './cluster/cluster.ts';
import { MIB, sum, times } from './figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from './flags.ts';
import { assertNoErrors } from './load/measurement.ts';
import { publishAsProducers, writeProducerBackup } from './load/producers.ts';
import { REAL_JOB } from './load/queue-client.ts';
import { Worker } from './load/worker.ts';
import { privateMib, readUsage } from './machine/usage.ts';
import type { Run } from './run.ts';
import { poll, stopwatch } from './waiting.ts';

/** A cluster with one budget. */
interface Subject {
  readonly run: Run;
  readonly cluster: Cluster;
  readonly worker: Worker;
  readonly jobs: number;
  /** The backup that the phase `producers` restores. */
  readonly producers: { readonly file: string; readonly count: number };
}

interface Usage {
  readonly peakMib: number;
  readonly cpuMs: number;
  readonly seconds: number;
}

/** The phases run in this order, so the backup and the snapshot contain the backlog. */
const PHASES = {
  real: runRealJobs,
  backlog: publishBacklog,
  backup: saveBackup,
  snapshot: addNode,
  burst: runLargestBodies,
  results: runLargestResults,
  producers: useProducerTable,
};

export const MEMORY_FLAGS = {
  budgetsMib: flag.counts('Memory budgets to compare, in MiB', 1e6).or([2048, 256]),
  jobs: flag.count('Number of real jobs, and of jobs in the backlog', 1e8).or(1_000_000),
  producers: flag.count('Number of ended producers', 100_000).or(100_000),
  phases: flag.names('Phases to run', namesOf(PHASES)).or(namesOf(PHASES)),
  nodes: NODES_FLAG,
};

const SAMPLE_MS = 20;
const PHASE_SECONDS_MAX = 3600;
const BURST = { callers: 32, bodiesEach: 2, bodyBytes: 8 * MIB };
const RESULT_JOBS = 16;
const JOB = {
  ...REAL_JOB,
  client: 'rrmq',
  messages: 'orders',
  seconds: PHASE_SECONDS_MAX,
} as const;

export async function runMemory(run: Run, options: OptionsOf<typeof MEMORY_FLAGS>): Promise<void> {
  const { nodes, jobs, budgetsMib } = options;
  const phases = namesOf(PHASES).filter((phase) => options.phases.includes(phase));
  const producers = { file: join(run.folder('producers'), 'file'), count: options.producers };
  async function startSubjects(topics: string[], moreFlags: string[] = []): Promise<Subject[]> {
    const started: Subject[] = [];
    for (const budgetMib of budgetsMib) {
      const flags = (): string[] => [`--memory-bytes=${budgetMib * MIB}`, ...moreFlags];
      const cluster = await Cluster.start(run, { nodes, flags }, topics);
      started.push({ run, cluster, worker: new Worker(run), jobs, producers });
    }
    return started;
  }
  let subjects = phases[0] === 'producers' ? [] : await startSubjects(['real', 'backlog', 'burst']);
  for (const phase of phases) {
    if (phase === 'producers') {
      // A restore needs an empty cluster. A short log makes the new node need a snapshot.
      await Promise.all(subjects.map(({ cluster }) => cluster.kill()));
      await writeProducerBackup(run, producers.file, producers.count);
      subjects = await startSubjects([], ['--keep-log-bytes=0']);
    }
    // The clusters work at the same time, so that a change in the machine's speed affects them all.
    // Bursts take turns, because one burst would starve the other cluster until it loses its leader.
    const groups =
      phase === 'burst' || phase === 'results' ? subjects.map((subject) => [subject]) : [subjects];
    const results: Usage[] = [];
    for (const group of groups) {
      const measuring = group.map((each) => measure(each.cluster, () => PHASES[phase](each)));
      results.push(...(await Promise.all(measuring)));
    }
    run.table(
      results.map(({ peakMib, cpuMs, seconds }, index) => ({
        phase,
        'budget MiB': budgetsMib[index],
        'peak private MiB': peakMib,
        seconds,
        'CPU seconds': cpuMs / 1000,
        'CPU ratio': cpuMs / (results[0]?.cpuMs ?? NaN),
      })),
    );
  }
}

/** Returns the largest private memory of any node during `work`, and the CPU time of all nodes. */
async function measure(cluster: Cluster, work: () => Promise<void>): Promise<Usage> {
  // A process that has ended counts with its last sample.
  const cpuMsByPid = new Map<number, number>();
  const readCpuMs = (): number => sum([...cpuMsByPid.values()]);
  let peakMib = 0;
  const sample = (): void => {
    for (const { pid } of cluster.nodes.filter((node) => node.isRunning)) {
      const usage = readUsage(pid);
      // An exiting process has no memory to report.
      if (Number.isNaN(usage.anonymousBytes) && cpuMsByPid.has(pid)) continue;
      peakMib = Math.max(peakMib, privateMib(usage));
      cpuMsByPid.set(pid, usage.cpuMs);
    }
  };
  sample();
  const cpuBeforeMs = readCpuMs();
  const elapsedMs = stopwatch();
  const timer = setInterval(sample, SAMPLE_MS);
  await work().finally(() => clearInterval(timer));
  cluster.pids(); // This throws if a node has crashed.
  sample();
  return { peakMib, cpuMs: readCpuMs() - cpuBeforeMs, seconds: elapsedMs() / 1000 };
}

async function runRealJobs({ cluster, worker, jobs }: Subject): Promise<void> {
  const job = { ...JOB, topic: 'real', messagesMax: jobs };
  assertNoErrors(await worker.measureClient(await cluster.members(), job));
}

async function publishBacklog({ cluster, worker, jobs }: Subject): Promise<void> {
  const job = { ...JOB, work: 'bulk', topic: 'backlog', messagesMax: jobs } as const;
  assertNoErrors(await worker.measureClient(await cluster.members(), job));
}

async function saveBackup({ run, cluster, worker }: Subject): Promise<void> {
  await worker.call('saveBackup', { urls: cluster.urls, file: join(run.folder('backup'), 'file') });
}

/** Continues the restore if the leader changes, which can happen on a busy machine. */
async function restoreBackup({ urls }: Cluster, file: string): Promise<void> {
  await using client = connect(urls);
  const attempt = () =>
    client.backup.restore(createReadStream(file), { paused: false }).catch((error: unknown) => {
      if (error instanceof RrmqError && error.code === 'not-empty') return true;
      if (error instanceof RrmqError && (error.retryable || error.outcome === 'unknown'))
        return false;
      throw error;
    });
  await poll('the restore', attempt, { timeoutMs: PHASE_SECONDS_MAX * 1000 });
}

async function addNode({ run, cluster }: Subject): Promise<void> {
  const { url } = await cluster.join();
  const votes = async (): Promise<boolean> => {
    const { members } = await cluster.leaderView();
    return members.some((member) => member.url === url && member.role === 'voter');
  };
  await poll('the new node to vote', votes, { everyMs: 200, timeoutMs: PHASE_SECONDS_MAX * 1000 });
  const events = cluster.nodes.flatMap((node) => parseEvents(node.readLog(), 0));
  if (!events.some(({ event }) => event === 'snapshot-installed'))
    run.print('The new node needed no snapshot. Use more jobs or producers to measure one.');
}

/** Takes a table of ended producers through everything that reads or writes all of it. */
async function useProducerTable(subject: Subject): Promise<void> {
  const { run, cluster, producers } = subject;
  await restoreBackup(cluster, producers.file);
  run.progress('Restored the producers');
  await cluster.stop();
  await cluster.start();
  await publishAsProducers(cluster, producers.count);
  run.progress('Restarted, and published as old and new producers');
  await saveBackup(subject);
  await addNode(subject);
}

/** Publishes the bodies from many clients at once, and then receives them in the same way. */
async function runLargestBodies({ run, cluster }: Subject): Promise<void> {
  const body = randomBytes(BURST.bodyBytes);
  const topics = times(BURST.callers, () => {
    const client = connect(cluster.urls, { timeoutMs: 300_000 });
    run.defer(() => client.close());
    return client.topic('burst');
  });
  await Promise.all(
    topics.map(async (topic) => {
      for (let sent = 0; sent < BURST.bodiesEach; sent++) await topic.publish(body);
    }),
  );
  run.progress('Published the largest bodies');
  const acked = new Set<string>();
  await Promise.all(
    topics.map(async (topic) => {
      while (acked.size < BURST.callers * BURST.bodiesEach) {
        for (const job of await topic.receive({ waitMs: 500 })) {
          await job.ack();
          acked.add(job.id);
        }
      }
    }),
  );
}

/** Runs jobs that record the largest result in a step, resume on another worker and return it, beside real jobs. */
async function runLargestResults(subject: Subject): Promise<void> {
  const { run, cluster } = subject;
  const result = randomBytes(BURST.bodyBytes);
  await using client = connect(cluster.urls, { timeoutMs: 300_000 });
  await client.topics.create('results', { retention: { maxMessages: RESULT_JOBS } });
  const topic = client.topic('results');
  const handle = async (job: Delivery): Promise<Buffer> => {
    const recorded = await job.step('render', () => result);
    await job.waitForSignal('approval');
    return recorded;
  };
  async function runJobs(): Promise<void> {
    const options = { concurrency: RESULT_JOBS, idleMs: 0 };
    const receipts = await Promise.all(times(RESULT_JOBS, () => topic.publish('job')));
    const first = topic.consume(handle, options);
    for (const { id } of receipts) {
      const waits = async (): Promise<boolean> => (await topic.message(id)).state === 'waiting';
      await poll('the step', waits, { everyMs: 200, timeoutMs: PHASE_SECONDS_MAX * 1000 });
    }
    await first.stop();
    run.progress('Recorded the largest results');
    await using _ = topic.consume(handle, options);
    await Promise.all(
      receipts.map(async ({ id }) => {
        await topic.signal(id, 'approval');
        if (!result.equals((await topic.waitFor(id)) as Buffer))
          throw new Error(`Job ${id} has returned another result.`);
      }),
    );
  }
  await Promise.all([runJobs(), runRealJobs({ ...subject, jobs: Math.min(subject.jobs, 10_000) })]);
}
