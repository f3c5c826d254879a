import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { RrmqError } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { CommandFailed, Failure, usageFailure } from '../../failure.ts';
import { type Io, reasonOf } from '../../io.ts';
import { isWindows } from '../../platform.ts';
import type { Context } from '../../session.ts';
import { exitsOnHangUp } from '../../standard-streams.ts';
import { inform } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import {
  BACKUP_ARGUMENT_HELP,
  CHOICE_HELP,
  type ChoiceOptions,
  addChoiceOptions,
  chooseBackup,
} from './choice.ts';
import { interrupted } from './reading.ts';
import { TemporaryServer } from './temporary-server.ts';

/** The variables that hold or name one of production's tokens or its cluster secret. */
const CREDENTIAL = /^RRMQ_.*(?:TOKEN|CLUSTER_SECRET)/i;

/** A shell reports death by a signal as this number plus that of the signal. */
const SIGNAL_EXIT_BASE = 128;

export function addOpen(backup: RrmqCommand): void {
  const command = backup
    .command('open')
    .description('Restore a backup into a temporary server, to browse or run its jobs')
    .usage('[options] [backup] [-- command...]')
    .argument('[backup]', BACKUP_ARGUMENT_HELP)
    .argument('[command...]', 'Command to run against the server, after --');
  addChoiceOptions(command)
    .details(`
Prints the dashboard's URL and the token, and runs until you press Ctrl-C. With
a command, it runs that command with the server's RRMQ_URL and RRMQ_TOKEN and
without production's tokens, and then exits with the same code.

${CHOICE_HELP}

The server listens on a free loopback port, has a memory budget of 256 MiB and
gets none of production's settings. Receiving is paused until you run
\`rrmq backup resume\` against it, and its schedules never run. Its data is
removed at the end, so opening the backup again repeats any jobs that ran.

Until you resume, the server's clock stands at the time of the backup, so it
shows every job that was saved. Resuming moves the clock to the present, and
removes the jobs whose retention or TTL has ended since.

Examples:
  $ rrmq backup open orders.backup
  $ rrmq backup open --settings-file /etc/rrmq.env -- rrmq topic ls
  $ rrmq backup open /mnt/backups --until friday -- rrmq export`)
    .run(async (context, _backup: unknown, _words: unknown, options: ChoiceOptions) => {
      const words = command.argsAfterDashes;
      const [argument, extra] = command.args.slice(0, command.args.length - words.length);
      if (extra !== undefined) {
        throw usageFailure(
          'Only one backup can be opened, and a command must follow "--".',
          'Run `rrmq backup open --help` for usage.',
        );
      }
      await open(context, argument, words, options);
    });
}

async function open(
  { io, output }: Context,
  argument: string | undefined,
  words: readonly string[],
  options: ChoiceOptions,
): Promise<void> {
  // The command must not inherit the credentials of a settings file.
  const env = { ...io.env };
  await using backup = await chooseBackup(io, argument, options);
  const opened = await TemporaryServer.restore(io, backup, { isFrozen: false });
  await using server = opened.server;
  await pauseSchedules(io, server);
  const { topics, messages } = opened.restored;
  inform(
    io,
    `Restored ${formatQuantity(topics, 'topic')} and ${formatQuantity(messages, 'job')} into a temporary server. ` +
      'Workers receive nothing there until you run `rrmq backup resume` against it.',
  );
  inform(
    io,
    'Its clock stands at the time of the backup. Resuming moves it to the present, and removes the jobs whose retention or TTL has ended since.',
  );
  inform(
    io,
    'Its data is removed at the end, so opening the backup again repeats any jobs that ran.',
  );
  if (words.length > 0) return await runCommand({ ...io, env }, server, words);
  const { url, token } = server;
  const dashboard = `${url}/ui/`;
  if (output.isJson) await output.object({ file: backup.file, url, token, dashboard }, [], []);
  else {
    await output.text(
      `Open ${dashboard} and sign in with the token. Give workers the same URL and token. For the CLI, set:\n` +
        `export RRMQ_URL=${url} RRMQ_TOKEN=${token} RRMQ_ADMIN_TOKEN=\n`,
    );
  }
  await output.note('Press Ctrl-C to stop the server.');
  if (!server.signal.aborted) await once(server.signal, 'abort');
  // A service manager signals the server at the same time as this process.
  if (!io.stop.aborted) server.throwIfEnded();
}

/** Replaces the pause of the restore, so that `rrmq backup resume` does not claim to resume them. */
async function pauseSchedules(io: Io, server: TemporaryServer): Promise<void> {
  const { client, signal } = server;
  try {
    const names: string[] = [];
    for await (const { name } of client.schedules.list({ signal })) names.push(name);
    const { mapConcurrently } = await import('../config/cluster-state.ts');
    await mapConcurrently(names, (name) => client.schedules.pause(name, { signal }));
  } catch (error) {
    if (!io.stop.aborted) throw error instanceof RrmqError ? await server.explain(error) : error;
  }
  if (io.stop.aborted) throw interrupted();
}

async function runCommand(
  io: Io,
  server: TemporaryServer,
  [program = '', ...args]: readonly string[],
): Promise<void> {
  const inherited = Object.entries(io.env).filter(([name]) => !CREDENTIAL.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    ...bypassProxy(io, server),
    RRMQ_URL: server.url,
    RRMQ_TOKEN: server.token,
  };
  // Its own process group lets signals reach the command's children, but would take its terminal.
  const hasGroup = !io.isTerminal.stdin && !isWindows();
  const child = spawn(program, args, { env, stdio: 'inherit', detached: hasGroup });
  const target = hasGroup && child.pid !== undefined ? -child.pid : child.pid;
  server.adopt(target);
  using _ = forwardSignals(server, io, target, hasGroup);
  const [code, signal] = (await once(child, 'exit').catch((error: unknown) => {
    const hint = isWindows()
      ? 'Check the name of the program. To run a .bat or .cmd file, such as rrmq.cmd, put `cmd /c` before its name.'
      : 'Check the name of the program and the PATH variable.';
    throw new Failure(`Cannot run "${program}": ${reasonOf(error)}.`, hint);
  })) as [number, null] | [null, NodeJS.Signals];
  if (!hasGroup) server.adopt(undefined);
  if (!io.stop.aborted) server.throwIfEnded();
  if (code !== 0) throw new CommandFailed(code ?? SIGNAL_EXIT_BASE + constants.signals[signal]);
}

/** Returns the variables that keep requests to the server, and its token, away from a proxy. */
function bypassProxy({ env }: Io, { url }: TemporaryServer): Record<string, string> {
  const hasProxy = Object.keys(env).some((name) => /^(?:http|all)_proxy$/i.test(name));
  const excluded = env['no_proxy'] || env['NO_PROXY'];
  if (!hasProxy || excluded === '*') return {};
  const hosts = [excluded, new URL(url).hostname].filter(Boolean).join(',');
  return { no_proxy: hosts, NO_PROXY: hosts };
}

/** Passes signals on to the command, and ends the command if the server ends. */
function forwardSignals(
  server: TemporaryServer,
  io: Io,
  target: number | undefined,
  hasGroup: boolean,
): Disposable {
  const send = (signal: NodeJS.Signals): void => {
    try {
      if (target !== undefined) process.kill(target, signal);
    } catch {
      // The command has just exited.
    }
  };
  // A command in this process group gets the terminal's signals by itself.
  const fromTerminal: NodeJS.Signals[] = exitsOnHangUp ? ['SIGINT', 'SIGHUP'] : ['SIGINT'];
  const signals: NodeJS.Signals[] = ['SIGTERM', ...(hasGroup ? fromTerminal : [])];
  const onServerEnd = (): void => {
    if (!io.stop.aborted) send('SIGTERM');
  };
  for (const signal of signals) process.on(signal, send);
  server.signal.addEventListener('abort', onServerEnd);
  return {
    [Symbol.dispose]: () => {
      for (const signal of signals) process.off(signal, send);
      server.signal.removeEventListener('abort', onServerEnd);
    },
  };
}
