import type { StoredMessage, Topic } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { repeatedly, write } from '../io.ts';
import {
  type MessageRecord,
  type MessageState,
  countIn,
  recordOf,
  recordText,
} from '../message-content.ts';
import { messageStates } from '../names.computed.ts';
import type { Session } from '../session.ts';
import { formatQuantity, parseDuration, parseInteger } from '../units.ts';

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
  const first = await client.topics.get(name, call);
  let number = first.number;
  // Sequence numbers have no gaps, so the publish count equals the latest sequence number.
  let lastSeen = Math.max(0, first.stats.published - options.number);
  const list = output.messages<MessageRecord<StoredMessage>>(recordText, headOf);
  await repeatedly(io, options.interval, async () => {
    const info = await client.topics.get(name, call);
    if (info.number !== number) [number, lastSeen] = [info.number, 0]; // The topic was deleted and recreated.
    const last = info.stats.published;
    if (last === lastSeen) return;
    const states: MessageState[] = [...messageStates];
    if (countIn(info.stats, 'waiting') > 0) states.unshift('waiting');
    const range = { after: lastSeen, last };
    const found = await messagesBetween(session, client.topic(name), range, states);
    for (const message of found) await list.add(recordOf(message));
    const missed = last - lastSeen - found.length;
    lastSeen = last;
    if (missed > 0)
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

/**
 * Returns the messages in a range of sequence numbers, in order and without duplicates. Each message state needs a
 * separate query, so a message whose state changes between queries can be fetched twice.
 */
async function messagesBetween(
  { call }: Session,
  topic: Topic,
  { after, last }: { readonly after: number; readonly last: number },
  states: readonly MessageState[],
): Promise<StoredMessage[]> {
  const found = new Map<number, StoredMessage>();
  for (const state of states) {
    for await (const message of topic.peek({ ...call, state, after })) {
      if (message.sequence > last) break;
      found.set(message.sequence, message);
    }
  }
  return [...found.values()].toSorted((a, b) => a.sequence - b.sequence);
}
