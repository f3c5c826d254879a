/*
 * Decides which task of which flow runs next, so that a flow with much work delays no other flow. A due task starts at once.
 * If it does not finish, it continues in the backlog, where `advance` commands let the flows take turns.
 * See `docs/internals/queue-rules.md#turns-of-flows`.
 */
import { has } from '@rrmq/contract/features';
import { FIRST_TURN_STEPS_MIN, TURN_STEPS } from '../../limits.ts';
import { hasBudget, newBudget } from '../../state/entry-budget.ts';
import { ownerOf } from '../../state/jobs/flow-backlog.ts';
import type { FlowTask } from '../../state/jobs/flow-rows.ts';
import type { QueuedTask } from '../../state/jobs/flows.ts';
import { hasRelatedTasks } from '../../state/jobs/related-tasks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { JobScope } from '../../views/relations-view.ts';
import { runTask } from './flow-tasks.ts';

/**
 * Runs the tasks that are due, and returns whether none is left that concerns `scope`. If so, the entry gets a new budget for
 * its command. Otherwise, the entry has made progress, so that repeating the command is enough.
 */
export function finishFlowTasks(state: QueueState, scope: JobScope): boolean {
  runFlowTasks(state);
  if (hasRelatedTasks(state, scope)) {
    takeTurns(state);
    if (hasRelatedTasks(state, scope)) return false;
  }
  if (state.flows.hasDueTask(state.at)) return false;
  state.budget = newBudget(state.budget.limits, state.version);
  return true;
}

/** Starts the tasks that are due. Long tasks can use half of the budget, which leaves the rest to the tasks behind them. */
export function runFlowTasks(state: QueueState): void {
  startDueTasks(state, Math.floor(state.budget.limits.steps / 2), state.at);
}

/** Continues the backlog for `TURN_STEPS` steps. Call this after `runFlowTasks`. */
export function takeTurns(state: QueueState): void {
  const { budget } = state;
  const { backlog } = state.flows;
  const reserve = budget.left - TURN_STEPS;
  while (hasBudget(budget) && budget.left > reserve) {
    const turn = backlog.firstTurn;
    if (turn === undefined) return;
    const first = backlog.findFirst(turn.flow);
    if (first === undefined) budget.left -= 1;
    else backlog.replace(first, runFor(state, first.task, budget.left - reserve));
    backlog.deleteTurn(turn);
    if (backlog.findFirst(turn.flow) !== undefined) backlog.addTurn(turn, turn.taken + 1);
    startDueTasks(state, reserve, turn.since);
  }
}

/** Gives each due task its first turn, which is as short as possible once only `reserve` steps are left. */
function startDueTasks(state: QueueState, reserve: number, since: number): void {
  const { flows, budget } = state;
  while (hasBudget(budget)) {
    const first = flows.firstTask;
    if (first === undefined || first.at > state.at) return;
    const flow = ownerOf(first.task);
    if (!has(state, 'flowTurns') || skipsBacklog(first))
      flows.replaceTask(first, runTask(state, first.task));
    else if (flows.backlog.findFirst(flow) === undefined) {
      const rest = runFor(state, first.task, Math.max(budget.left - reserve, FIRST_TURN_STEPS_MIN));
      flows.replaceTask(first, undefined);
      if (rest === undefined) continue;
      flows.backlog.add(first.suffix, rest);
      flows.backlog.addTurn({ flow, since }, 0);
    } else {
      budget.left -= 1;
      flows.replaceTask(first, undefined);
      flows.backlog.add(first.suffix, first.task);
    }
  }
}

/** The search for deadlocks serves all flows and pauses by itself. No timer may overtake the search of `releaseTimers`. */
const skipsBacklog = ({ at, task }: QueuedTask): boolean =>
  task.kind === 'search' || (at === 0 && task.kind === 'scan');

/** Runs a task for at most `steps` steps of the budget, and returns its remaining work. */
function runFor(state: QueueState, task: FlowTask, steps: number): FlowTask | undefined {
  const { budget } = state;
  const withheld = Math.max(budget.left - steps, 0);
  budget.left -= withheld;
  let rest = runTask(state, task);
  while (rest !== undefined && hasBudget(budget)) rest = runTask(state, rest);
  budget.left += withheld;
  return rest;
}
