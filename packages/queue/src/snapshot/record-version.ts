import { jobVersionOf } from '../message/job-fields.ts';
import type { StoreRecord } from '../state/persistence/records.ts';
import { usesJobs } from '../state/schedules/schedules.ts';
import { versionOfSettings } from '../state/topics/topic-settings.ts';
import { VERSION_3, VERSION_8, VERSION_9, VERSION_10 } from '../versions.ts';

/**
 * Returns the cluster version from which every node can decode a record. A restore must reject a newer record, even if
 * its backup claims an older version, because the nodes that run an older release reject it too.
 */
export function versionOfRecord({ kind, value }: StoreRecord): number {
  switch (kind) {
    case 'topic':
      if (value.moves.length > 0 || value.dedupAfter > 0) return VERSION_9;
      return Math.max(versionOfSettings(value.settings), value.jobs ? VERSION_8 : VERSION_3);
    case 'schedule':
      if (value.schedule.pausedByRestore) return VERSION_10;
      return Math.max(jobVersionOf([value.message]), usesJobs(value) ? VERSION_8 : VERSION_3);
    case 'message':
      return jobVersionOf([value]);
    case 'dead':
      return jobVersionOf([value.message]);
    case 'completed':
      return jobVersionOf(value.map(({ message }) => message));
    case 'attempt':
      return value.firstDeliveredAt === undefined ? VERSION_8 : VERSION_9;
    default:
      return VERSION_3;
  }
}
