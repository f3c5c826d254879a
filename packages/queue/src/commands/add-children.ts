import { newerFeature } from '@rrmq/contract/features';
import { U32, listOf, optional, u32Within } from '../bytes/layout.ts';
import { type Load, loadOf, refusalOf } from '../lifecycle/capacity.ts';
import { deduplicate } from '../lifecycle/duplicates.ts';
import { LEASE_TOKEN, heldLease, openToken } from '../lifecycle/held-lease.ts';
import { inheritSchedule } from '../lifecycle/scheduled-jobs.ts';
import { type Sliced, endsSlice } from '../lifecycle/slices.ts';
import { mustAwaitKey } from '../lifecycle/steps/admitted-children.ts';
import { describeDuplicate, newStep, prepareTopic } from '../lifecycle/steps/new-steps.ts';
import { changeChild } from '../lifecycle/steps/wide-calls.ts';
import { addMessage, timingOf } from '../lifecycle/transitions.ts';
import { CHILDREN_MAX, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { IncomingMessage } from '../message/incoming-message.ts';
import { STEP_NAME, messagesFeature } from '../message/job-fields.ts';
import type { NewMessage } from '../message/message.ts';
import { type CapacityRefusal, type QueueResult, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { toChildId } from '../state/jobs/children.ts';
import type { StepId } from '../state/jobs/flows.ts';
import { translateTopic } from '../state/jobs/home-topic.ts';
import { SettledAs } from '../state/leases/settlements.ts';
import { type QueueState, wallTime } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { type CommandDefinition, defineCommand, onTopic } from './definition.ts';
import { CHILD_MESSAGE, toDecodedMessage } from './step-update.ts';

/**
 * Publishes the next children of a `calls` step of a leased job, as far as their topic has room. The children that the step
 * already has are skipped, so repeating the command never publishes a child twice.
 */
export interface AddChildren<Message = NewMessage> {
  readonly kind: 'add-children';
  readonly topic: string;
  readonly token: Buffer;
  /** The position of the delivery, if the token covers a batch. */
  readonly part?: number;
  /** The name of the step. */
  readonly step: string;
  /** The topic of the children. */
  readonly to: string;
  /** The index of the first message among the children. Nothing is published if that would leave a gap. */
  readonly from: number;
  /** 1 to `MESSAGES_PER_COMMAND_MAX` messages. */
  readonly messages: readonly Message[];
}

type Decoded = AddChildren<IncomingMessage>;

const DEFINITION = defineCommand<Decoded>({
  kind: 'add-children',
  number: 51,
  feature: ({ messages }) => newerFeature('wideCalls', messagesFeature(messages)),
  effect: 'grows',
  fields: {
    topic: TOPIC_NAME,
    token: LEASE_TOKEN,
    step: STEP_NAME,
    to: TOPIC_NAME,
    from: u32Within(0, CHILDREN_MAX - 1),
    messages: listOf(u32Within(1, MESSAGES_PER_COMMAND_MAX), CHILD_MESSAGE),
    part: optional(1, U32),
  },
  isValid: ({ messages }) => messages.every(({ job }) => job?.dedupUntil === undefined),
  apply: onTopic(addChildren),
});

export const ADD_CHILDREN: CommandDefinition<AddChildren, Decoded> = {
  ...DEFINITION,
  encode: (command) =>
    DEFINITION.encode({ ...command, messages: command.messages.map(toDecodedMessage) }),
};

const added = (published: number): QueueResult => ({ ok: true, kind: 'children-added', published });

function* addChildren(state: QueueState, topic: Topic, command: Decoded): Sliced<QueueResult> {
  const { flows } = state;
  const { step: name, to, from, messages } = command;
  const delivery = openToken(state, topic, command);
  if (delivery === undefined) return refused('lease-lost');
  if (heldLease(state, topic, delivery) === undefined) {
    const isCancelled = topic.settlements.find(delivery) === SettledAs.cancelled;
    return refused(isCancelled ? 'cancelled' : 'lease-lost');
  }
  const { ownFlow: flow = 0 } = state.attempts.find(topic, delivery.sequence) ?? {};
  const recordedIn = translateTopic(flows.find(flow)?.home, topic.name);
  const found = flows.findStep(flow, { kind: 'calls', name, topic: recordedIn });
  if (found?.step.call === undefined || from + messages.length > found.step.call.total)
    return { ...refused('step-conflict'), step: name };
  const { published } = found.step.call;
  const isClosed = found.step.durable?.closedAfter !== undefined;
  const remaining = isClosed || from > published ? [] : messages.slice(published - from);
  if (remaining.length === 0) return added(published);

  const target = state.topics.get(to);
  if (target === undefined) return { ...refused('unknown-topic'), topic: to };
  const { repeated } = yield* deduplicate(state, target, remaining);
  const duplicates = new Map(repeated.map(({ position, sequence }) => [position, sequence]));
  const fitting = findFitting(target, remaining, duplicates);
  if (typeof fitting === 'string') return { ...refused(fitting), topic: to };
  if (fitting.load.count > 0) yield* prepareTopic(state, target, fitting.load);
  flows.addTopics(flow, [to]);
  const inherit = inheritSchedule(state, topic, delivery.sequence);
  for (const [at, message] of remaining.slice(0, fitting.count).entries()) {
    const id = toChildId(found.id, published + at);
    const duplicateOf = duplicates.get(at);
    if (duplicateOf === undefined) publishChild(state, target, { ...id, name }, inherit(message));
    else {
      const reason = describeDuplicate(target, duplicateOf);
      const child = { ...newStep(name, target, duplicateOf), hasFinished: true, reason };
      changeChild(state, id, { before: undefined, after: { ...child, status: 'removed' } });
    }
    if (endsSlice(state)) yield;
  }
  return added(published + fitting.count);
}

/** Returns how many of the first messages a topic accepts, or why it accepts none. A duplicate needs no room. */
function findFitting(
  target: Topic,
  messages: readonly IncomingMessage[],
  duplicates: ReadonlyMap<number, number>,
): { readonly count: number; readonly load: Load } | CapacityRefusal {
  const { largest } = loadOf(messages.filter((_, at) => !duplicates.has(at)));
  let load: Load = { count: 0, bytes: 0, largest };
  for (const [at, { body }] of messages.entries()) {
    if (duplicates.has(at)) continue;
    const next = { count: load.count + 1, bytes: load.bytes + body.length, largest };
    const refusal = refusalOf(target, next);
    if (refusal !== undefined) return at === 0 ? refusal : { count: at, load };
    load = next;
  }
  return { count: messages.length, load };
}

function publishChild(
  state: QueueState,
  target: Topic,
  step: StepId & { readonly name: string },
  given: IncomingMessage,
): void {
  const awaitsKey = mustAwaitKey(state, target, given.key, step);
  const { delayMs = 0 } = awaitsKey ? timingOf(target, given) : {};
  // A waiting message would start its delay only when its key admits it.
  const timing = delayMs > 0 && { delayMs: undefined, deliverAt: wallTime(state) + delayMs };
  addMessage(state, target, { ...given, ...timing, job: { ...given.job, step } }, { awaitsKey });
  const child = newStep(step.name, target, target.lastSequence);
  changeChild(state, step, {
    before: undefined,
    after: awaitsKey ? { ...child, awaitsKey } : child,
  });
}
