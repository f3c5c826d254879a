import { type JobStepBody, RESULT_BYTES_MAX } from '@rrmq/contract';
import { type FlowStep, bufferOf } from '@rrmq/queue';
import { forbidden } from '../../access/guard.ts';
import type { Call, MaybeReply } from '../../call.ts';
import { storedText } from '../../json/job-text.ts';
import { timeText } from '../../json/message-text.ts';
import { queueError } from '../../queue-errors.ts';
import { ErrorReply, type Reply, jsonReply, jsonTextReply } from '../../reply.ts';
import type { Handlers, Input } from '../../v1-api.ts';
import { storedJson } from '../consuming/settlements.ts';
import { changeJob, findJob, idText } from '../messages/job-lookup.ts';
import { serveRead } from '../shared/reads.ts';

/** Handlers that list the durable steps of a job and send signals to it. */
export const stepCalls = {
  listSteps: (call, input) => serveRead(call, input, () => listSteps(call, input)),
  sendSignal,
} satisfies Partial<Handlers>;

/** Returns whether a step is a child that an operator has moved to a topic that the client may not read. */
const isHidden = (
  { grant }: Call,
  { durable, topic }: FlowStep,
  topics: readonly string[],
): boolean => durable?.kind === 'call' && !grant.may('receive', topic) && !topics.includes(topic);

function stateOfStep({ durable, state }: FlowStep): JobStepBody['state'] {
  if (durable?.order === 0) return 'pending';
  return state === 'completed' && durable?.isCaught === false ? 'completed' : 'failed';
}

/** Describes a durable step without its result and error. Returns `undefined` for the job itself. */
export function describeJobStep(
  call: Call,
  step: FlowStep | undefined,
  topics: readonly string[],
): JobStepBody | undefined {
  if (step?.durable === undefined) return undefined;
  const { queue } = call.node;
  const { name, topic, reason, durable } = step;
  const { kind, order, startedAt, finishedAt, until, isCaught } = durable;
  if (kind === 'job') return undefined;
  const state = stateOfStep(step);
  // A signal that arrives at its deadline or later is refused.
  const hasTimedOut =
    kind === 'signal' && state === 'completed' && (finishedAt ?? 0) >= (until ?? Infinity);
  return {
    name,
    kind,
    state,
    ...(order > 0 && { order }),
    startedAt: timeText(startedAt, queue),
    ...(finishedAt !== undefined && { finishedAt: timeText(finishedAt, queue) }),
    ...(until !== undefined && { until: timeText(until, queue) }),
    ...(hasTimedOut && { timedOut: true }),
    ...(kind === 'call' && { child: { topic, id: idText(step), state: step.state } }),
    ...(reason !== undefined && !isHidden(call, step, topics) && { reason }),
    ...(isCaught && { caught: true }),
  };
}

/** A page of steps ends after this many bytes. */
const PAGE_BYTES = 4_194_304;

/** Lists the steps of a job. The cursor is a position in the job's flow. */
function listSteps(call: Call, { topic, query }: Input<'listSteps'>): Reply {
  const { flows } = call.node.queue;
  const found = findJob(call, topic);
  if (found instanceof ErrorReply) return found;
  const { ownFlow } = found.peeked;
  const flow = ownFlow === undefined ? undefined : flows.find(ownFlow);
  if (flow === undefined) return jsonReply(200, { steps: [], lastOrder: 0, nextCursor: null });
  const { afterOrder = -1, pageCursor = 0 } = query;
  const topics = flows.topicsOf(flow.number);
  const texts: string[] = [];
  let next = Number(pageCursor);
  for (let bytes = 0; next < flow.size && bytes < PAGE_BYTES; next += 1) {
    const step = flows.step(flow.number, next);
    if (step?.durable === undefined || step.durable.order <= afterOrder) continue;
    const body = describeJobStep(call, step, topics);
    if (body === undefined) continue;
    const result = body.state === 'completed' ? flows.result(flow.number, next) : undefined;
    if (result !== undefined && isHidden(call, step, topics))
      return forbidden('receive', step.topic);
    const error = step.durable.error === undefined ? '' : `,"error":${step.durable.error}`;
    const text = `${JSON.stringify(body).slice(0, -1)}${error}${storedText('result', result)}}`;
    texts.push(text);
    bytes += text.length;
  }
  const cursor = next < flow.size ? `"${next}"` : 'null';
  return jsonTextReply(
    200,
    `{"steps":[${texts.join(',')}],"lastOrder":${flow.lastOrder},"nextCursor":${cursor}}`,
  );
}

function sendSignal(
  call: Call,
  { topic, body: { name, payload } }: Input<'sendSignal'>,
): MaybeReply {
  const json =
    payload === undefined ? Buffer.from('null') : storedJson(payload, 'payload', RESULT_BYTES_MAX);
  if (json instanceof ErrorReply) return json;
  const {
    idempotencyKey,
    params: { id = '' },
  } = call;
  return changeJob(call, {
    topic,
    scope: 'publish',
    commandFor: (location) => ({ kind: 'signal', ...location, name, payload: bufferOf(json) }),
    replyTo: (result) =>
      result.ok
        ? jsonReply(200, { duplicate: result.kind === 'changed' && !result.created })
        : queueError(result.code, { topic, id, name, idempotencyKey }),
  });
}
