import { PAGE_LIMIT_DEFAULT } from '@rrmq/contract';
import { NotInLog } from '@rrmq/raft';
import { ErrorReply, type Reply } from '../replies/reply.ts';
import { SEND_BUDGET_EXCEEDED } from '../wire/slow-clients/send-budget.ts';
import type { MaybeReply, Call } from './call.ts';
import type { Input } from './handler-types.ts';
import { notLeader } from './leader-errors.ts';
import { confirm, retrySoon } from './proposals.ts';
import { nameTrafficGroup } from './traffic-group.ts';

const BEHIND = new ErrorReply(
  'index-not-reached',
  'The request timed out before this node caught up to "minIndex". Retry, or send the request to another node.',
);

export const REPLACED = new ErrorReply(
  'index-not-reached',
  'This node is catching up from a snapshot. Retry, or send the request to another node.',
);

export type ReadInput = Pick<Input<'getTopic'>, 'query' | 'waitMs'>;

/**
 * Serves a read-only request with the freshness required by its `consistency` and `minIndex` parameters. If
 * `buildReply` returns `undefined`, the scan is not finished, and `buildReply` is called again in the next event loop
 * iteration. See `ReadPacer` for the rest that follows a slow read unless `mayRest` is false.
 */
export function serveRead(
  call: Call,
  input: ReadInput,
  buildReply: () => MaybeReply,
  { mayRest = true } = {},
): MaybeReply {
  const endsMs = performance.now() + input.waitMs;
  const read = (): void => {
    const reply = buildReply();
    if (reply === undefined) setImmediate(attempt);
    else respondToRead(call, reply);
  };
  const attempt = (): undefined =>
    mayRest
      ? readState(call, endsMs, read)
      : call.node.readPacer.run(() => readNow(call, endsMs, read));
  return whenFresh(call, input, attempt);
}

/** Sends the reply to a request that had no effect, unless the reply is large and the node has no room for it. */
export function respondToRead(call: Call, reply: Reply): void {
  call.respond(call.node.sendBudget.admitsRead(reply.body) ? reply : SEND_BUDGET_EXCEEDED);
}

/** Calls `then` once this node's state is as fresh as the request requires. */
export function whenFresh(
  call: Call,
  { query, waitMs }: ReadInput,
  then: () => undefined,
): MaybeReply {
  const { consistency, minIndex } = query;
  if (consistency === 'leader' && call.node.group.status().role !== 'leader') {
    call.clearDeadline(); // the leader sets its own deadline
    return notLeader(call);
  }
  if (minIndex !== undefined) call.setDeadline(waitMs, BEHIND);
  const start = () => whenApplied(call, minIndex ?? 0, then);
  if (consistency === 'local') return start();
  return consistency === 'leader' ? asLeader(call, start) : confirm(call, start);
}

/** Calls `read`, and calls it again if a snapshot is replacing the state. The request fails if that takes until `endsMs`. */
export function readState(call: Call, endsMs: number, read: () => void): undefined {
  return call.node.readPacer.run(() => readNow(call, endsMs, read), nameTrafficGroup(call));
}

function readNow(call: Call, endsMs: number, read: () => void): void {
  call.respond(call.recheckAccess());
  if (call.isDone) return;
  if (call.node.queue.isPartlyApplied === true) {
    // The entry's slices keep the event loop running, unless the node has abandoned them.
    setImmediate(() => readState(call, endsMs, read)).unref();
    return;
  }
  try {
    read();
  } catch (error) {
    if (!(error instanceof NotInLog)) throw error;
    call.setDeadline(Math.max(endsMs - performance.now(), 0), REPLACED);
    whenApplied(call, call.node.queue.appliedIndex + 1, () => readState(call, endsMs, read));
  }
}

/**
 * Calls `then` once this leader has applied the first log entry of its term. At that point, the leader has also applied
 * every entry committed in earlier terms.
 */
function asLeader(call: Call, then: () => MaybeReply): MaybeReply {
  const { role, ready } = call.node.group.status();
  if (role !== 'leader') return notLeader(call);
  return ready ? then() : retrySoon(call, () => asLeader(call, then));
}

function whenApplied(call: Call, index: number, then: () => undefined): undefined {
  const { group, queue } = call.node;
  if (queue.appliedIndex >= index) return then();
  const release = group.keepCurrent?.();
  const endWatch = group.watchProgress(() => {
    if (queue.appliedIndex < index) return;
    end();
    then();
  });
  const end = (): void => {
    endWatch();
    release?.();
  };
  call.onDone(end);
}

interface PageRange {
  /** Position of the last item on the previous page, or 0 for the first page. */
  readonly after: number;
  readonly limit: number;
}

export function pageOf({ cursor = '0', limit = PAGE_LIMIT_DEFAULT }): PageRange {
  return { after: Number(cursor), limit };
}
