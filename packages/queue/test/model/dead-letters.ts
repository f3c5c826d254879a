// Copies of dead letters, and the limits on the dead letters that a topic keeps.
import { charge, discard, hasBudget } from './budget.ts';
import type { ModelMessage } from './model-message.ts';
import { addNew } from './publishing.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Adds the copies that the current command has prepared. */
export function addDeadCopies(state: ReferenceState): void {
  for (const { to, message } of state.spent.deadCopies) addNew(state, to, message);
}

const diedAt = (held: ModelMessage | undefined): number =>
  held?.status.state === 'dead' ? held.status.death.at : Infinity;

const firstToDie = (topic: ReferenceTopic): ModelMessage | undefined =>
  topic.dead().toSorted((a, b) => diedAt(a) - diedAt(b))[0];

/** Starts to sort the existing dead letters when a topic first gets a `deadRetention`. */
export function startSorting(topic: ReferenceTopic, at: number): void {
  if (topic.settings.deadRetention === undefined || topic.sorting !== undefined) return;
  topic.sorting = topic.dead().length > 0 ? { since: at, sequence: 0 } : 'done';
}

/** Returns when a topic's dead letters next need work, or `Infinity`. An expiry is rounded up to a multiple of `stepMs`. */
export function deadRemovalTime(topic: ReferenceTopic, stepMs = 1000): number {
  if (typeof topic.sorting === 'object') return topic.sorting.since;
  const { maxMessages = Infinity, maxAgeMs = Infinity } = topic.settings.deadRetention ?? {};
  const at = diedAt(firstToDie(topic));
  return topic.dead().length > maxMessages ? at : Math.ceil((at + maxAgeMs) / stepMs) * stepMs;
}

/** Sorts and then removes dead letters, until the topic is within its retention limits or the budget is used up. */
export function trimDead(state: ReferenceState, topic: ReferenceTopic): void {
  while (deadRemovalTime(topic, 1) <= state.at && hasBudget(state)) {
    const sorting = typeof topic.sorting === 'object' ? topic.sorting : undefined;
    const held = sorting
      ? topic.dead().find(({ message }) => message.sequence > sorting.sequence)
      : firstToDie(topic);
    if (held === undefined) {
      topic.sorting = 'done';
      continue;
    }
    state.spent.steps += 1;
    charge(state, topic, held);
    if (sorting) sorting.sequence = held.message.sequence;
    else discard(state, topic, held, 'outlived');
  }
}

/** Trims the topics whose dead letters are due, earliest first. */
export function enforceDeadRetention(state: ReferenceState): void {
  const due = state.topics.filter((topic) => deadRemovalTime(topic) <= state.at);
  for (const topic of due.toSorted((a, b) => deadRemovalTime(a) - deadRemovalTime(b)))
    trimDead(state, topic);
}
