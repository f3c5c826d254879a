import { stopwatch } from './waiting.ts';

export const MIB = 1024 * 1024;

/** A table cell. `NaN` means that the value could not be measured. An array usually holds one value per node. */
type Cell = string | number | undefined | readonly number[];

/** A table row, keyed by column title. The keys also appear in `--json` output. */
export type Row = Readonly<Record<string, Cell>>;

/** Formats a table as plain text. The first column is left-aligned and the others are right-aligned. */
export function formatTable(rows: readonly Row[]): string {
  const titles = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  const columns = titles.map((title, index) => {
    const cells = rows.map((row) => formatCell(row[title]));
    const width = Math.max(title.length, ...cells.map(({ length }) => length));
    const pad = (text: string) => (index === 0 ? text.padEnd(width) : text.padStart(width));
    return [title, '-'.repeat(width), ...cells].map(pad);
  });
  const lines = times(rows.length + 2, (line) => columns.map((cells) => cells[line]).join('  '));
  return lines.map((line) => line.trimEnd()).join('\n');
}

/** Formats a table cell. Larger numbers get fewer decimal places: `0.44`, `12.3`, `1,234`. */
export function formatCell(cell: Cell = ''): string {
  if (typeof cell === 'string') return cell;
  if (typeof cell !== 'number') return cell.map(formatCell).join(' ');
  if (!Number.isFinite(cell)) return '–';
  const size = Math.abs(cell);
  if (Number.isInteger(cell) || size >= 100) return Math.round(cell).toLocaleString('en-US');
  return cell.toFixed(size < 10 ? 2 : 1);
}

export const times = <Item>(length: number, make: (index: number) => Item): Item[] =>
  Array.from({ length }, (_, index) => make(index));

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

export const mean = (values: readonly number[]): number => sum(values) / values.length;

/** Returns the median, ignoring `NaN` values. Returns `NaN` if there are no values. */
export function median(values: readonly number[]): number {
  const known = sorted(values);
  const middle = (known.length - 1) / 2;
  return mean(known.slice(Math.floor(middle), Math.ceil(middle) + 1));
}

/** Returns a percentile using the nearest-rank method, or `NaN` if there are no values. */
export function percentile(values: readonly number[], percent: number): number {
  const known = sorted(values);
  return known[Math.max(0, Math.ceil((percent / 100) * known.length) - 1)] ?? NaN;
}

/** Returns columns with the count, minimum, percentiles and maximum of the values. */
function distributionOf(values: readonly number[]): Row {
  const [min, p90, p99, max] = [0, 90, 99, 100].map((percent) => percentile(values, percent));
  return { count: values.length, min, p50: median(values), p90, p99, max };
}

const sorted = (values: readonly number[]) =>
  values.filter((value) => !Number.isNaN(value)).toSorted((a, b) => a - b);

/** Collects repeated measurements, grouped by name. */
export class Samples {
  readonly #values = new Map<string, number[]>();

  of(name: string): readonly number[] {
    return this.#values.get(name) ?? [];
  }

  add(name: string, value: number): void {
    if (!Number.isNaN(value)) this.#values.set(name, [...this.of(name), value]);
  }

  /** Runs `work` and records its duration in milliseconds. */
  async time<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    const elapsedMs = stopwatch();
    const result = await work();
    this.add(name, elapsedMs());
    return result;
  }

  rows(title: string): Row[] {
    return [...this.#values].map(([name, values]) => ({
      [title]: name,
      ...distributionOf(values),
    }));
  }
}
