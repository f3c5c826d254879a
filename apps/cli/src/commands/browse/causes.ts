import type { RootCauses } from '@rrmq/client';
import { type RrmqCommand, isEmpty } from '../../command.ts';
import { formatMessages } from '../../message-content.ts';
import { quoteForShell } from '../../platform.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { colorsOf, onOneLine, warn } from '../../terminal/text.ts';
import { formatInteger, formatQuantity, formatSince } from '../../units.ts';
import {
  type FilterOptions,
  addAllTopics,
  addFilters,
  checkScope,
  resolveFilter,
} from './filters.ts';
import { reasonLines } from './row-details.ts';

type DeadCause = RootCauses['causes'][number];

/** A group of dead letters, or of retrying jobs, which block no other jobs. */
type Cause = Omit<DeadCause, 'blocked'> & { readonly blocked?: number };

interface Groups extends Pick<RootCauses, 'scanned' | 'complete'> {
  readonly causes: readonly Cause[];
}

/** Lists the job names of a group with their counts, such as `welcome (12), reset (3)`. */
export const formatNames = (names: Cause['names'] = []): string =>
  names.map(({ name, count }) => `${name} (${formatInteger(count)})`).join(', ');

/** Adds `rrmq dead causes`. */
export function addCauses(dead: RrmqCommand): void {
  const command = dead
    .command('causes [topic]')
    .choice('--state <state>', 'Only show the causes of jobs in this state (default: see below)', [
      'dead',
      'retrying',
      'step-retrying',
    ]);
  addFilters(addAllTopics(command))
    .description('Show the root causes of dead letters and retries, by default in all topics')
    .details(`
Failures are grouped by their innermost error and its status or error code. A *
stands for IDs and other values that differ. Jobs in a dead-letter topic count
under the topic that they failed in. A job that failed because of a dependency
or a child is counted as blocked by that cause, and continues after the cause is
redriven and completes.

A terminal also shows the causes of the jobs and the steps that wait for a
retry. Piped and JSON output has the dead letters, unless you pass --state.

Examples:
  $ rrmq dead causes --since 2h
  $ rrmq dead causes emails --attribute name=welcome
  $ rrmq dead redrive ocr --cause 'page * is unreadable'`)
    .runConnected(showCauses);
}

async function showCauses(
  session: Session,
  topic: string | undefined,
  options: FilterOptions & { readonly state?: CauseState },
): Promise<void> {
  const { io, client, output, call } = session;
  if (topic !== undefined) checkScope(topic, options);
  const filter = resolveFilter(io, options);
  const { state = output.isTable ? undefined : 'dead' } = options;
  const { retrying, stepRetrying, ...dead } = await client.jobs.causes({
    ...call,
    ...filter,
    topic,
  });
  const matching = isEmpty(filter) ? '' : 'matching ';
  if (state === undefined || state === 'dead') {
    await printCauses(session, dead, 'dead', filter);
    if (dead.causes.length === 0)
      await output.note(
        dead.consequences === 0
          ? `There are no ${matching}dead letters.`
          : `${formatQuantity(dead.consequences, 'job')} failed because of other jobs. Run \`rrmq dead causes\` to see those.`,
      );
  }
  for (const [each, groups = NO_CAUSES] of [
    ['retrying', retrying],
    ['step-retrying', stepRetrying],
  ] as const) {
    if (each !== (state ?? each)) continue;
    if (state === undefined && groups.causes.length > 0) await output.text('\n');
    await printCauses(session, groups, each, filter);
    if (state === each && groups.causes.length === 0)
      await output.note(`There are no ${matching}${each} jobs.`);
  }
}

const NO_CAUSES: Groups = { causes: [], scanned: 0, complete: true };

const RETRY_COMMANDS = {
  dead: 'dead redrive TOPIC',
  retrying: 'jobs run-now TOPIC',
  'step-retrying': 'jobs run-now TOPIC --state step-retrying',
};

type CauseState = keyof typeof RETRY_COMMANDS;

async function printCauses(
  { io, output }: Session,
  { causes, scanned, complete }: Groups,
  state: CauseState,
  filter: ReturnType<typeof resolveFilter>,
): Promise<void> {
  const end = state === 'dead' ? 'newest' : 'first';
  if (!complete) warn(io, `These counts cover only the ${end} ${formatMessages(scanned, state)}.`);
  const time = (title: string, name: 'firstAt' | 'lastAt'): Column<Cause> => ({
    title,
    text: (row) => (output.isTable ? `${formatSince(row[name])} ago` : row[name]),
    align: 'right',
  });
  const columns: Column<Cause>[] = [
    field('topic'),
    ...(state === 'dead'
      ? [numeric('count', 'failed'), numeric('blocked')]
      : [numeric('count', state)]),
    time('first', 'firstAt'),
    time('latest', 'lastAt'),
    { ...field('exampleId', 'example'), keepIntact: true },
  ];
  if (!output.isTable) return output.records(causes, [...columns, field('reason')]);
  if (causes.length === 0) return undefined;
  const [heading, ...rows] = output.tableLines(causes, columns);
  const lines = causes.flatMap(({ reason, names, parked = [] }, index) => [
    rows[index],
    ...reasonLines(reason, colorsOf(io)),
    ...(names ? [onOneLine(`  names: ${formatNames(names)}`)] : []),
    ...parked.map((each) =>
      onOneLine(`  ${formatQuantity(each.count, 'job')} in dead-letter topic "${each.topic}"`),
    ),
  ]);
  await output.text(`${[heading, ...lines].join('\n')}\n`);
  // Without the filters, the command would also retry jobs that the table does not count.
  const flags = Object.entries({ ...filter, cause: 'REASON' }).map(([name, value]) => {
    const text = value instanceof Date ? value.toISOString() : quoteForShell(String(value));
    return `--${name === 'waitsFor' ? 'waits-for' : name} ${text}`;
  });
  return output.note(
    `To retry one group, run \`rrmq ${RETRY_COMMANDS[state]} ${flags.join(' ')}\`.`,
  );
}
