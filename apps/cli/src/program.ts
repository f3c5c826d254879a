import type { Command } from 'commander';
import { CommanderError, Option } from 'commander';
import { RrmqCommand } from './command.ts';
import { addBackupCommands } from './commands/backup.ts';
import { addBenchCommands } from './commands/bench/bench.ts';
import { addCancelCommand } from './commands/cancel.ts';
import { addChangeCommand } from './commands/change.ts';
import { addClusterCommands } from './commands/cluster.ts';
import { addCompletionCommands } from './commands/completion.ts';
import { addConsumeCommand, addPopCommand } from './commands/consume.ts';
import { addDeadCommands } from './commands/dead.ts';
import { addDevCommand } from './commands/dev.ts';
import { addPeekCommand, addTailCommand } from './commands/peek.ts';
import { addPublishCommand } from './commands/publish/publish.ts';
import { addReceiveCommand, addSettleCommands } from './commands/receive.ts';
import { addScheduleCommands } from './commands/schedule/schedule.ts';
import { addStatusCommand } from './commands/status.ts';
import { addTokenCommands } from './commands/token.ts';
import { addTopCommand } from './commands/top/top.ts';
import { addTopicCommands } from './commands/topic.ts';
import { addWorkCommand } from './commands/work/work.ts';
import { type ExitCode, Failure, exitCodes, exitCodesHelp, toFailure } from './failure.ts';
import { type Io, OutputClosed, tryWrite } from './io.ts';
import { outputFormats } from './output.ts';
import { printable } from './terminal/text.ts';
import { parseDuration } from './units.ts';

/**
 * Runs the `rrmq` command. Never rejects and never ends the process: all output is written when the exit
 * code comes back.
 * @param args the arguments behind the program's name
 * @param version what `--version` prints
 */
export async function run(args: readonly string[], io: Io, version: string): Promise<ExitCode> {
  const help: HelpText = { out: '', err: '', command: 'rrmq' };
  try {
    const program = buildProgram(io, version, help);
    await program.parseAsync([...args], { from: 'user' });
    return exitCodes.ok;
  } catch (error) {
    return fail(io, error, help);
  }
}

/** What commander wants to print, to be written when it has ended the parsing. */
interface HelpText {
  out: string;
  err: string;
  /** The command whose usage was wrong, as one types it. */
  command: string;
}

/** Help keeps this width on a wider terminal: the notes after the options have fixed line breaks. */
const HELP_COLUMNS_MAX = 80;

/** Beside the names of options some room is left on a terminal of 80 columns: less than commander wants to wrap. */
const WRAP_COLUMNS_MIN = 20;

function buildProgram(io: Io, version: string, help: HelpText): Command {
  const program = new RrmqCommand(io, 'rrmq')
    .description('Topics, messages and clusters of RRMQ')
    .version(version)
    .option(
      '--url <urls>',
      'nodes, with commas (env: RRMQ_URL; default: ports 7001 to 7003 of this machine)',
    )
    .choice(
      '-o, --output <format>',
      'default: a table on a terminal, else plain lines',
      outputFormats,
    )
    .addOption(
      new Option('--timeout <duration>', 'for each call, e.g. 500ms, 5s, 1m')
        .argParser(parseDuration)
        .default(10_000, '10s'),
    )
    .option(
      '--token-file <file>',
      'a file that holds your token, or the admin token (env: RRMQ_TOKEN is the token itself)',
    )
    .option('--ca <file>', 'certificates by which nodes with https URLs are trusted, in PEM')
    .details(`${exitCodesHelp}\n\n${examples}`)
    .showSuggestionAfterError()
    .configureHelp({ minWidthToWrap: WRAP_COLUMNS_MIN })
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
  addTopicCommands(program);
  addPublishCommand(program);
  addConsumeCommand(program);
  addWorkCommand(program);
  addReceiveCommand(program);
  addSettleCommands(program);
  addPopCommand(program);
  addPeekCommand(program);
  addTailCommand(program);
  addChangeCommand(program);
  addCancelCommand(program);
  addDeadCommands(program);
  addScheduleCommands(program);
  addStatusCommand(program);
  addTopCommand(program);
  addClusterCommands(program);
  addTokenCommands(program);
  addBackupCommands(program);
  addBenchCommands(program);
  addDevCommand(program);
  addCompletionCommands(program);
  rememberCommand(program, 'rrmq', help);
  return program;
}

/** Records which command ended the parsing, so that an error can point to its help. */
function rememberCommand(command: Command, path: string, help: HelpText): void {
  command.exitOverride((error) => {
    help.command = path;
    throw error;
  });
  for (const each of command.commands) rememberCommand(each, `${path} ${each.name()}`, help);
}

async function fail(io: Io, error: unknown, help: HelpText): Promise<ExitCode> {
  if (error instanceof OutputClosed) return exitCodes.ok;
  if (error instanceof CommanderError) return endParsing(io, error, help);
  const failure = toFailure(error);
  const isQuiet = failure.exitCode !== exitCodes.unknown && !(error instanceof Failure);
  if (io.stop.aborted && isQuiet) return exitCodes.interrupted;
  await report(io, failure.message, failure.next);
  return failure.exitCode;
}

/** Commander ends by an error, also after `--help` and `--version`. */
async function endParsing(io: Io, error: CommanderError, help: HelpText): Promise<ExitCode> {
  if (error.exitCode === 0) {
    await tryWrite(io.stdout, help.out);
    return exitCodes.ok;
  }
  if (error.code === 'commander.help') {
    await tryWrite(io.stderr, help.err);
  } else {
    const what = error.message.replace(/^error: /, '').replaceAll('\n', ' ');
    await report(io, what, `see \`${help.command} --help\``);
  }
  return exitCodes.usage;
}

/** Two lines on standard error: what failed, and what to do. A closed stream is ignored. */
async function report(io: Io, what: string, next: string): Promise<void> {
  const text = printable(`error: ${what}\nnext: ${next}\n`);
  await tryWrite(io.stderr, text);
}

const examples = `Examples:
  $ rrmq dev                         a local cluster; then, in another terminal:
  $ rrmq topic create orders
  $ rrmq publish orders 'hello'
  $ rrmq pop orders
  $ rrmq --url http://10.0.0.1:7001,http://10.0.0.2:7001 status
  $ rrmq cluster status --watch
  $ rrmq backup save orders.backup`;
