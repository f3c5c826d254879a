// Converts results and progress values. They arrive as JSON source text, like bodies (see `EXACT_BODIES`).
import { RawJson } from '@rrmq/client';
import type { Io } from './io.ts';
import { describeMalformedJson } from './malformed-json.ts';
import { cellOf, isJson } from './message-content.ts';
import { warn } from './terminal/text.ts';

/** Returns the JSON text of a value that a user typed or a handler printed. Text that is not JSON becomes a string. */
export const jsonTextOf = (text: string): string =>
  isJson(text) ? text.trim() : JSON.stringify(text);

/** Converts a result, a progress value or a payload, and warns if it looks like malformed JSON. */
export function parseValue(io: Io, text: string, what: string): RawJson {
  const warning = describeMalformedJson(text, what, 'stored');
  if (warning !== undefined) warn(io, warning);
  return new RawJson(jsonTextOf(text));
}

/** Formats an optional value for one cell of a row. */
export const valueCell = (value: unknown): string | undefined =>
  value === undefined ? undefined : cellOf(value);
