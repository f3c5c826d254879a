// Measures the memory that a node spends on readers that request a large output and read none of it.
import { once } from 'node:events';
import { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@rrmq/client';
import type { Cluster } from '../cluster/cluster.ts';
import { MIB, type Row, sum, times } from '../figures.ts';
import { privateMib, readUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { stopwatch, WAIT_MS_MAX, within } from '../waiting.ts';

interface Options {
  readonly stalled: readonly number[];
  readonly stallSeconds: number;
  readonly outputMib: number;
  readonly valueBytes: number;
}

const TOPIC = 'large-outputs';
const JOBS = 4;
const SAMPLE_MS = 50;

export async function runStalledReaders(run: Run, cluster: Cluster, options: Options) {
  const ids = await writeOutputs(cluster, options);
  const values = await countValues((await cluster.leader()).url, ids);
  const rows: Row[] = [];
  for (const readers of options.stalled) {
    run.progress(`Stalling ${readers} readers`);
    // A restart frees the memory of earlier work, which would hide the growth.
    await cluster.stop();
    await cluster.start();
    const { pid, port, url } = await cluster.leader();
    const beforeMib = privateMib(readUsage(pid));
    const sockets: Socket[] = [];
    while (sockets.length < readers) sockets.push(await stall(port, ids[sockets.length % JOBS]));
    const peakMib = await samplePeakMib(pid, options.stallSeconds);
    const elapsedMs = stopwatch();
    if ((await countValues(url, ids)) !== values) run.fail('A healthy reader missed values.');
    const healthyMs = elapsedMs();
    const accepted = await within(WAIT_MS_MAX, 'the responses', Promise.all(sockets.map(close)));
    rows.push({
      'stalled readers': readers,
      accepted: sum(accepted.map(Number)),
      'requested MiB': readers * options.outputMib,
      'private MiB before': beforeMib,
      peak: peakMib,
      'KiB/reader': (1024 * (peakMib - beforeMib)) / readers,
      'healthy read ms': healthyMs / JOBS,
    });
  }
  run.table(rows);
}

/** Runs the jobs to completion, and returns their IDs. */
async function writeOutputs(cluster: Cluster, { outputMib, valueBytes }: Options) {
  await cluster.createTopics([TOPIC], { retention: { completedMs: 86_400_000 } });
  await using client = connect(cluster.urls);
  const topic = client.topic<number, string>(TOPIC);
  topic.consume((job) => {
    const values = Math.floor((outputMib * MIB) / valueBytes);
    for (let index = 0; index < values; index++) job.emit(String(index).padEnd(valueBytes, 'x'));
    return job.id;
  });
  return await Promise.all(
    times(JOBS, (index) => topic.publishAndWait(index, { timeoutMs: WAIT_MS_MAX })),
  );
}

async function countValues(url: string, ids: readonly string[]): Promise<number> {
  await using client = connect(url);
  const signal = AbortSignal.timeout(WAIT_MS_MAX);
  let count = 0;
  for (const id of ids) for await (const _ of client.topic(TOPIC).output(id, { signal })) count++;
  return count;
}

async function stall(port: number, id = ''): Promise<Socket> {
  // A socket that is paused before it connects never starts to read.
  const socket = new Socket().pause().connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.on('error', () => socket.destroy()); // The node may disconnect a slow client.
  socket.write(
    `GET /v1/topics/${TOPIC}/messages/${id}/output HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\n\r\n`,
  );
  return socket;
}

/** Closes a stalled socket, and returns whether the node had accepted its request. */
function close(socket: Socket): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    if (socket.destroyed) resolve(false);
    socket.once('close', () => resolve(false));
    socket.once('data', (head) => resolve(head.includes('HTTP/1.1 200'))).resume();
  }).finally(() => socket.destroy());
}

async function samplePeakMib(pid: number, seconds: number): Promise<number> {
  let peakMib = 0;
  for (const elapsedMs = stopwatch(); elapsedMs() < seconds * 1000;) {
    await delay(SAMPLE_MS);
    peakMib = Math.max(peakMib, privateMib(readUsage(pid)));
  }
  return peakMib;
}
