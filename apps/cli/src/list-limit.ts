// A list has a default limit only on a terminal, because a script could not tell that it was cut.
import { Option } from 'commander';
import type { Io } from './io.ts';
import type { Context } from './session.ts';
import { inform } from './terminal/text.ts';
import { parseInteger } from './units.ts';

type Streams = Pick<Context, 'io' | 'output'>;

/** The number of rows in each table of a piped list. A table needs all of its rows in memory. */
const PIPED_TABLE_ROWS = 100;

export const parseLimit = parseInteger(1, 1e12);

/** Creates the option `-n` for a list that shows `preset` entries on a terminal. */
export const createLimitOption = (noun: string, preset: number): Option =>
  new Option(
    '-n, --number <n>',
    `Maximum number of ${noun} (default: ${preset} on a terminal, otherwise all)`,
  ).argParser(parseLimit);

/** Returns the number of entries to list, given the value of `-n`. */
export const resolveLimit = (io: Io, number: number | undefined, preset: number): number =>
  number ?? (io.isTerminal.stdout ? preset : Infinity);

/** Tells a user at a terminal that a list has reached its limit. JSON output stays valid. */
export async function noteLimit(
  { io, output }: Streams,
  text = 'There may be more. Pass a larger -n.',
): Promise<void> {
  if (output.isInteractive) await output.note(text);
  else if (io.isTerminal.stdout) inform(io, text);
}

/** Shows the rows as one table on a terminal, and as several in a pipe. Resolves to their number. */
export async function printTables<Row>(
  io: Io,
  found: AsyncIterable<Row>,
  show: (rows: readonly Row[]) => Promise<void>,
): Promise<number> {
  let count = 0;
  const rows: Row[] = [];
  for await (const row of found) {
    count += 1;
    rows.push(row);
    if (!io.isTerminal.stdout && rows.length === PIPED_TABLE_ROWS) await show(rows.splice(0));
  }
  if (rows.length > 0) await show(rows);
  return count;
}

/** Yields the first `limit` rows, without asking for another one. */
export async function* take<Row>(rows: AsyncIterable<Row>, limit: number): AsyncGenerator<Row> {
  let count = 0;
  for await (const row of rows) {
    yield row;
    count += 1;
    if (count === limit) return;
  }
}
