import type { Logger } from 'pino';

/** The default of `NodeInfo.lowDiskBytes`. */
const DISK_LOW_BYTES = 1e9;

/** A disk is slow once its slow writes add up to this time. A healthy disk has a single slow write now and then. */
export const DISK_SLOW_MS = 4000;

/** A disk hangs if a write has not finished after this time. */
export const DISK_HUNG_MS = 15_000;

/** What a node says about its disk in `/readyz?verbose`. See `GroupGauges` and `NodeInfo`. */
export type DiskReport = Readonly<
  Record<'freeBytes' | 'lowBytes' | 'syncMsMax' | 'unfinishedSyncMs' | 'slowSyncMs', number>
>;

/** Reads a report from the gauges of this node or from the JSON of another. Missing values look healthy. */
export function toDiskReport(given: Partial<Record<keyof DiskReport, unknown>>): DiskReport {
  const read = (value: unknown, fallback = 0): number =>
    typeof value === 'number' ? value : fallback;
  return {
    freeBytes: read(given.freeBytes, Infinity),
    lowBytes: read(given.lowBytes, DISK_LOW_BYTES),
    syncMsMax: read(given.syncMsMax),
    unfinishedSyncMs: read(given.unfinishedSyncMs),
    slowSyncMs: read(given.slowSyncMs),
  };
}

/** Logs the faults of this node's disk that cause no event. */
export class DiskLog {
  readonly #log: Logger;
  #wasLow = false;

  constructor(log: Logger) {
    this.#log = log;
  }

  observe({ freeBytes, lowBytes, unfinishedSyncMs: writeMs }: DiskReport): void {
    if (writeMs >= DISK_SLOW_MS) {
      const text = `Slow disk: a durable write has not finished after ${Math.round(writeMs / 1000)} s`;
      this.#log.warn({ event: 'slow-disk', writeMs, unfinished: true }, text);
    }
    // The margin keeps a disk at the threshold from logging again and again.
    const isLow = freeBytes < lowBytes * (this.#wasLow ? 1.1 : 1);
    if (isLow && !this.#wasLow) {
      const text = `The disk has only ${Math.floor(freeBytes / 1e6)} MB left. Run "rrmq problems" to see what uses the space.`;
      this.#log.warn({ event: 'disk-low', freeBytes }, text);
    }
    this.#wasLow = isLow;
  }
}
