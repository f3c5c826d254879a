import { once } from 'node:events';
import { createInterface } from 'node:readline/promises';
import type { JobFilter, TopicInfo } from '@rrmq/client';
import type { Cascading } from '@rrmq/contract';
import { type RrmqCommand, defined, isEmpty } from '../../command.ts';
import { Failure, usageFailure } from '../../failure.ts';
import { type Io, pause } from '../../io.ts';
import { type MessageState, countIn, formatMessages } from '../../message-content.ts';
import { allMessageStates } from '../../names.computed.ts';
import type { Session } from '../../session.ts';
import { Progress, countingTo } from '../../terminal/progress.ts';
import { onOneLine } from '../../terminal/text.ts';
import { formatDuration, parseLongDuration } from '../../units.ts';
import { type FilterOptions, addFilters, checkScope, resolveFilter } from '../browse/filters.ts';
import { runBulkCommand } from './bulk.ts';
import { reportChange, withCascade } from './cascades.ts';

export interface DestroyOptions {
  readonly yes?: true;
  readonly dryRun?: true;
}

/** Adds `rrmq topic purge`. */
export function addPurge(topic: RrmqCommand): void {
  const command = topic
    .command('purge <topic>')
    .description('Delete jobs but keep the topic')
    .choice(
      '--state <state>',
      'Only delete jobs in this state (default: all except completed)',
      allMessageStates,
    );
  addPurgeOptions(command)
    .details(`
Without --state, dead letters are deleted too, but completed jobs are kept.
The age of a completed job counts from its completion. The command waits
until the purge finishes. If you press Ctrl-C, the purge continues in the
cluster, unless it has filters other than --state and --older-than.

Examples:
  $ rrmq topic purge orders
  $ rrmq topic purge orders --state ready --older-than 1d --dry-run`)
    .runConnected(purge);
}

export function addPurgeOptions(command: RrmqCommand): RrmqCommand {
  return addFilters(command)
    .option(
      '--older-than <duration>',
      'Only delete jobs published at least this long ago, e.g. 7d (default: any age)',
      parseLongDuration,
    )
    .option('--yes', 'Skip the confirmation prompt')
    .option('--dry-run', 'Count the jobs without deleting them');
}

export interface PurgeOptions extends DestroyOptions, FilterOptions {
  readonly state?: MessageState;
  readonly olderThan?: number;
}

/** Polling interval for a running purge or redrive. */
export const POLL_MS = 200;

/** Counts the matching messages, asks for confirmation, purges them and waits for the purge to finish. */
export async function purge(
  session: Session,
  topic: string | undefined,
  options: PurgeOptions,
): Promise<void> {
  const { io, client, call } = session;
  checkScope(topic, options);
  const matching = resolveFilter(io, options);
  if (topic === undefined || !isEmpty(matching))
    return purgeMatching(session, topic, matching, options);
  const { state, olderThan: olderThanMs, yes, dryRun } = options;
  const filter = defined({ state, olderThanMs });
  const preview = await client.topics.purge(topic, { ...call, ...filter, dryRun: true });
  const describe = (count: number): string => {
    const age = olderThanMs === undefined ? '' : ` older than ${formatDuration(olderThanMs)}`;
    return `${formatMessages(count, state)}${age} from "${topic}"`;
  };
  // A count that the node could not finish is an upper bound for completed messages, and a lower bound otherwise.
  const bound = state === 'completed' ? 'up to ' : 'more than ';
  const what = `${preview.goesOn ? bound : ''}${describe(preview.purged)}`;
  const scope = state === undefined ? ', including any dead letters' : '';
  if (!dryRun && !yes) await confirm(io, withCascade(`Purge ${what}${scope}?`, preview));
  const result = dryRun ? preview : await runPurge(session, topic, filter, preview.purged);
  return reportChange(session, result, {
    isDryRun: dryRun,
    text: dryRun ? `Would purge ${what}${scope}.` : `Purged ${describe(result.purged)}.`,
    record: { topic, purged: result.purged },
    columns: ['purged'],
  });
}

async function purgeMatching(
  session: Session,
  topic: string | undefined,
  filter: JobFilter,
  options: PurgeOptions,
): Promise<void> {
  if (options.olderThan !== undefined)
    throw usageFailure(
      '--older-than cannot be combined with --all-topics or with filters other than --state.',
      'Use --until instead, which also accepts a duration.',
    );
  const state = options.state ?? 'all';
  await runBulkCommand(session, {
    verb: 'purge',
    isDryRun: options.dryRun === true,
    fields: { topic },
    run: (step) => session.client.jobs.delete({ ...step, ...defined({ ...filter, topic }), state }),
    describe: (count) =>
      `${formatMessages(count, state)} from ${topic === undefined ? 'all topics' : `"${topic}"`}`,
    confirm: options.yes ? undefined : (question) => confirm(session.io, question),
  });
}

interface Filter {
  readonly state?: MessageState;
  readonly olderThanMs?: number;
}

/** Runs the purge and resolves to the number of deleted messages. */
async function runPurge(
  session: Session,
  topic: string,
  filter: Filter,
  total: number,
): Promise<Cascading & { readonly purged: number }> {
  const { io, client, call } = session;
  // Completed messages have no purge counter, so this counts the acked messages that have left the history.
  const removed = (stats: TopicInfo['stats']): number =>
    filter.state === 'completed'
      ? stats.acked - countIn(stats, 'completed')
      : stats.discarded.purged;
  const before = removed((await client.topics.get(topic, call)).stats);
  using progress = new Progress(io, countingTo('discarded', total));
  const started = await client.topics.purge(topic, { ...call, ...filter });
  if (!started.goesOn) return started;
  const children = started.cascade?.find((row) => row.topic === topic)?.deleted ?? 0;
  for (;;) {
    const { stats, purge: running } = await client.topics.get(topic, call);
    progress.reach(removed(stats) - before);
    if (running === undefined) return { ...started, purged: removed(stats) - before - children };
    await pause(POLL_MS, io.stop);
  }
}

/**
 * Asks the user to confirm a destructive action.
 * @throws {Failure} if the user declines or there is no terminal.
 */
export async function confirm(io: Io, question: string): Promise<void> {
  if (!io.isTerminal.stdin || !io.isTerminal.stderr) {
    throw usageFailure(
      `Cannot ask for confirmation without a terminal: ${onOneLine(question)}`,
      'Pass --yes to confirm.',
    );
  }
  if (io.stdin.readableEnded) {
    const what = `Cannot ask for confirmation, because standard input has ended: ${onOneLine(question)}`;
    throw usageFailure(what, 'Pass --yes to confirm.');
  }
  const lines = createInterface({ input: io.stdin, output: io.stderr, terminal: false });
  try {
    const answer = await Promise.race([
      lines.question(`${onOneLine(question)} [y/N] `, { signal: io.stop }),
      // The question never settles if the input ends first.
      once(lines, 'close').then(() => ''),
    ]);
    if (/^y(es)?$/i.test(answer.trim())) return;
  } catch {
    // Treat Ctrl-C and Ctrl-D as "no".
  } finally {
    lines.close();
  }
  throw new Failure(
    'The command was not confirmed, so nothing was changed.',
    'Enter "y" at the prompt, or pass --yes.',
  );
}
