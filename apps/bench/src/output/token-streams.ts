// The parts of the `output` benchmark that run in the worker's process and in the readers' process.
import { connect } from '@rrmq/client';
import { type LoadResult, Tally } from '../load/load-loop.ts';

export const STREAMS = 'streams';

export interface TokenLoad {
  readonly urls: readonly string[];
  readonly jobs: number;
  /** Tokens per second and job. */
  readonly rate: number;
  /** Tokens per job, including those of the warm-up. */
  readonly tokens: number;
  readonly warmUpTokens: number;
}

/** Reads the monotonic clock, which all processes on a machine share. */
function nowMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1000 + nanoseconds / 1e6;
}

interface Stream {
  readonly emit: (token: string) => void;
  readonly end: () => void;
}

/** Consumes the jobs until the process is killed. They start to emit when all of them are inside their steps. */
export async function startTokenWorker(load: TokenLoad): Promise<void> {
  const streams: Stream[] = [];
  const generate = (emit: Stream['emit']) =>
    new Promise<void>((resolve) => {
      if (streams.push({ emit, end: resolve }) === load.jobs) emitInTurn(streams, load);
    });
  connect(load.urls)
    .topic(STREAMS)
    .consume((job) => job.step('answer', () => generate((token) => job.emit(token))), {
      concurrency: load.jobs,
    });
}

/**
 * Emits the tokens of all jobs at even intervals. A token holds its index and the time at which it was due, so a worker
 * that falls behind adds to the delay instead of lowering the load.
 */
function emitInTurn(streams: readonly Stream[], { jobs, rate, tokens }: TokenLoad): void {
  const startMs = nowMs();
  const gapMs = 1000 / (jobs * rate);
  let sent = 0;
  const timer = setInterval(() => {
    const due = Math.min(jobs * tokens, (nowMs() - startMs) / gapMs);
    for (; sent < due; sent++) {
      const dueUs = Math.round(1000 * (startMs + sent * gapMs));
      streams[sent % jobs]?.emit(`${Math.floor(sent / jobs)} ${dueUs}`);
    }
    if (sent < jobs * tokens) return;
    clearInterval(timer);
    for (const { end } of streams) end();
  }, 1);
}

/** Reads each job's output and checks its tokens. The measurement starts with the first token after the warm-up. */
export async function readTokens(
  { urls, ids, tokens, warmUpTokens }: TokenLoad & { readonly ids: readonly string[] },
  onStart: () => void,
) {
  await using client = connect(urls);
  const topic = client.topic(STREAMS);
  let tally: Tally | undefined;
  let result: LoadResult | undefined;
  const read = async (id: string): Promise<void> => {
    let next = 0;
    for await (const { value } of topic.output(id)) {
      const [index, dueUs] = String(value).split(' ');
      if (Number(index) !== next)
        throw new Error(`The reader of job ${id} got token ${index} instead of token ${next}.`);
      if (next++ < warmUpTokens) continue;
      if (tally === undefined) onStart();
      (tally ??= new Tally()).record(nowMs() - Number(dueUs) / 1000);
      // The rate excludes the time in which the jobs record their steps and are acked.
      if (tally.requests === ids.length * (tokens - warmUpTokens)) result = tally.result();
    }
    if (next !== tokens)
      throw new Error(`The reader of job ${id} got ${next} of ${tokens} tokens.`);
  };
  await Promise.all(ids.map(read));
  return result ?? new Tally().result();
}
