import { type Feature, newerFeature } from '@rrmq/contract/features';
import { messagesFeature } from '../message/job-fields.ts';
import type { StoreRecord } from '../state/persistence/records.ts';
import { usesJobs } from '../state/schedules/schedules.ts';
import { topicRecordFeature } from '../state/topics/topic-record.ts';

/**
 * Returns the newest feature that a node needs to decode a record. A restore must reject a newer record, even if
 * its backup claims an older version, because the nodes that run an older release reject it too.
 */
export function recordFeature({ kind, value }: StoreRecord): Feature {
  switch (kind) {
    case 'topic':
      return topicRecordFeature(value);
    case 'schedule': {
      const own = usesJobs(value) ? 'scheduleOverlap' : 'schedules';
      return newerFeature(
        value.schedule.pausedByRestore ? 'pausedRestores' : own,
        messagesFeature([value.message]),
      );
    }
    case 'message':
      return messagesFeature([value]);
    case 'dead':
      return messagesFeature([value.message]);
    case 'completed':
      return messagesFeature(value.map(({ message }) => message));
    case 'attempt':
      return value.firstDeliveredAt === undefined ? 'jobs' : 'firstDeliveryTimes';
    default:
      return 'base';
  }
}
