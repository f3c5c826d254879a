import { InvalidArgumentError } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import { RepeatableOption } from '../../options.ts';
import { parseDuration } from '../../units.ts';
import { type WorkerOptions, addWorkerOptions, runWorker, workerNameOf } from '../../worker.ts';
import { type CredentialOptions, SECRET_VARIABLE, readTarget } from './credentials.ts';
import { Endpoint, type EndpointOptions } from './endpoint.ts';
import { createWebhookIds } from './webhook-ids.ts';

type ForwardOptions = WorkerOptions & CredentialOptions & EndpointOptions;

/**
 * The statuses that blame the message itself. 400 is not one of them, because many receivers use it for a wrong
 * signature, and a wrong secret must not empty the topic into its dead-letter queue at full speed.
 */
const REJECTED_DEFAULT = [413, 415, 422];

export function addForwardCommand(program: RrmqCommand): void {
  const command = program
    .command('forward <topic> <url>')
    .description('Send each job to a URL as a signed webhook')
    .option(
      '--secret-file <file>',
      `File with one signing secret per line (default: the secrets in ${SECRET_VARIABLE})`,
    )
    .option(
      '--header-file <file>',
      'File with one additional "Name: value" header per line (default: none)',
    )
    .option(
      '--job-timeout <duration>',
      'Abort a request after this long and count a failure (default: 15s)',
      parseDuration,
      15_000,
    )
    .addOption(
      new RepeatableOption(
        '--reject-status <list>',
        `Statuses that dead-letter a job without a retry, or "none"; repeatable (default: ${REJECTED_DEFAULT.join(',')})`,
        collectStatuses,
      ).default(REJECTED_DEFAULT),
    );
  addWorkerOptions(command, 'requests')
    .details(help)
    .run(async ({ io, connect }, topic: string, url: string, options: ForwardOptions) => {
      const target = readTarget(io, url, options);
      const session = connect({ ...EXACT_BODIES, worker: workerNameOf(io, options) });
      const endpoint = new Endpoint(target, options, createWebhookIds(session, topic));
      await runWorker(session, {
        ...options,
        topic,
        noun: 'request',
        stopMs: 0,
        isProbing: () => endpoint.isDown,
        start: (delivery, control) => endpoint.start(delivery, control),
      });
    });
}

function collectStatuses(text: string, before?: readonly number[]): number[] {
  const statuses = parseStatuses(text);
  if (before !== undefined && (before.length === 0) !== (statuses.length === 0))
    throw new InvalidArgumentError('"none" cannot be combined with other statuses.');
  return [...(before ?? []), ...statuses];
}

function parseStatuses(text: string): number[] {
  if (text === 'none') return [];
  if (/^[345]\d\d(?:, ?[345]\d\d)*$/.test(text)) return text.split(',').map(Number);
  throw new InvalidArgumentError('It must be "none" or statuses from 300 to 599, such as 400,422.');
}

const help = `
Each job body is sent as an HTTP POST and signed according to Standard
Webhooks. With several secrets, each request carries a signature for each.

The response determines what happens to the job:
  2xx              The job is acked, with the response as its result.
  --reject-status  The job becomes a dead letter.
  410              The attempt fails, and the command exits with code 1.
  other, or none   The attempt fails. The job is retried after its backoff,
                   or after Retry-After if that is longer.
Redirects are not followed. All requests pause for Retry-After (1s by default,
1m at most) after a 429, after a 503 with Retry-After, or when five new jobs
in a row get 502 to 504, 520 to 530, or no response, as when the connection is
refused. After those five, one request is sent at a time until another status
arrives.

On Ctrl-C or SIGTERM, running requests get --grace to finish. Slower ones are
aborted, and their jobs are released without counting a failure.

Examples:
  $ export ${SECRET_VARIABLE}="whsec_$(openssl rand -base64 32)"
  $ rrmq forward orders https://example.com/hooks/orders -c 16
  $ rrmq forward orders http://localhost:3000/hook --secret-file secrets.txt`;
