import type { Delivery } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import { OutputClosed, reasonOf } from '../../io.ts';
import { JsonSource } from '../../json-output.ts';
import { EXACT_BODIES, deliveryRecord, textOf } from '../../message-content.ts';
import type { RecordList } from '../../output.ts';
import { LeaseExtender, isLeaseLoss, receiveBatches } from '../../receive-loop.ts';
import type { Session } from '../../session.ts';
import { parseInteger } from '../../units.ts';

/** Maximum number of messages per receive request. The limit is low enough to leave messages for other consumers. */
const BATCH_MAX = 100;

/**
 * The limit doubles up to this number after each full batch that was printed within `FAST_MS`. It must grow gradually,
 * because the buffer of a pipe makes even a slow reader seem fast at first.
 */
const BACKLOG_BATCH_MAX = 1000;
const FAST_MS = 100;

interface ConsumeOptions {
  readonly number?: number;
  readonly untilEmpty?: true;
}

export function addConsumeCommand(program: RrmqCommand): void {
  program
    .command('consume <topic>')
    .description('Print and acknowledge jobs as they arrive (at-least-once delivery)')
    .option(
      '-n, --number <n>',
      'Exit after this many jobs (default: no limit)',
      parseInteger(1, 1e12),
    )
    .option('--until-empty', 'Exit when the topic has no ready or leased jobs')
    .details(`
Each job is acknowledged after it is printed. If the command crashes or its
output is closed, unprinted jobs return to the queue. No job is lost,
but the last jobs printed may be delivered again. Use \`rrmq pop\` if you
would rather lose a job than see it twice.

A job counts as printed once a pipe accepts it, even if the reader exits
without using it. To take only some jobs, use -n instead of \`head\`.

Examples:
  $ rrmq consume orders
  $ rrmq consume orders -n 10
  $ rrmq consume orders --until-empty -o jsonl > orders.jsonl`)
    .runConnected(consume);
}

async function consume(session: Session, topic: string, options: ConsumeOptions): Promise<void> {
  const { io, client, output, call } = session;
  const { number = Number.POSITIVE_INFINITY, untilEmpty = false } = options;
  const { settings } = await client.topics.get(topic, call);
  const leases = new LeaseExtender(settings.leaseMs);
  const list = output.jobs<Delivery>(deliveryRecord);
  let remaining = number;
  try {
    let batchMax = BATCH_MAX;
    const capacity = (): number => Math.min(remaining, batchMax);
    const batches = receiveBatches(session, {
      topic,
      capacity,
      untilEmpty,
      ahead: true,
      signal: io.stop,
    });
    for await (const batch of batches) {
      for (const delivery of batch) leases.hold(delivery);
      const startedMs = performance.now();
      remaining -= await print(batch, leases, list, io.stop);
      const isFast = batch.length === batchMax && performance.now() - startedMs < FAST_MS;
      batchMax = isFast ? Math.min(2 * batchMax, BACKLOG_BATCH_MAX) : BATCH_MAX;
      if (remaining === 0) break;
    }
  } finally {
    leases.end();
    await list.end();
  }
}

const needsAnnouncement = ({ dedupUntil }: Delivery): boolean => dedupUntil === 'started';

/** Splits a batch into runs that can be printed together. A job whose start must be announced is printed alone. */
function splitAtAnnouncements(batch: readonly Delivery[]): [Delivery, ...Delivery[]][] {
  const runs: [Delivery, ...Delivery[]][] = [];
  for (const delivery of batch) {
    const last = runs.at(-1);
    if (last === undefined || needsAnnouncement(last[0]) || needsAnnouncement(delivery))
      runs.push([delivery]);
    else last.push(delivery);
  }
  return runs;
}

/** Tells the cluster that a prefetched job starts. Resolves to `false` if a duplicate has taken its lease back. */
async function announceStart(delivery: Delivery): Promise<boolean> {
  try {
    await delivery.extend();
    return true;
  } catch (error) {
    if (isLeaseLoss(error)) return false;
    throw error;
  }
}

/**
 * Prints and acks each message, and resolves to their number. If printing fails or is interrupted, releases the
 * remaining messages.
 */
async function print(
  batch: readonly Delivery[],
  leases: LeaseExtender,
  list: RecordList<Delivery>,
  stop: AbortSignal,
): Promise<number> {
  const settled: Promise<void>[] = [];
  let handled = 0;
  const onWritten = (count: number): 'stop' | undefined => {
    for (const delivery of batch.slice(handled, handled + count)) {
      settled.push(delivery.ack());
      leases.remove(delivery);
    }
    handled += count;
    return stop.aborted ? 'stop' : undefined;
  };
  try {
    for (const run of splitAtAnnouncements(batch)) {
      if (stop.aborted) break;
      const [first] = run;
      if (needsAnnouncement(first) && !(await announceStart(first))) {
        handled += 1;
        leases.remove(first);
      } else await list.addAll(run, onWritten);
    }
  } finally {
    const unprintedMessages = batch.slice(handled);
    for (const delivery of unprintedMessages) leases.remove(delivery);
    await Promise.allSettled(unprintedMessages.map((delivery) => delivery.release()));
    await Promise.allSettled(settled);
  }
  await Promise.all(settled);
  return settled.length;
}

interface PopOptions {
  readonly number?: number;
  readonly all?: true;
}

export function addPopCommand(program: RrmqCommand): void {
  program
    .command('pop <topic>')
    .description('Remove the next jobs and print them (at-most-once delivery)')
    .option('-n, --number <n>', 'Maximum number of jobs (default: 1)', parseInteger(1, 1e12))
    .option('--all', 'Pop jobs until the topic is empty')
    .details(`
Each job is printed before the next one is removed. Delivery is at most
once: if the output is closed or the command exits with code 5 (unknown
outcome), one job may have been removed without being printed. If the topic
is empty, the command exits with code 3 (or 0 with --all). Use -o jsonl to print
exactly one line per job.

Examples:
  $ rrmq pop orders
  $ rrmq pop orders -n 10
  $ rrmq pop orders --all -o jsonl > orders.jsonl`)
    .run(async ({ connect }, topic: string, { all, number }: PopOptions) => {
      if (all && number !== undefined) {
        throw usageFailure(
          '-n and --all cannot be used together.',
          'Run `rrmq pop --help` for usage.',
        );
      }
      const popped = await popUpTo(connect(EXACT_BODIES), topic, all ? Infinity : (number ?? 1));
      if (popped > 0 || all) return;
      throw new Failure(
        `Topic "${topic}" has no jobs to pop.`,
        `Publish one with \`rrmq publish ${topicArgument(topic)}\`, or watch for jobs with \`rrmq tail ${topicArgument(topic)}\`.`,
        exitCodes.notFound,
      );
    });
}

async function popUpTo(session: Session, topic: string, max: number): Promise<number> {
  const { client, output, call, io } = session;
  const list = output.messages<{ message: JsonSource }>(({ message }) => textOf(message.text));
  let popped = 0;
  try {
    while (popped < max) {
      const message = await client.pop<string>(topic, call);
      if (message === undefined) break;
      await list.add({ message: new JsonSource(message) }).catch((error: unknown) => {
        throw error instanceof OutputClosed ? error : unprinted(topic, error);
      });
      popped++;
      io.stop.throwIfAborted();
    }
  } finally {
    await list.end();
  }
  return popped;
}

function unprinted(topic: string, error: unknown): Failure {
  const what = `Cannot write the output: ${reasonOf(error)}. The last job popped from "${topic}" is lost.`;
  return new Failure(
    what,
    'Before you pop again, make sure that the output is writable and the disk is not full.',
    exitCodes.unknown,
  );
}
