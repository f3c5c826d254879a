// Recognizes text that was probably meant to be JSON. That is a guess, so callers only warn.
import { findJsonError } from '@rrmq/contract/internal';

/**
 * Matches the start of a JSON object or an array of objects, even if the quotes are wrong or
 * missing (Windows shells strip quotes). Callers must trim leading whitespace first, because
 * matching that whitespace in the pattern could take seconds on large inputs.
 */
const OBJECT_START = /^'?\[?\s*\{\s*(?:["'“][^"'”]*["'”]|[\w$-]+)\s*:/;

/** Returns a warning if `text` looks like JSON but is not. `verb` says what happens to the text. */
export function describeMalformedJson(
  text: string,
  what: string,
  verb: string,
): string | undefined {
  const error = OBJECT_START.test(text.trimStart()) ? findJsonError(text) : undefined;
  return error && `${what} is not valid JSON, so it is ${verb} as text: ${error}.`;
}
