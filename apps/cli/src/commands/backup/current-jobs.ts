// Reads which jobs of a topic the cluster still has, for `rrmq backup missing`. Only their IDs stay
// in memory.
import { RrmqError, type StoredMessage, type TopicInfo } from '@rrmq/client';
import { findNewestSequence } from '../../sequences.ts';
import type { Session } from '../../session.ts';
import { Progress, counting } from '../../terminal/progress.ts';
import { warn } from '../../terminal/text.ts';

/** Returns the ID that a job keeps through redrives and moves. */
export const identify = ({ originalId, id }: StoredMessage): string => originalId ?? id;

export interface CurrentJobs {
  /** It is `undefined` if the topic has been deleted. */
  readonly topic: TopicInfo | undefined;
  /** The publish time of each job by its original ID, or `undefined` if the job has moved since. */
  readonly publishTimes: Map<string, number | undefined>;
  /** An unfinished job holds its deduplication ID against any job. A reservation only stops plain ones. */
  readonly dedupIds: Map<string, 'unfinished' | 'reserved'>;
}

export async function findTopic(
  { client, call }: Pick<Session, 'client' | 'call'>,
  name: string,
): Promise<TopicInfo | undefined> {
  try {
    return await client.topics.get(name, call);
  } catch (error) {
    if (error instanceof RrmqError && error.code === 'unknown-topic') return undefined;
    throw error;
  }
}

/** `saved` is the topic in the backup. */
export async function readCurrentJobs(session: Session, saved: TopicInfo): Promise<CurrentJobs> {
  const topic = await findTopic(session, saved.name);
  const current: CurrentJobs = { topic, publishTimes: new Map(), dedupIds: new Map() };
  using progress = new Progress(
    session.io,
    counting('read from the cluster', () => undefined),
  );
  if (topic !== undefined) {
    for await (const job of listJobs(session, topic.name)) {
      const publishedAtMs = job.originalId === undefined ? Date.parse(job.publishedAt) : undefined;
      current.publishTimes.set(identify(job), publishedAtMs);
      noteDedupId(current.dedupIds, job, topic);
      progress.step();
    }
  }
  // A job that has died since the backup can be in the dead-letter topic.
  const targets = new Set(
    [saved, topic].flatMap((each) => each?.settings.deadLetterTo?.topic ?? []),
  );
  for (const target of targets) {
    try {
      for await (const { originalId } of listJobs(session, target)) {
        if (originalId !== undefined) current.publishTimes.set(originalId, undefined);
        progress.step();
      }
    } catch (error) {
      if (!(error instanceof RrmqError)) throw error;
      if (error.code === 'unknown-topic') continue;
      if (error.code !== 'forbidden') throw error;
      warn(
        session.io,
        `The token cannot read "${target}", so the dead letters there count as missing.`,
      );
    }
  }
  return current;
}

/** Yields the completed jobs last, so that a job that completes in the meantime is not overlooked. */
async function* listJobs(session: Session, name: string): AsyncGenerator<StoredMessage> {
  const { client, call } = session;
  // The bound ends the list even if producers outpace it. It moves once, because a job that is
  // redriven in the meantime gets a new sequence number.
  let through = await findNewestSequence(session, name);
  let hasMoved = false;
  for await (const job of client.topic(name).peek({ ...call, state: 'all' })) {
    if (job.sequence > through && !hasMoved) {
      through = Math.max(await findNewestSequence(session, name), job.sequence);
      hasMoved = true;
    }
    if (job.sequence > through) break;
    yield job;
  }
  yield* client.topic(name).peek({ ...call, state: 'completed' });
}

function noteDedupId(ids: CurrentJobs['dedupIds'], job: StoredMessage, topic: TopicInfo): void {
  const { dedupId, dedupUntil, state } = job;
  if (dedupId === undefined) return;
  if (state !== 'dead' && state !== 'completed') {
    const hasStarted = job.deliveries > 0;
    if (dedupUntil !== 'started' || !hasStarted) ids.set(dedupId, 'unfinished');
    return;
  }
  if (dedupUntil !== undefined || ids.has(dedupId)) return;
  if (state === 'dead' || computeWindowEnd(job, topic) > Date.now()) ids.set(dedupId, 'reserved');
}

/** Returns when the topic forgets the deduplication ID of a job that is gone. */
export const computeWindowEnd = (job: StoredMessage, { settings }: TopicInfo): number =>
  Date.parse(job.publishedAt) + settings.dedupMs;
