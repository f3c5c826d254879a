import { BODY_BYTES_MAX } from '@rrmq/contract';
import { jsonMembers } from '@rrmq/contract/internal';
import { NOT_TEXT, createTextDecoder, decodeText } from '@rrmq/contract/system';
import { Failure } from '../../failure.ts';
import { toBytes } from '../../io.ts';
import { capitalize } from '../../terminal/text.ts';

const LINE_FEED = 0x0a;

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
  let decoder: ReturnType<typeof createTextDecoder> | undefined;
  let line = '';
  let bytes = 0;
  let number = 1;
  const decode = (piece?: Buffer): string => {
    const text = decoder === undefined ? '' : decoder(piece);
    if (text === undefined) throw notText(`Line ${number} of ${name}`);
    return text;
  };
  for await (const chunk of input) {
    // Decoding up to each line feed lets an error name its line.
    for (const piece of splitAfterLineFeeds(toBytes(chunk))) {
      decoder ??= createTextDecoder(piece);
      let text = decode(piece);
      for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n')) {
        const whole = withoutMark(line + text.slice(0, end));
        yield whole.endsWith('\r') ? whole.slice(0, -1) : whole;
        text = text.slice(end + 1);
        line = '';
        bytes = 0;
        number += 1;
      }
      line += text;
      bytes += Buffer.byteLength(text);
      if (bytes > bytesMax) throw tooLarge(`Line ${number} of ${name}`, bytesMax);
    }
  }
  line += decode();
  if (number === 1 && /\r[^\r]/.test(line)) throw bareCarriageReturns(name);
  if (line !== '') yield withoutMark(line);
}

function* splitAfterLineFeeds(bytes: Buffer): Generator<Buffer> {
  for (let start = 0; start < bytes.length;) {
    let end = bytes.indexOf(LINE_FEED, start) + 1 || bytes.length;
    // In little-endian UTF-16, a zero byte completes the line feed.
    if (bytes[end] === 0) end += 1;
    yield bytes.subarray(start, end);
    start = end;
  }
}

const withoutMark = (line: string): string => (line.startsWith('\uFEFF') ? line.slice(1) : line);

/**
 * Reads all of `input` as text, without a byte order mark.
 * @throws {Failure} if the input exceeds the request size limit or is not valid text.
 */
export async function readAll(input: AsyncIterable<unknown>, name: string): Promise<string> {
  const text = decodeText(await readBytes(input, name));
  if (text === undefined) throw notText(capitalize(name));
  return text;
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

function notText(subject: string): Failure {
  const hint = `${NOT_TEXT.hint} To publish binary data, pass --content-type.`;
  return new Failure(`${subject} ${NOT_TEXT.problem}.`, hint);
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
