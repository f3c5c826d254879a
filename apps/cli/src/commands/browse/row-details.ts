// Formats the lines that follow a row of a table.
import type { StoredMessage } from '@rrmq/client';
import type { Io } from '../../io.ts';
import { serializeJson } from '../../json-output.ts';
import { cellOf } from '../../message-content.ts';
import { type Colors, colorsOf, onOneLine, printable, truncate } from '../../terminal/text.ts';

/** Formats a result or a progress value as one line below a table row, or as no line if there is no value. */
export function valueLines(io: Io, name: string, value: unknown): string[] {
  return value === undefined ? [] : [detailLine(io, `${name}: ${onOneLine(cellOf(value))}`)];
}

function detailLine(io: Io, line: string): string {
  const shown = io.isTerminal.stdout ? truncate(line, io.size().columns - 4) : line;
  return `  ${colorsOf(io).dim('│')} ${shown}`;
}

/** Formats the description of a wait as one line of text. */
export const descriptionText = (description: unknown): string =>
  onOneLine(typeof description === 'string' ? description : serializeJson(description));

/** Formats what a job's waits ask for, with one line for each below the job's row. */
export const requestLines = (io: Io, { waitsFor = [] }: StoredMessage): string[] =>
  waitsFor.flatMap(({ name, description }) =>
    description === undefined
      ? []
      : detailLine(io, `${onOneLine(name)}: ${descriptionText(description)}`),
  );

/**
 * Formats a failure reason in full. Control characters are escaped, and each line is prefixed with a bar, so that a
 * reason can neither control the terminal nor pass for another row. The terminal wraps long lines.
 */
export function reasonLines(reason: string, colors: Colors): string[] {
  if (reason.trim() === '') return [];
  const lines = reason.trimEnd().split(/\r?\n/).map(printable);
  return lines.map((line, at) => `  ${colors.dim('│')} ${at === 0 ? colors.red(line) : line}`);
}
