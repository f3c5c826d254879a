import { has } from '@rrmq/contract/features';
import type { PlainCommand } from '../../src/commands/plain-commands.ts';
import { openToken } from './durable-steps.ts';
import { listLineage, ownStepOf } from './flow-steps.ts';
import { findDue, findPostponed, runFlowTasks, takeTurns } from './flow-turns.ts';
import { type ModelFlow, type ReferenceState, nothingSpent } from './state.ts';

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
