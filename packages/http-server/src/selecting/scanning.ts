// Spreads long reads over event loop iterations.
import type { QueueView, TopicView } from '@rrmq/queue';
import { NotInLog } from '@rrmq/raft';
import { forbidden } from '../access/guard.ts';
import type { ErrorReply, Reply } from '../replies/reply.ts';
import type { Call, MaybeReply } from '../request/call.ts';
import { notLeader } from '../request/leader-errors.ts';
import { unknownTopic } from '../request/queue-errors.ts';
import { type ReadInput, serveRead } from '../request/reads.ts';

/** A scan can be interrupted at each `yield`. Entries may be applied there, so it must keep positions instead of iterators. */
export type Scan<Result> = Generator<undefined, Result, undefined>;

/** How long a scan runs before other requests get their turn. */
const SLICE_MS = 2;

/** The shortest slice. A small job needs about ten iterations of the event loop, and each waits for one slice. */
const SLICE_MS_MIN = 0.1;

function runSlice<Result>(
  scan: Scan<Result>,
  sliceMs = SLICE_MS,
): IteratorResult<undefined, Result> {
  const endsMs = performance.now() + sliceMs;
  for (;;) {
    const step = scan.next();
    if (step.done === true || performance.now() >= endsMs) return step;
  }
}

/** Serves a read with a scan, which starts again if a snapshot replaces the state. */
export function serveScan(call: Call, input: ReadInput, start: () => Scan<Reply>): MaybeReply {
  let scan = start();
  return serveRead(call, input, () => {
    try {
      return runSlice(scan).value;
    } catch (error) {
      scan = start();
      throw error;
    }
  });
}

/** Runs a scan that prepares or previews a write on the leader. A slice lasts about as long as the other work before it. */
export function scanAsLeader(call: Call, scan: Scan<MaybeReply>, sliceMs = SLICE_MS): MaybeReply {
  try {
    const { done, value } = runSlice(scan, sliceMs);
    if (done === true) return value;
    const pausedAt = performance.now();
    setImmediate(() => {
      const nextMs = Math.min(Math.max(performance.now() - pausedAt, SLICE_MS_MIN), SLICE_MS);
      if (!call.isDone) call.respond(call.recheckAccess() ?? scanAsLeader(call, scan, nextMs));
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof NotInLog)) throw error;
    return notLeader(call);
  }
}

export function findTopic(queue: QueueView, number: number): TopicView | undefined {
  const [topic] = queue.topicsAfter(number - 1);
  return topic?.number === number ? topic : undefined;
}

/** Yields the topics from a topic number on. Unlike `topicsAfter`, this stays valid while entries are applied. */
export function* topicsFrom(queue: QueueView, number: number): Generator<TopicView> {
  for (
    let [topic] = queue.topicsAfter(number - 1);
    topic !== undefined;
    [topic] = queue.topicsAfter(topic.number)
  )
    yield topic;
}

export const stillExists = (queue: QueueView, { name, number }: TopicView): boolean =>
  queue.topic(name)?.number === number;

/** Checks the `topic` parameter that restricts a scan of all topics. */
export function checkScannedTopic(
  { grant, node }: Call,
  topic: string | undefined,
): ErrorReply | undefined {
  if (topic === undefined) return undefined;
  if (!grant.may('read', topic)) return forbidden('read', topic);
  return node.queue.has(topic) ? undefined : unknownTopic(topic);
}
