import {
  FLOW_RETENTION_MS_DEFAULT,
  type FlowPublished,
  type FlowSummary,
  PAGE_LIMIT_DEFAULT,
  type PublishFlowBody,
} from '@rrmq/contract';
import {
  type Flow,
  type FlowStep,
  type NewStep,
  type QueueView,
  RECEIVE_BYTES_MAX,
  messageId,
} from '@rrmq/queue';
import { forbidden } from '../../access/guard.ts';
import { ANY_TOPIC, checkTransfer } from '../../access/transfers.ts';
import type { Call, MaybeReply } from '../../call.ts';
import { quote } from '../../error-text.ts';
import { fieldsText, flowId, parseFlowId, storedText } from '../../json/job-text.ts';
import { type Clocks, timeText } from '../../json/message-text.ts';
import { flowTarget } from '../../outcome-waits.ts';
import { commandError, queueError } from '../../queue-errors.ts';
import { ErrorReply, type Reply, jsonReply, jsonTextReply } from '../../reply.ts';
import type { Handlers, Input } from '../../v1-api.ts';
import { parseGraph } from './flow-graph.ts';
import { parseMessagesAt, withTraceContext } from '../publishing/new-messages.ts';
import { findMessage } from '../messages/peek.ts';
import { serveLongPoll, serveRead } from '../shared/reads.ts';
import { confirm, propose, withIdempotencyKey } from '../shared/proposals.ts';

/** Handlers for flows. Flow paths contain no topic, so each handler checks the token against the flow's topics. */
export const flowCalls = {
  publishFlow,
  listFlows: (call, input) => serveRead(call, input, () => listFlows(call, input)),
  getFlow: (call, input) =>
    serveLongPoll(call, input, (mayWait) => {
      const flow = findFlow(call, 'receive');
      if (flow instanceof ErrorReply) return flow;
      const isAwaited = mayWait && flow.state === 'running';
      return isAwaited ? flowTarget(flow.number) : flowReply(call.node.queue, flow);
    }),
  getFlowStep: (call, input) => serveRead(call, input, () => getFlowStep(call)),
  getDependencies: (call, input) => serveRead(call, input, () => getDependencies(call, input)),
  cancelFlow: (call) => confirm(call, () => cancelFlow(call)),
} satisfies Partial<Handlers>;

function publishFlow(call: Call, { body }: Input<'publishFlow'>): MaybeReply {
  for (const { topic } of body.messages) {
    const denied = checkTransfer(call.grant, { to: topic });
    if (denied !== undefined) return denied;
  }
  const steps = parseSteps(call, body);
  if (steps instanceof ErrorReply) return steps;
  const { retentionMs = FLOW_RETENTION_MS_DEFAULT } = body;
  const command = { kind: 'publish-flow', steps, retentionMs } as const;
  return propose(call, withIdempotencyKey(call, command), (result) => {
    if (!result.ok) {
      const { topic = '' } = result;
      return commandError(result, { topic, idempotencyKey: call.idempotencyKey });
    }
    if (result.kind !== 'flow-published')
      throw new TypeError(`Unexpected result "${result.kind}" for a flow.`);
    const messages = result.messages.map(({ topicNumber, sequence }, at) => {
      const { name = '', topic = '' } = steps[at] ?? {};
      return { name, topic, id: messageId(topicNumber, sequence) };
    });
    return jsonReply(200, { id: flowId(result.flow), messages } satisfies FlowPublished);
  });
}

function parseSteps(call: Call, { messages: given }: PublishFlowBody): NewStep[] | ErrorReply {
  const graph = parseGraph(given);
  if (graph instanceof ErrorReply) return graph;
  const fields = given.map(
    ({ name: _name, topic: _topic, after: _after, runAnyway: _run, ...message }) => message,
  );
  const messages = parseMessagesAt(call.node, fields, 'messages');
  if (messages instanceof ErrorReply) return messages;
  return withTraceContext(call, messages).map((message, at) => {
    const { name = '', topic = '', runAnyway = false } = given[at] ?? {};
    return { name, topic, after: graph[at] ?? [], runAnyway, message };
  });
}

type Scope = 'receive' | 'manage';

/** Returns a topic that the flow was published to and for which the client lacks the scope, if there is one. */
const deniedOrigin = ({ node, grant }: Call, scope: Scope, flow: Flow): string | undefined =>
  grant.may(scope, ANY_TOPIC)
    ? undefined
    : node.queue.flows.topicsOf(flow.number).find((topic) => !grant.may(scope, topic));

/** Returns a topic that a step is in now and for which the client lacks the scope. A redrive or a move can change it. */
const deniedLocation = ({ node, grant }: Call, scope: Scope, flow: Flow): string | undefined =>
  grant.may(scope, ANY_TOPIC)
    ? undefined
    : stepsOf(node.queue, flow).find((step) => step && !grant.may(scope, step.topic))?.topic;

/** Looks up the flow in the request's path. Flows from an unfinished restore are hidden. */
function findFlow(call: Call, scope: Scope): Flow | ErrorReply {
  const { queue } = call.node;
  const { id = '' } = call.params;
  const number = queue.restoring() === undefined ? parseFlowId(id) : undefined;
  const flow = number === undefined ? undefined : queue.flows.find(number);
  if (flow === undefined) return queueError('unknown-flow', { id });
  const denied = deniedOrigin(call, scope, flow);
  if (denied === undefined) {
    const location = deniedLocation(call, scope, flow);
    return location === undefined ? flow : forbidden(scope, location);
  }
  if (call.grant.may('any-token', denied)) return forbidden(scope, denied);
  // The client is not allowed to see the name of this topic.
  const detail = `The token lacks the "${scope}" scope for a topic of flow ${quote(id)}. Use a token that has this scope for every topic of the flow.`;
  return new ErrorReply('forbidden', detail, [], 'access');
}

function cancelFlow(call: Call): MaybeReply {
  const flow = findFlow(call, 'manage');
  if (flow instanceof ErrorReply) return flow;
  const id = flowId(flow.number);
  return propose(call, { kind: 'cancel-flow', flow: flow.number }, (result) => {
    if (!result.ok) return commandError(result, { id });
    if (result.kind !== 'flow-cancelled')
      throw new TypeError(`Unexpected result "${result.kind}" for the cancellation of a flow.`);
    return jsonReply(200, { id, cancelled: result.cancelled });
  });
}

/** Maximum number of flows that one request examines, which is the size of the largest page. */
const SCANNED_MAX = 1000;
/** A page also ends after this many steps were read to check scopes, which is the size of the largest flow. */
const CHECKED_STEPS_MAX = 1000;

function listFlows(call: Call, { query }: Input<'listFlows'>): Reply {
  const { queue } = call.node;
  const { flowState, pageCursor, limit = PAGE_LIMIT_DEFAULT } = query;
  const flows: FlowSummary[] = [];
  let [scanned, checkedSteps, last] = [0, 0, Number(pageCursor ?? Infinity)];
  const seesAll = call.grant.may('receive', ANY_TOPIC);
  const isEmpty = flowState !== undefined && queue.flows.counts[flowState] === 0;
  for (const flow of isEmpty || queue.restoring() !== undefined ? [] : queue.flows.before(last)) {
    if (flows.length === limit || scanned === SCANNED_MAX || checkedSteps >= CHECKED_STEPS_MAX)
      return jsonReply(200, { flows, nextCursor: String(last) });
    scanned += 1;
    last = flow.number;
    if (flow.state !== (flowState ?? flow.state) || deniedOrigin(call, 'receive', flow)) continue;
    if (!seesAll) checkedSteps += flow.size;
    if (!deniedLocation(call, 'receive', flow)) flows.push(summaryOf(flow, queue));
  }
  return jsonReply(200, { flows, nextCursor: null });
}

function summaryOf(flow: Flow, clocks: Clocks): FlowSummary {
  const { number, name, state, createdAt, finishedAt, size, completed, failed } = flow;
  return {
    id: flowId(number),
    name,
    state,
    createdAt: timeText(createdAt, clocks),
    ...(finishedAt !== undefined && { finishedAt: timeText(finishedAt, clocks) }),
    size,
    completed,
    failed,
  };
}

/** Returns the steps of a flow by position. */
function stepsOf({ flows }: QueueView, { number, size }: Flow): (FlowStep | undefined)[] {
  return Array.from({ length: size }, (_, position) => flows.step(number, position));
}

/** Serializes the fields that identify a step, leaving off the closing brace. */
function identityText({ name, topic, topicNumber, sequence, state }: FlowStep): string {
  return JSON.stringify({ name, topic, id: messageId(topicNumber, sequence), state }).slice(0, -1);
}

/** Serializes a step without its result, leaving off the closing brace. */
function stepText(step: FlowStep, steps: readonly (FlowStep | undefined)[]): string {
  const { runAnyway, reason, progress } = step;
  const after = step.after.map((position) => steps[position]?.name);
  const fields = fieldsText({ after, ...(runAnyway && { runAnyway }), reason });
  return identityText(step) + fields + storedText('progress', progress);
}

/** Counts the failures from the steps. The steps of a deleted topic are removed at once, but counted in the background. */
function recount(flow: Flow, steps: readonly (FlowStep | undefined)[], { time }: QueueView): Flow {
  const failed = steps.filter((step) => step?.state === 'dead' || step?.state === 'removed').length;
  if (failed <= flow.failed) return flow;
  const isFinished = flow.completed + failed === flow.size;
  return { ...flow, failed, ...(isFinished && { state: 'failed', finishedAt: time }) };
}

function flowReply(queue: QueueView, flow: Flow): Reply {
  const steps = stepsOf(queue, flow);
  const texts = steps.flatMap((step) => (step === undefined ? [] : `${stepText(step, steps)}}`));
  const summary = JSON.stringify(summaryOf(recount(flow, steps, queue), queue)).slice(0, -1);
  return jsonTextReply(200, `${summary},"steps":[${texts.join(',')}]}`);
}

function getFlowStep(call: Call): Reply {
  const { queue } = call.node;
  const { id = '', step: name = '' } = call.params;
  const flow = findFlow(call, 'receive');
  if (flow instanceof ErrorReply) return flow;
  const steps = stepsOf(queue, flow);
  const position = steps.findIndex((each) => each?.name === name);
  const step = steps[position];
  if (step === undefined) {
    const detail = `Flow ${quote(id)} has no step ${quote(name)}. List its steps with GET /v1/flows/${id}.`;
    return new ErrorReply('unknown-step', detail);
  }
  const result = storedText('result', queue.flows.result(flow.number, position));
  return jsonTextReply(200, `${stepText(step, steps)}${result}}`);
}

/**
 * Lists the dependencies of a message. The cursor is the number of dependencies on earlier pages. The flow's publisher
 * chose to pass on the results from the flow's own topics, so only a result from any other topic needs a scope.
 */
function getDependencies(call: Call, { topic, query }: Input<'getDependencies'>): Reply {
  const { flows } = call.node.queue;
  const found = findMessage(call, topic);
  if (found instanceof ErrorReply) return found;
  const own = found.peeked.message.job?.step;
  if (own === undefined) return jsonReply(200, { dependencies: [], nextCursor: null });
  const { flow, position } = own;
  // A completed message can outlive its flow.
  const after = flows.find(flow) && flows.step(flow, position)?.after;
  if (after === undefined) return queueError('unknown-flow', { id: flowId(flow) });
  const texts: string[] = [];
  const ownTopics = new Set(flows.topicsOf(flow));
  let next = Number(query.pageCursor ?? 0);
  for (let bytes = 0; next < after.length && bytes < RECEIVE_BYTES_MAX; next += 1) {
    const at = after[next] ?? 0;
    const [step, result] = [flows.step(flow, at), flows.result(flow, at)];
    if (step === undefined) continue;
    const isForeign = result !== undefined && !ownTopics.has(step.topic);
    const denied = isForeign ? checkTransfer(call.grant, { from: step.topic }) : undefined;
    if (denied !== undefined) return denied;
    texts.push(`${identityText(step)}${storedText('result', result)}}`);
    bytes += result?.length ?? 0;
  }
  const cursor = next < after.length ? `"${next}"` : 'null';
  return jsonTextReply(200, `{"dependencies":[${texts.join(',')}],"nextCursor":${cursor}}`);
}
