/** Real workers on a lightly used topic, in the worker simulator. All times are simulated milliseconds. */
import type { HandleOptions, HandlerConsumer, Delivery, RrmqClient } from '@rrmq/client';
import { SimulatedCluster } from '../../e2e/simulator/cluster.ts';
import { Process, Simulation } from '../../e2e/simulator/simulation.ts';
import type { SimulatedTransport } from '../../e2e/simulator/transport.ts';

/** A worker process, and what it has done. */
class Worker {
  readonly process: Process;
  readonly transport: SimulatedTransport;
  readonly requests: string[] = [];
  readonly deliveries: number[] = [];
  /** The time from the end of each handler to the confirmation of its ack. */
  readonly confirmedAfterMs: number[] = [];
  readonly retriedAtMs: number[] = [];
  consumer: HandlerConsumer<number> | undefined;

  constructor(cluster: SimulatedCluster, options: HandleOptions<number>, handlerMs: number) {
    const { simulation } = cluster;
    this.process = new Process(simulation);
    const onRetry = (): void => void this.retriedAtMs.push(simulation.nowMs);
    const { client, transport } = cluster.connect(this.process, { onRetry });
    this.transport = transport;
    transport.onTraffic = (stage, { name }) => {
      if (stage === 'sent') this.requests.push(name);
    };
    let endedMs = 0;
    const handle = async (job: Delivery<number>): Promise<void> => {
      this.deliveries.push(job.deliveries);
      if (handlerMs > 0) await this.process.sleep(handlerMs);
      endedMs = simulation.nowMs;
    };
    const onCompleted = (): void => void this.confirmedAfterMs.push(simulation.nowMs - endedMs);
    this.process.after(0, () => {
      this.consumer = client.topic<number>('jobs').consume(handle, { ...options, onCompleted });
    });
  }

  /** Runs `work` in the worker's process, and returns how long it took. */
  time(work: (consumer: HandlerConsumer<number>) => unknown): Promise<number> {
    const { simulation } = this.process;
    const startedMs = simulation.nowMs;
    return new Promise((resolve) => {
      const run = async (): Promise<void> => {
        if (this.consumer !== undefined) await work(this.consumer);
        simulation.main.after(0, () => resolve(simulation.nowMs - startedMs));
      };
      this.process.after(0, () => void run());
    });
  }
}

interface Scene {
  readonly simulation: Simulation;
  readonly operator: RrmqClient;
  readonly sleep: (ms: number) => Promise<void>;
  readonly publish: () => Promise<unknown>;
  /** Starts a worker, and resolves when it is idle. */
  readonly start: (options?: HandleOptions<number>, handlerMs?: number) => Promise<Worker>;
}

function simulate<Result>(act: (scene: Scene) => Promise<Result>): Promise<Result> {
  const simulation = new Simulation(1);
  return simulation.run(async () => {
    const cluster = await SimulatedCluster.start(simulation);
    const operator = cluster.connect(simulation.main, {}).client;
    await operator.topics.put('jobs', {});
    const sleep = (ms: number): Promise<void> => simulation.main.sleep(ms);
    const start: Scene['start'] = async (options = {}, handlerMs = 0) => {
      const worker = new Worker(cluster, options, handlerMs);
      await sleep(500);
      worker.requests.length = 0;
      return worker;
    };
    const publish = (): Promise<unknown> => operator.topic('jobs').publish(1);
    const result = await act({ simulation, operator, sleep, publish, start });
    cluster.node.close();
    return result;
  });
}

const runLoneJobs = (concurrency: number, handlerMs: number) =>
  simulate(async ({ sleep, publish, start }) => {
    const worker = await start({ concurrency }, handlerMs);
    for (let job = 0; job < 20; job++) await Promise.all([publish(), sleep(300)]);
    const { requests, confirmedAfterMs } = worker;
    const slowestMs = Math.max(...confirmedAfterMs);
    return { acked: confirmedAfterMs.length, requests: requests.length, slowestMs };
  });

const runBatches = () =>
  simulate(async ({ operator, sleep, start }) => {
    const worker = await start({ concurrency: 20 });
    const batch = [1, 2, 3].map((body) => ({ body }));
    for (let round = 0; round < 20; round++)
      await Promise.all([operator.topic('jobs').publishMany(batch), sleep(300)]);
    return { acked: worker.confirmedAfterMs.length, requests: worker.requests.length };
  });

const idle = () =>
  simulate(async ({ sleep, publish, start }) => {
    const worker = await start();
    await sleep(120_000);
    const requests = [...worker.requests];
    await publish();
    await sleep(50);
    return { requests, deliveries: worker.deliveries, retries: worker.retriedAtMs.length };
  });

/** Publishes a job shortly after the longest-waiting worker has become unable to run it. */
const loseWorker = (
  lose: (worker: Worker, scene: Scene) => unknown,
  options?: HandleOptions<number>,
) =>
  simulate(async (scene) => {
    const [first, second] = [await scene.start(options, 0), await scene.start()];
    await lose(first, scene);
    await scene.sleep(2100);
    await scene.publish();
    await scene.sleep(50);
    return { first: first.deliveries, second: second.deliveries };
  });

const freezeNode = () =>
  simulate(async ({ simulation, sleep, publish, start }) => {
    const worker = await start();
    // The request has outlived the client's timeout by now.
    await sleep(45_000);
    const frozenMs = simulation.nowMs;
    simulation.main.freeze(4000);
    await sleep(6000);
    await publish();
    await sleep(50);
    const noticedAfterMs = (worker.retriedAtMs[0] ?? Infinity) - frozenMs;
    return { noticedAfterMs, deliveries: worker.deliveries };
  });

/** Returns how long a call takes while the node holds the request that carried the worker's last ack. */
const timeCall = (call: (consumer: HandlerConsumer<number>) => unknown) =>
  simulate(async ({ sleep, publish, start }) => {
    const worker = await start();
    await publish();
    await sleep(3000);
    return worker.time(call);
  });

const addLimit = () =>
  simulate(async ({ operator, sleep, start }) => {
    const worker = await start();
    await operator.topics.put('jobs', { concurrency: 1 });
    await sleep(3000);
    return worker.requests.length;
  });

const mishandleInterims = () =>
  simulate(async ({ sleep, publish, start }) => {
    const worker = await start();
    worker.transport.stallsAtInterims = true;
    for (let job = 0; job < 100; job++) await Promise.all([publish(), sleep(1500)]);
    return { acked: worker.confirmedAfterMs.length, retries: worker.retriedAtMs.length };
  });

export async function observeAll() {
  return {
    instantJobs: await runLoneJobs(20, 0),
    slowJobs: await runLoneJobs(1, 100),
    slowJobsWithFreeSlots: await runLoneJobs(20, 100),
    batches: await runBatches(),
    idle: await idle(),
    frozenWorker: await loseWorker((worker) => worker.process.freeze(60_000)),
    pausedWorker: await loseWorker((worker) => worker.time((consumer) => consumer.pause())),
    frozenNode: await freezeNode(),
    stopMs: await timeCall((consumer) => consumer.stop()),
    pauseMs: await timeCall((consumer) => consumer.pause()),
    mishandledInterims: await mishandleInterims(),
    requestsAfterLimit: await addLimit(),
  };
}
