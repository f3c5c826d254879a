import type { Delivery } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { Failure, exitCodes, usageFailure } from '../failure.ts';
import { OutputClosed, reasonOf } from '../io.ts';
import { type MessageRecord, deliveryRecord, recordText, textOf } from '../message-content.ts';
import type { RecordList } from '../output.ts';
import { HeldLeases, receiveBatches } from '../receive-loop.ts';
import type { Session } from '../session.ts';
import { parseWhole } from '../units.ts';

/** Messages taken at a time: few enough that others get some, too. */
const BATCH_MAX = 100;

interface ConsumeOptions {
  readonly number?: number;
  readonly untilEmpty?: true;
}

/** `rrmq consume TOPIC` */
export function addConsumeCommand(program: RrmqCommand): void {
  program
    .command('consume <topic>')
    .description('take messages as they come, and print them')
    .option('-n, --number <n>', 'end after so many', parseWhole(1, 1e12))
    .option('--until-empty', 'end when nothing is left to receive')
    .details(`
A message is gone once it was printed. When the command dies, or nobody reads
its output any more, what it had taken and not printed comes back: nothing is
lost, and the last message may come twice. rrmq pop takes what may rather be
lost than come twice.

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
  const leases = new HeldLeases(settings.leaseMs);
  const list = output.messages<MessageRecord<unknown>>(recordText);
  let left = number;
  try {
    const room = (): number => Math.min(left, BATCH_MAX);
    const batches = receiveBatches(session, {
      topic,
      room,
      untilEmpty,
      ahead: true,
      signal: io.stop,
    });
    for await (const batch of batches) {
      for (const delivery of batch) leases.hold(delivery);
      await print(batch, leases, list, io.stop);
      left -= batch.length;
      if (left === 0) break;
    }
  } finally {
    leases.end();
    await list.end();
  }
}

/** Acks what was printed; gives the rest back when it cannot go on. */
async function print(
  batch: readonly Delivery[],
  leases: HeldLeases,
  list: RecordList<MessageRecord<unknown>>,
  stop: AbortSignal,
): Promise<void> {
  const settled: Promise<void>[] = [];
  let printed = 0;
  try {
    for (const delivery of batch) {
      if (stop.aborted) break;
      await list.add(deliveryRecord(delivery));
      printed += 1;
      settled.push(delivery.ack());
      leases.letGo(delivery);
    }
  } finally {
    const rest = batch.slice(printed);
    for (const delivery of rest) leases.letGo(delivery);
    await Promise.allSettled(rest.map((delivery) => delivery.release()));
    await Promise.allSettled(settled);
  }
  await Promise.all(settled);
}

interface PopOptions {
  readonly number?: number;
  readonly all?: true;
}

/** `rrmq pop TOPIC` */
export function addPopCommand(program: RrmqCommand): void {
  program
    .command('pop <topic>')
    .description('take messages off a topic and print them, first in first out')
    .option('-n, --number <n>', 'at most so many (default: 1)', parseWhole(1, 1e12))
    .option('--all', 'until the topic is empty')
    .details(`
A message is printed before the next is taken. Pop is at most once: after exit
code 5, or when whoever reads the output goes away, one message may be gone
without having been printed. Exits with 3 when there was nothing to pop; with
--all an empty topic is no failure: it exits with 0. A message with line feeds
takes several lines; with -o jsonl each one takes exactly one.

Examples:
  $ rrmq pop orders
  $ rrmq pop orders -n 10
  $ rrmq pop orders --all -o jsonl > orders.jsonl`)
    .run(async ({ connect }, topic: string, { all, number }: PopOptions) => {
      if (all && number !== undefined) {
        throw usageFailure('-n and --all exclude each other', 'see `rrmq pop --help`');
      }
      const popped = await popUpTo(connect(), topic, all ? Infinity : (number ?? 1));
      if (popped > 0 || all) return;
      throw new Failure(`nothing to pop: ${topic} is empty`, 'publish first', exitCodes.notFound);
    });
}

async function popUpTo(session: Session, topic: string, max: number): Promise<number> {
  const { client, output, call, io } = session;
  const list = output.messages<{ message: unknown }>(({ message }) => textOf(message));
  let popped = 0;
  try {
    while (popped < max) {
      const message = await client.pop(topic, call);
      if (message === undefined) break;
      await list.add({ message }).catch((error: unknown) => {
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
  const what = `the output could not be written (${reasonOf(error)}): the last message taken off ${topic} is gone`;
  return new Failure(what, 'make room for the output before you go on', exitCodes.unknown);
}
