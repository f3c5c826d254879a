// Lets an operator include the dead letters that a redrive skips, because a handler has answered a failure.
import type { Answering } from '@rrmq/contract';
import { describeAnswered } from '@rrmq/contract/internal';

interface AnsweredProps {
  readonly preview: Answering | undefined;
  readonly isIncluded: boolean;
  /** Is `undefined` once the redrive has started. */
  readonly onChange: ((isIncluded: boolean) => void) | undefined;
}

export function AnsweredChoice({ preview = {}, isIncluded, onChange }: AnsweredProps) {
  if (!isIncluded && preview.answered === undefined) return null;
  return (
    <>
      <p class="banner warn" role="status">
        {isIncluded
          ? 'This also runs the children whose failure a parent has handled. The redrive does not undo what the parent did, so a refunded order can be shipped. A parent that has gone on does not receive their results.'
          : describeAnswered(preview, 'This skips').join(' ')}
      </p>
      <label class="check">
        <input
          type="checkbox"
          checked={isIncluded}
          disabled={onChange === undefined}
          onInput={(event) => onChange?.(event.currentTarget.checked)}
        />{' '}
        Include jobs whose failure was handled
      </label>
    </>
  );
}

/** Appends the sentences about the skipped jobs to the report of a finished redrive. */
export const withAnswered = (text: string, result: Answering): string =>
  [text, ...describeAnswered(result, 'Skipped')].join(' ');
