import type { AutomaticBackup } from '@rrmq/backups';

const DAY_MS = 86_400_000;

export interface Retention {
  /** Number of the newest backups to keep. */
  readonly keep: number;
  /** Number of earlier days whose first backup is kept as well. */
  readonly keepDays: number;
}

/**
 * Returns the backups to delete, oldest first. `backups` has one history, highest number first.
 *
 * Numbers restart while a backup disk is missing, and times jump with the clock, so a backup must
 * have expired in both orders. One that is dated after `latestMs` has expired by time.
 */
export function listExpired<Backup extends AutomaticBackup>(
  backups: readonly Backup[],
  retention: Retention,
  latestMs: number,
): Backup[] {
  const byTime = backups.filter(({ atMs }) => atMs <= latestMs).toSorted((a, b) => b.atMs - a.atMs);
  const expiredByTime = new Set(listExpiredInOrder(byTime, retention));
  return listExpiredInOrder(backups, retention).filter(
    (backup) => backup.atMs > latestMs || expiredByTime.has(backup),
  );
}

/**
 * Applies the retention to backups that are sorted newest first.
 *
 * Only the UTC days that have a backup count, so neither an outage nor a jump of the clock deletes
 * the daily backups at once.
 */
function listExpiredInOrder<Backup extends AutomaticBackup>(
  backups: readonly Backup[],
  { keep, keepDays }: Retention,
): Backup[] {
  const firstOfDay = new Map<number, Backup>();
  for (const backup of backups) firstOfDay.set(Math.floor(backup.atMs / DAY_MS), backup);
  // The current day is not over, so it does not count.
  const daily = new Set(keepDays === 0 ? [] : [...firstOfDay.values()].slice(0, keepDays + 1));
  return backups
    .slice(keep)
    .filter((backup) => !daily.has(backup))
    .toReversed();
}
