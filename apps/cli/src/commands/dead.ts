import { type RrmqCommand, defined } from '../command.ts';
import { pause } from '../io.ts';
import type { Session } from '../session.ts';
import { field } from '../terminal/drawing.ts';
import { Progress, countingTo } from '../terminal/progress.ts';
import { formatWhole, parseWhole } from '../units.ts';
import { peek, showMessage } from './peek.ts';
import { POLL_MS, type PurgeOptions, addPurgeOptions, purge } from './purge.ts';

/** `rrmq dead …` */
export function addDeadCommands(program: RrmqCommand): void {
  const dead = program
    .command('dead')
    .description('dead letters: messages that failed too often, were rejected, or expired');

  dead
    .command('ls <topic>')
    .description('list dead letters, the oldest first')
    .option('-n, --number <n>', 'at most so many', parseWhole(1, 1e12), 50)
    .details(`
Examples:
  $ rrmq dead ls orders
  $ rrmq dead ls orders -n 1000 -o jsonl | jq -r .death.reason | sort | uniq -c`)
    .runConnected(async (session, topic: string, { number }: { number: number }) =>
      peek(session, topic, { state: 'dead', number }),
    );

  dead
    .command('show <topic> <id>')
    .description('show one dead letter, and how it failed')
    .details(`
Examples:
  $ rrmq dead show orders 7-1041`)
    .runConnected(showMessage);

  dead
    .command('redrive <topic> [id...]')
    .description('publish dead letters again: all, or these')
    .option('--to <topic>', 'into this topic instead of their own')
    .option('--max <n>', 'at most so many, the oldest first', parseWhole(1, 1e12))
    .option('--rate <n>', 'so many a second, for consumers that need rest', parseWhole(1, 1e6))
    .option('--dry-run', 'say how many it would be, and move none')
    .details(`
Ends when all are moved; Ctrl-C ends the waiting, the redrive goes on: rrmq dead
cancel ends it.

Examples:
  $ rrmq dead redrive orders
  $ rrmq dead redrive orders 7-1041 7-1055
  $ rrmq dead redrive orders --max 100 --rate 10
  $ rrmq dead redrive orders --to orders-by-hand --dry-run`)
    .runConnected(redrive);

  dead
    .command('cancel <topic>')
    .description('end the redrive that goes on; what it has moved stays moved')
    .details(`
Examples:
  $ rrmq dead cancel orders`)
    .runConnected(async ({ client, output, call }, topic: string) => {
      const result = await client.topic(topic).deadLetters.cancel(call);
      await output.record(result, [field('moved'), field('remaining', 'left')]);
    });

  addPurgeOptions(dead.command('purge <topic>'))
    .description('discard dead letters for good')

    .details(`
Examples:
  $ rrmq dead purge orders
  $ rrmq dead purge orders --older-than 7d --yes`)
    .runConnected((session, topic: string, options: PurgeOptions) =>
      purge(session, topic, { ...options, state: 'dead' }),
    );
}

interface RedriveOptions {
  readonly to?: string;
  readonly max?: number;
  readonly rate?: number;
  readonly dryRun?: boolean;
}

async function redrive(
  session: Session,
  topic: string,
  ids: string[],
  { to, max, rate, dryRun = false }: RedriveOptions,
): Promise<void> {
  const { client, output, call } = session;
  const which = defined({ ids: ids.length > 0 ? ids : undefined, max, to, ratePerSecond: rate });
  const letters = client.topic(topic).deadLetters;
  const before = (await client.topics.get(topic, call)).stats.redriven;
  const { moved, remaining } = await letters.redrive({ ...call, ...which, dryRun });
  const result = { topic, to: to ?? topic, moved };
  if (remaining > 0 && ids.length === 0) {
    const total = moved + remaining;
    result.moved = dryRun ? total : (await untilMoved(session, topic, total)).redriven - before;
  }
  if (output.isForPeople) {
    const letter = result.moved === 1 ? 'dead letter' : 'dead letters';
    const verb = dryRun ? 'would move' : 'moved';
    return output.note(
      `${verb} ${formatWhole(result.moved)} ${letter} of ${topic} to ${result.to}`,
    );
  }
  return output.record(result, [field('moved')]);
}

/** Shows the progress of a redrive, and resolves to the topic's counters at its end. */
async function untilMoved({ io, client, call }: Session, topic: string, total: number) {
  using progress = new Progress(io, countingTo('moved', total));
  for (;;) {
    const { stats, redrive: going } = await client.topics.get(topic, call);
    if (going === undefined) return stats;
    progress.reach(going.moved);
    await pause(POLL_MS, io.stop);
  }
}
