import type { Delivery, SettleRequest, Settlement } from '@rrmq/client';
import { tokenSchema } from '@rrmq/contract';
import { type Command, InvalidArgumentError } from 'commander';
import type { RrmqCommand } from '../command.ts';
import { Failure, exitCodes } from '../failure.ts';
import { deliveryRecord, textOf } from '../message-content.ts';
import { type Column, field } from '../terminal/drawing.ts';
import { parseDurationWithin, parseLongDuration, parseWhole } from '../units.ts';

interface ReceiveOptions {
  readonly number: number;
  readonly wait?: number;
  readonly lease?: number;
}

/** `rrmq receive TOPIC` */
export function addReceiveCommand(program: RrmqCommand): void {
  program
    .command('receive <topic>')
    .description('lease messages, and print them with the tokens that settle them')
    .option('-n, --number <n>', 'at most so many', parseWhole(1, 1000), 1)
    .option(
      '--wait <duration>',
      'for a first one, up to 55s (default: 20s)',
      parseDurationWithin('1ms', '55s'),
    )
    .option(
      '--lease <duration>',
      "how long they are yours (default: the topic's)",
      parseDurationWithin('1s', '12h'),
    )
    .details(`
Settle them with rrmq ack, nack, release or reject before the lease ends: else
they come back, and count as failed. rrmq extend asks for more time. Exits with
3 when no message came in time.

Examples:
  $ rrmq receive orders
  $ rrmq receive orders -n 10 --lease 10m -o jsonl
  $ rrmq receive orders | { IFS=$'\\t' read -r token id body
      echo "$body"; rrmq ack orders -- "$token"; }`)
    .runConnected(async ({ client, output, call }, topic: string, options: ReceiveOptions) => {
      const { number: max, wait: waitMs, lease: leaseMs } = options;
      const deliveries = await client.topic(topic).receive({ ...call, max, waitMs, leaseMs });
      if (deliveries.length === 0) throw nothing(topic);
      if (!output.isForPrograms) return output.records(deliveries, columns);
      return output.records(deliveries.map(recordWithLease), []);
    });
}

const columns: readonly Column<Delivery>[] = [
  { ...field('token'), isWhole: true },
  { ...field('id'), isWhole: true },
  { title: 'body', text: ({ body }) => textOf(body) },
];

const recordWithLease = (delivery: Delivery): object => ({
  ...deliveryRecord(delivery),
  leaseExpiresAt: delivery.leaseExpiresAt,
  token: delivery.token,
});

function nothing(topic: string): Failure {
  const next = '`rrmq topic show` tells what is delayed or leased';
  return new Failure(`no message of ${topic} came in time`, next, exitCodes.notFound);
}

interface SettleOptions {
  readonly delay?: number;
  readonly reason?: string;
  readonly lease?: number;
}

/** `rrmq ack`, `nack`, `release`, `reject` and `extend`: what becomes of messages that `rrmq receive` has leased. */
export function addSettleCommands(program: RrmqCommand): void {
  addSettle(program, {
    name: 'ack',
    description: 'messages are done, and gone',
    done: 'acked',
    body: (tokens) => ({ ack: tokens }),
  });
  addSettle(program, {
    name: 'nack',
    description: 'messages have failed, and come again later',
    done: 'nacked',
    body: (tokens, { delay: delayMs, reason }) => ({
      nack: tokens.map((token) => ({ token, delayMs, reason })),
    }),
  })
    .option('--delay <duration>', "so much later (default: the topic's backoff)", parseLongDuration)
    .option('--reason <text>', 'kept in their history');
  addSettle(program, {
    name: 'release',
    description: 'messages are not done, and have not failed: anybody can have them at once',
    done: 'released',
    body: (tokens) => ({ release: tokens }),
  });
  addSettle(program, {
    name: 'reject',
    description: 'messages can never be done: they are dead letters at once',
    done: 'rejected',
    body: (tokens, { reason }) => ({ reject: tokens.map((token) => ({ token, reason })) }),
  }).option('--reason <text>', 'kept in their history');
  addSettle(program, {
    name: 'extend',
    description: 'messages take longer: their leases begin anew',
    done: 'extended',
    body: (tokens, { lease: leaseMs }) => ({
      extend: tokens.map((token) => ({ token, leaseMs })),
    }),
  }).option(
    '--lease <duration>',
    "from now on (default: the topic's)",
    parseDurationWithin('1s', '12h'),
  );
}

interface Verb {
  readonly name: string;
  readonly description: string;
  readonly done: string;
  readonly body: (tokens: string[], options: SettleOptions) => SettleRequest;
}

function addSettle(program: RrmqCommand, { name, description, done, body }: Verb): Command {
  return program
    .command(name)
    .description(description)
    .argument('<topic>')
    .argument('<token...>', 'of messages that rrmq receive has printed', collectTokens)
    .details(`
Write -- before the tokens: one may begin with a dash. Doing it twice is no
failure. When some are refused the others are ${done} all the same.

Examples:
  $ rrmq ${name} orders -- "$token"`)
    .runConnected(
      async ({ client, output, call }, topic: string, tokens: string[], options: SettleOptions) => {
        const settled = await client.topic(topic).settle(body(tokens, options), call);
        const refused = settled.filter(({ ok }) => !ok);
        if (refused.length > 0) throw refusal(refused, settled.length);
        await output.note(`${done} ${settled.length}`);
      },
    );
}

function collectTokens(text: string, before: readonly string[] = []): string[] {
  if (tokenSchema.safeParse(text).success) return [...before, text];
  throw new InvalidArgumentError('It must be a token as `rrmq receive` prints it.');
}

function refusal(refused: readonly Settlement[], total: number): Failure {
  const codes = new Set(refused.map((settlement) => (settlement.ok ? '' : settlement.code)));
  const what = `${refused.length} of ${total} refused [${[...codes].join(', ')}]`;
  const next = codes.has('invalid-token')
    ? 'give tokens of this very topic'
    : 'who holds the message now, or has settled it, decides: `rrmq peek --state leased` shows them';
  return new Failure(what, next);
}
