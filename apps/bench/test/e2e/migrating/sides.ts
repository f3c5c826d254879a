// A side is one scenario's queue in one system, with a handler that records what runs.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import type {
  HandleOptions,
  Handler,
  HandlerConsumer,
  PublishOptions,
  RrmqClient,
  Topic,
} from '@rrmq/client';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import type * as BullMq from 'bullmq';
import type PgBoss from 'pg-boss';
import type { Guide } from './guide.ts';

export const bullmq = createRequire(import.meta.url)('bullmq') as typeof BullMq;

/** A delay or a window that no scenario waits for. */
export const HOUR_MS = 3_600_000;

/** A job's payload. The job fails if its label starts with `bad`. */
export interface Data {
  readonly label: string;
}

/** Scenarios by the task in the first column of the guide. Both functions must resolve to `expected`. */
export type Scenarios<Peer> = Record<
  string,
  {
    readonly expected: unknown;
    readonly peer: (side: Peer) => Promise<unknown>;
    readonly rrmq: (side: RrmqSide) => Promise<unknown>;
  }
>;

export async function waitUntil(
  what: string,
  holds: () => boolean | Promise<boolean>,
): Promise<void> {
  await until(what, holds);
}

export abstract class Side<Options = never> implements AsyncDisposable {
  readonly name: string;
  /** The label of each attempt, in the order in which the attempts started. */
  readonly ran: string[] = [];
  /** The largest number of attempts that ran at the same time. */
  peak = 0;
  /** Ends the current hold. */
  release = (): void => undefined;
  #gate = Promise.resolve();
  #running = 0;
  readonly #cleanups: (() => Promise<unknown>)[] = [];

  constructor(name: string) {
    this.name = name;
  }

  /** Adds a job and returns its ID. */
  abstract add(label: string, options?: Options): Promise<string>;
  /** Starts a worker that passes each job to `run`. */
  abstract work(): unknown;
  /** Counts the unfinished jobs. */
  abstract pending(): Promise<number>;
  /** Waits until a job is delayed, makes it ready, and returns its delay in milliseconds. */
  abstract skipBackoff(id: string): Promise<number>;

  async run({ label }: Data): Promise<string> {
    this.ran.push(label);
    this.#running += 1;
    this.peak = Math.max(this.peak, this.#running);
    await this.#gate;
    this.#running -= 1;
    if (label.startsWith('bad')) throw new Error(`${label} failed`);
    return label.toUpperCase();
  }

  /** Keeps attempts running until `release` is called. */
  hold(): void {
    this.#gate = new Promise((resolve) => {
      this.release = resolve;
    });
  }

  async started(count: number): Promise<void> {
    await waitUntil(`${count} attempts start in ${this.name}`, () => this.ran.length >= count);
  }

  /** Waits until at most `left` jobs are unfinished, and returns what ran. */
  async finish(left = 0): Promise<string[]> {
    await waitUntil(`the jobs of ${this.name} finish`, async () => (await this.pending()) <= left);
    return [...this.ran];
  }

  defer(cleanup: () => Promise<unknown>): void {
    this.#cleanups.unshift(cleanup);
  }

  /** Runs a worker in its own process, and records the crash when its handler kills that process. */
  protected async runUntilKilled(program: (handler: string) => string): Promise<void> {
    const code = program(`() => process.kill(process.pid, 'SIGKILL')`);
    const child = spawn(process.execPath, ['--eval', code], {
      cwd: new URL('.', import.meta.url),
      stdio: ['ignore', 'ignore', 'inherit'],
      timeout: PATIENCE_MS,
    });
    await once(child, 'exit');
    if (child.signalCode === 'SIGKILL') this.ran.push('crash');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.release();
    for (const cleanup of this.#cleanups) await cleanup();
  }
}

export class BullSide extends Side<BullMq.JobsOptions> {
  readonly connection: { readonly host: string; readonly port: number };
  readonly queue: BullMq.Queue<Data, string>;

  constructor(name: string, port: number) {
    super(name);
    this.connection = { host: '127.0.0.1', port };
    this.queue = new bullmq.Queue<Data, string>(name, { connection: this.connection });
    this.defer(() => this.queue.close());
  }

  async add(label: string, options?: BullMq.JobsOptions): Promise<string> {
    return (await this.queue.add('job', { label }, options)).id ?? '';
  }

  work(
    options: Partial<BullMq.WorkerOptions> = {},
    handler: BullMq.Processor<Data, string> = (job) => this.run(job.data),
  ): BullMq.Worker<Data, string> {
    const all = { connection: this.connection, ...options };
    const worker = new bullmq.Worker<Data, string>(this.name, handler, all);
    this.defer(() => worker.close());
    return worker;
  }

  pending(): Promise<number> {
    const states = ['waiting', 'prioritized', 'delayed', 'active', 'waiting-children'] as const;
    return this.queue.getJobCountByTypes(...states);
  }

  job(id: string): Promise<BullMq.Job<Data, string>> {
    return until(`job ${id} exists`, () => this.queue.getJob(id));
  }

  async labels(state: BullMq.JobType): Promise<string[]> {
    return (await this.queue.getJobs(state)).map(({ data }) => data.label).toSorted();
  }

  async skipBackoff(id: string): Promise<number> {
    await waitUntil('a backoff', async () => (await this.queue.getJobState(id)) === 'delayed');
    const job = await this.job(id);
    const { delay } = job;
    await job.promote();
    return delay;
  }

  crash(options: Partial<BullMq.WorkerOptions>): Promise<void> {
    const all = JSON.stringify({ connection: this.connection, ...options });
    return this.runUntilKilled(
      (handler) => `new (require('bullmq').Worker)('${this.name}', ${handler}, ${all})`,
    );
  }
}

export class BossSide extends Side<PgBoss.SendOptions> {
  readonly boss: PgBoss;

  constructor(name: string, boss: PgBoss) {
    super(name);
    this.boss = boss;
  }

  configure(options: Omit<PgBoss.Queue, 'name'>): Promise<void> {
    return this.boss.updateQueue(this.name, { name: this.name, ...options });
  }

  async add(label: string, options: PgBoss.SendOptions = {}): Promise<string> {
    return (await this.boss.send(this.name, { label }, options)) ?? '';
  }

  async work(): Promise<void> {
    this.defer(() => this.boss.offWork(this.name));
    await this.boss.work<Data>(this.name, async ([job]) => job && this.run(job.data));
  }

  pending(): Promise<number> {
    return this.boss.getQueueSize(this.name, { before: 'completed' });
  }

  async skipBackoff(id: string): Promise<number> {
    const job = await until('a backoff', async () => {
      const found = await this.boss.getJobById(this.name, id);
      return found?.state === 'retry' && found.startAfter > new Date() ? found : undefined;
    });
    await this.boss
      .getDb()
      .executeSql('UPDATE pgboss.job SET start_after = now() WHERE id = $1', [id]);
    return job.startAfter.getTime() - job.startedOn.getTime();
  }
}

interface Node {
  readonly client: RrmqClient;
  readonly url: string;
}

/** A topic that has the settings, and whose workers have the options, with which the guide starts. */
export class RrmqSide extends Side<PublishOptions> {
  readonly client: RrmqClient;
  readonly topic: Topic<Data, string>;
  readonly #url: string;
  readonly #options: object;

  private constructor(name: string, { client, url }: Node, options: object) {
    super(name);
    this.client = client;
    this.topic = client.topic<Data, string>(name);
    this.#url = url;
    this.#options = options;
  }

  static async open(name: string, node: Node, { settings, options }: Guide): Promise<RrmqSide> {
    await node.client.topics.create(name, settings);
    return new RrmqSide(name, node, options);
  }

  async configure(settings: Parameters<RrmqClient['topics']['update']>[1]): Promise<void> {
    await this.client.topics.update(this.name, settings);
  }

  async add(label: string, options?: PublishOptions): Promise<string> {
    return (await this.topic.publish({ label }, options)).id;
  }

  work(
    options: HandleOptions<Data> = {},
    handler: Handler<Data, string> = (job) => this.run(job.body),
  ): HandlerConsumer<Data> {
    const all = { ...this.#options, onError: () => undefined, ...options };
    const consumer = this.topic.consume(handler, all);
    this.defer(() => consumer.stop());
    return consumer;
  }

  async pending(): Promise<number> {
    const { stats } = await this.client.topics.get(this.name);
    return stats.ready + stats.delayed + stats.leased + (stats.waiting ?? 0);
  }

  async labels(state: 'ready' | 'completed' | 'dead'): Promise<string[]> {
    const labels: string[] = [];
    for await (const { body } of this.topic.peek({ state })) labels.push(body.label);
    return labels.toSorted();
  }

  async skipBackoff(id: string): Promise<number> {
    await waitUntil('a backoff', async () => (await this.topic.message(id)).state === 'delayed');
    const { until: retryAt, history } = await this.topic.message(id);
    await this.topic.change(id, { delayMs: 0 });
    return Date.parse(retryAt ?? '') - Date.parse(history.at(-1)?.at ?? '');
  }

  crash(options: HandleOptions<Data>): Promise<void> {
    const topic = `require('@rrmq/client').connect('${this.#url}').topic('${this.name}')`;
    return this.runUntilKilled(
      (handler) => `${topic}.consume(${handler}, ${JSON.stringify(options)})`,
    );
  }
}
