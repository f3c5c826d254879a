import { type NewMessage, type PublishReceipt, RrmqError } from '@rrmq/client';
import { DEAD_DUPLICATES, type DeadDuplicateOptions } from '@rrmq/client/internal';
import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { Failure, exitCodes, toFailure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import type { RecordList } from '../../output.ts';
import type { Session } from '../../session.ts';
import { Progress, counting } from '../../terminal/progress.ts';
import { warn } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import { SharedIds } from './shared-ids.ts';
import type { Source } from './source.ts';

/** Maximum number of dead letters that the error names. */
const DEAD_LETTERS_SHOWN_MAX = 10;

/**
 * Publishes all messages in order. Stops at the first failure and reports how many messages were published. The duplicate
 * of a dead letter fails the command only after the other messages are published.
 */
export async function publishAll(
  session: Session,
  topic: string,
  source: Source,
  { skip: skipped, printIds }: { readonly skip: number; readonly printIds?: true },
): Promise<void> {
  const { io, output } = session;
  const progress = new Progress(io, counting('published', source.share));
  const startedMs = performance.now();
  let error: unknown;
  const ids = printIds && output.list<PublishReceipt>(({ id }) => id);
  const tally: Tally = {
    progress,
    duplicates: 0,
    uncertain: 0,
    deadDuplicates: 0,
    deadLetters: [],
    ids,
    shared: new SharedIds(),
  };
  try {
    for await (const batch of batchesOf(skipFirst(source.messages, skipped, tally.shared))) {
      for (const part of tally.shared.split(batch)) await publishBatch(session, topic, part, tally);
      if (io.stop.aborted) break;
    }
  } catch (thrown) {
    error = thrown;
  }
  progress.end();
  await ids?.end();
  // Outside an import, a duplicate is the expected result of repeating a command with --dedup-id.
  if (tally.duplicates > 0 && source.isImport === true) {
    const what = formatQuantity(tally.duplicates, 'job');
    warn(io, `Skipped ${what} with a deduplication ID that is already in use in "${topic}".`);
  }
  const deadText = tally.deadDuplicates > 0 ? describeDeadDuplicates(tally, topic) : undefined;
  // A command that is resumed with --skip does not meet these jobs again.
  if (deadText !== undefined && (error !== undefined || io.stop.aborted)) warn(io, deadText);
  const publishedTotal = skipped + progress.count;
  const resume = `The command published ${formatQuantity(publishedTotal, 'job')} before it stopped. ${howToResume(publishedTotal, tally.uncertain)}`;
  if (error !== undefined) {
    if (publishedTotal === 0) throw error;
    const invocation = { command: 'rrmq publish', flags: [], names: { topic } };
    const { message, hint, exitCode } = toFailure(error, invocation);
    // Exit code 2 promises that nothing was sent.
    const isPartial = progress.count > 0 && exitCode === exitCodes.usage;
    throw new Failure(message, `${hint} ${resume}`, isPartial ? exitCodes.failure : exitCode);
  }
  if (io.stop.aborted) {
    const hint = publishedTotal === 0 ? 'Run the command again.' : resume;
    throw new Failure(`Publishing to "${topic}" was interrupted.`, hint, exitCodes.interrupted);
  }
  const seconds = (performance.now() - startedMs) / 1000;
  const rate = seconds > 1 ? ` in ${seconds.toFixed(1)} s` : '';
  const added = progress.count - tally.duplicates - tally.deadDuplicates;
  if (deadText !== undefined) {
    const others =
      added === 0
        ? ''
        : `The command published ${formatQuantity(added, 'other job')}. Do not publish those again. `;
    const name = topicArgument(topic);
    throw new Failure(
      `${deadText} [duplicate-of-dead-letter]`,
      `${others}Retry a dead letter with \`rrmq dead redrive ${name} ID\`, or delete it with \`rrmq cancel ${name} ID\` and publish its job again.`,
    );
  }
  const only = progress.count === 1 ? tally.last : undefined;
  if (only && (only.replaced || tally.duplicates > 0))
    return output.note(describeDuplicate(only, topic));
  const what = only ? `job ${only.id}` : formatQuantity(added, 'job');
  await output.note(`Published ${what} to "${topic}"${rate}.`);
}

async function* skipFirst(
  messages: Source['messages'],
  count: number,
  shared: SharedIds,
): AsyncGenerator<NewMessage> {
  let left = count;
  for await (const message of messages) {
    left -= 1;
    if (left < 0) yield message;
    else shared.noteSkipped(message);
  }
}

function howToResume(published: number, uncertain: number): string {
  if (uncertain === 0) return `Add --skip ${published} to resume.`;
  return `It may also have published the next ${formatQuantity(uncertain, 'job')}. To resume, add --skip ${published} plus the number of those that are in the topic or have been consumed.`;
}

const describeDuplicate = ({ id, replaced }: PublishReceipt, topic: string): string =>
  replaced
    ? `Replaced job ${id} in "${topic}".`
    : `Published nothing, because job ${id} in "${topic}" has the same deduplication ID.`;

function describeDeadDuplicates({ deadDuplicates, deadLetters }: Tally, topic: string): string {
  const ids = `${deadLetters.join(', ')}${deadDuplicates > deadLetters.length ? ' and others' : ''}`;
  return deadDuplicates === 1
    ? `Did not publish 1 job to "${topic}", because the dead letter ${ids} has the same deduplication ID.`
    : `Did not publish ${formatQuantity(deadDuplicates, 'job')} to "${topic}", because the dead letters ${ids} have the same deduplication IDs.`;
}

interface Tally {
  readonly progress: Progress;
  readonly shared: SharedIds;
  /** Number of messages that were dropped as duplicates, excluding `deadDuplicates`. */
  duplicates: number;
  /** Number of messages that were skipped because dead letters have their deduplication IDs. */
  deadDuplicates: number;
  /** The IDs of the first of those dead letters. */
  readonly deadLetters: string[];
  /** Number of messages in a request whose outcome is unknown. */
  uncertain: number;
  last?: PublishReceipt | undefined;
  /** Where to print the receipts, if requested. */
  readonly ids: RecordList<PublishReceipt> | undefined;
}

/**
 * Publishes a batch. One invalid message makes the whole batch fail, so a rejected batch is split in half repeatedly to
 * find that message.
 */
async function publishBatch(
  session: Session,
  topic: string,
  batch: readonly NewMessage[],
  tally: Tally,
): Promise<void> {
  const { progress } = tally;
  try {
    const options: DeadDuplicateOptions = { ...session.gracefulCall, [DEAD_DUPLICATES]: 'quiet' };
    const receipts = await session.client.topic(topic).publishMany(batch, options);
    const deadLetters = receipts.flatMap(({ deadLetter }) => deadLetter ?? []);
    tally.deadDuplicates += deadLetters.length;
    tally.deadLetters.push(
      ...deadLetters.slice(0, DEAD_LETTERS_SHOWN_MAX - tally.deadLetters.length),
    );
    // The receipt of a retried request is a duplicate too, even if its message has no deduplication ID.
    tally.duplicates += receipts.filter(
      ({ duplicate, replaced, deadLetter }, index) =>
        duplicate && !replaced && deadLetter === undefined && batch[index]?.dedupId !== undefined,
    ).length;
    tally.shared.notePublished(batch, receipts);
    tally.last = receipts.at(-1);
    progress.step(batch.length);
    if (tally.ids === undefined) return;
    progress.end();
    for (const receipt of receipts) await tally.ids.add(receipt);
  } catch (error) {
    // The SDK splits a batch if the topic has many subscribers, so part of the batch may have been published.
    const published = error instanceof RrmqError ? (error.published ?? 0) : 0;
    progress.step(published);
    const rest = batch.slice(published);
    if (error instanceof RrmqError && error.outcome === 'unknown') tally.uncertain = rest.length;
    if (rest.length === 1 || !isCausedByOneMessage(error)) throw error;
    const middle = Math.ceil(rest.length / 2);
    await publishBatch(session, topic, rest.slice(0, middle), tally);
    await publishBatch(session, topic, rest.slice(middle), tally);
  }
}

function isCausedByOneMessage(error: unknown): boolean {
  if (!(error instanceof RrmqError) || error.outcome !== 'none') return false;
  return ['invalid-body', 'message-too-large', 'body-too-large'].includes(error.code);
}

/** Approximate maximum size of a batch: large enough for good throughput, small enough for smooth progress updates. */
const BATCH_BYTES = 1024 * 1024;

/**
 * Groups messages into batches, preserving their order. Each batch contains the messages that arrived while the
 * previous one was being sent, so slow input is published immediately and fast input is batched. At most one batch is
 * buffered.
 */
export async function* batchesOf(
  messages: AsyncIterable<NewMessage>,
): AsyncGenerator<NewMessage[]> {
  const next = new NextBatch();
  const reading = fill(next, messages);
  reading.catch(() => undefined);
  try {
    for (;;) {
      const batch = await next.take();
      if (batch.length === 0) break;
      yield batch;
    }
    await reading; // Rethrows any error from reading the input. All messages before it are now published.
  } finally {
    next.end();
  }
}

async function fill(next: NextBatch, messages: AsyncIterable<NewMessage>): Promise<void> {
  try {
    for await (const message of messages) {
      if (!(await next.add(message))) return;
    }
  } finally {
    next.end();
  }
}

/** Buffers messages between the input reader and the publisher. The two never wait at the same time. */
class NextBatch {
  #batch: NewMessage[] = [];
  #bytes = 0;
  #isClosed = false;
  #wake: () => void = () => undefined;

  /** Adds a message, waiting for buffer space if necessary. Returns `false` if publishing has stopped. */
  async add(message: NewMessage): Promise<boolean> {
    const size = sizeOf(message);
    const hasSpace = (): boolean =>
      this.#batch.length < MESSAGES_PER_CALL_MAX &&
      (this.#batch.length === 0 || this.#bytes + size <= BATCH_BYTES);
    while (!this.#isClosed && !hasSpace()) await this.#waitForChange();
    if (this.#isClosed) return false;
    this.#batch.push(message);
    this.#bytes += size;
    this.#wake();
    return true;
  }

  /** Removes and returns the buffered messages, waiting for at least one. Returns `[]` at the end of the input. */
  async take(): Promise<NewMessage[]> {
    while (!this.#isClosed && this.#batch.length === 0) await this.#waitForChange();
    const batch = this.#batch;
    this.#batch = [];
    this.#bytes = 0;
    this.#wake();
    return batch;
  }

  end(): void {
    this.#isClosed = true;
    this.#wake();
  }

  #waitForChange(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

function sizeOf({ body }: NewMessage): number {
  if (typeof body === 'string' || body instanceof Uint8Array) return body.length;
  return JSON.stringify(body).length;
}
