import { type TextPosition, positionAtEnd } from './file-text.ts';

/** The position and cause of a JSON syntax error. */
interface JsonError extends TextPosition {
  /** Human-readable cause. It quotes at most one word of the input. */
  readonly why: string;
}

/** Locates and explains the syntax error in invalid JSON. `JSON.parse` does not always report the position. */
export function findJsonError(text: string): JsonError {
  // Once a prefix contains a syntax error, so does every longer prefix. A binary search therefore finds the longest
  // prefix without an error.
  let good = 0;
  let bad = text.length + 1;
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2);
    if (isJsonPrefix(text.slice(0, middle))) good = middle;
    else bad = middle;
  }
  return explainJsonError(text, good);
}

/** Explains a syntax error at a known position. The first `offset` characters must be a valid JSON prefix. */
export function explainJsonError(text: string, offset: number): JsonError {
  return { ...positionAtEnd(text.slice(0, offset)), why: explainAt(text, offset) };
}

/** Number of characters examined on each side of the error. */
const CONTEXT_LENGTH = 100;

/** Maximum length of the prefix that is parsed again to explain an error, which keeps the explanation cheap. */
const PARSED_LENGTH_MAX = 64 * 1024;

function explainAt(text: string, offset: number): string {
  const rest = text.slice(offset, offset + CONTEXT_LENGTH);
  const before = text.slice(Math.max(0, offset - CONTEXT_LENGTH), offset);
  const last = before.trimEnd().at(-1) ?? '';
  const [next] = rest;
  if (text.trim() === '') return 'the input is empty';
  if (next === undefined) return 'the input ends unexpectedly';
  if (offset <= PARSED_LENGTH_MAX && isValidJson(text.slice(0, offset))) {
    return /\r(?!\n)\s*$/.test(before)
      ? 'lines must end with \\n, not with \\r alone'
      : 'there is extra text after the JSON value';
  }
  if (/^[}\]]/.test(rest) && last === ',') return 'trailing commas are not allowed';
  if (/^(?:\/[/*]|#)/.test(rest)) return 'comments are not allowed';
  if (/^['‘’‚“”„«»]/.test(rest)) return 'strings must use straight double quotes (")';
  if (next < ' ') return 'a line break or tab in a string must be escaped as \\n or \\t';
  const [invisible] = /^[\s\p{Cf}]/u.exec(rest) ?? [];
  if (invisible !== undefined) {
    const code = invisible.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
    return `the invisible character U+${code} is not allowed`;
  }
  if (last === '\\') return 'a backslash in a string must be escaped as \\\\';
  if (next === '"') return 'a comma or colon is missing';
  const [word = ''] = /^[\p{L}\w$]+/u.exec(rest) ?? [];
  if (/^\D/.test(word) && /[{,]/.test(last))
    return 'property names and strings must be in double quotes';
  const [wordStart = ''] = /[\w$]*$/.exec(before) ?? [];
  return `unexpected ${JSON.stringify(wordStart + word || next)}`;
}

function isValidJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Returns whether `text` is valid JSON or a prefix of valid JSON. */
function isJsonPrefix(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    const message = error instanceof Error ? error.message : '';
    const position = /at position (\d+)/.exec(message)?.[1];
    if (position !== undefined && Number(position) >= text.length) return true;
    return /end of JSON input|unterminated string/i.test(message);
  }
}
