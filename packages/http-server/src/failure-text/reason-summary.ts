// Reduces a failure reason, with its stack traces and causes, to the one line that says what went wrong.
import { CODE_TAG, toPattern } from './reason-patterns.ts';

/** A stack frame of V8 or the JVM, or of Firefox or Safari. The SDK may have cut the last frame short. */
const FRAME = /^\s+(?:at |\.\.\. \d+ |a?t?…$)|^[^\s@]*@\S*:\d+:\d+$/;
const PYTHON_FRAME = /^[ |]+File "/;
export const TRACEBACK = /^(?:[ +|]+(?:Exception Group )?)?Traceback \(most recent call last\):/;
export const PYTHON_CONTEXT = 'During handling of the above exception';
export const PYTHON_CAUSE = 'The above exception was the direct cause';
/** The last frame of a traceback, or one of the notes that common libraries append to a message. */
const TRACEBACK_END = /^(?: {2}|DETAIL:|HINT:|CONTEXT:|For more information|\(Background on)/;
export const CAUSE = /^(?:Caused by| +\[cause\]): /;
/** How `rrmq work` starts a reason. */
export const EXIT = /^(?:exit code \d+|ended by SIG\w+|exceeded --job-timeout): /;
/** An error's class, followed by a message. */
const TITLE = /^[\w.$]+(?: \[\w+\])?: \S/;
const AGGREGATE = /^(?:AggregateError|(?:Base)?ExceptionGroup)\b/;

/** Splits a reason into lines without color codes. */
export const toLines = (reason: string): string[] =>
  reason
    .replaceAll(/\p{Cc}\[[\d;]{0,20}m/gu, '')
    .trim()
    .split(/\r?\n/);

const isTraceLine = (line: string): boolean =>
  FRAME.test(line) || PYTHON_FRAME.test(line) || TRACEBACK.test(line);

/** Removes stack frames, so that "timeout" does not match every error that passed through `listOnTimeout`. */
export function withoutFrames(reason: string): string {
  let isPythonFrame = false;
  return reason
    .split('\n')
    .filter((line, index) => {
      isPythonFrame = PYTHON_FRAME.test(line) || (isPythonFrame && /^(?: +\| )? {4}/.test(line));
      const isLink = line.startsWith(PYTHON_CONTEXT) || line.startsWith(PYTHON_CAUSE);
      return (index === 0 && FRAME.test(line)) || !(isPythonFrame || isLink || isTraceLine(line));
    })
    .join('\n');
}

/** Returns the first line of one error, and also the following lines if the first only introduces them. */
function summarizeError(lines: readonly string[]): string {
  const end = lines.findIndex((line, index) => index > 0 && isTraceLine(line));
  const [first = '', ...rest] = lines
    .slice(0, end === -1 ? undefined : end)
    .map((line) => line.replaceAll(/[\s\p{Cc}\p{Bidi_Control}]+/gu, ' ').trim())
    .filter((line) => line !== '');
  const [title = '', code = ''] = first.split(CODE_TAG);
  const join = (parts: readonly string[]): string => parts.join(' ') + code;
  if (rest.length === 0) return first;
  // Prisma prints the call and its source code before the problem.
  if ([title, rest[0]].some((line = '') => line.includes('()` invocation')))
    return join([title, ...rest.slice(-1)]);
  // Pydantic names the invalid field on the second line.
  if (/validation errors? for \w+$/.test(title) || title.endsWith(':'))
    return join([title, ...rest.slice(0, 1)]);
  return /[[{]$/.test(title) ? join([title, ...rest]) : first;
}

/** Lists the errors of a JavaScript or JVM stack trace, or of either SDK's reason, outermost first. */
function parseChain(lines: readonly string[]): string[] {
  const errors: string[][] = [];
  for (const line of lines) {
    if (errors.length === 0 || CAUSE.test(line)) errors.push([]);
    errors.at(-1)?.push(line.replace(CAUSE, ''));
  }
  return errors.map(summarizeError);
}

/** Lists the last exception of a Python traceback and its explicit causes, outermost first. */
function parseTraceback(printed: readonly string[]): string[] {
  const lines = printed.map((line) => line.replace(/^ +\| /, ''));
  let errors: string[] = [];
  let isAfterFrame = false;
  for (const [index, line] of lines.entries()) {
    if (line.startsWith(PYTHON_CONTEXT)) errors = [];
    if (line.startsWith('  File "')) isAfterFrame = true;
    if (!isAfterFrame || !/^\S/.test(line)) continue;
    errors.push(summarizeError(lines.slice(index, index + 2)));
    isAfterFrame = false;
  }
  // An exception group precedes its members, but any other exception follows its cause.
  return AGGREGATE.test(errors[0] ?? '') ? errors : errors.toReversed();
}

/** Lists the errors that a process printed last. `last` is the line that `rrmq work` chose. */
function parseOutput(last: string, output: readonly string[]): string[] {
  const python = parseTraceback(output);
  // A traceback that is followed by other output may only have been logged.
  const isFinal = output.slice(-2).some((line) => TRACEBACK_END.test(line));
  if (python.length > 0 && isFinal) return python;
  const endsWithTrace = /^(?:Node\.js v\d|\}$|\s+(?:at|\.\.\.) )/.test(output.at(-1) ?? '');
  const start = output.findLastIndex((line) => /^[\w.]*(?:Error|Exception)\b|^error: /.test(line));
  return parseChain(endsWithTrace && start !== -1 ? output.slice(start) : [last]);
}

/** Chooses the innermost error. The outermost stays if it is a handler's own verdict or knows more than its cause. */
function chooseRoot(errors: readonly string[]): string {
  const [outer = '', ...causes] = errors;
  const aggregate = errors.findIndex((error) => AGGREGATE.test(error));
  const members = aggregate === -1 ? [] : errors.slice(aggregate + 1);
  const roots = members.length === 0 ? causes.slice(-1) : listDistinct(members);
  const root = roots.join('; ');
  if (root === '') return outer;
  const [, tag = ''] = outer.split(CODE_TAG);
  const codes = [tag.slice(' [code: '.length, -1), ...(toPattern(outer).match(/\b\d{3}\b/g) ?? [])];
  const isWrapper =
    TITLE.test(outer) && TITLE.test(root) && codes.every((code) => root.includes(code));
  return isWrapper || aggregate === 0 ? root : `${outer}; caused by ${root}`;
}

/** Keeps one error of each pattern, in an order that does not depend on which failed first. */
const listDistinct = (errors: readonly string[]): string[] =>
  [...new Map(errors.map((error) => [toPattern(error), error]))]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, error]) => error);

/** Returns the root cause of a failure as one line without control characters, so that it can be copied from a terminal. */
export function summarizeReason(reason: string): string {
  const lines = toLines(reason);
  const [first = '', ...rest] = lines;
  const [exit] = EXIT.exec(first) ?? [];
  if (exit !== undefined) return exit + chooseRoot(parseOutput(first.slice(exit.length), rest));
  // `rrmq forward` appends the response body, which is not a chain of errors.
  if (/^HTTP \d{3} [A-Z][\w ]*$/.test(first)) return summarizeError([first]);
  const chain = parseChain(lines);
  const python = chain.length === 1 ? parseTraceback(lines) : [];
  const isBare = TRACEBACK.test(first) && python.length > 0;
  return chooseRoot(isBare ? python : [...chain, ...python.slice(1)]);
}
