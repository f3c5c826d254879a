// Publishes the children of a `calls` step. See `docs/internals/queue-rules.md#calls-with-many-children`.
import type { AddChildren } from '../../src/commands/add-children.ts';
import { toChildPosition } from '../../src/message/child-positions.ts';
import type { NewMessage } from '../../src/message/message.ts';
import { type QueueResult, messageId, refused } from '../../src/results/result.ts';
import { mustAwaitKey, waitForKey } from './admitted-children.ts';
import { findStep, openToken } from './durable-steps.ts';
import { NEW_STEP, followChildren, isCallStep, ownStepOf, setStatus } from './flow-steps.ts';
import { delayIn } from './new-messages.ts';
import { addNew, admitSteps, refusalOf, scheduleIn } from './publishing.ts';
import { inheritSchedule, noteReached } from './scheduled-jobs.ts';
import { leaseOf } from './settling.ts';
import type { CallStep, ModelStep, ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';
import { deduplicate } from './unique-jobs.ts';

export function addChildren(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: AddChildren,
): QueueResult {
  const { step: name, to, from } = command;
  const parts = openToken(state, topic, command);
  const job = parts && topic.find(parts.sequence);
  if (job === undefined || job.deliveries !== parts?.delivery || !leaseOf(state, job)) {
    const how = parts && topic.settlements.get(`${parts.sequence}/${parts.delivery}`);
    return refused(how === 'cancelled' ? how : 'lease-lost');
  }
  const step = findStep({ topic, flow: ownStepOf(state, job)?.flow }, { kind: 'calls', name });
  if (step === undefined || !isCallStep(step) || from + command.messages.length > step.call.total)
    return { ...refused('step-conflict'), step: name };
  const { children } = step.call;
  const done = (): QueueResult => ({
    ok: true,
    kind: 'children-added',
    published: children.length,
  });
  const messages = command.messages.filter((_, at) => from + at >= children.length);
  if (step.durable.closed || from > children.length || messages.length === 0) return done();
  const target = state.topics.find((each) => each.name === to);
  if (target === undefined) return { ...refused('unknown-topic'), topic: to };

  const { repeated } = deduplicate(state, target, messages);
  const page = messages.map((message, at) => ({
    message,
    duplicateOf: repeated.find(({ position }) => position === at)?.sequence,
  }));
  const listNew = (count: number): NewMessage[] =>
    page.slice(0, count).flatMap(({ message, duplicateOf }) => (duplicateOf ? [] : message));
  const whole = refusalOf(target, listNew(page.length), undefined);
  const refusals = page.map(({ duplicateOf }, at) => {
    if (duplicateOf) return undefined;
    return whole === 'message-too-large' ? whole : refusalOf(target, listNew(at + 1), undefined);
  });
  if (refusals[0] !== undefined) return { ...refused(refusals[0]), topic: to };
  const count = refusals.some(Boolean) ? refusals.findIndex(Boolean) : page.length;
  admitSteps(
    state,
    listNew(count).map((message) => ({ topic: to, message })),
  );
  step.flow.topics.add(to);
  const inherit = (message: NewMessage): NewMessage => inheritSchedule(state, topic, job, message);
  for (const { message, duplicateOf } of page.slice(0, count)) {
    const graph = { after: [], awaited: new Set<number>(), runAnyway: false };
    const child = {
      ...NEW_STEP,
      ...graph,
      name,
      flow: step.flow,
      parent: step,
      topic: target,
      held: job,
    };
    const inherited = inherit(message);
    if (duplicateOf === undefined) publishChild(state, step, child, inherited);
    else {
      const reason = `The dedup ID belongs to message ${messageId(target.number, duplicateOf)}, so nothing was published.`;
      const duplicate: ModelStep = { ...child, status: 'removed', duplicateOf, reason };
      children.push(duplicate);
      setStatus(state, duplicate, 'removed');
    }
  }
  return done();
}

function publishChild(
  state: ReferenceState,
  step: CallStep,
  child: ModelStep,
  given: NewMessage,
): void {
  const { flow, name, call } = step;
  const { topic } = child;
  const index = call.children.length;
  const position = toChildPosition(flow.steps.indexOf(step), index);
  const message = { ...given, job: { ...given.job, step: { flow: flow.number, position, name } } };
  child.awaitsKey = mustAwaitKey(state, step, topic, given.key);
  const { delayMs = 0, deliverAt } = delayIn(topic, given);
  const dueAt = delayMs > 0 ? state.at - state.aheadMs + delayMs : deliverAt;
  const waiting = waitForKey(dueAt === undefined ? {} : { deliverAt: dueAt });
  child.held = addNew(state, topic, message, child.awaitsKey ? waiting : undefined);
  noteReached(state, topic, scheduleIn(message));
  call.children.push(child);
  if (child.awaitsKey) call.awaitingFrom = Math.min(call.awaitingFrom, index);
  followChildren(state, step);
}
