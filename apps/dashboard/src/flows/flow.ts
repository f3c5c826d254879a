// Facts that the dashboard derives from the steps of a flow.
import type { FlowBody } from '@rrmq/contract/internal';

export type Step = FlowBody['steps'][number];

export const STEP_STATES = [
  'completed',
  'leased',
  'ready',
  'delayed',
  'waiting',
  'dead',
  'removed',
] as const;

const hasFailed = ({ state }: Step): boolean => state === 'dead' || state === 'removed';

/** Returns whether a step failed only because of a dependency. Such a step resumes once its dependencies complete. */
export const isBlocked = ({ blocked }: Step): boolean => blocked === true;

/** Returns the CSS classes of a button that stands for a step. */
export const classOf = (step: Step): string =>
  `step ${step.state}${isBlocked(step) ? ' blocked' : ''}`;

/** Returns the steps that failed on their own, as opposed to the steps that failed because of them. */
export const causesIn = ({ steps, durable }: FlowBody): Step[] =>
  // A durable job can catch or retry the failure of a step, so only the job's own failure counts.
  (durable ? steps.slice(0, 1) : steps).filter(
    (step) => hasFailed(step) && !isBlocked(step) && step.cancelled !== true,
  );

/** Returns the dependencies that the step with this message ID still waits for. */
export function unfinishedDependencies(steps: readonly Step[], id: string): Step[] {
  const after = new Set(steps.find((step) => step.id === id)?.after);
  return steps.filter(
    (step) => after.has(step.name) && step.state !== 'completed' && !hasFailed(step),
  );
}

/** Counts the steps in each state, and omits the states that have none. */
export const countsOf = (steps: readonly Step[]): [Step['state'], number][] =>
  STEP_STATES.map((state): [Step['state'], number] => [
    state,
    steps.filter((step) => step.state === state).length,
  ]).filter(([, count]) => count > 0);

/** Groups items by a key, in order of first appearance. */
export function groupBy<Item, Key>(
  items: readonly Item[],
  keyOf: (item: Item) => Key,
): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? [];
    group.push(item);
    groups.set(keyOf(item), group);
  }
  return groups;
}
