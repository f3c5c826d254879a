import { randomUUID } from 'node:crypto';
import type { Topic } from '@rrmq/client';
import { pause } from '../../io.ts';
import type { Session } from '../../session.ts';
import { Progress, progressLine } from '../../terminal/progress.ts';
import { colorsOf } from '../../terminal/text.ts';
import { formatBytes, formatMs, formatInteger } from '../../units.ts';
import { Latencies, histogramLines, percentileLine } from './latencies.ts';

/** Number of messages per publish request and per receive request. */
const BATCH = 500;

/**
 * Maximum number of unacked messages. With a larger backlog, the measured latency would mostly be time spent waiting in
 * the queue.
 */
const IN_FLIGHT_MAX = 10_000;

/** How long a receive request waits when the topic is empty. */
const WAIT_MS = 500;

/** Timeout for deleting the temporary topic, so that an unreachable cluster does not delay the exit. */
const DELETE_MS = 5000;

/** Command-line options of a benchmark. */
export interface Load {
  readonly concurrency: number;
  /** How long the benchmark runs, in milliseconds. */
  readonly duration: number;
  /** Message size in bytes. */
  readonly size: number;
}

/** Runs `rrmq bench put`, which publishes single messages from many concurrent loops. */
export async function benchPut(session: Session, load: Load): Promise<void> {
  const { concurrency, size } = load;
  const body = 'x'.repeat(size);
  const results = await measure(session, load, 'publishing', ({ topic, isDone, record }) =>
    inParallel(concurrency, async () => {
      while (!isDone()) {
        const calledMs = performance.now();
        await topic.publish(body, session.gracefulCall);
        record([calledMs]);
      }
    }),
  );
  const title = session.output.wording({
    table: `put: ${concurrency} concurrent publishes, ${size} B each`,
    plain: `put: ${concurrency} publishes at once, ${size} B each`,
  });
  const measured = session.output.wording({
    table: 'Publish latency, until the job is on disk on a majority of the nodes:',
    plain: 'from the call until it is on disk on a majority:',
  });
  await report(session, { bench: 'put', title, measured }, results);
}

/** Runs `rrmq bench pipeline`, which publishes and consumes concurrently and finishes when every message is acked. */
export async function benchPipeline(session: Session, load: Load): Promise<void> {
  const { io, gracefulCall } = session;
  const { concurrency, size } = load;
  const filling = 'x'.repeat(Math.max(0, size - '{"atMs":1000000.000000000,"filling":""}'.length));
  const flow = { inFlight: 0, isProducing: true };
  const produce = async ({ topic, isDone }: Run<Stamped>): Promise<void> => {
    while (!isDone()) {
      if (flow.inFlight > IN_FLIGHT_MAX) {
        await pause(1, io.stop);
        continue;
      }
      const body = { atMs: performance.now(), filling };
      const batch = Array.from({ length: BATCH }, () => ({ body }));
      await topic.publishMany(batch, gracefulCall);
      flow.inFlight += BATCH;
    }
  };
  const consume = async ({ topic, record }: Run<Stamped>): Promise<void> => {
    while (flow.isProducing || flow.inFlight > 0) {
      const deliveries = await topic.receive({ ...gracefulCall, max: BATCH, waitMs: WAIT_MS });
      record(deliveries.map(({ body }) => body.atMs));
      await Promise.all(deliveries.map((delivery) => delivery.ack()));
      flow.inFlight -= deliveries.length;
    }
  };
  const results = await measure<Stamped>(session, load, 'publishing and consuming', (run) =>
    Promise.all([
      inParallel(concurrency, () => produce(run)).finally(() => (flow.isProducing = false)),
      inParallel(concurrency, () => consume(run)),
    ]),
  );
  const title = `pipeline: ${concurrency} producers, ${concurrency} consumers, ${size} B each`;
  const measured = session.output.wording({
    table: 'Latency from publish to receive:',
    plain: 'from the publish until a consumer has it:',
  });
  await report(session, { bench: 'pipeline', title, measured }, results);
}

/** A message body that carries its publish time. */
interface Stamped {
  readonly atMs: number;
}

const inParallel = (count: number, work: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, work));

interface Run<Body> {
  readonly topic: Topic<Body>;
  readonly isDone: () => boolean;
  /** Adds completed messages to the results. `sentMs` holds the time at which each message was sent. */
  readonly record: (sentMs: readonly number[]) => void;
}

interface Results {
  readonly seconds: number;
  readonly bytesEach: number;
  readonly latencies: Latencies;
}

/** Runs `work` against a temporary topic and shows the elapsed time as a progress bar. */
async function measure<Body>(
  { io, client, call }: Session,
  { duration, size }: Load,
  activity: string,
  work: (run: Run<Body>) => Promise<unknown>,
): Promise<Results> {
  const name = `rrmq-bench-${randomUUID().slice(0, 8)}`;
  await client.topics.create(name, {}, call);
  try {
    const latencies = new Latencies();
    using progress = new Progress(io, ({ count, seconds }, colors) => {
      const done = `${formatInteger(count / seconds)}/s  p99 ${formatMs(latencies.percentileMs(99))}`;
      const share = (seconds * 1000) / duration;
      return progressLine(activity, done, { count, seconds, share }, colors);
    });
    const startedMs = performance.now();
    await work({
      topic: client.topic<Body>(name),
      isDone: () => io.stop.aborted || performance.now() - startedMs >= duration,
      record: (sentMs) => {
        const nowMs = performance.now();
        for (const ms of sentMs) latencies.add(nowMs - ms);
        progress.step(sentMs.length);
      },
    });
    return { seconds: (performance.now() - startedMs) / 1000, bytesEach: size, latencies };
  } finally {
    // The topic is also deleted after Ctrl-C. If the deletion fails, the leftover topic has a name that is easy to
    // recognize.
    await client.topics.delete(name, { timeoutMs: DELETE_MS }).catch(() => undefined);
  }
}

/** Width of the histogram when the output is not a terminal. */
const PIPE_COLUMNS = 80;

/** Prints the results as JSON if requested, and as a histogram otherwise. */
async function report(
  { io, output }: Session,
  { bench, title, measured }: Record<'bench' | 'title' | 'measured', string>,
  { seconds, bytesEach, latencies }: Results,
): Promise<void> {
  const messages = latencies.count;
  const perSecond = Math.round(messages / seconds);
  const { meanMs, maxMs } = latencies;
  const [p50Ms, p90Ms, p99Ms, p999Ms] = [50, 90, 99, 99.9].map((percent) =>
    latencies.percentileMs(percent),
  );
  const latency = { meanMs, p50Ms, p90Ms, p99Ms, p999Ms, maxMs };
  if (output.isJson) {
    return output.record({ bench, messages, seconds, perSecond, bytesEach, latency }, []);
  }
  const colors = colorsOf(io);
  const columns = io.isTerminal.stdout ? io.size().columns : PIPE_COLUMNS;
  const jobs = output.wording({ table: 'jobs', plain: 'messages' });
  const lines = [
    colors.bold(title),
    `${formatInteger(messages)} ${jobs} in ${seconds.toFixed(1)} s: ` +
      `${colors.bold(`${formatInteger(perSecond)}/s`)}, ${formatBytes(perSecond * bytesEach)}/s`,
    '',
    measured,
    ...histogramLines(latencies, { columns, colors }),
    percentileLine(latencies),
  ];
  await output.text(`${lines.join('\n')}\n`);
}
