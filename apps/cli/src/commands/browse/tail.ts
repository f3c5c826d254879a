import type { StoredMessage } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { repeatedly, write } from '../../io.ts';
import { type MessageRecord, recordOf, recordText } from '../../message-content.ts';
import { findNewestSequence } from '../../sequences.ts';
import type { Session } from '../../session.ts';
import { formatQuantity, parseDuration, parseInteger } from '../../units.ts';

interface TailOptions {
  readonly number: number;
  readonly interval: number;
}

export function addTailCommand(program: RrmqCommand): void {
  program
    .command('tail <topic>')
    .description('Print new jobs as they arrive, without removing them')
    .option('-n, --number <n>', 'Number of recent jobs to show first', parseInteger(0, 1e6), 10)
    .option('--interval <duration>', 'Polling interval (default: 500ms)', parseDuration, 500)
    .details(`
Runs until you press Ctrl-C, and does not affect consumers. Jobs that are
published and acknowledged between two polls cannot be shown. The command
reports on standard error how many jobs it missed.

Examples:
  $ rrmq tail orders
  $ rrmq tail orders -n 0 -o jsonl | jq .key`)
    .runConnected(tail);
}

async function tail(session: Session, name: string, options: TailOptions): Promise<void> {
  const { io, client, output, call } = session;
  const beforeRecent = await findNewestSequence(session, name, options.number);
  const first = await client.topics.get(name, call);
  let number = first.number;
  /** How many of the published jobs were too old to show, have been shown or have been reported as skipped. */
  let accounted = Math.max(0, first.stats.published - options.number);
  /** The publish count at the previous poll. */
  let published = accounted;
  // The nth job has a sequence number of at least n, so the second bound excludes only jobs that are too old.
  let after = Math.max(beforeRecent, accounted);
  const list = output.messages<MessageRecord<StoredMessage>>(recordText, headOf);
  await repeatedly(io, options.interval, async () => {
    const info = await client.topics.get(name, call);
    // The topic was deleted and recreated.
    if (info.number !== number) [number, accounted, published, after] = [info.number, 0, 0, 0];
    if (info.stats.published === published) return;
    // A recovery has taken the topic back to an earlier state.
    if (info.stats.published < published) accounted = info.stats.published;
    published = info.stats.published;
    // The bound is read after the count, so every counted job is within the bound or has left the topic.
    const through = await findNewestSequence(session, name);
    for await (const message of client.topic(name).peek({ ...call, state: 'all', after })) {
      if (message.sequence > through) break;
      await list.add(recordOf(message));
      after = message.sequence;
      accounted += 1;
    }
    const missed = published - accounted;
    if (missed <= 0) return;
    accounted = published;
    await write(
      io.stderr,
      `(Skipped ${formatQuantity(missed, 'job')} that had already left the topic.)\n`,
    );
  });
}

/** Formats the time, ID and key shown before a message body, such as `04:31:07 7-1041 customer-7`. */
function headOf({ publishedAt, id, key }: MessageRecord<StoredMessage>): string {
  const time = new Date(publishedAt).toTimeString().slice(0, 8);
  return key === undefined ? `${time} ${id}` : `${time} ${id} ${key}`;
}
