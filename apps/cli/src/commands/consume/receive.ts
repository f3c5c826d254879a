import type { Delivery } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import { cellOf, deliveryRecord } from '../../message-content.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { parseDurationWithin, parseInteger } from '../../units.ts';

interface ReceiveOptions {
  readonly number: number;
  readonly wait?: number;
  readonly lease?: number;
  readonly sameKey?: true;
}

export function addReceiveCommand(program: RrmqCommand): void {
  program
    .command('receive <topic>')
    .description('Lease jobs and print them with their lease tokens')
    .option('-n, --number <n>', 'Maximum number of jobs', parseInteger(1, 1000), 1)
    .option(
      '--wait <duration>',
      'How long to wait for a job, up to 55s (default: 20s)',
      parseDurationWithin('1ms', '55s'),
    )
    .option(
      '--lease <duration>',
      "Lease duration, 1s to 12h (default: the topic's lease duration)",
      parseDurationWithin('1s', '12h'),
    )
    .option('--same-key', 'Lease the following jobs of a key together with its first one')
    .details(`
Settle each job with \`rrmq ack\`, \`nack\`, \`release\` or \`reject\` before its
lease expires, or renew the lease with \`rrmq extend\`. An expired lease counts as
a failure, and the job is redelivered. Exits with code 3 if no job
arrives in time.

Examples:
  $ rrmq receive orders
  $ rrmq receive orders -n 10 --lease 10m -o jsonl
  $ rrmq receive orders | { IFS=$'\\t' read -r token id body
      echo "$body"; rrmq ack orders -- "$token"; }`)
    .runConnected(async ({ client, output, call }, topic: string, options: ReceiveOptions) => {
      const { number: max, wait: waitMs, lease: leaseMs, sameKey } = options;
      const deliveries = await client
        .topic(topic)
        .receive({ ...call, max, waitMs, leaseMs, sameKey });
      if (deliveries.length === 0) throw noMessages(topic);
      if (!output.isJson) return output.records(deliveries, columns);
      return output.records(deliveries.map(recordWithLease), []);
    });
}

const columns: readonly Column<Delivery>[] = [
  { ...field('token'), keepIntact: true },
  { ...field('id'), keepIntact: true },
  { title: 'body', text: ({ body }) => cellOf(body) },
];

const recordWithLease = (delivery: Delivery): object => ({
  ...deliveryRecord(delivery),
  leaseExpiresAt: delivery.leaseExpiresAt,
  token: delivery.token,
});

function noMessages(topic: string): Failure {
  const hint = `Run \`rrmq topic show ${topicArgument(topic)}\` to check for delayed or leased jobs.`;
  return new Failure(
    `Timed out waiting for a job from topic "${topic}".`,
    hint,
    exitCodes.notFound,
  );
}
