// Remembers when entries were written, so that replication lag can be expressed as time.
import type { LogIndex, LogTime } from '../core/numbers.ts';
import type { LogWrite } from '../core/ready.ts';

/** Entries written within this time after a sample share that sample. */
const RESOLUTION_MS = 10;

/** Older samples are merged as long as the error stays below this fraction of their age. */
const ERROR_FRACTION_MAX = 0.02;

/** The samples are merged when there are this many. Merging leaves fewer than 3,000, even for a century of writes. */
const SAMPLES_MAX = 4_096;

/** States that the entry at `index` and all later entries have a time of at least `at`. */
interface Sample {
  readonly index: LogIndex;
  readonly at: LogTime;
}

/**
 * A sparse map from log indexes to log times. It covers the entries that this process has written, in any role, and it
 * outlasts compaction. Lookups need no disk reads.
 */
export class EntryTimes {
  #samples: Sample[];

  /** `last` is the last entry of the log at startup. */
  constructor(last: Sample) {
    this.#samples = last.at === 0 ? [] : [last];
  }

  /** Number of samples in memory. */
  get size(): number {
    return this.#samples.length;
  }

  /** Records the entries of a log write. */
  record({ install, truncateAfter, batches }: LogWrite): void {
    if (install?.keepsSuffix === false) {
      const { index, at } = install.mark;
      this.#samples = at === 0 ? [] : [{ index, at }];
    }
    if (truncateAfter !== undefined)
      this.#samples.length = this.#samples.findLastIndex(({ index }) => index <= truncateAfter) + 1;
    for (const batch of batches) {
      const at = batch.atOf(batch.first);
      if (at - (this.#samples.at(-1)?.at ?? 0) >= RESOLUTION_MS)
        this.#samples.push({ index: batch.first, at });
    }
    if (this.#samples.length >= SAMPLES_MAX) this.#merge();
  }

  /**
   * Returns a time that is no later than the time of the entry at `index`. Returns `undefined` if the entry precedes
   * all samples.
   */
  earliestAt(index: LogIndex): LogTime | undefined {
    return this.#samples.findLast((sample) => sample.index <= index)?.at;
  }

  #merge(): void {
    const newestAt = this.#samples.at(-1)?.at ?? 0;
    let keptAt = Number.NEGATIVE_INFINITY;
    this.#samples = this.#samples.filter(({ at }, position, samples) => {
      // Without this sample, its entries would get `keptAt`. The next sample bounds their real time.
      const endAt = samples[position + 1]?.at ?? newestAt;
      if (endAt - keptAt <= (newestAt - endAt) * ERROR_FRACTION_MAX) return false;
      keptAt = at;
      return true;
    });
  }
}
