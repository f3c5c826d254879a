import { PAUSED_KEYS_MAX } from '../../src/limits.ts';
import { hasBudget } from './budget.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Pauses a key, forever unless `until` is given. Returns whether the key is now paused for that long. */
export function pauseKey(
  { at }: ReferenceState,
  topic: ReferenceTopic,
  key: string,
  until = Infinity,
): boolean {
  const { since = at, end = 0 } = topic.pausedKeys.get(key) ?? {};
  const after = new Map(topic.pausedKeys).set(key, { since, end: Math.max(end, until) });
  const timed = [...after.values()].filter((each) => each.end < Infinity).length;
  if (Math.max(timed, after.size - timed) > PAUSED_KEYS_MAX) return false;
  topic.pausedKeys = after;
  topic.updateBlocked(key);
  return true;
}

export function resumeKey(topic: ReferenceTopic, key: string): void {
  if (topic.pausedKeys.delete(key)) topic.updateBlocked(key);
}

export function endKeyPauses(state: ReferenceState, topic: ReferenceTopic): void {
  for (const [key, { end }] of topic.pausedKeys) {
    if (end > state.at || !hasBudget(state)) continue;
    resumeKey(topic, key);
    state.spent.steps += 1;
  }
}
