import { setTimeout as delay } from 'node:timers/promises';
import { times } from '../figures.ts';
import { stopwatch, WAIT_MS_MAX, within } from '../waiting.ts';
import { type Caller, closedLoop, type LoadResult, openLoop, Tally } from './load-loop.ts';
import { type ClientTarget, openRrmq, type QueueClient } from './queue-client.ts';

/**
 * Loaders for each system's client. Third-party libraries are imported lazily, so a process loads only the library that
 * it uses.
 */
const CLIENTS = {
  rrmq: async () => openRrmq,
  nats: async () => (await import('../compare/nats.ts')).openNats,
  bullmq: async () => (await import('../compare/bullmq.ts')).openBullmq,
};
export type ClientName = keyof typeof CLIENTS;

/** A workload that runs through a system's own client library. */
export interface ClientJob extends ClientTarget {
  readonly client: ClientName;
  /**
   * The operation to measure:
   * - `bulk`: the client's fastest way to publish.
   * - `singles`: `concurrency` single-message publishes in flight on one client.
   * - `consume`: receive and ack.
   * - `steady`: `bulk` and `consume` at the same time.
   * - `round-trip`: `concurrency` callers that each publish a job and wait for its result from the last client.
   * - `end-to-end`: 32 callers that await their publishes while the last client's worker runs, until every job is acked.
   * - `light`: like `end-to-end`, but with 50 publishes per second.
   * - `idle`: `consumers` consumers on one client, which receive nothing.
   */
  readonly work:
    | 'bulk'
    | 'singles'
    | 'consume'
    | 'steady'
    | 'round-trip'
    | 'end-to-end'
    | 'light'
    | 'idle';
  readonly connections?: number;
  readonly consumers?: number;
  readonly seconds: number;
  /** The job ends early after this many messages. */
  readonly messagesMax: number;
}

const END_TO_END_CALLERS = 32;

/** The `light` workload spaces its jobs evenly, so that they do not share requests or log entries. */
export const LIGHT_JOBS_PER_SECOND = 50;

/**
 * Time for idle consumers to connect and reach their usual rhythm. Their starts are spread over the first second, so
 * that they do not poll in step.
 */
const IDLE_SETTLE_MS = 4000;

/** Runs a job, and calls `onStart` once its clients are connected. */
export async function loadByClient(
  job: ClientJob,
  onStart: () => void,
  onEnd: () => void,
): Promise<LoadResult> {
  const open = await CLIENTS[job.client]();
  const others = times((job.connections ?? 1) - 1, () => open(job));
  const clients = await Promise.all([open(job), ...others]);
  const [client] = clients;
  const { bulk, publish } = client;
  const loop = (callers: readonly Caller[], messagesPerCall = 1) =>
    closedLoop(callers, { ...job, messagesPerCall });
  const endToEnd = (load: (callers: readonly Caller[]) => Promise<LoadResult>) =>
    measureEndToEnd(clients.at(-1) ?? client, () => load(times(END_TO_END_CALLERS, () => publish)));
  const workloads = {
    bulk: () =>
      loop(
        times(bulk.calls, () => bulk.send),
        bulk.messages,
      ),
    singles: () => loop(times(job.concurrency ?? 1, () => publish)),
    consume: () => consume(client, job),
    steady: () => publishAndConsume(client, job),
    'round-trip': () => measureRoundTrips(client, clients.at(-1) ?? client, job),
    'end-to-end': () => endToEnd(loop),
    light: () => endToEnd((callers) => openLoop(callers, job.seconds, LIGHT_JOBS_PER_SECOND)),
    idle: () => holdConsumers(client, job, onStart, onEnd),
  };
  onStart();
  const result = await workloads[job.work]();
  await Promise.all(clients.map((each) => each.close()));
  return result;
}

async function consume(
  client: QueueClient,
  job: ClientJob,
  onHandled?: (total: number) => void,
): Promise<LoadResult> {
  const tally = new Tally();
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), job.seconds * 1000);
  const handled = (count: number) => {
    tally.requests += count;
    onHandled?.(tally.requests);
    if (tally.requests >= job.messagesMax) stop.abort();
  };
  if (job.messagesMax > 0) await client.consume(handled, stop.signal);
  clearTimeout(timer);
  return tally.result();
}

/** Publishes in bulk while consuming. To prevent a backlog, each caller waits until its last batch has been handled. */
async function publishAndConsume(client: QueueClient, job: ClientJob): Promise<LoadResult> {
  const { send, calls, messages: messagesPerCall } = client.bulk;
  const waiting: { readonly total: number; readonly resume: () => void }[] = [];
  let sent = 0;
  const consumed = consume(client, job, (total) => {
    while (total >= (waiting[0]?.total ?? Infinity)) waiting.shift()?.resume();
  });
  const call = (messages: number) => {
    const total = (sent += messages);
    const handled = new Promise<void>((resume) => waiting.push({ total, resume }));
    return Promise.all([send(messages), Promise.race([handled, consumed])]);
  };
  const published = await closedLoop(
    times(calls, () => call),
    { ...job, messagesPerCall },
  );
  return published.errors > 0 ? published : consumed;
}

async function measureRoundTrips(
  { publishAndWait }: QueueClient,
  worker: QueueClient,
  job: ClientJob,
): Promise<LoadResult> {
  if (publishAndWait === undefined)
    throw new Error(`The ${job.client} client cannot wait for a result.`);
  const stop = new AbortController();
  const consumed = worker.consume(() => undefined, stop.signal);
  await within(WAIT_MS_MAX, 'the first result', publishAndWait());
  const result = await closedLoop(
    times(job.concurrency ?? 1, () => publishAndWait),
    { ...job, messagesPerCall: 1 },
  );
  stop.abort();
  await consumed;
  return result;
}

/** Measures the time from the first publish to the last ack, so a backlog that the callers leave behind lowers the rate. */
async function measureEndToEnd(
  worker: QueueClient,
  publishAll: () => Promise<LoadResult>,
): Promise<LoadResult> {
  const elapsedMs = stopwatch();
  const stop = new AbortController();
  let [handled, published] = [0, Infinity];
  const countHandled = (count: number) => {
    handled += count;
    if (handled >= published) stop.abort();
  };
  const consumed = worker.consume(countHandled, stop.signal);
  const result = await publishAll();
  published = result.requests;
  countHandled(0);
  await within(WAIT_MS_MAX, 'the last job', consumed);
  return { ...result, seconds: elapsedMs() / 1000 };
}

/** Keeps consumers waiting on an empty topic. The measurement excludes starting and stopping the consumers. */
async function holdConsumers(
  client: QueueClient,
  { consumers = 0, seconds }: ClientJob,
  onStart: () => void,
  onEnd: () => void,
): Promise<LoadResult> {
  const stops = times(consumers, () => new AbortController());
  const hold = async () => {
    await delay(IDLE_SETTLE_MS);
    onStart();
    const tally = new Tally();
    await delay(seconds * 1000);
    onEnd();
    // The parent process needs a moment to read the usage.
    await delay(100);
    for (const stop of stops) stop.abort();
    return tally.result();
  };
  const consumed = stops.map(async ({ signal }, index) => {
    await delay((index / stops.length) * 1000);
    await client.consume(() => undefined, signal);
  });
  const [result] = await Promise.all([hold(), ...consumed]);
  return result;
}
