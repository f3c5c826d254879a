import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  connect,
  type Delivery,
  RetryLater,
  type RrmqClient,
  type Topic,
  type TopicSettings,
} from '@rrmq/client';
import { SimRandom } from '@rrmq/raft/testing';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

// Each trial runs random consumers on its own topic of a real node. Set RRMQ_SEED to run the trials from another seed.
const FIRST_SEED = Number(process.env['RRMQ_SEED'] ?? 1);
const SEEDS = Array.from({ length: 24 }, (_, index) => FIRST_SEED + index);

const LEASE_MS = 6000;
const MAX_FAILURES = 3;
const KEYS = ['a', 'b', 'c'] as const;

/** The limits of a trial. A quota is a rate that does not refill during the test. */
interface Limits {
  readonly scope: 'topic' | 'key';
  readonly quota: number | undefined;
  readonly concurrency: number | undefined;
}

interface Job {
  readonly number: number;
  readonly key: string;
  readonly runs: Run[];
}

/** One call of a handler. */
interface Run {
  readonly signal: AbortSignal;
  /** How the handler ended, or `undefined` if it is still running. */
  end: 'returned' | 'threw' | undefined;
}

const THROWN: readonly [() => unknown, ...(() => unknown)[]] = [
  () => new Error('plain', { cause: new Error('cause') }),
  () => new Error('x'.repeat(100_000)),
  () => Object.assign(new Error(), { message: 7 }),
  (): unknown => runInNewContext('new TypeError("from another realm")'),
  () => new RetryLater(Number.NaN),
  () => undefined,
  () => null,
  () => 0,
  () => Symbol('thrown'),
  (): unknown => Object.create(null),
  () => new Proxy({}, { get: failToRead, getPrototypeOf: failToRead }),
];

function failToRead(): never {
  throw new Error('This value cannot be inspected.');
}

type Wrap = (work: Promise<void>) => unknown;

/** The kinds of promise that a handler can return. */
const WRAPS: readonly [Wrap, ...Wrap[]] = [
  (work) => work,
  runInNewContext('async (work) => { await work; }') as Wrap,
  runInNewContext('(work) => ({ __proto__: null, then: work.then.bind(work) })') as Wrap,
];

const isActive = ({ end, signal }: Run): boolean => end === undefined && !signal.aborted;
const hasSucceeded = ({ end, signal }: Run): boolean => end === 'returned' && !signal.aborted;
const hasFailed = ({ end, signal }: Run): boolean =>
  signal.aborted ? (signal.reason as Error).name === 'TimeoutError' : end === 'threw';
const isFinished = ({ runs }: Job): boolean =>
  runs.some(hasSucceeded) || runs.filter(hasFailed).length === MAX_FAILURES;
const runsOf = (jobs: readonly Job[]): Run[] => jobs.flatMap(({ runs }) => runs);

function settingsOf({ scope, quota, concurrency }: Limits): TopicSettings {
  const rate = quota === undefined ? null : { limit: 1, periodMs: 86_400_000, burst: quota };
  const limits = { rate, concurrency: concurrency ?? null };
  return {
    leaseMs: LEASE_MS,
    maxFailures: MAX_FAILURES,
    backoff: { initialMs: 0, maxMs: 0 },
    ...(scope === 'key' ? { keys: limits } : { ...limits, keys: { concurrency: null } }),
  };
}

class Trial {
  readonly violations: string[] = [];
  readonly #random: SimRandom;
  readonly #topic: Topic<number>;
  readonly #limits: Limits;
  readonly #jobs: readonly Job[];
  /** The groups of jobs that share a limit. */
  readonly #groups: readonly (readonly Job[])[];
  readonly #over = new AbortController();

  constructor(seed: number) {
    const random = new SimRandom(seed);
    this.#random = random;
    this.#topic = client.topic(`seed-${seed}`);
    this.#limits = {
      scope: random.pick(['topic', 'key']),
      quota: random.chance(0.5) ? random.between(3, 16) : undefined,
      concurrency: random.chance(0.4) ? random.between(1, 4) : undefined,
    };
    this.#jobs = Array.from({ length: random.between(8, 20) }, (_, number) => ({
      number,
      key: random.pick(KEYS),
      runs: [],
    }));
    const byKey = KEYS.map((key) => this.#jobs.filter((job) => job.key === key));
    this.#groups = this.#limits.scope === 'key' ? byKey : [this.#jobs];
  }

  async run(): Promise<void> {
    const { quota = Infinity } = this.#limits;
    await client.topics.create(this.#topic.name, settingsOf(this.#limits));
    await this.#topic.publishMany(this.#jobs.map(({ number, key }) => ({ body: number, key })));
    const workers = Array.from({ length: this.#random.between(1, 3) }, () => this.#work());
    const isDone = (group: readonly Job[]): boolean =>
      group.every(isFinished) || runsOf(group).length >= quota;
    try {
      await until('every job that the limits allow has run', () => this.#groups.every(isDone));
    } finally {
      this.#over.abort();
      await Promise.all(workers);
    }
    await this.#checkResults();
  }

  /** Runs one consumer after another, and stops each at a random time. The last one runs until the trial ends. */
  async #work(): Promise<void> {
    const random = this.#random;
    const { signal } = this.#over;
    for (let stops = random.between(0, 4); !signal.aborted; stops--) {
      const options = {
        prefetch: random.pick([undefined, undefined, 0, 1, 5, 100]),
        leaseMs: random.pick([undefined, LEASE_MS]),
        onError: () => undefined,
      };
      const stopped =
        stops === 0 ? once(signal, 'abort') : delay(random.pick([0, 10, 50, 200, 800]));
      if (random.chance(0.2)) {
        const loop = this.#topic.consume(options);
        await Promise.all([this.#iterate(loop), stopped.then(() => loop.stop())]);
        continue;
      }
      const concurrency = random.between(1, 5);
      const handler = (delivery: Delivery<number>): unknown => this.#handle(delivery, true);
      const consumer = this.#topic.consume(handler, { ...options, concurrency, jobTimeoutMs: 700 });
      await stopped;
      // A stop that times out may discard a response, which uses up a quota without starting a job.
      const isForced = this.#limits.quota === undefined && random.chance(0.5);
      await consumer.stop({ timeoutMs: isForced ? random.between(0, 20) : undefined });
    }
  }

  async #iterate(loop: AsyncIterable<Delivery<number>>): Promise<void> {
    const acks: Promise<void>[] = [];
    for await (const delivery of loop) {
      try {
        await this.#handle(delivery, false);
        acks.push(delivery.ack());
      } catch (error) {
        await delivery.nack({ reason: error });
      }
    }
    // `stop` does not wait for the loop's last iteration, so that ack may still be in flight.
    await Promise.all(acks);
  }

  #handle(delivery: Delivery<number>, mayHang: boolean): unknown {
    const random = this.#random;
    const run = this.#begin(delivery);
    const finish = (): void => {
      run.end = random.chance(0.35) ? 'threw' : 'returned';
      if (run.end === 'threw') throw random.pick(THROWN)();
    };
    if (random.chance(0.2)) return finish();
    if (mayHang && random.chance(0.04)) return new Promise(() => undefined);
    // A job of 600 ms is slow enough to make a consumer release what it has prefetched.
    const ms = random.chance(0.06) ? 600 : random.between(0, 20);
    const { signal } = run;
    const waiting = delay(ms, undefined, random.chance(0.5) ? { signal } : {});
    return random.pick(WRAPS)(waiting.catch(() => undefined).then(finish));
  }

  /** Records the start of a handler, and checks the rules that apply at that moment. */
  #begin({ body, attempt, signal }: Delivery<number>): Run {
    const { concurrency = Infinity } = this.#limits;
    const group = this.#groups.find((jobs) => jobs.some(({ number }) => number === body)) ?? [];
    const runs = this.#jobs[body]?.runs ?? [];
    this.#check(!runs.some(isActive), `job ${body} runs twice without an aborted signal`);
    this.#check(!runs.some(hasSucceeded), `job ${body} runs again after it succeeded`);
    this.#check(
      attempt === runs.filter(hasFailed).length + 1,
      `job ${body} has attempt ${attempt}`,
    );
    this.#check(runsOf(group).filter(isActive).length < concurrency, 'too many jobs run at once');
    const run = { signal, end: undefined };
    runs.push(run);
    return run;
  }

  async #checkResults(): Promise<void> {
    const left = new Set<number>();
    for await (const { body } of this.#topic.peek({ state: 'all' })) left.add(body);
    for (const { number, runs } of this.#jobs) {
      const isAcked = !left.has(number);
      this.#check(isAcked === runs.some(hasSucceeded), `job ${number} has acked: ${isAcked}`);
    }
    const { quota } = this.#limits;
    if (quota === undefined) return;
    const { delivered } = (await client.topics.get(this.#topic.name)).stats;
    this.#check(delivered === runsOf(this.#jobs).length, 'a message was leased but never started');
    for (const group of this.#groups)
      this.#check(runsOf(group).length <= quota, 'a quota is exceeded');
    for (const key of KEYS) {
      const started = this.#jobs
        .filter((job) => job.key === key)
        .map(({ runs }) => runs.length > 0);
      const isOldestFirst = started.every((each, index) => !each || started[index - 1] !== false);
      this.#check(isOldestFirst, `the quota skipped an older job of key ${key}`);
    }
  }

  #check(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(violation);
  }
}

let cluster: TestCluster;
let client: RrmqClient;
const results = new Map<number, Promise<readonly unknown[]>>();

async function violationsOf(seed: number): Promise<readonly unknown[]> {
  const trial = new Trial(seed);
  await trial.run().catch((error: unknown) => trial.violations.push(String(error)));
  return trial.violations;
}

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  // A receive request that is abandoned on a busy machine would use up a quota without starting a job.
  client = connect(cluster.urls, { answerTimeoutMs: 30_000 });
  // The trials mostly wait, so they all run at the same time.
  for (const seed of SEEDS) results.set(seed, violationsOf(seed));
});

afterAll(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

it.each(SEEDS)(
  'Random consumers ack only successes, never overlap and respect limits (seed %i)',
  async (seed) => {
    expect(await results.get(seed)).toEqual([]);
  },
);
