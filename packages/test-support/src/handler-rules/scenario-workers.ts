import { TestProxy } from '../test-proxy.ts';
import { FullDisk } from './full-disk.ts';
import type { Host } from './host.ts';
import { createLimiter } from './limiter.ts';
import { OutdatedCluster } from './outdated-cluster.ts';
import type { Scenario, WorkerSpec } from './scenario.ts';
import { SlowDeliveries } from './slow-deliveries.ts';
import type { Command, WorkerProcess, WorkerSetup } from './worker-process.ts';

/** A killed worker's job waits this long. A shorter lease could expire by accident on a busy machine. */
const SHORT_LEASE_MS = 8000;

/** Many processes that start at once can starve the queue until leases expire. */
const limitSpawning = createLimiter(2);

interface Worker {
  readonly process: WorkerProcess;
  readonly number: number;
  readonly isShared: boolean;
}

/** The workers of one scenario, with the effects and gates that they share. */
export class ScenarioWorkers implements Disposable {
  readonly effects: unknown[] = [];
  readonly proxy: TestProxy;
  readonly disk = new FullDisk();
  readonly deliveries = new SlowDeliveries();
  readonly outdated = new OutdatedCluster();
  readonly #host: Host;
  readonly #scenario: Scenario;
  readonly #prefix: string;
  /** Lets the leases of a dead worker expire at once, if the scenario has its own queue. */
  readonly #expireLeases: () => Promise<void>;
  readonly #openGates = new Set<string>();
  readonly #workers: Worker[] = [];
  #spec: WorkerSpec = {};
  #frozen: Worker | undefined;

  constructor(host: Host, scenario: Scenario, prefix: string, expireLeases: () => Promise<void>) {
    this.#expireLeases = expireLeases;
    this.proxy = new TestProxy(host.url);
    this.#host = host;
    this.#scenario = scenario;
    this.#prefix = prefix;
  }

  get errorOutput(): string {
    const processes = new Set(this.#workers.map(({ process }) => process));
    return [...processes].map(({ errorOutput }) => errorOutput).join('');
  }

  async start(spec: WorkerSpec): Promise<void> {
    this.#spec = { ...this.#spec, process: undefined, release: undefined, ...spec };
    if (spec.process === 'proxied')
      this.proxy.intercept = (each) =>
        (
          [this.outdated, this.deliveries].find((fault) => fault.appliesTo(each)) ?? this.disk
        ).intercept(each);
    const isDirect = spec.process === undefined || spec.process === 'own';
    const target = (isDirect ? this.#host : await this.proxy.listen()).url;
    await (spec.process === undefined ? this.#add(target) : limitSpawning(() => this.#add(target)));
  }

  /** Sends a command to the latest worker. */
  async perform(command: Command): Promise<void> {
    await this.#latest.process.perform(this.#latest.number, command);
  }

  async kill(): Promise<void> {
    await this.performAll({ kind: 'sync' });
    await this.#ownProcess().kill();
    await this.#expireLeases();
  }

  freeze(): void {
    this.#ownProcess().signal('SIGSTOP');
    this.#frozen = this.#latest;
  }

  thaw(): void {
    this.#frozen?.process.signal('SIGCONT');
    this.#frozen = undefined;
  }

  async setGate(gate: string, kind: 'open' | 'close'): Promise<void> {
    this.#openGates[kind === 'open' ? 'add' : 'delete'](gate);
    await this.performAll({ kind, gate });
  }

  /** Sends a command to every worker. A frozen worker performs it when it thaws. */
  async performAll(command: Command): Promise<void> {
    this.#frozen?.process.post(this.#frozen.number, command);
    const awake = this.#workers.filter((each) => each !== this.#frozen);
    await Promise.all(awake.map(({ process, number }) => process.perform(number, command)));
  }

  [Symbol.dispose](): void {
    for (const { process, number, isShared } of this.#workers) {
      if (isShared) process.post(number, { kind: 'begin-stop' });
      else process[Symbol.dispose]();
    }
    this.proxy[Symbol.dispose]();
  }

  get #latest(): Worker {
    const worker = this.#workers.at(-1);
    if (worker === undefined) throw new Error('The scenario has not started a worker.');
    return worker;
  }

  #ownProcess(): WorkerProcess {
    const { process, isShared } = this.#latest;
    if (isShared) throw new Error('This action needs "process": "own".');
    return process;
  }

  async #add(url: string): Promise<void> {
    const { release } = this.#spec;
    const isShared = this.#spec.process === undefined;
    // If the restart fails, the scenario's next command reports it.
    const restart = (): void =>
      void this.#expireLeases()
        .then(() => this.#add(url))
        .catch(() => undefined);
    const process = isShared ? this.#host.share(release) : this.#host.spawn(release, url, restart);
    const number = process.addWorker((effect) => this.effects.push(effect));
    this.#workers.push({ process, number, isShared });
    await process.perform(number, { kind: 'start', setup: this.#describe() });
  }

  #describe(): WorkerSetup {
    const awaitsExpiry = this.#spec.process === 'own' && this.#scenario.queue === undefined;
    const lease = awaitsExpiry ? { leaseMs: SHORT_LEASE_MS } : {};
    const others = Object.entries(this.#scenario.topics).filter(
      ([, { consumed }]) => consumed ?? true,
    );
    const consumers = [['main', this.#spec] as const, ...others].map(
      ([topic, { handler, handlers, schema, hooks, options }]: readonly [string, WorkerSpec]) => ({
        topic,
        handler,
        handlers,
        schema,
        hooks,
        options: { ...lease, ...options },
      }),
    );
    return {
      prefix: this.#prefix,
      consumers,
      sharedSlots: this.#spec.sharedSlots,
      effects: this.effects,
      openGates: [...this.#openGates],
    };
  }
}
