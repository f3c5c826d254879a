// Decides when to save and delete the backups of one history. The location's listing is the only
// schedule, so restarts and leader changes neither skip backups nor multiply them.
import {
  type AutomaticBackup,
  type BackupLocation,
  formatBackupName,
  parseBackupName,
} from '@rrmq/backups';
import type { BackupReport } from '@rrmq/http-server';
import type { Logger } from 'pino';
import { type Retention, listExpired } from './backup-retention.ts';

/** A backup that is dated further ahead than this came from a wrong clock, and postpones nothing. */
const CLOCK_TOLERANCE_MS = 60_000;

/** Retries slow down, because a backup that fails at its end has already cost its CPU time. */
const RETRY_MS = { first: 5000, max: 600_000 };

/** After this long, the upload of another history was left by a server that no longer exists. */
const ABANDONED_MS = 7 * 86_400_000;

export type KnownBackups = Pick<BackupReport, 'savedAtMs' | 'expectedSinceMs'>;

interface ScheduleOptions extends Retention {
  readonly history: string;
  readonly intervalMs: number;
  /** What an earlier run knew, in case the location cannot be listed. */
  readonly known: KnownBackups | undefined;
  /** Receives the automatic backups of all histories, whenever the location has been listed. */
  readonly onListed?: (backups: readonly AutomaticBackup[]) => Promise<void>;
  readonly now: () => number;
  readonly logger: Logger;
}

type NamedBackup = AutomaticBackup & { readonly name: string };

export class BackupSchedule {
  readonly #options: ScheduleOptions;
  #known: KnownBackups;
  #failure: string | undefined;
  #failures = 0;
  #deletionFailure: string | undefined;
  #isWritable = false;

  constructor(options: ScheduleOptions) {
    this.#options = options;
    this.#known = options.known ?? { expectedSinceMs: options.now() };
  }

  report(): BackupReport {
    return {
      ...this.#known,
      intervalMs: this.#options.intervalMs,
      failure: this.#failure,
      deletionFailure: this.#deletionFailure,
    };
  }

  /** Saves `content` if a backup is due. Resolves to the time until the next one. */
  async saveIfDue(location: BackupLocation, content: AsyncIterable<Uint8Array>): Promise<number> {
    const { history, intervalMs, now, logger } = this.#options;
    const earlier = await this.#list(location);
    const dated = earlier.find(({ atMs }) => atMs <= now() + CLOCK_TOLERANCE_MS);
    this.#noteNewest(dated?.atMs);
    await this.#removeUnfinished(location);
    const atMs = now();
    const backup = { atMs, history, number: (earlier[0]?.number ?? 0) + 1 };
    const name = formatBackupName(backup);
    const dueAtMs = dated === undefined ? atMs : dated.atMs + intervalMs;
    if (atMs < dueAtMs) {
      if (!this.#isWritable) await location.checkWritable(name);
      this.#noteSuccess();
      return dueAtMs - now();
    }
    await location.write(name, content);
    this.#noteNewest(atMs);
    this.#noteSuccess();
    logger.info({ event: 'backup-saved', file: name, tookMs: now() - atMs }, 'Saved a backup');
    await this.#removeOld(location, [{ ...backup, name }, ...earlier]);
    return atMs + intervalMs - now();
  }

  /** Records a failed attempt, and returns the time until the next one. */
  noteFailure(error: unknown): number {
    const { intervalMs, logger } = this.#options;
    this.#failure = (error as Error).message;
    this.#isWritable = false;
    const retryMs = Math.min(RETRY_MS.first * 2 ** this.#failures, RETRY_MS.max, intervalMs);
    this.#failures += 1;
    logger.error({ event: 'backup-failed', retryMs }, `The backup failed. ${this.#failure}`);
    return retryMs;
  }

  #noteSuccess(): void {
    this.#failure = undefined;
    this.#failures = 0;
    this.#isWritable = true;
  }

  #noteNewest(savedAtMs: number | undefined): void {
    this.#known = { savedAtMs, expectedSinceMs: savedAtMs ?? this.#known.expectedSinceMs };
  }

  /** Returns the backups of this history, newest first. */
  async #list(location: BackupLocation): Promise<NamedBackup[]> {
    const backups = (await location.list('rrmq-')).flatMap(({ name }) => {
      const backup = parseBackupName(name);
      return backup === undefined ? [] : [{ ...backup, name }];
    });
    await this.#options.onListed?.(backups);
    return backups
      .filter(({ history }) => history === this.#options.history)
      .toSorted((a, b) => b.number - a.number || b.atMs - a.atMs);
  }

  async #removeOld(location: BackupLocation, backups: readonly NamedBackup[]): Promise<void> {
    const { now, logger } = this.#options;
    const expired = listExpired(backups, this.#options, now() + CLOCK_TOLERANCE_MS);
    try {
      for (const { name } of expired) await location.remove(name);
      this.#deletionFailure = undefined;
    } catch (error) {
      this.#deletionFailure = (error as Error).message;
      const text = `The latest backup was saved, but older ones were not deleted. ${this.#deletionFailure}`;
      logger.warn({ event: 'backup-cleanup-failed' }, text);
    }
  }

  /** A failure is only logged, because a key without this permission still saves good backups. */
  async #removeUnfinished(location: BackupLocation): Promise<void> {
    const { history, now, logger } = this.#options;
    const isAbandoned = (name: string): boolean => {
      const backup = parseBackupName(name);
      if (backup === undefined) return false;
      return backup.history === history || now() - backup.atMs > ABANDONED_MS;
    };
    await location.removeUnfinished(isAbandoned).catch((error: unknown) => {
      logger.warn({ event: 'backup-cleanup-failed' }, (error as Error).message);
    });
  }
}
