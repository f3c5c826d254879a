// Reports the messages that a node has skipped, because dead letters have their deduplication IDs.
import { RrmqError } from '../common/error.ts';
import type { CallOptions } from '../common/options.ts';
import { emitWarning } from '../platform/runtime.ts';

/** The preference that makes a node skip these messages instead of refusing their whole request. */
export const SKIP_DEAD = 'dead-duplicates=skip';

/** The key of an option for other RRMQ packages. It is a registered symbol, because they can use another copy of the SDK. */
export const DEAD_DUPLICATES: unique symbol = Symbol.for('rrmq.deadDuplicates');

export interface DeadDuplicateOptions extends CallOptions {
  /** With `refuse`, `publishMany` fails as a whole. With `quiet`, the caller reports the skipped messages itself. */
  readonly [DEAD_DUPLICATES]?: 'refuse' | 'quiet';
}

/** Maximum number of dead letters that an error names. */
const IDS_SHOWN_MAX = 10;

/** Returns the error for the entries that name a dead letter, if there are any. `noun` says what an entry stands for. */
export function findSkipError(
  noun: string,
  entries: readonly { readonly deadLetter?: string }[] = [],
): RrmqError | undefined {
  const ids = entries.filter((each) => each.deadLetter).map((each) => `"${each.deadLetter}"`);
  if (ids.length === 0) return undefined;
  const list = `${ids.slice(0, IDS_SHOWN_MAX).join(', ')}${ids.length > IDS_SHOWN_MAX ? ' and others' : ''}`;
  const text =
    ids.length === 1
      ? `A ${noun} was not published, because the dead letter ${list} has the same deduplication ID.`
      : `${ids.length} ${noun}s were not published, because the dead letters ${list} have the same deduplication IDs.`;
  return new RrmqError(`${text} Redrive the dead letter, or delete it and publish again.`, {
    code: 'duplicate-of-dead-letter',
    outcome: 'none',
    retryable: false,
    status: 409,
  });
}

/** Emits the warning for an error of `findSkipError`. `source` names the publish or the ack. */
export function warnOfSkipped(
  source: string,
  error: RrmqError | undefined,
  options: DeadDuplicateOptions = {},
): void {
  if (error !== undefined && options[DEAD_DUPLICATES] !== 'quiet')
    emitWarning(`${source} is incomplete. ${error.reason}`, 'RRMQ_DEAD_DUPLICATE');
}
