import type { Duplex } from 'node:stream';
import { type SimulatedNode, startSimulatedNode } from '@rrmq/test-support/simulated-node';
import { type RrmqClient, connectWith } from '../../../src/client.ts';
import { type ConnectOptions, parseOptions } from '../../../src/common/options.ts';
import { LeaseThread } from '../../../src/consuming/leases/lease-thread.web.ts';
import { Isolation } from '../../../src/consuming/running/isolation.ts';
import type { Process, Simulation } from './simulation.ts';
import { SimulatedTransport } from './transport.ts';

/** An address that is reserved for documentation. Nothing connects to it. */
const URL = 'http://192.0.2.1:7001';

/** One simulated node, and the real clients that connect to it. */
export class SimulatedCluster {
  readonly simulation: Simulation;
  readonly node: SimulatedNode;
  readonly #sockets = new Set<Duplex>();
  readonly #transports: SimulatedTransport[] = [];

  private constructor(simulation: Simulation, node: SimulatedNode) {
    [this.simulation, this.node] = [simulation, node];
  }

  /** Starts the node in the simulation's main process. An error in the node's log ends the simulation. */
  static async start(simulation: Simulation): Promise<SimulatedCluster> {
    const node = await startSimulatedNode((line) =>
      simulation.main.after(0, () => {
        throw new Error(`The node logged an error: ${line}`);
      }),
    );
    return new SimulatedCluster(simulation, node);
  }

  /** Returns the only client of a process. Use it only in events of that process, which then owns its timers. */
  connect(
    process: Process,
    options: ConnectOptions,
  ): { readonly client: RrmqClient; readonly transport: SimulatedTransport } {
    const accept = (socket: Duplex): void => {
      this.#sockets.add(socket.on('close', () => this.#sockets.delete(socket)));
      this.node.accept(socket);
    };
    const server = { process: this.simulation.main, accept };
    const transport = new SimulatedTransport(
      process,
      server,
      parseOptions(options).answerTimeoutMs,
    );
    this.#transports.push(transport);
    // The web build's lease thread does nothing, and no simulated handler blocks the event loop.
    const ports = { transport, isolation: new Isolation(), thread: new LeaseThread() };
    return { client: connectWith(ports, URL, options), transport };
  }

  /** Kills the leader, whose responses in flight never arrive. Call this in an event of the main process. */
  failOver(gapMs: number): void {
    for (const transport of this.#transports) transport.cut();
    this.node.failOver(gapMs);
  }

  /** Closes the node's sockets after a simulation. The HTTP parser of an open one would keep all of it in memory. */
  async close(): Promise<void> {
    for (const socket of this.#sockets)
      await new Promise((resolve) => void socket.once('close', resolve).destroy());
  }
}
