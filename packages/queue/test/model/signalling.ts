// The command that sends a signal to a job.
import { has } from '@rrmq/contract/features';
import type { Signal } from '../../src/commands/signal.ts';
import { JOB_STEPS_MAX } from '../../src/limits.ts';
import { isParked } from '../../src/message/job-fields.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import { createFlow, findStep, startStep } from './durable-steps.ts';
import { isHeld, ownStepOf } from './flow-steps.ts';
import { runFlowTasks } from './flow-turns.ts';
import { type CompletedMessage, type ModelMessage, isDead } from './model-message.ts';
import { appendSignal, findQueue, isDuplicate } from './signal-queues.ts';
import type { ReferenceState } from './state.ts';
import { enterPhase } from './step-phases.ts';
import type { ReferenceTopic } from './topic.ts';

export function signal(state: ReferenceState, topic: ReferenceTopic, command: Signal): QueueResult {
  const { topicNumber, sequence, name, payload } = command;
  const held = topic.find(sequence) ?? topic.findCompleted(sequence);
  if (topic.number !== topicNumber || held === undefined) return refused('unknown-message');
  if (command.append) return append(state, topic, held, command);
  const before = ownStepOf(state, held)?.flow;
  const known = findStep({ topic, flow: before }, command);
  if (known?.durable.closed) return refused('signal-too-late');
  const isRepetition = known?.result?.equals(payload) === true;
  if ('completion' in held && !isRepetition && has(state, 'lateSignals'))
    return refused('signal-too-late');
  const isOverdue = (known?.durable.until ?? Infinity) <= state.at;
  if (known?.result !== undefined) {
    const spares = known.spares ?? [];
    const isNew = [known.result, ...spares].every((each) => !each.equals(payload));
    if (isNew && !isOverdue && !('completion' in held) && has(state, 'stepProtocol'))
      known.spares = spares.length < 4 ? [...spares, payload] : spares.with(3, payload);
    return { ok: true, kind: 'changed', created: false };
  }
  if ('completion' in held || (known && isOverdue && !isHeld(state, known)))
    return refused('signal-too-late');
  if (!known && findQueue(before, name)?.latestWait) return refused('step-conflict');
  const flow = before ?? createFlow(state, { topic, held });
  if (!known && flow.job?.calls.length === JOB_STEPS_MAX) return refused('too-many-steps');
  const step = known ?? startStep(state, { topic, held, flow }, { kind: 'signal', name });
  step.result = payload;
  enterPhase(state, step, known || !has(state, 'stepProtocol') ? 'completed' : 'kept');
  // Earlier versions cannot tell an early signal from one that arrived just as its wait began.
  const { until, startedAt } = step.durable;
  if (!has(state, 'stepProtocol') && until === undefined && startedAt === state.at)
    step.durable.optional = true;
  runFlowTasks(state);
  return { ok: true, kind: 'changed', created: true };
}

function append(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage | CompletedMessage,
  command: Signal,
): QueueResult {
  const before = ownStepOf(state, held)?.flow;
  if (isDuplicate(before, command)) return { ok: true, kind: 'changed', created: false };
  if ('completion' in held || isDead(held) || isParked(topic.number, held.message.job))
    return refused('signal-too-late');
  const refusal = appendSignal(state, before ?? createFlow(state, { topic, held }), command);
  if (refusal !== undefined) return refusal;
  runFlowTasks(state);
  return { ok: true, kind: 'changed', created: true };
}
