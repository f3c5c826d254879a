/*
 * Numbers the children of a `calls` step. Each child has a step row in the flow of its parent, so that messages refer to
 * it like to any other step. Its position lies beyond those of the job's steps, and says which step it belongs to.
 */

/** This number is part of stored positions. */
const POSITIONS_PER_CALL = 2 ** 17;

export const toChildPosition = (call: number, index: number): number =>
  call * POSITIONS_PER_CALL + index;

export const isChildPosition = (position: number): boolean => position >= POSITIONS_PER_CALL;

/** Returns the position of the step that a child belongs to. */
export const toCallPosition = (position: number): number =>
  Math.floor(position / POSITIONS_PER_CALL);

export const toChildIndex = (position: number): number => position % POSITIONS_PER_CALL;
