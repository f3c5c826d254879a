// Embeds results in responses. A large result stays in its buffer, because a string would copy it three more times.
import { RESULT_BYTES_MAX } from '@rrmq/contract';
import { withoutResultTypes } from '@rrmq/queue/internal';
import type { ReplyBody } from '../replies/reply.ts';
import { BodyWriter, combinePieces } from './body-writer.ts';
import { storedText, typesText } from './job-text.ts';

/** Consecutive parts of a JSON text. */
export type JsonParts = readonly (string | Buffer)[];

/** Serializes the properties that hold a result, each preceded by a comma. */
export const resultParts = (stored: Buffer | undefined): JsonParts =>
  stored === undefined || stored.length <= RESULT_BYTES_MAX
    ? [storedText('result', stored)]
    : [',"result":', withoutResultTypes(stored), typesText(stored)];

export const measureParts = (parts: JsonParts): number =>
  parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0);

/** Returns the body that consists of `parts`. */
export function joinParts(parts: JsonParts): ReplyBody {
  if (parts.every((part) => typeof part === 'string')) return parts.join('');
  const writer = new BodyWriter();
  for (const part of parts)
    if (typeof part === 'string') writer.text(part);
    else writer.bytes(part, 0, part.length);
  return combinePieces(writer.finish());
}

/** Returns a body that has `items` between `start` and `end`, separated by commas. */
export const joinItems = (start: string, items: readonly JsonParts[], end: string): ReplyBody =>
  joinParts([start, ...items.flatMap((item, at) => (at === 0 ? item : [',', ...item])), end]);
