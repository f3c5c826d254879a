// Streams the changes and outcomes of jobs and flows.
import { ErrorReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Handlers } from '../../request/handler-types.ts';
import type { Watchable } from '../../request/long-polls.ts';
import { type ReadInput, readState, whenFresh } from '../../request/reads.ts';
import { watchableFlow } from '../flows/flow-lookup.ts';
import { Feed, type Source } from './feed.ts';
import { watchableJob } from './job-readers.ts';
import { waitForMany } from './many-waits.ts';
import { SharedStatus } from './shared-status.ts';

export const watchingCalls = {
  watchJob: (call, input) =>
    watch(call, input, () => watchableJob(call, input.topic, input.query.withSteps !== 'false')),
  watchFlow: (call, input) => watch(call, input, () => watchableFlow(call, call.params.id ?? '')),
  waitForMany,
} satisfies Partial<Handlers>;

function watch(call: Call, input: ReadInput, find: () => Watchable): MaybeReply {
  const start = (): void => call.respond(streamChanges(call, find()));
  return whenFresh(call, input, () => readState(call, performance.now() + input.waitMs, start));
}

function streamChanges(call: Call, watchable: Watchable): MaybeReply {
  const shared = SharedStatus.join(call, watchable, () => feed?.request(source));
  if (shared instanceof ErrorReply) return shared;
  const feed = Feed.open(call);
  if (feed === undefined) return undefined;
  let sentDigest: string | undefined;
  const source: Source = {
    report() {
      const status = shared.latest();
      if (status instanceof ErrorReply) return feed.end(status);
      if (status.digest !== sentDigest && !feed.send(source, status.event)) return undefined;
      sentDigest = status.digest;
      return status.isFinished ? feed.end() : undefined;
    },
  };
  // The first event must not be older than the request.
  if (shared.isCurrent) feed.request(source);
  feed.wake();
  return undefined;
}
