import type { Answering, Cascading, JobFilter, TopicInfo } from '@rrmq/client';
import { sumAnswered } from '@rrmq/contract/internal';
import { InvalidArgumentError } from 'commander';
import { type RrmqCommand, defined, isEmpty } from '../../command.ts';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import { ID_HELP, topicArgument } from '../../hints.ts';
import { pause } from '../../io.ts';
import { formatMessages } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { Progress, countingTo } from '../../terminal/progress.ts';
import { warn } from '../../terminal/text.ts';
import { parseInteger, parseRate } from '../../units.ts';
import {
  type FilterOptions,
  addAllTopics,
  addFilters,
  checkScope,
  resolveFilter,
} from '../browse/filters.ts';
import { INCLUDE_ANSWERED_OPTION, onlyAnswered, warnOfAnswered } from './answered-jobs.ts';
import { reportSkipped, runBulkCommand } from './bulk.ts';
import { reportChange } from './cascades.ts';
import { POLL_MS, confirm } from './purge.ts';
import { moveByIds } from './redrive-ids.ts';
import { rerunFromStep } from './rerun.ts';

interface RedriveOptions extends FilterOptions {
  readonly yes?: true;
  readonly to?: string;
  readonly fromStep?: string;
  readonly includeAnswered?: true;
  readonly max?: number;
  /** Dead letters per second. The value can be fractional. */
  readonly rate?: number;
  readonly dryRun?: boolean;
}

/** Adds `rrmq dead redrive`. */
export function addRedrive(dead: RrmqCommand): void {
  addFilters(addAllTopics(dead.command('redrive [topic] [id...]')))
    .description(
      'Move dead letters back to the queue (all of them, unless you pass IDs or filters)',
    )
    .option('--to <topic>', 'Destination topic (default: the same topic)')
    .option(
      '--from-step <name>',
      'Forget this durable step and all later ones in the jobs with the given IDs, so that they run again (default: keep all steps)',
    )
    .option(...INCLUDE_ANSWERED_OPTION)
    .option(
      '--max <n>',
      'Maximum number of dead letters to move, oldest first (default: all)',
      parseInteger(1, 1e12),
    )
    .option(...RATE_OPTION)
    .option(
      '--yes',
      'Skip the confirmation prompt that --all-topics and --from-step show on a terminal',
    )
    .option('--dry-run', 'Count the dead letters without moving them')
    .details(`
The command waits until the redrive finishes. It also returns the jobs that the
topic has moved to its dead-letter topic. With such jobs, with filters or with
--all-topics, it previews the counts by topic, and Ctrl-C stops the redrive.
Otherwise, the redrive continues in the cluster until you run
\`rrmq dead cancel\`.

Jobs that failed because of a dependency or a child are skipped, because they
continue when their cause completes. If only such flow steps match, the exit
code is 1. It is also 1 if a topic is paused or full, but the jobs of the other
topics are still moved.

A child is skipped if its parent has handled the failure, as with a refund, and
so is a parent that died of such a child. If you pass only the IDs of such jobs,
the exit code is 1.

${ID_HELP}

If an ID is not a dead letter, the others are still moved, and the command exits
with code 3.

With --from-step, a terminal lists the steps that each job will forget, and asks
for confirmation. JSON output has that list in "forgottenSteps". If a job has no
such step, nothing is changed, and the exit code is 3.

Examples:
  $ rrmq dead redrive orders
  $ rrmq dead redrive --all-topics --since 15:00 --rate 100
  $ rrmq dead redrive orders 7-1041 7-1055
  $ rrmq dead redrive orders 7-1041 --from-step ship
  $ rrmq dead redrive orders --max 100 --rate 600/min
  $ rrmq dead redrive orders --to orders-review --dry-run`)
    .runConnected(redrive);
}

async function redrive(
  session: Session,
  topic: string | undefined,
  ids: string[],
  options: RedriveOptions,
): Promise<void> {
  if (options.fromStep !== undefined && ids.length === 0)
    throw usageFailure(
      '--from-step requires a topic and the IDs of the jobs to rerun.',
      `Run \`rrmq dead ls ${topicArgument(topic)}\` to list the dead letters.`,
    );
  checkScope(topic, options);
  const filter = resolveFilter(session.io, options);
  if (topic !== undefined && isEmpty(filter)) {
    if (ids.length > 0) return redriveIds(session, topic, [...new Set(ids)], options);
    const found = await session.client.topics.get(topic, session.call);
    if (!(await hasParkedJobs(session, found, options)))
      return redriveOldest(session, found, options);
  }
  if (ids.length > 0)
    throw usageFailure(
      'Filters cannot be combined with IDs.',
      'Remove the filters to move only the given dead letters, or remove the IDs to move every match.',
    );
  if (topic === undefined && options.to !== undefined)
    throw usageFailure(
      '--to cannot be combined with --all-topics.',
      'Pass one topic, or remove --to.',
    );
  return redriveMatching(session, topic, filter, options);
}

/** Returns whether a redrive selects jobs in a dead-letter topic, which a background task cannot move. */
async function hasParkedJobs(
  { client, call }: Session,
  { name: topic, settings, stats }: TopicInfo,
  { to }: RedriveOptions,
): Promise<boolean> {
  if (settings.deadLetterTo === undefined) return false;
  const { matched } = await client.jobs.redrive({
    ...call,
    topic,
    to,
    max: stats.dead + 1,
    dryRun: true,
  });
  return matched > stats.dead;
}

async function redriveMatching(
  session: Session,
  topic: string | undefined,
  filter: JobFilter,
  options: RedriveOptions,
): Promise<void> {
  const { client } = session;
  const { to, max, rate, includeAnswered, dryRun = false } = options;
  const selection = defined({
    ...filter,
    topic,
    to,
    max,
    includeAnswered,
    ratePerSecond: rate && Math.floor(rate),
  });
  const result = await runBulkCommand(session, {
    verb: 'move',
    max,
    isDryRun: dryRun,
    fields: { topic, to: to ?? topic },
    run: (step) => client.jobs.redrive({ ...step, ...selection }),
    describe: (count) => describeMove(count, topic, to),
    confirm: topic === undefined ? confirmOnTerminal(session, options) : undefined,
  });
  reportSkipped(session, result, options);
  if (!dryRun && result.changed === 0 && result.stranded !== undefined) throw onlyBlocked();
}

/** Returns the prompt for a user at a terminal. It is for commands that delete no job, so scripts need no --yes. */
export function confirmOnTerminal({ io, output }: Session, { yes }: { readonly yes?: true }) {
  const asks = !yes && output.isInteractive && io.isTerminal.stdin && io.isTerminal.stderr;
  return asks ? (question: string) => confirm(io, question) : undefined;
}

const PER_SECOND_MAX = 1_000_000;

export const RATE_OPTION = [
  '--rate <rate>',
  'Maximum rate, e.g. 10 (per second) or 600/min, rounded down to a whole number per second (default: no limit)',
  parseRedriveRate,
] as const;

function parseRedriveRate(text: string): number {
  const { limit, periodMs } = parseRate(/^\d+$/.test(text) ? `${text}/s` : text);
  const perSecond = (limit * 1000) / periodMs;
  if (perSecond >= 1 && perSecond <= PER_SECOND_MAX) return perSecond;
  throw new InvalidArgumentError(`It must be from 1/s (60/min) to ${PER_SECOND_MAX}/s.`);
}

function describeMove(count: number, topic: string | undefined, to = topic): string {
  if (topic === undefined) return `${formatMessages(count, 'dead')} back to the queue`;
  const where = to === topic ? `back to "${topic}"` : `from "${topic}" to "${to}"`;
  return `${formatMessages(count, 'dead')} ${where}`;
}

async function report(
  session: Session,
  topic: string,
  result: Answering & Cascading & { readonly moved: number },
  { to = topic, dryRun }: RedriveOptions,
): Promise<void> {
  await reportChange(session, result, {
    isDryRun: dryRun,
    text: `${dryRun ? 'Would move' : 'Moved'} ${describeMove(result.moved, topic, to)}.`,
    record: { topic, to, moved: result.moved, ...sumAnswered([result]) },
    columns: ['moved'],
  });
  warnOfAnswered(session, result, dryRun);
}

async function redriveOldest(
  session: Session,
  { name: topic, stats: before }: TopicInfo,
  options: RedriveOptions,
): Promise<void> {
  const { io, client, output, call } = session;
  const { to, max, rate, includeAnswered, dryRun = false } = options;
  const ratePerSecond = rate && Math.floor(rate);
  if (ratePerSecond !== rate)
    warn(io, `A redrive moves a whole number per second, so --rate becomes ${ratePerSecond}/s.`);
  const request = { ...call, ...defined({ max, to, ratePerSecond, includeAnswered }), dryRun };
  const { deadLetters } = client.topic(topic);
  if (output.isInteractive || dryRun) {
    const preview = await deadLetters.redrive({ ...request, dryRun: true });
    const count = preview.moved + preview.remaining;
    if (preview.remaining > 0)
      warn(
        io,
        `Topic "${to ?? topic}" is paused or full, so ${formatMessages(preview.remaining, 'dead')} must wait.`,
      );
    if (dryRun) return report(session, topic, { ...preview, moved: count }, options);
    await output.note(`Moving ${describeMove(count, topic, to)}.`);
  }
  const started = await deadLetters.redrive(request);
  if (started.remaining === 0) return report(session, topic, started, options);
  const { redriven } = await untilMoved(session, topic, started.moved + started.remaining);
  const children = started.cascade?.find((row) => row.topic === topic)?.redriven ?? 0;
  return report(
    session,
    topic,
    { ...started, moved: redriven - before.redriven - children },
    options,
  );
}

/** Shows progress until the redrive finishes, then resolves to the topic's statistics. */
async function untilMoved({ io, client, call }: Session, topic: string, total: number) {
  using progress = new Progress(io, countingTo('moved', total));
  for (;;) {
    const { stats, redrive: running } = await client.topics.get(topic, call);
    if (running === undefined) return stats;
    progress.reach(running.moved);
    await pause(POLL_MS, io.stop);
  }
}

/** Moves the given dead letters, and fails afterward if any ID is unknown or could not be moved. */
async function redriveIds(
  session: Session,
  topic: string,
  ids: readonly string[],
  options: RedriveOptions,
): Promise<void> {
  const { to, max, rate, fromStep, includeAnswered, dryRun = false } = options;
  if ((max ?? rate) !== undefined) {
    const hint = 'Remove --max and --rate to move only the given dead letters.';
    throw new Failure('--max and --rate cannot be combined with IDs.', hint);
  }
  const { unknown, ...result } =
    fromStep === undefined
      ? await moveByIds(session, topic, { ids, to, includeAnswered, dryRun })
      : await rerunFromStep(session, {
          topic,
          ids,
          fromStep,
          to,
          isDryRun: dryRun,
          confirm: confirmOnTerminal(session, options),
        });
  if (fromStep === undefined)
    await report(session, topic, { ...result, moved: result.changed }, options);
  if (unknown.length > 0) {
    throw new Failure(
      `Topic "${topic}" has no dead letter with ID ${unknown.join(' or ')}.`,
      `Run \`rrmq dead ls ${topicArgument(topic)}\` to list the dead letters.`,
      exitCodes.notFound,
    );
  }
  reportSkipped(session, result, options);
  if (result.changed > 0 || dryRun) return;
  if (result.answered !== undefined) throw onlyAnswered();
  if (result.blocked > 0) throw onlyBlocked();
}

const onlyBlocked = (): Failure =>
  new Failure(
    'Nothing was moved, because these steps depend on a step that has not completed.',
    'Run `rrmq dead causes` to find the step to redrive.',
  );
