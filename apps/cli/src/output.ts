import { type Io, write } from './io.ts';
import { serializeJson } from './json-output.ts';
import { textOf } from './message-content.ts';
import { type Column, gridLines } from './terminal/drawing.ts';
import { type Colors, colorsOf, onOneLine, printable, widthOf } from './terminal/text.ts';

/** Valid values of `-o`. */
export const outputFormats = ['table', 'json', 'jsonl'] as const;

export type OutputFormat = (typeof outputFormats)[number];

/**
 * Writes records in the requested format. The default is a table on a terminal and plain lines otherwise. Plain output
 * has one record per line, tab-separated columns and no header.
 */
export class Output {
  readonly #io: Io;
  readonly #format: OutputFormat | undefined;
  readonly #colors: Colors;

  constructor(io: Io, format: OutputFormat | undefined) {
    this.#io = io;
    this.#format = format;
    this.#colors = colorsOf(io);
  }

  /** Whether the output goes to a terminal and JSON was not requested. */
  get isInteractive(): boolean {
    return this.#io.isTerminal.stdout && (this.#format ?? 'table') === 'table';
  }

  /** Whether `-o json` or `-o jsonl` was requested. */
  get isJson(): boolean {
    return this.#format === 'json' || this.#format === 'jsonl';
  }

  /** Whether records are rendered as a table, either by default on a terminal or because of `-o table`. */
  get isTable(): boolean {
    return this.#format === 'table' || this.isInteractive;
  }

  /** Picks the text for the current format. Scripts parse plain output, so the `plain` text must never change. */
  wording({ table, plain }: { readonly table: string; readonly plain: string }): string {
    return this.isTable ? table : plain;
  }

  /** Writes a complete list of records. */
  async records<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): Promise<void> {
    if (this.#format === 'json') return this.#line(this.#json(rows, 2));
    if (this.isTable) return this.#line(this.tableLines(rows, columns).join('\n'));
    const line = (row: Row): string =>
      this.#format === 'jsonl' ? this.#json(row) : formatPlainLine(row, columns);
    return this.text(rows.map((row) => `${line(row)}\n`).join(''));
  }

  /** Writes each row as it arrives, as plain columns or as the JSON of `toRecord`. Resolves to their number. */
  async stream<Row extends object>(
    rows: AsyncIterable<Row>,
    columns: readonly Column<Row>[],
    toRecord: (row: Row) => object = (row) => row,
  ): Promise<number> {
    const records = this.#list<object>(() => '');
    let count = 0;
    try {
      for await (const row of rows) {
        if (this.isJson) await records.add(toRecord(row));
        else await this.#line(formatPlainLine(row, columns));
        count += 1;
      }
    } finally {
      await records.end();
    }
    return count;
  }

  /** Writes `value` if the output format is JSON or JSONL. Otherwise writes `rows` as a table or as plain lines. */
  async object<Row>(
    value: object,
    rows: readonly Row[],
    columns: readonly Column<Row>[],
  ): Promise<void> {
    if (this.#format === 'json') return this.#line(this.#json(value, 2));
    if (this.#format === 'jsonl') return this.#line(this.#json(value));
    await this.records(rows, columns);
  }

  /** Writes a single record. */
  record<Row extends object>(row: Row, columns: readonly Column<Row>[]): Promise<void> {
    return this.object(row, [row], columns);
  }

  /**
   * Writes `value` if the output format is JSON or JSONL. Otherwise writes the name-value pairs in `facts`, skipping
   * any whose value is `undefined`.
   */
  facts(value: object, titles: readonly [string, string], facts: Facts): Promise<void> {
    const rows = facts.filter(([, text]) => text !== undefined);
    const columns = titles.map((title, i) => ({ title, text: (row: Facts[0]) => row[i] ?? '' }));
    return this.object(value, rows, columns);
  }

  /** Clears the screen. Does nothing unless the output is a table on a terminal. */
  async clear(): Promise<void> {
    if (this.isInteractive) await this.text('\u001b[H\u001b[J');
  }

  /** Starts a list whose records are written as they are added, one per line. */
  list<Row>(text: (row: Row) => string): RecordList<Row> {
    return this.#list((row) => onOneLine(text(row)));
  }

  /**
   * Starts a streamed list of message bodies, which may span several lines. Piped bodies are written unmodified,
   * except with `-o table`. On a terminal, control characters are escaped and each body is prefixed with `head`.
   */
  messages<Row>(text: (row: Row) => string, head?: (row: Row) => string): RecordList<Row> {
    if (!this.#io.isTerminal.stdout)
      return this.#list(this.isTable ? (row) => printable(text(row)) : text);
    const headOf = (row: Row): string =>
      head === undefined ? '' : `${this.#colors.dim(onOneLine(head(row)))} `;
    return this.#list((row) => headOf(row) + printable(text(row)));
  }

  /** Works like `messages` for jobs, and builds their records only if the output is JSON. */
  jobs<Job extends { readonly body: unknown }>(toRecord: (job: Job) => object): RecordList<Job> {
    const isEscaped = this.#io.isTerminal.stdout || this.isTable;
    return this.#list(({ body }) => (isEscaped ? printable(textOf(body)) : textOf(body)), toRecord);
  }

  #list<Row>(
    text: (row: Row) => string,
    toRecord: (row: Row) => unknown = (row) => row,
  ): RecordList<Row> {
    let count = 0;
    const encode = (row: Row, isFirst: boolean): string => {
      if (this.#format === 'json')
        return `${isFirst ? '[\n' : ',\n'}  ${this.#json(toRecord(row))}`;
      return `${this.#format === 'jsonl' ? this.#json(toRecord(row)) : text(row)}\n`;
    };
    return {
      add: async (row) => {
        await this.text(encode(row, count === 0));
        count += 1;
      },
      addAll: async (rows, onWritten) => {
        const texts = rows.map((row, index) => encode(row, count + index === 0));
        for (const group of groupWrites(texts, Math.floor(count * WRITE_SHARE_MAX))) {
          await this.text(group.join(''));
          count += group.length;
          if (onWritten?.(group.length) === 'stop') return;
        }
      },
      end: async () => {
        if (this.#format === 'json') await this.#line(count === 0 ? '[]' : '\n]');
      },
    };
  }

  /** Writes a status message on a terminal. Writes nothing if the output is piped or JSON. */
  async note(sentence: string): Promise<void> {
    if (this.isInteractive) await this.#line(onOneLine(sentence));
  }

  /** Writes `text` unmodified. */
  async text(text: string): Promise<void> {
    if (text !== '') await write(this.#io.stdout, text);
  }

  #json(value: unknown, indent = 0): string {
    return serializeJson(value, { indent, isTerminal: this.#io.isTerminal.stdout });
  }

  #line(text: string): Promise<void> {
    return write(this.#io.stdout, `${text}\n`);
  }

  /** Returns whether a table can be written without truncating a cell. */
  fits<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): boolean {
    if (!this.isInteractive) return true;
    const lines = gridLines(rows, columns, { colors: this.#colors, width: Infinity });
    return lines.every((line) => widthOf(line) <= this.#io.size().columns);
  }

  /** Renders a table as a header line followed by one line per row. */
  tableLines<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string[] {
    const width = this.#io.isTerminal.stdout ? this.#io.size().columns : Number.POSITIVE_INFINITY;
    return gridLines(rows, columns, { colors: this.#colors, width });
  }
}

const formatPlainLine = <Row>(row: Row, columns: readonly Column<Row>[]): string =>
  columns.map((column) => onOneLine(column.text(row))).join('\t');

/**
 * A pipe accepts this many bytes (`PIPE_BUF`) completely or not at all. A failed write has therefore printed none of its
 * records, and the lines of commands that share a pipe do not mix.
 */
const ATOMIC_WRITE_BYTES = process.platform === 'linux' ? 4096 : 512;

/**
 * The most records in one write, as a share of those written before. A reader that exits early, such as `head`, discards
 * the rest of its last write, so the first records are written one at a time.
 */
const WRITE_SHARE_MAX = 0.01;

/** Groups texts into atomic writes of up to `countMax` texts. Every group has at least one text. */
function* groupWrites(texts: readonly string[], countMax: number): Generator<string[]> {
  let group: string[] = [];
  let groupBytes = 0;
  for (const text of texts) {
    const bytes = Buffer.byteLength(text);
    const isFull = group.length >= countMax || groupBytes + bytes > ATOMIC_WRITE_BYTES;
    if (group.length > 0 && isFull) {
      yield group;
      group = [];
      groupBytes = 0;
    }
    group.push(text);
    groupBytes += bytes;
  }
  if (group.length > 0) yield group;
}

/** A list that is being streamed. See `Output.list`. */
export interface RecordList<Row> {
  /** Writes a record and resolves once the output stream has accepted it. */
  add(row: Row): Promise<void>;
  /** Writes several records per write. `onWritten` gets the number of records in each write that has succeeded. */
  addAll(rows: readonly Row[], onWritten?: (count: number) => 'stop' | undefined): Promise<void>;
  /** Finishes the list. Call this after a failure too, so that partial JSON output is still valid. */
  end(): Promise<void>;
}

export type Facts = readonly (readonly [name: string, text: string | undefined])[];
