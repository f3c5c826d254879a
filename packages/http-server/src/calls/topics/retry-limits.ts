// Records who has chosen a topic's retry limits, because tasks get other defaults than handlers do.
import type { TopicBody } from '@rrmq/contract/internal';
import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';

/** Returns whether a topic has had the usual `maxFailures` since before its source was recorded. */
const hasUnknownSource = ({ maxFailures, maxFailuresSource }: TopicSettings): boolean =>
  maxFailures === defaultTopicSettings.maxFailures && maxFailuresSource === undefined;

/** Returns the facts to store beside the `maxFailures` of a request. `before` has the settings that it replaces. */
export function recordRetryLimits(
  given: number | undefined,
  before: TopicSettings | undefined,
): Pick<TopicSettings, 'maxFailuresSource' | 'runsTasks'> {
  const kept = before?.runsTasks ? ({ runsTasks: true } as const) : {};
  if (given !== undefined && given !== defaultTopicSettings.maxFailures) return kept;
  // A file that is older than this record must not change how often the tasks of a stored topic run.
  if (before !== undefined && hasUnknownSource(before)) return kept;
  return { ...kept, maxFailuresSource: given === undefined ? 'default' : 'request' };
}

/** Returns the fields of a topic's response that explain its retry limits. */
export function retryFactsBody(
  settings: TopicSettings,
): Pick<TopicBody, 'explicitLimits' | 'runsTasks'> {
  const explicitLimits = [
    ...(settings.maxFailuresSource === 'default' ? [] : ['maxFailures' as const]),
    ...(settings.maxCrashes === undefined ? [] : ['maxCrashes' as const]),
  ];
  return {
    ...(!hasUnknownSource(settings) && { explicitLimits }),
    ...(settings.runsTasks && { runsTasks: true }),
  };
}
