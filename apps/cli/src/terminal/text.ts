import measure from 'fast-string-truncated-width';
import pc from 'picocolors';
import type { Io } from '../io.ts';

export type Colors = ReturnType<typeof pc.createColors>;

/** Returns the color functions for a stream. Colors are disabled for pipes, on dumb terminals and when `NO_COLOR` is set. */
export function colorsOf(io: Io, stream: 'stdout' | 'stderr' = 'stdout'): Colors {
  const isWanted = (io.env['NO_COLOR'] ?? '') === '' && io.env['TERM'] !== 'dumb';
  return pc.createColors(io.isTerminal[stream] && isWanted);
}

export const noColors: Colors = pc.createColors(false);

/** Escapes control characters other than tab and line feed, so that untrusted text cannot control the terminal. */
export function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Bidi_Control}]/gu, (char) =>
    char === '\n' || char === '\t' ? char : escaped(char),
  );
}

/** Escapes all control characters, including tabs and line feeds. */
export function onOneLine(text: string): string {
  return printable(text).replaceAll(/[\n\t]/g, escaped);
}

function escaped(char: string): string {
  return `\\u${(char.codePointAt(0) ?? 0).toString(16).padStart(4, '0')}`;
}

/** Writes a warning to standard error. On a terminal, the warning replaces any progress line. */
export function warn(io: Io, sentence: string): void {
  inform(io, `warning: ${sentence}`);
}

/** Writes a line to standard error, where it does not mix with the command's output. */
export function inform(io: Io, sentence: string): void {
  const clear = io.isTerminal.stderr ? '\r\u001b[K' : '';
  io.stderr.write(`${clear}${onOneLine(sentence)}\n`);
}

const ELLIPSIS = '…';

/** Returns the display width of `text`. CJK characters and emoji count as two columns, and color codes as zero. */
export function widthOf(text: string): number {
  return measure(text).width;
}

/**
 * Truncates `text` to `width` columns. If anything was cut off, the result ends with `…`. `text` must not contain color
 * codes.
 */
export function truncate(text: string, width: number): string {
  if (width < 1) return '';
  const { index, truncated } = measure(text, { limit: width, ellipsis: ELLIPSIS });
  return truncated ? `${text.slice(0, index)}${ELLIPSIS}` : text;
}

/** Escapes a sentence and, on a terminal, breaks it between words. */
export function wrap(io: Io, sentence: string): string {
  const width = io.isTerminal.stdout ? io.size().columns : Infinity;
  const lines: string[] = [];
  for (const word of onOneLine(sentence).split(' ')) {
    const fits = lines.length > 0 && widthOf(`${lines.at(-1)} ${word}`) <= width;
    lines.push(fits ? `${lines.pop()} ${word}` : word);
  }
  return lines.join('\n');
}

/** Pads `text` with spaces to `width` columns. */
export function pad(text: string, width: number, align: 'left' | 'right' = 'left'): string {
  const spaces = ' '.repeat(Math.max(0, width - widthOf(text)));
  return align === 'left' ? text + spaces : spaces + text;
}

export { asSentence, capitalize } from '@rrmq/contract/internal';
