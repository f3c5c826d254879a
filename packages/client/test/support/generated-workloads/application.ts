/** The workers of a generated workload, which use the real SDK, and a record of what their handlers have done. */
import type { ReplaceableNode } from '@rrmq/test-support/replaceable-node';
import { type RrmqClient, connectWith } from '../../../src/client.ts';
import { parseOptions } from '../../../src/common/options.ts';
import { LeaseThread } from '../../../src/consuming/leases/lease-thread.web.ts';
import { Isolation } from '../../../src/consuming/running/isolation.ts';
import { type Delivery, Reject } from '../../../src/index.ts';
import { Process, type Simulation } from '../../e2e/simulator/simulation.ts';
import { SimulatedTransport } from '../../e2e/simulator/transport.ts';
import { Ledger } from './ledger.ts';
import type { Workload } from './workload.ts';

/** An address that is reserved for documentation. Nothing connects to it. */
const URL = 'http://192.0.2.1:7001';

const RESTART_MS = 3000;
const TIMEOUT_MS = 15_000;

/** The one of three tenants that a partial outage affects. */
export const UNLUCKY_TENANT = 'tenant-0';

const ERRORS = {
  outage: 'The provider is unavailable',
  declined: 'The card was declined',
  flaky: 'Try again',
};

export interface Order {
  readonly isDeclined: boolean;
}

/** One call of the payment provider. */
export interface Charge {
  readonly id: string;
  readonly atMs: number;
  readonly outcome: 'succeeded' | 'failed' | 'outage';
}

const ignore = (): void => undefined;

export class Application {
  /** The charges of the jobs that the outage concerns. */
  readonly charges: Charge[] = [];
  isBroken = false;
  readonly ledger: Ledger;
  readonly #simulation: Simulation;
  readonly #node: ReplaceableNode;
  readonly #workload: Workload;
  #worker:
    | { readonly process: Process; readonly startsAtMs: number; stop(): Promise<void> }
    | undefined;

  constructor(simulation: Simulation, node: ReplaceableNode, workload: Workload) {
    [this.#simulation, this.#node, this.#workload] = [simulation, node, workload];
    this.ledger = new Ledger(simulation, workload);
  }

  /** When the current worker starts or has started, if there is one. */
  get workerStartsAtMs(): number | undefined {
    return this.#worker?.startsAtMs;
  }

  connect(process: Process, worker?: string): RrmqClient {
    const server = { process: this.#simulation.main, accept: this.#node.accept };
    const transport = new SimulatedTransport(process, server, parseOptions({}).answerTimeoutMs);
    const ports = { transport, isolation: new Isolation(), thread: new LeaseThread() };
    return connectWith(ports, URL, { worker });
  }

  startWorker(afterMs = 0): void {
    const process = new Process(this.#simulation);
    const { concurrency, jobTimeoutMs } = this.#workload;
    const options = { concurrency, jobTimeoutMs, onError: ignore, onReceiveError: ignore };
    let stop = (): Promise<void> => Promise.resolve();
    this.#worker = { process, startsAtMs: this.#simulation.nowMs + afterMs, stop: () => stop() };
    process.after(afterMs, () => {
      const workers = this.#workload.outage === 'one-worker-fails' ? [0, 1, 2] : [0];
      const consumers = workers.map((worker) =>
        this.connect(process, `worker-${this.#simulation.nowMs}-${worker}`)
          .topic<Order>('orders')
          .consume((job) => this.#handle(job, () => this.#charge(job, process, worker)), options),
      );
      for (const consumer of consumers) consumer.done.catch(ignore);
      stop = () =>
        Promise.all(consumers.map((each) => each.stop({ timeoutMs: 200_000 }))).then(ignore);
    });
  }

  killWorker(): void {
    this.#worker?.process.exit();
    this.ledger.killWorker();
    this.#worker = undefined;
  }

  crash(): void {
    if (this.#worker === undefined) return;
    this.killWorker();
    this.startWorker(RESTART_MS);
  }

  /** Starts a new worker, and lets the old one finish its jobs. */
  deploy(): void {
    const old = this.#worker;
    if (old === undefined) return;
    old.process.after(0, () => void old.stop().then(() => old.process.exit(), ignore));
    this.startWorker(RESTART_MS);
  }

  async #handle(job: Delivery<Order>, charge: () => Promise<void>): Promise<void> {
    this.ledger.start(job.id);
    try {
      await this.#fulfill(job, charge);
      this.ledger.end(job.id, false);
    } catch (error) {
      const { message } = error as Error;
      const isFinal =
        job.isLastAttempt || message === ERRORS.declined || this.#workload.handler !== 'plain';
      if (isFinal && Object.values(ERRORS).includes(message)) this.ledger.end(job.id, true);
      throw error;
    }
  }

  async #fulfill(job: Delivery<Order>, charge: () => Promise<void>): Promise<void> {
    const { handler, sleepMs, maxFailures, backoffMs } = this.#workload;
    if (handler === 'plain') return charge();
    await job.step('reserve', () => 'reserved');
    const backoff = { initialMs: backoffMs, maxMs: 2 * backoffMs };
    await (handler === 'steps'
      ? job.step('charge', charge)
      : job.step('charge', charge, { maxFailures, backoff }));
    if (sleepMs === 0) return undefined;
    this.ledger.wait(job.id, sleepMs);
    return job.sleep('delivery', sleepMs);
  }

  #isConcerned(job: Delivery<Order>, worker: number): boolean {
    const { outage, failingShare } = this.#workload;
    if (outage === 'name-fails') return job.name === 'checkout';
    if (outage === 'tenant-fails') return job.key === UNLUCKY_TENANT;
    if (outage === 'one-worker-fails') return worker === 0;
    if (outage === 'share-fails') return this.#simulation.random.chance(failingShare);
    return outage !== 'tenant-expires' && outage !== 'slow-growth';
  }

  async #charge(job: Delivery<Order>, process: Process, worker: number): Promise<void> {
    const { outage, runMs, reportsProgress, flaky, handler, pauseMs } = this.#workload;
    const isConcerned = this.#isConcerned(job, worker);
    const fail = (error: Error): never => {
      this.ledger.attempt(job, true);
      if (handler !== 'plain') this.ledger.wait(job.id, 0);
      throw error;
    };
    if (this.isBroken && outage === 'slow-growth') await process.sleep(1.2 * pauseMs + 1000);
    const note = (outcome: Charge['outcome']): void => {
      if (isConcerned) this.charges.push({ id: job.id, atMs: this.#simulation.nowMs, outcome });
    };
    if (this.isBroken && isConcerned && outage !== 'worker-dies') {
      if (outage === 'all-time-out') await process.sleep(TIMEOUT_MS);
      note('outage');
      if (outage === 'worker-crashes') this.crash();
      if (outage !== 'worker-crashes' && outage !== 'handler-hangs') fail(new Error(ERRORS.outage));
      while (this.isBroken) await process.sleep(1000);
    }
    if (job.body.isDeclined || this.#simulation.random.chance(flaky)) {
      note('failed');
      fail(job.body.isDeclined ? new Reject(ERRORS.declined) : new Error(ERRORS.flaky));
    }
    for (const part of [0, 50]) {
      if (reportsProgress) await job.progress(part);
      await process.sleep(runMs / 2);
    }
    note('succeeded');
    this.ledger.attempt(job, false);
  }
}
