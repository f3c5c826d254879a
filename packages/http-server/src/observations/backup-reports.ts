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
}
