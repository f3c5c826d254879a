import type { Wait, WaitTarget } from '../node/outcome-waits.ts';
import { groupErrors } from '../replies/errors.ts';
import { ErrorReply, type ReplyBody, jsonTextReply } from '../replies/reply.ts';
import type { Call, MaybeReply } from './call.ts';
import type { Input } from './handler-types.ts';
import { readState, respondToRead, whenFresh } from './reads.ts';

/** The current state of a job or a flow that a request waits for. */
export interface Reading {
  readonly isFinished: boolean;
  /** The messages and flows whose changes affect this state. */
  readonly targets: readonly WaitTarget[];
  toJson(): ReplyBody | ErrorReply;
}

export type Reader = () => Reading | ErrorReply;

/** A job or a flow that can be watched. Requests with the same `key` and the same scopes read the same status. */
export interface Watchable {
  readonly key: string;
  readonly read: Reader;
}

export const TOO_MANY_WAITS = new ErrorReply(
  'overloaded',
  'Too many requests are waiting for messages or flows to finish on this node. Retry shortly, or send the request to another node.',
);

/**
 * Counts a request as waiting until its response ends, or returns why it cannot wait. Calls `end` if the node stops or the
 * client loses access.
 */
export function admitWaiter(call: Call, end: (why: ErrorReply) => void): (() => void) | ErrorReply {
  const { group, outcomeWaits, openCalls } = call.node;
  const leave = outcomeWaits.admit(() => end(groupErrors.stopping));
  if (typeof leave === 'string')
    return leave === 'stopping' ? groupErrors.stopping : TOO_MANY_WAITS;
  const unwatch = openCalls.add(call.request, end);
  const release = group.keepCurrent?.();
  call.clearDeadline();
  return () => {
    leave();
    release?.();
    unwatch();
  };
}

/**
 * Serves a read that can wait for a job or a flow to finish. Only the first read needs a read barrier, because the state
 * of a node never moves backward. With `seesChanges`, every change of a target makes it read again.
 */
export function serveLongPoll(
  call: Call,
  input: Pick<Input<'getFlow'>, 'query' | 'waitMs' | 'timeoutMs'>,
  read: Reader,
  seesChanges = false,
): MaybeReply {
  const { outcomeWaits } = call.node;
  const waitMs = Math.min(input.query.waitMs ?? 0, input.timeoutMs);
  const untilMs = performance.now() + waitMs;
  const wait: Wait = { seesChanges, wake: () => attempt(true) };
  let isAdmitted = false;
  const admit = (targets: number): void => {
    const leave = admitWaiter(call, (why) => call.respond(why));
    if (leave instanceof ErrorReply) return call.respond(leave);
    isAdmitted = true;
    const timer = setTimeout(() => attempt(false), Math.max(untilMs - performance.now(), 0));
    call.onDone(() => {
      clearTimeout(timer);
      outcomeWaits.remove(wait);
      outcomeWaits.reserve(wait, 0);
      leave();
    });
    return call.respond(outcomeWaits.reserve(wait, targets) ? undefined : TOO_MANY_WAITS);
  };
  const attempt = (mayWait: boolean): undefined =>
    readState(call, performance.now() + input.waitMs, () => {
      const reading = read();
      if (reading instanceof ErrorReply) return call.respond(reading);
      if (reading.isFinished || !mayWait) {
        const json = reading.toJson();
        return respondToRead(call, json instanceof ErrorReply ? json : jsonTextReply(200, json));
      }
      if (isAdmitted) call.clearDeadline();
      else admit(reading.targets.length);
      return call.isDone ? undefined : outcomeWaits.watch(wait, reading.targets);
    });
  return whenFresh(call, input, () => attempt(waitMs > 0));
}

/**
 * Serves a long poll for several jobs, whose response reports only what has already happened. The leader therefore needs no
 * read barrier. A follower uses one because it may not have a new job yet.
 */
export function serveBatchPoll(
  call: Call,
  input: Input<'getResults' | 'getStepChanges'>,
  read: Reader,
  seesChanges = false,
): MaybeReply {
  const { waitMs = 0 } = input.body;
  const consistency = call.node.leaderChanges.isUpToDateLeader ? 'local' : 'linearizable';
  const query = { waitMs, consistency, ...input.query } as const;
  return serveLongPoll(call, { ...input, query }, read, seesChanges);
}
