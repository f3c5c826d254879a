import { has } from '@rrmq/contract/features';
import type { PlainCommand } from '../../src/commands/plain-commands.ts';
import { FIRST_TURN_STEPS_MIN, TURN_STEPS } from '../../src/limits.ts';
import { listLineage } from './ancestors.ts';
import { hasBudget, stepsLeft } from './budget.ts';
import { openToken } from './durable-steps.ts';
import { ownStepOf } from './flow-steps.ts';
import { runTask } from './flows.ts';
import { type ModelFlow, type QueuedTask, type ReferenceState, nothingSpent } from './state.ts';

/** Returns the flow whose tasks a task keeps its order with. The scans of all flows have an order of their own. */
function ownerOf(task: QueuedTask): ModelFlow | undefined {
  if (task.kind === 'scan') return undefined;
  if (task.kind === 'notify') return task.dependent.flow;
  return 'step' in task ? task.step.flow : task.flow;
}

const findPostponed = ({ flowTasks }: ReferenceState, flow: ModelFlow | undefined) =>
  flowTasks.find((task) => task.work.isPostponed && ownerOf(task) === flow);

const findDue = ({ flowTasks, at }: ReferenceState) =>
  flowTasks.find((task) => !task.work.isPostponed && task.at <= at);

/** Starts the tasks that are due. Once only `reserve` steps are left, each gets the shortest turn. */
export function runFlowTasks(
  state: ReferenceState,
  reserve = Math.floor(state.limits.steps / 2),
): void {
  for (let task = findDue(state); task && hasBudget(state); task = findDue(state)) {
    const flow = ownerOf(task);
    if (!has(state, 'flowTurns') || (task.kind === 'scan' && task.at === 0)) runTask(state, task);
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

/** Runs the due tasks before a command that selects messages by state, and returns whether the command may follow. */
export function finishFlowTasks(state: ReferenceState, command: PlainCommand): boolean {
  const mustWait = has(state, 'finalOutcomes') ? findCondition(state, command) : undefined;
  if (mustWait === undefined) return true;
  runFlowTasks(state);
  if (mustWait()) takeTurns(state);
  state.spent = nothingSpent();
  return !mustWait() && findDue(state) === undefined;
}

/** Returns the test of whether postponed tasks concern a command, unless the command ignores the state of its jobs. */
function findCondition(state: ReferenceState, command: PlainCommand): (() => boolean) | undefined {
  const topic = state.topics.find(({ name }) => 'topic' in command && name === command.topic);
  const findOwnFlow = (sequence = 0): ModelFlow | undefined => {
    const held = topic?.find(sequence);
    return held && ownStepOf(state, held)?.flow;
  };
  const forJobs = (sequences: readonly number[]) => () =>
    sequences.some((sequence) => {
      const held = topic?.find(sequence);
      const lineage = held === undefined ? [] : listLineage(state, held);
      const flows = [findOwnFlow(sequence), ...lineage.map(({ flow }) => flow)];
      return flows.some((flow) => hasTasks(state, flow));
    });
  const forTopic = (removesJobs: boolean) => () =>
    topic?.hasSteps === true &&
    state.flowTurns.some(({ flow }) => {
      const { kind = 'delete' } = findPostponed(state, flow) ?? {};
      if (kind === 'delete') return false;
      if (removesJobs && kind !== 'close' && kind !== 'cancel-children') return true;
      return flow !== undefined && state.flows.has(flow.number) && flow.topics.has(topic.name);
    });
  if (command.kind === 'redrive') {
    const { sequences, to = command.topic } = command;
    return sequences ? forJobs(sequences) : forTopic(to !== command.topic);
  }
  if (command.kind === 'accept-changes')
    return forJobs(command.jobs.map(({ sequence }) => sequence));
  if (command.kind === 'purge' && command.state !== 'completed') return forTopic(true);
  if (command.kind === 'remove' && command.state !== 'completed' && command.state !== 'all')
    return forJobs(command.sequences);
  if (command.kind === 'resume-job') {
    const flow = findOwnFlow(topic && openToken(state, topic, command)?.sequence);
    return () => hasTasks(state, flow);
  }
  const isSignal = command.kind === 'signal' && topic?.number === command.topicNumber;
  const flow = isSignal ? findOwnFlow(command.sequence) : undefined;
  return flow?.job?.forgetting === undefined ? undefined : () => hasTasks(state, flow);
}

/** Returns whether a flow has postponed tasks, or may have steps in a deleted topic that a scan has yet to end. */
function hasTasks(state: ReferenceState, flow: ModelFlow | undefined): boolean {
  if (flow === undefined) return false;
  if (findPostponed(state, flow)) return true;
  const isOlder = (name: string): boolean =>
    state.topics.some((topic) => topic.name === name && topic.createdAt < flow.createdAt);
  return findPostponed(state, undefined) !== undefined && ![...flow.topics].every(isOlder);
}
