import { exitsOnHangUp, isNohup } from '@rrmq/contract/system';
import {
  hasParentChannel,
  whenParentIsGone,
  whenParentRequestsShutdown,
} from '../process/lifetime.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { DevCluster, type DevNode, hasData } from './dev-cluster.ts';
import {
  type DevFlags,
  type DevPlan,
  planDevCluster,
  requireFreePorts,
  shortPath,
} from './dev-plan.ts';
import {
  DevScreen,
  checkLine,
  deathLines,
  earlierDataLine,
  tableOf,
  exampleLines,
  variableLines,
} from './dev-screen.ts';
import { checkCluster, listTopics } from './self-check.ts';

/** Startup timeout. An election normally takes well under a second, but a machine that is swapping needs longer. */
const UP_MS_MAX = 20_000;

/** Runs a local cluster until it is stopped. Resolves to the exit code. */
export async function devCommand(flags: DevFlags): Promise<ExitCode> {
  const screen = new DevScreen();
  try {
    const plan = planDevCluster(flags);
    await requireFreePorts(plan);
    return await new DevRun(plan, screen).run();
  } catch (error) {
    if (!(error instanceof NodeFailure)) throw error;
    screen.printError(`rrmq-node dev: ${error.message}`, error.hint);
    return error.exitCode;
  }
}

/** A single run of the dev cluster, from startup to shutdown. */
class DevRun {
  readonly #plan: DevPlan;
  readonly #screen: DevScreen;
  readonly #hadData: boolean;
  readonly #shutdown = new ShutdownRequest();
  readonly #cluster: DevCluster;
  #isShown = false;
  #whenUp: () => void = () => undefined;
  #whenDead: (node: DevNode) => void = () => undefined;

  constructor(plan: DevPlan, screen: DevScreen) {
    this.#plan = plan;
    this.#screen = screen;
    this.#hadData = hasData(plan);
    screen.print(
      ...variableLines(plan),
      `Starting ${countOf(plan)} with data in ${shortPath(plan.folder)} …`,
    );
    this.#cluster = new DevCluster(plan, {
      onLeader: (node) => this.#onLeader(node),
      onWarning: (node, { text }) => screen.printError(`node ${node.id}: ${text}`),
      onDeath: (node) => this.#onDeath(node),
      onListening: () => this.#whenUp(),
    });
    this.#shutdown.onSecondSignal(() => this.#cluster.kill());
  }

  async run(): Promise<ExitCode> {
    const ended = this.#shutdown.requested;
    try {
      await Promise.race([this.#start(), ended]);
    } catch (error) {
      await this.#cluster.stop();
      throw error;
    }
    const reason = await Promise.race([ended, this.#allDead()]);
    if (reason === undefined) return this.#giveUp();
    this.#screen.print('', `Stopping ${countOf(this.#plan)} (${reason}) …`);
    await this.#cluster.stop();
    this.#screen.print(...this.#shutdownLines());
    return ExitCode.done;
  }

  async #start(): Promise<void> {
    await this.#up();
    await checkCluster(() => this.#cluster.leader?.url);
    const topics = await listTopics(() => this.#cluster.leader?.url);
    this.#show(topics);
  }

  /** Resolves once all nodes are listening and a leader is elected. Rejects on timeout or if a node exits first. */
  #up(): Promise<void> {
    return new Promise((resolve, reject) => {
      const timeout = new NodeFailure(
        `The cluster did not elect a leader within ${UP_MS_MAX / 1000} seconds.`,
        ExitCode.failure,
        `See the log files in ${shortPath(this.#plan.folder)} for details.`,
      );
      const timer = setTimeout(() => reject(timeout), UP_MS_MAX);
      this.#whenUp = () => {
        if (!this.#cluster.isUp) return;
        clearTimeout(timer);
        resolve();
      };
      this.#whenDead = (node) => {
        clearTimeout(timer);
        reject(startFailure(node));
      };
    });
  }

  #show(topics: readonly string[]): void {
    const { nodes } = this.#cluster;
    const [first] = nodes;
    if (first === undefined) return;
    this.#isShown = true;
    this.#screen.print(
      '',
      ...tableOf(nodes),
      '',
      checkLine(),
      ...(this.#hadData ? [earlierDataLine(this.#plan, topics)] : []),
      '',
      `Dashboard: ${first.url}/ui/`,
      '',
      'Try it in another terminal:',
      '',
      ...exampleLines(first, topics, this.#plan),
      '',
      'Press Ctrl-C to stop the cluster.',
    );
  }

  #onLeader(node: DevNode): void {
    this.#whenUp();
    if (!this.#isShown) return;
    this.#screen.print(`Node ${node.id} is now the leader (term ${node.term}).`);
  }

  #onDeath(node: DevNode): void {
    this.#whenDead(node);
    if (this.#isShown) this.#screen.printError('', ...deathLines(node, this.#cluster.nodes));
  }

  async #allDead(): Promise<undefined> {
    await Promise.all(this.#cluster.nodes.map(({ exited }) => exited));
  }

  #giveUp(): ExitCode {
    this.#screen.printError('All nodes started by this command have exited.');
    return ExitCode.failure;
  }

  #shutdownLines(): string[] {
    const killed = this.#cluster.nodes.filter(({ exit }) => exit?.code !== 0);
    const names = killed.map(({ id }) => `node ${id}`).join(', ');
    return [
      ...(killed.length > 0
        ? [`Some nodes did not shut down cleanly (${names}), but all acknowledged data is on disk.`]
        : []),
      `All nodes have stopped. Their data is kept in ${shortPath(this.#plan.dataDir)}.`,
    ];
  }
}

/** Builds the error for a node that exited during startup. The error includes the node's last log lines. */
function startFailure({ id, exit, tail, logFile }: DevNode): NodeFailure {
  const how = exit?.signal ?? `exit code ${exit?.code}`;
  const lines = tail.map((line) => `  | ${line}`).join('\n');
  const known: readonly number[] = Object.values(ExitCode);
  const code = exit?.code ?? ExitCode.failure;
  const exitCode = known.includes(code) && code !== 0 ? (code as ExitCode) : ExitCode.failure;
  const message = `Node ${id} exited during startup (${how}):\n${lines}`;
  return new NodeFailure(
    message,
    exitCode,
    `All nodes were stopped. See ${shortPath(logFile)} for the full log.`,
  );
}

function countOf({ addresses: { length } }: DevPlan): string {
  return length === 1 ? '1 node' : `${length} nodes`;
}

/** Interval for checking whether the parent process is still alive. */
const PARENT_CHECK_MS = 500;

/**
 * Detects a request to shut down, which is a signal, a message from the parent process, or that process's exit. The parent is watched
 * because npm does not signal its children when it is killed.
 */
class ShutdownRequest {
  /** Resolves to the reason for the shutdown. */
  readonly requested: Promise<string>;
  #resolve: (reason: string) => void = () => undefined;
  #onSecondSignal: () => void = () => undefined;
  #isRequested = false;

  constructor() {
    this.requested = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => this.#request(signal));
    // On Windows, one Ctrl-C arrives both as a signal and as a request from `rrmq dev`, so the request never counts as
    // a second signal.
    whenParentRequestsShutdown(() => this.#resolve('requested by the parent process'));
    const orphaned = (): void => this.#request('the parent process exited');
    whenParentIsGone(orphaned);
    const parent = process.ppid;
    const timer = setInterval(() => {
      if (isNohup || hasParentChannel || process.ppid === parent) return;
      clearInterval(timer);
      orphaned();
    }, PARENT_CHECK_MS);
    timer.unref();
    process.on('SIGHUP', () => {
      if (exitsOnHangUp) this.#request('SIGHUP');
      // This process should keep running after the terminal closes. The parent shell or npm may exit along with the
      // terminal, so stop watching the parent.
      else clearInterval(timer);
    });
  }

  /** Sets the callback for a second shutdown signal. */
  onSecondSignal(act: () => void): void {
    this.#onSecondSignal = act;
  }

  #request(reason: string): void {
    if (this.#isRequested) this.#onSecondSignal();
    this.#isRequested = true;
    this.#resolve(reason);
  }
}
