import type { RootCauses } from '@rrmq/client';
import { type RrmqCommand, isEmpty } from '../command.ts';
import type { Session } from '../session.ts';
import { type Column, field, numeric } from '../terminal/drawing.ts';
import { colorsOf, onOneLine, warn } from '../terminal/text.ts';
import { formatInteger, formatQuantity, formatSince } from '../units.ts';
import {
  type FilterOptions,
  addAllTopics,
  addFilters,
  checkScope,
  resolveFilter,
} from './filters.ts';
import { reasonLines } from './row-details.ts';

type Cause = RootCauses['causes'][number];

/** Lists the job names of a group with their counts, such as `welcome (12), reset (3)`. */
export const formatNames = (names: Cause['names'] = []): string =>
  names.map(({ name, count }) => `${name} (${formatInteger(count)})`).join(', ');

/** Adds `rrmq dead causes`. */
export function addCauses(dead: RrmqCommand): void {
  addFilters(addAllTopics(dead.command('causes [topic]')))
    .description('Show the root causes of dead letters, by default in all topics')
    .details(`
Failures are grouped by their innermost error and its status or error code. A *
stands for IDs and other values that differ. Jobs in a dead-letter topic count
under the topic that they failed in. A job that failed because of a dependency
or a child is counted as blocked by that cause, and continues after the cause is
redriven and completes.

Examples:
  $ rrmq dead causes --since 2h
  $ rrmq dead causes emails --attribute name=welcome
  $ rrmq dead redrive ocr --cause 'page * is unreadable'`)
    .runConnected(showCauses);
}

async function showCauses(
  { io, client, output, call }: Session,
  topic: string | undefined,
  options: FilterOptions,
): Promise<void> {
  if (topic !== undefined) checkScope(topic, options);
  const filter = resolveFilter(io, options);
  const { causes, consequences, scanned, complete } = await client.jobs.causes({
    ...call,
    ...filter,
    topic,
  });
  if (!complete)
    warn(io, `These counts cover only the first ${formatQuantity(scanned, 'dead letter')}.`);
  const time = (title: string, name: 'firstAt' | 'lastAt'): Column<Cause> => ({
    title,
    text: (row) => (output.isTable ? `${formatSince(row[name])} ago` : row[name]),
    align: 'right',
  });
  const columns: Column<Cause>[] = [
    field('topic'),
    numeric('count', 'failed'),
    numeric('blocked'),
    time('first', 'firstAt'),
    time('latest', 'lastAt'),
    { ...field('exampleId', 'example'), keepIntact: true },
  ];
  if (!output.isTable) return output.records(causes, [...columns, field('reason')]);
  if (causes.length === 0) {
    return output.note(
      consequences === 0
        ? `There are no ${isEmpty(filter) ? '' : 'matching '}dead letters.`
        : `${formatQuantity(consequences, 'job')} failed because of other jobs. Run \`rrmq dead causes\` to see those.`,
    );
  }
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
  return output.note("To retry one group, run `rrmq dead redrive TOPIC --cause 'REASON'`.");
}
