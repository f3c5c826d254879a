// Recognizes text that was probably meant to be JSON. That is a guess, so callers only warn.
import { findJsonError } from '@rrmq/contract/internal';
import { isJson } from './message-content.ts';

/**
 * Matches the start of a JSON object or an array of objects, even if the quotes are wrong or
 * missing (Windows shells strip quotes). Callers must trim leading whitespace first, because
 * matching that whitespace in the pattern could take seconds on large inputs.
 */
const OBJECT_START = /^'?\[?\s*\{\s*(?:["'“][^"'”]*["'”]|[\w$-]+)\s*:/;

/** Matches comments that start a line. An unclosed one takes the rest, to keep the search linear. */
const COMMENTS = /^[ \t]*(?:(?:\/\/|#).*|(?:\/\*|<!--)[^]*?(?:\*\/|-->|(?![^])))/gm;

/** Captures the content of the first Markdown code fence. */
const FENCE = /^[ \t]*(?:`{3,}|~{3,})[ \t]*\w*([^]*?)(?:```|~~~|(?![^]))/m;

function wrapsJson(text: string): boolean {
  const content = (FENCE.exec(text)?.[1] ?? text).replace(COMMENTS, '');
  if (content === text) return false;
  return OBJECT_START.test(content.trimStart()) || isJson(content);
}

/** Returns a warning if `text` looks like JSON but is not. `verb` says what happens to the text. */
export function describeMalformedJson(
  text: string,
  what: string,
  verb: string,
): string | undefined {
  const isSuspect = OBJECT_START.test(text.trimStart()) || wrapsJson(text);
  if (!isSuspect || isJson(text)) return undefined;
  const { line, column, why } = findJsonError(text);
  return `${what} is not valid JSON, so it is ${verb} as text (line ${line}, column ${column}: ${why}).`;
}
