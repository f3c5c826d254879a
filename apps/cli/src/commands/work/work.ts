import type { RrmqCommand } from '../../command.ts';
import { type Io, reasonOf } from '../../io.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import { warn } from '../../terminal/text.ts';
import { parseDuration, parseLongDuration } from '../../units.ts';
import { type WorkerOptions, addWorkerOptions, runWorker, workerNameOf } from '../../worker.ts';
import { type HandlerSettings, Handlers } from './handler-attempt.ts';
import { TERM_MS } from './handler-process.ts';
import { PipeSupply } from './pipes.ts';
import { checkProgram } from './program-check.ts';
import { StopWitness } from './stop-witness.ts';

type WorkOptions = WorkerOptions &
  Omit<HandlerSettings, 'topic' | 'handler' | 'worker' | 'pipes' | 'witness'>;

export function addWorkCommand(program: RrmqCommand): void {
  const command = program
    .command('work <topic>')
    .description('Run a program for each job')
    .argument('<handler...>', 'Program to run and its arguments, after --')
    .option(
      '--retry-after <duration>',
      'Retry delay when the handler exits with code 75 (default: 30s)',
      parseLongDuration,
      30_000,
    )
    .option(
      '--job-timeout <duration>',
      'Stop a handler after this long and count a failure, e.g. 5m (default: no limit)',
      parseDuration,
    )
    .option(
      '--result',
      "Store the handler's standard output as the job's result instead of printing it",
    )
    .option(
      '--keep-output',
      'Also store what the handler prints, for `rrmq show --follow` and the dashboard',
    );
  addWorkerOptions(command, 'handlers')
    .details(help)
    .run(async ({ io, connect }, topic: string, handler: string[], options: WorkOptions) => {
      checkProgram(io, handler[0] ?? '');
      const worker = workerNameOf(io, options);
      const session = connect({ ...EXACT_BODIES, worker });
      const pipes = await openPipes(io);
      const witness = new StopWitness(io.stop);
      const handlers = new Handlers(session, {
        ...options,
        topic,
        handler,
        worker,
        pipes,
        witness,
      });
      await runWorker(session, {
        ...options,
        topic,
        noun: 'handler',
        stopMs: TERM_MS,
        start: (delivery, control) => handlers.start(delivery, control),
      }).finally(() => {
        pipes?.close();
        witness.close();
      });
    });
}

const help = `
The handler reads the job body from standard input. Metadata is passed in
environment variables: RRMQ_ID, RRMQ_KEY, RRMQ_TOPIC, RRMQ_CONTENT_TYPE,
RRMQ_PUBLISHED_AT, RRMQ_ATTEMPT (starting at 1), RRMQ_FAILURES, RRMQ_CRASHES,
RRMQ_DELIVERIES, RRMQ_REDRIVES, RRMQ_ATTRIBUTES (as JSON), and
RRMQ_ATTRIBUTE_<NAME> for each attribute. The name of a job is in
RRMQ_ATTRIBUTE_NAME. RRMQ_ORIGINAL_ID equals RRMQ_ID. The handler also gets
RRMQ_URL and RRMQ_LEASE_TOKEN, so that it can run other commands.
The lease is extended automatically while the handler runs. The handler is
stopped if the job is canceled or the lease is lost. The command does not
prefetch jobs. On Windows, run a .bat or .cmd file with \`cmd /c\`.

With --result, the handler's output becomes the result, as JSON if it is valid
JSON and as a string otherwise. If the output exceeds 8 MiB or is not UTF-8, the
job is acked without a result, but a flow step becomes a dead letter.

To report its progress, a handler can run \`rrmq progress "$RRMQ_TOPIC" VALUE\`.
A flow step gets RRMQ_FLOW, RRMQ_STEP and RRMQ_RESULTS_FILE, a JSON file with
the results of its dependencies by name.

With --keep-output, standard output and standard error are stored as the job's
output, up to 8 MiB across all attempts. Bytes that are not UTF-8 are replaced.
Together with --result, only standard error is stored as output. Many programs
buffer their output in a pipe. To see it live, turn that off, as in python3 -u.

A job ends when its handler exits. Background processes get up to 2s to finish
printing, and then their output is closed. Without --result, a stream is also
closed after 500ms of silence. With --result, standard output that is cut off
while a process still prints to it is treated like output that is too large.

The handler's exit code determines what happens to the job:
  0      Success. The job is acknowledged.
  75     Failure. The job is retried after --retry-after.
  other  Failure. The job is retried after the topic's backoff.
The last 3,000 bytes of standard error become the reason for a failure. A
job that reaches the topic's --max-failures becomes a dead letter. A handler
that is killed has also failed. Only an expired lease, as when this command is
killed, counts toward --max-crashes.

On Ctrl-C or SIGTERM, the command waits up to --grace for running handlers to
finish. Any that are still running then receive SIGTERM, followed by SIGKILL
after 5s, and their jobs are released without counting a failure. The
command exits at most 2s later. A second Ctrl-C kills the handlers and waits up
to 1s to release their jobs. A third Ctrl-C exits immediately. Windows
has no SIGTERM, so a handler that must stop is terminated at once.

If a service manager signals every process, as systemd does by default, the
jobs of the handlers that then fail are released too. Set KillMode=mixed to let
the handlers finish.

Examples:
  $ rrmq work orders -c 8 -- ./handler
  $ rrmq work emails -- sh -c 'to=$(jq -er .to) && ./send-email "$to"'
  $ rrmq work totals --result -- sh -c 'jq add "$RRMQ_RESULTS_FILE"'
  $ rrmq work builds --keep-output -- ./build.sh
  $ rrmq work jobs --until-empty -- python3 job.py`;

/** Returns `undefined` on other systems, where a handler can open the streams that Node.js provides. */
async function openPipes(io: Io): Promise<PipeSupply | undefined> {
  if (process.platform !== 'linux') return undefined;
  try {
    return await PipeSupply.open();
  } catch (error) {
    warn(
      io,
      `The handler cannot open /dev/stdin, /dev/stdout or /dev/stderr by name, because that needs /bin/sh and /proc: ${reasonOf(error)}.`,
    );
    return undefined;
  }
}
