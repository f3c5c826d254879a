/** The state of the leader's automatic backups. Times are Unix milliseconds. */
export interface BackupReport {
  readonly intervalMs: number;
  /** The time of the newest good backup of this cluster's history, if the leader knows one. */
  readonly savedAtMs?: number | undefined;
  /** When this node first tried to save a backup of this history. */
  readonly expectedSinceMs: number;
  /** Why the latest attempt failed. Any token can read it, so it contains no credentials. */
  readonly failure?: string | undefined;
}
