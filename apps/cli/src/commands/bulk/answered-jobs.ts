// Explains the dead letters that a redrive skips, because a handler has answered a failure.
import type { Answering } from '@rrmq/client';
import { describeAnswered } from '@rrmq/contract/internal';
import { Failure } from '../../failure.ts';
import type { Session } from '../../session.ts';
import { warn } from '../../terminal/text.ts';

export const INCLUDE_ANSWERED_OPTION = [
  '--include-answered',
  'Also redrive the children whose failure a parent has handled, as with a refund, and the jobs that died of them',
] as const;

const ADVICE =
  'Running such a child can contradict what its parent did. To run it anyway, pass --include-answered.';

/** Prints the reasons on standard error, so that every output format has them. */
export function warnOfAnswered({ io }: Session, result: Answering, isDryRun = false): void {
  const sentences = describeAnswered(result, isDryRun ? 'This skips' : 'Skipped');
  if (sentences.length > 0) warn(io, [...sentences, ADVICE].join(' '));
}

export const onlyAnswered = (): Failure =>
  new Failure(
    'Nothing was moved, because a handler has already answered these failures.',
    'Run `rrmq flow show` on a parent to see what it did, before you pass --include-answered.',
  );
