import type { Command } from 'commander';
import { CommanderError, Option } from 'commander';
import { RrmqCommand, invocationOf, pathOf } from './command.ts';
import { addBackupCommands } from './commands/backup/backup.ts';
import { addBenchCommands } from './commands/bench/bench.ts';
import { addDeadCommands } from './commands/browse/dead.ts';
import { addJobsCommands } from './commands/browse/jobs.ts';
import { addPeekCommand, addShowCommand } from './commands/browse/peek.ts';
import { addSearchCommand } from './commands/browse/search.ts';
import { addTailCommand } from './commands/browse/tail.ts';
import { addCancelCommand } from './commands/bulk/cancel.ts';
import { addMoveCommands } from './commands/bulk/move.ts';
import { addReplayCommand } from './commands/bulk/replay.ts';
import { addClusterCommands } from './commands/cluster/cluster.ts';
import { addTokenCommands } from './commands/cluster/token.ts';
import { addConfigCommands } from './commands/config/config.ts';
import { addConsumeCommand, addPopCommand } from './commands/consume/consume.ts';
import { addReceiveCommand } from './commands/consume/receive.ts';
import { addProgressCommand, addSettleCommands } from './commands/consume/settle.ts';
import { addFlowCommands } from './commands/flow/flow.ts';
import { addForwardCommand } from './commands/forward/forward.ts';
import { addChangeCommand } from './commands/job/change.ts';
import { addSignalCommand } from './commands/job/signal.ts';
import { addWaitCommand } from './commands/job/wait.ts';
import { addCompletionCommands } from './commands/local/completion.ts';
import { addDevCommand } from './commands/local/dev.ts';
import { addProblemsCommand } from './commands/monitor/problems.ts';
import { addStatusCommand } from './commands/monitor/status.ts';
import { addWorkersCommand } from './commands/monitor/workers.ts';
import { addPublishCommand } from './commands/publish/publish.ts';
import { addScheduleCommands } from './commands/schedule/schedule.ts';
import { addTopCommand } from './commands/top/top.ts';
import { addTopicCommands } from './commands/topic/topic.ts';
import { addWorkCommand } from './commands/work/work.ts';
import {
  CommandFailed,
  type ExitCode,
  Failure,
  exitCodes,
  exitCodesHelp,
  toFailure,
} from './failure.ts';
import type { Invocation } from './hints.ts';
import { type Io, OutputClosed, tryWrite } from './io.ts';
import { outputFormats } from './output.ts';
import { onOneLine, asSentence } from './terminal/text.ts';
import { parseDuration } from './units.ts';

/**
 * Runs the `rrmq` command and resolves to its exit code once all output is written. Never rejects or exits the process.
 * @param args Command-line arguments, without the program name.
 * @param version Text that `--version` prints.
 */
export async function run(args: readonly string[], io: Io, version: string): Promise<number> {
  const help = noHelp();
  try {
    const program = buildProgram(io, version, help);
    await program.parseAsync([...args], { from: 'user' });
    return exitCodes.ok;
  } catch (error) {
    return fail(io, error, help);
  }
}

/** State collected during parsing. Commander's output is buffered here and written afterward. */
interface HelpText {
  out: string;
  err: string;
  /** The command that failed to parse. */
  command?: Command;
  /** The parsed command line. Set just before the command runs. */
  invocation?: Invocation;
}

/** Maximum width of help output. The text below the option list is manually wrapped to this width. */
const HELP_COLUMNS_MAX = 80;

/**
 * Minimum column width at which commander wraps descriptions. Its default is too high for the narrow column next to
 * long option names.
 */
const WRAP_COLUMNS_MIN = 20;

const noHelp = (): HelpText => ({ out: '', err: '' });

/** Builds the command tree. A tree can parse only one command line. */
export function buildProgram(io: Io, version: string, help = noHelp()): Command {
  const program = new RrmqCommand(io, 'rrmq')
    .description('Publish and process RRMQ jobs, and manage topics and clusters')
    .version(version, '-V, --version', 'Show the version')
    .helpOption('-h, --help', 'Show this help')
    .option(
      '--url <urls>',
      'Comma-separated node URLs (default: RRMQ_URL, or the `rrmq dev` cluster on local ports 7001 to 7003)',
    )
    .choice(
      '-o, --output <format>',
      'Output format (default: a table on a terminal, plain lines otherwise)',
      outputFormats,
    )
    .addOption(
      new Option(
        '--timeout <duration>',
        'Timeout for each request, including retries; membership and leadership changes default to 30s',
      )
        .argParser(parseDuration)
        .default(10_000, '10s'),
    )
    .option(
      '--token-file <file>',
      'File that contains a client token or the admin token (default: RRMQ_TOKEN, or else RRMQ_ADMIN_TOKEN)',
    )
    .option(
      '--ca <file>',
      'PEM file with the CA certificates to trust for https URLs (default: the CAs that Node.js trusts)',
    )
    .option(
      '--client-cert <file>',
      'PEM file with a client certificate for mutual TLS (default: none)',
    )
    .option(
      '--client-key <file>',
      'PEM file with the private key of the client certificate (default: the --client-cert file)',
    )
    .option(
      '--proxy <url>',
      'Forward proxy for requests to the cluster (default: HTTP_PROXY or HTTPS_PROXY if NODE_USE_ENV_PROXY is 1)',
    )
    .details(`${exitCodesHelp}\n\n${examples}`)
    .configureHelp({
      minWidthToWrap: WRAP_COLUMNS_MIN,
      optionDescription,
      subcommandTerm: (command) => [command.name(), ...command.aliases()].join('|'),
      subcommandDescription: (command) =>
        command.name() === 'help' ? 'Show help for a command' : command.description(),
    })
    .hook('preAction', (_program, command) => {
      help.invocation = invocationOf(command);
    })
    .configureOutput({
      getOutHelpWidth: () => Math.min(io.size().columns, HELP_COLUMNS_MAX),
      getErrHelpWidth: () => Math.min(io.size().columns, HELP_COLUMNS_MAX),
      writeOut: (text) => {
        help.out += text;
      },
      writeErr: (text) => {
        help.err += text;
      },
      getOutHasColors: () => false,
    });
  addCommands(program);
  rememberCommand(program, help);
  return program;
}

function addCommands(program: RrmqCommand): void {
  program.commandsGroup('Topics and schedules:');
  addTopicCommands(program);
  addScheduleCommands(program);
  addConfigCommands(program);
  program.commandsGroup('Publish and consume:');
  addPublishCommand(program);
  addWorkCommand(program);
  addForwardCommand(program);
  addConsumeCommand(program);
  addPopCommand(program);
  program.commandsGroup('Jobs and flows:');
  addJobsCommands(program);
  addWaitCommand(program);
  addSignalCommand(program);
  addReplayCommand(program);
  addFlowCommands(program);
  addWorkersCommand(program);
  program.commandsGroup('Lease and settle manually:');
  addReceiveCommand(program);
  addSettleCommands(program);
  addProgressCommand(program);
  program.commandsGroup('Inspect and edit jobs:');
  addPeekCommand(program);
  addShowCommand(program);
  addSearchCommand(program);
  addTailCommand(program);
  addChangeCommand(program);
  addCancelCommand(program);
  addDeadCommands(program);
  addMoveCommands(program);
  program.commandsGroup('Operate a cluster:');
  addProblemsCommand(program);
  addStatusCommand(program);
  addTopCommand(program);
  addClusterCommands(program);
  addTokenCommands(program);
  addBackupCommands(program);
  program.commandsGroup('Tools:');
  addDevCommand(program);
  addBenchCommands(program);
  addCompletionCommands(program);
  program.helpCommand(true);
}

/**
 * Formats an option's help text, including its choices and default. A default stated in the description takes
 * precedence, because Commander shows parsed values (5000 for `5s`) and does not know the server's defaults.
 */
function optionDescription(option: Option): string {
  const { description, argChoices, required, defaultValueDescription } = option;
  const [, text = description, stated] = /^(.*) \(default: (.*)\)$/.exec(description) ?? [];
  const parsed = required ? (option.defaultValue as string | number | undefined) : undefined;
  const shown = stated ?? defaultValueDescription ?? parsed;
  const notes = [
    ...(argChoices === undefined ? [] : [`choices: ${argChoices.join(', ')}`]),
    ...(shown === undefined ? [] : [`default: ${shown}`]),
  ];
  return notes.length === 0 ? text : `${text} (${notes.join('; ')})`;
}

/** Makes every command record itself when parsing fails, so that the error can point to the right help page. */
function rememberCommand(command: Command, help: HelpText): void {
  command.exitOverride((error) => {
    help.command = command;
    throw error;
  });
  for (const each of command.commands) rememberCommand(each, help);
}

async function fail(io: Io, error: unknown, help: HelpText): Promise<number> {
  if (error instanceof CommandFailed) return error.exitCode;
  if (error instanceof OutputClosed) return exitCodes.ok;
  if (error instanceof CommanderError) return endParsing(io, error, help);
  const failure = toFailure(error, help.invocation);
  const isQuiet = failure.exitCode !== exitCodes.unknown && !(error instanceof Failure);
  if (io.stop.aborted && isQuiet) return exitCodes.interrupted;
  await report(io, failure.lines, failure.hint);
  return failure.exitCode;
}

/** Handles a commander exception. Commander throws not only on errors, but also after `--help` and `--version`. */
async function endParsing(io: Io, error: CommanderError, help: HelpText): Promise<ExitCode> {
  if (error.exitCode === 0) {
    await tryWrite(io.stdout, help.out);
    return exitCodes.ok;
  }
  if (error.code === 'commander.help') {
    await tryWrite(io.stderr, help.err);
  } else {
    const { command } = help;
    // Commander puts its suggestion in parentheses on a second line.
    const sentences = error.message
      .replace(/^error: (?:command-argument )?/, '')
      .split(/\n\((.*\?)\)$/, 2);
    const what = sentences.map(asSentence).join(' ');
    const path = command === undefined ? 'rrmq' : pathOf(command);
    await report(io, [what.replaceAll('\n', ' ')], `Run \`${path} --help\` for usage.`);
  }
  return exitCodes.usage;
}

/** Writes the error and its hint to standard error. Ignores write failures. */
async function report(io: Io, lines: readonly string[], hint: string): Promise<void> {
  const text = `error: ${lines.map(onOneLine).join('\n')}\nnext: ${onOneLine(hint)}\n`;
  await tryWrite(io.stderr, text);
}

const examples = `Examples:
  $ rrmq dev                 # start a local cluster, then open another terminal
  $ rrmq topic create orders
  $ rrmq publish orders 'hello'
  $ rrmq peek orders
  $ rrmq --url http://10.0.0.1:7001,http://10.0.0.2:7001 status
  $ rrmq cluster status --watch
  $ rrmq backup save orders.backup`;
