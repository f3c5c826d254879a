import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { RrmqCommand } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { parseDuration, parseLongDuration, parseWhole } from '../../units.ts';
import { type WorkOptions, work } from './worker.ts';

/** With the time between SIGTERM and SIGKILL, this ends before the 30 s after which Kubernetes kills. */
const GRACE_MS = 20_000;

/** `rrmq work TOPIC -- ./handler` */
export function addWorkCommand(program: RrmqCommand): void {
  program
    .command('work <topic>')
    .description('run a program for each message of a topic')
    .argument('<handler...>', 'the program and its arguments, behind --')
    .option('-c, --concurrency <n>', 'so many at once (default: 1)', parseWhole(1, 1000), 1)
    .option(
      '--retry-after <duration>',
      'the rest after exit code 75 (default: 30s)',
      parseLongDuration,
      30_000,
    )
    .option(
      '--grace <duration>',
      'how long handlers may go on after Ctrl-C or SIGTERM (default: 20s)',
      parseDuration,
      GRACE_MS,
    )
    .option('--until-empty', 'end when nothing is left to receive')
    .details(help)
    .run(async ({ io, connect }, topic: string, handler: string[], options: WorkOptions) => {
      checkProgram(handler[0] ?? '', io.env['PATH'] ?? '');
      await work(connect(), { ...options, topic, handler });
    });
}

const help = `
The message comes on standard input, the rest by the environment: RRMQ_ID,
RRMQ_KEY, RRMQ_TOPIC, RRMQ_CONTENT_TYPE, RRMQ_PUBLISHED_AT, RRMQ_DELIVERIES,
RRMQ_FAILURES, RRMQ_ATTRIBUTE_<NAME> for each attribute, and RRMQ_ATTRIBUTES
with all of them in JSON.

The handler's exit code says what becomes of the message:
  0      it is done
  75     it is received again after --retry-after
  other  it has failed: it is received again after the topic's backoff, and with
         one failure too many it is a dead letter; the last line of standard
         error is kept as the reason
Both of the latter count as a failure. The lease lasts as long as the handler
runs.

Ctrl-C and SIGTERM let the handlers finish; after --grace they get SIGTERM, 5 s
later SIGKILL, and their messages are given back, which is no failure. 2 s later
the command ends, whatever holds it. A second Ctrl-C kills them at once, and
gives their messages back within 1 s; a third one waits for nothing.

Examples:
  $ rrmq work orders -c 8 -- ./handler
  $ rrmq work mails -- sh -c 'jq -r .to | xargs -I{} ./send-mail {}'
  $ rrmq work jobs --until-empty -- python3 job.py`;

/** A wrong name would make a dead letter of every message: it is noticed before the first one. */
function checkProgram(program: string, path: string): void {
  const paths = program.includes('/')
    ? [program]
    : path.split(delimiter).map((folder) => join(folder, program));
  if (paths.some(isProgram)) return;
  const next = program.includes('/')
    ? 'name a file that may be executed: `chmod +x` makes it one'
    : 'write ./ before a program in this folder';
  throw usageFailure(`there is no program ${program}`, next);
}

function isProgram(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}
