import { type Colors, fit, pad, widthOf } from './text.ts';

/** One column of records, as a person sees it. */
export interface Column<Row> {
  readonly title: string;
  readonly text: (row: Row) => string;
  /** The color of a cell on a terminal, if any. */
  readonly color?: (row: Row) => 'red' | 'yellow' | 'green' | 'cyan' | 'dim' | false;
  /** Numbers are aligned to the right. Default `left`. */
  readonly align?: 'left' | 'right';
  /** Whether a text is of no use when a part is missing, as a URL: it is cut only when it alone is wider than the terminal. */
  readonly isWhole?: true;
}

/** A column that shows one field as it is. */
export function field<Name extends string>(name: Name, title: string = name): Column<Cell<Name>> {
  return { title, text: (row) => String(row[name] ?? '-') };
}

/** A `field` that is aligned to the right. */
export function numeric<Name extends string>(name: Name, title?: string): Column<Cell<Name>> {
  return { ...field(name, title), align: 'right' };
}

type Cell<Name extends string> = { readonly [Key in Name]?: string | number | null | undefined };

interface GridOptions {
  readonly colors: Colors;
  /** Columns of the terminal: the widest texts are cut until a line fits. */
  readonly width: number;
}

/** Between two columns. */
const GAP = '  ';

/** No column is cut below this, so that its start still says something. */
const WIDTH_MIN = 8;

/** Records as lines: a heading, then one line each. `rows` must hold no line feeds. */
export function gridLines<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  { colors, width }: GridOptions,
): string[] {
  const cells = rows.map((row) => columns.map(({ text }) => text(row)));
  const natural = columns.map(({ title }, i) =>
    Math.max(widthOf(title), ...cells.map((line) => widthOf(line[i] ?? ''))),
  );
  const isWhole = columns.map((column) => column.isWhole === true);
  const available = width - GAP.length * (columns.length - 1);
  const widths = fittingWidths(natural, isWhole, available);
  const toCell = (text: string, i: number): string =>
    pad(fit(text, widths[i] ?? 0), widths[i] ?? 0, columns[i]?.align);
  const heading = columns.map(({ title }, i) => colors.bold(toCell(title, i)));
  const body = rows.map((row, at) =>
    columns.map(({ color }, i) => {
      const cell = toCell(cells[at]?.[i] ?? '', i);
      const name = color?.(row);
      return name ? colors[name](cell) : cell;
    }),
  );
  return [heading, ...body].map((line) => line.join(GAP).trimEnd());
}

/** Takes from the widest column until all fit, or none can be cut any more. */
function fittingWidths(
  natural: readonly number[],
  isWhole: readonly boolean[],
  available: number,
): number[] {
  const widths = natural.map((width, i) =>
    isWhole[i] === true ? Math.min(width, available) : width,
  );
  let excess = widths.reduce((sum, width) => sum + width, 0) - available;
  while (excess > 0) {
    const cuttable = widths.filter((width, i) => isWhole[i] !== true && width > WIDTH_MIN);
    const widest = Math.max(0, ...cuttable);
    if (widest === 0) break;
    const next = Math.max(WIDTH_MIN, ...cuttable.filter((width) => width < widest));
    const cut = Math.min(excess, widest - next);
    const index = widths.findIndex((width, i) => width === widest && isWhole[i] !== true);
    widths[index] = widest - cut;
    excess -= cut;
  }
  return widths;
}

const LEVELS = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'] as const;
const EIGHTHS = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'] as const;

/**
 * The last `width` values as a line of blocks, the highest value as the highest block. Nothing at all is a dot, so that
 * a little can be told from nothing; places without a value are empty.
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

/** A bar of `share` (0 to 1) of `width` columns, exact to an eighth; what is above nothing can be seen. */
export function bar(share: number, width: number): string {
  const eighths = Math.round(Math.min(1, Math.max(0, share)) * width * 8);
  const drawn = share > 0 ? Math.max(1, eighths) : 0;
  return '█'.repeat(Math.floor(drawn / 8)) + (EIGHTHS[drawn % 8] ?? '');
}
