import type { SchedulePage } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import {
  type FoundJob,
  type JobId,
  type Schedule,
  type ScheduleRun,
  isParked,
} from '@rrmq/queue/internal';
import { findCause } from '../reasons/reason-groups.ts';

type JobBody = NonNullable<SchedulePage['schedules'][number]['runs'][number]['job']>;

/** What became of the message that a run published. */
export interface RunJob {
  readonly state: JobBody['state'];
  /** The last failure, and the topic that a token must be allowed to receive from to see it. */
  readonly failure?: { readonly error: string; readonly topic: string };
}

/** The run that makes a schedule fail. It has no job if the topic rejected the message. */
export interface FailedRun {
  readonly run: ScheduleRun;
  readonly job?: RunJob;
}

/** How a message ended that is no longer stored. */
const ENDINGS = {
  completed: 'completed',
  dead: 'dead',
  expired: 'dead',
  evicted: 'dead',
  cancelled: 'removed',
  purged: 'removed',
  'topic-deleted': 'removed',
} as const;

/**
 * Finds out how the jobs of schedules ended. The queue soon forgets a job that it does not retain, so every node looks
 * at the latest runs regularly and remembers their outcomes.
 */
export class ScheduledJobs {
  readonly #queue: QueueView;
  /** The outcomes that cannot change. A schedule keeps the same object for a run until it drops the run. */
  readonly #ended = new WeakMap<ScheduleRun, RunJob>();
  /** Number of jobs that have been looked up, as a measure of the cost. */
  lookups = 0;

  constructor(queue: QueueView) {
    this.#queue = queue;
  }

  /** Returns `undefined` if the run published no message. */
  jobOf({ topic }: Schedule, run: ScheduleRun): RunJob | undefined {
    if (run.outcome !== 'published') return undefined;
    const known = this.#ended.get(run);
    if (known !== undefined) return known;
    this.lookups += 1;
    const stored = this.#queue.jobs.find(run);
    const job = stored === undefined ? this.#findRemoved(topic, run) : this.#describe(stored);
    if (stored === undefined || job.state === 'completed') this.#ended.set(run, job);
    return job;
  }

  /** Returns the consecutive failed runs of an active schedule, newest first. Unfinished jobs are passed over. */
  findFailures(schedule: Schedule): FailedRun[] {
    const failures: FailedRun[] = [];
    let hasPublished = false;
    for (const run of schedule.paused ? [] : schedule.runs.toReversed()) {
      // A missed run is caused by an outage, not by the schedule.
      if (run.outcome === 'missed' || run.outcome === 'skipped') continue;
      const job = this.jobOf(schedule, run);
      if (job === undefined && hasPublished) break;
      hasPublished = job !== undefined;
      if (job === undefined || job.state === 'dead') failures.push({ run, ...(job && { job }) });
      else if (['completed', 'removed', 'unknown'].includes(job.state)) break;
    }
    return failures;
  }

  #describe({ topic, topicNumber, peeked, removal }: FoundJob): RunJob {
    if (removal !== undefined && ENDINGS[removal] === 'removed') return { state: 'removed' };
    // A job stays failed, whatever the consumer of its dead-letter topic does with it.
    const hasMoved = isParked(topicNumber, peeked.message.job);
    if (peeked.state === 'completed' && !hasMoved) return { state: 'completed' };
    const isRetrying = peeked.state === 'delayed' && peeked.failures > 0;
    const { line } = findCause(hasMoved ? { ...peeked, history: [] } : peeked, this.#queue);
    return {
      state: hasMoved ? 'dead' : isRetrying ? 'retrying' : peeked.state,
      ...(line !== '' && { failure: { error: line, topic } }),
    };
  }

  #findRemoved(topic: string, id: JobId): RunJob {
    const { jobs } = this.#queue;
    const recent = jobs.recent(id);
    if (recent !== undefined) return this.#describe(recent);
    // A message that `onCopied` removes counts as acked, but its copies do the work.
    if (this.#queue.topic(topic)?.settings.onCopied !== undefined) return { state: 'unknown' };
    if (this.#hasOnlyAcks(topic, id)) return { state: 'completed' };
    const ending = jobs.ending(id);
    return { state: ending === undefined ? 'unknown' : ENDINGS[ending] };
  }

  /** Returns whether every message that has left a topic was acked, which proves an outcome even after a restart. */
  #hasOnlyAcks(name: string, { topicNumber, sequence }: JobId): boolean {
    const stats = this.#queue.stats(name);
    if (stats === undefined || this.#queue.topic(name)?.number !== topicNumber) return false;
    const { published, acked, ready, leased, delayed, waiting = 0, dead } = stats;
    if (sequence > this.#queue.lastSequence(name)) return false;
    return published === acked + ready + leased + delayed + waiting + dead;
  }
}

/** Yields the schedules after a name, and stays valid while entries are applied. An unfinished restore hides them. */
export function* schedulesAfter(queue: QueueView, name: string): Generator<Schedule> {
  for (
    let [schedule] = queue.schedules.after(name);
    schedule !== undefined && queue.restoring() === undefined;
    [schedule] = queue.schedules.after(schedule.name)
  )
    yield schedule;
}
