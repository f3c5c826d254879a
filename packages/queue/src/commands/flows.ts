import { type Feature, has, newerFeature } from '@rrmq/contract/features';
import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSink } from '../bytes/byte-writer.ts';
import { BOOLEAN, u64From } from '../bytes/layout.ts';
import { queueCancellation } from '../compat/closed-topics.ts';
import { cancelMessage } from '../lifecycle/cancellation.ts';
import { markChildrenCancelled } from '../lifecycle/steps/durable-tasks.ts';
import { runFlowTasks } from '../lifecycle/steps/flow-turns.ts';
import { NEW_STEP, admitSteps, flowsOf } from '../lifecycle/steps/new-steps.ts';
import { addDependent, addMessage } from '../lifecycle/transitions.ts';
import { FLOW_DEPENDENCIES_MAX, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { IncomingMessage } from '../message/incoming-message.ts';
import { STEP_NAME, messagesFeature } from '../message/job-fields.ts';
import { readNewMessage, writeNewMessage } from '../message/message-encoding.ts';
import type { NewMessage } from '../message/message.ts';
import { type FlowResult, type QueueResult, heldByDeadLetter, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { hasBytes } from '../state/entry-budget.ts';
import {
  FLOW_IDENTITY,
  FLOW_RETENTION_MS,
  POSITIONS,
  Positions,
  type StepRow,
  failuresOf,
  flowStateOf,
  hasMessage,
  isOpenStep,
} from '../state/jobs/flow-rows.ts';
import { Term } from '../state/jobs/job-index.ts';
import { type QueueState, topicByNumber } from '../state/queue-state.ts';
import type { FlowIdentity } from '../views/job-view.ts';
import { type CommandDefinition, defineCommand, encodeAs } from './definition.ts';

/** Publishes a graph of messages atomically. See `docs/internals/queue-rules.md#flows`. */
export interface PublishFlow<Message = NewMessage> extends NewFlow<Message> {
  readonly kind: 'publish-flow';
}

export interface NewFlow<Message = NewMessage> {
  /** 1 to `MESSAGES_PER_COMMAND_MAX` steps with distinct names, without a cycle. */
  readonly steps: readonly NewStep<Message>[];
  /** How long the flow is kept once none of its messages is live or dead, up to `FLOW_RETENTION_MS_MAX`. */
  readonly retentionMs: number;
  /** Describes the flow only. The steps have their own keys and attributes. */
  readonly identity?: FlowIdentity;
}

export interface NewStep<Message = NewMessage> {
  /** 1 to `STEP_NAME_BYTES_MAX` bytes. */
  readonly name: string;
  readonly topic: string;
  /** The distinct positions of the dependencies. A flow has at most `FLOW_DEPENDENCIES_MAX` of them in total. */
  readonly after: readonly number[];
  /** Whether the step also runs if a dependency fails. */
  readonly runAnyway: boolean;
  /** The message, which must not have a `dedupId`. */
  readonly message: Message;
}

export type DecodedPublishFlow = PublishFlow<IncomingMessage>;
export type DecodedFlow = NewFlow<IncomingMessage>;
type DecodedStep = NewStep<IncomingMessage>;

/**
 * Encoded as follows. See `message-encoding.ts` for the format of a message.
 *
 *     | u64 retention ms | u32 count | count × (field name | field topic | positions | u8 run anyway | message)
 *     | [flag 1: identity] |
 */
export const PUBLISH_FLOW: CommandDefinition<PublishFlow, DecodedPublishFlow> = {
  kind: 'publish-flow',
  number: 34,
  feature: flowFeature,
  effect: 'grows',
  encode: (flow) =>
    encodeAs(PUBLISH_FLOW.number, flow.identity ? 1 : 0, (to) => writeFlow(to, flow)),
  read: (from, flags) => ({ kind: 'publish-flow', ...readFlow(from, flags) }),
  apply: publishFlow,
};

/** Returns the newest feature that a flow needs. */
export function flowFeature({ steps, identity }: NewFlow | DecodedFlow): Feature {
  const messages = steps.map(({ message }) => message);
  return newerFeature(identity ? 'flowIdentity' : 'flows', messagesFeature(messages));
}

export function writeFlow(to: ByteSink, { steps, retentionMs, identity }: NewFlow): void {
  to.u64(retentionMs).u32(steps.length);
  for (const { name, topic, after, runAnyway, message } of steps) {
    POSITIONS.write(to.field(name).field(topic), after);
    writeNewMessage(to.u8(Number(runAnyway)), message);
  }
  if (identity) FLOW_IDENTITY.write(to, identity);
}

export function readFlow(from: ByteReader, flags: number): DecodedFlow {
  const retentionMs = FLOW_RETENTION_MS.read(from);
  const count = from.u32Within(1, MESSAGES_PER_COMMAND_MAX);
  const steps: DecodedStep[] = [];
  while (steps.length < count && !from.failed) {
    const [name, topic, after] = [
      STEP_NAME.read(from),
      TOPIC_NAME.read(from),
      POSITIONS.read(from),
    ];
    const runAnyway = BOOLEAN.read(from);
    steps.push({ name, topic, after, runAnyway, message: readNewMessage(from, true) });
  }
  const identity = flags === 1 && { identity: FLOW_IDENTITY.read(from) };
  if (flags > 1 || from.failed || !isValidGraph(steps)) from.fail();
  return { steps, retentionMs, ...identity };
}

export const countDependencies = (steps: readonly Pick<NewStep, 'after'>[]): number =>
  steps.reduce((sum, { after }) => sum + after.length, 0);

function isValidGraph(steps: readonly DecodedStep[]): boolean {
  if (countDependencies(steps) > FLOW_DEPENDENCIES_MAX) return false;
  if (new Set(steps.map(({ name }) => name)).size < steps.length) return false;
  if (steps.some(({ after }) => new Set(after).size < after.length)) return false;
  // Start the steps in dependency order. A step in a cycle, or with an unknown dependency, never starts.
  const dependents = dependentsOf(steps);
  const waitingFor = steps.map(({ after }) => after.length);
  const started = waitingFor.flatMap((count, position) => (count === 0 ? [position] : []));
  for (const position of started) {
    for (const dependent of dependents[position] ?? []) {
      const left = (waitingFor[dependent] ?? 0) - 1;
      waitingFor[dependent] = left;
      if (left === 0) started.push(dependent);
    }
  }
  return started.length === steps.length;
}

function dependentsOf(steps: readonly DecodedStep[]): number[][] {
  const dependents = steps.map((): number[] => []);
  for (const [position, { after }] of steps.entries()) {
    for (const dependency of after) dependents[dependency]?.push(position);
  }
  return dependents;
}

/**
 * Returns the result for a flow whose dedup ID is reserved. As for a message, that lasts for `dedupMs` and until the
 * flow is done, unless the flow will never complete.
 */
function findDuplicate(state: QueueState, topic: string, dedupId: string): FlowResult | undefined {
  const { flows, jobIndex, at } = state;
  const [flow = Infinity] = jobIndex.find(flows.record.slot, Term.flowDedupId(topic, dedupId));
  const row = flows.find(flow);
  const isInWindow = (row?.reservedUntil ?? 0) > at;
  if (row === undefined || (row.open === 0 && !isInWindow)) return undefined;
  if (flows.identityOf(flow, row)?.dedupId !== dedupId || flows.topicsOf(flow)[0] !== topic)
    return undefined;
  const repeated = { ok: true, kind: 'flow-repeated', flow } as const;
  const outcome = flowStateOf(row);
  if (!has(state, 'freedDedupIds') || outcome === 'running' || outcome === 'completed')
    return repeated;
  if (state.topics.get(topic)?.settings.dedupStrict) return repeated;
  if (outcome === 'cancelled' || row.open === 0) return undefined;
  if (isInWindow && !has(state, 'deadDuplicates')) return repeated;
  for (let position = 0; position < row.size; position += 1) {
    const step = flows.step({ flow, position });
    if (step !== undefined && isOpenStep(step)) return heldByDeadLetter(step.original ?? step);
  }
  return repeated;
}

export function publishFlow(
  state: QueueState,
  { steps, retentionMs, identity }: DecodedFlow,
): FlowResult {
  const { name: flowName = steps.at(-1)?.name ?? '', dedupId } = identity ?? {};
  const duplicate =
    dedupId === undefined ? undefined : findDuplicate(state, steps[0]?.topic ?? '', dedupId);
  if (duplicate !== undefined) return duplicate;
  const refusal = admitSteps(state, steps);
  if (refusal !== undefined) return refusal;
  const placed = steps.flatMap((step) => {
    const target = state.topics.get(step.topic);
    return target === undefined ? [] : { ...step, target };
  });
  const flow = state.flows.record.created + 1;
  const dependents = dependentsOf(steps);
  const rows = placed.map(({ name, target, after, runAnyway, message }, position): StepRow => {
    const job = { ...message.job, step: { flow, position, name } };
    if (after.length > 0) addDependent(state, target, { ...message, job });
    else addMessage(state, target, { ...message, job });
    const { name: topic, number: topicNumber, lastSequence: sequence } = target;
    const graph = {
      after: Positions.of(after),
      dependents: Positions.of(dependents[position] ?? []),
      waitingFor: after.length,
    };
    return { ...NEW_STEP, name, topic, topicNumber, sequence, runAnyway, ...graph };
  });
  const { length: size } = rows;
  const counts = { size, open: size, completed: 0, failed: 0 };
  const times = { createdAt: state.at, finishedAt: undefined, retentionMs };
  const reservedUntil =
    dedupId === undefined ? 0 : state.at + (placed[0]?.target.settings.dedupMs ?? 0);
  flowsOf(state).add(
    { name: flowName, ...counts, ...times, ...(identity && { reservedUntil }) },
    rows,
    identity,
  );
  const messages = rows.map(({ topicNumber, sequence }) => ({ topicNumber, sequence }));
  return { ok: true, kind: 'flow-published', flow, messages };
}

/** Discards every live message and dead letter of a flow. */
export interface CancelFlow {
  readonly kind: 'cancel-flow';
  readonly flow: number;
}

export const CANCEL_FLOW = defineCommand<CancelFlow>({
  kind: 'cancel-flow',
  number: 35,
  feature: () => 'flows',
  effect: 'shrinks',
  fields: { flow: u64From(1) },
  apply: cancelFlow,
});

function cancelFlow(state: QueueState, { flow }: CancelFlow): QueueResult {
  const before = state.flows.find(flow);
  if (before === undefined) return refused('unknown-flow');
  let cancelled = 0;
  for (let position = 0; position < before.size; position += 1) {
    // Unlike the steps of a published flow, children can have any total size. A `close` task cancels the remaining ones.
    if (!hasBytes(state.budget) && state.flows.find(flow)?.job?.state === 'cancelled') break;
    const step = state.flows.step({ flow, position });
    if (step === undefined || !isOpenStep(step) || !hasMessage(step)) continue;
    const topic = topicByNumber(state, step.topicNumber);
    if (topic !== undefined && cancelMessage(state, topic, step.sequence)) cancelled += 1;
  }
  const after = state.flows.find(flow);
  if (after?.failures !== undefined && cancelled > 0) {
    // The dead letters count as cancelled too, and earlier failures no longer decide the state of the flow.
    const failures = {
      ...after.failures,
      faults: 0,
      cancelled: failuresOf(before).cancelled + cancelled,
    };
    state.flows.update(flow, after, { ...after, failures });
  }
  // The children of `calls` steps are cancelled with their job, unless that has completed.
  const isCompleted = state.flows.step({ flow, position: 0 })?.status === 'completed';
  if (isCompleted && (before.children?.open ?? 0) > 0) {
    markChildrenCancelled(state, flow);
    queueCancellation(state, { kind: 'cancel-children', flow, next: 1 });
  }
  if (has(state, 'durableSteps')) runFlowTasks(state);
  return { ok: true, kind: 'flow-cancelled', cancelled };
}
