/** Lets one real worker drain a backlog in the worker simulator, and counts its traffic. */
import type { Delivery, HandlerConsumer } from '@rrmq/client';
import { SimulatedCluster } from '../../e2e/simulator/cluster.ts';
import { Process, Simulation } from '../../e2e/simulator/simulation.ts';

export interface Workload {
  readonly jobs: number;
  readonly concurrency: number;
  /** The number of jobs that run at full speed between two stalls. Default: the worker never stalls. */
  readonly burst?: number;
  readonly stallsMax?: number;
  readonly isDurable?: boolean;
  /** A `stall` also delays the receive response in flight. A `pause` interrupts the consumer. */
  readonly disruption?: 'stall' | 'pause';
}

export interface Traffic {
  readonly deliveries: number;
  readonly receives: number;
}

export interface Drained extends Traffic {
  /** The number of jobs that started directly after a later one. */
  readonly swaps: number;
}

/** How long all handlers wait after a burst. */
const STALL_MS = 1000;

export function drain(workload: Workload): Promise<Drained> {
  const { jobs, concurrency, burst = Infinity, stallsMax = Infinity, disruption } = workload;
  const simulation = new Simulation(1);
  return simulation.run(async () => {
    const cluster = await SimulatedCluster.start(simulation);
    const operator = cluster.connect(simulation.main, {}).client;
    await operator.topics.put('jobs', {});
    await operator.topic('jobs').publishMany(Array.from({ length: jobs }, (_, body) => ({ body })));
    const worker = new Process(simulation);
    const { client, transport } = cluster.connect(worker, {});
    const traffic = { deliveries: 0, receives: 0, swaps: 0 };
    if (disruption !== undefined) transport.distanceMs = 20;
    transport.onTraffic = (stage, { name }) => {
      if (stage === 'sent' && name === 'receive') traffic.receives++;
    };
    let started = 0;
    let previous = -1;
    let consumer: HandlerConsumer | undefined;
    let stalled: Promise<void> | undefined;
    const exchange = transport.exchange.bind(transport);
    if (disruption === 'stall')
      transport.exchange = async (url, request, scope) => {
        const reply = await exchange(url, request, scope);
        if (request.name === 'receive') await stalled;
        return reply;
      };
    const handle = async (job: Delivery): Promise<void> => {
      traffic.deliveries += job.deliveries;
      if (Number(job.body) < previous) traffic.swaps++;
      previous = Number(job.body);
      if (disruption !== undefined) await worker.sleep(simulation.random.between(1, 10));
      if (disruption === 'pause' && started % 17 === 16) {
        void consumer?.pause();
        consumer?.resume();
      }
      if (++started % burst === 0 && started / burst <= stallsMax) stalled = worker.sleep(STALL_MS);
      await (workload.isDurable === true ? job.step('work', () => stalled) : stalled);
    };
    await new Promise<void>((resolve) => {
      let left = jobs;
      const onCompleted = (): void => (--left === 0 ? resolve() : undefined);
      worker.after(0, () => {
        consumer = client.topic('jobs').consume(handle, { concurrency, onCompleted });
      });
    });
    cluster.node.close();
    return traffic;
  });
}
