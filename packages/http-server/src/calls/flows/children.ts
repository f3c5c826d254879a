// Publishes and lists the children of a `calls` step.
import { type QueueView, commandFeature } from '@rrmq/queue';
import { checkTransfer } from '../../access/transfers.ts';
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
import { encodeChildPage, readChildPage } from './child-pages.ts';
import { explainRefusal } from './record-steps.ts';
import { parseChildren } from './step-updates.ts';

export const childCalls = {
  addChildren,
  listChildren: (call, input) => serveRead(call, input, () => listChildren(call, input)),
} satisfies Partial<Handlers>;

function addChildren(call: Call, { topic, body }: Input<'addChildren'>): MaybeReply {
  const command =
    checkTransfer(call.grant, { to: body.topic }) ?? parseChildren(call, topic, body.token, body);
  if (command instanceof ErrorReply) return command;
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
  const selection = {
    from: Number(pageCursor ?? 0),
    bytesMax: PAGE_BYTES,
    onlyFailed: onlyFailed === 'true',
  };
  const page = readChildPage(call, { flow, position }, selection);
  if (page instanceof ErrorReply) return page;
  const digests = withDigests === 'true' ? flows.childDigests(flow, position) : undefined;
  return jsonTextReply(200, encodeChildPage(page, digests));
}
