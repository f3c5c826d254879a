// A worker process of the fleet benchmark. `python/fleet_worker.py` has the same input and output.
import { setTimeout as delay } from 'node:timers/promises';

export interface FleetJob {
  readonly label: 'warm-up' | 'normal' | 'urgent';
  readonly workMs: number;
  /** Whether the handler blocks its process, as a CPU-bound handler does. */
  readonly blocks: boolean;
}

export interface WorkerSettings {
  readonly library: 'javascript' | 'python' | 'python-asyncio' | 'bullmq';
  readonly urls: readonly string[];
  readonly topic: string;
  readonly concurrency: number;
  /** Path to a built checkout whose SDK is used instead of this build's. */
  readonly from: string | undefined;
}

/** What a worker prints after each job. The times count from the Unix epoch. */
export interface FinishedJob {
  readonly label: FleetJob['label'];
  readonly startedMs: number;
  readonly endedMs: number;
}

const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

async function handle({ label, workMs, blocks }: FleetJob): Promise<void> {
  const startedMs = Date.now();
  if (blocks) Atomics.wait(NEVER_NOTIFIED, 0, 0, workMs);
  else await delay(workMs);
  console.log(JSON.stringify({ label, startedMs, endedMs: Date.now() } satisfies FinishedJob));
}

/** Prints `ready`, and consumes jobs until the standard input closes. */
export async function runFleetWorker(settingsJson: string): Promise<void> {
  const { library, urls, topic, concurrency, from } = JSON.parse(settingsJson) as WorkerSettings;
  process.stdin.on('end', () => process.exit()).resume();
  if (library === 'bullmq') {
    const { connectRedis, Worker } = await import('../compare/bullmq.ts');
    const connection = connectRedis(Number(new URL(urls[0] ?? '').port));
    const options = { connection, concurrency };
    await new Worker<FleetJob>(topic, ({ data }) => handle(data), options).waitUntilReady();
  } else {
    const { loadConnect } = await import('../load/queue-client.ts');
    const client = (await loadConnect(from))(urls);
    client.topic<FleetJob>(topic).consume(({ body }) => handle(body), { concurrency });
  }
  console.log('ready');
}
