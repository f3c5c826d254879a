import { createReadStream } from 'node:fs';
import { NOT_TEXT, decodeText } from '@rrmq/contract/system';
import { Failure, usageFailure } from '../../failure.ts';
import { type Io, reasonOf, toBytes } from '../../io.ts';
import { capitalize, onOneLine } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import { inputName } from '../publish/input.ts';
import { FILE_BYTES_MAX, FILE_MIB_MAX } from './resources.ts';

/** An error in a configuration file. */
export interface Problem {
  readonly offset: number;
  readonly text: string;
}

/** A position in a configuration file. */
export interface Place {
  readonly file: SourceFile;
  readonly offset: number;
}

export type PlacedProblem = Place & Problem;

/** The text of a configuration file. All line endings are `\n`. */
export class SourceFile {
  readonly name: string;
  readonly text: string;
  readonly #lineStarts = [0];

  constructor(name: string, text: string) {
    this.name = name;
    this.text = text.replaceAll(/\r\n?/g, '\n');
    for (const { index } of this.text.matchAll(/\n/g)) this.#lineStarts.push(index + 1);
  }

  positionOf(offset: number): { readonly line: number; readonly column: number } {
    let [low, high] = [0, this.#lineStarts.length];
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if ((this.#lineStarts[middle] ?? 0) <= offset) low = middle;
      else high = middle;
    }
    return { line: low + 1, column: offset - (this.#lineStarts[low] ?? 0) + 1 };
  }

  /** Formats an offset as `file:line:column`, which editors and terminals turn into a link. */
  placeOf(offset: number): string {
    const { line, column } = this.positionOf(offset);
    return `${this.name}:${line}:${column}`;
  }
}

/** Further errors are only counted, so that the first ones do not scroll out of view. */
const PROBLEMS_SHOWN_MAX = 20;

/** Reports the errors in one or more files, one per line. */
export class InvalidFiles extends Failure {
  readonly problems: readonly PlacedProblem[];

  constructor(problems: readonly PlacedProblem[]) {
    const files = [...new Set(problems.map(({ file }) => file))];
    const lines = problems
      .toSorted((a, b) => files.indexOf(a.file) - files.indexOf(b.file) || a.offset - b.offset)
      .slice(0, PROBLEMS_SHOWN_MAX)
      .map(({ file, offset, text }) => onOneLine(`${file.placeOf(offset)}: ${text}`));
    const shown = lines.length < problems.length ? ` These are the first ${lines.length}.` : '';
    const summary = `The configuration has ${formatQuantity(problems.length, 'error')}, so nothing was changed.${shown}`;
    const hint = `Correct the ${files.length === 1 ? 'file' : 'files'}, and run the command again.`;
    super([summary, ...lines], hint);
    this.problems = problems;
  }
}

/** Reports the errors in one file. */
export class InvalidFile extends InvalidFiles {
  constructor(file: SourceFile, problems: readonly Problem[]) {
    super(problems.map((problem) => ({ ...problem, file })));
  }
}

/** Shortens text from the file for use in a message. */
export const excerpt = (text: string, lengthMax = 60): string =>
  text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;

/** Reads a file, or standard input if `path` is `-`. */
export async function readSourceFile(io: Io, path: string): Promise<SourceFile> {
  const file = path === '-' ? undefined : path;
  const subject = capitalize(inputName(file));
  const parts: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of file === undefined ? io.stdin : createReadStream(file)) {
      const part = toBytes(chunk);
      parts.push(part);
      bytes += part.length;
      if (bytes > FILE_BYTES_MAX) break;
    }
  } catch (error) {
    if (io.stop.aborted) throw error;
    const what = `Cannot read ${inputName(file)}: ${reasonOf(error)}.`;
    throw usageFailure(what, 'Check the path and the permissions of the file.');
  }
  if (bytes > FILE_BYTES_MAX) {
    const hint = 'Split the configuration into several files, and pass each with -f.';
    throw new Failure(`${subject} is larger than ${FILE_MIB_MAX} MiB.`, hint);
  }
  const text = decodeText(Buffer.concat(parts));
  if (text === undefined) throw new Failure(`${subject} ${NOT_TEXT.problem}.`, NOT_TEXT.hint);
  return new SourceFile(file ?? '<stdin>', text);
}
