import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { type RrmqCommand, warnOfConnectionOptions } from '../../command.ts';
import { Failure } from '../../failure.ts';
import { isolateFromCtrlC, listPnpFlags, requestShutdown } from '../../platform.ts';
import { exitsOnHangUp } from '../../standard-streams.ts';
import { parseInteger } from '../../units.ts';

interface DevOptions {
  readonly nodes: number;
  readonly basePort: number;
  readonly dataDir?: string;
  readonly memoryBytes?: number;
}

/** Maximum size of a local cluster: enough for any test, and small enough for one machine. */
const NODES_MAX = 9;

const signals = ['SIGINT', 'SIGTERM'] as const;

/** Adds `rrmq dev`, which runs `rrmq-node dev` as a child process. */
export function addDevCommand(program: RrmqCommand): void {
  program
    .command('dev')
    .description('Run a local cluster for development')
    .option('--nodes <n>', `Number of nodes, 1 to ${NODES_MAX}`, parseInteger(1, NODES_MAX), 3)
    .option(
      '--base-port <port>',
      'Port of the first node; the other nodes use consecutive ports',
      parsePort,
      7001,
    )
    .option('--data-dir <dir>', 'Directory for node data and logs (default: rrmq-data/dev)')
    .option(
      '--memory-bytes <bytes>',
      'Memory budget of each node, in bytes (default: 256 MiB)',
      parseInteger(2 ** 27, 2 ** 49),
    )
    .details(`
The cluster runs until you press Ctrl-C, and needs no token on this machine. It
ignores the secrets, the backup location and the alert URL in the environment,
and says which of the server's other RRMQ_* variables it applies.

Examples:
  $ rrmq dev                         # three nodes on ports 7001 to 7003
  $ rrmq dev --nodes 5 --base-port 9001 --data-dir ./data`)
    .run(async ({ io }, options: DevOptions, command: Command) => {
      if (io.stop.aborted) return;
      // The cluster runs until it is interrupted, so a warning at the end would never appear.
      warnOfConnectionOptions(io, command);
      const args = [...nodeProgram(), ...argumentsOf(options)];
      // No matter how this process exits, the IPC channel closes and the child shuts the cluster down.
      const stdio: StdioOptions = ['ignore', 'inherit', 'inherit', 'ipc'];
      // If both the terminal and this process signaled the child, it would see a second Ctrl-C and kill the nodes.
      await waitForExit(spawn(process.execPath, args, { stdio, ...isolateFromCtrlC() }));
    });
}

const parsePort = parseInteger(1, 65_535 - NODES_MAX);

function argumentsOf({ nodes, basePort, dataDir, memoryBytes }: DevOptions): string[] {
  const data = dataDir === undefined ? [] : ['--data-dir', dataDir];
  const memory = memoryBytes === undefined ? [] : ['--memory-bytes', String(memoryBytes)];
  return ['dev', '--nodes', String(nodes), '--base-port', String(basePort), ...data, ...memory];
}

/** Waits for the child process to exit, forwarding signals to it in the meantime. */
async function waitForExit(child: ChildProcess): Promise<void> {
  const forwardSignal = (signal: NodeJS.Signals): void => requestShutdown(child, signal);
  // The child is detached from our terminal and would ignore SIGHUP, so send SIGTERM instead.
  const onHangUp = (): void => {
    if (exitsOnHangUp) requestShutdown(child, 'SIGTERM');
  };
  for (const signal of signals) process.on(signal, forwardSignal);
  process.on('SIGHUP', onHangUp);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
    if (code === 0 || signals.some((passed) => passed === signal)) return;
    const what = `The local cluster exited with ${signal === null ? `code ${code}` : `signal ${signal}`}.`;
    throw new Failure(what, 'See the output above for the cause.');
  } finally {
    for (const signal of signals) process.off(signal, forwardSignal);
    process.off('SIGHUP', onHangUp);
  }
}

interface Manifest {
  readonly bin: { readonly 'rrmq-node': string };
  readonly v8Flags: readonly string[];
}

/**
 * Returns the flags and script path needed to start `rrmq-node`. The CLI always runs `rrmq-node` as a child process
 * instead of importing it.
 */
export function nodeProgram(): readonly string[] {
  const folder = findServerPackage();
  const { bin, v8Flags } = JSON.parse(
    readFileSync(join(folder, 'package.json'), 'utf8'),
  ) as Manifest;
  return [...listPnpFlags(), ...v8Flags, join(folder, bin['rrmq-node'])];
}

/**
 * Finds `rrmq-node` in the enclosing `node_modules` folders. The `rrmq` package bundles it there
 * without declaring a dependency, so Plug'n'Play would refuse to resolve its name.
 */
function findServerPackage(): string {
  const start = dirname(fileURLToPath(import.meta.url));
  for (let parent = start; ; parent = dirname(parent)) {
    const folder = join(parent, 'node_modules', 'rrmq-node');
    if (existsSync(join(folder, 'package.json'))) return realpathSync(folder);
    if (parent === dirname(parent)) break;
  }
  const what = `The server is missing from the installation of RRMQ in ${start}.`;
  throw new Failure(what, 'Install RRMQ again from the same source.');
}
