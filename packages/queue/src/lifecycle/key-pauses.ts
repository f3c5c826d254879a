// Pauses and resumes single keys. A paused key is blocked like a key at a limit, so its jobs keep their order.
import { hasBudget } from '../state/entry-budget.ts';
import { type QueueState, type TaskRunner, noteTasks } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { KeyPause } from '../views/queue-view.ts';

/**
 * Pauses a key until a log time, or until it is resumed. An existing pause is never shortened. Returns false if the
 * topic has too many such pauses.
 */
export function pauseKey(state: QueueState, topic: Topic, key: string, until?: number): boolean {
  const before = topic.pausedKeys.find(key);
  if (before !== undefined && (before.until ?? Infinity) >= (until ?? Infinity)) return true;
  const isTimed = until !== undefined;
  const isExtension = isTimed && before !== undefined;
  if (!isExtension && !topic.pausedKeys.hasRoom(isTimed)) return false;
  // Only a topic with limits may have a blocked key without a holder.
  topic.limiting ??= { bucket: undefined, review: undefined };
  setPause(state, topic, key, { key, since: before?.since ?? state.at, until });
  return true;
}

export function resumeKey(state: QueueState, topic: Topic, key: string): void {
  if (topic.pausedKeys.find(key) === undefined) return;
  setPause(state, topic, key, undefined);
  topic.recentLimit.forget();
}

function setPause(state: QueueState, topic: Topic, key: string, pause: KeyPause | undefined): void {
  topic.pausedKeys.set(key, pause);
  topic.ready.keys.review(key);
  noteTasks(state, topic);
}

/** Ends the timed pauses. */
export const keyPauseRunner: TaskRunner = {
  isRunning: ({ pausedKeys }) => pausedKeys.hasTimed,
  dueAt: (_, { pausedKeys }) => pausedKeys.firstEnd,
  step(state, topic) {
    const { at, budget } = state;
    if ((topic.pausedKeys.firstEnd ?? Infinity) > at) return;
    for (const { key, until = Infinity } of topic.pausedKeys.list ?? []) {
      if (until > at || !hasBudget(budget)) continue;
      resumeKey(state, topic, key);
      budget.left -= 1;
    }
  },
};
