import type { FollowUp, SettleRequest, Settlement } from '@rrmq/client';
import { DEAD_DUPLICATES, type DeadDuplicateOptions } from '@rrmq/client/internal';
import { type Command, InvalidArgumentError } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure, usageFailure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import type { Io } from '../../io.ts';
import { parseValue } from '../../job-values.ts';
import { findIssue, settleBodySchema, tokenSchema } from '../../schemas.late.ts';
import type { Session } from '../../session.ts';
import { capitalize, warn } from '../../terminal/text.ts';
import { formatQuantity, parseDelay, parseDurationWithin, parseLongDuration } from '../../units.ts';
import { readMessageFile } from '../publish/message-file.ts';

interface SettleOptions {
  readonly delay?: number;
  readonly reason?: string;
  readonly lease?: number;
  readonly result?: string;
  readonly publish?: string;
}

/** Adds `rrmq ack`, `nack`, `release`, `reject` and `extend`, which act on messages leased with `rrmq receive`. */
export function addSettleCommands(program: RrmqCommand): void {
  addSettle(program, {
    name: 'ack',
    description: 'Acknowledge that jobs were processed',
    done: 'acked',
    body: ackRequest,
    examples: ['--result \'{"pages":3}\'', '--publish next-steps.json'],
  })
    .option(
      '--result <value>',
      'Result to store, as JSON or text, if the topic has retention or the job is a flow step (default: none)',
    )
    .option(
      '--publish <file>',
      'Atomically publish the jobs in this file, which is an array or has one {"topic": ..., "body": ...} per line; - means standard input (default: none)',
    );
  addSettle(program, {
    name: 'nack',
    description: 'Report jobs as failed so that they are retried',
    done: 'nacked',
    body: (tokens, { delay: delayMs, reason }) => ({
      nack: tokens.map((token) => ({ token, delayMs, reason })),
    }),
  })
    .option(
      '--delay <duration>',
      "Delay before the retry, e.g. 10m (default: the topic's backoff)",
      parseLongDuration,
    )
    .option('--reason <text>', 'Reason to record in the failure history (default: none)');
  addSettle(program, {
    name: 'release',
    description: 'Return jobs to the queue without counting a failure',
    done: 'released',
    body: (tokens, { delay: delayMs }) => ({
      release: delayMs ? tokens.map((token) => ({ token, delayMs })) : tokens,
    }),
    examples: ['--delay 5m'],
  }).option(
    '--delay <duration>',
    'Delay before the jobs are ready again, e.g. 5m (default: none)',
    parseDelay,
  );
  addSettle(program, {
    name: 'reject',
    description: 'Move jobs to the dead-letter queue without retrying',
    done: 'rejected',
    body: (tokens, { reason }) => ({ reject: tokens.map((token) => ({ token, reason })) }),
  }).option('--reason <text>', 'Reason to record in the failure history (default: none)');
  addSettle(program, {
    name: 'extend',
    description: 'Extend the leases of jobs that need more time',
    done: 'extended',
    body: (tokens, { lease: leaseMs }) => ({
      extend: tokens.map((token) => ({ token, leaseMs })),
    }),
  }).option(
    '--lease <duration>',
    "New lease duration, counted from now, 1s to 12h (default: the topic's lease duration)",
    parseDurationWithin('1s', '12h'),
  );
}

/** @throws {Failure} if the options need a single token, or if the file of `--publish` is invalid. */
async function ackRequest(
  tokens: string[],
  options: SettleOptions,
  io: Io,
): Promise<SettleRequest> {
  const [token = ''] = tokens;
  if ((options.result ?? options.publish) === undefined) return { ack: tokens };
  if (tokens.length > 1) {
    const hint = 'Run `rrmq ack` once for each token.';
    throw usageFailure('--result and --publish can only be used with a single token.', hint);
  }
  const result =
    options.result === undefined ? undefined : parseValue(io, options.result, 'The result');
  if (options.publish === undefined) return { ack: [{ token, result }] };
  const { messages: publish } = await readMessageFile<FollowUp>(io, options.publish, {
    noun: 'Job',
    problemOf: ({ messages = null, ...others }) => {
      const [unknown] = Object.keys(others);
      if (unknown !== undefined) return { path: [], message: `has the unknown field "${unknown}"` };
      const issue = findIssue(settleBodySchema, { ack: [{ token, publish: messages }] });
      // The request has the messages at `ack.0.publish`.
      return issue?.path[2] === 'publish'
        ? { ...issue, path: ['messages', ...issue.path.slice(3)] }
        : issue;
    },
    hint: 'Nothing was acked. Write each job like {"topic": "emails", "body": {"to": "ada"}}.',
  });
  return { ack: [{ token, result, publish }] };
}

/** The environment variable in which `rrmq work` passes the lease token to its handler. */
export const LEASE_TOKEN_VARIABLE = 'RRMQ_LEASE_TOKEN';

export function addProgressCommand(program: RrmqCommand): void {
  program
    .command('progress <topic>')
    .description('Report the progress of a leased job')
    .argument('<value>', 'Progress as JSON or text, up to 4 KiB')
    .argument('[token]', `Lease token, which defaults to ${LEASE_TOKEN_VARIABLE}`, parseToken)
    .details(`
The value replaces the previous progress, and appears in \`rrmq show\`. The lease
is not extended. A handler of \`rrmq work\` does not need to pass a token.

Examples:
  $ rrmq progress invoices '{"pages":3}' -- "$token"
  $ rrmq progress "$RRMQ_TOPIC" 50`)
    .runConnected(async (session, topic: string, value: string, given: string | undefined) => {
      const token = given ?? session.io.env[LEASE_TOKEN_VARIABLE];
      if (token === undefined) {
        const hint = 'Pass a token printed by `rrmq receive` after the value.';
        throw usageFailure(
          `No lease token was passed, and ${LEASE_TOKEN_VARIABLE} is not set.`,
          hint,
        );
      }
      await settle(session, topic, 'report progress for', {
        progress: [{ token, progress: parseValue(session.io, value, 'The progress') }],
      });
      await session.output.note('Saved the progress.');
    });
}

interface Verb {
  readonly name: string;
  readonly description: string;
  readonly done: string;
  readonly body: (
    tokens: string[],
    options: SettleOptions,
    io: Io,
  ) => SettleRequest | Promise<SettleRequest>;
  /** Options to show in further examples. */
  readonly examples?: readonly string[];
}

export const TOKENS_HELP = `Put -- before the tokens, because a token can start with a dash. It is safe to
repeat the command. If some tokens fail, the command still applies to the jobs
of the remaining tokens.`;

function addSettle(program: RrmqCommand, verb: Verb): Command {
  const { name, description, done, body, examples = [] } = verb;
  const more = examples.map((flags) => `\n  $ rrmq ${name} orders ${flags} -- "$token"`).join('');
  return program
    .command(name)
    .description(description)
    .argument('<topic>')
    .argument('<token...>', 'Lease tokens printed by `rrmq receive`', collectTokens)
    .details(`
${TOKENS_HELP}

Examples:
  $ rrmq ${name} orders -- "$token"${more}`)
    .runConnected(async (session, topic: string, tokens: string[], options: SettleOptions) => {
      const count = await settle(session, topic, name, await body(tokens, options, session.io));
      await session.output.note(`${capitalize(done)} ${formatQuantity(count, 'job')}.`);
    });
}

/** Sends a settle request and resolves to the number of settled messages. Rejects if any settlement fails. */
async function settle(
  { client, call, io }: Session,
  topic: string,
  verb: string,
  request: SettleRequest,
): Promise<number> {
  const options: DeadDuplicateOptions = { ...call, [DEAD_DUPLICATES]: 'quiet' };
  const settled = await client.topic(topic).settle(request, options);
  const skipped = settled.flatMap((each) => (each.ok ? (each.skipped ?? []) : []));
  for (const { position, deadLetter } of skipped) {
    const text = `Job ${position + 1} of --publish was not published, because the dead letter ${deadLetter} has the same deduplication ID.`;
    warn(io, `${text} Redrive that job, or delete it and publish again.`);
  }
  const failed = settled.filter(({ ok }) => !ok);
  if (failed.length > 0) throw settleFailure(verb, topic, failed, settled.length);
  return settled.length;
}

function collectTokens(text: string, before: readonly string[] = []): string[] {
  return [...before, parseToken(text)];
}

function parseToken(text: string): string {
  if (tokenSchema.safeParse(text).success) return text;
  throw new InvalidArgumentError('It must be a lease token printed by `rrmq receive`.');
}

function settleFailure(
  verb: string,
  topic: string,
  failed: readonly Settlement[],
  total: number,
): Failure {
  const codes = new Set(failed.map((settlement) => (settlement.ok ? '' : settlement.code)));
  const what = `Cannot ${verb} ${failed.length} of ${formatQuantity(total, 'job')} in topic "${topic}". [${[...codes].join(', ')}]`;
  const [deadLetter] = failed.flatMap((each) => (each.ok ? [] : (each.deadLetter ?? [])));
  return new Failure(
    what,
    deadLetter === undefined
      ? settleHint(codes, topicArgument(topic))
      : `A job in --publish has the deduplication ID of the dead letter ${deadLetter}. Redrive or delete that job, then ack again.`,
  );
}

function settleHint(codes: ReadonlySet<string>, topic: string): string {
  if (codes.has('invalid-token')) return `Use tokens printed by \`rrmq receive ${topic}\`.`;
  if (codes.has('lease-lost')) {
    return 'The lease has expired. Next time, pass a longer --lease to `rrmq receive`, or run `rrmq extend` before the lease expires.';
  }
  if (codes.has('cancelled')) return 'The job was canceled, so there is nothing left to do.';
  return codes.has('settled-otherwise')
    ? 'The job was already settled in a different way, so there is nothing left to do.'
    : 'A job in --publish was rejected, so nothing was published and the lease is still held. Check the topics with `rrmq topic ls`, then ack again.';
}
