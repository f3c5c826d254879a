import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { FLOW_DEPENDENCIES_MAX, type PublishFlowBody } from '@rrmq/contract/internal';
import type { FlowResult } from '@rrmq/queue/internal';
import { ErrorReply, invalidBody, invalidField, jsonTextReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { commit } from '../../request/proposals.ts';
import { withFirstResponse } from '../../request/repeats.ts';
import { parseFlowBody } from './flow-fast-path.ts';
import {
  INHERITED_BYTES_MAX,
  checkFlowAccess,
  describeResult,
  measureInherited,
  parseFlow,
} from './publish-flow.ts';

const TOO_LARGE = invalidField(
  'flows',
  `must together have at most ${MESSAGES_PER_CALL_MAX} steps, ${FLOW_DEPENDENCIES_MAX} dependencies and ${INHERITED_BYTES_MAX} bytes of inherited attributes. Send several smaller requests.`,
);

const REJECTED_EARLIER = invalidBody(
  'The deliverAt or ttlMs of a step was invalid when this request was first received. Check them, and publish the flow again.',
);

/** Publishes several flows with one log entry. Each flow is checked as if it had a request of its own. */
export function publishFlowBatch(call: Call, { body }: Input<'publishFlowBatch'>): MaybeReply {
  const bodies = body.flows.map((given) => checkBody(call, given));
  const accepted = bodies.flatMap((each) => (each instanceof ErrorReply ? [] : each));
  // As at any other endpoint, a token that may do nothing of what it asks for gets status 403.
  if (bodies.every(isForbidden)) return bodies[0];
  if (accepted.length === 0) return replyWith(bodies.map(toItem));
  if (isTooLarge(accepted)) return TOO_LARGE;
  const parsed = bodies.map((each) => (each instanceof ErrorReply ? each : parseFlow(call, each)));
  const flows = parsed.map((each) => (each instanceof ErrorReply ? undefined : each));
  return commit(call, { kind: 'publish-flow-batch', flows }, 'flow-batch-published', (batch) => {
    const items = bodies.map((each, at) => {
      if (each instanceof ErrorReply) return toItem(each);
      const result = batch.flows[at];
      if (result !== undefined) return toItem(describeResult(call, each, result));
      return toItem(parsed[at] instanceof ErrorReply ? parsed[at] : REJECTED_EARLIER);
    });
    const changeable = [...items.entries()].filter(([at]) => dependsOnState(batch.flows[at]));
    if (changeable.length === 0) return replyWith(items);
    return withFirstResponse(call, changeable, (first) => {
      for (const [at, item] of first) items[at] = item;
      return replyWith(items);
    });
  });
}

/** Makes the checks whose outcome is the same for every attempt of a request. */
function checkBody(call: Call, given: unknown): PublishFlowBody | ErrorReply {
  const parsed = parseFlowBody(given);
  if (!parsed.ok) return invalidBody(parsed.text, parsed.field);
  return checkFlowAccess(call, parsed.value) ?? parsed.value;
}

const isForbidden = (checked: PublishFlowBody | ErrorReply): checked is ErrorReply =>
  checked instanceof ErrorReply && checked.status === 403;

function isTooLarge(bodies: readonly PublishFlowBody[]): boolean {
  const steps = bodies.flatMap(({ messages }) => messages);
  return (
    steps.length > MESSAGES_PER_CALL_MAX ||
    steps.reduce((sum, { after = [] }) => sum + after.length, 0) > FLOW_DEPENDENCIES_MAX ||
    bodies.reduce((sum, each) => sum + measureInherited(each), 0) > INHERITED_BYTES_MAX
  );
}

/** Returns whether the stored result is not enough to give a repeated request the same item. */
const dependsOnState = (result: FlowResult | undefined): boolean =>
  result === undefined || (result.ok && result.kind === 'flow-repeated');

const toItem = (outcome: object): string =>
  outcome instanceof ErrorReply
    ? `{"error":${outcome.body}}`
    : `{"published":${JSON.stringify(outcome)}}`;

const replyWith = (items: readonly string[]): MaybeReply =>
  jsonTextReply(200, `{"flows":[${items.join(',')}]}`);
