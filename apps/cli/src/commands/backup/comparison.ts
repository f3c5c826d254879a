// Decides which jobs of a backup can be published again, and explains the result.
import type { StoredMessage, TopicInfo } from '@rrmq/client';
import { topicArgument } from '../../hints.ts';
import type { Io } from '../../io.ts';
import { inform, warn } from '../../terminal/text.ts';
import { formatInstant } from '../../time-bounds.ts';
import { formatQuantity } from '../../units.ts';
import { type CurrentJobs, computeWindowEnd, identify } from './current-jobs.ts';

const REASONS = {
  present: 'that the cluster still has, or retains as completed',
  dead: 'from the dead-letter queue, because publishing a dead letter would run it at once',
  steps:
    'with a flow, durable steps or output, because a copy would run without its dependencies or repeat its steps',
  expired: 'whose TTL has elapsed',
} as const;

type Reason = keyof typeof REASONS;

export const EARLIER_HINT =
  'The backup may be newer than the mistake. Choose an earlier one with a location and --until, as in --until "friday 14:30".';

const formatJobs = (count: number): string => formatQuantity(count, 'job');

export class Comparison {
  readonly #saved: TopicInfo;
  readonly #current: CurrentJobs;
  readonly #leftOut = new Map<Reason, number>();
  #missing = 0;
  #running = 0;
  #taken = 0;
  #inWindow = 0;
  #windowEndMs = 0;
  /** Whether a job of the cluster has the ID of a job in the backup, but another publish time. */
  hasReusedIds = false;

  constructor(saved: TopicInfo, current: CurrentJobs) {
    this.#saved = saved;
    this.#current = current;
  }

  /** Counts a job of the backup, and returns whether it is missing. */
  add(job: StoredMessage): boolean {
    const reason = this.#findReason(job);
    if (reason !== undefined) {
      this.#leftOut.set(reason, (this.#leftOut.get(reason) ?? 0) + 1);
      return false;
    }
    this.#missing += 1;
    if (job.state === 'leased') this.#running += 1;
    this.#countDuplicate(job);
    return true;
  }

  #findReason(job: StoredMessage): Reason | undefined {
    const { publishTimes } = this.#current;
    if (publishTimes.has(identify(job))) {
      const publishedAtMs = job.originalId === undefined ? publishTimes.get(job.id) : undefined;
      if (publishedAtMs !== undefined && publishedAtMs !== Date.parse(job.publishedAt))
        this.hasReusedIds = true;
      return 'present';
    }
    if (job.state === 'dead') return 'dead';
    if (job.flow !== undefined || job.ownFlow !== undefined) return 'steps';
    return job.expiresAt && Date.parse(job.expiresAt) <= Date.now() ? 'expired' : undefined;
  }

  #countDuplicate(job: StoredMessage): void {
    if (job.dedupId === undefined) return;
    const { topic, dedupIds } = this.#current;
    const isPlain = job.dedupUntil === undefined;
    const holder = dedupIds.get(job.dedupId);
    if (holder === 'unfinished' || (holder === 'reserved' && isPlain)) {
      this.#taken += 1;
      return;
    }
    // A topic that was deleted and created again has forgotten the IDs.
    const isSameTopic =
      topic?.number === this.#saved.number && topic.createdAt === this.#saved.createdAt;
    const endMs = computeWindowEnd(job, this.#saved);
    if (!isPlain || !isSameTopic || endMs <= Date.now()) return;
    this.#inWindow += 1;
    this.#windowEndMs = Math.max(this.#windowEndMs, endMs);
  }

  report(io: Io): void {
    const { name, stats } = this.#saved;
    inform(io, `Found ${formatQuantity(this.#missing, 'missing job')} of topic "${name}".`);
    for (const [reason, count] of this.#leftOut)
      inform(io, `Left out ${formatJobs(count)} ${REASONS[reason]}.`);
    if (stats.completed)
      inform(io, `Left out ${formatJobs(stats.completed)} that had completed before the backup.`);
    if (this.#leftOut.has('dead') || this.#leftOut.has('steps'))
      inform(io, 'To see the jobs that were left out, use `rrmq backup open`.');
    if (this.#missing === 0) inform(io, EARLIER_HINT);
    else this.#warnOfRepeats(io);
    this.#warnOfDuplicates(io);
    if (this.#current.topic !== undefined) return;
    warn(
      io,
      `Topic "${name}" does not exist in the cluster. Before you publish, create it with the settings that \`rrmq backup open BACKUP -- rrmq export\` prints.`,
    );
  }

  #warnOfRepeats(io: Io): void {
    const finished =
      this.#current.topic?.settings.retention === undefined
        ? 'The cluster retains no completed jobs of this topic, so the list includes any job that has completed since the backup.'
        : 'The list includes any job that has completed since the backup and is no longer retained.';
    warn(
      io,
      `Some jobs may run twice. ${finished} It also includes those that you have canceled, moved or published again.`,
    );
    if (this.#running > 0)
      warn(
        io,
        `The list has ${formatJobs(this.#running)} that a worker had already received at the time of the backup.`,
      );
    inform(
      io,
      `Review the list, and then publish it once with \`rrmq publish ${topicArgument(this.#saved.name)} --messages --file FILE\`.`,
    );
  }

  #warnOfDuplicates(io: Io): void {
    if (this.#inWindow > 0) {
      warn(
        io,
        `The deduplication window may drop ${formatJobs(this.#inWindow)} of the list. It drops a job that has completed since the backup, and a deleted job that has kept its ID, as with dedupStrict or the outbox. To run those too, publish after ${formatInstant(new Date(this.#windowEndMs))}, or remove "dedupId" from their lines.`,
      );
    }
    if (this.#taken > 0) {
      warn(
        io,
        `Deduplication would drop ${formatJobs(this.#taken)} of the list, because another job in the topic has the same "dedupId". If that job is a dead letter, \`rrmq publish\` also exits with an error.`,
      );
    }
  }
}
