/*
 * A stored result has one of these forms. No JSON text starts with one of the tags or contains a
 * zero byte. The queue copies and counts all forms alike.
 *
 *     plain     | JSON |
 *     dropped   | "!" | JSON that explains why the result was dropped |
 *     typed     | "#" | JSON of the types | u8 0 | JSON |
 *
 * Release 0.2.0 stores some typed results with the tag "$", which has the same meaning as "#".
 */
import { LARGE_RESULT_BYTES_MAX } from '../limits.ts';

const DROPPED_TAG = '!';
const TYPED_TAG = '#';
const FORMER_TYPED_TAG = '$';
const SEPARATOR = 0;

/** The number of bytes that a typed result has besides its two JSON texts. */
export const TYPED_RESULT_OVERHEAD_BYTES = 2;

const hasTag = (stored: Uint8Array | undefined, tag: string): boolean =>
  stored?.[0] === tag.charCodeAt(0);

/** Returns what is stored in place of a dropped result. Only clusters with `droppedResults` can read it. */
export const encodeDroppedResult = (explanation: object): Buffer =>
  Buffer.from(DROPPED_TAG + JSON.stringify(explanation));

export const isDroppedResult = (stored: Buffer | undefined): boolean => hasTag(stored, DROPPED_TAG);

/** Returns the JSON text that explains a dropped result. */
export const explainDroppedResult = (stored: Buffer): string =>
  stored.toString('utf8', DROPPED_TAG.length);

/** Returns the stored form of a result with types. Only clusters with `typedResults` can read it. */
export const encodeTypedResult = (json: Buffer, types: Buffer): Buffer =>
  Buffer.concat([Buffer.from(TYPED_TAG), types, Buffer.of(SEPARATOR), json]);

export const isTypedResult = (stored: Buffer | undefined): boolean =>
  hasTag(stored, TYPED_TAG) || hasTag(stored, FORMER_TYPED_TAG);

/** Returns whether only a cluster with `bodySizedResults` can read a result. */
export const isBodySizedResult = (stored: { readonly length: number } | undefined): boolean =>
  stored !== undefined && stored.length > LARGE_RESULT_BYTES_MAX;

/** Returns the JSON of the types of a typed result. */
export const readResultTypes = (stored: Buffer): Buffer =>
  stored.subarray(TYPED_TAG.length, stored.indexOf(SEPARATOR));

/** Returns a result without its types. */
export const withoutResultTypes = (stored: Buffer): Buffer =>
  isTypedResult(stored) ? stored.subarray(stored.indexOf(SEPARATOR) + 1) : stored;
