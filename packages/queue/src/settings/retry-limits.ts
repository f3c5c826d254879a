// The default number of attempts depends on what a topic runs. Decision 0061 gives the reasons.
import type { TopicSettings } from './topic-settings.ts';

type RetryLimits = Pick<TopicSettings, 'maxFailures' | 'maxCrashes'>;

/** A task that throws is not retried, because it may not be safe to repeat. A crash is not its fault. */
const TASK_FAILURES = 1;
const TASK_CRASHES = 3;

/** Returns the limits that apply to the jobs of a topic, unless a job has its own. */
export function retryLimitsOf(settings: TopicSettings): RetryLimits {
  if (!settings.runsTasks || settings.maxFailuresSource !== 'default') return settings;
  return { maxFailures: TASK_FAILURES, maxCrashes: settings.maxCrashes ?? TASK_CRASHES };
}

/** Returns the settings with the limits that apply. The result is for reading, and must not be stored. */
export function withRetryLimits(settings: TopicSettings): TopicSettings {
  const limits = retryLimitsOf(settings);
  return limits === settings ? settings : { ...settings, ...limits };
}
