import { JOB_RESULTS_BYTES_MAX } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import { FEATURES, has } from '../common/features.ts';
import { LegacyJournal } from '../compat/legacy-journal.ts';
import type { JobParts } from '../handlers/job.ts';
import { describeOutdated, fetchVersion } from '../transport/feature-support.ts';
import { type LeasedJob, StepJournal } from './step-journal.ts';
import { DURABLE_STEPS } from './step-requests.ts';

/** The total size of the journals that a consumer keeps. The oldest ones are dropped first. */
const CHARS_MAX = 32_000_000;

/** One journal above `CHARS_MAX` is kept in addition, up to this size. Its job would otherwise download it on each resume. */
const OVERSIZED_CHARS_MAX = JOB_RESULTS_BYTES_MAX + CHARS_MAX;

/** The assumed size of an empty journal. It limits the cache to 16,000 jobs. */
const JOURNAL_CHARS = 2000;

/** Keeps the journals of a consumer's unfinished jobs between runs, so that the next run fetches only what has changed. */
export class JournalCache {
  readonly #parts: JobParts;
  readonly #entries = new Map<string, { readonly journal: StepJournal; readonly chars: number }>();
  #chars = 0;
  #oversized: StepJournal | undefined;
  /** The cluster version when a journal was last opened. */
  version = 0;

  constructor(parts: JobParts) {
    this.#parts = parts;
  }

  /**
   * Returns the current journal of a job that has just been delivered.
   * @throws {RrmqError} `member-outdated` if the cluster cannot record steps.
   */
  async open(job: LeasedJob, hasSteps: boolean): Promise<StepJournal> {
    const version = await fetchVersion(this.#parts.api, 'closedWaits').catch(assumeOldestVersion);
    this.version = version;
    if (!has(version, 'durableSteps')) throw describeOutdated(DURABLE_STEPS, version);
    const kept =
      this.#oversized?.id === job.id ? this.#oversized : this.#entries.get(job.id)?.journal;
    const Journal = has(version, 'stepProtocol') ? StepJournal : LegacyJournal;
    const journal = kept?.isLegacy === false ? kept : new Journal(this.#parts, job.id);
    journal.keepsDifferences = has(version, 'stepRanks');
    journal.idleMsMin = kept?.idleMsMin ?? 0;
    // A job's first delivery needs no read. It can only have signals, which the response to its first update includes.
    if (hasSteps || job.deliveries > 1 || job.originalId !== job.id) await journal.load();
    this.forget(job.id);
    return journal;
  }

  keep(journal: StepJournal): void {
    this.forget(journal.id);
    const chars = JOURNAL_CHARS + journal.measure();
    if (chars > CHARS_MAX) {
      if (chars <= OVERSIZED_CHARS_MAX) this.#oversized = journal;
      return;
    }
    this.#entries.set(journal.id, { journal, chars });
    this.#chars += chars;
    for (const id of this.#entries.keys()) {
      if (this.#chars <= CHARS_MAX) return;
      this.forget(id);
    }
  }

  forget(id: string): void {
    if (this.#oversized?.id === id) this.#oversized = undefined;
    this.#chars -= this.#entries.get(id)?.chars ?? 0;
    this.#entries.delete(id);
  }
}

/** Lets steps work behind a proxy that hides the cluster's status from workers. */
function assumeOldestVersion(error: unknown): number {
  if (error instanceof RrmqError && !error.retryable && error.status !== undefined)
    return FEATURES.durableSteps;
  throw error;
}
