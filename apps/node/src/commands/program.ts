import { existsSync } from 'node:fs';
import { Command, CommanderError, Option } from 'commander';
import type { DevFlags } from '../dev/dev-plan.ts';
import { readManifest } from '../manifest.ts';
import { ExitCode } from '../process/node-failure.ts';
import {
  HELP_FOOTER,
  SALVAGE_FOOTER,
  VERIFY_FOOTER,
  nodeOptions,
  optionDescription,
} from './help.ts';
import { refuseIgnoredOptions } from './ignored-options.ts';
import type { TemporaryFlags } from './temporary-server.ts';

interface ProgramOptions {
  readonly version: string;
  readonly saveCodeCache: () => Promise<void>;
}

export function buildProgram({ version, saveCodeCache }: ProgramOptions): Command {
  const program = new Command('rrmq-node')
    .description('Run one node of an RRMQ cluster.')
    .version(version, '-V, --version', 'Print the version number')
    .helpOption('-h, --help', 'Show this help')
    .enablePositionalOptions()
    // At 80 columns, the description column is narrower than commander's default minimum for wrapping.
    .configureHelp({ minWidthToWrap: 20, optionDescription })
    .argument('[config]', 'JSON file that lists the addresses of all nodes')
    .argument(
      '[index]',
      'Position of this node in the config file, starting at 0 (optional with --advertise)',
    )
    .addHelpText('after', HELP_FOOTER)
    .action(async (config: string | undefined, index: string | undefined, flags: Flags) => {
      if (config !== undefined) refuseUnknownCommand(program, config, index);
      const { exitWith } = await import('./run-node.ts');
      const { NodeFailure } = await import('../process/node-failure.ts');
      try {
        await start(config, index, { flags, version, saveCodeCache });
      } catch (error) {
        if (error instanceof NodeFailure) exitWith(error);
        throw error;
      }
    });
  for (const option of nodeOptions()) program.addOption(option);
  // `rrmq-node dev` passes this flag, because disposable data needs no emergency disk space.
  program.addOption(new Option('--disposable').hideHelp());
  addDev(program);
  addOffline(program);
  addBackupHelpers(program);
  refuseIgnoredOptions(program);
  return program;
}

/**
 * Reports a plain word that is neither a command nor a file. Commander takes any word for the config
 * file, so it suggests a command only in a program that has nothing but commands.
 */
function refuseUnknownCommand(program: Command, word: string, index = ''): void {
  if (!/^[a-z][a-z-]*$/i.test(word) || /^\d+$/.test(index) || existsSync(word)) return;
  const commands = new Command()
    .copyInheritedSettings(program)
    .helpCommand(false)
    .showHelpAfterError('No config file has that name either. Run `rrmq-node --help` for usage.');
  for (const each of program.createHelp().visibleCommands(program)) commands.command(each.name());
  commands.parse([word], { from: 'user' });
}

/** Adds the hidden commands that `rrmq backup` runs. */
function addBackupHelpers(program: Command): void {
  program.command('trial-restore <dir>', { hidden: true }).action(async (directory: string) => {
    const { trialRestoreCommand } = await import('./trial-restore.ts');
    process.exitCode = await trialRestoreCommand(directory);
  });
  program
    .command('temporary-server <dir>', { hidden: true })
    .option('--reserve-bytes <bytes>')
    .option('--frozen')
    .option('--stopped-at <ms>')
    .action(async (directory: string, flags: TemporaryFlags) => {
      const { temporaryServerCommand } = await import('./temporary-server.ts');
      await temporaryServerCommand(directory, flags);
    });
}

/** Adds the commands that operate on a stopped node's data directory. */
function addOffline(program: Command): void {
  program
    .command('verify')
    .description("Check a stopped node's data directory for corruption")
    .argument('<dir>', 'Data directory of the stopped node')
    .addHelpText('after', VERIFY_FOOTER)
    .action(async (directory: string) => {
      const { verifyCommand } = await import('./verify.ts');
      process.exitCode = await verifyCommand(directory);
    });
  program
    .command('salvage')
    .description("Rebuild a stopped node's damaged data directory from what is still readable")
    .argument('<dir>', 'Data directory of the stopped node')
    .option(
      '--confirm <words>',
      'Phrase that declares the other members lost. Run the command without this option to see the phrase',
    )
    .addHelpText('after', SALVAGE_FOOTER)
    .action(async (directory: string, options: { confirm?: string }) => {
      const { salvageCommand } = await import('./salvage.ts');
      process.exitCode = await salvageCommand(directory, options);
    });
  program
    .command('force-new-cluster')
    .description(
      'Make a stopped node the only member of its cluster after a majority of nodes are permanently lost, or move a single server',
    )
    .argument('<dir>', 'Data directory of the stopped node')
    .option(
      '--advertise <address>',
      'New address of the node, as host[:port[:peer-port]]. Without a port, the ports stay the same',
    )
    .option(
      '--confirm <words>',
      'Confirmation phrase. Run the command without this option to see the phrase',
    )
    .action(async (directory: string, options: { confirm?: string; advertise?: string }) => {
      const { forceNewClusterCommand } = await import('./force-new-cluster.ts');
      process.exitCode = await forceNewClusterCommand(directory, options);
    });
}

type Flags = Readonly<Record<string, string | undefined>>;

/** Starts a node from a config file, `--peers`, `--join` or an existing data directory. */
async function start(
  config: string | undefined,
  index: string | undefined,
  { flags, ...options }: ProgramOptions & { readonly flags: Flags },
): Promise<void> {
  const { runJoinedNode, runNode } = await import('./run-node.ts');
  const { parseJoinFlags } = await import('../join/join-flags.ts');
  const joining = parseJoinFlags({ config, flags });
  if (joining !== undefined) await runJoinedNode({ ...joining, flags, ...options });
  else await runNode({ configPath: config ?? '', indexText: index, flags, ...options });
}

function addDev(program: Command): void {
  program
    .command('dev')
    .description('Run a local cluster for development until you press Ctrl-C')
    .option('--nodes <count>', 'Number of nodes', '3')
    .option(
      '--base-port <port>',
      'Client port of the first node. The other nodes use the ports that follow',
      '7001',
    )
    .option('--data-dir <dir>', 'Directory for node data and log files', 'rrmq-data/dev')
    .option('--memory-bytes <bytes>', 'Memory budget of each node, in bytes (default: 256 MiB)')
    .action(async (flags: DevFlags) => {
      const { devCommand } = await import('../dev/dev-command.ts');
      const { exitProcess } = await import('../process/output.ts');
      // Exit explicitly so that an unfinished self-check cannot keep the process alive.
      exitProcess(await devCommand(flags));
    });
}

/**
 * Rewrites every form of `--require-tokens` to have an attached value. Commander would take any
 * next word as the value, and the node index 0 would then open the node.
 */
export function withExplicitSwitch(args: readonly string[]): string[] {
  const flag = '--require-tokens';
  const isValue = (index: number): boolean =>
    args[index - 1] === flag && /^(?:true|false|on|off|yes|no)$/i.test(args[index] ?? '');
  return args.flatMap((arg, index) => {
    if (arg === '--no-require-tokens') return `${flag}=false`;
    if (arg === flag) return `${flag}=${isValue(index + 1) ? args[index + 1] : 'true'}`;
    return isValue(index) ? [] : arg;
  });
}

/**
 * Parses the command line and runs the command. `saveCodeCache` is called once a node has started and loaded all of its
 * modules.
 */
export async function runProgram(saveCodeCache: () => Promise<void>): Promise<void> {
  // EPIPE only means that a reader such as `head` closed the pipe early.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') process.exitCode = ExitCode.failure;
  });
  try {
    const program = buildProgram({ version: readManifest().version, saveCodeCache });
    program.exitOverride();
    for (const command of program.commands) command.exitOverride();
    await program.parseAsync(withExplicitSwitch(process.argv));
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    process.exitCode = error.exitCode === 0 ? ExitCode.done : ExitCode.usage;
  }
}
