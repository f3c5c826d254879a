import { RECEIVE_WAIT_MS_DEFAULT } from '@rrmq/contract';
import { foundingHead } from '../../node/founding.ts';
import { jsonReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { receiveError } from './receive.ts';

/** Waits until one of several topics has a message that a receive request could lease. */
export function waitForTopics(call: Call, input: Input<'waitForTopics'>): MaybeReply {
  const { receives, workers, openCalls } = call.node;
  const { topics, waitMs = RECEIVE_WAIT_MS_DEFAULT } = input.body;
  // These are reported whatever their state is, so the response reveals nothing about them.
  const forbidden = topics.flatMap(({ topic }, index) =>
    call.grant.may('receive', topic) ? [] : { index, available: 0 },
  );
  const allowed = topics
    .map(({ topic, max = 1, fillMs = 0 }, index) => ({ topic, max, fillMs, index }))
    .filter(({ topic }) => call.grant.may('receive', topic));
  if (call.isDone) return undefined;
  // One listener serves all topics, because Node.js warns of a leak if a response has many.
  const endings: (() => void)[] = [];
  const { request } = call;
  const worker = { request, isDone: false, onDone: (end: () => void) => void endings.push(end) };
  for (const { topic } of allowed) workers.opened(worker, topic);
  call.onDone(() => endings.forEach((end) => end()));
  call.clearDeadline();
  const limitMs = forbidden.length > 0 ? 0 : Math.min(waitMs, input.timeoutMs);
  const cancelWait = receives.watch(allowed, limitMs, (outcome) => {
    if (outcome.kind !== 'ready') return call.respond(receiveError(call, '', outcome));
    const found = outcome.topics.map(({ index, available }) => ({
      index: allowed[index]?.index ?? index,
      available,
    }));
    const ready = [...forbidden, ...found].toSorted((a, b) => a.index - b.index);
    return call.respond(call.recheckAccess() ?? jsonReply(200, { ready }, foundingHead(call.node)));
  });
  const unwatch = openCalls.add(request, (why) => call.respond(why));
  call.onDone(() => {
    unwatch();
    cancelWait();
  });
  return undefined;
}
