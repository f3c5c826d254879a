/**
 * The state of the leader's automatic backups. Times are Unix milliseconds. Locations and errors
 * contain no credentials, but they can name an account, so only administrators may see them.
 */
export interface BackupReport {
  readonly intervalMs: number;
  /** The time of the newest good backup of this cluster's history, if the leader knows one. */
  readonly savedAtMs?: number | undefined;
  /** When this node first tried to save a backup of this history. */
  readonly expectedSinceMs: number;
  /** Why the latest attempt failed. */
  readonly failure?: string | undefined;
  /** Why the old backups were not deleted after the latest success. */
  readonly deletionFailure?: string | undefined;
  /** Set if the server created its data at `atMs`, and `location` has backups of earlier data. */
  readonly emptyStart?: { readonly atMs: number; readonly location: string } | undefined;
  /** Set if the location is a directory. */
  readonly directory?: DirectoryReport | undefined;
}

interface DirectoryReport {
  readonly path: string;
  /** Whether the setting starts with shell syntax, such as `~`, that became part of the path. */
  readonly isUnexpanded: boolean;
  /** The file system that the directory now shares, but did not share before. */
  readonly joined: 'data' | 'root' | undefined;
}

/** What a node that was started with `--restore-from` can have done with that setting. */
export const RESTORE_SETTINGS = ['used', 'ignored'] as const;

export type RestoreSetting = (typeof RESTORE_SETTINGS)[number];
