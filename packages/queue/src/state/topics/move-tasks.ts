import { U64, U64_OR_NONE, listOf, maybe, oneOf, struct, u32Within } from '../../bytes/layout.ts';
import { MOVES_KEPT_MAX } from '../../limits.ts';
import { TOPIC_NAME } from '../../settings/topic-settings.ts';
import type { MoveTask } from '../../views/queue-view.ts';

/** The recent move tasks of a topic, newest first. The index of each choice is stored on disk. */
export const MOVE_TASKS = listOf(
  u32Within(0, MOVES_KEPT_MAX),
  struct<MoveTask>({
    number: U64,
    state: oneOf(['running', 'completed', 'cancelled', 'failed']),
    to: maybe(TOPIC_NAME),
    ratePerSecond: U64_OR_NONE,
    startedAt: U64,
    total: U64,
    moved: U64,
    failure: maybe(
      oneOf(['no-origin', 'unknown-target', 'paused', 'topic-full', 'message-too-large']),
    ),
    nextAt: U64,
  }),
);

export const runningMoveOf = ({
  moves: [newest],
}: {
  readonly moves: readonly MoveTask[];
}): MoveTask | undefined => (newest?.state === 'running' ? newest : undefined);
