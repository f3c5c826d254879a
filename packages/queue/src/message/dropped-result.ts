/**
 * A stored result has one of two forms: its JSON text, or this tag followed by the JSON text that explains why the result
 * was dropped. No JSON text starts with the tag. The queue copies and counts both forms alike.
 */
const DROPPED_TAG = '!';

/** Returns what is stored in place of a dropped result. Only clusters with `droppedResults` can read it. */
export const encodeDroppedResult = (explanation: object): Buffer =>
  Buffer.from(DROPPED_TAG + JSON.stringify(explanation));

export const isDroppedResult = (stored: Buffer | undefined): boolean =>
  stored?.[0] === DROPPED_TAG.charCodeAt(0);

/** Returns the JSON text that explains a dropped result. */
export const explainDroppedResult = (stored: Buffer): string =>
  stored.toString('utf8', DROPPED_TAG.length);
