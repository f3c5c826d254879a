// Publishes and lists the children of a `calls` step.
import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { type Command, type QueueView, commandFeature } from '@rrmq/queue';
import { forbidden } from '../../access/guard.ts';
import { checkTransfer } from '../../access/transfers.ts';
import { splitListedReason } from '../../failure-text/failure-details.ts';
import { describeUnreadable } from '../../json/job-text.ts';
import { type JsonParts, joinItems, resultParts } from '../../json/result-parts.ts';
import { checkFeature } from '../../node/cluster-version.ts';
import { quote } from '../../replies/error-text.ts';
import {
  ErrorReply,
  type Reply,
  invalidParameter,
  jsonReply,
  jsonTextReply,
} from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import { expectResult } from '../../request/first-responses.ts';
import type { Handlers, Input } from '../../request/handler-types.ts';
import { propose, withTopic } from '../../request/proposals.ts';
import { serveRead } from '../../request/reads.ts';
import { findJob } from '../../selecting/job-lookup.ts';
import { parseLeaseToken } from '../consuming/settlements.ts';
import { parseMessagesAt } from '../publishing/new-messages.ts';
import { explainRefusal } from './record-steps.ts';
import { describeChild, isHidden } from './step-text.ts';

export const childCalls = {
  addChildren,
  listChildren: (call, input) => serveRead(call, input, () => listChildren(call, input)),
} satisfies Partial<Handlers>;

function addChildren(call: Call, { topic, body }: Input<'addChildren'>): MaybeReply {
  const { name: step, topic: to, from } = body;
  const messages =
    checkTransfer(call.grant, { to }) ?? parseMessagesAt(call, body.messages, () => to, 'messages');
  if (messages instanceof ErrorReply) return messages;
  const { token, part } = parseLeaseToken(body.token);
  const command: Command = {
    kind: 'add-children',
    topic,
    token: Buffer.from(token),
    step,
    to,
    from,
    messages,
    ...(part && { part: part.first }),
  };
  return (
    checkFeature(call.node, commandFeature(command)) ??
    withTopic(call, topic, () =>
      propose(call, command, (result) => {
        if (!result.ok) return explainRefusal(result, topic);
        call.node.workers.progressed(call, topic, command.token, false);
        return jsonReply(200, { published: expectResult(result, 'children-added').published });
      }),
    )
  );
}

/** A page of children ends after this many bytes. */
const PAGE_BYTES = 4_194_304;

/** Finds a step of the job's current handler. A job in a dead-letter topic also has the steps of its own handler. */
const findCall = (
  flows: QueueView['flows'],
  flow: number,
  topic: string,
  name: string,
): number | undefined =>
  flows.findCall(flow, topic, name) ??
  flows.findCall(flow, flows.find(flow)?.homeTopic ?? topic, name);

function listChildren(call: Call, { topic, query }: Input<'listChildren'>): Reply {
  const { flows } = call.node.queue;
  const { stepName, onlyFailed, withDigests, pageCursor } = query;
  if (stepName === undefined)
    return invalidParameter(
      'The query parameter "step" is required. Set it to the name of a "calls" step.',
    );
  const found = findJob(call, topic);
  if (found instanceof ErrorReply) return found;
  const { ownFlow: flow } = found.peeked;
  const position = flow === undefined ? undefined : findCall(flows, flow, found.topic, stepName);
  if (flow === undefined || position === undefined)
    return new ErrorReply(
      'unknown-step',
      `Job ${quote(call.params.id ?? '')} has no step ${quote(stepName)} of the kind "calls". Check the name in the job's list of steps.`,
    );
  const topics = flows.topicsOf(flow);
  const { published = 0 } = flows.step(flow, position)?.children ?? {};
  const texts: JsonParts[] = [];
  let index = Number(pageCursor ?? 0);
  const end = Math.min(index + MESSAGES_PER_CALL_MAX, published);
  for (let bytes = 0; index < end && bytes < PAGE_BYTES; index += 1) {
    const child = flows.child(flow, position, index);
    if (child === undefined) continue;
    const { state, result, resultDropped } = child;
    const hasFailed = state === 'dead' || state === 'removed' || resultDropped !== undefined;
    if (onlyFailed === 'true' && !hasFailed) {
      // A result that was read counts towards the page's cost, although it is not sent.
      bytes += result?.length ?? 0;
      continue;
    }
    const mayRead = !isHidden(call, child.topic, topics);
    if (!mayRead && result !== undefined) return forbidden('read', child.topic);
    const reason = mayRead ? child.reason : undefined;
    const fields = JSON.stringify({
      index,
      ...describeChild(child),
      currentState: child.currentState,
      resultDropped,
      reason,
      failure: reason === undefined ? undefined : splitListedReason(reason),
      ...describeUnreadable(result),
    });
    texts.push([fields.slice(0, -1), ...resultParts(result), '}']);
    bytes += fields.length + (result?.length ?? 0);
  }
  const cursor = index < published ? `"${index}"` : 'null';
  const digests = withDigests === 'true' ? flows.childDigests(flow, position) : undefined;
  const members = digests === undefined ? '' : `,"digests":"${digests.toString('base64')}"`;
  return jsonTextReply(
    200,
    joinItems('{"children":[', texts, `]${members},"nextCursor":${cursor}}`),
  );
}
