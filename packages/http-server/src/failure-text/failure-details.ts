// Splits a stored reason into a message, which an application can show to its users, and a stack trace. Workers in any
// language store one text, so the split happens on each read. In doubt a line goes to the stack.
import { REASON_BYTES_MAX } from '@rrmq/contract';
import type { FailureDetails } from '@rrmq/contract/internal';
import {
  CAUSE,
  EXIT,
  PYTHON_CAUSE,
  PYTHON_CONTEXT,
  TRACEBACK,
  summarizeReason,
  toLines,
} from './reason-summary.ts';

/** A list repeats this much of a reason at most, so that it stays below twice its size. */
const LISTED_MESSAGE_BYTES_MAX = 256;

/** How much of a line decides whether it is a frame. The limit bounds the time that the patterns take. */
const FRAME_CHARS_MAX = 300;

const ELLIPSIS = '…';
const NO_MESSAGE = 'The worker reported only a stack trace.';

/** The Django backend inserts this line after at most 200 bytes of the message. */
const DJANGO_ATTEMPT = /^ {4}at worker .*, which started at /;

/** The lines that start a stack trace. A line of a message, such as "  at least one item is required", must not match. */
const FRAMES = [
  // V8, the JVM and .NET indent by three spaces or more, or by a tab. The SDK or the cluster may have cut the frame short.
  /^(?: {3,}|\s*\t)at (?!\d)(?:.*(?::\d+|[/\\]\w.*\.\w|\w\(.*\)$|…$)|\S+ \(|(?:async |new )?\S*\s?$|async \S+ )/,
  // With any other indentation, a frame must name a file and a line.
  /^\s+at .*\.[a-z]+:\d/,
  /^ {4}(?:at?…?|…)$/,
  // Firefox and Safari.
  /^[\w$./<>* ]*@(?:\S*:\d+:\d+$|\w+:\/\/|\[native code\])/,
  // Node.js lists the importers of a missing module. The other two are from Go and PHP.
  /^(?:Require stack:|goroutine \d+ \[|Stack trace:)/,
  // The TypeScript SDK starts the members of a `SuppressedError` like this.
  /^Suppressed: /,
  CAUSE,
  TRACEBACK,
  DJANGO_ATTEMPT,
];

/** A line from the middle of a Python traceback. Its start can be missing. */
const isInTraceback = (line: string): boolean =>
  /^[ |]+File "(?![^"]*"[^,])|", line \d+, in /.test(line) ||
  line.startsWith(PYTHON_CONTEXT) ||
  line.startsWith(PYTHON_CAUSE);

const startsStack = (line: string): boolean =>
  FRAMES.some((frame) => frame.test(line.slice(0, FRAME_CHARS_MAX))) || isInTraceback(line);

/** The first line of a reason and a root cause have lost their indentation. */
const isTrimmedStackLine = (line: string): boolean =>
  /^at \S.*:\d+\)?(?:; |$)|^File "[^"]*", line /.test(line) ||
  TRACEBACK.test(line.replace('+', ' +'));

/** The cluster cuts an earlier reason at any byte, which can leave the start of one of these lines. */
const HEADINGS = [
  'Caused by: ',
  'Suppressed: ',
  'Traceback (most recent call last):',
  '  + Exception Group Traceback (most recent call last):',
];

/** An absolute path of a source file. Errors about imports have one in the message itself. */
const SOURCE_PATH =
  /(?<![^\s"'`(=[])(?:file:\/\/|[a-z]:)?[/\\][^\s"'`()=[]*\.(?:[cm]?[jt]sx?|py|go|rb|php|rs|sh)\b(?::\d+)*(?![./\\]\w)/gi;

/** The start of a stack trace inside a string literal, as in the JSON of a thrown object or of another service's error. */
const QUOTED_FRAME = /(?:\\n|["'])(?: {4}at \S| {2}File \\?")/;

/** Returns the number of lines that belong to the message. */
function countMessageLines(lines: readonly string[], isCut: boolean): number {
  const end = lines.findIndex((line, index) => index > 0 && startsStack(line));
  // A traceback without its heading has lost its start, so any line before it may be source code.
  if (end !== -1) return isInTraceback(lines[end] ?? '') ? 1 : end;
  const last = lines.at(-1) ?? '';
  const endsInHeading = isCut && lines.length > 1 && HEADINGS.some((each) => each.startsWith(last));
  return endsInHeading ? lines.length - 1 : lines.length;
}

function splitLines(reason: string): { readonly message: string; readonly stack: string } {
  const lines = toLines(reason);
  const [first = '', ...rest] = lines;
  // The output of a process and a bare stack trace have their message somewhere inside.
  if (EXIT.test(first)) return { message: summarizeOutput(reason), stack: rest.join('\n') };
  if (isTrimmedStackLine(first))
    return { message: summarizeOutput(reason), stack: lines.join('\n') };
  const isCut = Buffer.byteLength(reason) > REASON_BYTES_MAX - 4;
  const count = PARENT_OF_PROCESS.test(first) ? 1 : countMessageLines(lines, isCut);
  const message = lines.slice(0, count).join('\n');
  const [next = '', ...after] = lines.slice(count);
  if (!DJANGO_ATTEMPT.test(next)) return { message, stack: lines.slice(count).join('\n') };
  const continued = countMessageLines(['', ...after], isCut) - 1;
  return {
    message: message + after.slice(0, continued).join('\n'),
    stack: [next, ...after.slice(continued)].join('\n'),
  };
}

/** Returns the root cause, without the frame or heading that `summarizeReason` falls back on if it finds no error. */
function summarizeOutput(reason: string): string {
  const summary = summarizeReason(reason);
  const [exit = ''] = EXIT.exec(summary) ?? [];
  const error = summary.slice(exit.length);
  return isTrimmedStackLine(error) ? exit.slice(0, -': '.length) : summary;
}

/** A parent's reason quotes that of its child, which can continue with the output of a process. */
const PARENT_OF_PROCESS = new RegExp(` failed: ${EXIT.source.slice(1)}`);

/** Splits a reason. The message is empty only if the reason is. */
export function splitReason(reason: string): FailureDetails {
  if (reason === '') return { message: '' };
  let { message, stack } = splitLines(reason);
  const quoted = message.search(QUOTED_FRAME);
  if (quoted !== -1) {
    stack = `${message.slice(quoted)}\n${stack}`.trimEnd();
    message = message.slice(0, quoted) + ELLIPSIS;
  }
  const shown = message.replaceAll(SOURCE_PATH, '[path]').trim();
  return stack === '' ? { message: shown } : { message: shown || NO_MESSAGE, stack };
}

/** Splits a reason for an item of a list, which has only the start of the message. */
export function splitListedReason(reason: string): FailureDetails {
  const { message } = splitReason(reason);
  if (Buffer.byteLength(message) <= LISTED_MESSAGE_BYTES_MAX) return { message };
  const start = Buffer.allocUnsafe(LISTED_MESSAGE_BYTES_MAX - Buffer.byteLength(ELLIPSIS));
  return { message: start.toString('utf8', 0, start.write(message)) + ELLIPSIS };
}
