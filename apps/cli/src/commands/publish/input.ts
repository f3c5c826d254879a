import { BODY_BYTES_MAX } from '@rrmq/contract';
import {
  findForeignFormat,
  jsonMembers,
  readFileText,
  utf16Decoder,
} from '@rrmq/contract/internal';
import { Failure } from '../../failure.ts';
import { toBytes } from '../../io.ts';
import { asSentence, capitalize } from '../../terminal/text.ts';

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

export const ONE_PER_LINE_HINT =
  "Put each job on a single line, for example with `jq -c .`, or `jq -c '.[]'` for an array.";

/** Returns the phrase that error messages use for an input file or for standard input. */
export function inputName(file: string | undefined): string {
  return file === undefined ? 'standard input' : `file "${file}"`;
}

/** The fields whose content belongs to the user, and is passed on without being parsed. */
const OPAQUE_FIELDS: ReadonlySet<string> = new Set(['body', 'result', 'progress']);

/** No field of a message is nested more deeply than `messages.0.typedAttributes.NAME.type`. */
const FIELD_DEPTH_MAX = 5;

/**
 * Returns the path of the first field that occurs twice in valid JSON, such as `attributes.source`. `JSON.parse` would
 * keep only the last value.
 */
export function findDuplicateField(json: string, depth = FIELD_DEPTH_MAX): string | undefined {
  if (depth === 0 || !/^\s*[[{]/.test(json)) return undefined;
  const names = new Set<string>();
  for (const { name, source } of jsonMembers(json)) {
    if (names.has(name)) return name;
    names.add(name);
    const inner = OPAQUE_FIELDS.has(name) ? undefined : findDuplicateField(source, depth - 1);
    if (inner !== undefined) return `${name}.${inner}`;
  }
  return undefined;
}

/**
 * Yields the lines of `input` without their line endings (`\n` or `\r\n`), buffering at most one line. The last line
 * does not need a line ending. A byte order mark is removed from the start of any line, because files may have been
 * concatenated.
 * @throws {Failure} if a line exceeds `bytesMax` or is not valid text.
 */
export async function* readLines(
  input: AsyncIterable<unknown>,
  name: string,
  bytesMax = BODY_BYTES_MAX,
): AsyncGenerator<string> {
  let parts: Buffer[] = [];
  let bytes = 0;
  let number = 1;
  for await (const chunk of toUtf8(input)) {
    let rest = chunk;
    for (let end = rest.indexOf(LINE_FEED); end >= 0; end = rest.indexOf(LINE_FEED)) {
      yield text(withoutReturn([...parts, rest.subarray(0, end)]), name, number++);
      rest = rest.subarray(end + 1);
      parts = [];
      bytes = 0;
    }
    bytes += rest.length;
    if (bytes > bytesMax) throw tooLarge(`Line ${number} of ${name}`, bytesMax);
    if (rest.length > 0) parts.push(rest);
  }
  if (parts.length === 0) return;
  const last = text(Buffer.concat(parts), name, number);
  if (number === 1 && /\r[^\r]/.test(last)) throw bareCarriageReturns(name);
  yield last;
}

/** Converts the input to UTF-8 if it starts with a UTF-16 byte order mark. Other input passes through unchanged. */
async function* toUtf8(input: AsyncIterable<unknown>): AsyncGenerator<Buffer> {
  let utf16: ReturnType<typeof utf16Decoder>;
  let isFirst = true;
  for await (const chunk of input) {
    const bytes = toBytes(chunk);
    if (isFirst) utf16 = utf16Decoder(bytes);
    isFirst = false;
    yield utf16 === undefined ? bytes : Buffer.from(utf16.decode(bytes, { stream: true }));
  }
  if (utf16 !== undefined) yield Buffer.from(utf16.decode());
}

/**
 * Reads all of `input` as text, without a byte order mark.
 * @throws {Failure} if the input exceeds the request size limit or is not valid text.
 */
export async function readAll(input: AsyncIterable<unknown>, name: string): Promise<string> {
  return text(await readBytes(input, name), name);
}

/**
 * Reads all of `input` as bytes.
 * @throws {Failure} if the input exceeds the request size limit.
 */
export async function readBytes(input: AsyncIterable<unknown>, name: string): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    const part = toBytes(chunk);
    bytes += part.length;
    if (bytes > BODY_BYTES_MAX) throw tooLarge(capitalize(name));
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** Joins the parts of a line and removes the carriage return of a `\r\n` line ending. */
function withoutReturn(parts: readonly Buffer[]): Buffer {
  const line = Buffer.concat(parts);
  return line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line;
}

function text(bytes: Buffer, name: string, line?: number): string {
  const found = readFileText(bytes);
  if (found.ok) return found.text;
  const isOneLine = line !== undefined && findForeignFormat(bytes) === undefined;
  const subject = isOneLine ? `Line ${line} of ${name}` : capitalize(name);
  const hint = `${asSentence(found.next)} To publish binary data, pass --content-type.`;
  throw new Failure(`${subject} ${found.problem}.`, hint);
}

/** Creates the error for classic Mac OS line endings, which would otherwise turn the whole input into one message. */
function bareCarriageReturns(name: string): Failure {
  const hint = "Convert the line endings to line feeds, for example with `tr '\\r' '\\n'`.";
  return new Failure(
    `The lines of ${name} end with a carriage return (\\r) but no line feed.`,
    hint,
  );
}

function tooLarge(what: string, bytesMax = BODY_BYTES_MAX): Failure {
  const hint =
    'Split the data into smaller jobs. The limit is 8 MiB per job. Text counts with its JSON escapes.';
  return new Failure(`${what} is larger than ${bytesMax} bytes.`, hint);
}
