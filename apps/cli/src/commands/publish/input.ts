import { BODY_BYTES_MAX, findForeignFormat, readFileText, utf16Decoder } from '@rrmq/contract';
import { Failure } from '../../failure.ts';
import { toBytes } from '../../io.ts';

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

/**
 * The lines of `input` without their ends (`\n` or `\r\n`), else as they are; an unfinished last line counts, an
 * empty one after the last line feed does not. At most one line is held in memory. Byte order marks are left out, also
 * where files were joined.
 * @throws {Failure} when a line cannot be a message: larger than a request may be, or no text.
 */
export async function* readLines(input: AsyncIterable<unknown>): AsyncGenerator<string> {
  let parts: Buffer[] = [];
  let bytes = 0;
  let number = 1;
  for await (const chunk of inUtf8(input)) {
    let rest = chunk;
    for (let end = rest.indexOf(LINE_FEED); end >= 0; end = rest.indexOf(LINE_FEED)) {
      yield text(withoutReturn([...parts, rest.subarray(0, end)]), `line ${number++}`);
      rest = rest.subarray(end + 1);
      parts = [];
      bytes = 0;
    }
    bytes += rest.length;
    if (bytes > BODY_BYTES_MAX) throw tooLarge(`line ${number}`);
    if (rest.length > 0) parts.push(rest);
  }
  if (parts.length === 0) return;
  const last = text(Buffer.concat(parts), `line ${number}`);
  if (number === 1 && /\r[^\r]/.test(last)) throw endsAtReturns();
  yield last;
}

/** UTF-16 that says so by its byte order mark as UTF-8; all else as it is. */
async function* inUtf8(input: AsyncIterable<unknown>): AsyncGenerator<Buffer> {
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

/** All of `input` as one text, without a byte order mark. @throws {Failure} as `readLines` does. */
export async function readAll(input: AsyncIterable<unknown>): Promise<string> {
  return text(await readBytes(input), 'the input');
}

/** All of `input`. @throws {Failure} when it is larger than a request may be. */
export async function readBytes(input: AsyncIterable<unknown>): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    const part = toBytes(chunk);
    bytes += part.length;
    if (bytes > BODY_BYTES_MAX) throw tooLarge('the input');
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** A line that ended with a line feed: a carriage return before that belongs to its end. */
function withoutReturn(parts: readonly Buffer[]): Buffer {
  const line = Buffer.concat(parts);
  return line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line;
}

function text(bytes: Buffer, what: string): string {
  const found = readFileText(bytes);
  if (found.ok) return found.text;
  const subject = findForeignFormat(bytes) === undefined ? what : 'the input';
  const next = `${found.next}; other bytes than text go with --content-type`;
  throw new Failure(`${subject} ${found.problem}`, next);
}

/** The refusal of lines that end as programs for old Macs write them: taken as one line they would become one message. */
function endsAtReturns(): Failure {
  const next = "write them with line feeds, with tr '\\r' '\\n' for example";
  return new Failure('the lines end at \\r alone', next);
}

function tooLarge(what: string): Failure {
  const next = 'split it: one message is at most 8 MiB, JSON quotes included';
  return new Failure(`${what} is larger than ${BODY_BYTES_MAX} bytes`, next);
}
