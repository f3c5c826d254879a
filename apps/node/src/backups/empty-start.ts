// A server that has lost its disk looks like a new one. Only its backup location can tell them apart.
import { join } from 'node:path';
import type { AutomaticBackup } from '@rrmq/backups';
import type { BackupReport } from '@rrmq/http-server';
import * as z from 'zod';
import { ifReadable, readJsonFile, writeJsonAtomically } from '../storage/data-directory.ts';

const RECORD_FILE = 'empty-start.json';

const recordSchema = z.object({
  /** When a single server created this data without a backup. A restore removes the field. */
  atMs: z.int().optional(),
  /** The location in which the server has seen the backups of earlier data. */
  location: z.string().optional(),
});

type StartRecord = z.infer<typeof recordSchema>;

/** Remembers that a single server started empty, and whether earlier backups were there. */
export class EmptyStart {
  readonly #file: string;
  #record: StartRecord;

  constructor(directory: string) {
    this.#file = join(directory, RECORD_FILE);
    this.#record = ifReadable(() => readJsonFile(this.#file, recordSchema)) ?? {};
  }

  /** Records that the server is about to create its data. */
  record(atMs: number): Promise<void> {
    return this.#save({ atMs });
  }

  /** Records that the data has another origin, such as a backup. */
  async forget(): Promise<void> {
    if (this.#record.atMs !== undefined) await this.#save({});
  }

  /**
   * Looks for earlier data among the backups of `location`. The result is stored, so that it
   * outlasts an outage of the location and the expiry of those backups.
   */
  async examine(
    location: string,
    backups: readonly AutomaticBackup[],
    { foundingId, nowMs }: { readonly foundingId: string; readonly nowMs: number },
  ): Promise<void> {
    const { atMs } = this.#record;
    if (atMs === undefined || this.#record.location === location) return;
    // A salvage and a takeover keep the founding ID, and change only the epoch.
    const others = backups.filter(({ history }) => !history.startsWith(`${foundingId}-`));
    // A backup from the future is earlier too, because the new machine's clock is behind.
    if (others.some((backup) => backup.atMs <= atMs || backup.atMs > nowMs))
      await this.#save({ atMs, location });
  }

  report(location: string): BackupReport['emptyStart'] {
    const { atMs } = this.#record;
    return atMs !== undefined && this.#record.location === location
      ? { atMs, location }
      : undefined;
  }

  async #save(record: StartRecord): Promise<void> {
    this.#record = record;
    // A full disk must not stop a start, a backup or a restore for the sake of a warning.
    await writeJsonAtomically(this.#file, record).catch(() => undefined);
  }
}
