import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type Topic } from '@rrmq/client';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { findFreePorts } from '../../cluster/server-process.ts';
import { namesOf } from '../../flags.ts';
import { Worker } from '../../load/worker.ts';
import { poll } from '../../waiting.ts';
import type { Account } from '../ledger.ts';
import { type Load, type Trial, untilConsumed } from '../trial.ts';
import type { JobBody } from './job-worker.ts';

/** The lease is short, because the jobs of a frozen or crashed worker have to wait for it. */
const SETTINGS = {
  leaseMs: 3000,
  maxFailures: 100,
  backoff: { initialMs: 1, maxMs: 1 },
  retention: { completedMs: 600_000 },
};
const CALL_EVERY_MS = 100;
/** Bounds the load while the calls are stuck. */
const PENDING_MAX = 500;
const CALL_LIMITS = { timeoutMs: 120_000 };

/** The ways in which the application uses a job. Each resolves to the job's number. */
const CALLS = {
  publish: async (topic, number) => {
    await topic.publish({ number, workMs: 0 });
    return number;
  },
  wait: (topic, number) => topic.publishAndWait({ number, workMs: workMs(number) }, CALL_LIMITS),
  watch: async (topic, number) => {
    const { id } = await topic.publish({ number, workMs: workMs(number) });
    let last: unknown;
    for await (const { result } of topic.watch(id, CALL_LIMITS)) last = result;
    return last;
  },
} satisfies Record<string, (topic: Topic<JobBody>, number: number) => Promise<unknown>>;
type CallName = keyof typeof CALLS;

/** Makes half of the jobs slow, so that a fault meets running handlers and parked waits. */
const workMs = (number: number): number => (number % 2) * 300;

interface Call {
  readonly name: CallName;
  readonly startedMs: number;
  /** When the call ended, less the time that the handler had to work. */
  endedMs: number;
}

/** How a fault affected one kind of call. */
interface Stall {
  readonly name: CallName;
  /** The time from the fault until the end of the first call that started after it. */
  readonly resumedMs: number;
  readonly longestMs: number;
}

/** Producers, waits, watches and two worker processes with default options, which reach the nodes through gateways. */
export class Application implements Load {
  readonly gateways: readonly TestProxy[];
  readonly #trial: Trial;
  readonly #account: Account;
  readonly #journal: string;
  readonly #workers: Worker[] = [];
  readonly #pending = new Set<Call>();
  readonly #stops: (() => Promise<void>)[] = [];
  #observed: Call[] | undefined;

  private constructor(trial: Trial, gateways: readonly TestProxy[]) {
    this.gateways = gateways;
    this.#trial = trial;
    this.#account = trial.ledger.open('application');
    this.#journal = join(trial.run.folder('application'), 'journal');
    writeFileSync(this.#journal, '');
  }

  static async start(trial: Trial): Promise<Application> {
    const { run, cluster } = trial;
    const ports = (await findFreePorts(cluster.urls.length)).map(({ port }) => port);
    const gateways = await TestProxy.startAll(cluster.urls, ports);
    for (const gateway of gateways) run.defer(() => gateway[Symbol.dispose]());
    const application = new Application(trial, gateways);
    await cluster.createTopics([application.#account.topic], SETTINGS);
    await Promise.all([application.addWorker(), application.addWorker()]);
    for (const name of namesOf(CALLS)) application.#startCalls(name);
    await application.observe();
    return application;
  }

  async addWorker(): Promise<void> {
    const worker = new Worker(this.#trial.run);
    this.#workers.push(worker);
    const settings = { urls: this.#urls, topic: this.#account.topic, journal: this.#journal };
    await worker.call('startJobWorker', settings);
  }

  /** Sends a signal to the oldest worker process. */
  signalWorker(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    const worker = signal === 'SIGKILL' ? this.#workers.shift() : this.#workers[0];
    if (worker !== undefined && worker.pid > 0) process.kill(worker.pid, signal);
  }

  /** Waits until every kind of call works again, and until the calls that were made in the meantime have ended. */
  async observe(): Promise<Stall[]> {
    const faultMs = performance.now();
    const calls = (this.#observed = [...this.#pending]);
    const measure = (name: CallName): Stall => {
      const own = calls.filter((call) => call.name === name);
      const later = own.filter(({ startedMs }) => startedMs >= faultMs);
      return {
        name,
        resumedMs: Math.min(...later.map(({ endedMs }) => endedMs - faultMs)),
        longestMs: Math.max(
          ...own.map(({ startedMs, endedMs }) => endedMs - Math.max(startedMs, faultMs)),
        ),
      };
    };
    const stalls = () => namesOf(CALLS).map(measure);
    await poll('the calls to resume', () =>
      stalls().every(({ resumedMs }) => resumedMs < Infinity),
    );
    // Calls that start while earlier ones are stuck can still meet a dead connection.
    await this.#untilEnded([...calls]);
    this.#observed = undefined;
    await this.#untilEnded(calls);
    return stalls();
  }

  async finish(): Promise<void> {
    await Promise.all(this.#stops.map((stop) => stop()));
    await untilConsumed(this.#trial.cluster, this.#account.topic);
    while (this.#workers.length > 0) this.signalWorker('SIGKILL');
    for (const [, number, sequence] of readFileSync(this.#journal, 'utf8').matchAll(
      /(\d+) (\d+)\n/g,
    ))
      this.#account.handled(Number(number), Number(sequence));
  }

  get #urls(): string[] {
    return this.gateways.map(({ url }) => url);
  }

  async #untilEnded(calls: readonly Call[]): Promise<void> {
    await poll('the calls to end', () => calls.every((call) => !this.#pending.has(call)));
  }

  /** Gives each kind of call its own client, so that no kind is rescued by another's retries. */
  #startCalls(name: CallName): void {
    const { run, options } = this.#trial;
    const client = connect(this.#urls, { timeoutMs: options.callSeconds * 1000 });
    const topic = client.topic<JobBody>(this.#account.topic);
    const timer = setInterval(() => {
      if (this.#pending.size < PENDING_MAX) void this.#call(name, topic);
    }, CALL_EVERY_MS);
    run.defer(() => clearInterval(timer));
    this.#stops.push(async () => {
      clearInterval(timer);
      await this.#untilEnded([...this.#pending]);
      await client.close();
    });
  }

  async #call(name: CallName, topic: Topic<JobBody>): Promise<void> {
    const { ledger } = this.#trial;
    const number = this.#account.sending();
    const call = { name, startedMs: performance.now(), endedMs: Infinity };
    this.#pending.add(call);
    this.#observed?.push(call);
    try {
      const result = await CALLS[name](topic, number);
      this.#account.confirmed(number);
      if (result !== number)
        ledger.note('wrong result', `${name} of job ${number} returned ${String(result)}`);
    } catch (error) {
      ledger.note('failed call', `${name} of job ${number}: ${String(error)}`);
    }
    call.endedMs = performance.now() - (name === 'publish' ? 0 : workMs(number));
    this.#pending.delete(call);
  }
}
