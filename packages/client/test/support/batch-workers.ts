/**
 * Runs batch workers in each SDK. A worker asks the test what to do with each batch, so that one
 * test describes the handlers of all SDKs. Python's side is `packages/python/tests/batch_worker.py`.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import {
  type BatchOptions,
  Reject,
  RetryLater,
  type Delivery,
  type RrmqClient,
  SharedSlots,
  Snooze,
} from '@rrmq/client';
import { ENGINES, type Engine } from '@rrmq/test-support/handler-rules/scenario';
import { until } from '@rrmq/test-support/until';

export const BATCH_ENGINES: readonly Engine[] =
  process.env['RRMQ_TEST_PYTHON'] === '1' ? ENGINES : ['typescript'];

const PYTHON = fileURLToPath(new URL('../../../python/', import.meta.url));
const FAILURE = 'The batch failed.';
const DELAY_MS = 600_000;

const fail = (error: Error): never => {
  throw error;
};

const ENDINGS = {
  returns: () => undefined,
  /** The handler returns without its work once all of its unsettled jobs are aborted. */
  hangs: () => undefined,
  throws: () => fail(new Error(FAILURE)),
  'throws-reject': () => fail(new Reject(FAILURE)),
  'throws-retry': () => fail(new RetryLater(DELAY_MS, FAILURE)),
  'throws-snooze': () => fail(new Snooze(DELAY_MS)),
  'throws-key-snooze': () => fail(new Snooze(DELAY_MS, { scope: 'key' })),
  'throws-topic-snooze': () => fail(new Snooze(DELAY_MS, { scope: 'topic' })),
  'returns-error': () => new Error(FAILURE),
  'returns-failures': () => [undefined, new Reject(FAILURE)],
  'returns-nested-failures': () => [[undefined], [new Error(FAILURE)]],
  'returns-unfinished': () => [new Promise(() => undefined)],
  'returns-data': () => [
    { status: 'rejected', order: 7 },
    { id: '7', status: 'failed' },
    { batchItemFailures: [] },
  ],
  'lists-last-item': (ids) => ({ batchItemFailures: [{ itemIdentifier: ids.at(-1) }] }),
  'lists-unknown-item': () => ({ batchItemFailures: [{}] }),
  'lists-last-as-failed': (ids) => [{ id: ids.at(-1), status: 'failed' }],
  'lists-last-as-dead': (ids) => [{ id: ids.at(-1), status: 'deadletter' }],
  'lists-second-in-both-forms': ([, id]) => [
    { id, status: 'failed' },
    { batchItemFailures: [{ itemIdentifier: id }] },
  ],
  'returns-all-jobs': (_, jobs) => jobs.toReversed(),
  'returns-first-job': (_, [first]) => first,
  'omits-last-job': (_, jobs) => jobs.slice(0, -1),
  'omits-first-job': (_, jobs) => jobs.slice(1),
  'blanks-last-job': (_, jobs) => [...jobs.slice(0, -1), undefined],
  'omits-last-job-in-a-set': (_, jobs) => new Set(jobs.slice(0, -1)),
  'omits-last-job-in-a-report': (_, jobs) => ({ sent: jobs.slice(0, -1).map((job) => ({ job })) }),
  'returns-no-entries': () => [],
  'returns-summary': (ids) => ({ inserted: ids.length }),
  'returns-blanks': (ids) => ids.map((_, at) => (at === 0 ? null : undefined)),
  'returns-settled-blanks': (ids) => Promise.allSettled(ids.map(() => Promise.resolve())),
  'returns-blanks-in-chunks': (ids) => ids.map(() => [undefined]),
  'returns-an-ack': (_, jobs) => jobs.map((job) => (job === jobs.at(-1) ? job.ack() : undefined)),
  'returns-vectors': (ids) => ids.map(() => [1, 2]),
  'returns-zeros': (ids) => ids.map(() => 0),
  'returns-one-value': (ids) => ids.map((_, at) => (at === 0 ? 'value' : undefined)),
  'returns-values-but-one': (ids) => ids.slice(1).map(() => 'value'),
  'returns-settled-values': (ids) => Promise.allSettled(ids.map(() => Promise.resolve(1))),
  'returns-values-in-chunks': (ids) => [ids.slice(0, 1), ids.slice(1)],
  'returns-values-in-many-chunks': (ids) => [...ids.map((id) => [id]), []],
  'returns-typed-array': (ids) => new Float32Array(ids.length),
  'returns-typed-chunks': (ids) => [new Float32Array(1), new Float32Array(ids.length - 1)],
  'returns-large-arrays': (ids) =>
    ids.map(() =>
      Object.assign(new Float32Array(1000), {
        [Symbol.iterator]: () => fail(new Error('The SDK must not copy a large array.')),
      }),
    ),
  'returns-values-by-id': (ids) => Object.fromEntries(ids.map((id) => [id, 1])),
  'returns-values-by-job': (_, jobs) => new Map(jobs.map((job) => [job, 1])),
  'returns-jobs-with-values': (_, jobs) => jobs.map((job) => [job, 1]),
} satisfies Record<string, (ids: readonly string[], jobs: readonly Delivery[]) => unknown>;

export type Ending = keyof typeof ENDINGS;

export interface BatchedJob {
  readonly id: string;
  readonly body: number;
  readonly key?: string | null | undefined;
  readonly deliveries: number;
}

/** What one call of a handler does, in this order. An ack has the result "result". */
export interface Plan {
  /** The cost that the handler reports for each job. */
  readonly cost?: Record<string, number>;
  readonly settle?: Record<string, 'ack' | 'nack' | 'release' | 'reject'>;
  readonly workMs?: number;
  readonly ending?: Ending;
}

export type Planner = (jobs: readonly BatchedJob[]) => Plan | Promise<Plan>;
export type SharedOptions = Pick<
  BatchOptions,
  'maxSize' | 'maxWaitMs' | 'byKey' | 'concurrency' | 'prefetch' | 'jobTimeoutMs'
> & {
  /** The workers of a host that have the same name here share their slots. */
  readonly slots?: { readonly name: number; readonly limit: number; readonly order?: string[] };
  /** Starts an ordinary handler, whose job the planner sees as a batch of one. */
  readonly isSingle?: boolean;
};

export interface BatchWorker {
  stop(options?: { timeoutMs?: number }): Promise<void>;
  pause(): Promise<void>;
  resume(): void;
}

export interface BatchHost extends Disposable {
  start(topic: string, options: SharedOptions, planner: Planner): Promise<BatchWorker>;
}

export function createBatchHost(
  engine: Engine,
  client: RrmqClient,
  urls: readonly string[],
): BatchHost {
  return engine === 'typescript' ? new LocalHost(client) : new PythonHost(engine, urls);
}

class LocalHost implements BatchHost {
  readonly #client: RrmqClient;
  readonly #slots: SharedSlots[] = [];

  constructor(client: RrmqClient) {
    this.#client = client;
  }

  async start(topic: string, options: SharedOptions, planner: Planner): Promise<BatchWorker> {
    const handle = async (jobs: Delivery<number>[]): Promise<unknown> => {
      const { cost, settle = {}, workMs = 0, ending = 'returns' } = await planner(jobs);
      for (const job of jobs) {
        if (cost !== undefined) job.reportCost(cost);
        const method = settle[job.id];
        if (method === 'ack') void job.ack({ result: 'result' });
        else if (method !== undefined) void job[method]();
      }
      await sleep(workMs);
      for (const { id, signal } of ending === 'hangs' ? jobs : [])
        if (!(id in settle || signal.aborted)) await once(signal, 'abort');
      return ENDINGS[ending](
        jobs.map(({ id }) => id),
        jobs,
      );
    };
    const { slots, isSingle = false, ...others } = options;
    const all = {
      ...others,
      slots:
        slots && (this.#slots[slots.name] ??= new SharedSlots(slots.limit, { order: slots.order })),
      onError: () => undefined,
      onReceiveError: () => undefined,
    };
    const source = this.#client.topic<number>(topic);
    return isSingle
      ? source.consume((job) => handle([job]), all)
      : source.consumeBatch(handle, all);
  }

  [Symbol.dispose](): void {
    // Closing the client stops the workers.
  }
}

type Report =
  | { readonly done: number; readonly error?: string }
  | { readonly worker: number; readonly call: number; readonly jobs: BatchedJob[] };

class PythonHost implements BatchHost {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #planners = new Map<number, Planner>();
  /** The error of each finished request, if it has one. */
  readonly #done = new Map<number, string | undefined>();
  #requests = 0;
  #log = '';

  constructor(engine: Engine, urls: readonly string[]) {
    this.#child = spawn('python3', [`${PYTHON}tests/batch_worker.py`, engine, urls.join(',')], {
      env: { ...process.env, PYTHONPATH: `${PYTHON}src` },
    });
    this.#child.stdin.on('error', (error) => (this.#log += error.message));
    this.#child.stderr.on('data', (text: Buffer) => (this.#log += text.toString()));
    createInterface(this.#child.stdout).on('line', (line) => {
      void this.#handle(JSON.parse(line) as Report);
    });
  }

  async start(topic: string, options: SharedOptions, planner: Planner): Promise<BatchWorker> {
    const worker = this.#planners.size;
    this.#planners.set(worker, planner);
    await this.#perform({ kind: 'start', worker, topic, options });
    return {
      stop: (stopOptions) => this.#perform({ kind: 'stop', worker, ...stopOptions }),
      pause: () => this.#perform({ kind: 'pause', worker }),
      resume: () => this.#send({ kind: 'resume', worker, id: ++this.#requests }),
    };
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }

  async #handle(report: Report): Promise<void> {
    if ('done' in report) this.#done.set(report.done, report.error);
    else {
      const plan = await this.#planners.get(report.worker)?.(report.jobs);
      this.#send({ kind: 'plan', call: report.call, plan });
    }
  }

  #send(request: object): void {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
  }

  async #perform(request: { readonly kind: string } & Record<string, unknown>): Promise<void> {
    const id = ++this.#requests;
    this.#send({ ...request, id });
    await until(`the worker performs "${request.kind}"`, () => {
      if (this.#child.killed || this.#child.exitCode !== null)
        throw new Error(`The worker exited.\n${this.#log}`);
      return this.#done.has(id);
    });
    const error = this.#done.get(id);
    if (error !== undefined) throw new Error(error);
  }
}
