import { type Colors, onOneLine, truncate, pad, widthOf } from './text.ts';

/** Describes one column of a table. */
export interface Column<Row> {
  readonly title: string;
  readonly text: (row: Row) => string;
  /** Returns the color of a cell on a terminal, or `false` for no color. */
  readonly color?: (row: Row) => 'red' | 'yellow' | 'green' | 'cyan' | 'dim' | false;
  /** Alignment of the cells. Defaults to `left`. */
  readonly align?: 'left' | 'right';
  /**
   * Prevents truncation unless a value is wider than the terminal. Use this for values that are useless when cut off,
   * such as URLs.
   */
  readonly keepIntact?: true;
}

/** Creates a column that shows one field of the row. */
export function field<Name extends string>(name: Name, title: string = name): Column<Cell<Name>> {
  return { title, text: (row) => String(row[name] ?? '-') };
}

/** Creates a right-aligned column that shows one field of the row. */
export function numeric<Name extends string>(name: Name, title?: string): Column<Cell<Name>> {
  return { ...field(name, title), align: 'right' };
}

type Cell<Name extends string> = { readonly [Key in Name]?: string | number | null | undefined };

interface GridOptions {
  readonly colors: Colors;
  /** Width of the terminal. The widest columns are truncated until each line fits. */
  readonly width: number;
}

/** Column separator. */
const GAP = '  ';

/** Columns are never truncated below this width, so that they stay recognizable. */
const WIDTH_MIN = 8;

/** Renders a table as a header line followed by one line per row. Control characters in titles and cells are escaped. */
export function gridLines<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  { colors, width }: GridOptions,
): string[] {
  const cells = rows.map((row) => columns.map(({ text }) => onOneLine(text(row))));
  const titles = columns.map(({ title }) => onOneLine(title));
  const natural = titles.map((title, i) =>
    Math.max(widthOf(title), ...cells.map((line) => widthOf(line[i] ?? ''))),
  );
  const keepIntact = columns.map((column) => column.keepIntact === true);
  const available = width - GAP.length * (columns.length - 1);
  const widths = fittingWidths(natural, keepIntact, available);
  const toCell = (text: string, i: number): string =>
    pad(truncate(text, widths[i] ?? 0), widths[i] ?? 0, columns[i]?.align);
  const heading = titles.map((title, i) => colors.bold(toCell(title, i)));
  const body = rows.map((row, at) =>
    columns.map(({ color }, i) => {
      const cell = toCell(cells[at]?.[i] ?? '', i);
      const name = color?.(row);
      return name ? colors[name](cell) : cell;
    }),
  );
  return [heading, ...body].map((line) => line.join(GAP).trimEnd());
}

/** Shrinks the widest columns until the table fits or no column can shrink further. */
function fittingWidths(
  natural: readonly number[],
  keepIntact: readonly boolean[],
  available: number,
): number[] {
  const widths = natural.map((width, i) =>
    keepIntact[i] === true ? Math.min(width, available) : width,
  );
  let excess = widths.reduce((sum, width) => sum + width, 0) - available;
  while (excess > 0) {
    const cuttable = widths.filter((width, i) => keepIntact[i] !== true && width > WIDTH_MIN);
    const widest = Math.max(0, ...cuttable);
    if (widest === 0) break;
    const next = Math.max(WIDTH_MIN, ...cuttable.filter((width) => width < widest));
    const cut = Math.min(excess, widest - next);
    const index = widths.findIndex((width, i) => width === widest && keepIntact[i] !== true);
    widths[index] = widest - cut;
    excess -= cut;
  }
  return widths;
}

const LEVELS = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'] as const;
const EIGHTHS = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'] as const;

/**
 * Renders the last `width` values as a right-aligned sparkline, scaled to the largest value. Zero is drawn as a dot, so
 * that zero and small values look different.
 */
export function sparkline(values: readonly number[], width: number): string {
  const shown = width < 1 ? [] : values.slice(-width);
  const highest = Math.max(0, ...shown);
  const blocks = shown.map((value) => {
    if (value <= 0) return '·';
    return LEVELS[Math.min(LEVELS.length - 1, Math.floor((value / highest) * LEVELS.length))] ?? '';
  });
  return blocks.join('').padStart(Math.max(0, width));
}

/** Renders a bar that fills `share` (0 to 1) of `width` columns, in steps of 1/8 column. Any nonzero share is visible. */
export function bar(share: number, width: number): string {
  const eighths = Math.round(Math.min(1, Math.max(0, share)) * width * 8);
  const drawn = share > 0 ? Math.max(1, eighths) : 0;
  return '█'.repeat(Math.floor(drawn / 8)) + (EIGHTHS[drawn % 8] ?? '');
}
