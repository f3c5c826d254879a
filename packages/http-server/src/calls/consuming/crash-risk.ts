// Tells a worker that prefetches how to treat a job, in case its process crashes. The leader has
// every counter and limit, so no SDK repeats these rules. Decision 0024 gives their reasons.
import type { DeliveryBody } from '@rrmq/contract/internal';
import type { Delivery, Message, TopicSettings } from '@rrmq/queue';
import { UNREPORTED_CRASH_LIMIT_MIN } from '@rrmq/queue/internal';

/**
 * A job that has been redelivered this often without a failure may be crashing its workers. One
 * redelivery is normal after a worker stops.
 */
const UNEXPLAINED_MAX = 2;

/** One expired lease is normal after a forced deploy. */
const SUSPECT_EXPIRIES_MIN = 2;

type Counters = Pick<Delivery, 'deliveries' | 'failures' | 'crashes'> & {
  readonly message: Partial<Pick<Message, 'job' | 'expiresAt'>>;
};

/** Stands for every job of a compact batch, because those have no options and no history. */
export const FIRST_DELIVERY: Counters = { message: {}, deliveries: 1, failures: 0 };

/** Returns the fields `reportStart` and `crashRisk`, where they apply, each with a leading comma. */
export function crashRiskText(
  delivery: Counters,
  settings: TopicSettings,
  expiredLeases = 0,
  hasSteps = false,
): string {
  const report = mustReportStart(delivery, settings) ? ',"reportStart":true' : '';
  const risk = assessRisk(delivery, settings, expiredLeases, hasSteps);
  return risk === undefined ? report : `${report},"crashRisk":"${risk}"`;
}

/** Returns whether the job's crash would not be counted, or its dedup ID be wrong, without a report. */
function mustReportStart(delivery: Counters, settings: TopicSettings): boolean {
  const { message, deliveries, failures, crashes = 0 } = delivery;
  const { job } = message;
  if (job?.dedupUntil === 'started') return true;
  const maxCrashes = job?.maxCrashes ?? settings.maxCrashes;
  if (maxCrashes === undefined)
    return deliveries - 1 - failures >= UNEXPLAINED_MAX || diesOfCrash(delivery, settings);
  // A unique job holds its ID beyond its TTL only if the cluster knows that it is running.
  const mayLoseId = job?.dedupUntil !== undefined && message.expiresAt !== undefined;
  return crashes > 0 || maxCrashes < UNREPORTED_CRASH_LIMIT_MIN || mayLoseId;
}

function assessRisk(
  delivery: Counters,
  settings: TopicSettings,
  expiredLeases: number,
  hasSteps: boolean,
): DeliveryBody['crashRisk'] {
  const { message, failures, crashes = 0 } = delivery;
  const maxCrashes = message.job?.maxCrashes ?? settings.maxCrashes;
  const isFatal = diesOfCrash(delivery, settings);
  // With a limit of 1, a crash is left from a higher limit, and must not earn the job a second run.
  const hasFailed = maxCrashes === undefined ? failures > 0 : maxCrashes > 1 && crashes > 0;
  if (expiredLeases >= SUSPECT_EXPIRIES_MIN) {
    // The first crash may have hit the job in the buffer. A durable job may never reach two,
    // because its steps reset the count.
    const needsSecondCrash = (maxCrashes ?? 0) >= UNREPORTED_CRASH_LIMIT_MIN && !hasSteps;
    // If every start of a job is reported and none has failed, the job was only prefetched.
    const isAlwaysReported = maxCrashes !== undefined || isFatal;
    if (needsSecondCrash ? crashes > 1 : hasFailed || !isAlwaysReported) return 'suspect';
  }
  if (!isFatal) return undefined;
  if (!hasFailed) return 'once';
  return expiredLeases === 1 ? 'at-risk' : 'last-chance';
}

/** Returns whether one more crash makes the job a dead letter. */
function diesOfCrash({ message, failures, crashes = 0 }: Counters, topic: TopicSettings): boolean {
  const maxCrashes = message.job?.maxCrashes ?? topic.maxCrashes;
  if (maxCrashes !== undefined) return crashes + 1 >= maxCrashes;
  return failures + 1 >= (message.job?.maxFailures ?? topic.maxFailures);
}
