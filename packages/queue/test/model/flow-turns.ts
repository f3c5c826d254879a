import { has } from '@rrmq/contract/features';
import { FIRST_TURN_STEPS_MIN, TURN_STEPS } from '../../src/limits.ts';
import { hasBudget, stepsLeft } from './budget.ts';
import { runTask } from './flows.ts';
import type { ModelFlow, QueuedTask, ReferenceState } from './state.ts';

/** Returns the flow whose tasks a task keeps its order with. The scans of all flows have an order of their own. */
function ownerOf(task: QueuedTask): ModelFlow | undefined {
  if (task.kind === 'scan') return undefined;
  if (task.kind === 'notify') return task.dependent.flow;
  return 'step' in task ? task.step.flow : task.flow;
}

export const findPostponed = ({ flowTasks }: ReferenceState, flow: ModelFlow | undefined) =>
  flowTasks.find((task) => task.work.isPostponed && ownerOf(task) === flow);

export const findDue = ({ flowTasks, at }: ReferenceState) =>
  flowTasks.find((task) => !task.work.isPostponed && task.at <= at);

/** Starts the tasks that are due. Once only `reserve` steps are left, each gets the shortest turn. */
export function runFlowTasks(
  state: ReferenceState,
  reserve = Math.floor(state.limits.steps / 2),
): void {
  for (let task = findDue(state); task && hasBudget(state); task = findDue(state)) {
    const flow = ownerOf(task);
    const skipsBacklog = task.kind === 'search' || (task.kind === 'scan' && task.at === 0);
    if (!has(state, 'flowTurns') || skipsBacklog) runTask(state, task);
    else if (findPostponed(state, flow)) {
      state.spent.steps += 1;
      task.work.isPostponed = true;
    } else if (!finishes(state, task, Math.max(stepsLeft(state) - reserve, FIRST_TURN_STEPS_MIN))) {
      task.work.isPostponed = true;
      state.flowTurns.unshift({ flow, taken: 0 });
    }
  }
}

/** Continues the postponed tasks, starting with the flow that has had the fewest turns. */
export function takeTurns(state: ReferenceState): void {
  const reserve = stepsLeft(state) - TURN_STEPS;
  while (hasBudget(state) && stepsLeft(state) > reserve) {
    const [turn] = state.flowTurns.toSorted((a, b) => a.taken - b.taken);
    if (turn === undefined) return;
    const task = findPostponed(state, turn.flow);
    if (task === undefined) state.spent.steps += 1;
    else finishes(state, task, stepsLeft(state) - reserve);
    state.flowTurns = state.flowTurns.filter((each) => each !== turn);
    if (findPostponed(state, turn.flow))
      state.flowTurns.unshift({ ...turn, taken: turn.taken + 1 });
    runFlowTasks(state, reserve);
  }
}

/** Continues the work that a task belongs to for at most `steps` steps, and returns whether it has finished. */
function finishes(state: ReferenceState, { work }: QueuedTask, steps: number): boolean {
  const findNext = () => state.flowTasks.find((task) => task.work === work);
  const withheld = Math.max(stepsLeft(state) - steps, 0);
  state.spent.steps += withheld;
  for (let task = findNext(); task && hasBudget(state); task = findNext()) runTask(state, task);
  state.spent.steps -= withheld;
  return findNext() === undefined;
}
