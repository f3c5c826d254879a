// The steps of a write that depends on the current state, and whose repetition must get the whole
// first response. The command is stored under the request's idempotency key. Its result is too
// small to build most responses from, so the response follows in a second log entry.
import type { ProblemCode } from '@rrmq/contract';
import type { QueueResult, Refused } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import { ErrorReply, type Head, type Reply, jsonReply } from '../replies/reply.ts';
import type { Call, MaybeReply } from './call.ts';
import { queryOf } from './parameters.ts';
import { confirm, propose, withIdempotencyKey } from './proposals.ts';
import { commandError } from './queue-errors.ts';
import { findFirstResponse, findResult, withFirstResponse } from './repeats.ts';
import { findStoredRequest, requestHashOf, toStoredKey } from './request-hash.ts';

/** Responds to the result of a request's command, which an earlier attempt may have proposed. */
export type Responder = (result: Exclude<QueueResult, Refused>) => MaybeReply;

/** A stored response. Any other stored value is the body of a response with the status 200. */
type Stored =
  | { readonly reply: { readonly status: number; readonly head: Head; readonly body: string } }
  | { readonly problem: { readonly code: ProblemCode; readonly detail: string } };

function toStored(reply: Reply): Stored {
  if (reply instanceof ErrorReply) return { problem: { code: reply.code, detail: reply.detail } };
  return { reply: { status: reply.status, head: reply.head, body: reply.body.toString() } };
}

/** Converts a stored value to its response. */
function toFirstReply(value: object): Reply {
  const stored = value as Stored;
  if ('reply' in stored) return stored.reply;
  if ('problem' in stored) return new ErrorReply(stored.problem.code, stored.problem.detail);
  return jsonReply(200, value);
}

/**
 * Returns the request hash under which an error is stored. It differs from the request's own hash,
 * so that no lookup takes the stored error for the result of the request's command.
 */
const errorHashOf = (call: Call): Buffer => Buffer.from(requestHashOf(call).map((byte) => ~byte));

const parseReply = (result: QueueResult | undefined): Reply | undefined =>
  result?.ok === true && result.kind === 'response-stored'
    ? toFirstReply(JSON.parse(result.response.toString()) as object)
    : undefined;

/** Returns the response that was stored for an earlier attempt of the request, if there is one. */
export function findFirstReply(call: Call): Reply | undefined {
  const stored = findStoredRequest(call);
  if (stored === undefined) return undefined;
  const first = findFirstResponse(call);
  if (first !== undefined) return toFirstReply(first);
  return parseReply(stored.resultFor(errorHashOf(call)));
}

/**
 * Calls `attempt` after a read barrier, unless the request is a repetition. If the first attempt
 * ended before it stored its response, `respond` builds the response again.
 */
export function unlessRepeated(
  call: Call,
  respond: Responder,
  attempt: () => MaybeReply,
): undefined {
  return confirm(call, () => {
    const result = findResult(call);
    return findFirstReply(call) ?? (result?.ok === true ? respond(result) : attempt());
  });
}

/** Proposes a command with the request's idempotency key. A concurrent attempt may be applied first. */
export function commitOnce(
  call: Call,
  command: PlainCommand,
  respond: Responder,
  onRefusal = (refused: Refused): MaybeReply =>
    refuseOnce(call, errorOf(call, refused, command), respond),
): undefined {
  return propose(
    call,
    withIdempotencyKey(call, command),
    (result) => findFirstReply(call) ?? (result.ok ? respond(result) : onRefusal(result)),
  );
}

/** Returns the error for a command that the queue refused. */
export const errorOf = (call: Call, refused: Refused, command: PlainCommand): ErrorReply =>
  commandError(refused, { ...command, idempotencyKey: call.idempotencyKey });

/**
 * Proposes a command that depends on the current state of a schedule or a subscription. If another
 * request changes that state first, calls `again` to start over, as long as the client is waiting.
 */
export function commitOrRetry(
  call: Call,
  command: PlainCommand,
  respond: Responder,
  again: () => MaybeReply,
): undefined {
  return commitOnce(call, command, respond, (refused) => {
    if (refused.code === 'version-mismatch') return call.isDone ? undefined : again();
    return refuseOnce(call, errorOf(call, refused, command), respond);
  });
}

const RESPONSE_LOST = new ErrorReply(
  'request-forgotten',
  'The request was applied, but its response is unavailable, because the resource has been deleted since. Check the current state before you send a new request.',
);

/** Stores and sends the response to a request that has taken effect. `reply` is an error if its subject is gone. */
export function storeReply(call: Call, reply: Reply): MaybeReply {
  if (call.idempotencyKey === undefined) return reply;
  if (reply instanceof ErrorReply) return RESPONSE_LOST;
  return withFirstResponse(call, toStored(reply), toFirstReply);
}

/** Stores and sends the response to a request that changes nothing, so that its repetition changes nothing either. */
export function storeOnlyReply(call: Call, reply: Reply, respond: Responder): MaybeReply {
  const { idempotencyKey } = call;
  if (idempotencyKey === undefined) return reply;
  const response = Buffer.from(JSON.stringify(toStored(reply)));
  const command = { kind: 'store-response', response } as const;
  const key = toStoredKey(call, idempotencyKey);
  const request = reply instanceof ErrorReply ? errorHashOf(call) : requestHashOf(call);
  return propose(call, { kind: 'once', key, command, request }, (result) => {
    const first = findFirstReply(call) ?? parseReply(result);
    if (first !== undefined) return first;
    // A concurrent attempt may have taken effect.
    const outcome = findResult(call) ?? result;
    return outcome.ok ? respond(outcome) : errorOf(call, outcome, command);
  });
}

/**
 * Sends the error of a request that changes or deletes something. If its subject does not exist,
 * the error is stored, so that a repetition cannot reach a newer subject of the same name. After
 * any other error, the client can try again with the same key.
 */
export function refuseOnce(call: Call, error: ErrorReply, respond: Responder): MaybeReply {
  const isDryRun = queryOf(call.request)?.get('dryRun') === 'true';
  const isFinal = error.status === 404 && call.route.row.method !== 'PUT' && !isDryRun;
  return findFirstReply(call) ?? (isFinal ? storeOnlyReply(call, error, respond) : error);
}

/** Narrows the result of a request's command to the kind that the command produces. */
export function expectResult<Kind extends Exclude<QueueResult, Refused>['kind']>(
  result: Exclude<QueueResult, Refused>,
  kind: Kind,
): Extract<QueueResult, { readonly ok: true; readonly kind: Kind }> {
  if (result.kind !== kind)
    throw new TypeError(`Unexpected result "${result.kind}" instead of "${kind}".`);
  return result as Extract<QueueResult, { readonly ok: true; readonly kind: Kind }>;
}
