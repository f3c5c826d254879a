// Prints the results of a search across topics as they arrive.
import type { SearchResult, StoredMessage } from '@rrmq/client';
import type { Io } from '../../io.ts';
import { valueCell } from '../../job-values.ts';
import { cellOf, recordOf } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { colorsOf, onOneLine, pad, truncate } from '../../terminal/text.ts';
import { formatSince } from '../../units.ts';
import { lastReasonOf, stateText, timeOfState } from './message-views.ts';
import { reasonLines, valueLines } from './row-details.ts';

const summarizeFailure = (job: StoredMessage): string =>
  (lastReasonOf(job).split('\n')[0] || job.death?.reason) ?? '';

/** The plain output of a search in one topic. */
export const plainColumns: readonly Column<StoredMessage>[] = [
  field('id'),
  field('state'),
  { title: 'time', text: timeOfState },
  { title: 'body', text: ({ body }) => cellOf(body) },
  {
    title: 'outcome',
    text: (row) =>
      (row.state === 'completed' ? valueCell(row.result) : summarizeFailure(row)) || '-',
  },
];

/** Column widths are fixed, because the rows are not known in advance. A longer cell moves the following ones. */
const WIDTHS = [14, 10, 9, 7, 12];

function formatRow(io: Io, cells: readonly string[]): string {
  const row = cells.map((cell, index) => pad(onOneLine(cell), WIDTHS[index] ?? 0)).join('  ');
  return io.isTerminal.stdout ? truncate(row, io.size().columns) : row;
}

function tableLines(io: Io, { job, flow }: SearchResult): string[] {
  if (job === undefined)
    return [
      formatRow(io, [
        '(flow)',
        flow.id,
        flow.state,
        formatSince(flow.createdAt),
        flow.key ?? '-',
        flow.name,
      ]),
    ];
  const { name } = job;
  return [
    formatRow(io, [
      job.topic,
      job.id,
      stateText(job),
      formatSince(timeOfState(job)),
      job.key ?? '-',
      name === undefined ? cellOf(job.body) : `${name}: ${cellOf(job.body)}`,
    ]),
    ...(job.state === 'completed'
      ? valueLines(io, 'result', job.result)
      : [
          ...valueLines(io, 'progress', job.progress),
          ...reasonLines(summarizeFailure(job), colorsOf(io)),
        ]),
  ];
}

function plainLine({ job, flow }: SearchResult): string {
  const cells =
    job === undefined
      ? [flow.id, flow.state, flow.createdAt, flow.name, '-', '-']
      : [...plainColumns.map(({ text }) => text(job)), job.topic];
  return cells.map(onOneLine).join('\t');
}

/** Prints up to `max` results, and resolves to their number. */
export async function printResults(
  { io, output }: Session,
  results: AsyncIterable<SearchResult>,
  max: number,
): Promise<number> {
  const json = output.list<object>(() => '');
  const heading = colorsOf(io).bold(formatRow(io, ['topic', 'id', 'state', 'age', 'key', 'body']));
  let count = 0;
  try {
    for await (const result of results) {
      if (output.isTable && count === 0) await output.text(`${heading}\n`);
      if (output.isJson)
        await json.add(
          result.job === undefined ? { kind: 'flow', ...result.flow } : recordOf(result.job),
        );
      else
        await output.text(
          `${output.isTable ? tableLines(io, result).join('\n') : plainLine(result)}\n`,
        );
      count += 1;
      if (count === max) break;
    }
  } finally {
    await json.end();
  }
  return count;
}
